//! What a scenario asks of a hunt, and which seeds are dealt that.
//!
//! The dealing depends on the seed alone. So a seed repeats its run, and shards share the debts.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::chance::Chance;
use crate::fault::FaultKind;
use crate::hunt::Hunt;
use crate::hunt::openings::Opening;
use crate::hunt::recipe::{ROUND, RunRecipe};
use crate::plan::{HuntKeys, Plan, Scenario, Values};
use crate::recording::summary::RunSummary;
use crate::trigger::StrikeLog;

/// The name under which a run's settings have the size of its cluster.
const NODES: &str = "nodes";
/// Once each weighted fault has had a run, one further run in this many has one of them.
const WEIGHTED_SHARE: usize = 4;

/// Something that the user has asked for. A hunt passes only with a judged run that had it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Debt {
    /// Any fault at all.
    SomeFault,
    /// Another leader. It is owed once a run's fault has taken the leader away.
    Failover,
    /// A kind of fault with a positive weight.
    Fault(FaultKind),
    /// One entry of a list in `[hunt]`: a value, or a range.
    Value {
        /// The setting or variable.
        name: String,
        /// The entry, as the scenario has it.
        entry: String,
    },
    /// A function of an operation that the user's system offers.
    Operation(String),
    /// A trigger of the scenario, with its number from 1 and its event in words.
    Trigger {
        /// The trigger's place in the scenario.
        number: usize,
        /// The event that it waits for.
        on: String,
    },
}

impl Debt {
    /// Whether a run with these [settings](Hunt::settings_in) and these faults has it.
    /// No setting or fault pays for an operation or a trigger.
    pub fn is_in(&self, settings: &BTreeMap<String, String>, faults: &BTreeSet<String>) -> bool {
        match self {
            Debt::SomeFault => !faults.is_empty(),
            Debt::Fault(kind) => faults.contains(kind.name()),
            Debt::Value { name, entry } => settings
                .get(name)
                .is_some_and(|value| Values::entry_has(entry, value)),
            Debt::Failover | Debt::Operation(_) | Debt::Trigger { .. } => false,
        }
    }

    /// Whether this is an operation, and a run with this summary has completed it.
    pub fn is_completed_in(&self, summary: &RunSummary) -> bool {
        let Debt::Operation(function) = self else {
            return false;
        };
        let counts = summary.operations.get(function);
        counts.is_some_and(|counts| counts.completed > 0)
    }

    /// Whether this is a trigger, and it has fired in a drawn run with this log. The hunt adds its
    /// own triggers after the scenario's, so these keep their numbers.
    pub fn has_fired_in(&self, log: &StrikeLog) -> bool {
        matches!(self, Debt::Trigger { number, .. } if !log.unfired.contains(number))
    }

    /// Whether this is an operation that the plan's workload calls.
    pub fn is_called_by(&self, plan: &Plan) -> bool {
        let mut functions = plan.workload.name.functions().iter();
        matches!(self, Debt::Operation(name) if functions.any(|f| f.name() == name))
    }
}

impl fmt::Display for Debt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Debt::SomeFault => f.write_str("a fault"),
            Debt::Failover => f.write_str("a failover"),
            Debt::Fault(kind) => write!(f, "`{kind}`"),
            Debt::Value { name, entry } => write!(f, "`{name} = {entry}`"),
            Debt::Operation(function) => write!(f, "a completed `{function}`"),
            Debt::Trigger { number, on } => write!(f, "the event of trigger {number} ({on})"),
        }
    }
}

/// What a scenario has written, apart from the defaults of its target.
#[derive(Clone, Debug)]
pub(in crate::hunt) struct Wishes {
    weighted: Vec<FaultKind>,
    /// The entries of each list in `[hunt]`, by the name of its setting or variable.
    lists: BTreeMap<String, Vec<String>>,
}

impl Wishes {
    /// `keys` must not have the target's own choices yet.
    pub(in crate::hunt) fn new(scenario: &Scenario, keys: &HuntKeys) -> Self {
        let mut lists = BTreeMap::new();
        for (name, values) in keys.settings.iter().chain(&keys.variables) {
            lists.insert(name.clone(), values.texts().to_vec());
        }
        if scenario.nodes.is_none() && !keys.nodes.is_empty() {
            let sizes = keys.nodes.iter().map(ToString::to_string);
            lists.insert(NODES.to_owned(), sizes.collect());
        }

        let mut weighted = Vec::new();
        if let (Some(nemesis), None) = (&scenario.nemesis, &scenario.injections) {
            for (kind, weight) in &nemesis.weights {
                let is_chosen = nemesis.kinds.as_ref().is_none_or(|all| all.contains(kind));
                if *weight > 0 && is_chosen {
                    weighted.push(*kind);
                }
            }
        }
        Wishes { weighted, lists }
    }

