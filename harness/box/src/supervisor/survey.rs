//! Records the points at which programs answer, log or exit, and tells when the run has reached its
//! breakpoint. It only observes, so it does not change the run.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use libc::{SYS_listen, SYS_read, SYS_readv, SYS_recvfrom, SYS_recvmsg};
use libc::{SYS_sendfile, SYS_sendmsg, SYS_sendto, SYS_write, SYS_writev};
use rustix::fs::FileType;

use crate::kernel::page::READING_NANOS;
use crate::kernel::tracee::Tracee;
use crate::machine::Machine;
use crate::machine::call::Call;
use crate::machine::descriptor::{Descriptor, FileId};
use crate::network::Network;
use crate::terms::Order;
use crate::terms::landmarks::{Act, Breakpoint, Landmark, Point};
use crate::terms::requests::Host;
use crate::waiting::streams;

/// How much of a log's line is kept.
const LINE_BYTES: usize = 4096;

/// The point of the run at which some bytes were sent, and the sender's host.
#[derive(Clone, Copy)]
struct Source {
    point: Point,
    host: Host,
}

#[derive(Default)]
pub(super) struct Survey {
    /// Whether the nodes' answers and log lines are recorded. Exits cost nothing, and always are.
    records_answers_and_logs: bool,
    pub(super) breakpoint: Option<Breakpoint>,
    /// The thread that has reached the breakpoint.
    pub(super) thread_at_breakpoint: Option<Tracee>,
    /// The reading of the clock from which the command counts its time.
    origin: Option<u64>,
    pub(super) point: Point,
    pub(super) landmarks: Vec<Landmark>,
    /// The processes that have listened for connections.
    pub(super) servers: BTreeSet<Tracee>,
    /// The logs of the hosts, each with its unfinished line.
    logs: BTreeMap<FileId, Vec<u8>>,
    /// The latest send from one address to another.
    last_send: BTreeMap<[SocketAddr; 2], Source>,
    /// Where the bytes that each thread read last were sent. It is kept until the thread writes to
    /// a pipe, to follow an answer through a client program.
    last_read: BTreeMap<Tracee, Source>,
    /// For each pipe, where the answers were first sent that threads have forwarded into it.
    /// Reading the pipe clears them.
    answers_in_pipe: BTreeMap<FileId, Vec<Source>>,
}

impl Survey {
    pub(super) fn new(order: &Order) -> Self {
        Survey {
            records_answers_and_logs: order.survey,
            breakpoint: order.breakpoint,
            ..Survey::default()
        }
    }

    /// Makes the command's latest clock reading the origin of times. That reading has advanced the
    /// clock to `now`.
    pub(super) fn start_clock(&mut self, now: u64) {
        self.origin.get_or_insert(now - READING_NANOS);
    }

    /// The thread is about to take a turn or a signal. Returns whether the run stops before that.
    pub(super) fn check_breakpoint_before(&mut self, machine: &Machine, thread: Tracee) -> bool {
        let now = machine.clock.now();
        self.point = Point {
            time: Duration::from_nanos(now.saturating_sub(self.origin.unwrap_or(now))),
            step: self.point.step + 1,
            digest: machine.journal.digest(),
        };
        let stops = self.breakpoint.is_some_and(|breakpoint| match breakpoint {
            Breakpoint::Time(time) => self.point.time >= time,
            Breakpoint::Point(point) => self.point.step == point.step,
        });
        self.thread_at_breakpoint = stops.then_some(thread);
        stops
    }

    /// Registers the output of a process that has moved to a host as a log. A process whose input
    /// is a pipe is skipped, because it is a client that talks with the command.
    pub(super) fn register_output_as_log(&mut self, process: Tracee) {
        let file = |number| rustix::fs::stat(format!("/proc/{}/fd/{number}", process.0)).ok();
        if file(0).is_none_or(|input| FileType::from_raw_mode(input.st_mode) != FileType::Fifo) {
            let logs = [1, 2].into_iter().filter_map(file);
            self.logs
                .extend(logs.map(|log| ((log.st_dev, log.st_ino), Vec::new())));
        }
    }

