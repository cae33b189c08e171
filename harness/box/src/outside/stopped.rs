//! A run that is stopped at its breakpoint, with process ids and paths that are valid outside the
//! box.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Child, ChildStdin};
use std::time::Duration;
use std::{fs, io};

use crate::terms::landmarks::Standstill;
use crate::terms::paths;

/// How often the supervisor is polled for its exit before it is killed.
const EXIT_POLLS: u32 = 400;
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A stopped run. Its processes end when this is dropped, or when this process dies.
#[derive(Debug)]
pub struct Stopped {
    /// The point at which the run has stopped, and its stopped processes.
    pub standstill: Standstill,
    /// A path to the run's folder as the programs in the box see it, including the parts that are
    /// kept in memory.
    pub folder: PathBuf,
    supervisor: Child,
    input: Option<ChildStdin>,
}

impl Stopped {
    pub(super) fn new(
        supervisor: Child,
        input: ChildStdin,
        standstill: Standstill,
    ) -> io::Result<Self> {
        let numbers = numbers_below(supervisor.id());
        let outside = |inside: i32| {
            let missing =
                || io::Error::other(format!("/proc lacks process {inside} of the virtual lab"));
            numbers.get(&inside).copied().ok_or_else(missing)
        };
        let mut stopped = Stopped {
            standstill,
            folder: format!("/proc/{}/root{}", outside(1)?, paths::FOLDER).into(),
            supervisor,
            input: Some(input),
        };
        for process in &mut stopped.standstill.processes {
            process.process = outside(process.process)?;
            process.thread = outside(process.thread)?;
        }
        Ok(stopped)
    }
}

impl Drop for Stopped {
    fn drop(&mut self) {
        self.input = None;
        // Wait only for a limited time: a debugger that is still attached keeps its dead process,
        // and so the supervisor, from ending.
        for _ in 0..EXIT_POLLS {
            if !matches!(self.supervisor.try_wait(), Ok(None)) {
                return;
            }
            std::thread::sleep(EXIT_POLL_INTERVAL);
        }
        let _ = self.supervisor.kill();
        let _ = self.supervisor.wait();
    }
}

/// Maps the id that each thread below `ancestor` has in the box's PID namespace to its id on this
/// machine.
fn numbers_below(ancestor: u32) -> BTreeMap<i32, i32> {
    let mut numbers = BTreeMap::new();
    let mut processes = vec![ancestor.to_string()];
    while let Some(process) = processes.pop() {
        let threads = fs::read_dir(format!("/proc/{process}/task"));
        for thread in threads.into_iter().flatten().flatten() {
            let read = |name| {
                let bytes = fs::read(thread.path().join(name)).unwrap_or_default();
                String::from_utf8_lossy(&bytes).into_owned()
            };
            processes.extend(read("children").split_whitespace().map(str::to_owned));
            let status = read("status");
            let line = status.lines().find_map(|line| line.strip_prefix("NSpid:"));
            let words = line.unwrap_or_default().split_whitespace();
            if let [outside, .., inside] = Vec::from_iter(words.flat_map(str::parse::<i32>))[..] {
                numbers.insert(inside, outside);
            }
        }
    }
    numbers
}
