//! Controls processes on macOS, with pids and the program `ps`. The options of `ps` are those of
//! POSIX, apart from the column `stat`, which Linux and the BSDs have too.
//!
//! The kernel kills no process when its parent ends. After `kill -9` of the harness, the guard
//! kills the nodes.

use std::io;
use std::ops::RangeInclusive;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::process::{Signal, WaitId, WaitOptions, waitpid};
use testimony_engine::finding::Exit;

use super::interface::{
    CpuTimes, Entrance, Handle, LoadMeter, System, ThreadTimes, check_parent, has_ended,
};
use crate::os::process::{family, needs_linux};

pub(super) struct MacOs;

impl System for MacOs {
    fn sees_processes(&self) -> Result<(), String> {
        let why = match self.states(std::process::id()) {
            Ok(states) if states.is_empty() => "does not list this process".to_owned(),
            Ok(_) => return Ok(()),
            Err(error) => format!("does not work ({error})"),
        };
        Err(format!(
            "the lab verifies pauses and kills with `ps`, which {why}; install it"
        ))
    }

    fn handle(&self, process: u32) -> io::Result<Box<dyn Handle>> {
        Ok(Box::new(ByPid {
            number: process,
            is_reaped: Mutex::new(false),
        }))
    }

    fn states(&self, process: u32) -> io::Result<Vec<char>> {
        let text = ps(&["-p", &process.to_string()], &["stat"])?;
        match text.trim().chars().next() {
            None | Some('Z') => Ok(Vec::new()),
            Some(state) => Ok(vec![state]),
        }
    }

    fn children(&self, process: u32) -> io::Result<Vec<u32>> {
        Ok(children_in(&all_processes()?, process))
    }

    fn program(&self, process: u32) -> io::Result<PathBuf> {
        let line = ps(&["-p", &process.to_string()], &["args"])?;
        Ok(line.split_whitespace().next().unwrap_or_default().into())
    }

    fn cpu_times(&self, processes: &[u32]) -> CpuTimes {
        let rows = all_processes().unwrap_or_default();
        let mut members = processes.to_vec();
        for process in processes {
            members.extend(family::search(*process, |parent| {
                Ok(children_in(&rows, parent))
            }));
        }

        let mut times = CpuTimes {
            load_per_core: load_average().map(|load| load / cores()),
            ..CpuTimes::default()
        };
        for row in rows.iter().filter(|row| members.contains(&row.number)) {
            let of_process = ThreadTimes {
                ran: row.ran,
                waited: Duration::ZERO,
            };
            times.threads.insert(row.number, of_process);
            times.states.push(row.state);
        }
        times
    }

    fn watch_load(&self) -> Box<dyn LoadMeter> {
        Box::new(MacOs)
    }

    /// The default of `net.inet.ip.portrange`, which is the dynamic range of RFC 6335.
    fn ephemeral_ports(&self) -> RangeInclusive<u16> {
        49_152..=u16::MAX
    }

    /// In xnu 11417, `in_pcbbind` refuses a server that has only `SO_REUSEADDR`,
    /// `in_pcblookup_hash` prefers the holder to a server on 0.0.0.0, and `tcp_input` drops a
    /// connection to the holder where Linux refuses it.
    fn shares_held_ports(&self) -> bool {
        false
    }

    fn enter(&self, entrance: &Entrance) -> io::Result<()> {
        if entrance.net.is_some() || entrance.announce_saves {
            return Err(needs_linux());
        }
        if entrance.unprivileged.is_some() && rustix::process::geteuid().is_root() {
            return Err(io::Error::other(
                "this program refuses to run as root; run testimony as another user",
            ));
        }
        check_parent(entrance.parent)
    }
}

impl LoadMeter for MacOs {
    /// The column `pcpu` is the percentage of one core that a process has used recently.
    fn idle_share(&self) -> Option<f64> {
        let text = ps(&["-A"], &["pcpu"]).ok()?;
        let percent: f64 = text.split_whitespace().flat_map(str::parse::<f64>).sum();
        Some((1.0 - percent / 100.0 / cores()).max(0.0))
    }
}

/// Refers to a process by its pid, which is not reused until the process is reaped.
#[derive(Debug)]
struct ByPid {
    number: u32,
    /// Held while the pid is used, so that the child is not reaped meanwhile.
    is_reaped: Mutex<bool>,
}

