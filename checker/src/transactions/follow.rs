//! Judges transactions while their history is written, in a window of the latest ones.
//!
//! While the history is strictly serializable, the oldest transactions of the order are settled:
//! they returned before any open one was called, so nothing that follows can come before them.
//! Otherwise the window just slides. It is an erased history then, which can refute any level but
//! prove none.

mod settled;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{
    Answer, Call, FirstValues, Level, Micro, Origin, Outcome, Paired, Position, Transaction,
    Transactions, Value, Verb, micros_of,
};

use super::decide::LevelDecider;
use super::decide::meter::{Meter, Setback};
use super::decide::spines::reads;
use super::erase::Eraser;
use super::verify::verify;
use crate::online::{StreamVerdict, Violation};
use crate::spec::budget::Budget;
use crate::spec::verdict::{Exhausted, Reason};
use settled::SettledDatabase;

/// How many events stay in the window, so that reads have time to show the order of their writes.
const LAG: Position = 2_000;

/// The steps of a search in one window.
const STEPS: u64 = 20_000_000;

/// A check of transactions that goes on while the history is written.
pub struct Follower {
    level: Level,
    lag: Position,
    /// The recent transactions, in call order. An open one has an unknown outcome and no end.
    window: Vec<Transaction>,
    /// When each open operation was called.
    pending_calls: FxHashMap<u64, Position>,
    now: Position,
    judged_at: Position,
    /// The database after the transactions that have left the window; `None` once that state is no
    /// longer tracked.
    settled: Option<SettledDatabase>,
    /// Whether a register was written without a known read before it, so that its value before the
    /// window may be a guess.
    has_blind_writes: bool,
    /// Whether an answer showed a write; otherwise nothing was tested.
    is_tested: bool,
    eraser: Eraser,
    has_queries: bool,
    /// The rows that were inserted; `None` once one may have changed.
    rows: Option<FxHashSet<Value>>,
    /// Whether an operation could not be read, so that only a full check can say anything.
    has_given_up: bool,
    violation: Option<Violation>,
}

/// The verdict on the window.
enum WindowFinding {
    Holds(Box<Transactions>, Vec<u32>),
    Violation,
    Nothing,
}

impl Follower {
    /// A follower that looks for a violation of this level.
    pub fn new(level: Level) -> Self {
        Follower {
            level,
            lag: LAG,
            window: Vec::new(),
            pending_calls: FxHashMap::default(),
            now: 0,
            judged_at: 0,
            settled: Some(SettledDatabase::default()),
            has_blind_writes: false,
            eraser: Eraser::default(),
            has_queries: false,
            rows: Some(FxHashSet::default()),
            has_given_up: false,
            is_tested: false,
            violation: None,
        }
    }

    /// Keeps the transactions of at least the last `events` events, instead of 2,000.
    #[must_use]
    pub fn keeping(self, events: u32) -> Self {
        Follower {
            lag: events,
            ..self
        }
    }

    /// Leaves everything to a full check, for a history without real time or with initial values.
    pub fn give_up(&mut self) {
        self.has_given_up = true;
        self.settled = None;
        self.window = Vec::new();
    }

    /// Drains the calls and outcomes in `paired` into the window, and returns how many transactions
    /// completed.
    pub fn tell(&mut self, paired: &mut Vec<Paired>) -> u64 {
        let mut completed = 0;
        for event in paired.drain(..) {
            completed += u64::from(matches!(
                event,
                Paired::End {
                    outcome: Outcome::Completed(_),
                    ..
                }
            ));
            if !self.has_given_up && self.violation.is_none() && self.record_event(event).is_none()
            {
                self.give_up();
            }
        }
        // Judging only after more new events than the window has transactions amortises its cost.
        if (self.now - self.judged_at) as usize > self.window.len() + self.lag as usize {
            self.catch_up();
        }
        completed
    }

