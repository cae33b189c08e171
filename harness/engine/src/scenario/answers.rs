//! Interprets an answer by its status, and by its content where the status is not enough.
//!
//! An answer that has no meaning, or several, is unknown. That is the only sound reading: to call
//! an update failed that happens all the same makes a correct system look broken.

use std::collections::BTreeMap;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value as Json;
use testimony_core::words::shortened;

use super::Template;
use super::template::{InAnswer, Vocabulary};

/// The meaning of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Meaning {
    /// The operation took effect.
    Ok,
    /// The comparison did not match.
    NoMatch,
    /// There is no such key.
    Absent,
    /// The operation was certainly not done, and never will be.
    Failed,
    /// The operation failed, and another node may accept it.
    Elsewhere,
    /// The operation failed, and the answer's `Location` names the node to ask.
    Redirect,
    /// The outcome is unknown.
    Unknown,
}

/// The answers that mean one thing: a status, a table, or a list of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Answers {
    /// The conditions, of which an answer has to meet one.
    pub any: Vec<Condition>,
}

/// A condition on an HTTP response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Condition {
    /// The required HTTP status.
    pub status: u16,
    /// A JSON pointer into the body, which may have the placeholders of the request.
    #[serde(default, deserialize_with = "optional_pointer")]
    pub at: Option<String>,
    /// The value that the body must have at the JSON pointer `at`.
    pub is: Option<Json>,
    /// Whether the value at the JSON pointer `at` has to be absent or null.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub missing: bool,
    /// The required body, ignoring the white space around it.
    pub body: Option<String>,
    /// The text with which the body must begin.
    pub starts_with: Option<String>,
}

/// The part of an HTTP response that holds a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// At a JSON pointer, which may have the placeholders of the request. Written as it is, such as
    /// `/value` or `/{key}`.
    Pointer(String),
    /// The whole body is the value. Written `body`.
    Body,
}

/// A node's HTTP response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heard {
    /// The HTTP status code.
    pub status: u16,
    /// The response's body, as text.
    pub body: String,
    /// The body as JSON, if it is that.
    pub json: Option<Json>,
}

impl Heard {
    /// The beginning of the body, for a person.
    pub fn excerpt(&self) -> String {
        shortened(self.body.trim(), 80, "…")
    }

    /// A response with this status and body. The body is parsed if it is JSON.
    pub fn new(status: u16, body: String) -> Self {
        let json = crate::units::json::parse(&body).ok();
        Heard { status, body, json }
    }

    fn at(&self, pointer: &str) -> Option<&Json> {
        self.json.as_ref()?.pointer(pointer)
    }
}

impl Place {
    /// The value at this place in a response, if any.
    pub fn of(&self, heard: &Heard) -> Option<Json> {
        match self {
            Place::Pointer(pointer) => heard.at(pointer).cloned(),
            // A text is the same whether it is sent as it is or as JSON.
            Place::Body => match &heard.json {
                Some(Json::String(text)) => Some(Json::from(text.as_str())),
                _ => Some(Json::from(heard.body.trim())),
            },
        }
    }

    /// The pointer, if it is one.
    pub(super) fn pointer(&self) -> Option<&str> {
        match self {
            Place::Pointer(pointer) => Some(pointer),
            Place::Body => None,
        }
    }

    /// This place, with the values of one request for the placeholders in its pointer.
    pub(super) fn filled(&self, placeholder_value: &dyn Fn(&str) -> String) -> Place {
        match self {
            Place::Pointer(pointer) => Place::Pointer(filled(pointer, placeholder_value)),
            Place::Body => Place::Body,
        }
    }

    /// The message for an answer that has nothing at this place.
    pub fn missing_in(&self, heard: &Heard) -> String {
        self.error_message(heard, "the answer has nothing at ")
    }

    /// The message for an answer that has an object around the value at this place. The object
    /// would pass for a value that was never written, and a correct system would be accused.
    pub fn too_much_in(&self, heard: &Heard) -> String {
        self.error_message(heard, "the answer has more than a value at ")
    }

