//! Executes an order and compares every answer. It shares no code with what found the order.
//!
//! That proves snapshot isolation and every stronger rule. Of a weaker rule it checks that each
//! answer had been committed, and the order of sessions and of real time.

use rustc_hash::FxHashMap;
use testimony_core::compact::Fate;
use testimony_core::{Level, Precedence, Rule, Transactions, Verb};

use crate::spec::budget::Budget;
use crate::spec::verdict::Reason;

#[derive(Clone, Copy, PartialEq, Eq)]
enum ExecutionStage {
    Waiting,
    Started,
    Committed,
}

struct Database<'a> {
    history: &'a Transactions,
    rule: Rule,
    precedence: Precedence,
    /// By key: its current version; `None` for a list that no answer shows.
    current: Vec<Option<u32>>,
    /// By key: the running transaction that will write it.
    locks: Vec<Option<u32>>,
    /// By version: whether its key has had it so far.
    has_existed: Vec<bool>,
    /// By transaction: how far the execution has taken it.
    stages: Vec<ExecutionStage>,
    /// By client: the latest of its transactions that has started, and the last completed one.
    latest_start: Vec<u32>,
    last_completed: Vec<Option<u32>>,
    /// By client and key: the latest of its transactions that has committed.
    latest_commits: FxHashMap<(usize, usize), u32>,
    /// The latest call among the transactions that have started, and the same by key.
    latest_call: u32,
    latest_calls: Vec<u32>,
}

/// Whether verifying an order proves that the rule holds. For weaker rules the verification is only
/// partial.
pub(super) fn is_proof(rule: Rule) -> bool {
    matches!(rule, Rule::Snapshot | Rule::Serializable)
}

/// Confirms an `order` that was found for `level`, by executing it on a simple database. The error
/// names the first transaction that does not fit.
///
/// It takes O(n), and a look at each row that a query left out and that has no step of its own.
/// Such deferred rows can be many, so the budget's stop flag is then heeded.
pub(super) fn verify(
    history: &Transactions,
    level: Level,
    order: &[u32],
    budget: &Budget,
) -> Result<(), Reason> {
    let mut database = Database::new(history, level);
    let may_take_long = history.deferred_rows() > 0;
    for &transaction in order {
        if may_take_long && budget.stopped() {
            return Err(Reason::Stopped);
        }
        if !database.advance(transaction) {
            return Err(order_fails_at(history, level, transaction));
        }
    }

    match database.first_missing_commit() {
        Some(transaction) => Err(order_fails_at(history, level, transaction)),
        None => Ok(()),
    }
}

/// The error for an order in which `transaction` does not fit.
fn order_fails_at(history: &Transactions, level: Level, transaction: u32) -> Reason {
    let event = history.index(transaction);
    Reason::EvidenceFailed(format!("the order for {level} fails at event {event}"))
}

/// The key of each write of a transaction.
fn written_keys(history: &Transactions, transaction: u32) -> impl Iterator<Item = usize> {
    let steps = history.steps(transaction).iter();
    steps.filter(|step| !step.reads()).map(|step| step.key())
}

/// Whether the execution of a transaction compares its reads with the state.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReadMode {
    Compare,
    Ignore,
}

impl<'a> Database<'a> {
    /// A database in which every key has its initial value.
    fn new(history: &'a Transactions, level: Level) -> Self {
        let keys = history.keys();
        let mut has_existed = vec![false; history.versions().len()];
        for key in keys {
            has_existed[key.initial as usize] = true;
        }
        Database {
            history,
            rule: level.rule(),
            precedence: level.precedence(),
            current: keys.iter().map(|key| Some(key.initial)).collect(),
            locks: vec![None; keys.len()],
            has_existed,
            stages: vec![ExecutionStage::Waiting; history.spans().len()],
            latest_start: vec![0; history.sessions()],
            last_completed: vec![None; history.sessions()],
            latest_commits: FxHashMap::default(),
            latest_call: 0,
            latest_calls: vec![0; keys.len()],
        }
    }

    /// The first transaction that completed in the history, but has not committed here.
    fn first_missing_commit(&self) -> Option<u32> {
        self.history.numbers().find(|&transaction| {
            self.history.fate(transaction).happened()
                && self.stages[transaction as usize] != ExecutionStage::Committed
        })
    }

    /// Executes the next entry of the order, and returns whether it is legal. Under snapshot
    /// isolation a transaction has two entries: its start and its commit.
    fn advance(&mut self, transaction: u32) -> bool {
        match self.stages[transaction as usize] {
            ExecutionStage::Waiting if self.rule == Rule::Snapshot => {
                self.read_and_lock(transaction)
            }
            ExecutionStage::Waiting => {
                self.start(transaction)
                    && self.execute(transaction, ReadMode::Compare)
                    && self.commit(transaction)
            }
            ExecutionStage::Started => self.unlock_and_commit(transaction),
            ExecutionStage::Committed => false,
        }
    }