    /// Enters the call or the end of a transaction into the window of recent ones. `None` if the
    /// follower must give up and leave the history to a full check, as for a malformed transaction
    /// or a delete.
    fn record_event(&mut self, event: Paired) -> Option<()> {
        self.now = self.now.checked_add(1).filter(|now| *now < Position::MAX)?;
        match event {
            Paired::Call {
                operation,
                process,
                call,
                origin,
                ..
            } => self.record_call(operation, process, &call, origin),
            Paired::End {
                operation,
                call,
                outcome,
                origin,
            } => self.record_end(operation, &call, &outcome, origin),
        }
    }

    /// Adds a transaction to the window, with an unknown outcome until it ends. `None` if the
    /// follower must give up.
    fn record_call(
        &mut self,
        operation: u64,
        process: u64,
        call: &Call,
        origin: Origin,
    ) -> Option<()> {
        let input = micros_of(call, None).ok()?;
        if input.is_empty() {
            return None;
        }
        self.note_kinds(&input)?;

        self.pending_calls.insert(operation, self.now);
        self.window.push(Transaction {
            process,
            input,
            outcome: Outcome::Unknown,
            called: self.now,
            returned: None,
            after: None,
            call: origin,
            end: None,
        });
        Some(())
    }

    /// Records how an open transaction ended. `None` if the follower must give up.
    fn record_end(
        &mut self,
        operation: u64,
        call: &Call,
        outcome: &Outcome<Answer>,
        origin: Origin,
    ) -> Option<()> {
        let called = self.pending_calls.remove(&operation)?;
        let index = self.window.partition_point(|other| other.called < called);
        let transaction = &mut self.window[index];
        transaction.end = Some(origin);

        match outcome {
            Outcome::Completed(answer) => {
                transaction.returned = Some(self.now);
                transaction.input = answered_micros(call, answer, &transaction.input)?;
                transaction.outcome = Outcome::Completed(());
            }
            Outcome::Failed => {
                transaction.returned = Some(self.now);
                transaction.outcome = Outcome::Failed;
            }
            // Without the results of its reads, nothing shows which values it overwrote.
            Outcome::Unknown => self.has_blind_writes |= writes_register(transaction),
        }
        Some(())
    }

    /// Notes which kinds of micro-operations occur. Returns `None` if the follower must give up,
    /// because a read that finds nothing may have a cause that has left the window.
    fn note_kinds(&mut self, micros: &[Micro]) -> Option<()> {
        for (at, micro) in micros.iter().enumerate() {
            match (micro.verb, &mut self.rows) {
                (Verb::Delete, _) => return None,
                (Verb::Select, _) => self.has_queries = true,
                (Verb::Insert, Some(rows)) if !rows.contains(&micro.key) => {
                    rows.insert(micro.key.clone());
                }
                (Verb::Insert | Verb::Write, rows) => *rows = None,
                (Verb::Read | Verb::Append, _) => {}
            }
            match (micro.verb, &micro.value) {
                (Verb::Read | Verb::Append, _) => {}
                (Verb::Select, _) => self.settled = None,
                (_, Value::List(_)) => {
                    self.eraser.registers.insert(micro.key.clone());
                    self.settled = None;
                }
                _ if self.has_blind_writes => {}
                _ => {
                    self.has_blind_writes = micros[..at]
                        .iter()
                        .rev()
                        .all(|earlier| earlier.key != micro.key);
                }
            }
        }
        (!self.has_queries || self.rows.is_some()).then_some(())
    }

    /// Judges the window now, if it has new events.
    pub fn catch_up(&mut self) {
        if std::mem::replace(&mut self.judged_at, self.now) == self.now || self.has_given_up {
            return;
        }
        match self.judge(self.now) {
            WindowFinding::Holds(columns, order) => self.settle(&columns, &order),
            WindowFinding::Violation => {
                self.violation = Some(Violation {
                    key: None,
                    event: self.first_illegal(),
                });
            }
            WindowFinding::Nothing => {
                self.settled = None;
                let oldest = self.now.saturating_sub(self.lag);
                self.window
                    .retain(|transaction| transaction.called > oldest || transaction.end.is_none());
            }
        }
    }

