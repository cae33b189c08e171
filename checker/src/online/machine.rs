//! Numbers a model's states and operations, and caches its steps. For endless histories, it can
//! drop those that are no longer in use.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::follow::{Follow, Place};
use crate::search::table::Interner;

/// A state's number.
pub(super) type MachineState = u32;
/// The number of an operation's input and answer.
pub(super) type MachineLabel = u32;

const ILLEGAL: u32 = u32::MAX;

/// A machine of fewer bytes than this is never compacted.
const SMALL: usize = 4 << 20;

/// The states and operations that are in use, numbered, and the steps between them.
pub(super) struct Machine<M: Follow> {
    model: Arc<M>,
    labels: Interner<(M::Input, Option<M::Output>)>,
    pure: Vec<bool>,
    states: Interner<M::State>,
    steps: FxHashMap<(MachineState, MachineLabel), u32>,
    needs: FxHashMap<(MachineState, MachineLabel), Arc<[MachineLabel]>>,
    /// How many steps were taken, cached ones included.
    taken: u64,
    /// Bytes that the states own, as the model counts them.
    owned: usize,
    /// The size in bytes above which unused states and labels are dropped.
    full: usize,
}

impl<M: Follow> Machine<M> {
    /// A machine that knows only the initial state, which has number 0.
    pub(super) fn new(model: M) -> Self {
        let mut machine = Machine::empty(Arc::new(model));
        let initial = machine.model.init();
        machine.state(initial);
        machine
    }

    fn empty(model: Arc<M>) -> Self {
        Machine {
            model,
            labels: Interner::new(),
            pure: Vec::new(),
            states: Interner::new(),
            steps: FxHashMap::default(),
            needs: FxHashMap::default(),
            taken: 0,
            owned: 0,
            full: SMALL,
        }
    }

    pub(super) fn label(&mut self, input: &M::Input, seen: Option<&M::Output>) -> MachineLabel {
        let (label, new) = self.labels.intern((input.clone(), seen.cloned()));
        if new {
            self.pure.push(self.model.is_pure(input, seen));
        }
        label
    }

    /// The label of an operation at its place.
    pub(super) fn label_at(
        &mut self,
        input: &M::Input,
        place: Place,
        seen: Option<&M::Output>,
    ) -> MachineLabel {
        let input = self.model.placed(input, place);
        self.label(&input, seen)
    }

    fn input(&self, label: MachineLabel) -> &M::Input {
        let (input, _) = self.labels.get(label);
        input
    }

    fn compute(&mut self, state: MachineState, label: MachineLabel) -> u32 {
        let (input, seen) = self.labels.get(label);
        let next = self
            .model
            .step(self.states.get(state), input, seen.as_ref());
        let next = next.map_or(ILLEGAL, |next| self.state(next));
        self.steps.insert((state, label), next);
        next
    }

    fn state(&mut self, state: M::State) -> MachineState {
        let bytes = self.model.state_bytes(&state);
        let (number, new) = self.states.intern(state);
        if new {
            self.owned += bytes;
        }
        number
    }

    /// How many steps were taken so far.
    pub(super) fn taken(&self) -> u64 {
        self.taken
    }

    /// The memory in use, in bytes.
    pub(super) fn bytes(&self) -> usize {
        let step = size_of::<(MachineState, MachineLabel, u32)>() + 1;
        let label = size_of::<(M::Input, Option<M::Output>)>();
        self.owned
            + self.states.bytes()
            + self.pure.len() * (3 * label + 1)
            + self.steps.capacity() * step
    }

    /// Whether the machine has grown enough to be compacted by a [`Migration`].
    pub(super) fn is_full(&self) -> bool {
        self.bytes() > self.full
    }
}

