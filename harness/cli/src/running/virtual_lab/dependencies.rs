//! What a run in the box depended on, and in what two runs differ.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;

use testimony_box::{Account, paths};
use testimony_engine::plan::virtual_lab::Fingerprint;
use xxhash_rust::xxh64::Xxh64;

use super::surroundings::Surroundings;
use crate::files::run_folder::private::NO_HASH;
use crate::shell::console;

/// The CPU features by which C libraries and runtimes choose their code, as `/proc/cpuinfo` names
/// them.
const FEATURES: &str = "adx aes avx avx2 avx512_vnni avx512bw avx512cd avx512dq avx512f avx512vl \
    bmi1 bmi2 erms fma fsrm movbe pclmulqdq popcnt rdrand rdseed rtm sha_ni sse4_1 sse4_2 ssse3 vaes";
/// The most names that one line of differences lists.
const NAMED_MAX: usize = 6;

/// Records a run's digest and what the run depended on (versions, processor features and files), so
/// that a replay can say why it differs.
pub(super) fn fingerprint(account: &Account, surroundings: &Surroundings) -> Fingerprint {
    Fingerprint {
        digest: hex(account.digest),
        unknown_calls: account.unknown_calls.clone(),
        differences: account.differences.clone(),
        preempted: account.preempted.clone(),
        testimony: env!("CARGO_PKG_VERSION").to_owned(),
        processor: processor_features().join(" "),
        kernel: kernel_version(),
        files: account
            .files
            .iter()
            .filter_map(|path| name_and_hash(path, surroundings))
            .collect(),
        ..Fingerprint::default()
    }
}

/// Those of [`FEATURES`] that this machine's processor has.
fn processor_features() -> Vec<&'static str> {
    let cpu_info = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let flags = cpu_info
        .lines()
        .find(|line| line.starts_with("flags"))
        .unwrap_or_default();
    FEATURES
        .split(' ')
        .filter(|feature| flags.split(' ').any(|flag| flag == *feature))
        .collect()
}

/// This machine's version of Linux, which is empty if it cannot be read.
fn kernel_version() -> String {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    release.trim().to_owned()
}

/// A fingerprint's entry for a file that the run has read. `None` if it cannot be read now.
fn name_and_hash(path: &Path, surroundings: &Surroundings) -> Option<(String, String)> {
    let file = surroundings.locate(path).filter(|file| file.is_file())?;
    let hash = match path.strip_prefix(paths::PROJECT) {
        Ok(relative) if surroundings.privacy(relative).is_some() => NO_HASH.to_owned(),
        _ => hash(&file)?,
    };
    let name = path.display().to_string();
    Some((surroundings.revealing.redact(&name).into_owned(), hash))
}

pub(super) fn hex(hash: u64) -> String {
    format!("{hash:016x}")
}

fn hash(path: &Path) -> Option<String> {
    let mut file = BufReader::with_capacity(1 << 18, File::open(path).ok()?);
    let mut hash = Xxh64::new(0);
    loop {
        match file.fill_buf().ok()? {
            [] => return Some(hex(hash.digest())),
            bytes => hash.update(bytes),
        }
        file.consume(file.buffer().len());
    }
}

/// Prints the comparison, as a warning if the replay was another run.
pub(super) fn tell_comparison(then: &Fingerprint, now: &Fingerprint) {
    if then.digest == now.digest {
        console::tell(&compare(then, now));
    } else {
        console::warn(&compare(then, now));
    }
}

/// Says whether a replay was the recorded run, and how its programs, files and machine differ.
fn compare(then: &Fingerprint, now: &Fingerprint) -> String {
    let differences = differences(then, now);
    let listed: String = differences
        .iter()
        .map(|line| format!("\n  {line}"))
        .collect();
    let why = match (then.digest == now.digest, differences.is_empty()) {
        (true, true) => return "the same run as recorded, byte for byte".to_owned(),
        (true, false) => {
            return format!("the same run as recorded, byte for byte, although:{listed}");
        }
        _ if !then.preempted.is_empty() || then.repeated == Some(false) => {
            format!("which was not repeatable{listed}")
        }
        (false, true) => "although it has the same programs, processor and kernel".to_owned(),
        (false, false) => format!("since:{listed}"),
    };
    let release = if then.testimony == now.testimony {
        String::new()
    } else {
        format!(
            "only the same release promises the same run: use Testimony {} for that\n",
            then.testimony.escape_debug()
        )
    };
    format!(
        "this is not the recorded run, {why}\n{release}to look for its finding in other \
         interleavings, add --interleavings 0..200"
    )
}

