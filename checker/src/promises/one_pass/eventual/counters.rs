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

impl CounterObservation {
    /// Whether the additions cannot have brought the counter to the observed value.
    fn is_out_of_bounds(&self) -> bool {
        !(self.least..=self.most).contains(&self.value)
    }
}

/// Lists each counter value that an operation returned, with the bounds within which it must lie.
fn observations_with_bounds(
    key_history: &KeyHistory<'_>,
    initial: i128,
) -> Vec<CounterObservation> {
    let history = key_history.history;
    let sums = AdditionSums::of(key_history);

    let mut observations = Vec::new();
    for &op in key_history.reads.iter().chain(&key_history.updates) {
        let Some(value) = history.values().integer(row(history, op).answer) else {
            continue;
        };
        // At the extremes, the operation saw only the negative additions, or only the positive.
        let [negative, positive] = sums.possibly_seen_by(history, op);
        observations.push(CounterObservation {
            op,
            value: value.into(),
            least: initial + negative,
            most: initial + positive,
        });
    }
    observations
}

/// The prefix sums of the additions to one counter.
struct AdditionSums {
    all: RunningSums,
    /// Each client's own additions. It is empty if positions alone show their order.
    by_client: FxHashMap<u64, RunningSums>,
}

impl AdditionSums {
    /// Sums up the additions in call order.
    fn of(key_history: &KeyHistory<'_>) -> Self {
        let history = key_history.history;
        let mut all = RunningSums::new();
        let mut by_client = FxHashMap::default();
        for &op in &key_history.updates {
            all.push(history, op);
            if !history.links().is_empty() {
                let sums = by_client.entry(history.client(op));
                sums.or_insert_with(RunningSums::new).push(history, op);
            }
        }
        AdditionSums { all, by_client }
    }

    /// The sums of the negative and of the positive additions invoked before `op` returned.
    fn possibly_seen_by(&self, history: &CompactHistory, op: u32) -> [i128; 2] {
        let observer = row(history, op);
        let [mut negative, mut positive] = self.all.invoked_until(history, observer.returned);

        // With equal times, the client's own later additions only seem to overlap this call.
        if let Some(own) = self.by_client.get(&history.client(op)) {
            let [negative_at_call, positive_at_call] = own.invoked_until(history, observer.called);
            let [negative_at_return, positive_at_return] =
                own.invoked_until(history, observer.returned);
            negative -= negative_at_return - negative_at_call;
            positive -= positive_at_return - positive_at_call;
        }
        [negative, positive]
    }
}

/// Checks one counter for eventual consistency, and reports the first rule that it breaks to
/// `inspection`. Fails only if the initial value is no integer.
pub(super) fn inspect(
    key_history: &KeyHistory<'_>,
    inspection: &mut Inspection<'_>,
) -> Result<(), String> {
    let initial = match inspection.circumstances.initial {
        None | Some(Value::Null) => 0,
        Some(initial) => i128::from(integer(initial)?),
    };
    let expected = possible_final_values(key_history, initial);
    let observations = observations_with_bounds(key_history, initial);

    let is_reported = if let Some(read) = find_wrong_final_read(key_history, &expected) {
        report_wrong_final_read(key_history, read, &expected, inspection)
    } else if let Some(&observation) = observations.iter().find(|seen| seen.is_out_of_bounds()) {
        report_out_of_bounds(key_history, observation, inspection)
    } else {
        let acknowledged_sum = expected.acknowledged_sum;
        check_final_reads_agree(key_history, &observations, acknowledged_sum, inspection);
        return Ok(());
    };

    // If even the first answer is out of bounds, the counter may have had another initial value.
    if is_reported {
        inspection.census.may_have_started_filled = observations
            .first()
            .is_some_and(CounterObservation::is_out_of_bounds);
    }
    Ok(())
}

/// Computes the sums of `initial`, all acknowledged additions and any of those of unknown outcome.
fn possible_final_values(key_history: &KeyHistory<'_>, initial: i128) -> CounterEnds {
    let amount_of = |op: u32| amount(key_history.history, op);
    let acknowledged: i128 = key_history.acknowledged().map(amount_of).sum();
    let unknown: Vec<i128> = key_history.unknown().map(amount_of).collect();
    CounterEnds::compute(initial + acknowledged, &unknown)
}

/// Finds the first final read that returned none of the `expected` values.
fn find_wrong_final_read(key_history: &KeyHistory<'_>, expected: &CounterEnds) -> Option<u32> {
    key_history
        .finals
        .iter()
        .copied()
        .find(|&read| !expected.allow(value_read(key_history.history, read)))
}

