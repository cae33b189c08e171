//! Presents a pipe as a terminal, at which C, Perl and Ruby write each line at once. A real
//! pseudo-terminal would not do, because the kernel passes its bytes on in real time.

use libc::{STDOUT_FILENO, TCGETS, TCGETS2, TCSETS, TCSETS2, TCSETSF, TCSETSF2, TCSETSW, TCSETSW2};
use libc::{TIOCGWINSZ, TIOCSWINSZ};

use super::Files;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};

/// The mode and the device of `/dev/pts/0`. The GNU C library knows a terminal by these.
pub(super) const MODE: u32 = libc::S_IFCHR | 0o620;
pub(super) const DEVICE: u64 = libc::makedev(136, 0);

/// The size of the kernel's `struct termios`, which is smaller than that of the C library.
const TERMIOS_BYTES: usize = 36;
/// The offset of `c_cflag` in it.
const CONTROL_MODES_AT: usize = 8;

impl Files {
    /// Answers an `ioctl` on the standard output. A terminal is raw, has no size, and ignores new
    /// settings.
    pub(crate) fn control_output(&self, machine: &mut Machine, call: &Call) -> Answer {
        let output = machine.descriptor(call, STDOUT_FILENO)?;
        if !self.terminals.contains(&output.id()) {
            return Ok(Reply::Kernel);
        }

        let mut settings = [0; size_of::<libc::termios2>()];
        let control_modes = (libc::B38400 | libc::CS8 | libc::CREAD).to_ne_bytes();
        settings[CONTROL_MODES_AT..][..control_modes.len()].copy_from_slice(&control_modes);
        let is_among =
            |requests: &[libc::Ioctl]| requests.iter().any(|request| is_request(call, *request));
        let answer: &[u8] = if is_request(call, TCGETS) {
            &settings[..TERMIOS_BYTES]
        } else if is_request(call, TCGETS2) {
            &settings
        } else if is_request(call, TIOCGWINSZ) {
            &[0; size_of::<libc::winsize>()]
        } else if is_among(&[
            TCSETS, TCSETSW, TCSETSF, TCSETS2, TCSETSW2, TCSETSF2, TIOCSWINSZ,
        ]) {
            &[]
        } else {
            return Ok(Reply::Kernel);
        };
        call.thread.write(call.args[2], answer)?;
        Reply::DONE
    }
}

/// The kernel reads 32 bits of a request, whose type differs between C libraries.
fn is_request(call: &Call, request: libc::Ioctl) -> bool {
    call.args[1].to_le_bytes()[..4] == request.to_le_bytes()[..4]
}
