//! A counter ends at the sum of its acknowledged additions and of some that have no outcome.

use testimony_history::{CompactHistory, Value};

use super::KeyHistory;
use crate::promises::one_pass::census::{EXCUSED, LOST, NEVER_SENT};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{Inspection, key, row};
use crate::shrink::reductions::JOINED;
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

pub(super) fn inspect(it: &KeyHistory<'_>, inspection: &mut Inspection<'_>) -> Result<(), String> {
    let history = it.history;
    let initial = inspection
        .circumstances
        .initial
        .filter(|it| **it != Value::Null);
    let initial = i128::from(initial.map_or(Ok(0), integer)?);
    let added: i128 = it.acknowledged().map(|op| amount(history, op)).sum();
    let unknown: Vec<i128> = it.unknown().map(|op| amount(history, op)).collect();
    let ends = CounterEnds::of(initial + added, &unknown);
    let finals = it.final_reads();
    if let Some(&read) = finals.iter().find(|&&op| !ends.allow(seen(history, op))) {
        let name = match seen(history, read) < ends.least {
            true => LOST,
            false => NEVER_SENT,
        };
        inspection.census.count(name, &|| key(history, read));
        if inspection.accuse(0, &|| wrong_sum(it, read, added, &ends)) {
            inspection.census.may_have_started_filled = starts_elsewhere(it, initial);
        }
    } else if finals
        .iter()
        .any(|&op| seen(history, op) != seen(history, finals[0]))
    {
        inspection
            .census
            .count(EXCUSED, &|| key(history, finals[0]));
    }
    Ok(())
}

/// Whether no additions that had been invoked can have led to the first read.
fn starts_elsewhere(it: &KeyHistory<'_>, initial: i128) -> bool {
    let (history, first) = (it.history, it.reads[0]);
    let updates = it.acknowledged().chain(it.unknown());
    let invoked = updates.filter(|&op| row(history, op).called <= row(history, first).returned);
    let amounts: Vec<i128> = invoked.map(|op| amount(history, op)).collect();
    let ends = CounterEnds::of(initial, &amounts);
    !(ends.least..=ends.most).contains(&seen(history, first))
}

fn wrong_sum(it: &KeyHistory<'_>, read: u32, added: i128, ends: &CounterEnds) -> Counterexample {
    let count = it.acknowledged().count();
    let joined = i64::try_from(added).ok().filter(|_| count > 1);
    let left_out = joined.map_or(0, |_| count - 1);
    let mut shown: Vec<u32> = it.acknowledged().skip(left_out).collect();
    let last = shown.last().copied();
    shown.extend(it.unknown().chain([read]));
    let mut excerpt = Excerpt::of(it.history, "counter", &shown);
    if let Some((last, sum)) = last.zip(joined) {
        excerpt.kept(last).input.value = Some(Value::Int(sum));
        excerpt.note(last, JOINED);
    }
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
