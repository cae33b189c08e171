//! A model seen through numbers: states and operations interned, transitions computed once. The
//! model's types end here, so that each search is compiled once for all models.

use rustc_hash::FxHashMap;

use super::table::Interner;
use crate::spec::model::Model;
use crate::spec::partition::{Op, narrow};

/// A state's number.
pub(crate) type StateId = u32;
/// The number of an operation's input and answer; operations that share it behave alike.
pub(crate) type Label = u32;

const ILLEGAL: u32 = u32::MAX;
/// A transition that has not been asked for yet.
const UNKNOWN: u32 = u32::MAX - 1;

/// The part of a model's behaviour that a search has met.
pub(crate) struct Automaton<'m> {
    model: Box<dyn Numbered + 'm>,
    /// The properties of each label.
    properties: Vec<LabelProperties>,
    /// The cached answers of [`Model::is_lost`].
    lost: FxHashMap<(StateId, Label), bool>,
    transitions: Transitions,
    /// The state that each write has led to.
    written: FxHashMap<Label, StateId>,
    false_claim: Option<Label>,
    looked: u64,
}

/// The properties of an operation that hold in every state.
#[derive(Clone, Copy, Debug)]
struct LabelProperties {
    pure: bool,
    overwrites: bool,
    grows: bool,
    tells: bool,
}

impl LabelProperties {
    /// Asks the model about the operation with this input and answer.
    fn of<M: Model>(model: &M, input: &M::Input, answer: Option<&M::Output>) -> Self {
        LabelProperties {
            pure: model.is_pure(input, answer),
            overwrites: model.overwrites(input, answer) && !model.is_pure(input, answer),
            grows: model.grows(input, answer),
            tells: model.tells_growth(input, answer),
        }
    }
}

/// An operation whose input and answer are replaced by one interned number, its label.
pub(crate) type Labelled = Op<Label, ()>;

/// A partition as the searches take it.
pub(crate) struct Problem<'m> {
    pub(crate) automaton: Automaton<'m>,
    pub(crate) ops: Vec<Labelled>,
    /// The states to begin in. The model's initial state has number 0.
    pub(crate) starts: Vec<StateId>,
}

impl<'m> Problem<'m> {
    /// Interns a model's states and operations as integers, so that the searches do not depend on
    /// its types and can cache its transitions.
    pub(crate) fn new<M: Model>(
        model: &'m M,
        starts: Vec<M::State>,
        ops: &'m [Op<M::Input, M::Output>],
    ) -> Self {
        let mut interned = Typed::new(model);

        // Operations with equal input and answer behave alike, so give them the same label.
        let mut properties = Vec::new();
        let mut labelled_ops = Vec::with_capacity(ops.len());
        for op in ops {
            let answer = op.seen.as_ref();
            let (label, is_new) = interned.labels.intern((&op.input, answer));
            if is_new {
                properties.push(LabelProperties::of(model, &op.input, answer));
            }
            labelled_ops.push(with_label(op, label));
        }

        let start_ids = starts.into_iter().map(|state| interned.state(state));
        Problem {
            starts: start_ids.collect(),
            ops: labelled_ops,
            automaton: Automaton::new(Box::new(interned), properties),
        }
    }
}

/// A copy of `op` with `label` in place of its input and answer.
fn with_label<I, O>(op: &Op<I, O>, label: Label) -> Labelled {
    Op {
        source: op.source,
        input: label,
        seen: None,
        called: op.called,
        returned: op.returned,
        after: op.after,
    }
}

/// The queries that an automaton makes to its model for a new state or label.
trait Numbered {
    fn step(&mut self, state: StateId, label: Label) -> Option<StateId>;
    fn is_lost(&self, state: StateId, label: Label) -> bool;
    fn describe(&self, label: Label) -> String;
    fn states(&self) -> usize;
    fn bytes(&self) -> usize;
}

