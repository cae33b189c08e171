//! A shell that removes all that has the run's label, also after `kill -9` of the harness.
//!
//! The shell waits for a pipe to close that only the harness holds. So the same script cleans up
//! after a run that ends and a run that is killed.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};

use super::project::LABEL;

/// The clean-up script. It keeps the parents of a built image, because without BuildKit they are
/// the build cache.
///
/// The harness sends the script `idle` if the container engine is carrying out no request of the
/// run. Otherwise a container that was just requested may appear late, so the script removes
/// everything a second time. It does so a third time if the harness sent nothing, since then no
/// caller waits for it.
const SCRIPT: &str = r#"
trap '' INT TERM HUP
read -r word
remove() {
    found=$(docker $1 --quiet --filter "label=$RUN_LABEL") || return
    [ -z "$found" ] || docker $2 $found
}
sweep() {
    tries=0
    until remove 'ps --all' 'rm --force --volumes' && remove 'network ls' 'network rm' &&
        remove 'volume ls' 'volume rm' && remove 'image ls' 'image rm --force --no-prune'; do
        tries=$((tries + 1))
        [ "$tries" -lt 20 ] || exit 1
        sleep 1
    done
}
sweep
[ "$word" = idle ] || { sleep 3; sweep; }
[ "$word" = idle ] || [ "$word" = busy ] || { sleep 15; sweep; }
"#;

/// The shell process that removes the run's containers, networks, volumes and images.
#[derive(Debug)]
pub(super) struct Cleaner {
    label: String,
    shell: Mutex<Option<Child>>,
}

impl Cleaner {
    pub(super) fn start(project: &str) -> io::Result<Self> {
        let label = format!("{LABEL}={project}");
        #[expect(
            clippy::disallowed_methods,
            reason = "this is the lab starting a process"
        )]
        let mut command = Command::new("sh");
        // The shell's command line does not name this program, so that `pkill -f` spares the shell.
        command.args(["-c", SCRIPT]).env("RUN_LABEL", &label);
        command.stdin(Stdio::piped()).current_dir("/");
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let shell = Mutex::new(Some(command.process_group(0).spawn()?));
        Ok(Cleaner { label, shell })
    }

    /// Blocks until all is removed. The error tells the user how to find what is left.
    pub(super) fn clean(&self, is_idle: bool) -> Result<(), String> {
        let mut shell = self.shell.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(mut shell) = shell.take() else {
            return Ok(());
        };
        if let Some(mut pipe) = shell.stdin.take() {
            let _ = pipe.write_all(if is_idle { b"idle\n" } else { b"busy\n" });
        }
        match shell.wait() {
            Ok(status) if status.success() => Ok(()),
            _ => Err(format!(
                "the run's containers, networks and volumes could not all be removed; `docker ps \
                 --all --filter label={}` lists the containers",
                self.label
            )),
        }
    }
}
