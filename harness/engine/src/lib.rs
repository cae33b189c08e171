//! The pure heart of a run: what to do, and when, as a function of what has happened.
//!
//! A [`Scenario`] is what a user asked for; [`Plan::resolve`] makes it a [`Plan`], in which nothing
//! is left to chance. The [`Conductor`] carries a plan out: a lab tells it what happened (a
//! [`Signal`] and the time), and it answers with what to do next ([`Command`]s). It has no clock,
//! no socket and no thread, so a lab of real processes and a simulated one drive the same code, and
//! the same signals at the same times always give the same commands.
//!
//! A [`Target`] describes the system under test. The engine does not know the checker: a recording
//! cannot bend towards a verdict.
//!
//! This crate is internal to Testimony, and any of its names may change in a release.

mod chance;
mod cluster;
pub mod conductor;
pub mod fault;
pub mod finding;
pub mod hunt;
pub mod labs;
pub mod nemesis;
pub mod plan;
pub mod proof;
mod recording;
pub mod scenario;
pub mod target;
pub mod trigger;
mod units;
pub mod workload;

pub use plan::shrink;
pub use recording::{journal, power, story};
pub use target::map_lock;
pub use units::{json, nanos, number, span};

pub use chance::{Chance, Moments};
pub use cluster::damage::Damage;
pub use cluster::disk::{DiskRule, DiskRules};
pub use cluster::node::{Link, NodeName, ProcessId};
pub use cluster::place::ClientPlace;
pub use cluster::site::{Site, SiteDelays};
pub use cluster::status::{ClusterStatus, NodeStatus, Role, StatusSample};
pub use conductor::Conductor;
pub use conductor::signal::{Command, Phase, Signal};
pub use fault::action::{Action, Targets};
pub use fault::{
    FailingWrites, Fault, FaultKind, Flaws, PlannedInjection, Selector, Turn, WriteError,
};
pub use labs::{Capability, LabKind, LabRow, NodeSource};
pub use nemesis::NemesisParams;
pub use plan::draft::{NemesisDraft, WorkloadDraft};
pub use plan::{BugInfo, Plan, PlanError, PlannedCall, RunProfile, Scenario, Script, TargetInfo};
pub use recording::exits::DeclaredExit;
pub use recording::output::OutputSizes;
pub use recording::races::{CodeSample, ThreadHold};
pub use recording::record::InjectionRecord;
pub use recording::story::{Happening, Moment};
pub use recording::stretch::Stretch;
pub use recording::summary::{
    FinalReadCounts, InjectionCounts, InjectionTrouble, Misread, OperationCounts, Recovery,
    RunSummary, Shortcoming, Trouble,
};
pub use scenario::External;
pub use target::{
    AdminAction, AdminError, BoxFuture, Client, ClientOptions, Cluster, ClusterNode, NodeFile,
    NodeSpec, Program, Target,
};
pub use units::nanos::Nanos;
pub use units::pattern::LinePattern;
pub use units::shell::quoted;
pub use units::span::SpanRange;
pub use workload::{Mix, WorkloadKind, WorkloadParams};
