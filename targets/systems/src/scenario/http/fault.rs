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
    let text = |word: &str| {
        let value = word
            .strip_prefix(VARIABLE)
            .map_or(words.get(word), |name| variables.all.get(name));
        value.cloned().unwrap_or_default()
    };
    let method = request.method.as_deref().unwrap_or("GET");
    let path = request.path.filled(|word, _| percent_encoded(&text(word)));
    let failed = |why: &str| excerpt(&variables.secrets.redact(&format!("{method} {path} {why}")));
    let method = Method::try_from(method).map_err(|_| failed("has no valid method"))?;
    let mut builder = http.request(method, format!("{url}{path}"));
    if let Some(body) = &request.body {
        let (kind, body) = if body.is_json() {
            (
                "application/json",
                body.filled(|word, quoted| as_json(Some(&variable(&text(word))), quoted)),
            )
        } else {
            ("text/plain", body.filled(|word, _| text(word)))
        };
        builder = builder.header(CONTENT_TYPE, kind).body(body);
    }
    let heard = async { read_response(builder.send().await?).await }.await;
    let heard = heard.map_err(|error| failed(&format!("got no answer: {}", cause(&error))))?;
    let heard = heard.ok_or_else(|| failed(&format!("was answered with {TOO_LONG}")))?;
    let is_ok = request
        .ok
        .map_or((200..300).contains(&heard.status), |status| {
            status == heard.status
        });
    let wanted = request
        .contains
        .as_ref()
        .map(|template| template.filled(|word, _| text(word)));
    match wanted.filter(|wanted| !heard.body.contains(wanted)) {
        _ if !is_ok => Err(failed(&format!(
            "was answered with {}: {}",
            heard.status, heard.body
        ))),
        Some(wanted) => Err(failed(&format!(
            "was answered without `{wanted}`: {}",
            heard.body
        ))),
        None => Ok(()),
    }
}
