//! Sends the HTTP requests that inject, verify and heal a scenario's own faults.

use std::collections::BTreeMap;

use reqwest::Method;
use reqwest::header::CONTENT_TYPE;
use testimony_engine::scenario::VARIABLE;
use testimony_engine::scenario::own_test::FaultRequest;
use testimony_engine::scenario::secrets::percent_encoded;

use super::connection::{TOO_LONG, cause, read_response};
use super::request::{as_json, variable};
use crate::scenario::layout::Variables;
use crate::scenario::question::excerpt;

/// Sends the request to the node at `url`. The lab bounds its time.
pub(crate) async fn send(
    http: &reqwest::Client,
    url: &str,
    request: &FaultRequest,
    words: &BTreeMap<&str, String>,
    variables: &Variables,
) -> Result<(), String> {
    let text = |word: &str| placeholder(word, words, variables);
    let method = request.method.as_deref().unwrap_or("GET");
    let path = request.path.filled(|word, _| percent_encoded(&text(word)));
    // The path and the response may both hold secrets.
    let failed = |why: &str| excerpt(&variables.secrets.redact(&format!("{method} {path} {why}")));

    let method = Method::try_from(method).map_err(|_| failed("has no valid method"))?;
    let mut builder = http.request(method, format!("{url}{path}"));
    if let Some(body) = &request.body {
        builder = if body.is_json() {
            let json = body.filled(|word, quoted| as_json(Some(&variable(&text(word))), quoted));
            builder.header(CONTENT_TYPE, "application/json").body(json)
        } else {
            let plain = body.filled(|word, _| text(word));
            builder.header(CONTENT_TYPE, "text/plain").body(plain)
        };
    }

    let exchange = async { read_response(builder.send().await?).await };
    let response = match exchange.await {
        Ok(Some(response)) => response,
        Ok(None) => return Err(failed(&format!("was answered with {TOO_LONG}"))),
        Err(error) => return Err(failed(&format!("got no answer: {}", cause(&error)))),
    };

    let is_ok = match request.ok {
        Some(status) => response.status == status,
        None => (200..300).contains(&response.status),
    };
    if !is_ok {
        let why = format!("was answered with {}: {}", response.status, response.body);
        return Err(failed(&why));
    }

    if let Some(template) = &request.contains {
        let wanted = template.filled(|word, _| text(word));
        if !response.body.contains(&wanted) {
            let why = format!("was answered without `{wanted}`: {}", response.body);
            return Err(failed(&why));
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
