//! The sequential behaviour of an object, one operation at a time.

use std::fmt::Debug;
use std::hash::Hash;

use testimony_core::Value;

/// The sequential specification of an object, as a pure function. A history is linearizable if one
/// order of its operations, consistent with real time, makes every [`step`](Model::step) legal.
///
/// # The law
///
/// `step(s, i, None)` must allow whatever `step(s, i, Some(o))` allows, for every `o`, with the
/// same successor (or one from which at least as much is possible).
pub trait Model: Sync {
    /// The call that a process makes.
    type Input: Clone + Eq + Hash + Debug + Send + Sync;
    /// The answer to a call.
    type Output: Clone + Eq + Hash + Debug + Send + Sync;
    /// The state of the object between two operations. Equality must be exact: two states that are
    /// equal must behave the same for ever. Cloning should be cheap.
    type State: Clone + Eq + Hash + Debug + Send + Sync;

    /// The object before the first operation.
    fn init(&self) -> Self::State;

    /// The object after `input` was applied to `state`, or `None` if it cannot have answered
    /// `seen`. `seen` is `None` where the answer is unknown; such a step is rarely illegal.
    fn step(
        &self,
        state: &Self::State,
        input: &Self::Input,
        seen: Option<&Self::Output>,
    ) -> Option<Self::State>;

    /// [`step`](Model::step) for a caller that keeps no more than one state, such as the verifier
    /// of witnesses: puts the next state in place of this one, and answers whether the operation
    /// was legal. If it was not, what is left of the state does not matter. Worth its own code
    /// where a state is large and a step changes little of it.
    fn advance(
        &self,
        state: &mut Self::State,
        input: &Self::Input,
        seen: Option<&Self::Output>,
    ) -> bool {
        match self.step(state, input, seen) {
            Some(next) => {
                *state = next;
                true
            }
            None => false,
        }
    }

    /// Whether the operation, with the answer that was seen, leaves every state as it is wherever
    /// it is legal: a read, a comparison that did not match. Saying `false` is always right and
    /// merely slower; saying `true` of an operation that changes a state is an error that ends a
    /// check as undecided.
    fn is_pure(&self, input: &Self::Input, seen: Option<&Self::Output>) -> bool {
        let _ = (input, seen);
        false
    }

    /// Whether the operation, with the answer that was seen, is legal in every state and always
    /// leads to the same one: a write. The search then skips the orders of writes that no read saw.
    /// `false` is always right and merely slower; test a `true` with [`breach`].
    fn overwrites(&self, input: &Self::Input, seen: Option<&Self::Output>) -> bool {
        let _ = (input, seen);
        false
    }

    /// Whether the operation, with the answer that was seen, lets every state only *grow*, wherever
    /// it is legal: a log, a text that is appended to. What growth is, is for the model to say,
    /// with [`is_lost`](Model::is_lost). `false` is always right and merely slower.
    fn grows(&self, input: &Self::Input, seen: Option<&Self::Output>) -> bool {
        let _ = (input, seen);
        false
    }

    /// Whether the operation, with the answer that was seen, is illegal in a state and in every
    /// state that can be reached from it by operations that let it [grow](Model::grows) and by pure
    /// ones. A search gives such a state up at once. `false` is always right and merely slower;
    /// `true` of a state that does grow into one where the operation is legal makes a legal history
    /// illegal.
    fn is_lost(
        &self,
        state: &Self::State,
        input: &Self::Input,
        seen: Option<&Self::Output>,
    ) -> bool {
        let _ = (state, input, seen);
        false
    }

    /// Whether the operation's answer can rule out a state in advance, that is, whether
    /// [`is_lost`](Model::is_lost) can be true for it.
    fn tells_growth(&self, input: &Self::Input, seen: Option<&Self::Output>) -> bool {
        let _ = (input, seen);
        false
    }

    /// The part of the object that the operation touches. Operations with different keys must not
    /// influence one another; each key is checked on its own.
    fn key(&self, input: &Self::Input) -> Option<Value> {
        let _ = input;
        None
    }

    /// The operation in words, for explanations.
    fn describe(&self, input: &Self::Input, seen: Option<&Self::Output>) -> String {
        match seen {
            Some(output) => format!("{input:?} -> {output:?}"),
            None => format!("{input:?} -> ?"),
        }
    }

    /// The memory that a state takes, in bytes, including what it owns. It is what
    /// [`Budget::bytes`](crate::Budget::bytes) is charged for each state kept.
    fn state_bytes(&self, state: &Self::State) -> usize {
        size_of_val(state)
    }
}
