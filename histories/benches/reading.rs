//! How fast histories are read, as events and into columns: `cargo bench -p testimony-history`.

#![expect(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "it times and prints"
)]

use std::fmt::Write as _;
use std::hint::black_box;
use std::time::Instant;

use testimony_history::{Format, Model, ReadOptions, read, read_compact, write};

const EVENTS: u32 = 200_000;
const SAMPLES: usize = 20;

/// A key-value history of so many events: reads, writes and compare-and-sets of ten processes.
fn history(events: u64) -> String {
    let mut text =
        String::from("{\"testimony\":1,\"model\":\"kv\",\"nodes\":[\"n1\",\"n2\",\"n3\"]}\n");

    for index in 0..events {
        // Ten invocations are followed by their ten completions.
        let operation = index / 20 * 10 + index % 10;
        let completes = index / 10 % 2 == 1;
        let process = operation % 10;
        let key = operation / 100;

        let (f, argument, answer) = match operation % 4 {
            0 => ("write", format!(",\"value\":{operation}"), String::new()),
            1 => (
                "cas",
                format!(",\"value\":[{},{operation}]", operation / 2),
                ",\"swapped\":true".into(),
            ),
            _ => (
                "read",
                String::new(),
                format!(",\"value\":{}", operation / 2),
            ),
        };
        let (kind, rest) = if completes {
            ("ok", format!("{argument}{answer}"))
        } else {
            (
                "invoke",
                format!("{argument},\"node\":\"n{}\"", operation % 3 + 1),
            )
        };

        let time = 1_000_000 + index * 7_919;
        writeln!(
            text,
            "{{\"index\":{index},\"time\":{time},\"process\":{process},\"type\":\"{kind}\",\
             \"f\":\"{f}\",\"key\":\"k{key}\"{rest}}}"
        )
        .expect("a string takes every text");
    }

    text
}

/// Prints the fastest and the median time for each event.
fn measure<T>(name: &str, work: impl Fn() -> T) {
    let mut times = [(); SAMPLES].map(|()| {
        let begun = Instant::now();
        black_box(work());
        begun.elapsed() / EVENTS
    });
    times.sort();
    let best = times[0];
    let median = times[SAMPLES / 2];
    println!("{name:<42} {best:>8?} for each event at best, median {median:?}");
}

fn main() {
    let text = history(EVENTS.into());
    let text = text.as_bytes();
    let options = ReadOptions::default();
    let events = |text| read(text, &options).expect("it is well-formed");
    let recording = events(text);
    let mut edn = Vec::new();
    write(&recording, Format::Edn, &mut edn).expect("a vector takes every byte");

    measure("read json lines", || events(text));
    measure("read json lines and pair", || {
        events(text).history(Model::Kv)
    });
    for threads in [1, 2] {
        let options = ReadOptions {
            threads,
            ..ReadOptions::default()
        };
        let name = format!("read json lines into columns, {threads} threads");
        measure(&name, || read_compact(|| Ok(text), &options));
    }
    measure("read edn", || events(&edn));
    measure("pair", || recording.history(Model::Kv));
    measure("write json lines", || {
        write(&recording, Format::JsonLines, &mut std::io::sink())
    });
}
