//! The independent choices from which a run is drawn.
//!
//! Each choice is dealt from a deck of its own, which is shuffled anew for every [`DECK`] seeds. A
//! short hunt thus tries every value of each choice, and a long one all their combinations.

use std::fmt;

use crate::chance::Chance;

/// The number of consecutive seeds over which the values of each choice are dealt, like the cards
/// of a shuffled deck.
const DECK: u64 = 20;
/// The number of seeds after which the lengths of runs repeat. On real servers the first `DECK` of
/// them have short runs.
pub(super) const ROUND: u64 = 2 * DECK;
/// A tour injects each kind of fault once, and is split over this many runs.
pub(super) const TOUR_PARTS: usize = 3;

/// The faults with which a run first disturbs a healthy cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Opening {
    /// The run begins with a triggered fault, mostly a partition that cuts the leader off.
    Cut,
    /// An operator's request: a transfer, a change of the members, or a snapshot.
    Request,
    /// The run has a schedule of a few kinds of faults, beside its triggered ones.
    Schedule,
    /// Long partitions around the leader, each with a second fault during it.
    Stages,
    /// One fault of each allowed kind in turn. The kinds are split over several runs, and the
    /// number says which share this run has.
    Tour(usize),
    /// A node is away until it has missed thousands of updates.
    Backlog,
    /// The faults of `testimony run`.
    Usual,
    Nothing,
}

/// The events of nodes at which triggers inject further faults after the first one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StrikeAt {
    Rare,
    /// Faults follow a node's answers to clients and its syncs, so that no leader lasts.
    Service,
    /// Faults come just before a sync or a rename, so that an operation on the disk stays half
    /// done.
    DiskCall,
    Never,
}

/// What the clients call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallMix {
    /// Reads and appends where the system has those, since an append hides no lost update.
    Appends,
    /// The usual operations in a drawn mix.
    Mixed,
    Transactions,
    Watches,
    /// Any other workload that the target takes.
    Other,
    /// The load of `testimony run`.
    Usual,
}

/// How long the faults go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Length {
    Short,
    Medium,
    Long,
}

/// The values of a choice, each with how many of `DECK` seeds get it: on real servers, and in a
/// simulation.
type Deck<T> = &'static [(T, [usize; 2])];

/// How many of `DECK` seeds begin with each kind of disturbance. A simulation needs no tour of all
/// faults and no run without any: its many schedules cover every kind, and its warm-ups have none.
const OPENINGS: Deck<Opening> = &[
    (Opening::Cut, [5, 7]),
    (Opening::Request, [2, 5]),
    (Opening::Schedule, [2, 4]),
    (Opening::Stages, [5, 2]),
    (Opening::Tour(0), [1, 0]),
    (Opening::Tour(1), [1, 0]),
    (Opening::Tour(2), [1, 0]),
    (Opening::Backlog, [1, 1]),
    (Opening::Usual, [1, 1]),
    (Opening::Nothing, [1, 0]),
];
const MOMENTS: Deck<StrikeAt> = &[
    (StrikeAt::Rare, [11, 15]),
    (StrikeAt::Service, [5, 3]),
    (StrikeAt::DiskCall, [3, 0]),
    (StrikeAt::Never, [1, 2]),
];
const CALLS: Deck<CallMix> = &[
    (CallMix::Appends, [9, 10]),
    (CallMix::Mixed, [4, 5]),
    (CallMix::Transactions, [3, 3]),
    (CallMix::Watches, [3, 1]),
    (CallMix::Other, [1, 1]),
];
/// How many of `DECK` seeds have a high rate of calls. Only a simulation gets one, in a short run.
const IS_DENSE: Deck<bool> = &[(true, [0, 7]), (false, [20, 13])];
const CATCHES_UP: Deck<bool> = &[(true, [10, 7]), (false, [10, 13])];
/// How many of `DECK` seeds make an admin request during every long partition. A simulation needs
/// no such run, because enough of its many partitions draw a request by chance.
const ALWAYS_REQUESTS: Deck<bool> = &[(true, [7, 0]), (false, [13, 20])];
const KILLS_LAGGARDS: Deck<bool> = &[(true, [14, 0]), (false, [6, 20])];

/// The choices of one run. It displays as a few words for a list of runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RunRecipe {
    pub(super) opening: Opening,
    pub(super) moment: StrikeAt,
    pub(super) calls: CallMix,
    pub(super) length: Length,
    /// Whether every node has to catch up between two episodes of triggered faults.
    pub(super) catches_up: bool,
    /// Whether the rate is above the usual one, so that calls fall into brief windows.
    pub(super) is_dense: bool,
    pub(super) staging: Staging,
}

