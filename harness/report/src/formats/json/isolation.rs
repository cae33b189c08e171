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

fn contradiction(found: &Contradiction) -> Json {
    let operations = found.evidence.operations.operations();

    let mut transactions = Vec::new();
    for operation in operations {
        // Only an answer has the values that were read.
        let (kind, value) = match &operation.outcome {
            Outcome::Completed(answer) => ("ok", &answer.value),
            Outcome::Failed => ("fail", &operation.input.value),
            Outcome::Unknown => ("info", &operation.input.value),
        };
        transactions.push(json!({
            "index": operation.call.index,
            "line": operation.call.line,
            "process": operation.process,
            "type": kind,
            "value": value.as_ref().map(phrase::json),
        }));
    }

    // A dependency names transactions by their places in the evidence, and JSON by their `index`.
    let mut dependencies = Vec::new();
    for dependency in &found.dependencies {
        dependencies.push(json!({
            "from": operations[dependency.from as usize].call.index,
            "to": operations[dependency.to as usize].call.index,
            "why": dependency.why.name(),
            "key": dependency.key.as_ref().map(phrase::json),
        }));
    }

    json!({
        "levels": names(&found.levels),
        "name": found.name,
        "anomalies": found.anomalies,
        "headline": found.evidence.explanation.headline,
        "sentences": found.evidence.explanation.sentences,
        "transactions": transactions,
        "dependencies": dependencies,
        "confirmed_by": found.evidence.confirmed_by.name(),
    })
}
