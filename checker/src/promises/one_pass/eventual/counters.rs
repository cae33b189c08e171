//! A counter ends at the sum of its acknowledged additions and of some that have no outcome.
//!
//! Three things are tested, in this order. Each final read is such a sum. Each answer lies between
//! the least and the greatest sum of the additions that were invoked before it returned. The final
//! reads agree, except in additions of unknown outcome that may have taken effect among them.

use rustc_hash::FxHashMap;
use testimony_core::{CompactHistory, Position, Value};

use super::KeyHistory;
use crate::promises::one_pass::census::{DIVERGED, EXCUSED, LOST, NEVER_SENT};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{Inspection, key, row};
use crate::promises::one_pass::order::in_time_for;
use crate::shrink::reductions::JOINED;
use crate::sorting::Sorting;
use crate::spec::values::integer;
use crate::spec::verdict::Counterexample;

/// The rules of a counter. Of several broken ones, the first in this order is reported.
enum CounterRule {
    FinalSum,
    WithinReach,
    Agreement,
}

/// The widest range of possible sums for which the subset sums of a key's unknown additions are
/// computed. If the range is wider, every number in it passes.
const SUMS_MAX: i128 = 4_096;

/// The values that a counter may end at.
struct CounterEnds {
    /// The value if no addition of unknown outcome took effect.
    acknowledged_sum: i128,
    least: i128,
    most: i128,
    /// For each number from `least` on, whether it is a sum; empty if that is not known.
    is_sum: Vec<bool>,
}

fn amount(history: &CompactHistory, op: u32) -> i128 {
    let amount = history.values().integer(row(history, op).argument);
    amount.unwrap_or(0).into()
}

fn value_read(history: &CompactHistory, read: u32) -> i128 {
    let seen = history.values().integer(row(history, read).answer);
    seen.unwrap_or(0).into()
}

impl CounterEnds {
    fn compute(acknowledged_sum: i128, unknown: &[i128]) -> Self {
        let least = acknowledged_sum + unknown.iter().filter(|amount| **amount < 0).sum::<i128>();
        let most = acknowledged_sum + unknown.iter().filter(|amount| **amount > 0).sum::<i128>();
        let mut is_sum = Vec::new();
        if most - least <= SUMS_MAX {
            // From the least sum on, leaving a negative addition out is like making a positive one.
            is_sum.push(true);
            for step in unknown
                .iter()
                .flat_map(|amount| usize::try_from(amount.abs()))
            {
                is_sum.resize(is_sum.len() + step, false);
                for at in (step..is_sum.len()).rev() {
                    is_sum[at] |= is_sum[at - step];
                }
            }
        }
        CounterEnds {
            acknowledged_sum,
            least,
            most,
            is_sum,
        }
    }

    fn allow(&self, value: i128) -> bool {
        let is_sum = |at: usize| self.is_sum.get(at).is_none_or(|is_sum| *is_sum);
        value <= self.most
            && value >= self.least
            && usize::try_from(value - self.least).map_or(true, is_sum)
    }
}

/// Prefix sums of some additions: `sums[n]` has the sums of the negative and of the positive
/// amounts among the first `n`.
struct RunningSums {
    additions: Vec<u32>,
    sums: Vec<[i128; 2]>,
}

impl RunningSums {
    fn new() -> Self {
        RunningSums {
            additions: Vec::new(),
            sums: vec![[0, 0]],
        }
    }

    fn push(&mut self, history: &CompactHistory, op: u32) {
        let [negative, positive] = self.sums[self.additions.len()];
        let amount = amount(history, op);
        self.additions.push(op);
        self.sums
            .push([negative + amount.min(0), positive + amount.max(0)]);
    }

    /// The sums of the negative and of the positive amounts that were invoked up to `end`.
    fn invoked_until(&self, history: &CompactHistory, end: Position) -> [i128; 2] {
        let is_invoked = |op: &u32| row(history, *op).called <= end;
        self.sums[self.additions.partition_point(is_invoked)]
    }
}

