//! Isolation levels as JSON.

use serde::Serialize;
use serde_json::{Map, Value as Json, json};
use testimony_checker::transactions::{Assessment, Contradiction, Dependency};
use testimony_history::{Level, Outcome};

use crate::findings::property::names;
use crate::words::phrase;

/// The fields that a history of transactions has besides.
#[derive(Debug, Serialize)]
pub(crate) struct Levels {
    /// The anomalies of a history of transactions.
    anomalies: Vec<String>,
    /// The weakest levels that it violates.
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
        .map(|it| (it.0.to_string(), it.1.name().into()));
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
    let transactions = operations.iter().map(|it| {
        let (kind, value) = match &it.outcome {
            Outcome::Completed(answer) => ("ok", &answer.value),
            Outcome::Failed => ("fail", &it.input.value),
            Outcome::Unknown => ("info", &it.input.value),
        };
        json!({
            "index": it.call.index,
            "line": it.call.line,
            "process": it.process,
            "type": kind,
            "value": value.as_ref().map(phrase::json),
        })
    });
    let dependency = |it: &Dependency| {
        json!({
            "from": operations[it.from as usize].call.index,
            "to": operations[it.to as usize].call.index,
            "why": it.why.name(),
            "key": it.key.as_ref().map(phrase::json),
        })
    };
    json!({
        "levels": names(&found.levels),
        "name": found.name,
        "anomalies": found.anomalies,
        "headline": found.evidence.explanation.headline,
        "sentences": found.evidence.explanation.sentences,
        "transactions": Json::from_iter(transactions),
        "dependencies": Json::from_iter(found.dependencies.iter().map(dependency)),
        "confirmed_by": found.evidence.confirmed_by.name(),
    })
}