    /// Judges the window of recent transactions as it was at `position`. The state that the older
    /// transactions left is called settled. As long as it is known, the window can prove strict
    /// serializability.
    fn judge(&self, position: Position) -> WindowFinding {
        if let Some(settled) = &self.settled {
            match self.judge_from_settled(settled, position) {
                holds @ WindowFinding::Holds(..) => return holds,
                WindowFinding::Violation if self.level == Level::StrictSerializable => {
                    return WindowFinding::Violation;
                }
                _ => {}
            }
        }

        // Otherwise the window is judged without the older writes, which can only refute a level.
        // Read uncommitted cannot be refuted here: it ignores keys whose reads disagree, and
        // removing old elements may make those reads agree.
        let can_refute = self.level.implies(Level::ReadCommitted);
        match decide(&self.eraser.erase(&self.window_at(position)), self.level) {
            WindowFinding::Violation if can_refute => WindowFinding::Violation,
            _ => WindowFinding::Nothing,
        }
    }

    /// Judges the strict serializability of the window at `position`, starting from the `settled`
    /// state. Finds a violation only if it is certain.
    fn judge_from_settled(&self, settled: &SettledDatabase, position: Position) -> WindowFinding {
        // Restate the reads as if the keys had started empty, so that the window stands alone.
        let mut part = self.window_at(position);
        let reads = part
            .iter_mut()
            .filter(|transaction| transaction.outcome == Outcome::Completed(()))
            .flat_map(|transaction| &mut transaction.input)
            .filter(|micro| micro.verb.reads());
        for read in reads {
            match settled.rebase(read) {
                Ok(()) => {}
                Err(mismatch) if mismatch.rests_on_a_guess => return WindowFinding::Nothing,
                Err(_) => return WindowFinding::Violation,
            }
        }

        match decide(&part, Level::StrictSerializable) {
            // After blind writes, whose order no read shows, the settled state is only a guess.
            WindowFinding::Violation if self.has_blind_writes && settled.keys() > 0 => {
                WindowFinding::Nothing
            }
            finding => finding,
        }
    }

    /// The window as it was at a position: the transactions that returned later are still open.
    fn window_at(&self, position: Position) -> Vec<Transaction> {
        let called = self
            .window
            .partition_point(|transaction| transaction.called <= position);
        let mut part = self.window[..called].to_vec();
        for transaction in &mut part {
            if transaction.returned > Some(position) {
                transaction.outcome = Outcome::Unknown;
                transaction.returned = None;
            }
        }
        part
    }

    fn first_illegal(&self) -> Origin {
        let mut ends: Vec<Position> = self
            .window
            .iter()
            .filter_map(|transaction| transaction.returned)
            .collect();
        ends.sort_unstable();
        let legal =
            ends.partition_point(|&end| !matches!(self.judge(end), WindowFinding::Violation));
        let end = ends.get(legal).or(ends.last()).copied();
        self.window
            .iter()
            .find(|transaction| transaction.returned == end)
            .and_then(|transaction| transaction.end)
            .unwrap_or_default()
    }

    /// Keeps the window short, by applying its oldest transactions to the database and dropping
    /// them.
    ///
    /// `order` is a strictly serializable order of the window, and `columns` has the same
    /// transactions under the same numbers.
    fn settle(&mut self, columns: &Transactions, order: &[u32]) {
        let cutoff = self.settling_cutoff();
        let Some(database) = &mut self.settled else {
            return;
        };
        self.is_tested = self.is_tested || columns.tells_anything();

        // Transactions without an effect can go whatever the order is.
        let mut can_drop: Vec<bool> = self
            .window
            .iter()
            .map(|transaction| has_ended_without_effect(transaction, cutoff))
            .collect();

        // Stop at the first unfinished transaction, because a later one may yet precede it.
        let is_finished = finished_by(cutoff, &self.window, columns, order);
        let indices = order.iter().map(|&index| index as usize);
        for index in indices.take_while(|&index| is_finished[index]) {
            for micro in &self.window[index].input {
                database.apply(micro);
            }
            can_drop[index] = true;
        }

        self.drop_from_window(can_drop);
    }

