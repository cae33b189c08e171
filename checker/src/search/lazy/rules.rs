//! The search's interface to an object, and its implementation for any model's automaton.

use testimony_core::Position;

use crate::search::automaton::{Automaton, Label, StateId};

/// The most start states from which the search tries to refute a window of the history.
pub(super) const MOST_STATES: usize = 64;

/// An operation as the search takes it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Row<L> {
    pub(crate) called: Position,
    /// When the operation returned; [`NEVER`](testimony_core::compact::NEVER) if its outcome is
    /// unknown.
    pub(crate) returned: Position,
    pub(crate) label: L,
}

/// The start of a window, described relative to a configuration that the search reached there.
pub(super) struct Opening<'a, L> {
    pub(super) state: u64,
    /// The open updates whose effect is in `state` and has to be taken back.
    pub(super) undone: Vec<L>,
    /// The open updates that count as done at the start of the window.
    pub(super) done: Vec<L>,
    /// The open updates, and the updates of unknown outcome that have been called.
    pub(super) open: Vec<L>,
    pub(super) unknown: Vec<L>,
    /// The operations that are called within the window.
    pub(super) later: &'a [Row<L>],
}

/// An object whose states are numbers. Operations with equal labels behave alike.
pub(super) trait Rules {
    type Label: Copy + PartialEq;

    /// Whether a step takes no memory, and less time than a mispredicted branch.
    const IS_CHEAP: bool;

    fn initial(&self) -> u64;

    fn is_pure(&self, label: &Self::Label) -> bool;

    fn overwrites(&self, label: &Self::Label) -> bool;

    /// Whether an operation is legal, and if so the state after it.
    fn step(&mut self, state: u64, label: &Self::Label) -> (bool, u64);

    /// The states from which to search a window. Whatever the real state at its start allows, one
    /// of them allows too. `None` if there are too many.
    fn starts(&mut self, opening: &Opening<'_, Self::Label>) -> Option<Vec<u64>>;

    fn bytes(&self) -> usize;
}

/// Any model, through its table of transitions.
pub(super) struct Tabled<'a, 'm> {
    automaton: &'a mut Automaton<'m>,
    /// All reachable states, computed on first use. `Some(None)` if there are too many.
    reachable: Option<Option<Vec<StateId>>>,
}

impl<'a, 'm> Tabled<'a, 'm> {
    pub(super) fn new(automaton: &'a mut Automaton<'m>) -> Self {
        Tabled {
            automaton,
            reachable: None,
        }
    }
}

impl Rules for Tabled<'_, '_> {
    type Label = Label;

    const IS_CHEAP: bool = false;

    fn initial(&self) -> u64 {
        0
    }

    fn is_pure(&self, label: &Label) -> bool {
        self.automaton.is_pure(*label)
    }

    fn overwrites(&self, label: &Label) -> bool {
        self.automaton.overwrites(*label)
    }

    #[expect(
        clippy::cast_possible_truncation,
        reason = "states come from the automaton"
    )]
    fn step(&mut self, state: u64, label: &Label) -> (bool, u64) {
        let next = self.automaton.step(state as StateId, *label);
        (next.is_some(), next.map_or(state, u64::from))
    }

    fn starts(&mut self, _opening: &Opening<'_, Label>) -> Option<Vec<u64>> {
        let states = self
            .reachable
            .get_or_insert_with(|| self.automaton.reachable(MOST_STATES));
        Some(states.as_ref()?.iter().copied().map(u64::from).collect())
    }

    fn bytes(&self) -> usize {
        self.automaton.bytes()
    }
}
