//! Draws a schedule: kinds by weight, where an impossible kind has weight 0.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{NemesisParams, power};
use crate::chance::Chance;
use crate::cluster::node::NodeName;
use crate::fault::draw::{FaultDraw, Recipe};
use crate::fault::{FaultKind, Lane, PlannedInjection};
use crate::units::span::SpanRange;

/// The most faults in a drawn plan. The longest run, a week, has about half as many at the usual
/// durations and gaps.
pub(crate) const INJECTIONS_MAX: usize = 1_000_000;
/// The pause between two faults that must not overlap, so that a late heal does not delay the
/// second. Less if the gaps asked for may be shorter.
const REST_MAX: Duration = Duration::from_millis(200);
/// The shortest time between the beginnings of two faults.
const STEP_MIN: Duration = Duration::from_millis(10);
/// The factor that scales a kind's weight, so that it can be divided a few times.
const WEIGHT_SCALE: u64 = 60;
/// This percentage at the end of the time of faults, at most [`TAIL_MAX`], has no fault.
const TAIL_PERCENT: u32 = 10;
const TAIL_MAX: Duration = Duration::from_millis(500);
/// The least number of fault kinds that swarm testing leaves enabled.
const SWARM_MIN: usize = 3;
/// The chance, in percent, that swarm testing switches a kind of fault off.
const SWARM_OFF: u32 = 35;

/// The schedule of a run of `nodes` nodes and `time` under faults. Sorted by their beginning,
/// numbered from 1, all over before the end; two that fight are never in effect together. Empty if
/// no kind has a weight, or none fits. The same arguments always give the same schedule.
pub fn schedule(
    seed: u64,
    params: &NemesisParams,
    nodes: u32,
    time: Duration,
) -> Vec<PlannedInjection> {
    schedule_up_to(usize::MAX, seed, params, nodes, &[], time).unwrap_or_default()
}

/// Like [`schedule`], but returns `None` as soon as more than `most` faults are drawn.
pub(crate) fn schedule_up_to(
    most: usize,
    seed: u64,
    params: &NemesisParams,
    nodes: u32,
    services: &[NodeName],
    time: Duration,
) -> Option<Vec<PlannedInjection>> {
    let mut drawing = Drawing::new(seed, params, nodes, services, time);
    let mut at = whole_millis(drawing.chance.span(params.gap).min(time / 4));
    while drawing.drawn.len() <= most {
        match drawing.kind(at) {
            Some(kind) => {
                let over = drawing.episode(kind, at);
                at = drawing.next(at, over);
            }
            None if at < drawing.all_free_at() => at = drawing.all_free_at(),
            None => return Some(power::with_write_back(seed, drawing.finish())),
        }
    }
    None
}

/// When the last fault of a run with this time of faults is over at the latest.
pub(crate) fn last_end(time: Duration) -> Duration {
    whole_millis(time - (time * TAIL_PERCENT / 100).min(TAIL_MAX))
}

struct Drawing<'a> {
    seed: u64,
    params: &'a NemesisParams,
    nodes: u32,
    services: &'a [NodeName],
    /// When the last fault is over.
    end: Duration,
    rest: Duration,
    chance: Chance,
    weights: Vec<(FaultKind, u32)>,
    /// For each class of faults that must not overlap, when its next fault may begin.
    lanes: BTreeMap<Lane, Duration>,
    /// How many injections of each kind were drawn.
    times: BTreeMap<FaultKind, u64>,
    drawn: Vec<PlannedInjection>,
}

impl<'a> Drawing<'a> {
    fn new(
        seed: u64,
        params: &'a NemesisParams,
        nodes: u32,
        services: &'a [NodeName],
        time: Duration,
    ) -> Self {
        Drawing {
            seed,
            params,
            nodes,
            services,
            end: last_end(time),
            rest: REST_MAX.min(params.gap.min),
            chance: Chance::new(seed, "nemesis"),
            weights: weights(seed, params, nodes),
            lanes: BTreeMap::new(),
            times: BTreeMap::new(),
            drawn: Vec::new(),
        }
    }

    /// A kind that can begin at `at`, if there is one.
    fn kind(&mut self, at: Duration) -> Option<FaultKind> {
        let room = self.end.checked_sub(at)?;
        let options: Vec<(FaultKind, u64)> = self
            .weights
            .iter()
            .map(|&(kind, weight)| (kind, self.weight(kind, weight, at, room)))
            .collect();
        self.chance.weighted(&options)
    }

    /// The weight of a kind at `at`: none if it is impossible; in a swarm less for each injection
    /// of it, so that one run sees many kinds.
    fn weight(&self, kind: FaultKind, weight: u32, at: Duration, room: Duration) -> u64 {
        let free = self.is_free(kind, at);
        // A permanent loss or an upgrade is drawn once at most. With a second node lost, a cluster
        // of three could not serve.
        let comes_once = kind.is_for_good() || kind == FaultKind::RollingUpgrade;
        let is_spent = comes_once && self.times.contains_key(&kind);
        if !free || is_spent || self.room_needed(kind) > room {
            return 0;
        }
        let times = if self.params.swarm {
            self.times.get(&kind).copied().unwrap_or(0)
        } else {
            0
        };
        (u64::from(weight) * WEIGHT_SCALE / (1 + times)).max(1)
    }

