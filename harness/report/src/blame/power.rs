//! Adds the lab's observations of a power loss to a finding.
//!
//! The lab sees syncs and bytes, but not which bytes held a write. So these sentences state times
//! and amounts, and claim no cause.

use std::collections::BTreeSet;

use testimony_checker::Counterexample;
use testimony_core::{CompactHistory, Event, Outcome};
use testimony_engine::power::{FailedRestart, Outage, RuleEffect};
use testimony_engine::workload::steps;
use testimony_engine::{DiskRule, DiskRules};

use super::denied::process;
use super::sightings::reads_of;
use crate::words::phrase::{self, Instants, Recorded};

/// The most characters of a value in a sentence.
const VALUE_MAX: usize = 48;
/// The most characters of a line of a node's output.
const LINE_MAX: usize = 240;
/// The most lines of a node's output that a report quotes. The run's folder has more.
const LINES_MAX: usize = 3;

/// The most paths that a sentence names for one rule of a disk.
const PATHS_MAX: usize = 3;

/// If a power loss separates an acknowledged update of the contradiction from its last operation,
/// names the update and says what the nodes had synced or forgot.
pub fn explain(
    found: &mut Counterexample,
    history: &CompactHistory,
    events: &[Event],
    outages: &[Outage],
) {
    if outages.is_empty() {
        return;
    }
    let evidence = found.operations.operations();
    let calls = evidence.iter().map(|operation| operation.call.index);
    let numbers = history.called_at(&calls.collect::<Vec<_>>()).into_iter();
    // Transactions are not in `history`, and reports number them.
    let of_transactions = history.is_empty();
    let recorded: Vec<_> = if of_transactions {
        evidence.to_vec()
    } else {
        numbers.map(|number| history.operation(number)).collect()
    };
    let last = recorded.iter().filter_map(returned).max();
    // The injection of the first power loss that may have undone an acknowledged operation.
    let next_loss = |operation: &Recorded| {
        if !matches!(operation.outcome, Outcome::Completed(_)) {
            return None;
        }
        let end = returned(operation)?;
        // A loss explains nothing if its node shows the value afterwards.
        let has_survived = |outage: &Outage| {
            let mut later =
                reads_of(&operation.input, events).filter(|read| read.time > Some(outage.at.0));
            later.any(|read| read.time < last && read.node.as_deref() == Some(outage.node.as_str()))
        };
        let next = outages
            .iter()
            .find(|outage| end <= outage.at.0 && !has_survived(outage))?;
        (Some(next.at.0) < last).then_some(next.injection)
    };
    let is_marked = |operation: &Recorded| found.explanation.marked.contains(&operation.call.index);
    let before = recorded
        .iter()
        .filter_map(|operation| Some((operation, next_loss(operation)?)));
    let latest = before.max_by_key(|(operation, _)| {
        (
            has_updated(operation),
            is_marked(operation),
            operation.call.index,
        )
    });
    let Some((shown, injection)) = latest else {
        return;
    };
    let update = if has_updated(shown) {
        Some(shown.clone())
    } else {
        seen_by(shown, evidence, history).filter(|update| next_loss(update) == Some(injection))
    };
    let subject = update.as_ref().unwrap_or(shown);
    let name = format!(
        "p{}'s {}",
        process(subject, events),
        phrase::call(&subject.input, VALUE_MAX)
    );
    let place = evidence
        .iter()
        .position(|operation| of_transactions && operation.call == subject.call);
    let name = place.map_or(name, |place| format!("T{}", place + 1));
    let called = subject.call.time.unwrap_or_default();
    let acknowledged = returned(subject).unwrap_or_default();
    let mut loss: Vec<&Outage> = outages
        .iter()
        .filter(|outage| outage.injection == injection)
        .collect();
    loss.sort_by_key(|outage| &outage.node);
    found
        .explanation
        .sentences
        .extend(sentences(&name, called, acknowledged, &loss));
}

/// A counterexample of a set or a counter may have a read in place of the updates that it saw.
/// Returns the one whose value the counterexample is about, or else the latest.
fn seen_by(read: &Recorded, shown: &[Recorded], history: &CompactHistory) -> Option<Recorded> {
    let of_key = (0..history.len()).filter(|number| history.call(*number).key == read.input.key);
    let updates = of_key
        .map(|number| history.operation(number))
        .filter(has_updated);
    let is_asked = |update: &Recorded| {
        update.input.value.is_some()
            && shown
                .iter()
                .any(|operation| operation.input.value == update.input.value)
    };
    let earlier = updates.filter(|update| returned(update) <= returned(read));
    earlier.max_by_key(|update| (is_asked(update), update.call.index))
}

fn returned(operation: &Recorded) -> Option<u64> {
    operation.end?.time
}

fn has_updated(operation: &Recorded) -> bool {
    !steps::only_reads(&operation.input)
        && matches!(&operation.outcome, Outcome::Completed(answer) if answer.swapped != Some(false))
}

