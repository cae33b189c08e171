//! A counter ends at the sum of its acknowledged additions and of some that have no outcome.

use rustc_hash::FxHashMap;
use testimony_history::{CompactHistory, Position, Value};

use super::KeyHistory;
use crate::promises::one_pass::census::{DIVERGED, EXCUSED, LOST, NEVER_SENT};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{Inspection, key, row};
use crate::promises::one_pass::order::in_time_for;
use crate::shrink::reductions::JOINED;
use crate::sorting::Sorting;
use crate::spec::values::integer;
use crate::spec::verdict::Counterexample;

/// The most work for listing the sums of one key's unknown additions, for each of them. Beyond it,
/// every number between the least sum and the greatest passes.
const SUMS_MAX: i128 = 4_096;

/// The values that a counter may end at.
struct CounterEnds {
    /// With no addition of unknown outcome.
    sure: i128,
    least: i128,
    most: i128,
    /// For each number from `least` on, whether it is a sum; empty if that is not known.
    is_sum: Vec<bool>,
}

fn amount(history: &CompactHistory, op: u32) -> i128 {
    let amount = history.values().integer(row(history, op).argument);
    amount.unwrap_or(0).into()
}

fn seen(history: &CompactHistory, read: u32) -> i128 {
    let seen = history.values().integer(row(history, read).answer);
    seen.unwrap_or(0).into()
}

impl CounterEnds {
    fn of(sure: i128, unknown: &[i128]) -> Self {
        let least = sure + unknown.iter().filter(|it| **it < 0).sum::<i128>();
        let most = sure + unknown.iter().filter(|it| **it > 0).sum::<i128>();
        let mut is_sum = Vec::new();
        if most - least <= SUMS_MAX {
            // From the least sum on, leaving a negative addition out is like making a positive one.
            is_sum.push(true);
            for step in unknown.iter().flat_map(|it| usize::try_from(it.abs())) {
                is_sum.resize(is_sum.len() + step, false);
                for at in (step..is_sum.len()).rev() {
                    is_sum[at] |= is_sum[at - step];
                }
            }
        }
        CounterEnds {
            sure,
            least,
            most,
            is_sum,
        }
    }

    fn allow(&self, value: i128) -> bool {
        let is_sum = |at: usize| self.is_sum.get(at).is_none_or(|it| *it);
        value <= self.most
            && value >= self.least
            && usize::try_from(value - self.least).map_or(true, is_sum)
    }
}

/// The sums of the negative and of the positive amounts among the first so many of some additions.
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
        let ([down, up], amount) = (self.sums[self.additions.len()], amount(history, op));
        self.additions.push(op);
        self.sums.push([down + amount.min(0), up + amount.max(0)]);
    }

    /// Of the additions that were invoked up to this position.
    fn until(&self, history: &CompactHistory, end: Position) -> [i128; 2] {
        let is_invoked = |op: &u32| row(history, *op).called <= end;
        self.sums[self.additions.partition_point(is_invoked)]
    }
}

/// An answer, and the least and the greatest sum of the additions that it can have seen.
#[derive(Clone, Copy)]
struct CounterSight {
    op: u32,
    value: i128,
    least: i128,
    most: i128,
}

/// The sights of all reads, and of the additions that tell a value.
fn sights(it: &KeyHistory<'_>, initial: i128) -> Vec<CounterSight> {
    let history = it.history;
    let (mut all, mut own) = (RunningSums::new(), FxHashMap::default());
    for &op in &it.updates {
        all.push(history, op);
        if !history.links().is_empty() {
            let sums = own.entry(history.client(op));
            sums.or_insert_with(RunningSums::new).push(history, op);
        }
    }
    let sight = |&op: &u32| {
        let answered = row(history, op);
        let value = history.values().integer(answered.answer)?.into();
        let [least, most] = [0, 1].map(|side| {
            let later = own.get(&history.client(op)).map_or(0, |own| {
                own.until(history, answered.returned)[side]
                    - own.until(history, answered.called)[side]
            });
            initial + all.until(history, answered.returned)[side] - later
        });
        Some(CounterSight {
            op,
            value,
            least,
            most,
        })
    };
    let answers = it.reads.iter().chain(&it.updates);
    answers.filter_map(sight).collect()
}

