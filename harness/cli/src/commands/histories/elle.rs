//! `testimony check` in the place of elle-cli: its options in ours, and our outcome in its words.

use testimony_report::RunOutcome;

use crate::shell::args::{CheckArguments, ElleOutput};
use crate::shell::terminal;

/// The same arguments, with what elle-cli's options say in our own.
pub(super) fn translated(arguments: &CheckArguments) -> CheckArguments {
    let (elle, mut ours) = (&arguments.elle, arguments.clone());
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
        terminal::detail("note: unlike in elle-cli, --verbose prints no JSON; give --output json");
    }
    ours
}

/// A history that tested nothing is unknown, as in Elle.
pub(super) fn validity(outcome: RunOutcome) -> &'static str {
    match outcome {
        RunOutcome::Pass => "true",
        RunOutcome::Violation => "false",
        RunOutcome::Undecided | RunOutcome::Broken => "unknown",
    }
}

/// Puts Elle's field `valid?` at the front of an object.
pub(super) fn with_validity(object: &str, outcome: RunOutcome) -> String {
    let value = validity(outcome).replace("unknown", "\"unknown\"");
    object.replacen('{', &format!("{{\"valid?\":{value},"), 1)
}
