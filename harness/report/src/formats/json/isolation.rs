//! Isolation levels as JSON.

use serde::Serialize;
use serde_json::{Map, Value as Json, json};
use testimony_checker::transactions::{Assessment, Contradiction};
use testimony_core::{Level, Outcome};

use crate::findings::property::names;
use crate::words::phrase;

/// The fields that a history of transactions has besides.
#[derive(Debug, Serialize)]
pub(crate) struct Levels {
    /// The anomalies of a history of transactions.
    anomalies: Vec<String>,
    /// The weakest levels that the history violates.
    broken_at: Vec<&'static str>,
    /// The evidence: the `transactions` and `dependencies` of each violation.
    contradictions: Vec<Json>,
    /// The level that was asked for.
    level: Option<&'static str>,
    /// Whether each level holds.
    levels: Map<String, Json>,
    /// The strongest levels that hold.
    strongest: Vec<&'static str>,
}

pub(crate) fn levels(assessment: &Assessment) -> Levels {
    let levels = assessment
        .levels
        .iter()
        .map(|(level, standing)| (level.to_string(), standing.name().into()));
    Levels {
        anomalies: assessment
            .anomalies
            .iter()
            .map(ToString::to_string)
            .collect(),
        broken_at: names(&assessment.broken_at),
        contradictions: assessment
            .contradictions
            .iter()
            .map(contradiction)
            .collect(),
        level: assessment.asked.map(Level::name),
        levels: Map::from_iter(levels),
        strongest: names(&assessment.strongest),
    }
}

/// Converts a violation of isolation levels to JSON, with the transactions that prove it.
fn contradiction(violation: &Contradiction) -> Json {
    json!({
        "levels": names(&violation.levels),
        "name": violation.name,
        "anomalies": violation.anomalies,
        "headline": violation.evidence.explanation.headline,
        "sentences": violation.evidence.explanation.sentences,
        "transactions": transactions_to_json(violation),
        "dependencies": dependencies_to_json(violation),
        "confirmed_by": violation.evidence.confirmed_by.name(),
    })
}

/// Converts each transaction of a violation to a JSON object.
fn transactions_to_json(violation: &Contradiction) -> Vec<Json> {
    let mut objects = Vec::new();
    for transaction in violation.evidence.operations.operations() {
        // Prefer the answer to the request, because only it has the values that were read.
        let (kind, value) = match &transaction.outcome {
            Outcome::Completed(answer) => ("ok", &answer.value),
            Outcome::Failed => ("fail", &transaction.input.value),
            Outcome::Unknown => ("info", &transaction.input.value),
        };
        objects.push(json!({
            "index": transaction.call.index,
            "line": transaction.call.line,
            "process": transaction.process,
            "type": kind,
            "value": value.as_ref().map(phrase::json),
        }));
    }
    objects
}

/// Converts each dependency to a JSON object that names its two transactions by their `index`.
fn dependencies_to_json(violation: &Contradiction) -> Vec<Json> {
    let transactions = violation.evidence.operations.operations();
    let mut objects = Vec::new();
    for dependency in &violation.dependencies {
        objects.push(json!({
            "from": transactions[dependency.from as usize].call.index,
            "to": transactions[dependency.to as usize].call.index,
            "why": dependency.why.name(),
            "key": dependency.key.as_ref().map(phrase::json),
        }));
    }
    objects
}
