//! A lock with an owner, and perhaps with fencing tokens.

use testimony_core::{Answer, Call, Function, Value};

use crate::spec::decode::Decode;
use crate::spec::model::Model;
use crate::spec::values::unknown_word;

/// A mutex that starts free. It is not reentrant, and only the holder releases it. Fencing tokens,
/// if returned, must increase.
#[derive(Clone, Debug, Default)]
pub struct Mutex;

/// A call to a [`Mutex`]. It matters which process asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MutexInput {
    /// The process tries to acquire the mutex.
    Acquire {
        /// The process.
        process: u64,
    },
    /// The process releases the mutex.
    Release {
        /// The process.
        process: u64,
    },
}

/// An answer from a [`Mutex`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MutexOutput {
    /// The caller acquired the mutex, perhaps with a fencing token.
    Granted(Option<i64>),
    /// The mutex was already held, possibly by the caller.
    Refused,
    /// The caller held the mutex and has released it.
    Released,
}

/// The process that holds a [`Mutex`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct MutexState {
    /// The holder.
    pub holder: Option<u64>,
    /// The highest token returned so far. An acquisition whose token is unknown leaves it as it is,
    /// which is the most permissive that it can be.
    pub token: Option<i64>,
}

impl Model for Mutex {
    type Input = MutexInput;
    type Output = MutexOutput;
    type State = MutexState;

    fn init(&self) -> MutexState {
        MutexState::default()
    }

    /// Returns the mutex's state after a call with the answer `seen`, or `None` if that answer is
    /// impossible in `state`. If `seen` is `None`, the outcome is unknown, and the call succeeds if
    /// it can.
    #[inline]
    fn step(
        &self,
        state: &MutexState,
        input: &MutexInput,
        seen: Option<&MutexOutput>,
    ) -> Option<MutexState> {
        let held_by = |process, token| MutexState {
            holder: Some(process),
            token,
        };

        match (*input, seen) {
            (MutexInput::Acquire { process }, None) => Some(if state.holder.is_none() {
                held_by(process, state.token)
            } else {
                *state
            }),
            (MutexInput::Acquire { process }, Some(MutexOutput::Granted(token))) => {
                // A fencing token must exceed all earlier ones.
                let is_token_valid = token.is_none() || *token > state.token;
                if state.holder.is_some() || !is_token_valid {
                    return None;
                }
                Some(held_by(process, token.or(state.token)))
            }
            (MutexInput::Acquire { .. }, Some(MutexOutput::Refused)) => {
                state.holder.is_some().then_some(*state)
            }

            (MutexInput::Release { process }, None | Some(MutexOutput::Released)) => {
                if state.holder == Some(process) {
                    Some(MutexState {
                        holder: None,
                        token: state.token,
                    })
                } else if seen.is_none() {
                    // Only the holder can release, so this call of unknown outcome did nothing.
                    Some(*state)
                } else {
                    None
                }
            }

            // The answer does not fit the kind of call.
            (MutexInput::Acquire { .. } | MutexInput::Release { .. }, Some(_)) => None,
        }
    }

    fn is_pure(&self, _input: &MutexInput, seen: Option<&MutexOutput>) -> bool {
        seen == Some(&MutexOutput::Refused)
    }
}

impl Decode for Mutex {
    fn starting_as(initial: Option<&Value>) -> Result<Self, String> {
        match initial {
            None | Some(Value::Null) => Ok(Mutex),
            Some(other) => Err(format!("a mutex starts free, not as {other}")),
        }
    }

    fn decode_call(process: u64, call: &Call) -> Result<MutexInput, String> {
        match &call.f {
            Function::Acquire => Ok(MutexInput::Acquire { process }),
            Function::Release => Ok(MutexInput::Release { process }),
            _ => Err(unknown_word(call)),
        }
    }

    fn decode_answer(call: &Call, answer: &Answer) -> Result<MutexOutput, String> {
        match (&call.f, &answer.result) {
            (Function::Acquire, None | Some(Value::Null | Value::Bool(true))) => {
                Ok(MutexOutput::Granted(None))
            }
            (Function::Acquire, Some(Value::Bool(false))) => Ok(MutexOutput::Refused),
            (Function::Acquire, Some(Value::Int(token))) => Ok(MutexOutput::Granted(Some(*token))),
            (_, None | Some(Value::Null | Value::Bool(true))) => Ok(MutexOutput::Released),
            (_, Some(other)) => Err(format!("its `result` {other} has no meaning")),
        }
    }
}
