//! The operations that a system of the user's own offers, and the workloads that call them all.

use std::collections::BTreeSet;

use super::kinds::WorkloadKind;
use super::params::Mix;

/// The workloads that may be chosen for a system, the default first. Each has the operations that
/// it cannot do without, and the first of them is its update.
const CANDIDATES: [(WorkloadKind, &[&str]); 13] = [
    (WorkloadKind::Watch, &["watch", "write"]),
    (WorkloadKind::Kv, &["write", "read"]),
    (WorkloadKind::Log, &["append", "read", "read_at"]),
    (WorkloadKind::Kv, &["append", "read"]),
    (WorkloadKind::Kv, &["cas", "read", "create"]),
    (WorkloadKind::Counter, &["add", "read"]),
    (WorkloadKind::Queue, &["enqueue", "dequeue"]),
    (WorkloadKind::Txn, &["txn"]),
    (WorkloadKind::Lock, &["acquire", "release"]),
    (WorkloadKind::Stream, &["send", "poll"]),
    (WorkloadKind::UniqueIds, &["generate"]),
    (WorkloadKind::Echo, &["echo"]),
    (WorkloadKind::Propose, &["create", "read"]),
];

/// The operations of `[system.http]`, or those that a client program has announced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offer {
    pub(crate) names: BTreeSet<String>,
    pub(crate) is_of_program: bool,
    /// Whether `add`, `contains` and `remove` are about the elements of a set.
    pub(crate) has_sets: bool,
}

impl Offer {
    /// The workload and the mix of a run. If the user has `named` one of the offered workloads, it
    /// calls what is offered of it.
    pub fn usual(&self, named: Option<WorkloadKind>) -> (WorkloadKind, Mix) {
        let workloads = self.workloads();
        // Registers are maps with fewer operations.
        let fits = |named: &WorkloadKind| {
            workloads.iter().any(|(kind, _)| match kind {
                WorkloadKind::Register | WorkloadKind::CasRegister => *named == WorkloadKind::Kv,
                _ => kind == named,
            })
        };
        if let Some(named) = named.filter(fits) {
            return (named, self.offered_mix(named));
        }
        if let Some(first) = workloads.first() {
            return *first;
        }

        // Nothing fits. The nearest workload lets the error name the operation that is missing.
        if self.is_of_program {
            return (WorkloadKind::Register, WorkloadKind::Register.default_mix());
        }
        let mut candidates = CANDIDATES
            .iter()
            .filter(|(kind, _)| *kind != WorkloadKind::Log);
        let nearest = candidates.find(|(_, needs)| self.has(needs[0]));
        let kind = nearest.map_or(WorkloadKind::Kv, |(kind, _)| *kind);
        (kind, self.offered_mix(kind))
    }

    /// The workloads that together call what is offered. Each adds an operation to those before it.
    pub(crate) fn workloads(&self) -> Vec<(WorkloadKind, Mix)> {
        let mut workloads = Vec::new();
        let mut called = BTreeSet::new();
        for (kind, needs) in CANDIDATES {
            if needs.iter().all(|name| called.contains(*name))
                || !needs.iter().all(|name| self.has(name))
            {
                continue;
            }
            let kind = self.variant_of(kind);
            let mix = self.offered_mix(kind);
            called.extend(kind.system_operations(&mix));
            called.extend(optional_operation(kind, &mix).map(str::to_owned));
            workloads.push((kind, mix));
        }
        workloads
    }

    /// The offered operations that none of the `workloads` calls.
    pub(crate) fn left_out_by(&self, workloads: &[(WorkloadKind, Mix)]) -> BTreeSet<String> {
        let mut left = self.names.clone();
        for (kind, mix) in workloads {
            let needed = kind.system_operations(mix);
            let optional = optional_operation(*kind, mix);
            left.retain(|name| !needed.contains(name) && optional != Some(name));
        }
        left
    }

    fn has(&self, name: &str) -> bool {
        self.names.contains(name)
    }