/// An answer, and the least and the greatest sum of the additions that it can have seen.
#[derive(Clone, Copy)]
struct CounterObservation {
    op: u32,
    value: i128,
    least: i128,
    most: i128,
}

/// The answers of all reads, and of the additions that return a value, each with the least and the
/// greatest value that it can have seen. The least has only the negative additions that were
/// invoked before the answer returned, and the greatest only the positive ones.
fn observations_with_bounds(
    key_history: &KeyHistory<'_>,
    initial: i128,
) -> Vec<CounterObservation> {
    let history = key_history.history;

    // Sum up the additions, and also each client's own if positions do not show their order.
    let mut all_sums = RunningSums::new();
    let mut client_sums = FxHashMap::default();
    for &op in &key_history.updates {
        all_sums.push(history, op);
        if !history.links().is_empty() {
            let sums = client_sums.entry(history.client(op));
            sums.or_insert_with(RunningSums::new).push(history, op);
        }
    }

    let mut observations = Vec::new();
    for &op in key_history.reads.iter().chain(&key_history.updates) {
        let answered = row(history, op);
        let Some(value) = history.values().integer(answered.answer) else {
            continue;
        };
        let [mut negative, mut positive] = all_sums.invoked_until(history, answered.returned);

        // With equal times, the client's own later additions only seem to overlap this call.
        if let Some(client_sums) = client_sums.get(&history.client(op)) {
            let [negative_at_call, positive_at_call] =
                client_sums.invoked_until(history, answered.called);
            let [negative_at_return, positive_at_return] =
                client_sums.invoked_until(history, answered.returned);
            negative -= negative_at_return - negative_at_call;
            positive -= positive_at_return - positive_at_call;
        }

        observations.push(CounterObservation {
            op,
            value: value.into(),
            least: initial + negative,
            most: initial + positive,
        });
    }
    observations
}

/// Checks one counter for eventual consistency, and reports the first rule that it breaks to
/// `inspection`. Fails only if the initial value is no integer.
pub(super) fn inspect(
    key_history: &KeyHistory<'_>,
    inspection: &mut Inspection<'_>,
) -> Result<(), String> {
    let history = key_history.history;
    let initial = match inspection.circumstances.initial {
        None | Some(Value::Null) => 0,
        Some(initial) => i128::from(integer(initial)?),
    };
    let added: i128 = key_history
        .acknowledged()
        .map(|op| amount(history, op))
        .sum();
    let unknown: Vec<i128> = key_history
        .unknown()
        .map(|op| amount(history, op))
        .collect();
    let possible_final_values = CounterEnds::compute(initial + added, &unknown);
    let finals = &key_history.finals;

    // If even the first answer is out of reach, the counter may have had another initial value.
    let observations = observations_with_bounds(key_history, initial);
    let is_impossible = |observation: &&CounterObservation| {
        !(observation.least..=observation.most).contains(&observation.value)
    };
    let is_first_answer_impossible = observations.first().as_ref().is_some_and(is_impossible);

    // Each final read must be the sum of the acknowledged additions and of some unknown ones.
    if let Some(&read) = finals
        .iter()
        .find(|&&op| !possible_final_values.allow(value_read(history, op)))
    {
        let category = if value_read(history, read) < possible_final_values.least {
            LOST
        } else {
            NEVER_SENT
        };
        inspection.census.count(category, &|| key(history, read));
        let rank = CounterRule::FinalSum as u8;
        let is_reported = inspection.accuse(rank, &|| {
            wrong_sum(key_history, read, &possible_final_values)
        });
        if is_reported {
            inspection.census.may_have_started_filled = is_first_answer_impossible;
        }
        return Ok(());
    }

    // Each answer must be within reach of the additions that were invoked before it returned.
    if let Some(&observation) = observations.iter().find(is_impossible) {
        inspection
            .census
            .count(NEVER_SENT, &|| key(history, observation.op));
        let rank = CounterRule::WithinReach as u8;
        let is_reported = inspection.accuse(rank, &|| out_of_reach(key_history, observation));
        if is_reported {
            inspection.census.may_have_started_filled = is_first_answer_impossible;
        }
        return Ok(());
    }

    check_final_reads_agree(key_history, &observations, initial + added, inspection);
    Ok(())
}

