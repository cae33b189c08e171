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

/// Adds to the explanation of `found` that a power loss may have undone an acknowledged update. The
/// sentences name the update, and say what the nodes had synced or forgot. Nothing is added unless
/// power was lost between that update and the counterexample's last return.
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
    let recorded = operations_before_shrinking(evidence, history);
    let last_return = recorded.iter().filter_map(return_time).max();

    // Pick an operation that a power loss followed. Prefer an update, then one that is part of the
    // contradiction, then the latest.
    let best = recorded
        .iter()
        .filter_map(|operation| {
            let injection = next_power_loss(operation, last_return, events, outages)?;
            Some((operation, injection))
        })
        .max_by_key(|(operation, _)| {
            let is_marked = found.explanation.marked.contains(&operation.call.index);
            (
                is_applied_update(operation),
                is_marked,
                operation.call.index,
            )
        });
    let Some((candidate, injection)) = best else {
        return;
    };

    // A counterexample of a set or a counter may have a read in place of the updates that it saw.
    let update = if is_applied_update(candidate) {
        Some(candidate.clone())
    } else {
        update_seen_by(candidate, evidence, history).filter(|update| {
            next_power_loss(update, last_return, events, outages) == Some(injection)
        })
    };
    let subject = update.as_ref().unwrap_or(candidate);

    let name = name_operation(subject, evidence, history, events);

    let called = subject.call.time.unwrap_or_default();
    let acknowledged = return_time(subject).unwrap_or_default();
    let mut node_outages: Vec<&Outage> = outages
        .iter()
        .filter(|outage| outage.injection == injection)
        .collect();
    node_outages.sort_by_key(|outage| &outage.node);
    found.explanation.sentences.extend(describe_power_loss(
        &name,
        called,
        acknowledged,
        &node_outages,
    ));
}

/// Looks up the operations of a counterexample in `history`. That is empty for transactions, which
/// are returned as they are.
fn operations_before_shrinking(evidence: &[Recorded], history: &CompactHistory) -> Vec<Recorded> {
    if history.is_empty() {
        return evidence.to_vec();
    }
    let calls: Vec<_> = evidence
        .iter()
        .map(|operation| operation.call.index)
        .collect();
    history
        .called_at(&calls)
        .into_iter()
        .map(|number| history.operation(number))
        .collect()
}

/// Names an operation as the report does: `T2` for a transaction, and otherwise `p1's write x=5`.
fn name_operation(
    operation: &Recorded,
    evidence: &[Recorded],
    history: &CompactHistory,
    events: &[Event],
) -> String {
    let is_transaction = history.is_empty();
    if is_transaction
        && let Some(index) = evidence
            .iter()
            .position(|other| other.call == operation.call)
    {
        return format!("T{}", index + 1);
    }
    let call = phrase::call(&operation.input, VALUE_MAX);
    format!("p{}'s {call}", process(operation, events))
}

/// The injection of the first power loss that may have undone an acknowledged operation, if it came
/// before the `last` return of the counterexample.
fn next_power_loss(
    operation: &Recorded,
    last: Option<u64>,
    events: &[Event],
    outages: &[Outage],
) -> Option<u64> {
    if !matches!(operation.outcome, Outcome::Completed(_)) {
        return None;
    }
    let end = return_time(operation)?;

    for outage in outages.iter().filter(|outage| end <= outage.at.0) {
        // A loss explains nothing if its node shows the value afterwards.
        let has_survived = reads_of(&operation.input, events)
            .filter(|read| read.time > Some(outage.at.0))
            .any(|read| read.time < last && read.node.as_deref() == Some(outage.node.as_str()));
        if !has_survived {
            return (Some(outage.at.0) < last).then_some(outage.injection);
        }
    }
    None
}

/// A counterexample of a set or a counter may have a read in place of the updates that it saw.
/// Returns the one whose value the counterexample is about, or else the latest.
fn update_seen_by(
    read: &Recorded,
    shown: &[Recorded],
    history: &CompactHistory,
) -> Option<Recorded> {
    let of_key = (0..history.len()).filter(|number| history.call(*number).key == read.input.key);
    let updates = of_key
        .map(|number| history.operation(number))
        .filter(is_applied_update);
    let is_asked = |update: &Recorded| {
        update.input.value.is_some()
            && shown
                .iter()
                .any(|operation| operation.input.value == update.input.value)
    };
    let earlier = updates.filter(|update| return_time(update) <= return_time(read));
    earlier.max_by_key(|update| (is_asked(update), update.call.index))
}