    /// A set has the operations of a counter. A client program is told its workload, so it gets the
    /// smallest one that has all its operations on maps.
    fn variant_of(&self, kind: WorkloadKind) -> WorkloadKind {
        match kind {
            WorkloadKind::Counter if self.has_sets => WorkloadKind::Set,
            WorkloadKind::Kv if self.is_of_program => match self.offered_mix(kind) {
                mix if mix.contains + mix.remove + mix.append > 0 || mix.write == 0 => kind,
                mix if mix.cas > 0 => WorkloadKind::CasRegister,
                _ => WorkloadKind::Register,
            },
            _ => kind,
        }
    }

    /// The workload's default weights, with 0 for each operation that is not offered, or that means
    /// something else in this system.
    fn offered_mix(&self, kind: WorkloadKind) -> Mix {
        let mut mix = kind.default_mix();
        if kind.is_transactional() {
            return mix;
        }

        let is_of_map = kind.model() == WorkloadKind::Kv.model();
        let has_meaning = |name: &str| match name {
            "contains" if is_of_map => !self.has_sets,
            // Beside watches, `remove` answers with a revision.
            "remove" if is_of_map => !self.has_sets && !self.has("watch"),
            "append" if is_of_map => !self.has("read_at"),
            // Without either, no key ever has a value to compare with.
            "cas" => self.has("write") || self.has("create"),
            _ => true,
        };
        for (field, weight) in [
            ("read", &mut mix.read),
            ("write", &mut mix.write),
            ("cas", &mut mix.cas),
            ("contains", &mut mix.contains),
            ("remove", &mut mix.remove),
            ("append", &mut mix.append),
            ("add", &mut mix.add),
        ] {
            let name = kind.system_operation(field);
            if !self.has(name) || !has_meaning(name) {
                *weight = 0;
            }
        }
        mix
    }
}

/// The operation that a workload also calls, although a system need not offer it.
fn optional_operation(kind: WorkloadKind, mix: &Mix) -> Option<&'static str> {
    match kind {
        WorkloadKind::Log => Some("read_at"),
        WorkloadKind::Kv | WorkloadKind::CasRegister if mix.cas > 0 => Some("create"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offer(names: &str) -> Offer {
        Offer {
            names: names.split(' ').map(str::to_owned).collect(),
            is_of_program: true,
            has_sets: false,
        }
    }

    fn described(offer: &Offer) -> String {
        let workloads = offer.workloads();
        let mut parts = Vec::new();
        for (kind, mix) in &workloads {
            parts.push(format!("{kind}: {}", kind.system_operations(mix).join(" ")));
        }
        parts.extend(offer.left_out_by(&workloads));
        parts.join("; ")
    }

    #[test]
    fn the_workloads_call_all_that_is_offered_and_nothing_else() {
        for (names, expected) in [
            ("read write", "register: read write"),
            ("read write cas create", "cas-register: read write cas"),
            ("read write remove", "kv: read write remove"),
            ("read append", "kv: read append"),
            ("read append read_at", "log: read append"),
            (
                "read write append read_at",
                "register: read write; log: read append",
            ),
            ("read cas create", "kv: read cas"),
            (
                "read write create",
                "register: read write; propose: read create",
            ),
            (
                "read write add txn",
                "register: read write; counter: read add; txn: txn",
            ),
            (
                "enqueue dequeue generate",
                "queue: enqueue dequeue; unique-ids: generate",
            ),
            (
                "read write remove watch",
                "watch: watch write remove; register: read write",
            ),
            ("read write enqueue", "register: read write; enqueue"),
            ("acquire release renew", "lock: acquire release; renew"),
        ] {
            assert_eq!(described(&offer(names)), expected);
        }

        let sets = Offer {
            has_sets: true,
            ..offer("read write add remove")
        };
        assert_eq!(
            described(&sets),
            "register: read write; set: read remove add"
        );
    }

    #[test]
    fn a_named_map_calls_only_what_is_offered() {
        let (kind, mix) = offer("read write cas").usual(Some(WorkloadKind::Kv));
        assert_eq!(kind, WorkloadKind::Kv);
        assert_eq!(kind.system_operations(&mix), ["read", "write", "cas"]);
    }
}