pub(super) fn inspect(it: &KeyHistory<'_>, inspection: &mut Inspection<'_>) -> Result<(), String> {
    let history = it.history;
    let initial = inspection
        .circumstances
        .initial
        .filter(|it| **it != Value::Null);
    let initial = i128::from(initial.map_or(Ok(0), integer)?);
    let added: i128 = it.acknowledged().map(|op| amount(history, op)).sum();
    let unknown: Vec<i128> = it.unknown().map(|op| amount(history, op)).collect();
    let (ends, finals) = (CounterEnds::of(initial + added, &unknown), &it.finals);
    let sights = sights(it, initial);
    let is_impossible = |it: &&CounterSight| !(it.least..=it.most).contains(&it.value);
    let starts_elsewhere = sights.first().as_ref().is_some_and(is_impossible);
    let differs = |op: &u32| seen(history, *op) != seen(history, finals[0]);
    if let Some(&read) = finals.iter().find(|&&op| !ends.allow(seen(history, op))) {
        let name = match seen(history, read) < ends.least {
            true => LOST,
            false => NEVER_SENT,
        };
        inspection.census.count(name, &|| key(history, read));
        if inspection.accuse(0, &|| wrong_sum(it, read, &ends)) {
            inspection.census.may_have_started_filled = starts_elsewhere;
        }
    } else if let Some(&sight) = sights.iter().find(is_impossible) {
        inspection
            .census
            .count(NEVER_SENT, &|| key(history, sight.op));
        if inspection.accuse(1, &|| out_of_reach(it, sight)) {
            inspection.census.may_have_started_filled = starts_elsewhere;
        }
    } else if finals.iter().any(differs) {
        let proofs = seen_in_time(it, &sights);
        let is_late = proofs.is_empty() || may_differ(it, ends.sure, &proofs);
        let name = if is_late { EXCUSED } else { DIVERGED };
        inspection.census.count(name, &|| key(history, finals[0]));
        if !is_late {
            inspection.accuse(2, &|| diverged(it, &proofs));
        }
    }
    Ok(())
}

/// Each addition of unknown outcome without which an answer before the quiet time would be out of
/// reach, and that answer.
fn seen_in_time(it: &KeyHistory<'_>, sights: &[CounterSight]) -> Vec<(u32, u32)> {
    let history = it.history;
    let mut early = sights.to_vec();
    early.retain(|sight| row(history, sight.op).returned < it.stretch.calm);
    early.order_by(|sight| row(history, sight.op).returned);
    // Of the answers that returned after a call: the nearest to its least sum, and to its greatest.
    let (mut nearest, mut proofs) = ([(i128::MAX, 0); 2], Vec::new());
    for op in Vec::from_iter(it.unknown()).into_iter().rev() {
        let called = row(history, op).called;
        while let Some(sight) = early.pop_if(|it| row(history, it.op).returned >= called) {
            nearest[0] = nearest[0].min((sight.value - sight.least, sight.op));
            nearest[1] = nearest[1].min((sight.most - sight.value, sight.op));
        }
        let amount = amount(history, op);
        let (room, answer) = nearest[usize::from(amount > 0)];
        proofs
            .extend((room < amount.abs() && !history.precedes(answer, op)).then_some((op, answer)));
    }
    proofs.reverse();
    proofs
}