fn return_time(operation: &Recorded) -> Option<u64> {
    operation.end?.time
}

fn is_applied_update(operation: &Recorded) -> bool {
    !steps::only_reads(&operation.input)
        && matches!(&operation.outcome, Outcome::Completed(answer) if answer.swapped != Some(false))
}

/// Describes a power loss in two sentences: when it and the `update` happened, and what the nodes
/// synced or forgot. `outages` has an entry for each node that lost power.
fn describe_power_loss(
    update: &str,
    called: u64,
    acknowledged: u64,
    outages: &[&Outage],
) -> [String; 2] {
    let power_lost_at = outages
        .iter()
        .map(|outage| outage.at.0)
        .max()
        .unwrap_or_default();
    let instants = Instants::telling_apart([called, acknowledged, power_lost_at]);
    let timing = format!(
        "{update} was called at {} s and acknowledged at {} s; {} lost power at {} s.",
        instants.say(called),
        instants.say(acknowledged),
        per_node(outages, |outage| outage.node.to_string()),
        instants.say(power_lost_at),
    );

    // The lab does not see which bytes held the update, so any sync since its call may have saved
    // it.
    let may_have_synced = outages.iter().any(|outage| {
        outage.forgot.writes_through || outage.last_sync.is_some_and(|sync| sync.0 >= called)
    });
    if may_have_synced {
        let forgotten = per_node(outages, Outage::to_string);
        return [timing, format!("At that loss {forgotten}.")];
    }

    let syncs = per_node(outages, |outage| match outage.last_sync {
        Some(sync) => format!("{} last synced at {} s", outage.node, instants.say(sync.0)),
        None => format!("{} never synced", outage.node),
    });
    let unsynced = "No node that lost power then synced anything between the call and the loss";
    [timing, format!("{unsynced}: {syncs}.")]
}

/// A phrase for each node that lost power, with commas between them.
fn per_node(loss: &[&Outage], say: impl Fn(&Outage) -> String) -> String {
    let phrases: Vec<String> = loss.iter().map(|outage| say(outage)).collect();
    phrases.join(", ")
}

/// The finding that nodes do not start after a power loss, with the evidence of the first.
pub fn unavailable(failed: &[FailedRestart], outages: &[Outage]) -> Option<String> {
    let (first, others) = failed.split_first()?;
    let FailedRestart {
        injection,
        node,
        failure,
        last_lines,
    } = first;

    let mut text = format!(
        "After a power loss (injection {injection}), {node} does not start from what it had \
         synced: it {failure}. It does start from its folder as it was before the loss."
    );
    if !others.is_empty() {
        let mut names: Vec<&str> = others.iter().map(|restart| restart.node.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        text += &format!(" The same holds for {}.", names.join(", "));
    }

    let outage = outages
        .iter()
        .find(|outage| outage.injection == *injection && outage.node == *node);
    if let Some(outage) = outage {
        let files = outage.forgot.files.join(", ");
        if files.is_empty() {
            text += &format!(" At the loss {outage}.");
        } else {
            text += &format!(" At the loss {outage}, most of the bytes in {files}.");
        }
    }

    let before = FailedRestart::BEFORE;
    let after = FailedRestart::AFTER;
    text += &format!(" Both folders are kept: nodes/{node}/{before} and nodes/{node}/{after}.");

    let last = &last_lines[last_lines.len().saturating_sub(LINES_MAX)..];
    if last.is_empty() {
        text += " It printed nothing.";
    } else {
        let lines: Vec<_> = last
            .iter()
            .map(|line| phrase::shorten(line, LINE_MAX))
            .collect();
        text += &format!(" Its last lines: {}", lines.join(" / "));
    }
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
        let [_, account] = describe_power_loss("write 1", 2_000_000_000, 2_100_000_000, &loss);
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
