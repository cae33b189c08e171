//! A stretch of a partition, cut out of its middle.

use testimony_core::Position;

use crate::spec::partition::Op;

/// The most states that are worth trying at the beginning of a stretch.
pub(crate) const MOST_STATES: usize = 512;

/// The operations of a stretch, and what came before.
pub(crate) struct Stretch<'a, I, O> {
    /// The operations that must have taken effect before the stretch begins.
    pub(crate) old: Vec<&'a Op<I, O>>,
    /// When the last operation of `old` returned. Any other operation called by then may take
    /// effect before the stretch, within it, or never.
    pub(crate) begins: Position,
    /// The operations called after `begins`, and the impure ones that were open then.
    pub(crate) ops: Vec<Op<I, O>>,
}

impl<I, O> Stretch<'_, I, O> {
    /// The operations that may have taken effect before the stretch begins.
    pub(crate) fn open(&self) -> impl Iterator<Item = &Op<I, O>> {
        self.ops.iter().filter(|op| op.called <= self.begins)
    }

    /// The earliest return of a required operation for which `what` gives a value, with that value.
    pub(crate) fn first<'s, T>(
        &'s self,
        what: impl Fn(&'s Op<I, O>) -> Option<T>,
    ) -> Option<(Position, T)> {
        let found = |op: &'s Op<I, O>| Some((op.returned?, what(op)?));
        self.ops
            .iter()
            .filter_map(found)
            .min_by_key(|(end, _)| *end)
    }
}
