//! Answers `fallocate` without taking memory. etcd asks for 64 MB at every start.

use rustix::fs::{fstat, ftruncate};

use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::Descriptor;

/// Grows the file by a hole. On a disk that can be full, the room has to be really reserved.
pub(crate) fn fallocate(machine: &Machine, call: &Call, file: &Descriptor) -> Answer {
    let [_, _, offset, length, ..] = call.args;
    let end = offset.saturating_add(length);
    let is_plain = call.int(1) == 0 && length > 0;
    let has_grown = machine.is_lean
        && !machine.disks_can_fill_up
        && is_plain
        && fstat(file)?.st_size.cast_unsigned() <= end
        && ftruncate(file, end).is_ok();
    // Leave every other case to the kernel, which also returns the right error for a bad call.
    if has_grown {
        Reply::DONE
    } else {
        Ok(Reply::Kernel)
    }
}
