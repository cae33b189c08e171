//! Lets `testimony check` replace elle-cli: translates its options, and prints verdicts in its
//! terms.

use serde::Serialize;
use serde_json::Value as Json;
use testimony_report::RunOutcome;

use crate::commands::args::{CheckArguments, ElleOutput};
use crate::shell::console;

/// Translates the options of elle-cli into our own.
pub(super) fn translated(arguments: &CheckArguments) -> CheckArguments {
    let elle = &arguments.elle;
    let mut ours = arguments.clone();
    let reading = &mut ours.reading;
    reading
        .level
        .extend(elle.consistency_models.iter().map(ToString::to_string));
    // Without a level the default forbids every anomaly already.
    if !reading.level.is_empty() {
        reading
            .level
            .extend(elle.anomalies.iter().map(ToString::to_string));
    }
    reading.total_amount = reading.total_amount.or(elle.total);
    reading.is_elle_cli =
        elle.output.is_some() || !elle.consistency_models.is_empty() || !elle.anomalies.is_empty();
    reading.defaults_to_strict = reading.is_elle_cli;
    ours.json |= elle.output == Some(ElleOutput::Json);
    if ours.reading.is_elle_cli && !ours.json {
        // elle-cli prints JSON when it is verbose; scripts rely on our line of text instead.
        console::detail("note: unlike in elle-cli, --verbose prints no JSON; give --output json");
    }
    ours
}

/// Elle's word for an outcome. A history that tested nothing is `unknown`, as in Elle.
pub(super) fn validity(outcome: RunOutcome) -> &'static str {
    match outcome {
        RunOutcome::Pass => "true",
        RunOutcome::Violation => "false",
        RunOutcome::Undecided | RunOutcome::Broken => "unknown",
    }
}

/// The fields of an answer, with Elle's field `valid?` in front.
pub(super) fn with_validity(outcome: RunOutcome, fields: impl Serialize) -> impl Serialize {
    #[derive(Serialize)]
    struct WithValidity<T> {
        #[serde(rename = "valid?")]
        valid: Json,
        #[serde(flatten)]
        fields: T,
    }
    let valid = match outcome {
        RunOutcome::Pass => Json::Bool(true),
        RunOutcome::Violation => Json::Bool(false),
        RunOutcome::Undecided | RunOutcome::Broken => validity(outcome).into(),
    };
    WithValidity { valid, fields }
}
