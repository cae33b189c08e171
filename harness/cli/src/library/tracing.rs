//! Finds out which input a node has failed on, by making its run again.
//!
//! Writing every input down would slow all runs, for the sake of the few that fail.

pub(super) mod trace;

use std::cell::{Cell, RefCell};
use std::panic::resume_unwind;
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::Duration;

use testimony_engine::Plan;
use testimony_history::words::shortened;
use testimony_sim::{Activity, NodeActivity, Simulator};

use super::ambient;

/// How long to wait for the second run, which may get stuck earlier if the protocol is not
/// deterministic.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How many characters of an input are shown.
const SHOWN_MAX: usize = 1_000;
/// The least stack size for a run: that of a main thread, on which the caller may be.
const STACK_BYTES: usize = 8 << 20;

/// Reruns the plan, and describes the node input or output with this number, from 1. The rerun
/// stops before that one is carried out.
pub(super) fn activity_numbered(simulator: Simulator, plan: &Plan, number: u64) -> Option<String> {
    let count = Cell::new(0);
    first_found(simulator, plan, move |activity| {
        count.set(count.get() + 1);
        (count.get() == number).then(|| activity.to_string())
    })
}

/// The input on which a node first panics, in words.
pub(super) fn input_of_panic(simulator: Simulator, plan: &Plan) -> Option<String> {
    let last = RefCell::new(String::new());
    first_found(simulator, plan, move |activity| {
        match activity.kind {
            Activity::Panic => return Some(last.take()),
            Activity::Input | Activity::Routine | Activity::BlockingTasks => {
                *last.borrow_mut() = activity.to_string();
            }
            Activity::Output | Activity::State => {}
        }
        None
    })
}

/// Reruns the plan on a new thread until `find` returns a text for a node's activity. Returns that
/// text, shortened.
fn first_found(
    simulator: Simulator,
    plan: &Plan,
    find: impl Fn(&NodeActivity<'_>) -> Option<String> + Send + 'static,
) -> Option<String> {
    let (sender, found) = channel();
    let plan = plan.clone();
    let is_simulated = ambient::is_simulated();
    let run = move || {
        if is_simulated {
            testimony_sim::follow_run(plan.seed);
        }
        simulator.observe(
            &plan,
            Box::new(move |activity| {
                if let Some(words) = find(activity) {
                    end_run_with(&sender, words);
                }
            }),
        );
    };
    thread::Builder::new()
        .stack_size(stack_bytes())
        .spawn(run)
        .ok()?;
    let words: String = found.recv_timeout(TIMEOUT).ok()?;
    Some(shortened(&words, SHOWN_MAX, "…"))
}

fn end_run_with(sender: &Sender<String>, words: String) -> ! {
    // The receiver may have timed out.
    let _ = sender.send(words);
    // Unwind out of the simulation. Unlike `panic!`, this prints nothing.
    resume_unwind(Box::new(()))
}

pub(super) fn stack_bytes() -> usize {
    let wanted = std::env::var("RUST_MIN_STACK").unwrap_or_default();
    wanted.parse().unwrap_or(0).max(STACK_BYTES)
}
