//! `--open`: shows a report in a browser.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::files::run_folder::PAGE;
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
        console::tell(&format!(
            "warning: {} did not open {} ({error}); BROWSER names another program",
            browser.display(),
            page.display()
        ));
    }
}

/// Opens the report of the last run that `work` leaves in `out`. It goes by `latest`, since the
/// runs may be in namespaces, which a browser would not outlive.
pub(crate) fn after<T>(out: &Path, work: impl FnOnce() -> T) -> T {
    let latest = || -> Option<PathBuf> { out.join("latest").join(PAGE).canonicalize().ok() };
    let before = latest();
    let done = work();
    if let Some(page) = latest().filter(|page| Some(page) != before.as_ref()) {
        open(&page);
    }
    done
}
