//! A run with one fault of each allowed kind in turn, under one of the other workloads.
//!
//! Workloads and faults are otherwise dealt independently, so a rare workload would meet a rare
//! fault only after hundreds of runs. The workloads take turns in these runs. The usual workload
//! needs none, because the tours have it.

use super::tour::{self, Share};
use crate::hunt::deck::{Cards, DECK};
use crate::hunt::recipe::ROUND;
use crate::hunt::run::Run;
use crate::plan::Scenario;
use crate::workload::WorkloadKind;

/// How many seeds of a deck get such a run. On real servers these runs are not short, so only the
/// longer half of a round has them.
const ON_REAL_SERVERS: usize = 5;
const IN_A_SIMULATION: usize = 1;
const IS_DUE: &[(bool, Cards)] = &[
    (true, Cards::new(ON_REAL_SERVERS, IN_A_SIMULATION)),
    (
        false,
        Cards::new(20 - ON_REAL_SERVERS, 20 - IN_A_SIMULATION),
    ),
];

/// The workload of one run, and the kinds of faults that it meets there.
struct Pairing {
    workload: WorkloadKind,
    share: Share,
}

pub(super) fn is_due(run: &Run<'_>) -> bool {
    number(run).is_some()
}

pub(super) fn fits(run: &Run<'_>) -> bool {
    pairing(run).is_some_and(|pairing| tour::has_room_for(run, pairing.share))
}

pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    if let Some(pairing) = pairing(run) {
        scenario.workload.get_or_insert_default().name = Some(pairing.workload);
        tour::draw_share(run, pairing.share, scenario);
    }
}

fn pairing(run: &Run<'_>) -> Option<Pairing> {
    let number = usize::try_from(number(run)?).ok()?;
    let mut workloads = run.hunt.workloads();
    workloads.retain(|kind| *kind != run.hunt.usual.workload.name);
    let count = workloads.len();
    let workload = workloads[number.checked_rem(count)?];
    // A scenario that sets its time may leave room for only a part of the kinds.
    let share = if run.hunt.scenario.time.is_none() || tour::has_room_for(run, Share::All) {
        Share::All
    } else {
        Share::Part(number / count % tour::PARTS)
    };
    Some(Pairing { workload, share })
}

/// Which of all such runs this is, counted from seed 0. `None` if the seed gets none.
fn number(run: &Run<'_>) -> Option<u64> {
    let card = run.dealer().card(IS_DUE, "hunt pairs");
    let earlier = if run.hunt.is_simulated() {
        run.seed / DECK * IN_A_SIMULATION as u64
    } else if run.seed % ROUND >= DECK {
        run.seed / ROUND * ON_REAL_SERVERS as u64
    } else {
        return None;
    };
    card.value.then_some(earlier + card.number as u64)
}
