//! The speed and memory of judging transactions.
//!
//! `cargo bench -p testimony-checker --bench transactions -- [CASE...]` measures the cases whose
//! names begin so. `-- write FILE` writes the million transactions of the case `text`.

#![expect(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "it times and prints"
)]

#[path = "../tests/claims/transactions/database.rs"]
mod database;
#[path = "../tests/claims/transactions/reading.rs"]
mod reading;

use std::time::Instant;
use std::{fs, io};

use database::Workload;
use reading::{Followed, followed, scanned};
use testimony_checker::Budget;
use testimony_checker::Standing;
use testimony_checker::transactions::{Follower, Question, Survey};
use testimony_history::{Header, Level, Transactions};

fn main() -> io::Result<()> {
    let words: Vec<String> = std::env::args()
        .skip(1)
        .filter(|word| word != "--bench")
        .collect();
    if let [command, file] = &words[..]
        && command == "write"
    {
        let mut history = Workload::lists(1_000_000).history(1);
        io::copy(&mut history, &mut fs::File::create(file)?)?;
        return Ok(());
    }

    let wants = |name: &str| words.is_empty() || words.iter().any(|word| name.starts_with(word));

    // The peak of memory only rises, so the two cases that report it come first.
    if wants("online") {
        let history = Workload::lists(10_000_000).history(1);
        measure("online, with simulating and parsing", || {
            let Followed { verdict, window } =
                followed(history, Follower::new(Level::StrictSerializable));
            format!(
                "{verdict:?}, window {window}, peak {} MB",
                peak() / 1_000_000
            )
        });
    }

    if wants("columns") {
        let history = scanned(Workload::lists(10_000_000).history(1), 1);
        measure("columns", || {
            format!(
                "{}, peak {} bytes each",
                judge(&history, true),
                peak() / 10_000_000
            )
        });
    }

    if wants("text") {
        let text = io::read_to_string(Workload::lists(1_000_000).history(1))?;
        measure("text", || {
            format!(
                "{}, {} MB",
                judge(&scanned(text.as_bytes(), 2), true),
                text.len() / 1_000_000
            )
        });
    }

    searches(&wants);
    Ok(())
}

/// The cases that need more than a replay.
fn searches(wants: &dyn Fn(&str) -> bool) {
    let skewed = |skews_from, workload| Workload {
        skews_from,
        ..workload
    };
    let cases = [
        (
            "violation, late",
            skewed(99_000, Workload::lists(100_000)),
            true,
        ),
        (
            "violation, throughout",
            skewed(0, Workload::lists(100_000)),
            true,
        ),
        (
            "registers, read first",
            Workload::registers(100_000, 0.0),
            true,
        ),
        (
            "registers, half blind",
            Workload::registers(100_000, 0.5),
            true,
        ),
        (
            "registers, all blind",
            Workload::registers(100_000, 1.0),
            true,
        ),
        (
            "registers, half blind, skewed",
            skewed(0, Workload::registers(100_000, 0.5)),
            true,
        ),
        (
            "timeless, all blind",
            Workload::registers(10_000, 1.0),
            false,
        ),
    ];

    for (name, workload, has_real_time) in cases {
        if wants(name) {
            let history = scanned(workload.history(1), 1);
            measure(name, || judge(&history, has_real_time));
        }
    }
}

/// Decides every level, verifies the orders, and erases and explains the contradictions.
fn judge(history: &Transactions, has_real_time: bool) -> String {
    let mut header = Header::default();
    header.set("real-time", has_real_time.into());
    let question = Question::new(&header, &[]).expect("no level is refused");
    let budget = Budget {
        steps: 1 << 30,
        ..Budget::for_tests()
    };
    let (judgement, found) =
        Survey::of(history, &question, &budget).conclude(&budget, &|explain| explain(&budget));
    let open = found
        .levels
        .iter()
        .filter(|&&(_, standing)| standing == Standing::Undecided)
        .count();
    let shown = found
        .contradictions
        .iter()
        .map(|found| (found.name, found.evidence.operations.operations().len()));
    format!(
        "{:?} {:?}, {open} undecided, {} steps",
        found.strongest,
        Vec::from_iter(shown),
        judgement.steps
    )
}

fn measure(name: &str, work: impl FnOnce() -> String) {
    let start = Instant::now();
    let before = processor_seconds();
    let said = work();
    let wall = start.elapsed().as_secs_f64();
    let processor = processor_seconds() - before;
    println!("{name}: {wall:.2} s, {processor:.2} s of CPU; {said}");
}

/// User and system time of all threads; 0 without Linux's `/proc`.
fn processor_seconds() -> f64 {
    let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
    stat.split(' ')
        .skip(13)
        .take(2)
        .flat_map(str::parse::<f64>)
        .sum::<f64>()
        / 100.0
}

/// The most bytes that the process has had in memory; 0 without Linux's `/proc`.
fn peak() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mut words = status
        .split_whitespace()
        .skip_while(|word| *word != "VmHWM:");
    words
        .nth(1)
        .and_then(|kilobytes| kilobytes.parse().ok())
        .unwrap_or(0)
        * 1024
}
