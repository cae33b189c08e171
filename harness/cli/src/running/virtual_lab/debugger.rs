//! Points a debugger at a stopped process, and runs it so that it cannot outlive this program.

use std::os::unix::process::CommandExt;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;
use std::{fs, io};

use crate::shell::interrupts;
use crate::shell::stopwatch::Stopwatch;

/// A shell script that kills its process group when its input closes, even after `kill -9` of this
/// program.
const GUARD: &str = "trap '' HUP INT TERM TTIN TTOU; read line; kill -9 0";
/// The characters that end a shell command.
const SEPARATORS: [char; 4] = [';', '|', '&', '\n'];
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Gives a shell command that begins with gdb, jhsdb or py-spy the options that attach it to the
/// process.
pub(crate) fn attached_to(command: &str, process: i32, thread: i32) -> String {
    let (program, rest) = first_word(command);
    let attached_to = match program.rsplit('/').next() {
        Some("gdb" | "rust-gdb") => format!("{program} {}{rest}", gdb_options(process, thread)),
        Some("jhsdb") if !command.contains("{pid}") => {
            let (action, rest) = first_word(rest);
            format!("{program} {action} --pid {{pid}}{rest}")
        }
        Some("py-spy") => {
            let (action, rest) = first_word(rest);
            let typed = rest.split(SEPARATORS).next().unwrap_or_default();
            // py-spy fails to suspend a process that is stopped already.
            let options = [
                ("--nonblocking", " --nonblocking"),
                ("{pid}", " --pid {pid}"),
            ];
            let missing = options
                .into_iter()
                .filter(|(marker, _)| !typed.contains(marker));
            format!(
                "{program} {action}{}{rest}",
                String::from_iter(missing.map(|(_, option)| option))
            )
        }
        _ => command.to_owned(),
    };
    attached_to.replace("{pid}", &process.to_string())
}

/// The options that attach gdb to a thread in the box. Symbols are read through `/proc`, because
/// gdb enters the box's mounts only as root.
fn gdb_options(process: i32, thread: i32) -> String {
    let symbols = format!("-iex 'set sysroot /proc/{thread}/root' -se /proc/{thread}/exe");
    // gdb numbers threads in the order of `/proc/PID/task`. It refuses a process whose first thread
    // has ended.
    let threads = fs::read_dir(format!("/proc/{process}/task"))
        .into_iter()
        .flatten();
    let place = threads
        .flatten()
        .position(|task| task.file_name() == *thread.to_string());
    let has_first_thread = || fs::read_link(format!("/proc/{process}/exe")).is_ok();
    match place {
        Some(place @ 1..) if has_first_thread() => {
            format!("{symbols} -p {process} -ex 'thread {}'", place + 1)
        }
        _ => format!("{symbols} -p {thread}"),
    }
}

fn first_word(text: &str) -> (&str, &str) {
    let text = text.trim_start();
    let end = text.find(|letter: char| letter.is_whitespace() || SEPARATORS.contains(&letter));
    text.split_at(end.unwrap_or(text.len()))
}

/// Runs a shell command without input, and then kills all that it has started. `None` if an
/// interrupt or the time limit ended it.
pub(crate) fn run(command: &str, output: Stdio, limit: Duration) -> io::Result<Option<ExitStatus>> {
    let mut guard = shell(GUARD)
        .process_group(0)
        .stdin(Stdio::piped())
        .spawn()?;
    let mut child = shell(command)
        .process_group(guard.id().cast_signed())
        .stdin(Stdio::null())
        .stdout(output)
        .spawn()?;
    let stopwatch = Stopwatch::start();
    let mut status = None;
    while status.is_none() && interrupts::count() == 0 && !stopwatch.left_of(limit).is_zero() {
        std::thread::sleep(POLL_INTERVAL);
        status = child.try_wait()?;
    }
    // `wait` closes the guard's stdin, upon which the guard kills the whole process group.
    guard.wait()?;
    child.kill()?;
    child.wait()?;
    Ok(status)
}

fn shell(script: &str) -> Command {
    #[expect(
        clippy::disallowed_methods,
        reason = "a debugger is a program of the user's"
    )]
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", "--", script]);
    shell
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_debugger_gets_each_option_once_and_another_program_only_what_it_asks_for() {
        for (typed, run) in [
            (
                "py-spy dump; ps {pid}",
                "py-spy dump --nonblocking --pid 7; ps 7",
            ),
            (
                "bin/py-spy dump -p {pid}",
                "bin/py-spy dump --nonblocking -p 7",
            ),
            ("jhsdb jstack | head", "jhsdb jstack --pid 7 | head"),
            ("gdbus {pid} '{x}'", "gdbus 7 '{x}'"),
        ] {
            assert_eq!(attached_to(typed, 7, 8), run);
        }
    }
}
