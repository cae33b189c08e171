//! The role in an update that a field's name suggests, and the field's values on updates.

use testimony_core::answers::is_plain_ack;
use testimony_core::words::{lists, words};
use testimony_core::{Function, Value};

use super::synonyms::{GET_AND_SET, PUT_IF_ABSENT, is_read, writes};
use crate::account::words::{
    CONDITION_WORDS, EXPECTED_VALUES, FENCING_WORDS, IF_ABSENT, LIFETIME_WORDS, OPTIONS,
    OTHER_CONDITIONS, PREVIOUS_VALUE_WORDS, REPLACED_VALUES, VERSIONS, has_word,
};
use crate::reading::definition::{Clause, Reading};
use crate::reading::fields::{Named, Part};
use crate::reading::outcomes::{is_zero, truth};

/// How many updates are sampled to find out what a field holds.
pub(in crate::interpret) const SAMPLES_MAX: usize = 500;

/// A field's possible role in an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::interpret) enum Role {
    /// The user's reading assigns this clause to the field.
    Certain(Clause),
    /// The field's name suggests this clause, which its values still have to confirm.
    Guessed(Clause),
    /// A condition on something else than the value, such as a version.
    OtherCondition,
    /// Options of a call, of which `NX` is one.
    Options,
    /// The field holds the answers.
    Answers,
    None,
}

impl Role {
    /// Works out what a field in a log of database writes means. For example, a field called `ttl`
    /// is probably an expiry time. The name is consulted only if the meaning is not known already.
    pub(in crate::interpret) fn from_name(
        name: &str,
        holds_answers: bool,
        user_reading: &Reading,
    ) -> Self {
        if holds_answers {
            return Role::Answers;
        }
        if let Some(clause) = user_reading.clause_of(name) {
            return Role::Certain(clause);
        }

        match name {
            // These two flags stand for the name of the function, so they are no guess.
            PUT_IF_ABSENT => Role::Certain(Clause::IfAbsent),
            GET_AND_SET => Role::Certain(Clause::Previous),
            _ => Role::guess(name, user_reading),
        }
    }

    /// Compares a field's name with those that common databases use. The first match wins.
    fn guess(name: &str, user_reading: &Reading) -> Self {
        let words = words(last_segment(name));
        let joined = words.concat();
        // `from` names a node as often as a value.
        let is_old_value = names_old_value(name, user_reading) && joined != "from";

        if lists(IF_ABSENT, &joined) && joined != "absent" {
            Role::Guessed(Clause::IfAbsent)
        } else if is_old_value || lists(EXPECTED_VALUES, &joined) {
            Role::Guessed(Clause::Expected)
        } else if lists(REPLACED_VALUES, &joined) {
            Role::Guessed(Clause::Previous)
        } else if has_word(&words, CONDITION_WORDS) || lists(OTHER_CONDITIONS, &joined) {
            Role::OtherCondition
        } else if has_word(&words, FENCING_WORDS) {
            // A fencing token is the server's answer to a request for a lock.
            Role::Guessed(Clause::Answer)
        } else if names_lifetime(&words) || joined == "maxage" {
            Role::Guessed(Clause::Expiry)
        } else if lists(OPTIONS, &joined) {
            Role::Options
        } else {
            Role::None
        }
    }

    /// The value that an update expects, if this field value is a condition; null is an absent key.
    pub(in crate::interpret) fn condition(self, value: &Value) -> Option<Value> {
        match self {
            _ if self.says_if_absent(value) => Some(Value::Null),
            Role::Certain(Clause::Expected)
            | Role::Guessed(Clause::Expected)
            | Role::OtherCondition
                if !is_blank(value) && !is_plain_ack(value) && *value != Value::Bool(false) =>
            {
                Some(value.clone())
            }
            _ => None,
        }
    }

    /// Whether a write with this value is for an absent key only.
    pub(in crate::interpret) fn says_if_absent(self, value: &Value) -> bool {
        match self {
            Role::Certain(Clause::IfAbsent) | Role::Guessed(Clause::IfAbsent) => {
                truth(value) == Some(true)
                    || names_if_absent(value)
                    || matches!(value, Value::Str(text) if &**text == "*")
            }
            Role::Options | Role::Guessed(Clause::Expected) => names_if_absent(value),
            _ => false,
        }
    }
}

