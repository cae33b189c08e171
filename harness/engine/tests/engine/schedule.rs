//! The invariants of every schedule, whatever its seed and parameters.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;
use testimony_engine::nemesis::schedule;
use testimony_engine::{Fault, FaultKind, NemesisParams, PlannedInjection, SpanRange};

use crate::fixture::basic_faults;

const TIME: Duration = Duration::from_secs(30);

fn default_schedule(seed: u64) -> Vec<PlannedInjection> {
    schedule(seed, &NemesisParams::of(basic_faults()), 5, TIME)
}

fn takes_nodes_down(fault: &Fault) -> bool {
    matches!(
        fault,
        Fault::Kill { .. } | Fault::Pause { .. } | Fault::Remove { .. }
    )
}

fn cuts_links(fault: &Fault) -> bool {
    matches!(
        fault,
        Fault::Partition { .. } | Fault::OneWay { .. } | Fault::Ring { .. }
    )
}

fn slows_links(fault: &Fault) -> bool {
    matches!(fault, Fault::Slow { .. } | Fault::Throttle { .. })
}

fn overlap(first: &PlannedInjection, other: &PlannedInjection) -> bool {
    first.at < other.at + other.duration && other.at < first.at + first.duration
}

fn fights(first: &PlannedInjection, other: &PlannedInjection) -> bool {
    let classes: [fn(&Fault) -> bool; 3] = [takes_nodes_down, cuts_links, slows_links];
    overlap(first, other)
        && classes
            .iter()
            .any(|is_in_class| is_in_class(&first.fault) && is_in_class(&other.fault))
}

fn assert_sound(injections: &[PlannedInjection], time: Duration) {
    for (index, injection) in injections.iter().enumerate() {
        assert_eq!(injection.id, u64::try_from(index).unwrap() + 1);
        assert!(
            injection.at + injection.duration < time,
            "{injection:?} ends too late"
        );
        assert_eq!(injection.fault.is_instant(), injection.duration.is_zero());
        for other in &injections[index + 1..] {
            assert!(injection.at <= other.at, "not sorted");
            assert!(!fights(injection, other), "{injection:?} fights {other:?}");
        }
    }
}

fn spans() -> impl Strategy<Value = SpanRange> {
    (0_u64..2_000, 0_u64..3_000).prop_map(|(min, more)| SpanRange::millis(min, min + more))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn schedules_are_sorted_end_in_time_and_never_fight(
        seed: u64,
        nodes in 1_u32..10,
        millis in 100_u64..40_000,
        duration in spans(),
        gap in spans(),
        overlap in 0_u32..=100,
        swarm: bool,
        weights in proptest::collection::btree_map(0..basic_faults().len(), 0_u32..5, 0..19),
    ) {
        // Faults of no length make a schedule of any number of them: that is what was asked for.
        prop_assume!(duration.max > Duration::from_millis(50));
        let weights: BTreeMap<FaultKind, u32> =
            weights.into_iter().map(|(index, w)| (basic_faults()[index], w)).collect();
        let mut params = NemesisParams::of([]);
        params.weights = weights;
        params.duration = duration;
        params.gap = gap;
        params.overlap = overlap;
        params.swarm = swarm;
        let time = Duration::from_millis(millis);
        let drawn = schedule(seed, &params, nodes, time);
        for injection in &drawn {
            prop_assert!(params.weights[&injection.kind] > 0, "weight 0 was drawn");
            prop_assert!(injection.kind.nodes_min() <= nodes, "impossible kind");
        }
        let mut longer = drawn;
        longer.retain(|injection| injection.fault.is_instant() || !injection.duration.is_zero());
        if longer.iter().zip(1..).all(|(injection, id)| injection.id == id) {
            assert_sound(&longer, time);
        }
    }
}

#[test]
fn a_default_schedule_is_busy_but_leaves_the_cluster_some_air() {
    for seed in 0..200 {
        let drawn = default_schedule(seed);
        assert_sound(&drawn, TIME);
        let episodes: BTreeSet<_> = drawn
            .iter()
            .map(|injection| (injection.kind, injection.at.as_secs() / 4))
            .collect();
        assert!(
            (7..=45).contains(&drawn.len()),
            "{} injections",
            drawn.len()
        );
        assert!(
            episodes.len() >= 6,
            "seed {seed}: {} episodes",
            episodes.len()
        );
        let broken: Duration = drawn.iter().map(|injection| injection.duration).sum();
        assert!(
            broken > TIME / 5,
            "seed {seed}: only {broken:?} under faults"
        );
    }
}

#[test]
fn over_many_seeds_every_kind_is_drawn_and_every_run_lacks_some() {
    let mut all = BTreeSet::new();
    let mut overlapping = 0;
    for seed in 0..200 {
        let drawn = default_schedule(seed);
        let kinds: BTreeSet<FaultKind> = drawn.iter().map(|injection| injection.kind).collect();
        assert!(
            kinds.len() < basic_faults().len(),
            "a swarm switches some off"
        );
        assert!(kinds.len() >= 3, "seed {seed} draws {kinds:?}");
        overlapping += usize::from(drawn.windows(2).any(|pair| overlap(&pair[0], &pair[1])));
        all.extend(kinds);
    }
    assert_eq!(all, BTreeSet::from_iter(basic_faults()));
    assert!(
        overlapping > 150,
        "faults overlap in {overlapping} of 200 schedules"
    );
}

#[test]
fn one_kind_alone_fills_the_time_unless_it_is_for_good() {
    for kind in basic_faults() {
        let drawn = schedule(1, &NemesisParams::of([kind]), 5, TIME);
        if kind.is_for_good() {
            assert_eq!(drawn.len(), 1, "{kind}");
            continue;
        }
        let last = drawn
            .last()
            .map(|injection| injection.at)
            .unwrap_or_default();
        assert!(last > TIME * 2 / 3, "{kind} ends at {last:?}");
    }
}

#[test]
fn kinds_that_a_small_cluster_cannot_have_are_never_drawn() {
    for seed in 0..50 {
        for nodes in 1..4 {
            let drawn = schedule(seed, &NemesisParams::of(basic_faults()), nodes, TIME);
            assert!(!drawn.is_empty());
            assert!(
                drawn
                    .iter()
                    .all(|injection| injection.kind.nodes_min() <= nodes)
            );
        }
    }
}

#[test]
fn flapping_and_rolling_restarts_are_several_injections() {
    for kind in [FaultKind::Flapping, FaultKind::RollingRestart] {
        let drawn = schedule(1, &NemesisParams::of([kind]), 5, TIME);
        let close = drawn
            .windows(2)
            .filter(|pair| pair[1].at - pair[0].at < Duration::from_secs(2));
        assert!(close.count() >= 6, "{kind}");
    }
}

#[test]
fn no_weights_no_faults() {
    assert_eq!(schedule(1, &NemesisParams::of([]), 5, TIME), []);
}

/// Users store seeds, so the schedules of the 41 released kinds must never change.
#[test]
fn seeds_keep_their_schedules() {
    let kinds = || FaultKind::known().take(41);
    let alone = kinds().map(|kind| NemesisParams::of([kind]));
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    for params in alone.chain([NemesisParams::of(kinds())]) {
        for (seed, nodes) in (0..28).zip((1..=7).cycle()) {
            let drawn = serde_json::to_vec(&schedule(seed, &params, nodes, TIME)).unwrap();
            for byte in drawn {
                hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
            }
        }
    }
    assert_eq!(format!("{hash:016x}"), "8bfb5a23b2f97302");
}