    /// The latest position that is at least the lag ago, and not after any open call.
    fn settling_cutoff(&self) -> Position {
        let open_calls = self.pending_calls.values().copied();
        open_calls.fold(self.now.saturating_sub(self.lag), Position::min)
    }

    /// Removes each transaction whose entry in `can_drop` is true.
    fn drop_from_window(&mut self, can_drop: Vec<bool>) {
        let mut can_drop = can_drop.into_iter();
        self.window.retain(|_| can_drop.next() == Some(false));
    }

    /// The first violation, if one was found.
    pub fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// How many transactions are in the window.
    pub fn window(&self) -> usize {
        self.window.len()
    }

    /// The verdict on all events that the follower has received.
    pub fn finish(mut self) -> StreamVerdict {
        self.catch_up();
        match (self.violation, self.settled) {
            (Some(violation), _) => StreamVerdict::Illegal(violation),
            (None, Some(_)) if self.is_tested => StreamVerdict::Linearizable,
            _ => StreamVerdict::Undecided(Exhausted::because(Reason::NotCovered(
                "a window proves only the strict serializability of lists and registers".to_owned(),
            ))),
        }
    }
}

/// The micro-operations of a call, with the results from its `answer`. `None` if they are
/// malformed, include a delete, or are more than the call `announced`.
fn answered_micros(call: &Call, answer: &Answer, announced: &[Micro]) -> Option<Vec<Micro>> {
    let answered = micros_of(call, Some(answer)).ok()?;
    // While the transaction was open, reads of its unannounced writes would look like garbage.
    if answered.len() > announced.len() || answered.iter().any(Micro::deletes) {
        return None;
    }
    Some(answered)
}

/// Whether a transaction writes or inserts a whole value.
fn writes_register(transaction: &Transaction) -> bool {
    transaction
        .input
        .iter()
        .any(|micro| matches!(micro.verb, Verb::Write | Verb::Insert))
}

/// Marks the transactions of the `window` that had returned or certainly taken effect by the
/// position `horizon`. `columns` has the same transactions, and `order` those that committed.
fn finished_by(
    horizon: Position,
    window: &[Transaction],
    columns: &Transactions,
    order: &[u32],
) -> Vec<bool> {
    let spans = columns.spans();
    let mut is_finished: Vec<bool> = spans.iter().map(|span| span.returned <= horizon).collect();
    if order
        .iter()
        .all(|&at| window[at as usize].returned.is_some())
    {
        return is_finished;
    }

    // A transaction of unknown outcome has taken effect when a reader of it has returned.
    for (reader, read) in reads(columns) {
        if spans[reader as usize].returned > horizon {
            continue;
        }
        for version in columns.elements(read) {
            let writer = columns.writer(version) as usize;
            is_finished[writer] |= window[writer].end.is_some();
        }
    }
    is_finished
}

/// Whether a transaction was called by `horizon` and failed, or only read and got no answer.
fn has_ended_without_effect(transaction: &Transaction, horizon: Position) -> bool {
    match transaction.outcome {
        Outcome::Failed => transaction.called <= horizon,
        Outcome::Unknown => {
            transaction.end.is_some() && transaction.input.iter().all(|micro| micro.verb.reads())
        }
        Outcome::Completed(()) => false,
    }
}

fn decide(part: &[Transaction], level: Level) -> WindowFinding {
    let Ok(columns) = Transactions::starting_as(&FirstValues::new(), part) else {
        return WindowFinding::Nothing;
    };
    let budget = Budget {
        steps: STEPS,
        bytes: 1 << 28,
        stop: None,
        threads: 1,
    };
    let decided = LevelDecider::new(&columns).decide(level, &mut Meter::new(&budget, STEPS));
    match decided {
        Ok(order) if verify(&columns, level, &order, &budget).is_ok() => {
            WindowFinding::Holds(Box::new(columns), order)
        }
        Err(Setback::Broken(_)) => WindowFinding::Violation,
        _ => WindowFinding::Nothing,
    }
}
