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
    // Transactions are not in `history`, and reports number them.
    let of_transactions = history.is_empty();
    let recorded: Vec<_> = if of_transactions {
        evidence.to_vec()
    } else {
        let calls: Vec<_> = evidence
            .iter()
            .map(|operation| operation.call.index)
            .collect();
        history
            .called_at(&calls)
            .into_iter()
            .map(|number| history.operation(number))
            .collect()
    };
    let last_return = recorded.iter().filter_map(returned).max();

    // Of the operations before a loss, an update is best, then a marked one, then the latest.
    let best = recorded
        .iter()
        .filter_map(|operation| {
            let injection = next_loss(operation, last_return, events, outages)?;
            Some((operation, injection))
        })
        .max_by_key(|(operation, _)| {
            let is_marked = found.explanation.marked.contains(&operation.call.index);
            (has_updated(operation), is_marked, operation.call.index)
        });
    let Some((shown, injection)) = best else {
        return;
    };

    // A counterexample of a set or a counter may have a read in place of the updates that it saw.
    let update = if has_updated(shown) {
        Some(shown.clone())
    } else {
        seen_by(shown, evidence, history)
            .filter(|update| next_loss(update, last_return, events, outages) == Some(injection))
    };
    let subject = update.as_ref().unwrap_or(shown);
    let name = if of_transactions
        && let Some(place) = evidence.iter().position(|other| other.call == subject.call)
    {
        format!("T{}", place + 1)
    } else {
        let call = phrase::call(&subject.input, VALUE_MAX);
        format!("p{}'s {call}", process(subject, events))
    };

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

/// The injection of the first power loss that may have undone an acknowledged operation, if it came
/// before the `last` return of the counterexample.
fn next_loss(
    operation: &Recorded,
    last: Option<u64>,
    events: &[Event],
    outages: &[Outage],
) -> Option<u64> {
    if !matches!(operation.outcome, Outcome::Completed(_)) {
        return None;
    }
    let end = returned(operation)?;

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
    let crossing = format!(
        "{update} was called at {} s and acknowledged at {} s; {} lost power at {} s.",
        instants.say(called),
        instants.say(acknowledged),
        per_node(loss, |outage| outage.node.to_string()),
        instants.say(at),
    );

    // The lab does not see which bytes held the update, so any sync since its call may have saved
    // it.
    let may_have_synced = loss.iter().any(|outage| {
        outage.forgot.writes_through || outage.last_sync.is_some_and(|sync| sync.0 >= called)
    });
    if may_have_synced {
        let forgotten = per_node(loss, Outage::to_string);
        return [crossing, format!("At that loss {forgotten}.")];
    }

    let syncs = per_node(loss, |outage| match outage.last_sync {
        Some(sync) => format!("{} last synced at {} s", outage.node, instants.say(sync.0)),
        None => format!("{} never synced", outage.node),
    });
    let unsynced = "No node that lost power then synced anything between the call and the loss";
    [crossing, format!("{unsynced}: {syncs}.")]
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
