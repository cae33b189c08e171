//! The points of a run at which its repetition can stop, and what a stopped box holds.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_engine::plan::virtual_lab::CodeAddress;

use super::requests::Host;

/// The point before a thread's call, signal or hold. Equal runs have equal points.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point {
    /// The time since the command [started its clock](crate::inside::start_clock).
    pub time: Duration,
    /// Counts the turns of threads, and the signals that they receive.
    pub(crate) step: u64,
    /// The digest of the run so far.
    pub(crate) digest: u64,
}

/// An exit, a log line or an answer of a program, with the point at which a replay can stop just
/// before it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Landmark {
    /// The point of the run just before the program's action.
    pub point: Point,
    /// The program's host.
    pub host: Host,
    /// What the program did.
    pub act: Act,
}

/// An action of a program before which a replay can stop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Act {
    /// The program ended with this exit code; 128 and its number for a signal.
    Exit(i32),
    /// The program completed this line of its standard output or error.
    Log(String),
    /// The program sent bytes over TCP, which reached the command at this time. Another program may
    /// have passed them on through a pipe.
    Answer(Duration),
}

/// A thread that has stood still at one of the order's [breakpoints](crate::Order::breakpoints).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// The point at which the thread reached the instruction.
    pub point: Point,
    /// For how long the thread stood there.
    pub duration: Duration,
    /// The thread's host.
    pub host: Host,
    /// The instruction.
    pub at: CodeAddress,
}

/// Where a run is to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Breakpoint {
    /// Stop before the first system call or signal at or after this virtual time.
    Time(Duration),
    /// Stop at this exact point, which an earlier, identical run has recorded.
    Point(Point),
}

/// A run at its breakpoint.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Standstill {
    /// The point at which the run has stopped.
    pub point: Point,
    /// The exits, log lines and answers that were recorded before the breakpoint.
    pub landmarks: Vec<Landmark>,
    /// The processes on the hosts. The one at a [`Breakpoint::Point`] comes first, and then those
    /// that have listened for connections.
    pub processes: Vec<StoppedProcess>,
}

/// A process to which a debugger can attach.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoppedProcess {
    /// The process's host.
    pub host: Host,
    /// The process's number outside the box.
    pub process: i32,
    /// The id of the process's thread at the breakpoint, or else of its first living thread.
    pub thread: i32,
    /// The process's command line.
    pub command: String,
}
