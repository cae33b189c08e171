//! `--open`: shows a report in a browser.

use std::path::Path;
use std::process::{Command, Stdio};

use crate::shell::console;

const OPENER: &str = if cfg!(target_os = "macos") {
    "open"
} else {
    "xdg-open"
};

/// Starts `$BROWSER`, or what the system has for that, and does not wait for it.
#[expect(
    clippy::disallowed_methods,
    reason = "a browser is to outlive this program, unlike all that the lab starts"
)]
pub(crate) fn open(page: &Path) {
    let browser = std::env::var_os("BROWSER")
        .filter(|name| !name.is_empty())
        .unwrap_or_else(|| OPENER.into());
    let started = page.canonicalize().and_then(|page| {
        Command::new(&browser)
            .arg(page)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
    });
    if let Err(error) = started {
        console::warn(&format!(
            "{} did not open {} ({error}); BROWSER names another program",
            browser.display(),
            page.display()
        ));
    }
}

/// Opens a page if `work` has written it. The work cannot do that itself: it may run in namespaces,
/// whose end would kill the browser.
pub(crate) fn after<T>(page: &Path, work: impl FnOnce() -> T) -> T {
    let written_at = || page.metadata().and_then(|about| about.modified()).ok();
    let before = written_at();
    let done = work();
    if written_at().is_some_and(|time| Some(time) != before) {
        open(page);
    }
    done
}
