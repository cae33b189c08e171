//! A shell that kills what the nodes have started, after `kill -9` of the harness.
//!
//! A node is killed with the harness, but a program that it has started is not: a script that calls
//! a server, say. So a shell is told of every node's process group, by a pipe that only the harness
//! holds. When the pipe ends, because the harness is gone or the run is over, the shell kills those
//! that are left, and ends as well.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::{Mutex, PoisonError};

use testimony_engine::finding::Exit;

use super::family;
use super::system::interface::Handle;

const SCRIPT: &str = r#"
groups=
while read -r sign group; do
    if [ "$sign" = + ]; then
        groups="$groups $group"
    else
        kept=
        for other in $groups; do
            [ "$other" = "$group" ] || kept="$kept $other"
        done
        groups=$kept
    fi
done
for group in $groups; do
    kill -s KILL -- "-$group" 2>/dev/null
done
"#;

/// The shell process that kills leftover process groups. Dropping this has it do so, and waits for
/// its end.
#[derive(Debug)]
pub(crate) struct Guard {
    /// The shell process. `None` in the virtual lab, whose processes all end with the harness, and
    /// whose runs must not depend on the machine's shell.
    shell: Option<Child>,
    pipe: Mutex<Option<ChildStdin>>,
}

impl Guard {
    pub(super) fn new() -> io::Result<Self> {
        if testimony_box::inside::is_inside() {
            return Ok(Guard {
                shell: None,
                pipe: Mutex::new(None),
            });
        }
        #[expect(
            clippy::disallowed_methods,
            reason = "this is the lab starting a process"
        )]
        let mut command = Command::new("sh");
        command.args(["-c", SCRIPT]);
        command.stdin(Stdio::piped());
        command.stdout(Stdio::null()).stderr(Stdio::null());
        // Its own process group keeps Ctrl-C in the terminal from ending the shell.
        let mut shell = command.process_group(0).spawn()?;
        let pipe = Mutex::new(shell.stdin.take());
        Ok(Guard {
            shell: Some(shell),
            pipe,
        })
    }

    /// If a node's process has ended, kills the rest of its group and reaps it: a script may have
    /// ended before the server that it started. With `wait`, blocks until the process ends.
    pub(super) fn reap_group(
        &self,
        pid: u32,
        node: &dyn Handle,
        wait: bool,
    ) -> io::Result<Option<Exit>> {
        if !node.has_ended(wait)? {
            return Ok(None);
        }
        family::kill_group(pid);
        let exit = node.reap()?;
        self.forget(pid);
        Ok(exit)
    }

    /// Adds a process group to those that the shell kills at the end.
    pub(super) fn watch(&self, group: u32) {
        self.tell('+', group);
    }

    /// Removes a process group that is gone, since its id may be reused.
    pub(super) fn forget(&self, group: u32) {
        self.tell('-', group);
    }

    fn tell(&self, sign: char, group: u32) {
        let mut pipe = self.pipe.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(pipe) = &mut *pipe {
            // If the shell was killed, nothing cleans up after `kill -9` of the harness.
            let _ = pipe.write_all(format!("{sign} {group}\n").as_bytes());
        }
    }
}

impl Guard {
    /// Closes the pipe to the shell, which then kills the remaining process groups and exits.
    pub(super) fn shut(&self) {
        let mut pipe = self.pipe.lock().unwrap_or_else(PoisonError::into_inner);
        drop(pipe.take());
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.shut();
        let _ = self.shell.as_mut().map(Child::wait);
    }
}
