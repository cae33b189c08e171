//! What a run in the box depended on, and in what two runs differ.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;

use testimony_box::{Account, paths};
use testimony_engine::plan::virtual_lab::Fingerprint;
use testimony_engine::scenario::secrets::Secrets;
use xxhash_rust::xxh64::Xxh64;

use super::surroundings::{HOLDS_SECRET, Surroundings};

/// The CPU features by which C libraries and runtimes choose their code, as `/proc/cpuinfo` names
/// them.
const FEATURES: &str = "adx aes avx avx2 avx512_vnni avx512bw avx512cd avx512dq avx512f avx512vl \
    bmi1 bmi2 erms fma fsrm movbe pclmulqdq popcnt rdrand rdseed rtm sha_ni sse4_1 sse4_2 ssse3 vaes";
/// The most names that one line of differences lists.
const NAMED_MAX: usize = 6;

pub(super) fn fingerprint(
    account: &Account,
    surroundings: &Surroundings,
    secrets: &Secrets,
) -> Fingerprint {
    let hashed = |path: &std::path::PathBuf| {
        let name = path.display().to_string();
        let file = surroundings.locate(path)?;
        let is_secret = path.starts_with(paths::PROJECT)
            && (secrets.occur_in(&name) || testimony_lab::holds_secret(&file, secrets).ok()?);
        // The hash of a small file would let a reader test guesses of the secret.
        let hash = if is_secret {
            HOLDS_SECRET.to_owned()
        } else {
            hash(&file)?
        };
        Some((secrets.redact(&name).into_owned(), hash))
    };
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let processor = read("/proc/cpuinfo");
    let flags = processor
        .lines()
        .find(|line| line.starts_with("flags"))
        .unwrap_or_default();
    let features = FEATURES
        .split(' ')
        .filter(|feature| flags.split(' ').any(|flag| flag == *feature));
    let mut fingerprint = Fingerprint::default();
    fingerprint.digest = hex(account.digest);
    fingerprint.unknown_calls.clone_from(&account.unknown_calls);
    fingerprint.differences.clone_from(&account.differences);
    fingerprint.preempted.clone_from(&account.preempted);
    fingerprint.testimony = env!("CARGO_PKG_VERSION").to_owned();
    fingerprint.kernel = read("/proc/sys/kernel/osrelease").trim().to_owned();
    fingerprint.processor = Vec::from_iter(features).join(" ");
    fingerprint.files = account.files.iter().filter_map(hashed).collect();
    fingerprint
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

/// Says whether a replay was the recorded run, and how its programs, files and machine differ.
pub(super) fn compare(then: &Fingerprint, now: &Fingerprint) -> String {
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
    format!(
        "warning: this is not the recorded run, {why}\nto look for its finding in other \
         interleavings, add --interleavings 0..200"
    )
}

fn differences(then: &Fingerprint, now: &Fingerprint) -> Vec<String> {
    let mut lines = Vec::new();
    for (what, then, now) in [
        ("Testimony", &then.testimony, &now.testimony),
        ("Linux", &then.kernel, &now.kernel),
    ] {
        if then != now {
            lines.push(format!("{what} is {now}, and was {then}"));
        }
    }
    let [had, has] = [then, now].map(|run| BTreeSet::from_iter(run.processor.split_whitespace()));
    let [was_read, is_read] =
        [then, now].map(|run| BTreeSet::from_iter(run.files.keys().map(String::as_str)));
    let both = was_read.intersection(&is_read).copied();
    let changed = both
        .filter(|path| then.files[*path] != now.files[*path])
        .collect();
    for (what, names) in [
        ("this processor lacks", &had - &has),
        ("this processor also has", &has - &had),
        ("changed", changed),
        ("read then and not now", &was_read - &is_read),
        ("read now and not then", &is_read - &was_read),
    ] {
        let mut names = Vec::from_iter(names);
        // List programs and the project's files first: they matter more than a runtime's many small
        // files.
        names.sort_by_key(|name| (!name.starts_with("/box"), !name.contains("/bin/")));
        let more = names.len().saturating_sub(NAMED_MAX);
        let more = if more > 0 {
            format!(" and {more} more")
        } else {
            String::new()
        };
        names.truncate(NAMED_MAX);
        if !names.is_empty() {
            lines.push(format!("{what}: {}{more}", names.join(", ").escape_debug()));
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fingerprint(digest: &str, processor: &str, files: &[(&str, &str)]) -> Fingerprint {
        let mut fingerprint = Fingerprint::default();
        fingerprint.digest = digest.to_owned();
        fingerprint.processor = processor.to_owned();
        fingerprint.files = files
            .iter()
            .map(|&(path, hash)| (path.to_owned(), hash.to_owned()))
            .collect();
        fingerprint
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
