//! Finds the file that an event of an epoll is about. The event holds only a word that the program
//! chose, and `epoll_ctl` does not stop, so this reads the kernel's list; see proc_pid_fdinfo(5).

use rustix::event::PollFlags;
use rustix::fs::makedev;

use crate::machine::descriptor::FileId;

/// The bits of the minor in the kernel's own form of a device number.
const MINOR_BITS: u32 = 20;

/// A file that an epoll watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Interest {
    /// The descriptor under which the file was registered.
    pub(super) number: i32,
    pub(super) file: FileId,
    pub(super) events: PollFlags,
}

/// The files that are registered with the word `data`, in no fixed order.
pub(super) fn with_data(info: &str, data: u64) -> Vec<Interest> {
    let wanted = format!("data: {data:16x} ");
    let lines = info.match_indices(&wanted).filter_map(|(at, _)| {
        let start = info[..at].rfind('\n').map_or(0, |end| end + 1);
        info[start..].lines().next()
    });
    lines.filter_map(interest).collect()
}

fn interest(line: &str) -> Option<Interest> {
    let field = |name| {
        let (_, rest) = line.split_once(name)?;
        rest.split_whitespace().next()
    };
    let device = u32::from_str_radix(field("sdev:")?, 16).ok()?;
    let device = makedev(device >> MINOR_BITS, device % (1 << MINOR_BITS));
    let inode = u64::from_str_radix(field("ino:")?, 16).ok()?;
    let [low, high, ..] = u32::from_str_radix(field("events:")?, 16)
        .ok()?
        .to_le_bytes();
    let mut events = PollFlags::from_bits_retain(u16::from_le_bytes([low, high]));
    if events.is_empty() {
        // The kernel has cleared the events of a one-shot interest, because it has just fired.
        events = PollFlags::all();
    }
    Some(Interest {
        number: field("tfd:")?.parse().ok()?,
        file: (device, inode),
        events,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_leads_to_the_files_that_have_exactly_that_word() {
        let info = "pos:\t0\nino:\t9\n\
            tfd:        5 events:       19 data:               15  pos:0 ino:2a sdev:9\n\
            tfd:       12 events: 80002019 data:                5  pos:0 ino:ff sdev:a\n";
        let found = Interest {
            number: 12,
            file: (10, 255),
            events: PollFlags::IN | PollFlags::ERR | PollFlags::HUP | PollFlags::RDHUP,
        };
        assert_eq!(with_data(info, 5), [found]);
        assert_eq!(with_data(info, 1), []);
    }
}
