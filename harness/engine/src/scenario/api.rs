//! The HTTP request of one operation, and what its answers mean.

use std::collections::BTreeMap;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use super::answers::{ambiguous, meaning, words_in};
use super::template::InHeader;
use super::{Answers, Heard, InCall, Meaning, Place, Template};

/// One request, and what its answers mean.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operation {
    /// GET, PUT, POST, ...
    #[serde(default = "get")]
    pub method: String,
    /// The path, and what follows a question mark.
    pub path: Template<InCall>,
    /// The template of the request's body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<Template<InCall>>,
    /// Further headers, in which `${NAME}` stands for a secret. A body is `application/json` unless
    /// they say otherwise.
    #[serde(
        default,
        skip_serializing_if = "BTreeMap::is_empty",
        deserialize_with = "headers"
    )]
    pub headers: BTreeMap<String, String>,
    /// Where the answer's value is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Place>,
    /// Where a comparison that did not match tells what it found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actual: Option<Place>,
    /// The answers that mean that the operation took effect.
    pub ok: Answers,
    /// The answers that mean that the comparison did not match.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub no_match: Answers,
    /// The answers that mean that there is no such key.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub absent: Answers,
    /// The answers that mean that the operation certainly did not take effect.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub failed: Answers,
    /// The answers that mean that the operation did not take effect, and the client should ask the
    /// next node.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub elsewhere: Answers,
    /// The answers that mean that the operation did not take effect, and the client should ask the
    /// node in `Location`.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub redirect: Answers,
    /// The answers that leave the outcome unknown, as every answer does that is not listed.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub unknown: Answers,
}

/// The required and the optional parts of one operation.
struct Rules {
    /// The placeholders that the request must have.
    carries: &'static [&'static str],
    /// Whether the request may have `{value}`, for the element of a set or the owner of a lock.
    may_carry_value: bool,
    needs_value: bool,
    may_have_value: bool,
    compares: bool,
    may_be_absent: bool,
}

impl Rules {
    fn of(name: &str) -> Self {
        let observes = matches!(
            name,
            "read" | "read_at" | "dequeue" | "poll" | "committed-offset" | "watch"
        );
        let asks = matches!(name, "contains" | "remove");
        let needs_value =
            observes || matches!(name, "txn" | "generate" | "echo" | "send" | "batch");
        Rules {
            carries: match name {
                "write" | "append" | "add" | "enqueue" | "read_at" => &["key", "value"],
                "cas" => &["key", "old", "new"],
                "create" => &["key", "new"],
                "send" | "poll" | "commit-offset" | "watch" => &["key", "value"],
                "txn" | "echo" | "batch" => &["value"],
                "generate" => &[],
                _ => &["key"],
            },
            may_carry_value: asks || matches!(name, "acquire" | "release" | "renew"),
            needs_value,
            may_have_value: needs_value
                || asks
                || matches!(name, "write" | "add" | "append" | "acquire"),
            compares: matches!(name, "cas" | "create" | "acquire" | "renew"),
            may_be_absent: observes || asks || name == "cas",
        }
    }
}

/// Only `${NAME}` is replaced in a header, so what looks like a placeholder is a mistake.
fn headers<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<String, String>, D::Error> {
    let headers = BTreeMap::<String, String>::deserialize(from)?;
    for (name, value) in &headers {
        Template::<InHeader>::parse(&value.replace("${", "${{"))
            .map_err(|why| D::Error::custom(format!("the header {name}: {why}")))?;
    }
    Ok(headers)
}

impl Operation {
    /// The meaning of an answer. One that is not listed is unknown.
    pub fn meaning(&self, heard: &Heard) -> Meaning {
        meaning(&self.table(), heard)
    }

    /// Whether any of its answers has this status.
    pub fn lists(&self, status: u16) -> bool {
        let mut conditions = self
            .table()
            .into_iter()
            .flat_map(|(_, answers)| &answers.any);
        conditions.any(|condition| condition.status == status)
    }

    /// This operation, with the values of one request for the placeholders in its JSON pointers.
    #[must_use]
    pub fn asked_with(&self, placeholder_value: &dyn Fn(&str) -> String) -> Operation {
        let place =
            |place: &Option<Place>| place.as_ref().map(|place| place.filled(placeholder_value));
        Operation {
            value: place(&self.value),
            actual: place(&self.actual),
            ok: self.ok.filled(placeholder_value),
            no_match: self.no_match.filled(placeholder_value),
            absent: self.absent.filled(placeholder_value),
            failed: self.failed.filled(placeholder_value),
            elsewhere: self.elsewhere.filled(placeholder_value),
            redirect: self.redirect.filled(placeholder_value),
            unknown: self.unknown.filled(placeholder_value),
            ..self.clone()
        }
    }

    /// Whether its path or its body has the placeholder.
    pub(crate) fn carries(&self, word: &str) -> bool {
        self.path.has(word) || self.body.as_ref().is_some_and(|body| body.has(word))
    }

