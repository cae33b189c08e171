//! What a history is: its values, models, events and operations, and how it is recorded.
//!
//! The checker, the engine, the simulator and the report need no more than this, so they are not
//! compiled again when a reader of files changes. Programs use the crate `testimony-history`, which
//! has the readers and re-exports everything here.

pub mod compact;
#[doc(hidden)]
pub mod events;
#[doc(hidden)]
pub mod json;
#[doc(hidden)]
pub mod models;
#[doc(hidden)]
pub mod operations;
pub mod pairing;
mod read_error;
pub mod recorder;
#[doc(hidden)]
pub mod transactions;
pub mod value;
#[doc(hidden)]
pub mod words;

pub use events::{event, place, reach, recording};
pub use operations::{builder, history};
pub use pairing::online;

pub use compact::CompactHistory;
pub use compact::transactions::{Transaction, Transactions};
pub use events::event::{Answer, Call, Event, Kind, Process};
pub use events::place::Place;
pub use events::reach::Reach;
pub use events::recording::{Columns, Header, Order, PlacedEvent, Recording, Warning};
pub use json::lines::EventWriter;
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
pub use read_error::{ReadError, ReadProblem};
pub use recorder::{Ending, InjectionState, Recorder, Reply, Stamp};
pub use transactions::operations::micros_of;
pub use value::Value;
