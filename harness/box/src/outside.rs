//! Starts the supervisor from outside the box, and talks to it over two pipes.
//!
//! The order is the first line of the supervisor's standard input. Each further byte interrupts
//! the command, and the end of that input ends the box at once, so that `kill -9` of the caller
//! leaves nothing behind. The supervisor answers with one [`Note`] a line.

use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

use crate::terms::{Account, Note, Order};

/// Follows a run from outside.
pub trait Caller {
    /// Hears, several times in a real second, how much virtual time has passed. Returns how many
    /// interrupts have been asked for: the first sends `SIGINT` to the command, the second ends the
    /// box.
    fn elapsed(&mut self, elapsed: Duration) -> u32;
}

/// Never interrupts.
impl Caller for () {
    fn elapsed(&mut self, _: Duration) -> u32 {
        0
    }
}

/// Carries the order out. `supervisor` must start a program that calls [`supervise`].
///
/// # Errors
/// If this machine cannot run the box, in one line that says why, or if the caller ended it.
pub fn run(mut supervisor: Command, order: &Order, caller: &mut dyn Caller) -> io::Result<Account> {
    let line = serde_json::to_string(order)?;
    // A group of its own: Ctrl-C in the terminal is for the caller, which passes it on.
    let supervisor = supervisor.process_group(0);
    let mut child = supervisor
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let pipes = child.stdin.take().zip(child.stdout.take());
    let (mut input, output) = pipes.ok_or_else(|| io::Error::other("the box has no pipes"))?;
    // A supervisor that refuses may do so before it reads.
    let _ = writeln!(input, "{line}");
    let account = follow(input, output, caller);
    let status = child.wait()?;
    account?.ok_or_else(|| io::Error::other(format!("the box ended without a word ({status})")))
}

fn follow(
    mut input: ChildStdin,
    output: ChildStdout,
    caller: &mut dyn Caller,
) -> io::Result<Option<Account>> {
    let mut is_interrupted = false;
    for line in BufReader::new(output).lines() {
        match serde_json::from_str(&line?)? {
            Note::Ended(account) => return Ok(Some(account)),
            Note::Refused(why) => return Err(io::Error::other(why)),
            Note::Elapsed(elapsed) => match caller.elapsed(elapsed) {
                0 => {}
                1 if is_interrupted => {}
                1 => is_interrupted = input.write_all(b"!").is_ok(),
                _ => return Err(io::Error::new(io::ErrorKind::Interrupted, "interrupted")),
            },
        }
    }
    Ok(None)
}

/// Is the supervisor that [`run`] talks to. The process must have one thread, and should end when
/// this returns.
pub fn supervise() {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    let refusal = crate::supervisor::serve().err().map(|it| it.to_string());
    #[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
    let refusal = Some(format!(
        "the virtual lab needs Linux on x86-64, and this is {} on {}",
        std::env::consts::OS,
        std::env::consts::ARCH
    ));
    if let Some(why) = refusal {
        Note::Refused(why).send();
    }
}