    /// Starts a transaction under snapshot isolation: compares its answers, and locks the keys
    /// that it writes against other writers. Returns whether that is legal.
    fn read_and_lock(&mut self, transaction: u32) -> bool {
        let history = self.history;
        let old_versions: Vec<_> = written_keys(history, transaction)
            .map(|key| (key, self.current[key]))
            .collect();
        let are_keys_free = written_keys(history, transaction).all(|key| self.locks[key].is_none());
        let is_legal = self.start(transaction) && self.execute(transaction, ReadMode::Compare);

        // Undo the writes, because other transactions must not see them before the commit.
        for (key, version) in old_versions {
            self.current[key] = version;
            self.locks[key] = Some(transaction);
        }
        are_keys_free && is_legal
    }

    /// Commits a transaction that started earlier, and returns whether that is legal.
    fn unlock_and_commit(&mut self, transaction: u32) -> bool {
        for key in written_keys(self.history, transaction) {
            self.locks[key] = None;
        }
        self.execute(transaction, ReadMode::Ignore) && self.commit(transaction)
    }

    fn start(&mut self, transaction: u32) -> bool {
        let span = self.history.spans()[transaction as usize];
        self.stages[transaction as usize] = ExecutionStage::Started;
        self.latest_call = self.latest_call.max(span.called);
        let client = self.history.client(transaction);
        let latest = &mut self.latest_start[client];
        let last = &mut self.last_completed[client];
        *latest = transaction.max(*latest);
        // A transaction of unknown outcome may start at any time after its client's earlier
        // completed ones.
        let mut is_in_turn = last.is_none_or(|last| {
            last > transaction || self.stages[last as usize] == ExecutionStage::Committed
        });
        if self.history.fate(transaction).happened() {
            is_in_turn &= *latest == transaction;
            *last = Some(transaction);
        }
        self.history.fate(transaction) != Fate::Failed
            && (is_in_turn || !self.precedence.implies(Precedence::Session))
    }

    fn execute(&mut self, transaction: u32, reads: ReadMode) -> bool {
        let compares = reads == ReadMode::Compare;
        if compares && self.history.has_open_reads() && !self.finds_nothing(transaction) {
            return false;
        }
        let is_exact = compares && is_proof(self.rule);
        if is_exact && !self.history.find_no_other_rows(transaction, &self.current) {
            return false;
        }
        self.history.steps(transaction).iter().all(|step| {
            let current = &mut self.current[step.key()];
            let version = step.version;
            if !step.reads() {
                let previous = Some(self.history.previous(version));
                let fits = step.verb() != Verb::Append || *current == previous;
                *current = fits.then_some(version);
                self.has_existed[version as usize] = fits;
                return true;
            }
            !compares
                || *current == Some(version)
                || match self.rule {
                    Rule::ReadUncommitted => true,
                    Rule::Snapshot | Rule::Serializable => false,
                    Rule::RepeatableRead if step.verb() == Verb::Read => false,
                    _ => self.has_existed.get(version as usize) == Some(&true),
                }
        })
    }

    /// Whether the transaction's ambiguous reads that found nothing can also find nothing at this
    /// point of the execution.
    fn finds_nothing(&self, transaction: u32) -> bool {
        let history = self.history;
        history.open_reads(transaction).all(|(_, absence)| {
            let key = absence.step.key();
            let before = &history.steps(transaction)[..absence.place as usize];
            let own = before
                .iter()
                .rfind(|step| !step.reads() && step.key() == key);
            let current = own.map(|step| step.version).or(self.current[key]);
            current.is_some_and(|version| history.explains(absence, version))
                || match self.rule {
                    Rule::ReadUncommitted => true,
                    Rule::Snapshot | Rule::Serializable => false,
                    Rule::RepeatableRead if !absence.step.is_left_out() => false,
                    _ => history
                        .causes(absence)
                        .any(|version| self.has_existed[version as usize]),
                }
        })
    }

    fn commit(&mut self, transaction: u32) -> bool {
        let span = self.history.spans()[transaction as usize];
        self.stages[transaction as usize] = ExecutionStage::Committed;
        let history = self.history;
        let open = || {
            history
                .open_reads(transaction)
                .map(|(_, absence)| &absence.step)
        };
        match self.precedence {
            Precedence::Free | Precedence::Session => true,
            Precedence::RealTime => self.latest_call <= span.returned,
            Precedence::PerKey => history.steps(transaction).iter().chain(open()).all(|step| {
                let latest = &mut self.latest_calls[step.key()];
                *latest = span.called.max(*latest);
                let place = (self.history.client(transaction), step.key());
                let own = self.latest_commits.entry(place).or_default();
                *own = transaction.max(*own);
                let is_unknown = self.history.fate(transaction) == Fate::Unknown;
                *latest <= span.returned && (*own == transaction || is_unknown)
            }),
        }
    }
}
