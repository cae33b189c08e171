//! Messages arrive at most once, unless the scenario asks for duplicates.

use crate::fault::{Fault, Flaws, PlannedInjection};

/// Takes the doubled messages out of a schedule, and leaves the rest of it as it was drawn.
///
/// Maelstrom's network never doubles one (`send!` in its `src/maelstrom/net.clj` puts each into one
/// queue, once), and its tutorial has followers hand writes on to a leader that remembers nothing.
/// Such a program is right there, and would be called wrong for a fault that it never had to stand.
pub(crate) fn never_twice(drawn: &mut [PlannedInjection]) {
    for injection in drawn {
        if let Fault::Lossy { flaws, .. } = &mut injection.fault {
            *flaws = Flaws {
                doubled: 0,
                // A fault that does nothing at all could not be seen to take effect.
                lost: flaws.lost.max(u32::from(flaws.late == 0)),
                ..*flaws
            };
        }
    }
}
