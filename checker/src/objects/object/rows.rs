//! Searches directly on the rows of a history in columns, without decoding operations.

use testimony_core::compact::{self, CompactHistory, NEVER, ValueId};

use crate::search::lazy::arithmetic::{Arithmetic, Formula, States};
use crate::search::lazy::bridged::search_bridged;
use crate::search::lazy::{Row, search_formulas};
use crate::search::{Found, Limits, SearchAnswer};
use crate::spec::verdict::{Algorithm, Reason};

/// An object with a fast algorithm that works directly on the rows of a key.
pub(crate) trait OnRows: Sync {
    /// Judges a key, or returns `None` if the algorithm does not cover it. Operations are
    /// identified by their index in the key's `numbers`. A returned order has been replayed.
    fn search(&self, key: KeyRows<'_>, limits: Limits<'_>) -> Option<(Found, Algorithm)>;
}

/// An object whose state is one number, and whose operations are arithmetic [`Formula`]s.
pub(crate) trait AsFormulas: Sync {
    /// A formula for each operation; `None` if some operation has none. An operation of unknown
    /// outcome need only be legal where it has an effect, since it need not happen at all.
    fn formulas(&self, key: KeyRows<'_>) -> Option<(Arithmetic, Vec<Row<Formula>>)>;

    /// Verifies an order on the rows themselves, independently of the formulas.
    fn replay(&self, key: KeyRows<'_>, order: &[u32]) -> Result<(), String>;
}

impl<T: AsFormulas> OnRows for T {
    fn search(&self, key: KeyRows<'_>, limits: Limits<'_>) -> Option<(Found, Algorithm)> {
        let (arithmetic, rows) = self.formulas(key)?;
        let (found, algorithm) = search_rows(arithmetic, &rows, limits)?;
        let was_decided = found.is_decided();
        let found = replayed(found, |order| self.replay(key, order));
        // With hashed states, a failed replay means a collision. Other algorithms then take over.
        let has_collided =
            arithmetic.states == States::Hashes && was_decided && !found.is_decided();
        (!has_collided).then_some((found, algorithm))
    }
}

/// Runs the search with lazy writes. If that gives up or does not apply, runs [`search_bridged`],
/// which copes with many operations of unknown outcome.
pub(crate) fn search_rows(
    object: Arithmetic,
    rows: &[Row<Formula>],
    limits: Limits<'_>,
) -> Option<(Found, Algorithm)> {
    let lazy = search_formulas(object, rows, limits);
    if !lazy.as_ref().is_some_and(Found::is_decided) {
        let work = lazy.as_ref().map(|found| found.work).unwrap_or_default();
        let steps = limits
            .steps
            .min(limits.budget.steps.saturating_sub(work.steps));
        if let Some(mut found) = search_bridged(object, rows, Limits { steps, ..limits }) {
            found.work += work;
            if let Some(lazy) = &lazy {
                found = found.after(lazy);
            }
            return Some((found, Algorithm::BridgedSearch));
        }
    }
    Some((lazy?, Algorithm::LazySearch))
}

/// The result of a search, unless it is an order that fails its replay.
pub(crate) fn replayed(
    mut found: Found,
    replay: impl FnOnce(&[u32]) -> Result<(), String>,
) -> Found {
    if let SearchAnswer::Order(order) = &found.answer
        && let Err(why) = replay(order)
    {
        found.answer = SearchAnswer::GaveUp(Reason::EvidenceFailed(why));
    }
    found
}

/// The operations of one key, none of which failed or has a link.
#[derive(Clone, Copy)]
pub(crate) struct KeyRows<'a> {
    pub(crate) history: &'a CompactHistory,
    pub(crate) numbers: &'a [u32],
}

impl<'a> KeyRows<'a> {
    pub(crate) fn rows(self) -> impl Iterator<Item = &'a compact::Row> {
        self.numbers
            .iter()
            .map(|&number| &self.history.rows()[number as usize])
    }

    #[inline]
    pub(crate) fn row(self, place: u32) -> &'a compact::Row {
        &self.history.rows()[self.numbers[place as usize] as usize]
    }

    /// Whether a value has the form that all equal ones share. Every reader ensures that, but
    /// a history that a program has built may have both `1` and `1.0`.
    pub(crate) fn is_canonical(self, id: ValueId) -> bool {
        let values = self.history.values();
        id == ValueId::ABSENT
            || values.integer(id).is_some()
            || values.get(id).canonical() == values.get(id)
    }

    /// Whether exactly the completed operations return, and none before its call.
    pub(crate) fn is_well_formed(self) -> bool {
        self.rows()
            .all(|row| row.fate.happened() != (row.returned == NEVER) && row.called <= row.returned)
    }

    /// Translates the key's operations into rows for the search, using `formula`. `None` if an
    /// operation has no formula, or its return does not match its outcome.
    #[inline]
    pub(crate) fn translate(
        self,
        formula: impl Fn(usize, &compact::Row) -> Option<Formula>,
    ) -> Option<Vec<Row<Formula>>> {
        let all = self.history.rows();
        let mut is_covered = true;
        // Without an early exit the length is known, and rows are written in place.
        let translated = |&number: &u32| {
            let row = &all[number as usize];
            let label = formula(number as usize, row);
            is_covered &= label.is_some() & (row.fate.happened() != (row.returned == NEVER));
            Row {
                called: row.called,
                returned: row.returned,
                label: label.unwrap_or(Formula::ALWAYS),
            }
        };
        let rows = self.numbers.iter().map(translated).collect();
        is_covered.then_some(rows)
    }

    /// Whether an order of places in `numbers` has every completed operation once, unknown ones at
    /// most once, keeps real time, and each operation `happens` in its turn. O(n).
    #[inline]
    pub(crate) fn replay(
        self,
        order: &[u32],
        mut happens: impl FnMut(usize, &compact::Row) -> bool,
    ) -> Result<(), String> {
        let mut last_call = 0;
        let mut placed = vec![false; self.numbers.len()];
        for &place in order {
            let number = self.numbers[place as usize] as usize;
            let row = &self.history.rows()[number];
            if !happens(number, row)
                || row.returned < last_call
                || std::mem::replace(&mut placed[place as usize], true)
            {
                return Err(self.error_at(place as usize, "cannot happen at its place"));
            }
            last_call = last_call.max(row.called);
        }
        if order.len() == placed.len() {
            return Ok(());
        }
        let missing = self
            .rows()
            .zip(placed)
            .position(|(row, placed)| !placed && row.fate.happened());
        missing.map_or(Ok(()), |place| {
            Err(self.error_at(place, "completed, but the order lacks it"))
        })
    }

    fn error_at(self, place: usize, problem: &str) -> String {
        format!(
            "operation {} {problem}",
            self.history.index(self.numbers[place] as usize)
        )
    }
}
