//! The steps by which the history of one kind of object shrinks. Every step is *sound*: an order
//! that explains the operations before it gives one that explains them after it.

use std::ops::Range;

use rustc_hash::FxHashSet;
use testimony_core::{Answer, Call, Function, Operation, Outcome, Position, Value};

use crate::spec::budget::Budget;
use crate::spec::operations::{Recorded, result, returned_value};
use crate::spec::values::is_empty;

/// The sound steps of one object, on the operations of one key. An object without any is shrunk by
/// the steps that hold for every model.
pub(crate) trait Reductions<I = Call, O = Answer> {
    /// A weaker form of a completed operation: legal wherever that is, and with the same effect.
    fn weaker(&self, _operation: &Operation<I, O>) -> Option<Relaxed<I, O>> {
        None
    }
    /// A form of an operation of unknown outcome that needs no other operation before it.
    fn looser(&self, _operation: &Operation<I, O>) -> Option<Relaxed<I, O>> {
        None
    }
    /// Whether the answer at a place has to stay, or the counterexample would blame another.
    fn keeps_answer(&self, _operations: &[Operation<I, O>], _place: usize) -> bool {
        false
    }
    /// The state after an operation, if the operation alone tells it. `only` is what
    /// [`only_element`](Reductions::only_element) found.
    fn anchor(&self, _operation: &Operation<I, O>, _only: Option<&Value>) -> Option<Anchor<I, O>> {
        None
    }
    /// An outcome with which a completed operation is legal in every state.
    fn always_legal_outcome(&self, _operation: &Operation<I, O>) -> Option<Outcome<O>> {
        None
    }
    /// The only element that the operations concern, if there is just one. An operation on it then
    /// determines the whole state.
    fn only_element(&self, _operations: &[Operation<I, O>]) -> Option<Value> {
        None
    }
    /// The operations since a moment, and a few that lead to every state possible by then.
    fn since(
        &self,
        _operations: &[Operation<I, O>],
        _moment: Position,
    ) -> Option<Vec<Operation<I, O>>> {
        None
    }
    /// Ever longer suffixes of the shortest illegal prefix. Each comes with the index of an
    /// operation that was changed to summarise all before it.
    fn endings(
        &self,
        _operations: &[Operation<I, O>],
        _budget: &Budget,
    ) -> Vec<(u64, Vec<Operation<I, O>>)> {
        Vec::new()
    }
    /// The elements that can be left out, in the order in which they appear.
    fn elements(&self, _operations: &[Operation<I, O>]) -> Vec<Value> {
        Vec::new()
    }
    /// The operations without some of their [`elements`](Reductions::elements).
    fn without(
        &self,
        _operations: &[Operation<I, O>],
        _gone: &FxHashSet<Value>,
    ) -> Option<Vec<Operation<I, O>>> {
        None
    }

    /// Whether an operation that is left names another offset than it did before.
    fn shifts_offsets(&self, _before: &[Operation<I, O>], _left: &[Operation<I, O>]) -> bool {
        false
    }
    /// The range of offsets in a log, or of turns in a queue, from which an excerpt can be taken.
    fn places(&self, _operations: &[Operation<I, O>]) -> Range<usize> {
        0..0
    }
    /// The operations on the elements at some of these [`places`](Reductions::places).
    fn excerpt(
        &self,
        _operations: &[Operation<I, O>],
        _places: &Range<usize>,
    ) -> Option<Vec<Operation<I, O>>> {
        None
    }
    /// Whether [`folded`](Reductions::folded) ever does anything.
    fn folds(&self) -> bool {
        false
    }
    /// Merges, or leaves out, operations that no answer tells apart. The one whose call has the
    /// index `apart` stays as it is.
    fn folded(&self, _operations: &[Operation<I, O>], _apart: Option<u64>) -> Option<Folded<I, O>> {
        None
    }
    /// The part of the history in which a quick scan finds a likely contradiction. The shrinker
    /// tries that part first.
    fn lead(&self, _operations: &[Operation<I, O>]) -> Option<Lead> {
        None
    }
}

