//! Tests replicated systems from `cargo test`, with the outcomes and guards of the command line.
//!
//! The names that the manual and the examples use are promised: in this crate, and where they
//! import them from `testimony-history`, `testimony-checker` or `testimony-consensus`. All else in
//! Testimony's crates is internal.
//!
// The doctest in the guide to async protocols needs the feature `async`.
#![cfg_attr(any(feature = "async", not(doctest)), doc = include_str!("../manual/guides/async-protocol.md"))]
//!
#![doc = include_str!("../manual/guides/your-protocol.md")]
// Without the feature `cli`, much code that only the commands use is unused. The full build still
// reports dead code.
#![cfg_attr(
    not(feature = "cli"),
    expect(unused, reason = "the commands are left out")
)]

mod answer;
mod campaign;
#[cfg(feature = "cli")]
mod commands;
mod files;
mod judge;
mod library;
mod running;
mod search;
mod shell;

#[cfg(feature = "cli")]
#[doc(hidden)]
pub use commands::dispatch::main;
pub use library::ambient::node_log;
#[doc(hidden)]
pub use library::ambient::replacements;
pub use library::checking::{CheckOptions, check};
pub use library::options::Options;
pub use library::report::{Counts, Error, Report};
pub use library::simulating::{hunt, shrink, simulate};
pub use testimony_report::RunOutcome as Outcome;

/// All that a protocol needs to show its log, and to say what it promises:
/// `use testimony::audit::*`.
pub mod audit {
    pub use testimony_consensus::audit::*;
    #[cfg(feature = "async")]
    pub use testimony_sim::AuditedAsync;
}

/// Judges a [`History`](history::History) in memory, by a bundled model or by one of your own.
pub mod checker {
    pub use testimony_checker::{
        Accusation, Algorithm, Budget, ConfirmedBy, Counterexample, CycleEdge, Difficulty,
        Exhausted, Explanation, Judgement, Model, Note, PartitionWitness, Reason, Standing,
        Verdict, Why, Witness, check, models,
    };
}

/// The interface of a protocol and of its state machine, and the bundled Raft.
pub mod consensus {
    pub use testimony_consensus::{NodeId, machine, replica};

    /// The bundled Raft, which can replicate a state machine of your own.
    pub mod raft {
        pub use testimony_consensus::raft::Raft;
    }
}

/// Records what clients saw: into a file for [`check`], or in memory for [`checker::check`].
pub mod history {
    pub use testimony_history::{
        Answer, Builder, Call, Ending, Function, Header, History, InjectionState, Model, OpId,
        Operation, Origin, Outcome, Position, Recorder, Reply, Stamp, Value,
    };
}

/// All that the adapter of a protocol needs: `use testimony::protocol::*`.
pub mod protocol {
    pub use testimony_checker::Model;
    pub use testimony_consensus::machine::store::{self, Store};
    pub use testimony_consensus::machine::{MalformedSnapshot, StateMachine};
    pub use testimony_consensus::replica::{
        Audit, Breach, Description, Disk, Input, NoAudit, Note, Output, Replica, Reply, Request,
        Role, Setup, StartError, TICK, View,
    };
    pub use testimony_consensus::{BufferedDisk, Digest, Ledger, NodeId, Records, Update};
    pub use testimony_engine::workload::Draw;
    pub use testimony_history::Value as Key;
    #[cfg(feature = "async")]
    pub use testimony_sim::{Async, AsyncNode, Host, StartResult};
    pub use testimony_sim::{Completed, Operation};

    pub use crate::library::operations::{Operations, Testable};
}
