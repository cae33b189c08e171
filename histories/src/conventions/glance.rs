//! What a recording has, seen at one look: most need few of the rules, and each rule looks at every
//! event.

use super::transactions;
use crate::events::event::Kind;
use crate::events::recording::Recording;
use crate::models::function::Function;
use crate::models::row::Contents;
use crate::models::table::Model;
use crate::value::Value;

/// Which rules have something to do.
#[derive(Debug, Default)]
pub(super) struct Glance {
    /// The first event that is a transaction.
    pub(super) transaction: Option<usize>,
    /// Whether anything is called by a word that no model knows.
    pub(super) has_others: bool,
    /// Whether anything with a name calls.
    pub(super) has_named: bool,
    /// Whether calls lack an argument that clients may have chosen.
    pub(super) lacks_arguments: bool,
    /// Whether any event has a key apart from its value.
    pub(super) has_keys: bool,
    /// Whether any call has a list.
    pub(super) has_pairs: bool,
    /// Whether anything is incremented or decremented.
    pub(super) has_steps: bool,
    /// Whether clients compare and set.
    pub(super) compares: bool,
    /// Whether clients do anything but read, write and compare, or are told something apart.
    updates: bool,
}

/// Whether a value is none, perhaps behind a key.
fn lacks_argument(value: Option<&Value>) -> bool {
    match value {
        None | Some(Value::Null) => true,
        Some(Value::List(parts)) => parts.last() == Some(&Value::Null),
        Some(_) => false,
    }
}

impl Glance {
    /// O(n).
    pub(super) fn of(recording: &Recording) -> Self {
        let mut glance = Glance::default();
        for (index, event) in recording.events.iter().enumerate() {
            if transactions::is_one(event) {
                glance.transaction = Some(index);
                return glance;
            }
            let calls = event.kind == Kind::Invoke;
            let is_told = matches!(event.value, Some(Value::Bool(_))) && !calls;
            glance.updates |= is_told || (event.f == Function::Read && event.result.is_some());
            let is_client = event.is_of_client();
            glance.has_named |= calls && !is_client;
            glance.has_keys |= event.key.is_some();
            if !calls {
                continue;
            }
            glance.has_pairs |= matches!(event.value, Some(Value::List(_)));
            match event.f {
                Function::Read => {}
                Function::Other(_) => {
                    glance.has_others = true;
                    glance.has_steps = true;
                }
                _ => {
                    glance.lacks_arguments |= lacks_argument(event.value.as_ref());
                    glance.compares |= event.f == Function::Cas;
                    let steps = matches!(event.f, Function::Increment | Function::Decrement);
                    glance.has_steps |= steps;
                    glance.updates |= !matches!(event.f, Function::Write | Function::Cas);
                }
            }
        }
        // Behind another word may be anything.
        glance.lacks_arguments |= glance.has_others;
        glance.compares |= glance.has_others;
        glance.updates |= glance.has_others;
        glance
    }

    /// Whether completions may hold answers where others have values.
    pub(super) fn answers(&self, model: Option<Model>) -> bool {
        let is_cell = model.is_none_or(|model| model.contents() == Contents::Value);
        self.updates || self.compares || !is_cell
    }
}