impl ByPid {
    fn is_reaped(&self) -> MutexGuard<'_, bool> {
        self.is_reaped
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl Handle for ByPid {
    fn stop(&self) -> bool {
        !family::is_gone(self.number) && self.signal(Signal::STOP).is_ok()
    }

    fn signal(&self, signal: Signal) -> io::Result<()> {
        let is_reaped = self.is_reaped();
        if *is_reaped {
            return Ok(());
        }
        family::signal(self.number, signal)
    }

    fn has_ended(&self, wait: bool) -> io::Result<bool> {
        has_ended(&WaitId::Pid(family::pid(self.number)?), wait)
    }

    fn reap(&self) -> io::Result<Option<Exit>> {
        let mut is_reaped = self.is_reaped();
        let ended = waitpid(Some(family::pid(self.number)?), WaitOptions::NOHANG)?;
        *is_reaped = ended.is_some();
        Ok(ended.map(|(_, status)| Exit {
            code: status.exit_status(),
            signal: status.terminating_signal(),
        }))
    }

    fn exit_descriptor(&self) -> Option<Arc<OwnedFd>> {
        None
    }
}

/// A line of the output of `ps`.
struct ProcessRow {
    number: u32,
    parent: u32,
    state: char,
    ran: Duration,
}

impl ProcessRow {
    const COLUMNS: [&str; 4] = ["pid", "ppid", "stat", "time"];

    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split_whitespace();
        Some(ProcessRow {
            number: words.next()?.parse().ok()?,
            parent: words.next()?.parse().ok()?,
            state: words.next()?.chars().next()?,
            // A time that cannot be read must not hide a child from a kill.
            ran: words.next().and_then(parse_time).unwrap_or_default(),
        })
    }
}

/// Parses `MINUTES:SECONDS.HUNDREDTHS`, as macOS writes it, or `HOURS:MINUTES:SECONDS`.
fn parse_time(text: &str) -> Option<Duration> {
    let mut seconds = 0.0;
    for part in text.split(':') {
        seconds = seconds * 60.0 + part.parse::<f64>().ok()?;
    }
    Duration::try_from_secs_f64(seconds).ok()
}

fn all_processes() -> io::Result<Vec<ProcessRow>> {
    let text = ps(&["-A"], &ProcessRow::COLUMNS)?;
    Ok(text.lines().filter_map(ProcessRow::parse).collect())
}

fn children_in(rows: &[ProcessRow], parent: u32) -> Vec<u32> {
    rows.iter()
        .filter(|row| row.parent == parent)
        .map(|row| row.number)
        .collect()
}

/// These columns of the selected processes, without a heading.
fn ps(selection: &[&str], columns: &[&str]) -> io::Result<String> {
    #[expect(
        clippy::disallowed_methods,
        reason = "this is the lab looking at processes"
    )]
    let mut command = Command::new("ps");
    // Other locales write a decimal comma.
    command.env("LC_ALL", "C").args(selection);
    for column in columns {
        command.args(["-o", &format!("{column}=")]);
    }
    let output = command.output()?;

    // Where no process is selected, `ps` exits with 1 and says nothing.
    let selects_none = output.status.code() == Some(1) && output.stderr.is_empty();
    if !output.status.success() && !selects_none {
        let said = String::from_utf8_lossy(&output.stderr);
        return Err(io::Error::other(format!("ps: {}", said.trim())));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn cores() -> f64 {
    std::thread::available_parallelism().map_or(1, usize::from) as f64
}

/// How many threads ran or waited for a core, on average over the last minute; see getloadavg(3).
#[expect(unsafe_code, reason = "getloadavg has no safe wrapper")]
fn load_average() -> Option<f64> {
    let mut load = 0.0;
    // SAFETY: the pointer is to one number, and one is asked for.
    let count = unsafe { libc::getloadavg(&raw mut load, 1) };
    (count == 1).then_some(load)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_read_as_macos_and_as_linux_write_it() {
        for (line, millis) in [
            ("  412     1 Ss   131:02.50", 7_862_500),
            ("412 1 Sl+ 02:11:02", 7_862_000),
            ("412 1 S 3-02:11:02", 0),
        ] {
            let row = ProcessRow::parse(line).unwrap();
            assert_eq!((row.number, row.parent, row.state), (412, 1, 'S'));
            assert_eq!(row.ran, Duration::from_millis(millis));
        }
    }
}