    pub(in crate::hunt) fn leave_out(&mut self, kinds: &BTreeSet<FaultKind>) {
        self.weighted.retain(|kind| !kinds.contains(kind));
    }
}

/// What a seed is dealt of a list in `[hunt]`.
pub(in crate::hunt) enum Dealt {
    /// The entry at this place.
    Entry(usize),
    /// The scenario's own value.
    Own,
    /// Nothing, so that the seed draws by chance.
    Nothing,
}

impl Hunt {
    /// All that the scenario asks of the hunt.
    pub fn debts(&self) -> BTreeSet<Debt> {
        let mut debts = BTreeSet::from_iter(self.weighted_faults().into_iter().map(Debt::Fault));
        if !self.fault_kinds().is_empty() {
            debts.insert(Debt::SomeFault);
        }
        for (name, entries) in &self.wishes.lists {
            debts.extend(entries.iter().map(|entry| Debt::Value {
                name: name.clone(),
                entry: entry.clone(),
            }));
        }
        debts.extend(self.offered.functions().into_iter().map(Debt::Operation));
        for (number, trigger) in (1..).zip(&self.scenario.keys.triggers) {
            let on = trigger.on.to_string();
            debts.insert(Debt::Trigger { number, on });
        }
        debts
    }

    /// Whether [`Debt::Failover`] can fall due.
    pub fn requires_failover(&self) -> bool {
        self.usual.keys.require_failover == Some(true)
    }

    fn weighted_faults(&self) -> Vec<FaultKind> {
        let mut kinds = self.wishes.weighted.clone();
        kinds.retain(|kind| kind.nodes_min() <= self.largest_size());
        kinds
    }

    /// The weighted fault that is the only kind of this seed's run, if it is the seed's turn. The
    /// plain and the usual faults keep their runs, since those find most.
    pub(in crate::hunt) fn weighted_fault_of(&self, seed: u64) -> Option<FaultKind> {
        let kinds = self.weighted_faults();
        if kinds.is_empty() {
            return None;
        }
        let turn = self.turn_of(seed, &[Opening::Plain, Opening::Usual])?;
        let Some(later) = turn.checked_sub(kinds.len()) else {
            return Some(kinds[turn]);
        };
        let is_due = later % WEIGHTED_SHARE == WEIGHTED_SHARE - 1;
        is_due.then(|| kinds[later / WEIGHTED_SHARE % kinds.len()])
    }

    /// The size of cluster that is dealt to this seed, if any.
    pub(in crate::hunt) fn size_of(&self, seed: u64) -> Option<u32> {
        match self.deal_from_list(NODES, seed) {
            Dealt::Entry(place) => self.keys.nodes.get(place).copied(),
            Dealt::Own | Dealt::Nothing => None,
        }
    }

    /// Deals the list of this `name`. The first seeds of a round get its entries. Later ones get
    /// shuffled decks of them, so that a hunt which begins there does not depend on luck either. A
    /// simulation makes so many runs that it needs no such decks.
    pub(in crate::hunt) fn deal_from_list(&self, name: &str, seed: u64) -> Dealt {
        let Some(entries) = self.wishes.lists.get(name).map(Vec::len) else {
            return Dealt::Nothing;
        };
        let Some(turn) = self.turn_of(seed, &[Opening::Usual]) else {
            return Dealt::Nothing;
        };

        // A single entry has two cards, so that most runs vary the setting.
        let mut deck = Vec::from_iter((0..entries.max(2)).map(|card| Some(card % entries)));
        let is_first_deck = turn < entries;
        if is_first_deck {
            deck.truncate(entries);
        } else if self.is_simulated() {
            return Dealt::Nothing;
        } else if name != NODES {
            deck.push(None);
        }
        let place = if is_first_deck { turn } else { turn - entries };
        let stream = format!("hunt list {name} {is_first_deck} {}", place / deck.len());
        Chance::new(seed / ROUND, &stream).shuffle(&mut deck);
        deck[place % deck.len()].map_or(Dealt::Own, Dealt::Entry)
    }

    /// How many seeds of its round come before this one, apart from those with a `spared` opening.
    /// `None` if it has such an opening itself.
    pub(super) fn turn_of(&self, seed: u64, spared: &[Opening]) -> Option<usize> {
        let takes_part = |seed: &u64| {
            let opening = RunRecipe::dealt(self.dealer(*seed)).opening;
            !spared.contains(&opening)
        };
        takes_part(&seed).then(|| (seed - seed % ROUND..seed).filter(takes_part).count())
    }
}