/// Whether the final reads can share one sum of the additions that were seen in time, and differ
/// only in the other additions of unknown outcome.
fn may_differ(it: &KeyHistory<'_>, sure: i128, proofs: &[(u32, u32)]) -> bool {
    let history = it.history;
    let [timely, late] = [(true, sure), (false, 0)].map(|(was_seen, sure)| {
        let fits = |op: &u32| proofs.binary_search_by_key(op, |it| it.0).is_ok() == was_seen;
        let amounts = it.unknown().filter(fits).map(|op| amount(history, op));
        CounterEnds::of(sure, &Vec::from_iter(amounts))
    });
    let values = Vec::from_iter(it.finals.iter().map(|&op| seen(history, op)));
    let least = values.iter().map(|it| it - late.most);
    let most = values.iter().map(|it| it - late.least);
    let (least, most) = (
        least.fold(timely.least, i128::max),
        most.fold(timely.most, i128::min),
    );
    let is_shared = |sum: i128| timely.allow(sum) && values.iter().all(|it| late.allow(it - sum));
    most - least > SUMS_MAX || (least..=most).any(is_shared)
}

/// Some additions as one, if their sum fits, beside other operations.
fn joined(history: &CompactHistory, additions: &[u32], kept: usize, others: &[u32]) -> Excerpt {
    let sum: i128 = additions.iter().map(|&op| amount(history, op)).sum();
    let Some(sum) = i64::try_from(sum).ok().filter(|_| additions.len() > 1) else {
        return Excerpt::of(history, "counter", &[additions, others].concat());
    };
    let mut excerpt = Excerpt::of(history, "counter", &[&[additions[kept]], others].concat());
    excerpt.kept(additions[kept]).input.value = Some(Value::Int(sum));
    excerpt.answer_without_result(additions[kept]);
    excerpt.note(additions[kept], JOINED);
    excerpt
}

fn out_of_reach(it: &KeyHistory<'_>, sight: CounterSight) -> Counterexample {
    let (history, op, is_above) = (it.history, sight.op, sight.value > sight.most);
    let helps = |other: &u32| *other != op && (amount(history, *other) > 0) == is_above;
    let additions = Vec::from_iter(in_time_for(history, op, &it.updates).filter(helps));
    let excerpt = joined(history, &additions, 0, &[op]);
    let (bound, sum) = match is_above {
        true => ("most", sight.most),
        false => ("least", sight.least),
    };
    let (process, counter, when) = (excerpt.process(op), excerpt.it(op), excerpt.began(op));
    excerpt.told(format!(
        "{process} found {counter} at {} at {when}, but the additions that had been invoked by \
         then make it at {bound} {sum}",
        sight.value
    ))
}

/// Every addition stays, since the answers before the quiet time are sums of different ones.
fn diverged(it: &KeyHistory<'_>, proofs: &[(u32, u32)]) -> Counterexample {
    let (history, mut finals) = (it.history, it.finals.clone());
    finals.order_by_key(|&op| seen(history, op));
    finals.dedup_by_key(|op| seen(history, *op));
    let answers = Vec::from_iter(proofs.iter().map(|it| it.1));
    let shown = [&it.updates[..], &answers, &finals].concat();
    let excerpt = Excerpt::of(history, "counter", &shown);
    let [low, high, early] = [finals[0], finals[finals.len() - 1], answers[0]].map(|op| {
        let (process, when) = (excerpt.process(op), excerpt.began(op));
        format!("{process} found {} at {when}", seen(history, op))
    });
    let counter = excerpt.it(finals[0]);
    excerpt.told(format!(
        "the final reads of {counter} disagree: {low}, and {high}. An addition of unknown outcome \
         would explain that, but it had taken effect when {early}, before the quiet time"
    ))
}

fn wrong_sum(it: &KeyHistory<'_>, read: u32, ends: &CounterEnds) -> Counterexample {
    let additions = Vec::from_iter(it.acknowledged());
    let others = Vec::from_iter(it.unknown().chain([read]));
    let last = additions.len().saturating_sub(1);
    let excerpt = joined(it.history, &additions, last, &others);
    let (value, CounterEnds { least, most, .. }) = (seen(it.history, read), ends);
    let unknown = match it.unknown().count() {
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
        excerpt.it(read),
        excerpt.began(read),
        ends.sure
    );
    excerpt.told(headline)
}