/// A model, with the tables that map labels and state numbers back to its own types.
struct Typed<'m, M: Model> {
    model: &'m M,
    labels: Interner<(&'m M::Input, Option<&'m M::Output>)>,
    states: Interner<M::State>,
    /// Bytes that the states own, as the model counts them.
    owned: usize,
}

impl<'m, M: Model> Typed<'m, M> {
    /// Creates the tables, and interns the initial state first so that it gets the number 0.
    fn new(model: &'m M) -> Self {
        let mut typed = Typed {
            model,
            labels: Interner::new(),
            states: Interner::new(),
            owned: 0,
        };
        typed.state(model.init());
        typed
    }

    fn state(&mut self, state: M::State) -> StateId {
        let bytes = self.model.state_bytes(&state);
        let (number, new) = self.states.intern(state);
        if new {
            self.owned += bytes;
        }
        number
    }
}

impl<M: Model> Numbered for Typed<'_, M> {
    fn step(&mut self, state: StateId, label: Label) -> Option<StateId> {
        let (input, seen) = *self.labels.get(label);
        let next = self.model.step(self.states.get(state), input, seen)?;
        Some(self.state(next))
    }

    fn is_lost(&self, state: StateId, label: Label) -> bool {
        let (input, seen) = *self.labels.get(label);
        self.model.is_lost(self.states.get(state), input, seen)
    }

    fn describe(&self, label: Label) -> String {
        let (input, seen) = *self.labels.get(label);
        self.model.describe(input, seen)
    }

    fn states(&self) -> usize {
        self.states.len()
    }

    fn bytes(&self) -> usize {
        self.owned + self.states.bytes()
    }
}

impl<'m> Automaton<'m> {
    /// Creates an automaton whose caches are empty.
    fn new(model: Box<dyn Numbered + 'm>, properties: Vec<LabelProperties>) -> Self {
        Automaton {
            model,
            properties,
            lost: FxHashMap::default(),
            transitions: Transitions::default(),
            written: FxHashMap::default(),
            false_claim: None,
            looked: 0,
        }
    }

    pub(crate) fn is_pure(&self, label: Label) -> bool {
        self.properties[label as usize].pure
    }

    pub(crate) fn overwrites(&self, label: Label) -> bool {
        self.properties[label as usize].overwrites
    }

    /// All states that the operations can lead to, however often each happens; `None` if they are
    /// more than `most`.
    pub(crate) fn reachable(&mut self, most: usize) -> Option<Vec<StateId>> {
        let mut states = vec![0];
        let mut at = 0;
        while let Some(&state) = states.get(at) {
            for label in 0..narrow(self.labels()) {
                if !self.is_pure(label)
                    && let Some(next) = self.step(state, label)
                    && !states.contains(&next)
                {
                    if states.len() == most {
                        return None;
                    }
                    states.push(next);
                }
            }
            at += 1;
        }
        Some(states)
    }

    /// Whether an operation only [grows](Model::grows) the object, in every state.
    pub(crate) fn grows(&self, label: Label) -> bool {
        self.properties[label as usize].grows
    }

    /// Whether an operation's answer lets the lookahead rule out states; see [`Model::is_lost`].
    pub(crate) fn tells(&self, label: Label) -> bool {
        self.properties[label as usize].tells
    }

    /// Whether an operation is illegal in a state, and in all that it can grow into.
    pub(crate) fn is_lost(&mut self, state: StateId, label: Label) -> bool {
        if !self.properties[label as usize].tells {
            return false;
        }
        self.looked += 1;
        *self
            .lost
            .entry((state, label))
            .or_insert_with(|| self.model.is_lost(state, label))
    }

    pub(crate) fn labels(&self) -> usize {
        self.properties.len()
    }

    /// How many states were met.
    pub(crate) fn states(&self) -> usize {
        self.model.states()
    }

    /// The state after an operation, or `None` where it is illegal.
    #[inline(always)]
    pub(crate) fn step(&mut self, state: StateId, label: Label) -> Option<StateId> {
        self.looked += 1;
        let next = match self.transitions.get(state, label) {
            UNKNOWN => self.compute(state, label),
            next => next,
        };
        (next != ILLEGAL).then_some(next)
    }

