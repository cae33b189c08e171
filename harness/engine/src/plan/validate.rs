//! Whether a plan describes a run that can be made.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::spec::RunSpec;
use super::{NODES_MAX, PlanError, PlannedInjection};
use testimony_history::Function;

use crate::fault::{Fault, FaultKind, Selector};
use crate::units::span;
use crate::workload::WorkloadParams;

/// The most client processes at a time.
const CLIENTS_MAX: u32 = 1_000;
/// The most operations per second.
const RATE_MAX: u32 = 1_000_000;
/// The most keys in use at a time.
const KEYS_MAX: u32 = 10_000;
/// The longest of any span in a plan.
const SPAN_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);

impl RunSpec {
    /// Checks all that can be checked without the target.
    pub(crate) fn validate(&self) -> Result<(), PlanError> {
        self.check_sizes()?;
        self.check_spans()?;
        self.check_sites()?;
        check_workload(&self.workload)?;
        self.check_numbers()?;
        self.check_script()?;
        self.check_triggers()?;
        self.check_commands()?;
        self.check_damage()?;
        self.check_disk()?;
        self.injections
            .iter()
            .try_for_each(|injection| self.check_injection(injection))
    }

    fn check_sizes(&self) -> Result<(), PlanError> {
        let nodes = "a cluster has 1 to 99 nodes";
        let clients = "a run has 1 to 1000 clients";
        let rate = "a run makes 1 to 1000000 operations a second";
        check_range("nodes", self.nodes, 1..=NODES_MAX, nodes)?;
        check_range("clients", self.clients, 1..=CLIENTS_MAX, clients)?;
        if let Some(bytes) = self.keys.value_size {
            // A compare-and-set carries two values, and the bundled servers take 128 KiB.
            check_range(
                "value_size",
                bytes,
                32..=60_000,
                "a padded value has 32 to 60000 bytes",
            )?;
        }
        if let Some(share) = self.keys.require_availability
            && !(0.0..=1.0).contains(&share)
        {
            return Err(PlanError::Size {
                field: "require_availability",
                value: share.to_string(),
                problem: "give a share from 0 to 1",
            });
        }
        if let Some(length) = self.keys.max_txn_length {
            let steps = "a transaction has 1 to 1000 steps";
            check_range("max_txn_length", length, 1..=1_000, steps)?;
        }
        check_range("rate", self.rate, 1..=RATE_MAX, rate)
    }

    /// Refuses the key `disk` in a lab without power losses, where a run would pass without testing
    /// it.
    fn check_disk(&self) -> Result<(), PlanError> {
        if self.keys.disk.is_empty() || FaultKind::PowerLoss.is_possible_in(&self.lab) {
            return Ok(());
        }
        Err(PlanError::Size {
            field: "disk",
            value: self.keys.disk.clone().into(),
            problem: "only a lab with power losses has such a disk; set `lab` to \"netns\" or \"virtual\"",
        })
    }

    fn check_spans(&self) -> Result<(), PlanError> {
        let positive = [
            ("time", self.time),
            ("recovery", self.recovery),
            ("final_reads", self.final_reads),
            ("call_timeout", self.call_timeout),
            ("verify_timeout", self.verify_timeout),
        ];
        let progress = self.keys.require_progress;
        let positive = positive
            .into_iter()
            .chain(progress.map(|limit| ("require_progress", limit)));
        for (field, value) in positive.clone() {
            if value.is_zero() {
                return Err(too_short(field));
            }
        }
        let all = positive
            .chain(
                self.keys
                    .findings
                    .patience
                    .map(|limit| ("findings.patience", limit)),
            )
            .chain([("warm_up", self.warm_up), ("start_wait", self.start_wait)])
            .chain(self.quiet_time().map(|quiet| ("promise", quiet)))
            .chain(self.site_delays.map(|delays| ("site_delays", delays.max())));
        match all.into_iter().find(|(_, value)| *value > SPAN_MAX) {
            Some((field, value)) => Err(too_long(field, value)),
            None => Ok(()),
        }
    }

    fn check_sites(&self) -> Result<(), PlanError> {
        match self.site_delays {
            Some(_) if !self.lab_kind().is_simulated() => Err(PlanError::NoDistance {
                lab: self.lab.clone(),
            }),
            _ => Ok(()),
        }
    }

