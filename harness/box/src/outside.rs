//! Starts the supervisor from outside the box, and talks to it over two pipes.
//!
//! The order is the first line of the supervisor's standard input. Each further byte interrupts
//! the command, and the end of that input ends the box at once, so that `kill -9` of the caller
//! leaves nothing behind. The supervisor answers with one [`Note`] a line.

pub(crate) mod stopped;

use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

use crate::terms::landmarks::Breakpoint;
use crate::terms::{Account, Note, Order};
use stopped::Stopped;

/// Receives the progress of a run in the box, and may interrupt it.
pub trait Caller {
    /// Is told, several times in a real second, how much virtual time has passed. Returns how many
    /// interrupts have been asked for: the first sends `SIGINT` to the command, the second ends the
    /// box within a second, and the third ends it without an account.
    fn elapsed(&mut self, elapsed: Duration) -> u32;
}

/// Never interrupts.
impl Caller for () {
    fn elapsed(&mut self, _: Duration) -> u32 {
        0
    }
}

/// Runs the order's command deterministically in the box. `supervisor` must start a program that
/// calls [`supervise`].
///
/// # Errors
/// If this machine cannot run the box, in one line that says why, or if the caller ended it.
pub fn run(supervisor: Command, order: &Order, caller: &mut dyn Caller) -> io::Result<Account> {
    let (child, mut input, output) = start(supervisor, order)?;
    let last = follow(&mut input, output, caller);
    finish(child, input, last)
}

/// Carries the order out up to a breakpoint, and leaves the programs on the hosts stopped, so that
/// a debugger can attach to them. The run cannot go on. `None` if it ends before the breakpoint.
///
/// # Errors
/// As [`run`].
pub fn run_to(
    breakpoint: Breakpoint,
    supervisor: Command,
    mut order: Order,
    caller: &mut dyn Caller,
) -> io::Result<Option<Stopped>> {
    order.breakpoint = Some(breakpoint);
    order.survey = true;
    let (child, mut input, output) = start(supervisor, &order)?;
    match follow(&mut input, output, caller) {
        Ok(Some(Note::Stopped(standstill))) => Stopped::new(child, input, standstill).map(Some),
        last => finish(child, input, last).map(|_| None),
    }
}

fn start(mut supervisor: Command, order: &Order) -> io::Result<(Child, ChildStdin, ChildStdout)> {
    let line = serde_json::to_string(order)?;
    // The supervisor gets its own process group, so that Ctrl-C reaches only the caller, which
    // passes it on.
    let supervisor = supervisor.process_group(0);
    let mut child = supervisor
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let pipes = child.stdin.take().zip(child.stdout.take());
    let (mut input, output) =
        pipes.ok_or_else(|| io::Error::other("the virtual lab's supervisor has no pipes"))?;
    // Ignore a failed write: the supervisor may refuse the run and exit before it reads the order.
    let _ = writeln!(input, "{line}");
    Ok((child, input, output))
}

fn finish(
    mut child: Child,
    input: ChildStdin,
    last: io::Result<Option<Note>>,
) -> io::Result<Account> {
    drop(input);
    let status = child.wait()?;
    match last? {
        Some(Note::Ended(account)) => Ok(account),
        _ => Err(io::Error::other(format!(
            "the virtual lab's supervisor ended without a result ({status})"
        ))),
    }
}

/// Passes the supervisor's progress to `caller`, and forwards interrupts. Returns the final
/// message: the run has ended, or has stopped at its breakpoint.
fn follow(
    input: &mut ChildStdin,
    output: ChildStdout,
    caller: &mut dyn Caller,
) -> io::Result<Option<Note>> {
    let mut forwarded = 0;
    for line in BufReader::new(output).lines() {
        match serde_json::from_str(&line?)? {
            last @ (Note::Ended(_) | Note::Stopped(_)) => return Ok(Some(last)),
            Note::Refused(why) => return Err(io::Error::other(why)),
            Note::Elapsed(elapsed) => match caller.elapsed(elapsed) {
                asked if asked <= forwarded => {}
                1 | 2 => forwarded += u32::from(input.write_all(b"!").is_ok()),
                _ => return Err(io::Error::new(io::ErrorKind::Interrupted, "interrupted")),
            },
        }
    }
    Ok(None)
}

/// Runs the supervisor that [`run`] talks to. The process must have one thread, and should end when
/// this returns.
pub fn supervise() {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    let refusal = crate::supervisor::serve()
        .err()
        .map(|error| error.to_string());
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
