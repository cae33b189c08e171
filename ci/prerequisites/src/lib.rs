//! What tests need besides Rust, whether they may do without it, and how many cases they draw.
//!
//! A test that lacks something is skipped and says so. In CI a skip could hide that nothing was
//! tested, so two variables turn skips into failures. Each holds names, separated by commas:
//! `TESTIMONY_MAY_SKIP` lists all that may be missing, and `TESTIMONY_MUST_HAVE` what may not.

mod draws;
mod port;
mod processes;

use std::io::Write;
use std::path::{Path, PathBuf};

pub use draws::{cases, cluster_seeds, histories, history_seeds, seeds};
pub use port::FreePort;
pub use processes::{Process, processes, state_of};

const MAY_SKIP: &str = "TESTIMONY_MAY_SKIP";
const MUST_HAVE: &str = "TESTIMONY_MUST_HAVE";
/// The environment variable that names a folder of histories recorded by other tools.
const HISTORIES: &str = "TESTIMONY_HISTORIES";

/// Everything whose absence can skip a test.
const KNOWN: &[&str] = &[
    "cc",
    "chromium",
    "clocks",
    "containers",
    "curl",
    "debug-registers",
    "etcd",
    "ext4",
    "gdb",
    "git",
    "go",
    "histories",
    "javac",
    "jsonschema",
    "linux",
    "lmdb",
    "namespaces",
    "nats",
    "node",
    "packages",
    "postgres",
    "ps",
    "python3",
    "redis",
    "rsync",
    "zookeeper",
];

/// Says that a test is skipped because the machine lacks `what`. The test then returns.
///
/// # Panics
/// If the variables do not allow the skip, or if they or the test use an unknown name.
#[track_caller]
pub fn skip_without(what: &str, why: &str) {
    let allowed = std::env::var(MAY_SKIP).ok();
    let demanded = std::env::var(MUST_HAVE).unwrap_or_default();
    if let Err(objection) = may_skip(allowed.as_deref(), &demanded, what) {
        panic!("{objection}: {why}");
    }
    // The test runner hides what a passing test prints with `eprintln!`.
    let _ = writeln!(std::io::stderr(), "skipped without {what}: {why}");
}

/// Whether the test runs on Linux, and has not chosen the side of macOS. If not, it says that it is
/// skipped.
#[track_caller]
pub fn has_linux(why: &str) -> bool {
    let is_linux = processes::is_linux();
    if !is_linux {
        skip_without("linux", why);
    }
    is_linux
}

/// Whether the program `ps` is installed, as the side of macOS needs. If not, the test says that it
/// is skipped.
#[track_caller]
pub fn has_ps() -> bool {
    let listed = processes::from_ps();
    if let Err(error) = &listed {
        skip_without("ps", &error.to_string());
    }
    listed.is_ok()
}

/// The folders of histories whose verdicts a `VERDICTS.tsv` lists.
///
/// The first is `histories/samples`, which every clone has. The second holds histories that other
/// tools recorded, and is skipped if it is missing.
#[track_caller]
pub fn history_folders() -> Vec<PathBuf> {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let beside = Some(workspace.join("../shared/histories")).filter(|folder| folder.is_dir());
    let recorded = std::env::var_os(HISTORIES).map(PathBuf::from).or(beside);
    if recorded.is_none() {
        let why = format!("only the samples are tested; {HISTORIES} can name a folder of more");
        skip_without("histories", &why);
    }
    let samples = workspace.join("histories/samples");
    [samples].into_iter().chain(recorded).collect()
}

/// Whether a test may do without `what`. A misspelt demand would demand nothing, so it is an error.
fn may_skip(allowed: Option<&str>, demanded: &str, what: &str) -> Result<(), String> {
    let all = names(allowed.unwrap_or_default()).chain(names(demanded));
    if let Some(unknown) = all.chain([what]).find(|name| !KNOWN.contains(name)) {
        let known = KNOWN.join(", ");
        return Err(format!("{unknown} is none of what tests need: {known}"));
    }
    if names(demanded).any(|name| name == what) {
        return Err(format!("{what} is missing, and {MUST_HAVE} lists it"));
    }
    if allowed.is_some_and(|allowed| names(allowed).all(|name| name != what)) {
        return Err(format!(
            "{what} is missing, and {MAY_SKIP} does not list it"
        ));
    }
    Ok(())
}

fn names(list: &str) -> impl Iterator<Item = &str> {
    list.split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_demanded_may_not_be_missing() {
        assert_eq!(may_skip(None, "", "etcd"), Ok(()));
        assert_eq!(may_skip(None, "namespaces, redis", "etcd"), Ok(()));
        assert!(may_skip(None, "namespaces, etcd", "etcd").is_err());
        assert!(may_skip(Some("etcd"), "etcd", "etcd").is_err());
    }

    #[test]
    fn a_list_of_allowed_skips_forbids_all_others() {
        assert_eq!(may_skip(Some("nats, redis"), "", "redis"), Ok(()));
        assert!(may_skip(Some("nats, redis"), "", "etcd").is_err());
        assert!(may_skip(Some(""), "", "etcd").is_err());
    }

    #[test]
    fn the_tools_that_build_and_debug_servers_may_be_missing() {
        for tool in ["cc", "gdb", "go", "packages"] {
            assert_eq!(may_skip(None, "", tool), Ok(()));
        }
    }

    #[test]
    fn a_misspelt_name_is_an_error() {
        let objection = may_skip(None, "ectd", "etcd").unwrap_err();
        assert!(objection.starts_with("ectd is none"), "{objection}");
        assert!(may_skip(Some("etcd, rediss"), "", "etcd").is_err());
        assert!(may_skip(None, "", "ectd").is_err());
    }
}
