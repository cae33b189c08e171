//! The outcomes of a call that got no answer, and the reply for each.

use std::sync::Arc;

use testimony_core::{Answer, Call, Ending, Reply, Value};
use testimony_engine::NodeName;
use testimony_engine::workload::steps::only_reads;

/// Why a call has no answer, and whether it may have taken effect. An error that a system's table
/// does not list counts as unknown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CallError {
    /// The call did not take effect, and never will.
    NotApplied(String),
    /// The outcome is unknown.
    Unknown(String),
}

/// An answer, and the details that the system reported with it, such as a term or a revision.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Answered {
    pub(crate) answer: Answer,
    pub(crate) extra: Vec<(Arc<str>, Value)>,
}

impl CallError {
    /// Makes the error a certain failure, because it came before the call's update was sent.
    pub(crate) fn before_sending(self) -> Self {
        let (CallError::NotApplied(error) | CallError::Unknown(error)) = self;
        CallError::NotApplied(error)
    }
}

impl From<Answer> for Answered {
    fn from(answer: Answer) -> Self {
        Answered {
            answer,
            extra: Vec::new(),
        }
    }
}

/// The reply to a call for which `node` was asked. A call that changes nothing and got no answer
/// has failed, whatever happened: it may be dropped from a history.
pub(crate) fn reply(node: &NodeName, call: &Call, outcome: Result<Answered, CallError>) -> Reply {
    let (ending, extra) = match outcome {
        Ok(answered) => (Ending::Ok(answered.answer), answered.extra),
        Err(CallError::Unknown(error)) if !only_reads(call) => (Ending::Info(error.into()), vec![]),
        Err(CallError::Unknown(error) | CallError::NotApplied(error)) => {
            (Ending::Fail(error.into()), vec![])
        }
    };
    Reply {
        ending,
        attempts: 1,
        node: Some(Arc::from(node.as_str())),
        extra,
    }
}

#[cfg(test)]
mod tests {
    use testimony_core::Function;

    use super::*;

    fn ending(f: Function, call_error: CallError) -> Ending {
        let call = Call {
            f,
            key: None,
            value: None,
        };
        reply(&"n1".into(), &call, Err(call_error)).ending
    }

    #[test]
    fn only_an_update_can_be_unknown() {
        let lost = || CallError::Unknown("lost".to_owned());
        assert!(matches!(ending(Function::Write, lost()), Ending::Info(_)));
        assert!(matches!(ending(Function::Dequeue, lost()), Ending::Info(_)));
        assert!(matches!(ending(Function::Read, lost()), Ending::Fail(_)));
        let refused = lost().before_sending();
        assert!(matches!(ending(Function::Write, refused), Ending::Fail(_)));
    }
}
