//! The updates of unknown outcome, by the values that they lead from and to.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use testimony_core::compact::NEVER;

use crate::search::lazy::Row;
use crate::search::lazy::arithmetic::Formula;

/// How often one update of unknown outcome may be reserved for a later operation.
const MOST_RESERVATIONS: u32 = 6;

/// An update of unknown outcome.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Spare {
    pub(super) class: usize,
    /// The update's index, in call order, among the unknown updates with the same effect.
    rank: usize,
}

/// Updates of unknown outcome with the same effect. They are spent in the order of their calls.
pub(super) struct SpareClass {
    /// The value that a compare-and-set needs; `None` for writes.
    pub(super) from: Option<u64>,
    pub(super) to: u64,
    members: Vec<u32>,
    spent: usize,
}

/// An unknown update that could have helped to make `op` legal, but was spent or reserved.
#[derive(Clone, Copy)]
pub(super) struct Claim {
    spare: Spare,
    op: u32,
}

/// Keeps an unknown update from being spent before the operation `op` is called.
#[derive(Clone, Copy, Default)]
struct Reservation {
    op: u32,
    /// How often this update of unknown outcome has been reserved.
    times: u32,
}

/// The unknown updates that a failed search needed but had already spent. It would fail again
/// wherever they are all spent.
#[derive(Clone, Default)]
pub(super) struct Blame {
    spares: Vec<Spare>,
}

#[derive(Default)]
pub(super) struct Spares {
    pub(super) classes: Vec<SpareClass>,
    /// For each value, the classes of unknown updates that write it, in the order of their first
    /// calls.
    leading_to: FxHashMap<u64, Vec<usize>>,
    leading_from: FxHashMap<u64, Vec<usize>>,
    /// The writes of unknown outcome that are still unused, each with its class.
    writes: BTreeSet<(u32, usize)>,
    reserved: FxHashMap<Spare, Reservation>,
    /// The unknown updates that have been used, in the order of their use.
    pub(super) spent: Vec<Spare>,
}

impl Spares {
    pub(super) fn among(rows: &[Row<Formula>]) -> Self {
        let mut spares = Spares::default();
        let mut numbers = FxHashMap::default();
        for (op, row) in (0..).zip(rows).filter(|(_, row)| row.returned == NEVER) {
            let Some(to) = row.label.written() else {
                continue;
            };
            let from = row.label.needed();
            let class = *numbers
                .entry((from, to))
                .or_insert_with(|| spares.add_class(from, to));
            spares.classes[class].members.push(op);
            if from.is_none() {
                spares.writes.insert((op, class));
            }
        }
        spares
    }

    fn add_class(&mut self, from: Option<u64>, to: u64) -> usize {
        let class = self.classes.len();
        self.classes.push(SpareClass {
            from,
            to,
            members: Vec::new(),
            spent: 0,
        });
        self.leading_to.entry(to).or_default().push(class);
        if let Some(from) = from {
            self.leading_from.entry(from).or_default().push(class);
        }
        class
    }

    pub(super) fn leading_to(&self, value: u64) -> &[usize] {
        self.leading_to.get(&value).map_or(&[], Vec::as_slice)
    }

    pub(super) fn leading_from(&self, value: u64) -> &[usize] {
        self.leading_from.get(&value).map_or(&[], Vec::as_slice)
    }

    /// The classes of the unspent writes among the first `called` operations, oldest first.
    pub(super) fn writes(&self, called: u32) -> impl Iterator<Item = usize> {
        self.writes.range(..(called, 0)).map(|&(_, class)| class)
    }

    /// Whether `class` has an unknown update among the first `called` operations that is neither
    /// used nor reserved for later. If not, its last used update is added to `blame` as a cause of
    /// the failure.
    pub(super) fn has_left(&self, class: usize, called: u32, blame: &mut Blame) -> bool {
        let SpareClass { members, spent, .. } = &self.classes[class];
        let next = Spare {
            class,
            rank: *spent,
        };
        if members.get(*spent).is_some_and(|&op| op < called) && self.reservation(next).op < called
        {
            return true;
        }
        if let Some(rank) = spent.checked_sub(1) {
            blame.add(Spare { class, rank });
        }
        false
    }