/// A machine without its model's types, so that a frontier is compiled once for all models.
pub(super) trait Steps {
    /// The label of an operation that takes effect early; see [`Follow::ahead`].
    fn ahead(&mut self, label: MachineLabel) -> MachineLabel;
    /// Whether it can matter to `other` that `label` takes effect before it.
    fn matters(&self, label: MachineLabel, other: MachineLabel) -> bool;
    /// The labels that must precede an operation, if they are known.
    fn needs(&mut self, state: MachineState, label: MachineLabel) -> Option<Arc<[MachineLabel]>>;
    /// Whether an operation has the input of one that is needed.
    fn has_input_of(&self, label: MachineLabel, need: MachineLabel) -> bool;
    fn is_pure(&self, label: MachineLabel) -> bool;
    /// The state after an operation, or `None` where it is illegal.
    fn step(&mut self, state: MachineState, label: MachineLabel) -> Option<MachineState>;
    /// Bytes that a state takes, on average.
    fn bytes_of_a_state(&self) -> usize;
}

impl<M: Follow> Steps for Machine<M> {
    fn ahead(&mut self, label: MachineLabel) -> MachineLabel {
        let (input, seen) = self.labels.get(label);
        match M::ahead(input, seen.as_ref()) {
            Some((input, seen)) => self.label(&input, seen.as_ref()),
            None => label,
        }
    }

    fn matters(&self, label: MachineLabel, other: MachineLabel) -> bool {
        M::matters(self.input(label), self.input(other))
    }

    fn needs(&mut self, state: MachineState, label: MachineLabel) -> Option<Arc<[MachineLabel]>> {
        if let Some(needs) = self.needs.get(&(state, label)) {
            return Some(Arc::clone(needs));
        }
        let (input, seen) = self.labels.get(label);
        let needs = M::needs(self.states.get(state), input, seen.as_ref())?;
        let needs: Arc<[MachineLabel]> = needs.iter().map(|need| self.label(need, None)).collect();
        self.needs.insert((state, label), Arc::clone(&needs));
        Some(needs)
    }

    fn has_input_of(&self, label: MachineLabel, need: MachineLabel) -> bool {
        self.input(label) == self.input(need)
    }

    fn is_pure(&self, label: MachineLabel) -> bool {
        self.pure[label as usize]
    }

    fn step(&mut self, state: MachineState, label: MachineLabel) -> Option<MachineState> {
        self.taken += 1;
        let next = match self.steps.get(&(state, label)) {
            Some(&next) => next,
            None => self.compute(state, label),
        };
        (next != ILLEGAL).then_some(next)
    }

    fn bytes_of_a_state(&self) -> usize {
        self.owned / self.states.len() + size_of::<M::State>()
    }
}

/// Copies the states and labels that are in use to an empty machine.
pub(super) struct Migration<'m, M: Follow> {
    from: &'m Machine<M>,
    to: Machine<M>,
    states: FxHashMap<MachineState, MachineState>,
    labels: FxHashMap<MachineLabel, MachineLabel>,
}

impl<'m, M: Follow> Migration<'m, M> {
    pub(super) fn from(from: &'m Machine<M>) -> Self {
        let mut to = Machine::empty(Arc::clone(&from.model));
        to.state(from.states.get(0).clone());
        Migration {
            from,
            to,
            states: FxHashMap::default(),
            labels: FxHashMap::default(),
        }
    }

    /// The new number of a state.
    pub(super) fn state(&mut self, old: MachineState) -> MachineState {
        let Migration {
            from, to, states, ..
        } = self;
        *states
            .entry(old)
            .or_insert_with(|| to.state(from.states.get(old).clone()))
    }

    /// The new number of a label.
    pub(super) fn label(&mut self, old: MachineLabel) -> MachineLabel {
        let Migration {
            from, to, labels, ..
        } = self;
        *labels.entry(old).or_insert_with(|| {
            let (input, seen) = from.labels.get(old);
            to.label(input, seen.as_ref())
        })
    }

    /// The machine that everything in use has been moved to. It fills up when it holds a few times
    /// as much, so that moving costs little for each event.
    pub(super) fn done(self) -> Machine<M> {
        let mut to = self.to;
        to.taken = self.from.taken;
        to.full = SMALL.max(to.bytes() * 4);
        to
    }
}