    pub(super) fn note_exit(&mut self, host: Host, code: i32) {
        if host != Host::FIRST {
            self.note(
                Source {
                    point: self.point,
                    host,
                },
                Act::Exit(code),
            );
        }
    }

    /// Observes a system call on a descriptor before it runs, to record where a debugger can later
    /// stop the run: at a node's log line, or at its answer to a client. Also notes which processes
    /// are servers.
    pub(super) fn note_call(
        &mut self,
        machine: &Machine,
        network: &Network,
        call: &Call,
        descriptor: &Descriptor,
    ) {
        if !self.records_answers_and_logs {
            return;
        }

        let is_harness = call.process == machine.first_process;
        if call.number == SYS_listen {
            self.servers.insert(call.process);
        } else if is_read_with_data_ready(call, descriptor) {
            self.note_read(machine, call, descriptor, network.ends(descriptor));
        } else if is_start_of_write(call) && !is_harness {
            self.note_write(machine, call, descriptor, network.ends(descriptor));
        }
    }

    /// Follows answers through a read from a pipe, or from the TCP connection with these `ends`. An
    /// answer has arrived when the harness reads it. Any other reader may be a client program,
    /// which has yet to pass it on.
    fn note_read(
        &mut self,
        machine: &Machine,
        call: &Call,
        descriptor: &Descriptor,
        ends: Option<[SocketAddr; 2]>,
    ) {
        let is_harness = call.process == machine.first_process;
        let last_send = ends.and_then(|[own, peer]| self.last_send.get(&[peer, own]).copied());
        let answers_in_pipe = self
            .answers_in_pipe
            .remove(&descriptor.id())
            .unwrap_or_default();
        for source in answers_in_pipe.into_iter().chain(last_send) {
            if is_harness {
                self.note(source, Act::Answer(self.point.time));
            } else {
                self.last_read.insert(call.thread, source);
            }
        }
    }

    /// Records a write: a send on the TCP connection with these `ends`, lines of a log, or an
    /// answer that a client program forwards into a pipe.
    fn note_write(
        &mut self,
        machine: &Machine,
        call: &Call,
        descriptor: &Descriptor,
        ends: Option<[SocketAddr; 2]>,
    ) {
        let host = machine.threads.get(&call.thread).map(|thread| thread.host);
        let source = Source {
            point: self.point,
            host: host.unwrap_or_default(),
        };
        if let Some(ends) = ends {
            self.last_send.insert(ends, source);
        } else if self.logs.contains_key(&descriptor.id()) {
            self.note_lines(source, call, descriptor.id());
        } else if descriptor.kind() == FileType::Fifo {
            let last_read = self.last_read.remove(&call.thread);
            self.answers_in_pipe
                .entry(descriptor.id())
                .or_default()
                .extend(last_read);
        }
    }

    fn note_lines(&mut self, source: Source, call: &Call, log: FileId) {
        let mut line = self.logs.remove(&log).unwrap_or_default();
        for byte in streams::peek(call).unwrap_or_default() {
            if byte == b'\n' {
                self.note(
                    source,
                    Act::Log(String::from_utf8_lossy(&line).into_owned()),
                );
                line.clear();
            } else if line.len() < LINE_BYTES {
                line.push(byte);
            }
        }
        self.logs.insert(log, line);
    }

    fn note(&mut self, source: Source, act: Act) {
        let Source { point, host } = source;
        self.landmarks.push(Landmark { point, host, act });
    }
}

/// Whether the call is a read that will find bytes in `descriptor`.
fn is_read_with_data_ready(call: &Call, descriptor: &Descriptor) -> bool {
    match call.number {
        SYS_read | SYS_readv | SYS_recvfrom | SYS_recvmsg => {
            rustix::io::ioctl_fionread(descriptor).is_ok_and(|bytes| bytes > 0)
        }
        _ => false,
    }
}

/// Whether the call is a write that has written nothing in an earlier try.
fn is_start_of_write(call: &Call) -> bool {
    match call.number {
        SYS_write | SYS_writev | SYS_sendto | SYS_sendmsg | SYS_sendfile => call.progress == 0,
        _ => false,
    }
}
