//! The machine that programs in the box believe they run on.

pub(crate) const HOST: &str = "box";
/// The kernel release that programs see. They choose their system calls by it.
pub(crate) const RELEASE: &str = "5.15.0";
/// How many processors programs see. With only one, runtimes would start fewer threads and skip
/// locks.
pub(crate) const PROCESSORS: u32 = 2;
pub(crate) const MEMORY_BYTES: u64 = 4 << 30;
pub(crate) const DISK_BYTES: u64 = 64 << 30;
/// The user `nobody`. The kernel shows the files of all other users as that user's too.
pub(crate) const USER: u32 = 65_534;

/// Files that would differ between machines, with what they hold in the box.
pub(crate) const FILES: [(&str, &str); 11] = [
    ("/etc/group", "nogroup:x:65534:\n"),
    ("/etc/host.conf", ""),
    ("/etc/hostname", "box\n"),
    ("/etc/hosts", "127.0.0.1 localhost box\n"),
    ("/etc/machine-id", "00000000000000000000000000000001\n"),
    (
        "/etc/nsswitch.conf",
        "passwd: files\ngroup: files\nhosts: files\n",
    ),
    ("/etc/passwd", "nobody:x:65534:65534::/box/home:/bin/sh\n"),
    ("/etc/resolv.conf", ""),
    ("/etc/timezone", "UTC\n"),
    ("/sys/devices/system/cpu/online", "0-1\n"),
    ("/sys/devices/system/cpu/possible", "0-1\n"),
];