/// Counts a final read of an impossible sum. Returns whether it became the reported violation.
fn report_wrong_final_read(
    key_history: &KeyHistory<'_>,
    read: u32,
    expected: &CounterEnds,
    inspection: &mut Inspection<'_>,
) -> bool {
    let history = key_history.history;
    let category = if value_read(history, read) < expected.least {
        LOST
    } else {
        NEVER_SENT
    };
    inspection.census.count(category, &|| key(history, read));
    let rank = CounterRule::FinalSum as u8;
    inspection.accuse(rank, &|| wrong_sum(key_history, read, expected))
}

/// Counts an answer that is out of bounds. Returns whether it became the reported violation.
fn report_out_of_bounds(
    key_history: &KeyHistory<'_>,
    observation: CounterObservation,
    inspection: &mut Inspection<'_>,
) -> bool {
    inspection
        .census
        .count(NEVER_SENT, &|| key(key_history.history, observation.op));
    let rank = CounterRule::WithinReach as u8;
    inspection.accuse(rank, &|| out_of_reach(key_history, observation))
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

/// Lists, in call order, the additions of unknown outcome that took effect before the pause ahead
/// of the final reads. The proof of each is an answer that would be impossible without it.
fn additions_seen_before_quiet_time(
    key_history: &KeyHistory<'_>,
    observations: &[CounterObservation],
) -> Vec<SeenAddition> {
    let history = key_history.history;
    let returned = |observation: &CounterObservation| row(history, observation.op).returned;
    let mut early = observations.to_vec();
    early.retain(|observation| returned(observation) < key_history.stretch.quiet_start);
    early.order_by(returned);

    // Go backwards in time, because only the answers after an addition's call can have seen it.
    let mut later_answers = TightestAnswers::default();
    let mut proofs = Vec::new();
    for addition in Vec::from_iter(key_history.unknown()).into_iter().rev() {
        let called = row(history, addition).called;
        while let Some(observation) = early.pop_if(|last| returned(last) >= called) {
            later_answers.include(observation);
        }
        if let Some(answer) = later_answers.impossible_without(amount(history, addition))
            && !history.precedes(answer, addition)
        {
            proofs.push(SeenAddition { addition, answer });
        }
    }
    proofs.reverse();
    proofs
}

/// How far the answer of `op` is from one of its bounds. Smaller distances sort first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct BoundMargin {
    distance: i128,
    op: u32,
}

/// Of some answers, the one closest to its lower bound and the one closest to its upper bound.
#[derive(Default)]
struct TightestAnswers {
    lower: Option<BoundMargin>,
    upper: Option<BoundMargin>,
}

impl TightestAnswers {
    /// Takes one more answer into account.
    fn include(&mut self, observation: CounterObservation) {
        let margin = |distance| BoundMargin {
            distance,
            op: observation.op,
        };
        let lower = margin(observation.value - observation.least);
        let upper = margin(observation.most - observation.value);
        self.lower = Some(self.lower.unwrap_or(lower).min(lower));
        self.upper = Some(self.upper.unwrap_or(upper).min(upper));
    }

    /// Finds an operation whose answer would be out of bounds without an addition of `amount`.
    fn impossible_without(&self, amount: i128) -> Option<u32> {
        let margin = if amount > 0 { self.upper? } else { self.lower? };
        (margin.distance < amount.abs()).then_some(margin.op)
    }
}

/// Whether additions that took effect late can explain why the final reads differ. Those in
/// `proofs` were seen early, so all final reads must agree on them.
fn may_differ(
    key_history: &KeyHistory<'_>,
    acknowledged_sum: i128,
    proofs: &[SeenAddition],
) -> bool {
    let history = key_history.history;
    let mut early_amounts = Vec::new();
    let mut late_amounts = Vec::new();
    for op in key_history.unknown() {
        match proofs.binary_search_by_key(&op, |proof| proof.addition) {
            Ok(_) => early_amounts.push(amount(history, op)),
            Err(_) => late_amounts.push(amount(history, op)),
        }
    }

    let early_sums = CounterEnds::compute(acknowledged_sum, &early_amounts);
    let late_sums = CounterEnds::compute(0, &late_amounts);
    let values = Vec::from_iter(key_history.finals.iter().map(|&op| value_read(history, op)));
    may_share_a_base(&values, &early_sums, &late_sums)
}

/// Whether each of the `values` can be the same one of `bases` plus any one of `extras`. If there
/// are too many bases to try, the answer is yes.
fn may_share_a_base(values: &[i128], bases: &CounterEnds, extras: &CounterEnds) -> bool {
    let mut least = bases.least;
    let mut most = bases.most;
    for value in values {
        least = least.max(value - extras.most);
        most = most.min(value - extras.least);
    }
    let fits_all =
        |base: i128| bases.allow(base) && values.iter().all(|value| extras.allow(value - base));
    most - least > SUMS_MAX || (least..=most).any(fits_all)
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
