//! Turns calls into the HTTP requests that a scenario describes. Pure.

use std::collections::BTreeMap;

use serde_json::Value as Json;
use testimony_core::Value;
use testimony_engine::json::{from_value, to_value};
use testimony_engine::scenario::secrets::percent_encoded;
use testimony_engine::scenario::{Operation, Requests, VARIABLE};

use crate::scenario::question::{Question, plain};

/// An HTTP request, without the address of its node.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Request {
    /// The scenario's operation, with this request's arguments filled into its JSON pointers.
    pub(crate) operation: Operation,
    pub(crate) path: String,
    pub(crate) body: Option<String>,
    pub(crate) content_type: &'static str,
}

/// The request for a call.
///
/// # Errors
/// If the scenario describes none: then nothing is sent, and the operation has failed.
pub(crate) fn request(
    requests: &Requests,
    question: &Question<'_>,
    variables: &BTreeMap<String, String>,
) -> Result<Request, String> {
    let missing = || format!("the scenario describes no `{}`", question.name);
    let operation = requests.get(question.name).ok_or_else(missing)?;
    Ok(fill_request(operation, question, variables))
}

/// Builds an HTTP request from the templates in `operation`, so that `/kv/{key}` becomes `/kv/x`.
/// A placeholder names one of the scenario's `variables`, or an argument of the call in `question`.
pub(crate) fn fill_request(
    operation: &Operation,
    question: &Question<'_>,
    variables: &BTreeMap<String, String>,
) -> Request {
    let values = PlaceholderValues {
        question,
        variables,
    };
    let content_type = match &operation.body {
        Some(template) if template.is_json() => "application/json",
        _ => "text/plain",
    };
    Request {
        body: values.fill_body(operation),
        path: values.fill_path(operation),
        operation: operation.asked_with(&|name: &str| values.text(name)),
        content_type,
    }
}

/// The values for the placeholders of one request.
struct PlaceholderValues<'a> {
    question: &'a Question<'a>,
    variables: &'a BTreeMap<String, String>,
}

impl PlaceholderValues<'_> {
    /// The operation's path, with the values escaped for a URL.
    fn fill_path(&self, operation: &Operation) -> String {
        operation
            .path
            .filled(|name, _| percent_encoded(&self.text(name)))
    }

    /// The operation's body, if it has one. The values are escaped only in a body of JSON.
    fn fill_body(&self, operation: &Operation) -> Option<String> {
        let template = operation.body.as_ref()?;
        if template.is_json() {
            Some(template.filled(|name, quoted| as_json(self.get(name).as_ref(), quoted)))
        } else {
            Some(template.filled(|name, _| self.text(name)))
        }
    }

    /// The variable or the argument that a placeholder names.
    fn get(&self, placeholder: &str) -> Option<Value> {
        match placeholder.strip_prefix(VARIABLE) {
            Some(name) => self.variables.get(name).map(|text| parse_variable(text)),
            None => self.question.argument(placeholder).cloned(),
        }
    }

    /// A placeholder's value as text, which is empty if it has none.
    fn text(&self, placeholder: &str) -> String {
        self.get(placeholder)
            .as_ref()
            .map(plain)
            .unwrap_or_default()
    }
}

/// Writes a value as JSON. With `quoted`, writes it as the escaped content of a JSON string.
pub(super) fn as_json(value: Option<&Value>, quoted: bool) -> String {
    let Some(value) = value else {
        return String::new();
    };
    if !quoted {
        return from_value(value).to_string();
    }
    let text = Json::from(plain(value)).to_string();
    text[1..text.len() - 1].to_owned()
}

/// Outside quotes, a variable that spells a number, `true` or `false` is that; any other is text.
pub(super) fn parse_variable(text: &str) -> Value {
    let json: Json = serde_json::from_str(text).unwrap_or_default();
    // `1.50` must not reach the system as `1.5`.
    let spelling = json.to_string();
    if (json.is_number() || json.is_boolean()) && spelling == text {
        to_value(&json)
    } else {
        Value::str(text)
    }
}

#[cfg(test)]
mod tests {
    use testimony_core::{Call, Function};
    use testimony_engine::{ProcessId, Scenario};

    use super::*;

    #[test]
    fn a_variable_stays_text_in_a_path_and_in_a_body() {
        let scenario = r#"
            [system.http.read]
            path = "/{key}?v={var.v}"
            body = '{"w":{var.w},"v":{var.v},"q":"{var.v}"}'
            value = "body"
            ok = 200"#;
        let requests = Scenario::from_toml(scenario).unwrap().system.unwrap().http;
        let variables =
            [("w", "1"), ("v", "\"a&b")].map(|(name, value)| (name.into(), value.into()));
        let call = Call {
            f: Function::Read,
            key: Some("k".into()),
            value: None,
        };
        let question = Question::from_call(&call, ProcessId(0), "");
        let asked = request(&requests, &question, &variables.into()).unwrap();
        assert_eq!(asked.path, "/k?v=%22a%26b");
        assert_eq!(asked.body.unwrap(), r#"{"w":1,"v":"\"a&b","q":"\"a&b"}"#);
    }
}