    /// The message for an answer whose value at this place has the wrong shape.
    pub fn unlike_in(&self, heard: &Heard, shape: &str) -> String {
        self.error_message(heard, &format!("the answer should have {shape} at "))
    }

    fn error_message(&self, heard: &Heard, what: &str) -> String {
        let place = match self {
            Place::Pointer(pointer) => pointer,
            Place::Body => "body",
        };
        format!("{what}{place}: {}", heard.excerpt())
    }
}

/// The HTTP status that a recorded error has for its code, such as `status-503`.
pub(crate) fn status_in(error: &str) -> Option<u16> {
    error.strip_prefix("status-")?.parse().ok()
}

/// Fills the placeholders of a JSON pointer, and escapes their values as RFC 6901 says. A pointer
/// that is no valid template stays as it is.
fn filled(pointer: &str, placeholder_value: &dyn Fn(&str) -> String) -> String {
    let escaped = |word: &str, _quoted: bool| {
        placeholder_value(word)
            .replace('~', "~0")
            .replace('/', "~1")
    };
    Template::<InAnswer>::parse(pointer)
        .map_or_else(|_| pointer.to_owned(), |pointer| pointer.filled(escaped))
}

/// The placeholders in a pointer.
pub(super) fn words_in(pointer: &str) -> Vec<&'static str> {
    Template::<InAnswer>::parse(pointer)
        .map_or_else(|_| Vec::new(), |template| template.words().collect())
}

impl Answers {
    /// The pointers among their conditions.
    pub(super) fn pointers(&self) -> impl Iterator<Item = &str> {
        self.any
            .iter()
            .filter_map(|condition| condition.at.as_deref())
    }

    /// These conditions, with the values of one request for the placeholders in their pointers.
    pub(super) fn filled(&self, placeholder_value: &dyn Fn(&str) -> String) -> Answers {
        let fill_condition = |condition: &Condition| Condition {
            at: condition
                .at
                .as_deref()
                .map(|at| filled(at, placeholder_value)),
            ..condition.clone()
        };
        Answers {
            any: self.any.iter().map(fill_condition).collect(),
        }
    }
}

impl Condition {
    /// The text with which the body must begin.
    fn start(&self) -> Option<&str> {
        self.starts_with.as_deref().map(str::trim_start)
    }

    /// How much of an answer the condition looks at: nothing but the status, so many bytes at the
    /// start of the body, or the whole of a field or of the body.
    fn precision(&self) -> usize {
        if self.at.is_some() || self.body.is_some() {
            return usize::MAX;
        }
        self.start().map_or(0, str::len)
    }

    fn holds(&self, heard: &Heard) -> bool {
        if let Some(start) = self.start() {
            return heard.status == self.status && heard.body.trim_start().starts_with(start);
        }
        let there = || self.at.as_deref().and_then(|at| heard.at(at));
        let body = self.body.as_deref().map(str::trim);
        heard.status == self.status
            && body.is_none_or(|body| heard.body.trim() == body)
            && self.is.as_ref().is_none_or(|is| there() == Some(is))
            // An answer that is no JSON cannot be said to lack a field.
            && (!self.missing || (heard.json.is_some() && there().is_none_or(Json::is_null)))
    }

    /// Refuses a condition whose keys do not fit together.
    fn checked(self) -> Result<Self, String> {
        if !(100..1000).contains(&self.status) {
            return Err(format!("{} is not an HTTP status", self.status));
        }
        let at = self.at.is_some();
        let body = self.body.is_some();
        let start = self.starts_with.as_deref().map(str::trim);
        let problem = match (at, self.is.is_some(), self.missing) {
            (true, false, false) => Some("`at` needs `is = ...` or `missing = true`"),
            (false, true, _) | (false, _, true) => Some("`is` and `missing` need `at`"),
            (_, true, true) => Some("`is` and `missing` exclude each other"),
            _ if at && body => Some("`at` and `body` exclude each other"),
            _ if start.is_some() && (at || body) => Some("`starts_with` excludes `at` and `body`"),
            _ if start == Some("") => Some("every body starts with nothing: list the bare status"),
            _ => None,
        };
        match problem {
            Some(problem) => Err(problem.to_owned()),
            None => Ok(self),
        }
    }
}

