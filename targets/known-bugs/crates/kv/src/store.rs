//! The state machine: a map from keys to texts.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};

use serde::{Deserialize, Serialize};

/// A client's command, which is also the body of its request.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Command {
    Read(String),
    Write(String, String),
    Append(String, String),
    /// The key, the expected value and the new value.
    Cas(String, String, String),
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The result of a command.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub enum Answer {
    #[default]
    Done,
    Value(Option<String>),
    /// A comparison has found this other value.
    Mismatch(Option<String>),
}

/// The replicated state.
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
pub struct Store(BTreeMap<String, String>);

impl Store {
    pub fn read(&self, key: &str) -> Answer {
        Answer::Value(self.0.get(key).cloned())
    }

    pub fn apply(&mut self, command: &Command) -> Answer {
        match command {
            Command::Read(key) => return self.read(key),
            Command::Append(key, text) => self.0.entry(key.clone()).or_default().push_str(text),
            Command::Cas(key, old, _) if self.0.get(key) != Some(old) => {
                return Answer::Mismatch(self.0.get(key).cloned());
            }
            Command::Write(key, new) | Command::Cas(key, _, new) => {
                self.0.insert(key.clone(), new.clone());
            }
        }
        Answer::Done
    }

    /// Equal states have equal digests in all processes of one program.
    pub fn digest(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        hasher.finish()
    }
}
