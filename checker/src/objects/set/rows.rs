//! Searches a set without full reads on its rows. Each element is a register of one bit, and
//! linearizability is local, so the orders of the elements merge into one.

use rustc_hash::FxHashMap;
use testimony_core::Value;
use testimony_core::compact::{self, Action, ValueId, Values};

use super::model::Set;
use crate::decide::timeline::Point;
use crate::objects::object::rows::{KeyRows, OnRows, replayed, search_rows};
use crate::search::lazy::Row;
use crate::search::lazy::arithmetic::{Arithmetic, Formula, States};
use crate::search::{Found, Limits, SearchAnswer};
use crate::spec::partition::narrow;
use crate::spec::values::numbered;
use crate::spec::verdict::Algorithm;

const MISSING: u64 = 0;
const PRESENT: u64 = 1;

impl OnRows for Set {
    /// Looks for a legal order of a set's adds, removes and `contains` calls. Returns `None` if
    /// there are other operations or the search gives up, so that a slower algorithm takes over.
    fn search(&self, key: KeyRows<'_>, limits: Limits<'_>) -> Option<(Found, Algorithm)> {
        let boolean_ids = BooleanIds::among(key.history.values());
        if !key.is_well_formed() || !key.rows().all(|row| boolean_ids.covers(row)) {
            return None;
        }

        let by_element = ByElement::new(self, key)?;
        let searcher = BitSearcher {
            key,
            boolean_ids,
            formulas: formulas(),
            rows: Vec::new(),
        };
        let mut result = searcher.search_all(&by_element, limits)?;

        // Replay the order on a plain set, to catch a defect of the search.
        if matches!(result.answer, SearchAnswer::Order(_)) {
            result = replayed(result, |order| replay(self, key, boolean_ids, order));
        }
        Some((result, Algorithm::SetGreedy))
    }
}

/// Searches the elements of a set one by one, each as a register of one bit.
struct BitSearcher<'a> {
    key: KeyRows<'a>,
    boolean_ids: BooleanIds,
    formulas: [[Formula; 3]; 3],
    /// The operations on the current element. The buffer is reused for the next.
    rows: Vec<Row<Formula>>,
}

impl BitSearcher<'_> {
    /// Searches every element within one shared step limit. `None` if a search gives up.
    fn search_all(mut self, by_element: &ByElement, limits: Limits<'_>) -> Option<Found> {
        let element_of = |op: u32| by_element.elements[op as usize].place as usize;
        let sorted_ops = Point::in_order(&by_element.elements, by_element.starts_present.len());

        // The answer stays "no order" until each element has an order.
        let mut combined = Found::impossible();
        let mut points = Vec::with_capacity(sorted_ops.len());
        for ops in sorted_ops.chunk_by(|&op, &next| element_of(op) == element_of(next)) {
            let register = Arithmetic {
                initial: by_element.starts_present[element_of(ops[0])].into(),
                states: States::Names,
            };
            let steps = limits.steps.saturating_sub(combined.work.steps);
            let result = self.search_one(register, ops, Limits { steps, ..limits })?;
            combined.work += result.work;
            match result.answer {
                SearchAnswer::Order(order) => add_points(&order, ops, &mut points),
                SearchAnswer::NoOrder => return Some(combined),
                SearchAnswer::GaveUp(_) => return None,
            }
        }

        // The elements are independent of each other, so their orders merge into one.
        combined.answer = SearchAnswer::Order(Point::in_order(&points, sorted_ops.len()));
        Some(combined)
    }

    /// Searches for a legal order of `ops`, which all concern the element that `register` models.
    fn search_one(
        &mut self,
        register: Arithmetic,
        ops: &[u32],
        limits: Limits<'_>,
    ) -> Option<Found> {
        let rows = ops
            .iter()
            .map(|&op| as_register_row(self.key.row(op), self.boolean_ids, &self.formulas));
        self.rows.clear();
        self.rows.extend(rows);
        let (result, _) = search_rows(register, &self.rows, limits)?;
        Some(result)
    }
}

