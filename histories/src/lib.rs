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
pub mod compact;
pub mod conventions;
mod events;
pub mod format;
pub mod intake;
mod models;
mod operations;
mod packed;
pub mod pairing;
mod reading;
pub mod recorder;
pub mod value;

pub use events::{event, place, reach, recording};
pub use format::edn;
pub use operations::{builder, history};
pub use pairing::online;

pub use compact::CompactHistory;
pub use compact::transactions::{Transaction, Transactions};
pub use conventions::Conventions;
pub use events::event::{Answer, Call, Event, Kind, Process};
pub use events::place::Place;
pub use events::reach::Reach;
pub use events::recording::{Columns, Header, Order, PlacedEvent, Recording, Warning};
pub use format::jsonl::EventReader;
pub use format::records::table::writer::write_csv;
pub use format::{
    FailedCas, Format, Keyed, ReadError, ReadOptions, ReadProblem, read, read_by, write,
};
pub use intake::{
    CompactError, CompactOptions, CompactRecording, ModelFrom, read_compact, read_compact_by,
};
pub use models::function::Function;
pub use models::level::{Level, Precedence, Rule};
pub use models::micro::{FirstValues, Micro, Predicate, Transfer, Verb};
pub use models::promise::Promise;
pub use models::property::Property;
pub use models::row::Contents;
pub use models::table::Model;
pub use operations::builder::{Builder, OpId};
pub use operations::history::{History, Operation, Origin, Outcome, Position, RecordedHistory};
pub use operations::naming::Naming;
pub use operations::spelling::spelled_alike;
pub use pairing::online::{OnlinePairing, Paired};
pub use pairing::{HistoryError, HistoryProblem};
pub use reading::definition::{Clause, Entry, Reading};
pub use reading::fields::{Part, Unit};
pub use reading::outcomes::Meaning;
pub use recorder::{Ending, InjectionState, Recorder, Reply, Stamp};
pub use value::Value;