/// Lists how the dependencies of two runs differ, in lines such as "this processor lacks: avx2".
fn differences(then: &Fingerprint, now: &Fingerprint) -> Vec<String> {
    let mut lines = Vec::new();
    lines.extend(version_change("Testimony", &then.testimony, &now.testimony));
    lines.extend(version_change("Linux", &then.kernel, &now.kernel));

    let had: BTreeSet<&str> = then.processor.split_whitespace().collect();
    let has: BTreeSet<&str> = now.processor.split_whitespace().collect();
    lines.extend(list_names("this processor lacks", &had - &has));
    lines.extend(list_names("this processor also has", &has - &had));

    let was_read: BTreeSet<&str> = then.files.keys().map(String::as_str).collect();
    let is_read: BTreeSet<&str> = now.files.keys().map(String::as_str).collect();
    let changed = was_read
        .intersection(&is_read)
        .copied()
        .filter(|path| then.files[*path] != now.files[*path])
        .filter(|path| then.files[*path] != NO_HASH && now.files[*path] != NO_HASH)
        .collect();
    lines.extend(list_names("changed", changed));
    lines.extend(list_names("read then and not now", &was_read - &is_read));
    lines.extend(list_names("read now and not then", &is_read - &was_read));
    lines
}

/// A line such as "Linux is 6.8, and was 6.5". `None` if the versions are equal.
fn version_change(software: &str, then: &str, now: &str) -> Option<String> {
    if then == now {
        return None;
    }
    Some(format!("{software} is {now}, and was {then}"))
}

/// A line with `label` and the first few `names`. `None` if there are none.
fn list_names(label: &str, names: BTreeSet<&str>) -> Option<String> {
    if names.is_empty() {
        return None;
    }

    // List programs and the project's files first: they matter more than a runtime's many small
    // files.
    let mut names: Vec<&str> = names.into_iter().collect();
    names.sort_by_key(|name| (!name.starts_with("/box"), !name.contains("/bin/")));
    let more = match names.len().saturating_sub(NAMED_MAX) {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    names.truncate(NAMED_MAX);
    Some(format!(
        "{label}: {}{more}",
        names.join(", ").escape_debug()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fingerprint(digest: &str, processor: &str, files: &[(&str, &str)]) -> Fingerprint {
        Fingerprint {
            digest: digest.to_owned(),
            processor: processor.to_owned(),
            files: files
                .iter()
                .map(|&(path, hash)| (path.to_owned(), hash.to_owned()))
                .collect(),
            ..Fingerprint::default()
        }
    }

    #[test]
    fn another_run_is_told_with_all_that_differs() {
        let then = fingerprint(
            "1",
            "avx avx2",
            &[("/lib/c", "a"), ("/bin/old", "b"), ("/same", "c")],
        );
        let mut now = fingerprint(
            "2",
            "avx",
            &[("/lib/c", "x"), ("/bin/new", "b"), ("/same", "c")],
        );
        now.testimony = "9.0.0".to_owned();
        let told = compare(&then, &now);
        for part in [
            "not the recorded run",
            "Testimony is 9.0.0",
            "lacks: avx2\n",
            "changed: /lib/c\n",
            "then and not now: /bin/old\n",
            "now and not then: /bin/new\n",
            "--interleavings",
        ] {
            assert!(told.contains(part), "{part} is not in {told}");
        }
        now.digest.clone_from(&then.digest);
        assert!(compare(&then, &now).starts_with("the same run as recorded, byte for byte, al"));
    }
}
