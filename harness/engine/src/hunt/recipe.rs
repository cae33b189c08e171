//! The choices from which a run is drawn. Each is dealt from a deck of its own.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::deck::{Card, Cards, DECK, Dealer};
use super::dimensions::{Dimensions, Kinds, Overlap, UpdateCount, UpdateShare};
use super::openings::{OPENINGS, Opening};

/// The number of seeds after which the lengths of runs repeat. On real servers the first `DECK` of
/// them have short runs.
pub(super) const ROUND: u64 = 2 * DECK;
/// On real servers, the seeds of a round have long runs from this one on.
const FIRST_LONG: u64 = 32;
/// No run is lengthened beyond this time, however few faults it has.
pub(super) const TIME_MAX: Duration = Duration::from_secs(300);
/// Triggers need about this many failovers to inject more than two faults.
const FAILOVERS_MIN: u32 = 12;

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
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Length {
    /// The first runs of a round.
    Short,
    /// The runs in its middle.
    Medium,
    /// Its last runs.
    Long,
}

const MOMENTS: &[(StrikeAt, Cards)] = &[
    (StrikeAt::Rare, Cards::new(11, 15)),
    (StrikeAt::Service, Cards::new(5, 3)),
    (StrikeAt::DiskCall, Cards::new(3, 0)),
    (StrikeAt::Never, Cards::new(1, 2)),
];
const CALLS: &[(CallMix, Cards)] = &[
    (CallMix::Appends, Cards::new(9, 10)),
    (CallMix::Mixed, Cards::new(4, 5)),
    (CallMix::Transactions, Cards::new(3, 3)),
    (CallMix::Watches, Cards::new(3, 1)),
    (CallMix::Other, Cards::new(1, 1)),
];
/// Only a simulation gets a high rate of calls, in a short run.
const IS_DENSE: &[(bool, Cards)] = &[(true, Cards::new(0, 7)), (false, Cards::new(20, 13))];
/// Some bugs need a load that never lets up, so some runs keep their rate between faults.
const IS_STEADY: &[(bool, Cards)] = &[(true, Cards::new(2, 20)), (false, Cards::new(18, 0))];
const CATCHES_UP: &[(bool, Cards)] = &[(true, Cards::new(10, 7)), (false, Cards::new(10, 13))];
const HOLDS: &[(bool, Cards)] = &[(true, Cards::new(0, 8)), (false, Cards::new(20, 12))];

/// The choices of one run. It displays as a few words for a list of runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RunRecipe {
    pub(super) opening: Opening,
    /// Which of its opening's cards the seed was dealt, from 0.
    pub(super) opening_card: usize,
    pub(super) dimensions: Dimensions,
    pub(super) moment: StrikeAt,
    pub(super) calls: CallMix,
    pub(super) length: Length,
    /// Whether every node has to catch up between two episodes of triggered faults.
    pub(super) catches_up: bool,
    /// Whether the rate is above the usual one, so that calls fall into brief windows.
    pub(super) is_dense: bool,
    /// Whether the clients keep their rate between faults. Otherwise the run has a `calm_rate`.
    pub(super) is_steady: bool,
    /// Whether triggered faults now and then stay until a connected majority has served.
    pub(super) holds: bool,
}

impl RunRecipe {
    /// Chooses the properties of a seed's run, before they are fitted to each other and to a
    /// scenario.
    ///
    /// Each property is dealt to consecutive seeds like cards from a shuffled deck. Unlike
    /// independent draws, this gives each value its share within a few seeds.
    pub(super) fn dealt(dealer: Dealer) -> Self {
        let (fault_style, dimensions) = deal_opening(dealer);
        let is_dense = dealer.deal(IS_DENSE, "hunt rates");
        RunRecipe {
            opening: fault_style.value,
            opening_card: fault_style.number,
            dimensions,
            moment: dealer.deal(MOMENTS, "hunt moments"),
            calls: dealer.deal(CALLS, "hunt calls"),
            catches_up: dealer.deal(CATCHES_UP, "hunt calm"),
            holds: dealer.deal(HOLDS, "hunt holds"),
            is_dense,
            is_steady: dealer.deal(IS_STEADY, "hunt steady"),
            length: if is_dense {
                Length::Short
            } else if dealer.is_simulated {
                Length::Long
            } else {
                Length::of_seed(dealer.seed)
            },
        }
    }