    /// Every pointer into its answers.
    fn pointers(&self) -> Vec<&str> {
        let places = self.value.iter().chain(&self.actual);
        let answers = self.table().map(|(_, answers)| answers);
        let conditions = answers.into_iter().flat_map(Answers::pointers);
        places
            .filter_map(Place::pointer)
            .chain(conditions)
            .collect()
    }

    /// The `Content-Type` header, if there is one.
    pub fn content_type(&self) -> Option<&str> {
        let mut headers = self.headers.iter();
        let found = headers.find(|(name, _)| name.eq_ignore_ascii_case("content-type"));
        found.map(|(_, value)| value.as_str())
    }

    fn table(&self) -> [(Meaning, &Answers); 7] {
        [
            (Meaning::Ok, &self.ok),
            (Meaning::NoMatch, &self.no_match),
            (Meaning::Absent, &self.absent),
            (Meaning::Failed, &self.failed),
            (Meaning::Elsewhere, &self.elsewhere),
            (Meaning::Redirect, &self.redirect),
            (Meaning::Unknown, &self.unknown),
        ]
    }

    fn problem(&self, rules: &Rules) -> Option<String> {
        self.problem_of_request(rules)
            .or_else(|| self.problem_of_body())
            .or_else(|| self.problem_of_answers(rules))
    }

    /// A body that begins like JSON must be JSON once its placeholders are filled, unless a header
    /// gives another type.
    fn problem_of_body(&self) -> Option<String> {
        let has_other_type = self
            .content_type()
            .is_some_and(|media_type| !media_type.contains("json"));
        let body = self
            .body
            .as_ref()
            .filter(|body| body.is_json() && !has_other_type)?;
        let sample = body.filled(|word, quoted| match word {
            "key" if !quoted => "\"k\"".to_owned(),
            _ => "1".to_owned(),
        });
        let error = serde_json::from_str::<serde::de::IgnoredAny>(&sample).err()?;
        Some(format!(
            "the body is not JSON: {error} of `{sample}`; for another format, set headers = {{ \
             content-type = \"...\" }}"
        ))
    }

    fn problem_of_request(&self, rules: &Rules) -> Option<String> {
        let missing = rules.carries.iter().find(|word| !self.carries(word));
        let body = self.body.iter().flat_map(Template::words);
        let answers = self.pointers().into_iter().flat_map(words_in);
        let mut words = self.path.words().chain(body).chain(answers);
        let is_optional = |word: &str| rules.may_carry_value && word == "value";
        let foreign = words.find(|word| !rules.carries.contains(word) && !is_optional(word));
        let no_method = self.method.is_empty()
            || !self
                .method
                .chars()
                .all(|letter| letter.is_ascii_uppercase());
        match (missing, foreign) {
            (Some(word), _) => Some(format!("neither path nor body has {{{word}}}")),
            (_, Some(word)) => Some(format!("{{{word}}} does not apply to this operation")),
            _ if !self.path.source().starts_with('/') => {
                Some("the path must begin with a slash".into())
            }
            _ if no_method => Some(format!(
                "`{}` is not an HTTP method; write one in capitals, such as GET, PUT or POST",
                self.method
            )),
            _ => None,
        }
    }

    fn problem_of_answers(&self, rules: &Rules) -> Option<String> {
        if let Some(status) = ambiguous(&self.table()) {
            return Some(format!(
                "status {status} has two meanings: say with `at` or `body` which answer is which"
            ));
        }
        match rules {
            _ if self.ok.any.is_empty() => Some("`ok` lists no answer".into()),
            _ if rules.needs_value && self.value.is_none() => {
                Some("`value` is missing: say where the answer holds the value".into())
            }
            _ if !rules.may_have_value && self.value.is_some() => {
                Some("`value` does not apply to this operation".into())
            }
            _ if !rules.compares && self.actual.is_some() => {
                Some("`actual` does not apply to this operation".into())
            }
            _ if rules.compares && self.no_match.any.is_empty() => Some(
                "`no_match` is missing: list the answers that report a failed comparison".into(),
            ),
            _ if !rules.compares && !self.no_match.any.is_empty() => {
                Some("`no_match` does not apply to this operation".into())
            }
            _ if !rules.may_be_absent && !self.absent.any.is_empty() => {
                Some("`absent` does not apply to this operation".into())
            }
            _ => None,
        }
    }
}

/// Reads the operation of that name.
pub(super) fn checked<'de, D: Deserializer<'de>>(
    from: D,
    name: &str,
) -> Result<Operation, D::Error> {
    let operation = Operation::deserialize(from)?;
    match operation.problem(&Rules::of(name)) {
        Some(problem) => Err(D::Error::custom(problem)),
        None => Ok(operation),
    }
}

fn get() -> String {
    "GET".to_owned()
}

fn is_empty(answers: &Answers) -> bool {
    answers.any.is_empty()
}
