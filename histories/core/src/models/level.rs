//! Isolation levels: their names, and which implies which.

use std::fmt;
use std::str::FromStr;

/// The anomalies that a level forbids, apart from the order of sessions and of real time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Rule {
    /// Adya's PL-1: no cycle of write dependencies.
    ReadUncommitted,
    /// Adya's PL-2: no cycle of write and read dependencies, and no dirty read.
    ReadCommitted,
    /// A read is no older than the transactions that earlier reads of its transaction saw.
    MonotonicView,
    /// A transaction sees all of another's writes or none.
    ReadAtomic,
    /// A transaction sees everything that led to it.
    Causal,
    /// Adya's PL-2+: no cycle with at most one anti-dependency.
    ConsistentView,
    /// Each transaction reads one snapshot, and writers of one key do not overlap.
    Snapshot,
    /// Adya's PL-2.99: serializable, but for phantoms.
    RepeatableRead,
    /// One order of whole transactions explains every answer.
    Serializable,
}

/// The order between transactions that a level respects besides their dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Precedence {
    /// No order besides the dependencies.
    Free,
    /// The order within each process.
    Session,
    /// Real time between transactions that have a key in common.
    PerKey,
    /// A transaction comes after every one that returned before it was called.
    RealTime,
}

/// The definition of one isolation level.
struct LevelRow {
    name: &'static str,
    rule: Rule,
    precedence: Precedence,
}

/// Makes the enum and its rows from one list, so that they cannot disagree.
macro_rules! levels {
    ($($variant:ident = $name:literal, $rule:ident, $precedence:ident;)*) => {
        /// An isolation level.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Level {
            $(#[doc = concat!("`", $name, "`")] $variant,)*
        }

        const LEVELS: &[Level] = &[$(Level::$variant),*];
        const ROWS: &[LevelRow] = &[$(LevelRow {
            name: $name,
            rule: Rule::$rule,
            precedence: Precedence::$precedence,
        }),*];
    };
}

levels! {
    ReadUncommitted = "read-uncommitted", ReadUncommitted, Free;
    StrongSessionReadUncommitted = "strong-session-read-uncommitted", ReadUncommitted, Session;
    StrongReadUncommitted = "strong-read-uncommitted", ReadUncommitted, RealTime;
    ReadCommitted = "read-committed", ReadCommitted, Free;
    StrongSessionReadCommitted = "strong-session-read-committed", ReadCommitted, Session;
    StrongReadCommitted = "strong-read-committed", ReadCommitted, RealTime;
    MonotonicReadCommitted = "monotonic-read-committed", MonotonicView, Session;
    SessionlessReadAtomic = "sessionless-read-atomic", ReadAtomic, Free;
    ReadAtomic = "read-atomic", ReadAtomic, Session;
    Causal = "causal", Causal, Session;
    ConsistentView = "consistent-view", ConsistentView, Free;
    StrongSessionConsistentView = "strong-session-consistent-view", ConsistentView, Session;
    StrongConsistentView = "strong-consistent-view", ConsistentView, RealTime;
    SnapshotIsolation = "snapshot-isolation", Snapshot, Free;
    StrongSessionSnapshotIsolation = "strong-session-snapshot-isolation", Snapshot, Session;
    StrongSnapshotIsolation = "strong-snapshot-isolation", Snapshot, RealTime;
    RepeatableRead = "repeatable-read", RepeatableRead, Free;
    StrongSessionRepeatableRead = "strong-session-repeatable-read", RepeatableRead, Session;
    StrongRepeatableRead = "strong-repeatable-read", RepeatableRead, RealTime;
    Serializable = "serializable", Serializable, Free;
    StrongSessionSerializable = "strong-session-serializable", Serializable, Session;
    StrictPerKey = "strict-per-key", Serializable, PerKey;
    StrictSerializable = "strict-serializable", Serializable, RealTime;
}

