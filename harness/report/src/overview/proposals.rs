//! Proposes changes to a scenario from the answers of its run. Only the user can know what a status
//! means, so nothing is assumed.

use std::collections::BTreeSet;

use testimony_core::Function;
use testimony_engine::scenario::{Heard, Meaning};

use crate::findings::figures::Figures;
use crate::findings::run::RunFacts;

const NOT_FOUND: u16 = 404;
/// These statuses ask the client to send the same request elsewhere (RFC 9110, 15.4.8 and 15.4.9).
const REDIRECTS: [u16; 2] = [307, 308];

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
