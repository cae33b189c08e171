//! A shell that removes all that has the run's label, also after `kill -9` of the harness.
//!
//! It waits for the end of a pipe that only the harness holds. So a run that ends and a run that is
//! killed are cleaned up by the same lines.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};

use super::project::LABEL;

/// The clean-up script. It keeps the parents of a built image, because without BuildKit they are
/// the build cache.
///
/// The word `idle` promises that the engine is carrying out no request of the run. Without it, a
/// container that was just asked for may appear after the first sweep. The shell sweeps a third
/// time if the harness said nothing, since then no caller waits for it.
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
        // Its command line does not name this program, so that `pkill -f` spares it.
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