    fn reservation(&self, spare: Spare) -> Reservation {
        self.reserved.get(&spare).copied().unwrap_or_default()
    }

    /// The requests to reserve an unknown update of `class` for `op`, which found none available.
    /// They name the last used update and the next one, if those are among the first `called`
    /// operations.
    pub(super) fn claims(&self, class: usize, called: u32, op: u32) -> impl Iterator<Item = Claim> {
        let SpareClass { members, spent, .. } = &self.classes[class];
        (spent.saturating_sub(1)..=*spent)
            .filter(move |&rank| members.get(rank).is_some_and(|&member| member < called))
            .map(move |rank| Claim {
                spare: Spare { class, rank },
                op,
            })
    }

    /// Reserves the claimed update that was reserved least often, and returns it. Two operations
    /// that need the same one thus take turns in looking for another way.
    pub(super) fn reserve(&mut self, claims: &[Claim]) -> Option<Spare> {
        let times = |claim: &Claim| self.reservation(claim.spare).times;
        let claim = claims
            .iter()
            .min_by_key(|claim| (times(claim), Reverse(claim.op)))?;
        let reservation = Reservation {
            op: claim.op,
            times: times(claim) + 1,
        };
        if reservation.times > MOST_RESERVATIONS {
            return None;
        }
        self.reserved.insert(claim.spare, reservation);
        Some(claim.spare)
    }

    /// Spends the next member of a class, and returns its operation.
    pub(super) fn spend(&mut self, class: usize) -> u32 {
        let SpareClass { members, spent, .. } = &mut self.classes[class];
        let op = members[*spent];
        self.spent.push(Spare {
            class,
            rank: *spent,
        });
        *spent += 1;
        self.writes.remove(&(op, class));
        op
    }

    /// Takes back the unknown update that was spent last, unless at most `kept` are spent.
    pub(super) fn take_back(&mut self, kept: usize) -> Option<Spare> {
        if self.spent.len() <= kept {
            return None;
        }
        let spare = self.spent.pop()?;
        let class = &mut self.classes[spare.class];
        class.spent = spare.rank;
        if class.from.is_none() {
            self.writes.insert((class.members[spare.rank], spare.class));
        }
        Some(spare)
    }

    pub(super) fn is_spent(&self, spare: Spare) -> bool {
        spare.rank < self.classes[spare.class].spent
    }

    /// Whether all unknown updates whose lack caused an earlier dead end are used up now too, so
    /// that the search would fail again.
    pub(super) fn are_spent(&self, blame: &Blame) -> bool {
        blame.spares.iter().all(|&spare| self.is_spent(spare))
    }
}

impl Blame {
    /// Records that the failed search needed this already used update. Only the latest update of
    /// each class is kept, because they are used in order.
    pub(super) fn add(&mut self, spare: Spare) {
        match self
            .spares
            .binary_search_by_key(&spare.class, |known| known.class)
        {
            Ok(at) => self.spares[at].rank = spare.rank.max(self.spares[at].rank),
            Err(at) => self.spares.insert(at, spare),
        }
    }

    pub(super) fn merge(&mut self, other: &Blame) {
        for &spare in &other.spares {
            self.add(spare);
        }
    }

    /// Adjusts these causes of a failure when the search backtracks over one use of an unknown
    /// update from `class`. Returns whether the failure depended on that class.
    pub(super) fn before_spending(&mut self, class: usize) -> bool {
        let Ok(at) = self
            .spares
            .binary_search_by_key(&class, |known| known.class)
        else {
            return false;
        };
        if self.spares[at].rank == 0 {
            self.spares.remove(at);
        } else {
            self.spares[at].rank -= 1;
        }
        true
    }

    pub(super) fn len(&self) -> usize {
        self.spares.len()
    }

    pub(super) fn bytes(&self) -> usize {
        size_of::<Blame>() + self.spares.capacity() * size_of::<Spare>()
    }
}
