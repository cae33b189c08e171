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

    /// Applies one call to the mutex, and returns its state afterwards. Returns `None` if a correct
    /// mutex cannot have given `answer`.
    #[inline]
    fn step(
        &self,
        state: &MutexState,
        input: &MutexInput,
        answer: Option<&MutexOutput>,
    ) -> Option<MutexState> {
        // A call without an answer succeeds if it can, and otherwise changes nothing.
        match *input {
            MutexInput::Acquire { process } => match answer {
                None => state.acquired_by(process, None).or(Some(*state)),
                Some(MutexOutput::Granted(token)) => state.acquired_by(process, *token),
                Some(MutexOutput::Refused) if state.holder.is_some() => Some(*state),
                Some(MutexOutput::Refused | MutexOutput::Released) => None,
            },
            MutexInput::Release { process } => match answer {
                None => state.released_by(process).or(Some(*state)),
                Some(MutexOutput::Released) => state.released_by(process),
                Some(MutexOutput::Granted(_) | MutexOutput::Refused) => None,
            },
        }
    }

    fn is_pure(&self, _input: &MutexInput, seen: Option<&MutexOutput>) -> bool {
        seen == Some(&MutexOutput::Refused)
    }
}

impl MutexState {
    /// The state after `process` has acquired the mutex. Returns `None` if the mutex is held, or
    /// if the fencing token does not exceed all earlier ones.
    #[inline]
    fn acquired_by(self, process: u64, token: Option<i64>) -> Option<Self> {
        let is_token_stale = token.is_some() && token <= self.token;
        if self.holder.is_some() || is_token_stale {
            return None;
        }
        Some(MutexState {
            holder: Some(process),
            token: token.or(self.token),
        })
    }

    /// The state after `process` has released the mutex, or `None` if it is not the holder.
    #[inline]
    fn released_by(self, process: u64) -> Option<Self> {
        if self.holder != Some(process) {
            return None;
        }
        Some(MutexState {
            holder: None,
            token: self.token,
        })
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
