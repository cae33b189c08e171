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
//!
//! # What is promised
//!
//! Later releases keep the names that the manual and the examples use: [`Recorder`], [`History`]
//! with its builder, [`read`] with the default [`ReadOptions`], and the types in their signatures.
//! Everything else is public only for Testimony's other crates, and may change in any release.

pub mod account;
mod columns;
mod decode;
mod interpret;
mod parse;
mod reading;

pub use columns::foreign::{read_account, read_events};
pub use columns::transactions::stream::scan_transactions;
pub use columns::{CompactError, CompactRecording, ModelFrom, read_compact};
pub use decode::encoding::decode;
pub use decode::lines::{line_ending, validated};
pub use encoding_rs::Encoding;
pub use parse::jepsen::with_polled_messages;
pub use parse::jsonl::EventReader;
pub use parse::records::table::writer::write_csv;
pub use parse::robustness::read_etcd_report;
pub use parse::sessions::cobra::join_cobra_logs;
pub use parse::{decoded, draft, read, read_accounted, write};
pub use reading::definition::{Clause, Entry, Reading};
pub use reading::fields::{Part, Unit};
pub use reading::options::{FailedCas, Format, Keyed, ReadOptions};
pub use reading::outcomes::{MISMATCHES, Meaning};
pub use testimony_core::json::lines::EventWriter;
pub use testimony_core::{
    Answer, Builder, Call, Columns, CompactHistory, Contents, Ending, Event, FirstValues, Function,
    Header, History, HistoryError, HistoryProblem, InjectionState, Kind, Level, Micro, Model,
    Naming, OnlinePairing, OpId, Operation, Order, Origin, Outcome, Paired, Place, PlacedEvent,
    Position, Precedence, Predicate, Process, Promise, Property, Reach, ReadError, ReadProblem,
    RecordedHistory, Recorder, Recording, Reply, Rule, Stamp, Transaction, Transactions, Transfer,
    Value, Verb, Warning, compact, micros_of, spelled_alike, words,
};
