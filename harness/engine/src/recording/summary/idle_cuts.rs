//! The rule for a run none of whose cuts has held anything back.

use super::{RunSummary, Shortcoming, Trouble};
use crate::fault::Lane;
use crate::labs::{Capability, NodeSource};
use crate::plan::Plan;
use crate::units::number::counted;

const SERVICE: &str = "let the nodes reach the service at `{service.NAME.ip}` and \
    `{service.NAME.port}`, where NAME is its name";
const PROXIES: &str = "let the nodes reach each other only at the addresses in `{peers}`, or use \
    --lab netns, whose links they cannot bypass";
const CONTAINERS: &str = "if the nodes talk only to another service, list it in \
    `compose.services`, and otherwise increase `rate` or `nemesis.duration`";
const SELDOM: &str = "increase `rate` or `nemesis.duration` if the nodes talk seldom, or choose \
    other faults with `nemesis` if they never do";
const MISSED: &str = "the nodes used only other links meanwhile, so give the run more `time` or \
    another seed";

/// Rules out a pass if all cuts were idle. The exception is a run with other faults whose cuts have
/// only missed the links in use, as one between two followers does. Chance has made that a run
/// without cuts, and the system or its scenario is not the cause.
pub(super) fn check(summary: &RunSummary, plan: Option<&Plan>) -> Option<Shortcoming> {
    let first = summary.idle_cuts().next()?;
    let mut kinds = summary.injections.iter();
    if kinds.any(|(kind, counts)| kind.row().lane == Lane::Reach && counts.verified > 0) {
        return None;
    }
    let silent = summary
        .idle_cuts()
        .find(|cut| cut.trouble == Trouble::Silent);
    if silent.is_none() && summary.all_injections().verified > 0 {
        return None;
    }

    let advice = match plan.map(|plan| plan.lab_kind().row()) {
        Some(lab) if lab.nodes == NodeSource::Containers && silent.is_some() => CONTAINERS,
        _ if silent.unwrap_or(first).kind.needs() == Capability::Services => SERVICE,
        _ if silent.is_none() => MISSED,
        Some(lab) if lab.has_proxies => PROXIES,
        _ => SELDOM,
    };
    Some(Shortcoming::IdleCuts {
        count: summary.idle_cuts().count() as u64,
        advice: advice.to_owned(),
    })
}

pub(super) fn describe(count: u64, advice: &str) -> String {
    let cuts = match count {
        1 => "the only cut held back no byte and no connection".to_owned(),
        _ => format!(
            "none of {} held back a byte or a connection",
            counted(count, "cut")
        ),
    };
    format!("{cuts}, so no partition was tested: {advice}")
}