/// Returns the end of a dotted name, such as `ttl` for `options.ttl`.
fn last_segment(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

/// Whether the user, or else convention, uses this name for the old value of a compare-and-set.
fn names_old_value(name: &str, user_reading: &Reading) -> bool {
    user_reading
        .part_of(name)
        .or_else(|| Named::of(last_segment(name)))
        .is_some_and(|named| named.part == Part::Old)
}

/// Whether the words of a name suggest a time to live. `lease_id` is only an identifier.
fn names_lifetime(words: &[String]) -> bool {
    has_word(words, LIFETIME_WORDS) && !has_word(words, "id")
}

/// Whether a value is a placeholder for an unused field, such as 0, `-` or `n/a`.
pub(crate) fn is_blank(value: &Value) -> bool {
    is_zero(value) || matches!(value, Value::Str(text) if matches!(&**text, "-" | "n/a" | "N/A"))
}

/// Whether a name tells of what an update replaced, as `prev_kv` does.
fn names_previous(name: &str) -> bool {
    let words = words(last_segment(name));
    words
        .first()
        .is_some_and(|word| lists(PREVIOUS_VALUE_WORDS, word))
}

/// Whether an answer has a member for what its update replaced.
pub(in crate::interpret) fn holds_previous(answer: &Value) -> bool {
    matches!(answer, Value::Map(members) if members.iter().any(|(name, _)| names_previous(name)))
}

/// The replaced value in a field that describes it, as `{"prev_kv":{"value":7,"revision":3}}` does.
/// Any other map tells none.
pub(in crate::interpret) fn previous_within<'a>(name: &str, value: &'a Value) -> &'a Value {
    let Value::Map(members) = value else {
        return value;
    };
    match members.iter().find(|(name, _)| names_previous(name)) {
        Some((name, member)) => previous_within(name, member),
        None if names_previous(name) => value.member("value").unwrap_or(&Value::Null),
        None => &Value::Null,
    }
}

fn names_if_absent(value: &Value) -> bool {
    match value {
        Value::Str(word) => lists(IF_ABSENT, &words(word).concat()),
        Value::List(options) => options.iter().any(names_if_absent),
        _ => false,
    }
}

/// The operation on which a field has a value.
#[derive(Clone, Copy)]
pub(in crate::interpret) struct Carrier {
    pub(in crate::interpret) number: u32,
    pub(in crate::interpret) is_completed_plain_write: bool,
}

/// The values of one field across the operations of a file.
pub(in crate::interpret) struct Usage {
    pub(in crate::interpret) role: Role,
    /// The field's values on the first updates, each with the number of its operation.
    pub(in crate::interpret) samples: Vec<(u32, Value)>,
    /// How many writes have the field.
    pub(in crate::interpret) writes: u64,
    /// How many completed writes without a condition have the field.
    pub(in crate::interpret) completed_plain_writes: u64,
    /// Whether a read has a value in the field, which is then not specific to updates.
    pub(in crate::interpret) is_on_reads: bool,
    /// Whether a read has a placeholder in the field, such as 0 or false.
    pub(in crate::interpret) is_blank_on_reads: bool,
    /// Whether any write uses the field to say "only if absent".
    pub(in crate::interpret) says_if_absent: bool,
    /// Whether the field ever holds a map with a member for the value that an update replaced.
    pub(in crate::interpret) holds_previous: bool,
    /// Whether the field's name suggests the version of a key.
    pub(in crate::interpret) is_version: bool,
    /// If the field is a condition, the numbers of the writes on which it is null.
    pub(in crate::interpret) nulls: Vec<u32>,
    latest: Option<u32>,
}

impl Usage {
    pub(in crate::interpret) fn new(name: &str, role: Role) -> Self {
        Usage {
            role,
            is_version: role == Role::None
                && words(name).last().is_some_and(|word| lists(VERSIONS, word)),
            nulls: Vec::new(),
            samples: Vec::new(),
            writes: 0,
            completed_plain_writes: 0,
            is_on_reads: false,
            is_blank_on_reads: false,
            says_if_absent: false,
            holds_previous: false,
            latest: None,
        }
    }

    /// Whether a rule may read the field, so that it must stay on updates until the file has ended.
    pub(in crate::interpret) fn is_needed_for_inference(&self) -> bool {
        self.is_version || !matches!(self.role, Role::None | Role::Guessed(Clause::Expiry))
    }

    pub(in crate::interpret) fn note_null(&mut self, pair: u32) {
        let is_condition = matches!(
            self.role,
            Role::OtherCondition
                | Role::Guessed(Clause::Expected)
                | Role::Certain(Clause::Expected)
        );
        if is_condition && self.nulls.last() != Some(&pair) && self.latest != Some(pair) {
            self.nulls.push(pair);
        }
    }

    /// Notes the field's value on an event of an operation.
    #[inline]
    pub(in crate::interpret) fn note(&mut self, carrier: Carrier, f: &Function, value: &Value) {
        let pair = carrier.number;
        if is_read(f) {
            let is_placeholder = is_blank(value) || *value == Value::Bool(false);
            self.is_on_reads |= !is_placeholder;
            self.is_blank_on_reads |= is_placeholder;
        } else if self.latest.replace(pair) != Some(pair) {
            self.writes += u64::from(writes(f));
            self.completed_plain_writes += u64::from(carrier.is_completed_plain_write);
            self.holds_previous = self.holds_previous || holds_previous(value);
            self.says_if_absent = self.says_if_absent || self.role.says_if_absent(value);
            if self.samples.len() < SAMPLES_MAX && !is_plain_ack(value) {
                self.samples.push((pair, value.clone()));
            }
        }
    }
}