    fn check_numbers(&self) -> Result<(), PlanError> {
        let mut seen = BTreeSet::new();
        for injection in &self.injections {
            if injection.id == 0 || !seen.insert(injection.id) {
                return Err(invalid_injection(
                    injection,
                    "needs a unique id, 1 or higher",
                ));
            }
        }
        Ok(())
    }

    /// Checks that the plan damages the data of a fixed minority at most. No system survives the
    /// loss of a majority's data, so such a plan would accuse a correct one.
    fn check_damage(&self) -> Result<(), PlanError> {
        let mut damaged = BTreeSet::new();
        for injection in &self.injections {
            let Fault::Damage { node, how } = &injection.fault else {
                continue;
            };
            damaged.insert(node);
            let problem = if injection.kind != (*how).into() {
                "names different damage in `kind` and in `how`"
            } else if node.needs_leader() {
                "damages a node by its role, which may change: name the node, such as `n1`"
            } else if damaged.len() * 2 >= self.nodes as usize {
                "damages one node too many: only a minority may lose data in a run"
            } else {
                continue;
            };
            return Err(invalid_injection(injection, problem));
        }
        Ok(())
    }

    fn check_injection(&self, injection: &PlannedInjection) -> Result<(), PlanError> {
        if injection.at.saturating_add(injection.duration) > self.time {
            let time = span::format(self.time);
            let problem = format!("ends after the fault phase ({time}): increase `time`");
            return Err(invalid_injection(injection, &problem));
        }
        if injection.fault.is_instant() != injection.duration.is_zero() {
            let problem = if injection.fault.is_instant() {
                "is instantaneous: remove its duration"
            } else {
                "has no duration: give it one"
            };
            return Err(invalid_injection(injection, problem));
        }
        if injection.kind.is_of_power() != matches!(injection.fault, Fault::PowerLoss { .. }) {
            let problem = "is a power loss only in part: name one in both `kind` and `fault`";
            return Err(invalid_injection(injection, problem));
        }
        check_fault(&injection.fault).map_err(|problem| invalid_injection(injection, problem))?;
        self.check_selectors(injection)
    }

    fn check_selectors(&self, injection: &PlannedInjection) -> Result<(), PlanError> {
        for selector in injection.fault.selectors() {
            let known = match selector {
                Selector::Leader => true,
                Selector::Follower(number) => (1..self.nodes).contains(number),
                Selector::Node(name) => self.node_names().contains(name),
            };
            if !known {
                let first = self.node(1);
                let last = self.node(self.nodes);
                let problem = format!("names `{selector}`, but the nodes are {first} to {last}");
                return Err(invalid_injection(injection, &problem));
            }
        }
        Ok(())
    }
}

fn check_workload(workload: &WorkloadParams) -> Result<(), PlanError> {
    let keys = "there must be 1 to 10000 keys";
    let lives = "a key must live for at least one operation";
    let percent = "a percentage is 0 to 100";
    let burst = "a burst has 1 to 1000 operations";
    let back = "a key can be read back at most 100 times";
    let last = "each key must be read from 1 to 99 nodes";
    check_range("workload.keys", workload.keys, 1..=KEYS_MAX, keys)?;
    let keys = "this workload needs at least 2 keys";
    check_range(
        "workload.keys",
        workload.keys,
        workload.name.row().keys_min..=KEYS_MAX,
        keys,
    )?;
    check_range(
        "workload.operations_per_key",
        workload.operations_per_key,
        1..=u32::MAX,
        lives,
    )?;
    check_range(
        "workload.unknowns_per_key",
        workload.unknowns_per_key,
        1..=u32::MAX,
        lives,
    )?;
    check_range("workload.roam", workload.roam, 0..=100, percent)?;
    check_range("workload.offsets", workload.offsets, 0..=100, percent)?;
    check_range("workload.contention", workload.contention, 0..=100, percent)?;
    check_range("workload.burst", workload.burst, 1..=CLIENTS_MAX, burst)?;
    check_range("workload.read_back", workload.read_back, 0..=100, back)?;
    check_range(
        "workload.final_reads",
        workload.final_reads,
        1..=NODES_MAX,
        last,
    )?;
    check_mix(workload)
}

