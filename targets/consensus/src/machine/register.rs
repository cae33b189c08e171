//! One value that can be written, and compared and set.

use serde::{Deserialize, Serialize};

use super::{Comparison, MalformedSnapshot, StateMachine, from_bytes, to_bytes};

/// A state machine that holds one value, and none at first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Register {
    value: Option<u64>,
}

/// Changes the value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum RegisterCommand {
    /// Sets the register.
    Write(u64),
    /// Sets the register to `new` if its value is `old`.
    Cas {
        /// The expected value; `None` for an unwritten register.
        old: Option<u64>,
        /// The value to write.
        new: u64,
    },
}

/// Asks for the value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RegisterQuery;

/// An answer from the register.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum RegisterResponse {
    /// The register's value, in answer to a query.
    Value(Option<u64>),
    /// The write, or the compare-and-set, was done.
    Done,
    /// The comparison failed. Holds the register's actual value.
    Mismatch(Option<u64>),
}

impl StateMachine for Register {
    type Command = RegisterCommand;
    type Query = RegisterQuery;
    type Response = RegisterResponse;

    fn apply(&mut self, command: &RegisterCommand) -> RegisterResponse {
        match self.compare(command) {
            Comparison::Fails(response) => response,
            Comparison::Holds | Comparison::None => self.set(command),
        }
    }

    fn query(&self, _: &RegisterQuery) -> RegisterResponse {
        RegisterResponse::Value(self.value)
    }

    fn snapshot(&self) -> Vec<u8> {
        to_bytes(&self.value)
    }

    fn restore(bytes: &[u8]) -> Result<Self, MalformedSnapshot> {
        Ok(Register {
            value: from_bytes(bytes)?,
        })
    }

    fn compare(&self, command: &RegisterCommand) -> Comparison<RegisterResponse> {
        match command {
            RegisterCommand::Write(_) => Comparison::None,
            RegisterCommand::Cas { old, .. } if *old == self.value => Comparison::Holds,
            RegisterCommand::Cas { .. } => {
                Comparison::Fails(RegisterResponse::Mismatch(self.value))
            }
        }
    }

    fn set(&mut self, command: &RegisterCommand) -> RegisterResponse {
        let (RegisterCommand::Write(new) | RegisterCommand::Cas { new, .. }) = command;
        self.value = Some(*new);
        RegisterResponse::Done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cas_sets_only_what_it_expects() {
        let mut register = Register::default();
        let cas = |old, new| RegisterCommand::Cas { old, new };
        assert_eq!(
            register.apply(&cas(Some(1), 2)),
            RegisterResponse::Mismatch(None)
        );
        assert_eq!(register.apply(&cas(None, 2)), RegisterResponse::Done);
        assert_eq!(
            register.apply(&cas(None, 3)),
            RegisterResponse::Mismatch(Some(2))
        );
        assert_eq!(
            register.apply(&RegisterCommand::Write(4)),
            RegisterResponse::Done
        );
        let restored = Register::restore(&register.snapshot()).unwrap();
        assert_eq!(
            restored.query(&RegisterQuery),
            RegisterResponse::Value(Some(4))
        );
    }
}
