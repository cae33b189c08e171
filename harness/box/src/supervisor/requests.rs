//! Answers the requests of programs in the box.

use std::rc::Rc;

use rustix::io::Errno;

use super::Supervisor;
use crate::kernel::size;
use crate::kernel::tracee::Tracee;
use crate::machine::call::{Answer, Call, Decision, Reply};
use crate::machine::thread::Interceptor;
use crate::processes::inquiries::skew_wall_clock;
use crate::sandbox::mounts;
use crate::terms::requests::Request;
use crate::waiting::interceptions;

/// The largest request that the supervisor reads. It fits the faults of every link among 250 hosts.
const REQUEST_BYTES_MAX: usize = 32 << 20;

impl Supervisor {
    /// Carries out a request that the test harness makes from inside the sandbox, usually to inject
    /// a fault. Some requests return a count, and the others just succeed.
    pub(super) fn answer_request(&mut self, call: &Call) -> Answer {
        let machine = &mut self.machine;
        let network = &mut self.network;
        match read_request(call)? {
            // Make a process's clock wrong.
            Request::Skew {
                process,
                jump_ms,
                drift_ppm,
            } => {
                let process = Tracee(process.cast_signed());
                return skew_wall_clock(machine, process, jump_ms, drift_ppm);
            }

            // Allow or forbid holding threads at breakpoints, which provokes data races.
            Request::AllowHolds(are_allowed) => self.races.allow(are_allowed, machine.moment),

            // Move the calling thread to another simulated host, and treat its output as a log.
            Request::MoveTo(host) => {
                machine.thread(call.thread)?.host = host;
                self.survey.register_output_as_log(call.process);
            }

            Request::PresentAsTerminal { pipe } => {
                let pipe = machine.descriptor(call, pipe)?;
                self.files.terminals.insert(pipe.id());
            }

            // Disturb or observe the network links between hosts.
            Request::SetLinks(links) => network.set_links(links)?,
            Request::Reset(links) => return Reply::count(network.reset(&links)),
            Request::Count(metric, links) => {
                return Reply::count(network.links.count(metric, &links));
            }
            Request::WatchLinks { socket } => {
                let socket = machine.descriptor(call, socket)?;
                network.links.watcher.begin(socket, machine.moment);
            }
            // Also tell the watching socket when data is sent.
            Request::AnnounceSends => network.links.watcher.reports_sends = true,

            // Let the harness decide whether system calls such as `fsync` succeed.
            Request::Intercept { socket, calls } => {
                let socket = machine.descriptor(call, socket)?;
                let interceptor = Rc::new(Interceptor { socket, calls });
                machine.process(call.process)?.interceptor = Some(interceptor);
            }
            Request::Decide { id, error } => {
                let error = error.filter(|number| (1..=libc::EHWPOISON).contains(number));
                let error = error.map(Errno::from_raw_os_error);
                let decision = error.map_or(Decision::Proceed, Decision::Fail);
                interceptions::decide(machine, id, decision);
            }
            Request::CutShort { id, bytes } => {
                interceptions::decide(machine, id, Decision::CutShort(bytes));
            }

            // Simulate a full or read-only disk.
            Request::Remount {
                folder,
                bytes,
                is_read_only,
            } => {
                machine.disks_can_fill_up = true;
                mounts::remount(&folder, bytes, is_read_only)?;
            }
            Request::UsedBytes(folder) => {
                let used_bytes: usize = size(mounts::used_bytes(&folder)?);
                return Reply::count(used_bytes);
            }
        }
        Reply::DONE
    }
}

/// Reads a request in JSON from the caller's memory.
fn read_request(call: &Call) -> Result<Request, Errno> {
    let [address, length, ..] = call.args;
    if size(length) > REQUEST_BYTES_MAX {
        return Err(Errno::TOOBIG);
    }
    let bytes = call.thread.read(address, size(length))?;
    serde_json::from_slice(&bytes).map_err(|_| Errno::INVAL)
}
