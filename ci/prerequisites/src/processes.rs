//! The machine's processes, seen without the code of the lab. Linux may lack `ps`, and macOS has no
//! `/proc`.

use std::path::Path;
use std::process::Command;
use std::{fs, io};

/// A process of this machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Process {
    /// Its pid.
    pub number: u32,
    /// Its state as a letter of ps(1), such as `T` if it is stopped and `Z` if it is a zombie.
    pub state: char,
    /// Its command line.
    pub line: String,
}

pub(crate) fn is_linux() -> bool {
    cfg!(target_os = "linux") && std::env::var_os("TESTIMONY_AS_MACOS").is_none()
}

/// All processes.
///
/// # Panics
/// If they cannot be listed.
pub fn processes() -> Vec<Process> {
    if !is_linux() {
        return from_ps().expect("ps lists the processes");
    }
    let entries = fs::read_dir("/proc").expect("/proc is there");
    entries
        .flatten()
        .filter_map(|entry| from_proc(&entry.path()))
        .collect()
}

/// The state of a process. `None` once it has been reaped.
pub fn state_of(number: u32) -> Option<char> {
    let process = processes()
        .into_iter()
        .find(|process| process.number == number)?;
    Some(process.state)
}

fn from_proc(folder: &Path) -> Option<Process> {
    let number = folder.file_name()?.to_str()?.parse().ok()?;
    let stat = fs::read_to_string(folder.join("stat")).ok()?;
    let (_, after_name) = stat.rsplit_once(") ")?;
    let line = fs::read(folder.join("cmdline")).ok()?;
    Some(Process {
        number,
        state: after_name.chars().next()?,
        line: String::from_utf8_lossy(&line).replace('\0', " "),
    })
}

#[expect(
    clippy::disallowed_methods,
    reason = "tests look at processes as a person does"
)]
pub(crate) fn from_ps() -> io::Result<Vec<Process>> {
    let options = ["-A", "-ww", "-o", "pid=", "-o", "stat=", "-o", "args="];
    let listed = Command::new("ps").args(options).output()?.stdout;
    Ok(String::from_utf8_lossy(&listed)
        .lines()
        .filter_map(from_row)
        .collect())
}

fn from_row(row: &str) -> Option<Process> {
    let (number, rest) = row.trim_start().split_once(' ')?;
    let (state, line) = rest.trim_start().split_once(' ')?;
    Some(Process {
        number: number.parse().ok()?,
        state: state.chars().next()?,
        line: line.trim_start().to_owned(),
    })
}
