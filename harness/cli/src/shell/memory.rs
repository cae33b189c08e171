//! How much memory the machine can spare.

use std::fs;
use std::sync::LazyLock;

/// The memory limit if the free memory cannot be found out: 4 GB.
const FALLBACK_BYTES: u64 = 4_000_000_000;

/// Half of the memory that was free at the first call, in bytes: of the machine, or of the control
/// group if that has less.
pub(crate) fn half_of_free() -> u64 {
    // The kernel takes as long to write these files as a short history takes to check.
    static FREE: LazyLock<Option<u64>> = LazyLock::new(|| {
        let machine = fs::read_to_string("/proc/meminfo");
        let machine = machine.ok().and_then(|text| available(&text));
        machine.into_iter().chain(free_in_cgroup()).min()
    });
    let free = FREE.iter().copied().chain(address_space()).min();
    free.map_or(FALLBACK_BYTES, |free| free / 2)
}

/// How many bytes of memory this process has now, where the system tells that.
pub(crate) fn resident() -> Option<u64> {
    kilobytes(&fs::read_to_string("/proc/self/status").ok()?, "VmRSS:")
}

/// What is left of a limit on this process's address space, as `ulimit -v` sets it.
fn address_space() -> Option<u64> {
    static LIMIT: LazyLock<Option<u64>> = LazyLock::new(|| {
        let limits = fs::read_to_string("/proc/self/limits").ok()?;
        let line = limits
            .lines()
            .find_map(|line| line.strip_prefix("Max address space"))?;
        line.split_whitespace().next()?.parse().ok()
    });
    let limit = (*LIMIT)?;
    let size = kilobytes(&fs::read_to_string("/proc/self/status").ok()?, "VmSize:")?;
    Some(limit.saturating_sub(size))
}

/// `MemAvailable` of `/proc/meminfo`, in bytes.
fn available(meminfo: &str) -> Option<u64> {
    kilobytes(meminfo, "MemAvailable:")
}

/// Parses the line `NAME N kB` of a file in `/proc`, and returns the size in bytes.
fn kilobytes(text: &str, name: &str) -> Option<u64> {
    let kilobytes = text.lines().find_map(|line| line.strip_prefix(name))?;
    let number = kilobytes.trim().strip_suffix("kB")?.trim();
    number.parse::<u64>().ok()?.checked_mul(1024)
}

/// What the control group has left, if it has a limit.
fn free_in_cgroup() -> Option<u64> {
    let number = |name: &str| {
        let text = fs::read_to_string(format!("/sys/fs/cgroup/{name}")).ok()?;
        text.trim().parse::<u64>().ok()
    };
    Some(number("memory.max")?.saturating_sub(number("memory.current")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_memory_is_read_in_bytes() {
        let text = "MemTotal:       24000000 kB\nMemFree: 5 kB\nMemAvailable:   12000 kB\n";
        assert_eq!(available(text), Some(12_000 * 1024));
        assert_eq!(available("MemTotal: 1 kB\n"), None);
    }
}