/// Lets each operation of an element's order take effect at the latest call so far.
fn add_points(order: &[u32], ops: &[u32], points: &mut Vec<Point>) {
    let mut place = 0;
    points.extend(order.iter().map(|&number| {
        let op = ops[number as usize];
        place = op.max(place);
        Point { place, op }
    }));
}

/// The elements of a key, numbered.
struct ByElement {
    /// Each operation as a point whose `place` is its element's number, so that sorting groups
    /// them.
    elements: Vec<Point>,
    starts_present: Vec<bool>,
}

impl ByElement {
    fn new(set: &Set, key: KeyRows<'_>) -> Option<Self> {
        let mut numbers = FxHashMap::default();
        let mut elements = Vec::with_capacity(key.numbers.len());
        let mut starts_present = Vec::new();
        for (op, row) in (0..).zip(key.rows()) {
            let next = narrow(starts_present.len());
            let place = *numbers.entry(row.argument).or_insert(next);
            if place == next {
                starts_present.push(starts_with(set, key, row));
            }
            elements.push(Point { place, op });
        }
        let are_distinct = numbers.keys().all(|&element| key.is_canonical(element));
        are_distinct.then_some(ByElement {
            elements,
            starts_present,
        })
    }
}

fn starts_with(set: &Set, key: KeyRows<'_>, row: &compact::Row) -> bool {
    !set.initial().is_empty()
        && numbered(key.history.values(), row.argument)
            .is_some_and(|element| set.initial().binary_search(&element).is_ok())
}

/// The value ids of `true` and `false` in a history.
#[derive(Clone, Copy)]
struct BooleanIds {
    yes: Option<ValueId>,
    no: Option<ValueId>,
}

impl BooleanIds {
    fn among(values: &Values) -> Self {
        BooleanIds {
            yes: values.find(&Value::Bool(true)),
            no: values.find(&Value::Bool(false)),
        }
    }

    /// 0 if an operation tells nothing, 1 for `false` and 2 for `true`.
    fn number(self, row: &compact::Row) -> usize {
        usize::from(Some(row.answer) == self.no) + 2 * usize::from(Some(row.answer) == self.yes)
    }

    fn covers(self, row: &compact::Row) -> bool {
        let is_silent = (row.answer == ValueId::ABSENT) | (row.answer == ValueId::NULL);
        let has_result = (self.number(row) != 0) & row.fate.happened();
        matches!(row.action, Action::Add | Action::Remove | Action::Contains)
            & (row.argument != ValueId::ABSENT)
            & (is_silent | has_result)
    }
}

/// 0 for `contains`, 1 for `add` and 2 for `remove`.
fn action_number(row: &compact::Row) -> usize {
    usize::from(row.action == Action::Add) + 2 * usize::from(row.action == Action::Remove)
}

/// The formulas, indexed by action and answer. Both are unpredictable, so a table beats branches.
fn formulas() -> [[Formula; 3]; 3] {
    let missing = Formula::at(MISSING);
    let present = Formula::at(PRESENT);
    [
        [Formula::ALWAYS, missing, present],
        [
            Formula::ALWAYS.setting(PRESENT),
            present,
            missing.setting(PRESENT),
        ],
        [
            Formula::ALWAYS.setting(MISSING),
            missing,
            present.setting(MISSING),
        ],
    ]
}

fn replay(
    set: &Set,
    key: KeyRows<'_>,
    boolean_ids: BooleanIds,
    order: &[u32],
) -> Result<(), String> {
    let mut members = FxHashMap::default();
    key.replay(order, |_, row| {
        let is_present = members
            .entry(row.argument)
            .or_insert_with(|| starts_with(set, key, row));
        let adds = row.action == Action::Add;
        let result = *is_present != adds;
        *is_present = adds | (*is_present & (row.action == Action::Contains));
        // The answer may be missing, but must not be the opposite of the result.
        Some(row.answer) != [boolean_ids.yes, boolean_ids.no][usize::from(result)]
    })
}

/// Restates an operation on a set as one on its element's bit.
fn as_register_row(
    row: &compact::Row,
    boolean_ids: BooleanIds,
    formulas: &[[Formula; 3]; 3],
) -> Row<Formula> {
    Row {
        called: row.called,
        returned: row.returned,
        label: formulas[action_number(row)][boolean_ids.number(row)],
    }
}
