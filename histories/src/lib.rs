//! Histories: the calls of concurrent processes, with their times and answers.
//!
//! Concurrent processes call an object; every call and every answer is one [`Event`], and the
//! events in order are a recording. Paired up, they are a [`History`] of [`Operation`]s, which is
//! what a checker judges. This crate holds that vocabulary, the file formats it is kept in, and the
//! recorder that writes it down while it happens. It knows nothing about what the operations mean.
//!
//! A file is read in two steps: [`read`] makes a [`Recording`] of it, in whatever [`Format`] it is,
//! and [`Recording::history`] pairs its events, which takes a [`Model`], for the model has the
//! words.
//!
//! ```
//! use testimony_history::{Model, Outcome, ReadOptions, read};
//!
//! let file = br#"{"testimony":1,"model":"register"}
//! {"process":0,"type":"invoke","f":"write","value":1}
//! {"process":1,"type":"invoke","f":"read"}
//! {"process":1,"type":"ok","f":"read","value":1}
//! {"process":0,"type":"info","f":"write","error":"timeout"}
//! "#;
//! let recording = read(file, &ReadOptions::default())?;
//! let model = recording.header.model.unwrap_or(Model::Register);
//! let (history, warnings) = recording.history(model)?;
//! assert!(warnings.is_empty());
//! assert_eq!(history.operations()[0].outcome, Outcome::Unknown);
//!
//! let wrong = br#"{"testimony":1}
//! {"process":1,"type":"ok","f":"read","value":1}
//! "#;
//! let error = read(wrong, &ReadOptions::default())?.history(model).unwrap_err();
//! assert_eq!(error.to_string(), "line 2, column 12: process 1 returns without a call");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A history that is still being written is read by an [`EventReader`], and its events are paired
//! by an [`OnlinePairing`], in memory that does not grow with it.
//!
//! A test builds histories with [`History::builder`], and a run records one with a [`Recorder`].

pub mod account;
mod columns;
mod decode;
mod interpret;
mod parse;
mod reading;

pub use parse::edn;
pub use testimony_core::{
    builder, compact, event, history, online, pairing, place, reach, recorder, recording, value,
};

pub use columns::{
    CompactError, CompactOptions, CompactRecording, ModelFrom, read_compact, read_compact_by,
};
pub use interpret::Conventions;
pub use parse::jsonl::EventReader;
pub use parse::records::table::writer::write_csv;
pub use parse::{FailedCas, Format, Keyed, ReadOptions, read, read_by, write};
pub use reading::definition::{Clause, Entry, Reading};
pub use reading::fields::{Part, Unit};
pub use reading::outcomes::Meaning;
pub use testimony_core::{
    Answer, Builder, Call, Columns, CompactHistory, Contents, Ending, Event, FirstValues, Function,
    Header, History, HistoryError, HistoryProblem, InjectionState, Kind, Level, Micro, Model,
    Naming, OnlinePairing, OpId, Operation, Order, Origin, Outcome, Paired, Place, PlacedEvent,
    Position, Precedence, Predicate, Process, Promise, Property, Reach, ReadError, ReadProblem,
    RecordedHistory, Recorder, Recording, Reply, Rule, Stamp, Transaction, Transactions, Transfer,
    Value, Verb, Warning, spelled_alike,
};

/// The conventions of foreign recorders, and what a user can say about them.
pub mod conventions {
    pub use crate::interpret::*;
}

/// The file formats, and reading and writing in any of them.
pub mod format {
    pub use crate::parse::*;
}

/// Reading a large history: in blocks and on several threads, straight into columns.
pub mod intake {
    pub use crate::columns::*;
}
