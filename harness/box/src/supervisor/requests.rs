//! Answers the requests of programs in the box.

use std::rc::Rc;

use rustix::io::Errno;

use super::Supervisor;
use crate::kernel::size;
use crate::kernel::tracee::Tracee;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::thread::Interceptor;
use crate::processes::inquiries;
use crate::sandbox::mounts;
use crate::terms::requests::Request;
use crate::waiting::interceptions;

/// The largest request that the supervisor reads. It fits the faults of every link among 250 hosts.
const REQUEST_BYTES_MAX: usize = 32 << 20;

impl Supervisor {
    /// Carries out a request that the harness makes from inside the box, such as to cut links or to
    /// skew a clock.
    pub(super) fn answer_request(&mut self, call: &Call) -> Answer {
        // The call's arguments are the address and the length of a request in JSON.
        let length = size(call.args[1]);
        if length > REQUEST_BYTES_MAX {
            return Err(Errno::TOOBIG);
        }
        let bytes = call.thread.read(call.args[0], length)?;
        let request = serde_json::from_slice(&bytes).map_err(|_| Errno::INVAL)?;

        let machine = &mut self.machine;
        let network = &mut self.network;
        match request {
            Request::Skew {
                process,
                jump_ms,
                drift_ppm,
            } => {
                let process = Tracee(process.cast_signed());
                return inquiries::skew(machine, process, jump_ms, drift_ppm);
            }
            Request::AllowHolds(are_allowed) => self.races.allow(are_allowed, machine.moment),
            Request::MoveTo(host) => {
                machine.thread(call.thread)?.host = host;
                self.survey.note_logs(call.process);
            }

            Request::SetLinks(links) => network.set_links(links)?,
            Request::Reset(links) => return Reply::count(network.reset(&links)),
            Request::Count(what, links) => return Reply::count(network.links.count(what, &links)),
            Request::WatchLinks { socket } => {
                let socket = machine.descriptor(call, socket)?;
                network.links.watcher.begin(socket, machine.moment);
            }
            Request::AnnounceSends => network.links.watcher.reports_sends = true,

            Request::Intercept { socket, calls } => {
                let socket = machine.descriptor(call, socket)?;
                let interceptor = Rc::new(Interceptor { socket, calls });
                machine.process(call.process)?.interceptor = Some(interceptor);
            }
            Request::Decide { id, error } => interceptions::decide(machine, id, error),

            Request::Remount {
                folder,
                bytes,
                is_read_only,
            } => {
                machine.has_small_disks = true;
                mounts::remount(&folder, bytes, is_read_only)?;
            }
            Request::UsedBytes(folder) => return Reply::count(size(mounts::used_bytes(&folder)?)),
        }
        Reply::DONE
    }
}