/// Interprets an answer by the most [precise](Condition::precision) of the conditions that it
/// meets. If two of those disagree, the outcome is unknown.
pub(super) fn meaning(table: &[(Meaning, &Answers)], heard: &Heard) -> Meaning {
    let mut best = (None, Meaning::Unknown);
    for (meaning, answers) in table {
        let met = answers.any.iter().filter(|rule| rule.holds(heard));
        let precision = met.map(Condition::precision).max();
        if precision > best.0 {
            best = (precision, *meaning);
        } else if precision == best.0 && *meaning != best.1 {
            best.1 = Meaning::Unknown;
        }
    }
    best.1
}

/// A status that means two things, if there is one.
pub(super) fn ambiguous(table: &[(Meaning, &Answers)]) -> Option<u16> {
    let mut known: BTreeMap<u16, Meaning> = BTreeMap::new();
    for (meaning, answers) in table {
        let bare = answers
            .any
            .iter()
            .filter(|condition| condition.precision() == 0);
        for status in bare.map(|condition| condition.status) {
            if known
                .insert(status, *meaning)
                .is_some_and(|other| other != *meaning)
            {
                return Some(status);
            }
        }
    }
    None
}

/// Reads a JSON pointer in which the placeholders of `V` may stand.
pub(super) fn pointer<'de, V: Vocabulary, D: Deserializer<'de>>(
    from: D,
) -> Result<String, D::Error> {
    let text = String::deserialize(from)?;
    if !text.starts_with('/') {
        let problem = format!("a JSON pointer begins with a slash: write \"/{text}\"");
        return Err(D::Error::custom(problem));
    }
    checked_pointer::<V>(text).map_err(D::Error::custom)
}

/// The pointer, if it is written as RFC 6901 has it and its placeholders mean something.
fn checked_pointer<V: Vocabulary>(pointer: String) -> Result<String, String> {
    let mut escapes = pointer.split('~').skip(1);
    if !escapes.all(|rest| rest.starts_with(['0', '1'])) {
        return Err("in a JSON pointer `~` is written ~0, and a slash within a name ~1".into());
    }
    Template::<V>::parse(&pointer).map(|_| pointer)
}

fn optional_pointer<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    pointer::<InAnswer, D>(from).map(Some)
}

impl Serialize for Place {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Place::Pointer(pointer) => serializer.serialize_str(pointer),
            Place::Body => serializer.serialize_str("body"),
        }
    }
}

impl<'de> Deserialize<'de> for Place {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        match String::deserialize(from)? {
            body if body == "body" => Ok(Place::Body),
            pointer if pointer.starts_with('/') => {
                let pointer = checked_pointer::<InAnswer>(pointer).map_err(D::Error::custom)?;
                Ok(Place::Pointer(pointer))
            }
            other => Err(D::Error::custom(format!(
                "`{other}` does not name a part of an answer: write a JSON pointer such as \
                 \"/value\", or \"body\" for the whole body"
            ))),
        }
    }
}

impl<'de> Deserialize<'de> for Answers {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(OneOrMore).map(|any| Answers { any })
    }
}

/// A status, a table, or a list of them.
struct OneOrMore;

impl<'de> Visitor<'de> for OneOrMore {
    type Value = Vec<Condition>;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a status such as 200, a table such as { status = 200, at = \"/ok\", is = true }, or a list of them")
    }

    fn visit_i64<E: Error>(self, status: i64) -> Result<Vec<Condition>, E> {
        let no_status = |_| E::custom(format!("{status} is not an HTTP status"));
        let condition = Condition {
            status: u16::try_from(status).map_err(no_status)?,
            ..Condition::default()
        };
        Ok(vec![condition.checked().map_err(E::custom)?])
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Vec<Condition>, A::Error> {
        let condition = Condition::deserialize(MapAccessDeserializer::new(map))?;
        Ok(vec![condition.checked().map_err(A::Error::custom)?])
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Vec<Condition>, A::Error> {
        let mut any = Vec::new();
        while let Some(more) = list.next_element::<Answers>()? {
            any.extend(more.any);
        }
        Ok(any)
    }
}
