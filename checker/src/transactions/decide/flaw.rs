//! The anomalies that show without a graph.

use testimony_core::Rule;

/// How many flaws of each kind are kept, so that the smallest counterexample can be chosen.
const KEPT: usize = 4;

/// The kinds of flaws, the gravest first.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Garbage,
    Duplicate,
    Aborted,
    /// A list has a committed element directly after one from an aborted transaction.
    DirtyUpdate,
    Intermediate,
    Incompatible,
    Future,
    /// The appends of one transaction to a key do not stand together and in their order.
    Torn,
    /// Two transactions read one version, and both wrote the key.
    LostUpdate,
    /// A transaction appended to another list than it had read.
    Overtaken,
    OwnUnseen,
    Unrepeatable,
}

/// An anomaly on one key.
pub(crate) struct Flaw {
    pub(crate) kind: Kind,
    pub(crate) key: usize,
    /// The version that the flaw is about.
    pub(crate) version: u32,
    /// The transactions that show the flaw; the first is the one that read.
    pub(crate) suspects: Vec<u32>,
}

/// The first flaws of each kind.
#[derive(Default)]
pub(crate) struct Flaws([Vec<Flaw>; Kind::Unrepeatable as usize + 1]);

impl Flaws {
    pub(super) fn note(&mut self, kind: Kind, key: usize, version: u32, suspects: &[u32]) {
        if self.wants(kind) {
            let suspects = suspects.to_vec();
            self.0[kind as usize].push(Flaw {
                kind,
                key,
                version,
                suspects,
            });
        }
    }

    pub(super) fn wants(&self, kind: Kind) -> bool {
        self.0[kind as usize].len() < KEPT
    }

    /// The flaws that a rule forbids, the gravest first.
    pub(crate) fn against(&self, rule: Rule) -> impl Iterator<Item = &Flaw> {
        self.0
            .iter()
            .flatten()
            .filter(move |flaw| flaw.kind.breaks(rule))
    }
}

impl Kind {
    fn breaks(self, rule: Rule) -> bool {
        let from = |weakest| rule.implies(weakest) || rule == Rule::RepeatableRead;
        match self {
            Kind::Garbage | Kind::Duplicate => true,
            Kind::LostUpdate | Kind::Overtaken => from(Rule::ConsistentView),
            Kind::OwnUnseen => from(Rule::MonotonicView),
            Kind::Unrepeatable => from(Rule::ConsistentView) || from(Rule::ReadAtomic),
            _ => from(Rule::ReadCommitted),
        }
    }

    /// Whether such a flaw usually closes a dependency cycle, and is better explained as that.
    pub(crate) fn is_cycle(self) -> bool {
        matches!(self, Kind::Torn | Kind::Overtaken)
    }

    /// The names of this kind of flaw in the literature and in Elle.
    pub(crate) fn anomalies(self) -> &'static [&'static str] {
        match self {
            Kind::Garbage => &["garbage-read"],
            Kind::Duplicate => &["duplicate-elements"],
            Kind::Aborted => &["G1a"],
            Kind::DirtyUpdate => &["dirty-update"],
            Kind::Intermediate => &["G1b"],
            Kind::Incompatible => &["incompatible-order"],
            Kind::Future => &["future-read"],
            Kind::Torn => &["torn-appends"],
            Kind::LostUpdate => &["lost-update", "G-single"],
            // This flaw is reported under the name of its cycle.
            Kind::Overtaken => &[],
            Kind::OwnUnseen => &["internal"],
            Kind::Unrepeatable => &["internal", "G-single"],
        }
    }
}
