//! Races between two instructions, and loops that wait without a system call.

use prerequisites::skip_without;
use tempfile::TempDir;

use super::stop_at::{stop, tool};
use super::{assert_same_bytes, replay_elsewhere};
use crate::example::{change, example_in_lab};
use crate::program::{file, text_of, typed};

const COMPILE: &str = "-g -O2 -pthread node.c -o node";

/// The store in C of `examples/races`, compiled.
fn store() -> Option<TempDir> {
    let folder = example_in_lab("races/c-lock", "virtual")?;
    tool(folder.path(), "gdb", "--version")?;
    tool(folder.path(), "cc", COMPILE)?;
    Some(folder)
}

#[test]
fn an_unlocked_addition_is_found_named_replayed_and_searched_for_after_a_rebuild() {
    let Some(folder) = store() else { return };
    let here = folder.path();
    let hunt = "hunt count.toml --lab virtual --set MISTAKE=1 --seeds 0..20 --verbose";
    let hunted = typed(here, hunt);
    if hunted.stdout.contains("no debug registers") {
        return skip_without("debug-registers", "no thread can be held");
    }
    hunted
        .exits_with(1)
        .says(&["1 breakpoint,", "was held for", "in add (node.c:"]);
    let red = here.join("runs/latest").canonicalize().unwrap();
    assert_eq!(text_of(&red, "holds.jsonl").lines().count(), 1);
    // Only the original is marked as the result of shrinking.
    std::fs::remove_file(red.join(".shrunk")).unwrap();
    let (there, replayed) = replay_elsewhere(&red, "").unwrap();
    replayed.exits_with(1);
    assert_same_bytes(&red, &there.path().join("runs/latest"));
    stop(here, "hold", "gdb -batch -ex frame")
        .exits_with(0)
        .says(&["where a thread of n1 is held", "entry->count += amount"]);

    typed(here, "confirm runs/latest").exits_with(1);
    let first_line = "    struct entry *entry = entries;";
    let longer = format!("    if (*key == 0) puts(\"no key\");\n{first_line}");
    change(here, "node.c", first_line, &longer);
    tool(here, "cc", COMPILE);
    let fixed = format!("confirm {} --fixed", red.display());
    typed(here, &fixed).exits_with(1).says(&["NOT FIXED"]);
    typed(here, &format!("{fixed} --set MISTAKE=0")).exits_with(0);
}

#[test]
fn a_thread_that_counts_while_it_waits_leaves_the_run_repeatable() {
    let Some(folder) = store() else { return };
    let here = folder.path();
    file(here, "waits.c", include_str!("waits.c"));
    tool(here, "cc", &format!("waits.c {COMPILE}"));
    typed(here, "run --lab virtual --seed 1 --time 1s").exits_with(0);
    let first = here.join("runs/latest").canonicalize().unwrap();
    assert!(text_of(&first, "plan.toml").contains("loops = [\"/box/work/node+"));
    assert!(text_of(&first, "nodes/n1/stderr").contains("rounds"));
    typed(here, "replay runs/latest").exits_with(0);
    assert_same_bytes(&first, &here.join("runs/latest"));
}

/// The JVM's stubs save and restore the flags, among which a single step sets the trap flag.
#[test]
fn a_program_that_saves_its_flags_survives_single_steps() {
    let Some(folder) = store() else { return };
    let here = folder.path();
    file(here, "flags.c", include_str!("flags.c"));
    tool(here, "cc", "-c -mno-red-zone flags.c");
    let options = format!("-finstrument-functions flags.o {COMPILE}");
    tool(here, "cc", &options);
    let scenario = text_of(here, "scenario.toml");
    let stepped = format!("virtual.sample = 20000\n{scenario}");
    file(here, "scenario.toml", stepped);
    typed(here, "run --lab virtual --seed 1 --time 1s").exits_with(0);
    assert!(text_of(here, "runs/latest/sample.json").contains("+0x"));
}