fn check_mix(workload: &WorkloadParams) -> Result<(), PlanError> {
    let weighted = workload.name.row().weighted;
    let foreign = workload
        .mix
        .weights()
        .into_iter()
        .find(|(f, weight)| *weight > 0 && !weighted.contains(&f.name()));
    if let Some((function, _)) = foreign {
        let function = function.name().to_owned();
        return Err(PlanError::Operation {
            workload: workload.name.name(),
            function,
        });
    }
    let weight = |f: &Function| {
        let weights = workload.mix.weights();
        let found = weights.into_iter().find(|(known, _)| known == f);
        found.map_or(0, |(_, weight)| weight)
    };
    let watch = workload.name.watch();
    let watching = weight(&watch);
    if watching == 0 {
        return Err(PlanError::Size {
            field: watched_field(&watch),
            value: "0".into(),
            problem: unwatched(&watch),
        });
    }
    let watched = u64::from(watching) + u64::from(workload.mix.contains);
    let refuse = |value, problem| {
        let field = "workload.mix";
        Err(PlanError::Size {
            field,
            value,
            problem,
        })
    };
    match workload.mix.total() - watched {
        // A workload with a single operation, such as unique ids or echo, needs no update in its
        // mix.
        0 if weighted.len() == 1 => Ok(()),
        0 => refuse(
            format!("only {}", watch.name()),
            "the mix has no update: give an update a weight",
        ),
        updates if updates == u64::from(weight(&Function::Remove)) => refuse(
            format!("only {} and remove", watch.name()),
            "the mix adds nothing to remove: give an operation that adds a value a weight",
        ),
        _ => Ok(()),
    }
}

fn watched_field(watch: &Function) -> &'static str {
    match watch {
        Function::Dequeue => "workload.mix.dequeue",
        Function::Acquire => "workload.mix.acquire",
        _ => "workload.mix.read",
    }
}

fn unwatched(watch: &Function) -> &'static str {
    match watch {
        Function::Dequeue => "only a dequeue reveals a lost value: give dequeue a weight",
        Function::Acquire => "only an acquire tests a lock: give acquire a weight",
        _ => "only a read reveals a lost update: give read a weight",
    }
}

fn check_fault(fault: &Fault) -> Result<(), &'static str> {
    let named: Vec<&Selector> = fault.selectors();
    let distinct: BTreeSet<&Selector> = named.iter().copied().collect();
    if named.is_empty() {
        return Err("names no node");
    }
    if distinct.len() < named.len() {
        return Err("names a node twice");
    }
    match fault {
        Fault::Partition { groups }
            if groups.iter().filter(|group| !group.is_empty()).count() < 2 =>
        {
            Err("must have at least two groups")
        }
        Fault::OneWay { from, to } if from.is_empty() || to.is_empty() => {
            Err("needs at least one sender and one receiver")
        }
        Fault::Ring { order } if order.len() < 4 => Err("needs a ring of at least four nodes"),
        Fault::Slow { delay, jitter, .. } if jitter > delay => {
            Err("has more jitter than delay: a message cannot arrive before it was sent")
        }
        Fault::Lossy { flaws, .. }
            if flaws.lost > 100 || flaws.doubled > 100 || flaws.late > 100 =>
        {
            Err("gives a percentage above 100")
        }
        Fault::PowerLoss {
            written_back: 101..,
            ..
        } => Err("gives a percentage above 100"),
        Fault::Skew { drift_ppm, .. } if *drift_ppm <= -1_000_000 => {
            Err("stops the clock: the drift must be above -1000000 ppm")
        }
        Fault::Throttle {
            bytes_per_second: 0,
            ..
        } => Err("blocks all traffic: use a partition instead"),
        _ => Ok(()),
    }
}

fn check_range(
    field: &'static str,
    value: u32,
    range: RangeInclusive<u32>,
    problem: &'static str,
) -> Result<(), PlanError> {
    if range.contains(&value) {
        return Ok(());
    }
    let value = value.to_string();
    Err(PlanError::Size {
        field,
        value,
        problem,
    })
}

fn too_short(field: &'static str) -> PlanError {
    PlanError::Size {
        field,
        value: "0s".into(),
        problem: "give a duration above zero, for example 1s",
    }
}

fn too_long(field: &'static str, value: Duration) -> PlanError {
    let problem = "a duration in a plan is at most one week";
    PlanError::Size {
        field,
        value: span::format(value),
        problem,
    }
}

fn invalid_injection(injection: &PlannedInjection, problem: &str) -> PlanError {
    PlanError::Injection {
        id: injection.id,
        kind: injection.kind,
        problem: problem.to_owned(),
    }
}