/// The choices that hold for all stages of a run. A stage is a long partition with a second fault
/// during it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Staging {
    /// Whether an admin request is made during each partition.
    pub(super) always_requests: bool,
    /// Whether the followers that fall behind before clients stop updating are killed, and not cut
    /// off. They then return without a higher term, so no election helps them to catch up.
    pub(super) kills_laggards: bool,
}

impl RunRecipe {
    pub(super) fn of(seed: u64, is_simulated: bool) -> Self {
        let column = usize::from(is_simulated);
        let is_dense = deal(IS_DENSE, column, seed, "hunt rates");
        RunRecipe {
            is_dense,
            opening: match deal(OPENINGS, column, seed, "hunt openings") {
                // Injecting each kind of fault once gains nothing from a longer run, so only the
                // short runs of a round do it.
                Opening::Tour(_) if seed % ROUND >= DECK => Opening::Stages,
                opening => opening,
            },
            staging: Staging {
                always_requests: deal(ALWAYS_REQUESTS, column, seed, "hunt requests"),
                kills_laggards: deal(KILLS_LAGGARDS, column, seed, "hunt lag"),
            },
            moment: deal(MOMENTS, column, seed, "hunt moments"),
            calls: deal(CALLS, column, seed, "hunt calls"),
            catches_up: deal(CATCHES_UP, column, seed, "hunt calm"),
            length: match seed % ROUND {
                _ if is_dense => Length::Short,
                _ if is_simulated => Length::Long,
                ..DECK => Length::Short,
                DECK..32 => Length::Medium,
                _ => Length::Long,
            },
        }
    }

    /// Overrides the triggers and the mix of calls where they would defeat the run's main faults,
    /// its `opening`.
    pub(super) fn reconciled(mut self) -> Self {
        match self.opening {
            Opening::Cut | Opening::Request | Opening::Schedule => {}
            // Triggered faults would end the states that long partitions build, and keep planned
            // faults waiting.
            Opening::Stages | Opening::Tour(_) => self.moment = StrikeAt::Never,
            Opening::Backlog => {
                self.calls = CallMix::Mixed;
                if self.moment != StrikeAt::DiskCall {
                    self.moment = StrikeAt::Rare;
                }
            }
            Opening::Usual | Opening::Nothing => {
                self.moment = StrikeAt::Never;
                self.calls = CallMix::Usual;
            }
        }
        self
    }
}

/// The value of one choice for a seed. Each block of `DECK` seeds shuffles the values alike, and
/// each seed takes the one at its own position, so the block has every value as often as `deck`
/// says.
fn deal<T: Copy>(deck: Deck<T>, column: usize, seed: u64, name: &str) -> T {
    let mut cards = Vec::from_iter(
        deck.iter()
            .flat_map(|(value, counts)| vec![*value; counts[column]]),
    );
    Chance::new(seed / DECK, name).shuffle(&mut cards);
    cards[(seed % DECK) as usize]
}

impl fmt::Display for RunRecipe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.opening {
            Opening::Cut => "cuts",
            Opening::Request => "requests",
            Opening::Schedule => "planned faults",
            Opening::Stages => "long cuts",
            Opening::Tour(_) => "faults in turn",
            Opening::Backlog => "a backlog",
            Opening::Usual => "usual faults",
            Opening::Nothing => "no faults",
        })?;
        f.write_str(match self.moment {
            StrikeAt::Rare => ", strikes at rare events",
            StrikeAt::Service => ", strikes at answers",
            StrikeAt::DiskCall => ", strikes before syncs and renames",
            StrikeAt::Never => "",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_dealt_whole<T: Copy + PartialEq>(deck: Deck<T>) -> bool {
        (0..2).all(|column| {
            let dealt =
                Vec::from_iter((DECK..2 * DECK).map(|seed| deal(deck, column, seed, "test")));
            deck.iter().all(|(value, counts)| {
                dealt.iter().filter(|card| *card == value).count() == counts[column]
            })
        })
    }

    #[test]
    fn the_seeds_of_a_deck_get_each_of_its_cards() {
        assert!(is_dealt_whole(OPENINGS) && is_dealt_whole(MOMENTS));
        assert!(is_dealt_whole(ALWAYS_REQUESTS) && is_dealt_whole(KILLS_LAGGARDS));
        assert!(is_dealt_whole(CALLS) && is_dealt_whole(CATCHES_UP) && is_dealt_whole(IS_DENSE));
    }
}