/// No shrinking steps beyond the general ones, for an object of which only the model is known.
pub(crate) struct NoReductions;

impl<I, O> Reductions<I, O> for NoReductions {}

/// The part of a history that probably suffices for a contradiction. Operations go by their place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Lead {
    /// These operations; the object proves that it is sound to drop all others.
    Only(Vec<usize>),
    /// The operations from one that reveals the state to a later one whose answer contradicts it.
    Between(usize, usize),
    /// The operations on these elements.
    Elements(Vec<Value>),
    /// The operations on this range of a log's offsets, or of a queue's batches of values.
    Places(Range<usize>),
}

/// An operation's input and outcome, relaxed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Relaxed<I, O> {
    pub(crate) input: I,
    pub(crate) outcome: Outcome<O>,
    /// A readable description of the relaxation.
    pub(crate) text: &'static str,
}

/// The state after an operation, regardless of the state before it.
pub(crate) enum Anchor<I, O> {
    /// The state that objects start with.
    Start,
    /// The state that this rewritten operation sets. The rewritten operation is legal in every
    /// state.
    State(Relaxed<I, O>),
}

/// The note on an anchor whose observed state is taken as given. The counterexample shows the
/// anchor as an update that leads to that state.
pub const GIVEN: &str = "what it saw is taken as given, so that nothing before it matters";

/// The note of an update that stands for all operations before it, since it overwrites them.
pub const OVERWRITES: &str = "nothing before it matters";

/// The note on an operation from which some elements are elided: its answer names only the others,
/// and its offset counts without them.
pub const ELIDED: &str = "elements that play no part are left out of its answer, or in it if the set started with them, \
    and offsets count without them";

/// The note of an operation that stands for all before it, by the states that they can lead to.
pub const SUMMED_UP: &str = "stands for all operations that are left out";

/// The note of an addition that stands for several.
pub const JOINED: &str =
    "with it are counted other additions that no answer here tells apart from it";

/// The note of an update that stands for all earlier ones of its element.
pub const LATEST: &str = "what was done to this element before is left out";

/// The result of merging operations. If it is illegal, the original operations are illegal too.
#[derive(Debug)]
pub(crate) struct Folded<I, O> {
    /// All operations, including those that `keep` drops.
    pub(crate) operations: Vec<Operation<I, O>>,
    pub(crate) keep: Vec<bool>,
    /// The note for each operation that was changed.
    pub(crate) text: &'static str,
    /// Whether the fold preserves illegality, so that the result needs no new check.
    pub(crate) exact: bool,
}

impl Relaxed<Call, Answer> {
    /// Another call on the same key, which completed and returned nothing.
    pub(crate) fn instead_of(
        call: &Call,
        f: Function,
        value: Option<Value>,
        text: &'static str,
    ) -> Self {
        Relaxed {
            input: Call {
                f,
                key: call.key.clone(),
                value,
            },
            outcome: Outcome::Completed(Answer::default()),
            text,
        }
    }

    /// An update without the result that it returned, if it returned one.
    pub(crate) fn without_result(operation: &Recorded) -> Option<Self> {
        let call = &operation.input;
        if result(operation).is_none() || matches!(call.f, Function::Read | Function::Contains) {
            return None;
        }
        Some(Relaxed::instead_of(
            call,
            call.f.clone(),
            call.value.clone(),
            "its result is left out",
        ))
    }
}

impl Anchor<Call, Answer> {
    /// Returns [`Anchor::Start`] if the collection started empty and the operation found it empty.
    pub(crate) fn if_empty(initial: &[Value], operation: &Recorded) -> Option<Self> {
        let saw_nothing = operation.input.value.is_none() && is_empty(returned_value(operation));
        (saw_nothing && initial.is_empty()).then_some(Anchor::Start)
    }
}
