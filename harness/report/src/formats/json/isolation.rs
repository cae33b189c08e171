//! Isolation levels as JSON.

use serde_json::{Map, Value as Json, json};
use testimony_checker::transactions::{Assessment, Contradiction, Dependency};
use testimony_history::{Level, Outcome};

use crate::findings::property::names;
use crate::words::phrase;

/// The fields that a history of transactions has besides.
pub(crate) fn levels(assessment: &Assessment) -> Json {
    let levels = assessment
        .levels
        .iter()
        .map(|it| (it.0.to_string(), it.1.name().into()));
    json!({
        "level": assessment.asked.map(Level::name),
        "levels": Map::from_iter(levels),
        "strongest": names(&assessment.strongest),
        "broken_at": names(&assessment.broken_at),
        "anomalies": assessment.anomalies,
        "contradictions": Json::from_iter(assessment.contradictions.iter().map(contradiction)),
    })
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
