//! The property that a history is judged by.

use super::level::Level;
use super::promise::Promise;

/// The guarantee that a system claims for its answers, and that its history is judged by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Property {
    /// One order of the operations explains every answer and respects real time.
    Linearizable,
    /// A promise about objects that is weaker than linearizability.
    Promise(Promise),
    /// Transactions keep an isolation level, if one is named.
    Isolation(Option<Level>),
    /// The history is linearizable by the model that a user's program defines.
    ModelProgram,
}