/// Two sentences: when the update and the power loss happened, and what the nodes synced or forgot.
fn sentences(update: &str, called: u64, acknowledged: u64, loss: &[&Outage]) -> [String; 2] {
    let at = loss
        .iter()
        .map(|outage| outage.at.0)
        .max()
        .unwrap_or_default();
    let instants = Instants::telling_apart([called, acknowledged, at]);
    let per_node = |say: &dyn Fn(&Outage) -> String| {
        Vec::from_iter(loss.iter().map(|outage| say(outage))).join(", ")
    };
    let crossing = format!(
        "{update} was called at {} s and acknowledged at {} s; {} lost power at {} s.",
        instants.say(called),
        instants.say(acknowledged),
        per_node(&|outage| outage.node.to_string()),
        instants.say(at),
    );
    let may_have_synced = |outage: &&Outage| {
        outage.forgot.writes_through || outage.last_sync.is_some_and(|sync| sync.0 >= called)
    };
    if loss.iter().any(may_have_synced) {
        return [
            crossing,
            format!("At that loss {}.", per_node(&Outage::to_string)),
        ];
    }
    let syncs = per_node(&|outage| match outage.last_sync {
        Some(sync) => format!("{} last synced at {} s", outage.node, instants.say(sync.0)),
        None => format!("{} never synced", outage.node),
    });
    let unsynced = "No node that lost power then synced anything between the call and the loss";
    [crossing, format!("{unsynced}: {syncs}.")]
}

/// The finding that nodes do not start after a power loss, with the evidence of the first.
pub fn unavailable(failed: &[FailedRestart], outages: &[Outage]) -> Option<String> {
    let (
        FailedRestart {
            injection,
            node,
            failure,
            last_lines,
        },
        others,
    ) = failed.split_first()?;
    let mut text = format!(
        "After a power loss (injection {injection}), {node} does not start from what it had \
         synced: it {failure}. It does start from its folder as it was before the loss."
    );
    if !others.is_empty() {
        let names: BTreeSet<&str> = others.iter().map(|restart| restart.node.as_str()).collect();
        text += &format!(" The same holds for {}.", Vec::from_iter(names).join(", "));
    }
    if let Some(outage) = outages
        .iter()
        .find(|outage| (outage.injection, &outage.node) == (*injection, node))
    {
        text += &match outage.forgot.files.join(", ").as_str() {
            "" => format!(" At the loss {outage}."),
            files => format!(" At the loss {outage}, most of the bytes in {files}."),
        };
    }
    let before = FailedRestart::BEFORE;
    let after = FailedRestart::AFTER;
    text += &format!(" Both folders are kept: nodes/{node}/{before} and nodes/{node}/{after}.");
    let last = &last_lines[last_lines.len().saturating_sub(LINES_MAX)..];
    let lines = Vec::from_iter(last.iter().map(|line| phrase::shorten(line, LINE_MAX)));
    text += &if lines.is_empty() {
        " It printed nothing.".to_owned()
    } else {
        format!(" Its last lines: {}", lines.join(" / "))
    };
    Some(phrase::printable(&text))
}

/// Which rules of a stricter disk a finding may have needed. A rule that changed nothing was not
/// needed.
pub(crate) fn stricter_disk(rules: &DiskRules, effects: Option<&[RuleEffect]>) -> String {
    let Some(effects) = effects else {
        return "the disk was stricter than ext4".to_owned();
    };
    let taken = |rule: DiskRule| {
        let of_rule = effects.iter().filter(|effect| effect.rule == rule);
        let paths =
            BTreeSet::from_iter(of_rule.flat_map(|effect| &effect.paths).map(String::as_str));
        let named = Vec::from_iter(paths.iter().copied().take(PATHS_MAX)).join(", ");
        let more = match paths.len().saturating_sub(PATHS_MAX) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        (!paths.is_empty()).then(|| format!("{} changed {named}{more}", rule.name()))
    };
    let taken = Vec::from_iter(rules.iter().filter_map(taken)).join("; ");
    phrase::printable(&match taken.as_str() {
        "" => "the disk's stricter rules changed nothing, so the run was one on ext4".to_owned(),
        _ => format!("the disk was stricter than ext4, by these rules only: {taken}"),
    })
}

#[cfg(test)]
mod tests {
    use testimony_engine::Nanos;
    use testimony_engine::power::Forgotten;

    use super::*;

    /// The account of a write at 2 s, if n1 never synced and n2 did at this time.
    fn account(sync_ms: u64, writes_through: bool) -> String {
        let outage = |node: &str, last_sync| Outage {
            injection: 1,
            node: node.into(),
            at: Nanos::from_millis(3_000),
            last_sync,
            forgot: Forgotten {
                bytes: 70,
                names: 1,
                writes_through,
                ..Forgotten::default()
            },
        };
        let loss = [
            &outage("n1", None),
            &outage("n2", Some(Nanos::from_millis(sync_ms))),
        ];
        let [_, account] = sentences("write 1", 2_000_000_000, 2_100_000_000, &loss);
        account
    }

    #[test]
    fn only_the_rules_that_changed_something_are_named() {
        let rules = DiskRules::try_from("posix".to_owned()).unwrap();
        let paths = ["a", "b", "c", "d"].map(str::to_owned).into();
        let effects = [RuleEffect::new("n1".into(), DiskRule::FolderSyncs, paths)];
        let said = stricter_disk(&rules, Some(&effects));
        assert!(said.ends_with("only: folder-syncs changed a, b, c and 1 more"));
        assert!(stricter_disk(&rules, Some(&[])).contains("changed nothing"));
        assert!(!stricter_disk(&rules, None).contains("changed nothing"));
    }

    #[test]
    fn a_missing_sync_is_claimed_only_where_it_is_certain() {
        let unsynced = account(1_500, false);
        assert!(
            unsynced.ends_with("n1 never synced, n2 last synced at 1.500 s."),
            "{unsynced}"
        );
        let amounts = "At that loss n1 forgot 70 bytes and 1 name, n2 forgot 70 bytes and 1 name.";
        assert_eq!(account(2_050, false), amounts);
        assert_eq!(account(1_500, true), amounts);
    }
}