    /// How often a transition was looked up.
    pub(crate) fn looked(&self) -> u64 {
        self.looked
    }

    /// Asks the model for a transition, checks it against the label's properties, and caches it.
    #[inline(never)]
    fn compute(&mut self, state: StateId, label: Label) -> u32 {
        let next = self.model.step(state, label).unwrap_or(ILLEGAL);
        if self.is_pure(label) && next != ILLEGAL && next != state {
            self.false_claim = Some(label);
        }
        if self.overwrites(label) {
            let written = self.written.entry(label).or_insert(next);
            if next == ILLEGAL || *written != next {
                self.false_claim = Some(label);
            }
        }
        self.transitions
            .set(state, label, next, self.properties.len());
        next
    }

    /// An error message, if a transition contradicted the model's `is_pure` or `overwrites`.
    pub(crate) fn false_claim(&self) -> Option<String> {
        let label = self.false_claim?;
        let claim = if self.is_pure(label) {
            "pure that changes"
        } else {
            "an overwrite that depends on"
        };
        Some(format!(
            "the model calls an operation {claim} the state: {}",
            self.model.describe(label)
        ))
    }

    /// The memory in use, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let lost = self.lost.capacity() * (size_of::<(StateId, Label, bool)>() + 1);
        self.model.bytes() + self.transitions.bytes() + lost * 3
    }
}

/// Transitions by state and label: in a table where labels are few, hashed where they are many.
#[derive(Debug, Default)]
struct Transitions {
    /// The number of labels in a row of the table; 0 while there is no table.
    stride: usize,
    /// One row for each of the first states.
    rows: Vec<u32>,
    /// The transitions outside the table, in several maps, so that growing one never takes long.
    others: Vec<FxHashMap<(StateId, Label), u32>>,
    /// The entries that the maps have room for, together.
    hashed_room: usize,
}

impl Transitions {
    /// The most distinct operations (labels) for which transitions are cached in a dense table.
    const MOST_LABELS: usize = 512;
    /// The most entries of the table.
    const MOST_ENTRIES: usize = 1 << 21;
    /// The number of hash maps over which the transitions outside the dense table are spread.
    const MAPS: usize = 64;

    #[inline(always)]
    fn get(&self, state: StateId, label: Label) -> u32 {
        if (label as usize) < self.stride {
            let at = state as usize * self.stride + label as usize;
            if let Some(&next) = self.rows.get(at) {
                return next;
            }
        }
        self.hashed(state, label)
    }

    #[inline(never)]
    fn hashed(&self, state: StateId, label: Label) -> u32 {
        if self.others.is_empty() {
            return UNKNOWN;
        }
        let map = &self.others[Self::map_of(state, label)];
        map.get(&(state, label)).copied().unwrap_or(UNKNOWN)
    }

    fn set(&mut self, state: StateId, label: Label, next: u32, labels: usize) {
        if self.stride == 0 && labels <= Self::MOST_LABELS {
            self.stride = labels;
        }
        let entries = (state as usize + 1) * self.stride;
        if (label as usize) < self.stride && entries <= Self::MOST_ENTRIES {
            if self.rows.len() < entries {
                self.rows.resize(entries, UNKNOWN);
            }
            self.rows[state as usize * self.stride + label as usize] = next;
        } else {
            if self.others.is_empty() {
                self.others.resize_with(Self::MAPS, FxHashMap::default);
            }
            let map = &mut self.others[Self::map_of(state, label)];
            let room = map.capacity();
            map.insert((state, label), next);
            self.hashed_room += map.capacity() - room;
        }
    }

    fn map_of(state: StateId, label: Label) -> usize {
        (state.wrapping_mul(31) ^ label) as usize % Self::MAPS
    }

    fn bytes(&self) -> usize {
        let hashed = size_of::<(StateId, Label, u32)>() + 1;
        self.rows.capacity() * size_of::<u32>() + self.hashed_room * hashed * 3
    }
}