/// The names of papers, tools and products that mean exactly one level.
const ALIASES: &[(&str, Level)] = &[
    ("pl-1", Level::ReadUncommitted),
    ("pl-2", Level::ReadCommitted),
    ("adya-read-committed", Level::ReadCommitted),
    ("awdit-read-committed", Level::MonotonicReadCommitted),
    ("strong-session-read-atomic", Level::ReadAtomic),
    ("causal-consistency", Level::Causal),
    ("pl-2+", Level::ConsistentView),
    ("pl-si", Level::SnapshotIsolation),
    ("si", Level::SnapshotIsolation),
    ("snapshot", Level::SnapshotIsolation),
    ("postgres-repeatable-read", Level::SnapshotIsolation),
    ("oracle-serializable", Level::SnapshotIsolation),
    ("pl-2.99", Level::RepeatableRead),
    ("pl-3", Level::Serializable),
    ("conflict-serializable", Level::Serializable),
    ("serializability", Level::Serializable),
    ("pl-ss", Level::StrictSerializable),
    ("strong-serializable", Level::StrictSerializable),
    ("strict-serializability", Level::StrictSerializable),
    ("external-consistency", Level::StrictSerializable),
];

impl Level {
    /// Every level; each stands after all that it implies.
    pub const fn all() -> &'static [Level] {
        LEVELS
    }

    /// The word in a header and on the command line.
    pub fn name(self) -> &'static str {
        ROWS[self as usize].name
    }

    /// The level of that name or alias, in any case, with `-`, `_` or spaces between its words.
    pub fn from_name(word: &str) -> Option<Self> {
        let word = word.trim().trim_start_matches(':').to_ascii_lowercase();
        let word = word.replace(['_', ' '], "-");
        let own = LEVELS.iter().map(|level| (level.name(), *level));
        let mut names = own.chain(ALIASES.iter().copied());
        names
            .find(|(name, _)| *name == word)
            .map(|(_, level)| level)
    }

    /// The rule that defines the level's forbidden anomalies.
    pub fn rule(self) -> Rule {
        ROWS[self as usize].rule
    }

    /// The order between transactions that the level respects.
    pub fn precedence(self) -> Precedence {
        ROWS[self as usize].precedence
    }

    /// Whether every history that keeps this level keeps the other.
    pub fn implies(self, other: Level) -> bool {
        self.rule().implies(other.rule()) && self.precedence().implies(other.precedence())
    }
}

impl Rule {
    /// Whether this rule forbids all that the other forbids.
    pub fn implies(self, other: Rule) -> bool {
        let next: &[Rule] = match self {
            Rule::ReadUncommitted => &[],
            Rule::ReadCommitted => &[Rule::ReadUncommitted],
            Rule::MonotonicView | Rule::ConsistentView => &[Rule::ReadCommitted],
            // Repeatable read allows phantoms, which no rule in between does.
            Rule::RepeatableRead => &[Rule::ReadCommitted],
            Rule::ReadAtomic => &[Rule::MonotonicView],
            Rule::Causal => &[Rule::ReadAtomic],
            Rule::Snapshot => &[Rule::ConsistentView, Rule::Causal],
            Rule::Serializable => &[Rule::Snapshot, Rule::RepeatableRead],
        };
        self == other || next.iter().any(|weaker| weaker.implies(other))
    }
}

impl Precedence {
    /// Whether this precedence orders every pair that the other orders.
    pub fn implies(self, other: Precedence) -> bool {
        self == other || self == Precedence::RealTime || other == Precedence::Free
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Level {
    type Err = String;

    fn from_str(word: &str) -> Result<Self, String> {
        Level::from_name(word).ok_or_else(|| {
            let names: Vec<&str> = ROWS.iter().map(|row| row.name).collect();
            format!("no level is called {word:?}; use {}", names.join(", "))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_stands_after_all_that_it_implies() {
        for (place, &level) in LEVELS.iter().enumerate() {
            assert_eq!(level.name().to_uppercase().parse(), Ok(level));
            assert!(Level::StrictSerializable.implies(level));
            assert!(level.implies(Level::ReadUncommitted));
            assert!(
                !LEVELS[place + 1..]
                    .iter()
                    .any(|later| level.implies(*later))
            );
        }
    }
}
