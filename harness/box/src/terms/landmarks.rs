//! The points of a run at which its repetition can stop, and what a stopped box holds.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::requests::Host;

/// The point before a thread's call or signal. Equal runs have equal points.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Point {
    /// The time since the command [started its clock](crate::inside::start_clock).
    pub time: Duration,
    /// Counts the turns of threads, and the signals that they receive.
    pub(crate) step: u64,
    /// The digest of the run so far.
    pub(crate) digest: u64,
}

/// Something that a program on a host did right after a point.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Landmark {
    /// The point.
    pub point: Point,
    /// The program's host.
    pub host: Host,
    /// What the program did.
    pub act: Act,
}

/// What a program did at a landmark.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Act {
    /// The program ended with this exit code; 128 and its number for a signal.
    Exit(i32),
    /// The program completed this line of its standard output or error.
    Log(String),
    /// The program sent bytes over TCP, which reached the command at this time. Another program may
    /// have passed them on through a pipe.
    Answer(Duration),
}

/// Where a run is to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Breakpoint {
    /// At the first point with this time or a later one.
    Time(Duration),
    /// At this point of an earlier run of the same order.
    Point(Point),
}

/// A run at its breakpoint.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Standstill {
    /// The point at which the run has stopped.
    pub point: Point,
    /// The landmarks that the run has passed.
    pub landmarks: Vec<Landmark>,
    /// The processes on the hosts. The one at a [`Breakpoint::Point`] comes first, and then those
    /// that have listened for connections.
    pub processes: Vec<StoppedProcess>,
}

/// A process to which a debugger can attach.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StoppedProcess {
    /// The process's host.
    pub host: Host,
    /// The process's number outside the box.
    pub process: i32,
    /// The number of its thread at the breakpoint, or else of its first living one.
    pub thread: i32,
    /// The process's command line.
    pub command: String,
}