    /// Takes the strikes and the load that the opening and the dimensions allow. Of the strikes, it
    /// takes the nearest to the dealt ones that the run can have.
    pub(super) fn fit_to_opening(&mut self, is_possible: impl Fn(StrikeAt) -> bool) {
        let row = self.opening.row();
        let dimensions = row.dimensions.unwrap_or(self.dimensions);
        self.dimensions = dimensions;

        // Faults overlap by the strikes that follow the first of an episode.
        if dimensions.overlap == Overlap::None || dimensions.kinds == Kinds::None {
            self.moment = StrikeAt::Never;
        } else if dimensions.overlap == Overlap::Full && self.moment == StrikeAt::Never {
            self.moment = StrikeAt::Rare;
        }
        let mut nearest = self.moment.nearest_first().iter().copied();
        let moment = nearest.find(|moment| row.strikes.contains(moment) && is_possible(*moment));
        self.moment = moment.unwrap_or(StrikeAt::Never);
        if !row.calls.contains(&self.calls) {
            self.calls = row.calls[0];
        }

        // Each read would return all of tens of thousands of appends.
        if dimensions.count == UpdateCount::Most && self.calls == CallMix::Appends {
            self.calls = CallMix::Mixed;
        }
        // A calm rate would leave too few updates for these.
        self.is_steady |= dimensions.has_usual_rate() || dimensions.share == UpdateShare::Least;
    }
}

/// Chooses the style of faults for a seed's run, and its dimensions.
fn deal_opening(dealer: Dealer) -> (Card<Opening>, Dimensions) {
    let card_counts: Vec<_> = OPENINGS
        .iter()
        .map(|opening| (*opening, opening.row().cards))
        .collect();
    let mut deck = dealer.shuffled(&card_counts, "hunt openings");
    // A short hunt of real servers makes only a few runs, so their order matters.
    if !dealer.is_simulated {
        deck.sort_by_key(|card| card.value.row().order_of(card.number));
    }
    let mut card = dealer.take(&deck);

    let dimensions = card.value.row().dimensions.unwrap_or_else(|| {
        let earlier = deck[..dealer.place()].iter();
        let with_dimensions = earlier.filter(|card| card.value.row().dimensions.is_none());
        Dimensions::dealt(dealer, with_dimensions.count())
    });

    // Some openings give way to another in the second half of each round of seeds.
    let is_second_half = dealer.seed % ROUND >= DECK;
    if is_second_half && let Some(replacement) = card.value.row().in_longer_runs {
        card.value = replacement;
    }
    (card, dimensions)
}

impl CallMix {
    pub(super) const ALL: &[CallMix] = &[
        CallMix::Appends,
        CallMix::Mixed,
        CallMix::Transactions,
        CallMix::Watches,
        CallMix::Other,
        CallMix::Usual,
    ];
}

impl StrikeAt {
    pub(super) const ALL: &[StrikeAt] = &[
        StrikeAt::Rare,
        StrikeAt::Service,
        StrikeAt::DiskCall,
        StrikeAt::Never,
    ];

    /// These events, and then those that take their place in a run that cannot have them.
    fn nearest_first(self) -> &'static [StrikeAt] {
        match self {
            StrikeAt::Service => &[StrikeAt::Service, StrikeAt::DiskCall, StrikeAt::Rare],
            StrikeAt::DiskCall => &[StrikeAt::DiskCall, StrikeAt::Rare],
            StrikeAt::Rare => &[StrikeAt::Rare],
            StrikeAt::Never => &[StrikeAt::Never, StrikeAt::Rare],
        }
    }
}

impl Length {
    /// From the shortest to the longest.
    pub const ALL: [Length; 3] = [Length::Short, Length::Medium, Length::Long];

    /// The length of a seed's run on real servers.
    pub fn of_seed(seed: u64) -> Self {
        match seed % ROUND {
            ..DECK => Length::Short,
            DECK..FIRST_LONG => Length::Medium,
            _ => Length::Long,
        }
    }

    /// The word in reports.
    pub fn name(self) -> &'static str {
        match self {
            Length::Short => "short",
            Length::Medium => "medium",
            Length::Long => "long",
        }
    }

    /// The time of faults, unless the run needs more for enough faults. Only in a long run
    /// does a node with a wrong state often become the leader.
    pub fn time(self, failover: Duration) -> Duration {
        let (failovers, least_seconds, most_seconds) = match self {
            Length::Short => (FAILOVERS_MIN, 6, 60),
            Length::Medium => (36, 15, 120),
            Length::Long => (100, 30, 180),
        };
        let usual = failover.saturating_mul(failovers).clamp(
            Duration::from_secs(least_seconds),
            Duration::from_secs(most_seconds),
        );
        let needed = failover.saturating_mul(FAILOVERS_MIN).min(TIME_MAX);
        usual.max(needed)
    }
}

impl fmt::Display for RunRecipe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            match (self.opening, self.dimensions.kinds, self.dimensions.overlap) {
                (_, Kinds::None, _) => "no faults",
                (Opening::Cut, Kinds::One(_), Overlap::None) => "one fault again and again",
                (opening, _, _) => opening.row().name,
            },
        )?;
        f.write_str(match self.moment {
            StrikeAt::Rare => ", strikes at rare events",
            StrikeAt::Service => ", strikes at answers",
            StrikeAt::DiskCall => ", strikes before syncs and renames",
            StrikeAt::Never => "",
        })
    }
}
