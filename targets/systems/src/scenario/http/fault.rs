//! Sends the HTTP requests that inject, verify and heal a scenario's own faults.

use std::collections::BTreeMap;

use reqwest::header::CONTENT_TYPE;
use reqwest::{Method, RequestBuilder};
use testimony_engine::scenario::own_test::FaultRequest;
use testimony_engine::scenario::secrets::percent_encoded;
use testimony_engine::scenario::{Heard, VARIABLE};

use super::connection::{TOO_LONG, cause, read_response};
use super::request::{as_json, parse_variable};
use crate::scenario::layout::Variables;
use crate::scenario::question::excerpt;

/// Sends the HTTP request of a user-defined fault to the node at `url`, with its placeholders
/// filled in. Fails unless the response has the expected status and text. The caller applies the
/// timeout.
pub(crate) async fn send(
    http: &reqwest::Client,
    url: &str,
    request: &FaultRequest,
    placeholders: &BTreeMap<&str, String>,
    variables: &Variables,
) -> Result<(), String> {
    let value_of = |name: &str| placeholder(name, placeholders, variables);
    let method_name = request.method.as_deref().unwrap_or("GET");
    let path = request
        .path
        .filled(|name, _| percent_encoded(&value_of(name)));

    // Redact every error, because the path and the response may both hold secrets.
    let error_message = |why: &str| {
        let message = format!("{method_name} {path} {why}");
        excerpt(&variables.secrets.redact(&message))
    };

    let method = Method::try_from(method_name).map_err(|_| error_message("has no valid method"))?;
    let builder = http.request(method, format!("{url}{path}"));
    let builder = add_body(builder, request, value_of);
    let response = fetch(builder).await.map_err(|why| error_message(&why))?;
    check_response(&response, request, value_of).map_err(|why| error_message(&why))
}

/// Adds the request's body, if it has one, with its placeholders filled in by `value_of`.
fn add_body(
    builder: RequestBuilder,
    request: &FaultRequest,
    value_of: impl Fn(&str) -> String,
) -> RequestBuilder {
    let Some(body) = &request.body else {
        return builder;
    };
    if body.is_json() {
        let json =
            body.filled(|name, quoted| as_json(Some(&parse_variable(&value_of(name))), quoted));
        builder.header(CONTENT_TYPE, "application/json").body(json)
    } else {
        let text = body.filled(|name, _| value_of(name));
        builder.header(CONTENT_TYPE, "text/plain").body(text)
    }
}

/// Sends a request and reads its whole response.
async fn fetch(builder: RequestBuilder) -> Result<Heard, String> {
    let no_answer = |error: reqwest::Error| format!("got no answer: {}", cause(&error));
    let response = builder.send().await.map_err(no_answer)?;
    let whole_response = read_response(response).await.map_err(no_answer)?;
    whole_response.ok_or_else(|| format!("was answered with {TOO_LONG}"))
}

/// Checks that `response` has the status and the text that `request` expects.
fn check_response(
    response: &Heard,
    request: &FaultRequest,
    value_of: impl Fn(&str) -> String,
) -> Result<(), String> {
    let Heard { status, body, .. } = response;
    let has_expected_status = match request.ok {
        Some(expected) => *status == expected,
        None => (200..300).contains(status),
    };
    if !has_expected_status {
        return Err(format!("was answered with {status}: {body}"));
    }

    if let Some(template) = &request.contains {
        let expected_text = template.filled(|name, _| value_of(name));
        if !body.contains(&expected_text) {
            return Err(format!("was answered without `{expected_text}`: {body}"));
        }
    }
    Ok(())
}

/// The text of a placeholder, which names a variable or one of the fault's `words`.
fn placeholder(word: &str, words: &BTreeMap<&str, String>, variables: &Variables) -> String {
    let value = match word.strip_prefix(VARIABLE) {
        Some(name) => variables.all.get(name),
        None => words.get(word),
    };
    value.cloned().unwrap_or_default()
}
