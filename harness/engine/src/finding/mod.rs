//! Finds what no history shows: crashes, stalls, replicas that differ, two leaders in one term.
//!
//! A lab tells the [`Monitor`] what a supervisor sees of any server: exits, log lines, status
//! answers and digests. The monitor decides what is a [`Finding`]. If the machine, the lab or an
//! injected fault can explain what it saw, the run is broken or gets a warning instead.

mod exits;
mod faults;
mod leaders;
mod monitor;
mod output;
pub mod own;
mod panics;
mod patience;
mod record;
mod replicas;
mod rules;
mod stalls;

pub use exits::{Exit, in_sentences};
pub use monitor::Monitor;
pub use output::{Stream, printable, without_numbers};
pub use patience::Scheduling;
pub use record::{Finding, FindingKind, Severity};
pub use replicas::{Convergence, ReplicaState};
pub(crate) use rules::Required;
pub use rules::{ExpectedExit, FindingRules, PanicRule};
pub(crate) use stalls::Silence;
