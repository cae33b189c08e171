//! Proposes changes to a scenario from the answers of its run. Only the user can know what a status
//! means, so nothing is assumed.

use std::collections::BTreeSet;

use testimony_checker::Counterexample;
use testimony_core::{Function, Model, Outcome, Value};
use testimony_engine::scenario::{Heard, Meaning, Place};

use crate::findings::figures::Figures;
use crate::findings::run::RunFacts;
use crate::words::phrase;

const NOT_FOUND: u16 = 404;
/// These statuses ask the client to send the same request elsewhere (RFC 9110, 15.4.8 and 15.4.9).
const REDIRECTS: [u16; 2] = [307, 308];
/// The most letters of an answer that a proposal quotes.
const QUOTED_MAX: usize = 48;

/// Suggests a line for the scenario for each HTTP redirect, and each 404 on a read, that came back
/// and that the scenario does not list.
pub(super) fn propose(figures: &Figures, run: &RunFacts<'_>) -> Vec<String> {
    let Some(system) = run.plan.description() else {
        return Vec::new();
    };
    let answered = figures.statuses.iter().filter_map(|(function, status)| {
        let is_absent = *status == NOT_FOUND && *function == Function::Read;
        (is_absent || REDIRECTS.contains(status)).then(|| (function.name(), *status))
    });
    let proposal = |(name, status): (&str, u16)| {
        let meaning = system
            .http
            .get(name)?
            .meaning(&Heard::new(status, String::new()));
        let (key, condition) = match status {
            NOT_FOUND => ("absent", "there is no such key"),
            _ => ("redirect", "the node has not applied it"),
        };
        (meaning == Meaning::Unknown).then(|| {
            format!(
                "A {name} was answered with {status}, which the scenario does not list. If that \
                 means that {condition}, add `{key} = {status}` to [system.http.{name}]."
            )
        })
    };
    BTreeSet::from_iter(answered)
        .into_iter()
        .filter_map(proposal)
        .collect()
}

/// Asks whether a read of the counterexample has returned an error message. The workloads of maps
/// and registers write only digits and commas, so a text with a letter is none of their values.
pub(super) fn error_as_value(found: &Counterexample, run: &RunFacts<'_>) -> Option<String> {
    let system = run.plan.description()?;
    if !matches!(
        run.spec.model(),
        Model::Kv | Model::Register | Model::CasRegister
    ) {
        return None;
    }

    // The history shows a damaged large value as its number, followed by words.
    let is_padded = run.spec.keys().value_size.is_some_and(|bytes| bytes > 0);
    let mut operations = found.operations.operations().iter();
    let text = operations.find_map(|operation| {
        let Outcome::Completed(answer) = &operation.outcome else {
            return None;
        };
        let Some(Value::Str(text)) = &answer.value else {
            return None;
        };
        let is_damaged = is_padded && text.starts_with(|letter: char| letter.is_ascii_digit());
        (text.contains(char::is_alphabetic) && !is_damaged).then_some(text)
    })?;

    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let remedy = match system.http.get("read") {
        Some(read) => {
            let status = read.ok.any.first()?.status;
            let rule = if let Some(Place::Pointer(pointer)) = &read.value {
                format!("at = {}, is = {}", quoted(pointer), quoted(text))
            } else {
                let word = text.split_whitespace().next()?;
                let start = String::from_iter(word.chars().take(QUOTED_MAX));
                format!("starts_with = {}", quoted(&start))
            };
            format!(
                "add `unknown = {{ status = {status}, {rule} }}` to [system.http.read], \
                 and to each other operation that can get this answer"
            )
        }
        None => "let the client program answer it with `info`".to_owned(),
    };
    Some(phrase::printable(&format!(
        "No written value has the form of {}. Is it an error message? If so, {remedy}; see \
         `testimony manual whose-bug`.",
        quoted(&phrase::shorten(text, QUOTED_MAX))
    )))
}
