//! Sends the HTTP requests that inject, verify and heal a scenario's own faults.

use std::collections::BTreeMap;

use reqwest::Method;
use reqwest::header::CONTENT_TYPE;
use testimony_engine::scenario::VARIABLE;
use testimony_engine::scenario::own_test::FaultRequest;
use testimony_engine::scenario::secrets::percent_encoded;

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
    let method = request.method.as_deref().unwrap_or("GET");
    let path = request
        .path
        .filled(|name, _| percent_encoded(&value_of(name)));
    // The path and the response may both hold secrets.
    let error_message =
        |why: &str| excerpt(&variables.secrets.redact(&format!("{method} {path} {why}")));

    let method = Method::try_from(method).map_err(|_| error_message("has no valid method"))?;
    let mut builder = http.request(method, format!("{url}{path}"));
    if let Some(body) = &request.body {
        builder = if body.is_json() {
            let json =
                body.filled(|name, quoted| as_json(Some(&parse_variable(&value_of(name))), quoted));
            builder.header(CONTENT_TYPE, "application/json").body(json)
        } else {
            let plain = body.filled(|name, _| value_of(name));
            builder.header(CONTENT_TYPE, "text/plain").body(plain)
        };
    }

    let exchange = async { read_response(builder.send().await?).await };
    let response = match exchange.await {
        Ok(Some(response)) => response,
        Ok(None) => return Err(error_message(&format!("was answered with {TOO_LONG}"))),
        Err(error) => return Err(error_message(&format!("got no answer: {}", cause(&error)))),
    };

    let is_ok = match request.ok {
        Some(status) => response.status == status,
        None => (200..300).contains(&response.status),
    };
    if !is_ok {
        let why = format!("was answered with {}: {}", response.status, response.body);
        return Err(error_message(&why));
    }

    if let Some(template) = &request.contains {
        let wanted = template.filled(|name, _| value_of(name));
        if !response.body.contains(&wanted) {
            let why = format!("was answered without `{wanted}`: {}", response.body);
            return Err(error_message(&why));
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