    /// The shortest time in which a kind can be drawn. A fault may be cut to a third of its usual
    /// shortest duration.
    fn room_needed(&self, kind: FaultKind) -> Duration {
        match kind.row().draw {
            Recipe::Series(room, _) => room,
            Recipe::One(_) if kind.row().lane == Lane::Instant => Duration::ZERO,
            Recipe::One(_) => self.span_of(kind).min / 3,
        }
    }

    fn span_of(&self, kind: FaultKind) -> SpanRange {
        let own = self.params.durations.get(&kind);
        own.copied().unwrap_or(self.params.duration)
    }

    fn is_free(&self, kind: FaultKind, at: Duration) -> bool {
        let free_at = self.lanes.get(&kind.row().lane);
        free_at.is_none_or(|free_at| *free_at <= at)
    }

    fn all_free_at(&self) -> Duration {
        self.lanes.values().max().copied().unwrap_or_default()
    }

    /// Draws the faults of a kind from `at` on, and says when they are over.
    fn episode(&mut self, kind: FaultKind, at: Duration) -> Duration {
        let mut draw = FaultDraw {
            seed: self.seed,
            nodes: self.nodes,
            span: self.span_of(kind),
            room: self.end - at,
            commands: &self.params.commands,
            services: self.services,
            chance: &mut self.chance,
        };
        let steps = draw.steps(kind.row().draw);
        let ends = steps.iter().map(|step| step.after + step.duration);
        let over = at + ends.max().unwrap_or_default();
        *self.times.entry(kind).or_default() += u64::try_from(steps.len()).unwrap_or(1);
        self.lanes.insert(kind.row().lane, over + self.rest);
        self.drawn
            .extend(steps.into_iter().map(|step| PlannedInjection {
                id: 0,
                at: at + step.after,
                duration: step.duration,
                kind,
                fault: step.fault,
            }));
        over
    }

    /// When the next fault begins: in the middle of this one, or when all are over and a gap has
    /// passed.
    fn next(&mut self, at: Duration, over: Duration) -> Duration {
        let has_free_lane = |&(kind, _): &(FaultKind, u32)| self.is_free(kind, at);
        if self.weights.iter().any(has_free_lane) && self.chance.percent(self.params.overlap) {
            let length = over.saturating_sub(at).max(REST_MAX);
            return at
                + whole_millis(length * u32_of(self.chance.between(10, 80)) / 100).max(STEP_MIN);
        }
        let free = self.all_free_at().saturating_sub(self.rest);
        free.max(at) + self.chance.span(self.params.gap).max(STEP_MIN)
    }

    fn finish(mut self) -> Vec<PlannedInjection> {
        self.drawn.sort_by_key(|injection| injection.at);
        (1..)
            .zip(&mut self.drawn)
            .for_each(|(id, injection)| injection.id = id);
        self.drawn
    }
}

/// Plans are read by people: nothing in a schedule is finer than a millisecond.
fn whole_millis(span: Duration) -> Duration {
    Duration::from_millis(u64::try_from(span.as_millis()).unwrap_or(u64::MAX))
}

fn u32_of(percent: u64) -> u32 {
    u32::try_from(percent).expect("a percentage")
}

/// The weights that are drawn from: impossible kinds have none, and a swarm switches some off and
/// varies the others. They have a stream of their own, so that a longer run has the same swarm.
fn weights(seed: u64, params: &NemesisParams, nodes: u32) -> Vec<(FaultKind, u32)> {
    let possible = |kind: FaultKind, weight| if kind.nodes_min() <= nodes { weight } else { 0 };
    let mut weights: Vec<(FaultKind, u32)> = params
        .weights
        .iter()
        .map(|(&kind, &weight)| (kind, possible(kind, weight)))
        .filter(|(_, weight)| *weight > 0)
        .collect();
    if params.swarm {
        swarm(&mut weights, &mut Chance::new(seed, "swarm"));
    }
    weights
}

/// Swarm testing: switches some kinds off, and multiplies each other weight by 1 to 4.
fn swarm(weights: &mut Vec<(FaultKind, u32)>, chance: &mut Chance) {
    let mut order: Vec<usize> = (0..weights.len()).collect();
    chance.shuffle(&mut order);
    let mut enabled = weights.len();
    for index in order {
        let (_, weight) = &mut weights[index];
        if enabled > SWARM_MIN && chance.percent(SWARM_OFF) {
            *weight = 0;
            enabled -= 1;
        }
        // Seeded runs depend on this draw, also for a kind that is switched off.
        *weight = weight.saturating_mul(u32_of(chance.between(1, 4)));
    }
    weights.retain(|(_, weight)| *weight > 0);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drawing_stops_at_the_limit_and_not_before() {
        let params = NemesisParams {
            duration: SpanRange::millis(2, 3),
            gap: SpanRange::millis(0, 0),
            ..NemesisParams::of([FaultKind::PauseOne])
        };
        let draw =
            |most, seconds| schedule_up_to(most, 4, &params, 3, &[], Duration::from_secs(seconds));
        let all = schedule(4, &params, 3, Duration::from_secs(2));
        assert_eq!(draw(all.len() - 1, 2), None);
        assert_eq!(draw(all.len(), u64::from(u32::MAX)), None);
        assert_eq!(draw(all.len(), 2), Some(all));
    }
}
