//! What a history is: its values, models, events and operations, and how it is recorded.
//!
//! The checker, the engine, the simulator and the report need no more than this, so they are not
//! compiled again when a reader of files changes. Programs use the crate `testimony-history`, which
//! has the readers, and says which of the names here are promised. This crate itself is internal,
//! and may change in any release.

pub mod compact;
mod events;
pub mod json;
mod models;
mod operations;
mod pairing;
mod read_error;
mod recorder;
mod transactions;
mod value;
pub mod words;

pub use compact::CompactHistory;
pub use compact::transactions::{Transaction, Transactions};
pub use events::event::{Answer, Call, Event, Extra, Kind, Process};
pub use events::place::{Occurrences, Place, excerpt, index32, ordinal};
pub use events::reach::Reach;
pub use events::recording::{Columns, Counted, Header, Order, PlacedEvent, Recording, Warning};
pub use events::words::Words;
pub use models::function::Function;
pub use models::level::{Level, Precedence, Rule};
pub use models::micro::{FirstValues, Micro, Predicate, Transfer, Verb, rows_of};
pub use models::promise::Promise;
pub use models::property::Property;
pub use models::row::{Contents, Shape, Takes, Tells};
pub use models::table::Model;
pub use models::word::Word;
pub use operations::builder::{Builder, OpId};
pub use operations::history::{History, Operation, Origin, Outcome, Position, RecordedHistory};
pub use operations::naming::Naming;
pub use operations::processes::Processes;
pub use operations::spelling::spelled_alike;
pub use pairing::drains::Drains;
pub use pairing::errors::{HistoryError, HistoryProblem};
pub use pairing::online::{OnlinePairing, Paired};
pub use pairing::ranks::{RankStep, Ranks};
pub use pairing::{Oddities, answers, return_without_call, same_call, two_open_calls, vocabulary};
pub use read_error::{ReadError, ReadProblem};
pub use recorder::{Ending, InjectionState, Recorder, Reply, Stamp};
pub use transactions::builder::ColumnBuilder;
pub use transactions::operations::micros_of;
pub use transactions::retrofit;
pub use value::decimal::billionths;
pub use value::{DEPTH_MAX, Value};