/// Checks that the final reads of a counter differ only by additions of unknown outcome that may
/// have taken effect while those reads were under way.
fn check_final_reads_agree(
    key_history: &KeyHistory<'_>,
    observations: &[CounterObservation],
    acknowledged_sum: i128,
    inspection: &mut Inspection<'_>,
) {
    let history = key_history.history;
    let finals = &key_history.finals;
    let all_agree = finals
        .iter()
        .all(|&op| value_read(history, op) == value_read(history, finals[0]));
    if all_agree {
        return;
    }

    let seen_earlier = additions_seen_before_quiet_time(key_history, observations);
    let example = || key(history, finals[0]);
    if seen_earlier.is_empty() || may_differ(key_history, acknowledged_sum, &seen_earlier) {
        inspection.census.count(EXCUSED, &example);
    } else {
        inspection.census.count(DIVERGED, &example);
        inspection.accuse(CounterRule::Agreement as u8, &|| {
            diverged(key_history, &seen_earlier)
        });
    }
}

/// An addition of unknown outcome, and an answer that would be out of reach without it.
struct SeenAddition {
    addition: u32,
    answer: u32,
}

/// The additions of unknown outcome that an answer before the quiet time proves, in call order.
fn additions_seen_before_quiet_time(
    key_history: &KeyHistory<'_>,
    observations: &[CounterObservation],
) -> Vec<SeenAddition> {
    let history = key_history.history;
    let mut early = observations.to_vec();
    early.retain(|observation| {
        row(history, observation.op).returned < key_history.stretch.quiet_start
    });
    early.order_by(|observation| row(history, observation.op).returned);
    // Among the answers that returned after an addition's call, the one closest to its lower bound
    // and the one closest to its upper bound, each with that distance.
    let mut nearest = [(i128::MAX, 0); 2];
    let mut proofs = Vec::new();
    for op in Vec::from_iter(key_history.unknown()).into_iter().rev() {
        let called = row(history, op).called;
        while let Some(observation) =
            early.pop_if(|observation| row(history, observation.op).returned >= called)
        {
            nearest[0] = nearest[0].min((observation.value - observation.least, observation.op));
            nearest[1] = nearest[1].min((observation.most - observation.value, observation.op));
        }
        let amount = amount(history, op);
        let (room, answer) = nearest[usize::from(amount > 0)];
        if room < amount.abs() && !history.precedes(answer, op) {
            proofs.push(SeenAddition {
                addition: op,
                answer,
            });
        }
    }
    proofs.reverse();
    proofs
}

/// Whether the final reads can share one sum of the additions that were seen in time, and differ
/// only in the other additions of unknown outcome.
fn may_differ(
    key_history: &KeyHistory<'_>,
    acknowledged_sum: i128,
    proofs: &[SeenAddition],
) -> bool {
    let history = key_history.history;
    let sums_of = |was_seen: bool, acknowledged_sum: i128| {
        let fits = |op: &u32| {
            proofs
                .binary_search_by_key(op, |proof| proof.addition)
                .is_ok()
                == was_seen
        };
        let amounts = key_history
            .unknown()
            .filter(fits)
            .map(|op| amount(history, op));
        CounterEnds::compute(acknowledged_sum, &Vec::from_iter(amounts))
    };
    let timely = sums_of(true, acknowledged_sum);
    let late = sums_of(false, 0);
    let values = Vec::from_iter(key_history.finals.iter().map(|&op| value_read(history, op)));
    let least = values.iter().map(|value| value - late.most);
    let most = values.iter().map(|value| value - late.least);
    let least = least.fold(timely.least, i128::max);
    let most = most.fold(timely.most, i128::min);
    let is_shared =
        |sum: i128| timely.allow(sum) && values.iter().all(|value| late.allow(value - sum));
    most - least > SUMS_MAX || (least..=most).any(is_shared)
}

