//! Model hints that let a stream keep fewer configurations.

use std::borrow::Cow;

use testimony_core::Outcome;

use super::StreamSize;
use crate::spec::decode::Decode;
use crate::spec::model::Model;
use crate::spec::verdict::Reason;

/// Where an operation stands among the others of its object, while a history is being written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Place {
    /// The operation's number, in the order of the calls.
    pub(crate) op: u64,
    /// The number of the last return before the operation's call.
    pub(crate) since: u64,
    /// The number of the operation's own return; `u64::MAX` if none is known.
    pub(crate) until: u64,
}

/// A model that a stream can follow. The provided methods are right for every model.
pub(crate) trait Follow: Decode {
    /// Adds an operation's place to its input, for a model whose state leaves the order of some
    /// operations open. Other models return the input unchanged.
    fn placed<'a>(&self, input: &'a Self::Input, _place: Place) -> Cow<'a, Self::Input> {
        Cow::Borrowed(input)
    }

    /// The variant of an operation to use when it takes effect early, only for the sake of others
    /// that return before it. `None` if the model has no such variant.
    fn ahead(
        _input: &Self::Input,
        _seen: Option<&Self::Output>,
    ) -> Option<(Self::Input, Option<Self::Output>)> {
        None
    }

    /// Whether it can matter to `other` that `input` takes effect before it, apart from what
    /// `other` [needs](Follow::needs).
    fn matters(_input: &Self::Input, _other: &Self::Input) -> bool {
        true
    }

    /// The inputs that must precede an operation that observes all parts of an object: each once,
    /// in any order, provided that no two concern the same part. `None` for all other operations.
    fn needs(
        _state: &Self::State,
        _input: &Self::Input,
        _seen: Option<&Self::Output>,
    ) -> Option<Vec<Self::Input>> {
        None
    }

    /// A way to follow one key without a search, if the object has one.
    fn fast_path(&self) -> Option<Box<dyn FastPath<Self>>> {
        None
    }
}

/// Follows one key without a search, and hands it over to the search at the first event that it
/// does not find legal.
pub(crate) trait FastPath<M: Model>: Send {
    /// Numbers a call; `None` if it is not covered.
    fn call(&mut self, input: &M::Input, after: Option<u64>) -> Option<u64>;
    /// Ends an operation. Unless that is legal, nothing changes.
    fn end(&mut self, op: u64, outcome: &Outcome<M::Output>) -> Judged;
    /// Forgets what it can beyond `window` events; an error if it still holds more.
    fn trim(&mut self, window: usize) -> Result<(), Reason>;
    /// Whether an operation that hung for too long did return in the end.
    fn is_late(&self) -> bool;
    /// How many events, configurations and bytes the fast path holds.
    fn size(&self) -> StreamSize;
    /// A short history that allows the same future as the one so far.
    fn hand_over(&self) -> Handover<M>;
}

/// The verdict on the history up to an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Judged {
    Legal,
    Illegal,
    NotCovered,
}

/// The state from which the search continues where a [`FastPath`] stopped.
pub(crate) struct Handover<M: Model> {
    /// The operations of the short history in call order, each with its number if it is still open.
    pub(crate) earlier: Vec<(Option<u64>, Earlier<M>)>,
    /// Open operations that are known to have taken effect.
    pub(crate) done: Vec<u64>,
    /// The number of the next call.
    pub(crate) next: u64,
}

/// An operation of the short history from which the search resumes when a fast path hands a key
/// over.
pub(crate) struct Earlier<M: Model> {
    pub(crate) input: M::Input,
    pub(crate) fate: Fate<M::Output>,
    /// The logical times of the operation's call and return.
    pub(crate) called: u64,
    pub(crate) returned: Option<u64>,
}

/// The outcome of an operation, as far as it is known.
pub(crate) enum Fate<O> {
    Open,
    Completed(O),
    Failed,
    /// The outcome is unknown, or the operation was open for too long.
    Unknown,
}
