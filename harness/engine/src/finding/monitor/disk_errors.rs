//! Recognises the error of a full or a read-only disk in a node's log.

use std::sync::LazyLock;

use regex::Regex;

/// Whether a line has the error of a full or a read-only disk.
pub(super) fn is_disk_error(line: &str) -> bool {
    static ERRORS: LazyLock<Regex> = LazyLock::new(|| {
        let errors = [
            // The kernel's errors by their texts, their names, and their numbers on Linux.
            r"no.?space|read.?only.?file.?system|\benospc\b|\berofs\b",
            r"\b(errno|error|err|code)\W{0,3}(28|30)\b",
            // The words of runtimes and storage engines, such as Rust's `StorageFull` and SQLite's
            // "attempt to write a readonly database".
            r"(disk|storage|sqlite).?(is.)?full|(out.of|not.enough).(disk.)?space",
            r"read.?only.database|sqlite.(readonly|cantopen|ioerr)|unable to open database",
            r"disk i/o error",
            // A page of a mapped file has found no room. The last two are how Go and Java say so.
            r"sigbus|bus.?error|unexpected fault address|unsafe memory access",
        ];
        Regex::new(&format!("(?i){}", errors.join("|"))).expect("the pattern is valid")
    });
    ERRORS.is_match(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_of_a_disk_is_known_in_the_words_of_each_language() {
        for line in [
            "called `unwrap()` on an `Err` value: Os { code: 28, kind: StorageFull }",
            "called `unwrap()` on an `Err` value: Kind(ReadOnlyFilesystem)",
            "panic: mkdir /data/wal: no space left on device",
            "Caused by: java.io.FileNotFoundException: /data/log (Read-only file system)",
            "java.lang.InternalError: a fault occurred in an unsafe memory access operation",
            "[signal SIGBUS: bus error code=0x2 addr=0x7f2c pc=0x46]",
            "Error: EROFS, open 'log'",
            "{badmatch,{error,enospc}}",
            "log.c:12: rename failed, errno=28",
            "sqlite3.OperationalError: database or disk is full",
            "attempt to write a readonly database",
        ] {
            assert!(is_disk_error(line), "{line}");
        }
        for line in [
            "log.c:28: Assertion `n > 30' failed.",
            "error 300",
            "a read-only query",
        ] {
            assert!(!is_disk_error(line), "{line}");
        }
    }
}