/// An excerpt of `additions` and `others`. If the sum of the additions fits an `i64`, they are
/// merged into `additions[kept]`.
fn joined(history: &CompactHistory, additions: &[u32], kept: usize, others: &[u32]) -> Excerpt {
    let sum: i128 = additions.iter().map(|&op| amount(history, op)).sum();
    let sum = match i64::try_from(sum) {
        Ok(sum) if additions.len() > 1 => sum,
        _ => return Excerpt::of(history, "counter", &[additions, others].concat()),
    };
    let mut excerpt = Excerpt::of(history, "counter", &[&[additions[kept]], others].concat());
    excerpt.kept(additions[kept]).input.value = Some(Value::Int(sum));
    excerpt.answer_without_result(additions[kept]);
    excerpt.note(additions[kept], JOINED);
    excerpt
}

fn out_of_reach(key_history: &KeyHistory<'_>, observation: CounterObservation) -> Counterexample {
    let history = key_history.history;
    let op = observation.op;
    let is_above = observation.value > observation.most;
    let helps = |other: &u32| *other != op && (amount(history, *other) > 0) == is_above;
    let additions = Vec::from_iter(in_time_for(history, op, &key_history.updates).filter(helps));
    let excerpt = joined(history, &additions, 0, &[op]);
    let (bound, sum) = if is_above {
        ("most", observation.most)
    } else {
        ("least", observation.least)
    };
    let process = excerpt.process(op);
    let counter = excerpt.object(op);
    let when = excerpt.call_time_text(op);
    excerpt.into_counterexample(format!(
        "{process} found {counter} at {} at {when}, but the additions that had been invoked by \
         then make it at {bound} {sum}",
        observation.value
    ))
}

/// The counterexample for final reads that disagree. It keeps every addition, since the answers
/// before the quiet time are sums of different ones.
fn diverged(key_history: &KeyHistory<'_>, proofs: &[SeenAddition]) -> Counterexample {
    let history = key_history.history;
    let mut finals = key_history.finals.clone();
    finals.order_by_key(|&op| value_read(history, op));
    finals.dedup_by_key(|op| value_read(history, *op));
    let answers = Vec::from_iter(proofs.iter().map(|proof| proof.answer));
    let shown = [&key_history.updates[..], &answers, &finals].concat();
    let excerpt = Excerpt::of(history, "counter", &shown);
    let [low, high, early] = [finals[0], finals[finals.len() - 1], answers[0]].map(|op| {
        let process = excerpt.process(op);
        let when = excerpt.call_time_text(op);
        format!("{process} found {} at {when}", value_read(history, op))
    });
    let counter = excerpt.object(finals[0]);
    excerpt.into_counterexample(format!(
        "the final reads of {counter} disagree: {low}, and {high}. An addition of unknown outcome \
         would explain that, but it had taken effect when {early}, before the quiet time"
    ))
}

fn wrong_sum(key_history: &KeyHistory<'_>, read: u32, ends: &CounterEnds) -> Counterexample {
    let additions = Vec::from_iter(key_history.acknowledged());
    let others = Vec::from_iter(key_history.unknown().chain([read]));
    let last = additions.len().saturating_sub(1);
    let excerpt = joined(key_history.history, &additions, last, &others);
    let value = value_read(key_history.history, read);
    let CounterEnds { least, most, .. } = ends;
    let unknown = match key_history.unknown().count() {
        0 => String::new(),
        _ if (least..=most).contains(&&value) => {
            ", and no choice of the additions of unknown outcome makes up the difference".to_owned()
        }
        _ => format!(", and those of unknown outcome allow only {least} to {most}"),
    };
    let headline = format!(
        "{}'s final read of {} returned {value} at {}, but the acknowledged additions make it \
         {}{unknown}",
        excerpt.process(read),
        excerpt.object(read),
        excerpt.call_time_text(read),
        ends.acknowledged_sum
    );
    excerpt.into_counterexample(headline)
}
