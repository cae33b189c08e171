//! Brute force: tries every order of commits against the definition of a level. It works on values,
//! and shares no code with the algorithms or with the columns that they read.
//!
//! From read committed on, every answer is a state that the commits before its transaction gave
//! the key. If several states would give it, as after deletes, each is tried. The levels differ in
//! which of those commits a read must not miss.

use testimony_core::{
    FirstValues, Level, Micro, Outcome, Precedence, Rule, Transaction, Value, Verb,
};

use crate::sorting::sorted_once;

/// A set of transactions, a bit for each.
type Subset = u64;

const NO_COMMITS: Subset = 0;
const ALL_COMMITS: Subset = Subset::MAX;

fn singleton(transaction: usize) -> Subset {
    1 << transaction
}

fn contains(set: Subset, transaction: usize) -> bool {
    intersect(set, singleton(transaction))
}

fn intersect(one: Subset, other: Subset) -> bool {
    one & other != NO_COMMITS
}

/// How many times the oracle may extend an order by a transaction before it gives up. That is
/// enough for any eight transactions.
const TRIES: u32 = 120_000;

/// A history of more transactions than this gets fewer tries: either they are nearly in one order,
/// or the search is hopeless.
const FEW: usize = 12;
const TRIES_IF_MANY: u32 = TRIES / 20;

/// The most deletes for which all SQL interpretations are tried. With more, one of them is assumed
/// to keep the level.
const DELETES_MAX: usize = 6;

/// Whether the transactions, in the order of their calls, keep a level; `None` if they have too
/// many orders. The keys start with the values `first`.
pub fn holds(first: &FirstValues, transactions: &[Transaction], level: Level) -> Option<bool> {
    search(first, transactions, level, &[])
}

/// Whether a level can be broken by a write that leaves its key as it was, or by two writers that
/// overlap.
pub(super) fn minds_deletes(level: Level) -> bool {
    let rule = level.rule();
    rule != Rule::Serializable
        && (rule.implies(Rule::MonotonicView) || rule == Rule::ConsistentView)
}

/// Whether the transactions keep a level if keys are deleted as in SQL: a delete that finds no row
/// only reads, and a row that is inserted again is another row, so its writers need not conflict.
pub(super) fn holds_as_in_sql(first: &FirstValues, all: &[Transaction], level: Level) -> bool {
    let micros = all.iter().flat_map(|transaction| &transaction.input);
    let deletes = micros.filter(|micro| micro.verb == Verb::Delete);
    let keys: Vec<&Value> = deletes.map(|micro| &micro.key).collect();
    let holds = |idle: u32| {
        let mut all = all.to_vec();
        let micros = all
            .iter_mut()
            .flat_map(|transaction| &mut transaction.input);
        let deletes = micros.filter(|micro| micro.verb == Verb::Delete).zip(0..);
        for (delete, _) in deletes.filter(|&(_, bit)| idle >> bit & 1 == 1) {
            delete.verb = Verb::Read;
        }
        search(first, &all, level, &keys) != Some(false)
    };
    match keys.len() {
        0 => false,
        count => count > DELETES_MAX || (0..1 << count).any(holds),
    }
}

/// Whether some order of commits keeps the level, if the keys start with the values `first`. It
/// tries every order, and returns `None` if there are too many. Writers of the keys in
/// `conflict_free_keys` may overlap at any level.
fn search(
    first: &FirstValues,
    transactions: &[Transaction],
    level: Level,
    conflict_free_keys: &[&Value],
) -> Option<bool> {
    if transactions.len() > Subset::BITS as usize {
        return None;
    }

    let mut oracle = Oracle::new(first, transactions, level, conflict_free_keys);
    if oracle.has_read_of_unwritten_value() {
        return Some(false);
    }
    oracle.complete_order()
}

/// How many tries a search among these transactions gets.
fn tries_for(transactions: &[Transaction]) -> u32 {
    if transactions.len() <= FEW {
        TRIES
    } else {
        TRIES_IF_MANY
    }
}

/// Splits a `transaction` into reads and writes of single keys, each with the index of the
/// statement that it comes from.
fn split_by_key(
    transaction: &Transaction,
    all: &[Transaction],
    first: &FirstValues,
) -> Vec<(Micro, usize)> {
    let mut micros = Vec::new();
    for (statement, micro) in transaction.input.iter().enumerate() {
        if is_irrelevant(micro, transaction) {
            continue;
        }
        if micro.verb == Verb::Select {
            for (key, value) in rows_read_by(micro, all, first) {
                micros.push((Micro::new(Verb::Select, key, value), statement));
            }
        } else {
            micros.push((micro.clone(), statement));
        }
    }
    micros
}

/// Whether `micro` is a read that got no answer, or a failed write of null, which adds no version.
fn is_irrelevant(micro: &Micro, transaction: &Transaction) -> bool {
    match transaction.outcome {
        Outcome::Completed(()) => false,
        Outcome::Unknown => micro.verb.reads(),
        Outcome::Failed => micro.verb.reads() || (micro.verb == Verb::Write && micro.deletes()),
    }
}

/// The key and value of each row that a `query` found. It also reads null from each row that it
/// left out although some value of that row in the history matches.
fn rows_read_by(query: &Micro, all: &[Transaction], first: &FirstValues) -> Vec<(Value, Value)> {
    let possible_rows = all
        .iter()
        .filter(|transaction| transaction.outcome != Outcome::Failed)
        .flat_map(|transaction| &transaction.input)
        .filter(|write| matches!(write.verb, Verb::Insert | Verb::Write))
        .map(|write| (&write.key, &write.value))
        .chain(first)
        .filter(|(key, value)| is_row(all, key, value));

    let mut rows = query.rows().unwrap_or_default();
    for (key, value) in possible_rows {
        if query.selects(key, value) && rows.iter().all(|(found, _)| found != key) {
            rows.push((key.clone(), Value::Null));
        }
    }
    rows
}

/// Whether a key with this value is a row, and not a list that is only appended to.
fn is_row(all: &[Transaction], key: &Value, value: &Value) -> bool {
    if !matches!(value, Value::List(_)) {
        return true;
    }
    all.iter()
        .flat_map(|transaction| &transaction.input)
        .any(|micro| micro.key == *key && !micro.verb.reads() && micro.verb != Verb::Append)
}

struct Oracle<'a> {
    all: &'a [Transaction],
    first: &'a FirstValues,
    conflict_free_keys: &'a [&'a Value],
    micros: Vec<Vec<Micro>>,
    /// For each of the micro-operations: the recorded one that it is a part of.
    statements: Vec<Vec<usize>>,
    level: Level,
    order: Vec<usize>,
    /// For each transaction in the order, the transactions whose writes it must see.
    must_see: Vec<Subset>,
    tries_left: u32,
}

/// The earlier commits that a read saw and missed.
struct View {
    saw: Subset,
    missed: Subset,
    has_own_writes: bool,
}

fn values_written<'a>(micros: &'a [Micro], key: &Value) -> Vec<&'a Value> {
    let writes = micros
        .iter()
        .filter(|micro| !micro.verb.reads() && micro.key == *key);
    writes.map(|micro| &micro.value).collect()
}

/// The commits that a transaction saw and missed, given one state for each of its reads so far.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct StateChoice {
    saw_in_earlier_statements: Subset,
    saw: Subset,
    missed: Subset,
}

impl<'a> Oracle<'a> {
    /// Prepares a search in which no transaction has committed yet.
    fn new(
        first: &'a FirstValues,
        all: &'a [Transaction],
        level: Level,
        conflict_free_keys: &'a [&'a Value],
    ) -> Self {
        let mut oracle = Oracle {
            all,
            first,
            conflict_free_keys,
            micros: Vec::new(),
            statements: Vec::new(),
            level,
            order: Vec::new(),
            must_see: vec![NO_COMMITS; all.len()],
            tries_left: tries_for(all),
        };
        for transaction in all {
            let (micros, statements) = split_by_key(transaction, all, first).into_iter().unzip();
            oracle.micros.push(micros);
            oracle.statements.push(statements);
        }
        oracle
    }

    /// Whether a read returned something that was never written, which no order can explain.
    fn has_read_of_unwritten_value(&self) -> bool {
        for (reader, micros) in self.micros.iter().enumerate() {
            for (at, micro) in micros.iter().enumerate() {
                if micro.verb.reads() && !self.has_only_written_values(reader, at) {
                    return true;
                }
            }
        }
        false
    }

    fn reads(&self) -> impl Iterator<Item = &Micro> {
        self.micros
            .iter()
            .flatten()
            .filter(|micro| micro.verb.reads())
    }

    fn is_register(&self, key: &Value) -> bool {
        let mut micros = self.micros.iter().flatten();
        micros.any(|micro| !micro.verb.reads() && micro.verb != Verb::Append && micro.key == *key)
            || self
                .first
                .get(key)
                .is_some_and(|value| !matches!(value, Value::List(_)))
    }

    /// The elements of a list, or the value of a register.
    fn state<'m>(&self, key: &Value, value: &'m Value) -> Vec<&'m Value> {
        match value {
            Value::Null => Vec::new(),
            Value::List(elements) if !self.is_register(key) => elements.iter().collect(),
            value => vec![value],
        }
    }

    fn shown<'m>(&self, read: &'m Micro) -> Vec<&'m Value> {
        self.state(&read.key, &read.value)
    }

    fn first_state(&self, key: &Value) -> Vec<&Value> {
        self.first
            .get(key)
            .map_or(Vec::new(), |value| self.state(key, value))
    }

    /// Whether a read that is answered with null finds nothing in a register with this value.
    fn hides(&self, owner: usize, at: usize, value: &Value) -> bool {
        let read = &self.micros[owner][at];
        let statement = self.statements[owner][at];
        *value == Value::Null
            || (read.verb == Verb::Select
                && !self.all[owner].input[statement].selects(&read.key, value))
    }

    /// Whether read `at` of transaction `owner` can be explained by the key's initial value and
    /// some writes, committed or not.
    fn has_only_written_values(&self, owner: usize, at: usize) -> bool {
        let read = &self.micros[owner][at];
        let shown = self.shown(read);
        let first = self.first_state(&read.key);
        let writes = |writer: usize| values_written(&self.micros[writer], &read.key);
        let is_written = |value| (0..self.all.len()).any(|writer| writes(writer).contains(value));
        let is_register = self.is_register(&read.key);
        if is_register && shown.is_empty() {
            let others = (0..self.all.len())
                .filter(|&writer| writer != owner)
                .flat_map(writes);
            let mut values = others.chain(values_written(&self.micros[owner][..at], &read.key));
            return first.iter().all(|value| self.hides(owner, at, value))
                || values.any(|value| self.hides(owner, at, value));
        }
        let is_new = |at: usize| is_written(&shown[at]) && !shown[..at].contains(&shown[at]);
        if shown.starts_with(&first) {
            (first.len()..shown.len()).all(is_new)
        } else {
            is_register && is_new(0)
        }
    }

    /// Tries by backtracking to complete the order of commits so that it keeps the level. Returns
    /// whether that is possible, or `None` if the tries run out.
    fn complete_order(&mut self) -> Option<bool> {
        let candidates: Vec<usize> = (0..self.all.len())
            .filter(|transaction| !self.order.contains(transaction))
            .filter(|&transaction| self.all[transaction].outcome != Outcome::Failed)
            .collect();
        if !candidates.iter().any(|&next| self.must_commit(next)) {
            return Some(true);
        }

        for &next in &candidates {
            self.tries_left = self.tries_left.checked_sub(1)?;
            let must_wait = candidates
                .iter()
                .any(|&other| self.must_commit(other) && self.precedes(other, next));
            if !must_wait && self.complete_order_with(next)? {
                return Some(true);
            }
        }
        Some(false)
    }

    /// Whether a transaction completed, and so has to commit. One of unknown outcome merely may.
    fn must_commit(&self, transaction: usize) -> bool {
        self.all[transaction].outcome == Outcome::Completed(())
    }

    /// Like [`Self::complete_order`], with `next` as the next commit.
    fn complete_order_with(&mut self, next: usize) -> Option<bool> {
        // The answers of `next` may fit several sets of earlier commits, so each is tried.
        for required in self.required_sets_if_next(next)? {
            self.must_see[next] = required;
            self.order.push(next);
            if self.complete_order()? {
                return Some(true);
            }
            self.order.pop();
        }
        Some(false)
    }

    fn precedes(&self, one: usize, other: usize) -> bool {
        let a = &self.all[one];
        let b = &self.all[other];
        let in_session = one < other && a.process == b.process && a.outcome != Outcome::Unknown;
        let in_time = a.returned.is_some_and(|returned| returned < b.called);
        let is_shared = |micro: &Micro| self.micros[other].iter().any(|too| too.key == micro.key);
        match self.level.precedence() {
            Precedence::Free => false,
            Precedence::Session => in_session,
            Precedence::PerKey => (in_time || in_session) && self.micros[one].iter().any(is_shared),
            Precedence::RealTime => in_time || in_session,
        }
    }

    fn commits_where(&self, is_member: &dyn Fn(usize) -> bool) -> Subset {
        self.order
            .iter()
            .filter(|&&member| is_member(member))
            .map(|member| 1 << member)
            .sum()
    }

    /// Lists each possible set of transactions that `next` must see if it commits next. The list is
    /// empty if it cannot commit now, and `None` if there are too many choices.
    fn required_sets_if_next(&mut self, next: usize) -> Option<Vec<Subset>> {
        // Read uncommitted demands only that the commits follow the order of the appends.
        if self.level.rule() == Rule::ReadUncommitted {
            let committed_too_early = self.commits_where(&|other| self.appends_before(next, other));
            return match committed_too_early {
                NO_COMMITS => Some(vec![NO_COMMITS]),
                _ => Some(Vec::new()),
            };
        }

        let choices = self.state_choices(next)?;
        let required_sets = choices
            .into_iter()
            .filter_map(|choice| self.required_commits(next, choice.saw, choice.missed));
        Some(sorted_once(required_sets))
    }

    /// Lists the ways to pick, for every read of `reader`, a state of its key that gives its
    /// answer. `None` if the tries run out.
    fn state_choices(&mut self, reader: usize) -> Option<Vec<StateChoice>> {
        let mut choices = vec![StateChoice::default()];
        let mut previous_statement = None;
        for (at, micro) in self.micros[reader].iter().enumerate() {
            if !micro.verb.reads() {
                continue;
            }
            let statement = self.statements[reader][at];
            if previous_statement != Some(statement) {
                previous_statement = Some(statement);
                for choice in &mut choices {
                    choice.saw_in_earlier_statements = choice.saw;
                }
            }
            choices = self.extend_choices(&choices, &self.allowed_states(reader, at));

            // Choices can multiply with every read, so each beyond the first costs a try.
            let cost = u32::try_from(choices.len().saturating_sub(1)).ok()?;
            self.tries_left = self.tries_left.checked_sub(cost)?;
        }
        Some(choices)
    }

    /// Combines each choice so far with each of the `views` that the next read may have had.
    fn extend_choices(&self, choices: &[StateChoice], views: &[View]) -> Vec<StateChoice> {
        let must_be_monotonic = self.level.rule() == Rule::MonotonicView;
        let mut extended = Vec::new();
        for &choice in choices {
            for view in views {
                let goes_back = intersect(view.missed, choice.saw_in_earlier_statements);
                if goes_back && must_be_monotonic {
                    continue;
                }
                extended.push(StateChoice {
                    saw: choice.saw | view.saw,
                    missed: choice.missed | view.missed,
                    ..choice
                });
            }
        }
        sorted_once(extended)
    }

    /// Lists the states that give the answer of read `at` of `reader`, and that the level lets it
    /// see.
    fn allowed_states(&self, reader: usize, at: usize) -> Vec<View> {
        let rule = self.level.rule();
        let read = &self.micros[reader][at];
        let mut views = self.matching_states(reader, at);

        // Repeatable read lets a query miss rows.
        let is_phantom =
            rule == Rule::RepeatableRead && read.verb == Verb::Select && read.value == Value::Null;
        let may_miss_own_writes = matches!(rule, Rule::ReadCommitted | Rule::ConsistentView);
        if is_phantom {
            for view in &mut views {
                view.missed = NO_COMMITS;
            }
        } else if !may_miss_own_writes {
            views.retain(|view| view.has_own_writes);
        }
        views
    }

    /// Returns the commits that the level requires `next` to see, given that its reads `saw` some.
    /// `None` if its reads `missed` one of them. All sets are bit sets.
    fn required_commits(&self, next: usize, saw: Subset, missed: Subset) -> Option<Subset> {
        let dependencies = saw | self.commits_where(&|other| self.precedes(other, next));
        let overwritten = self.commits_where(&|other| self.writes_conflict(next, other));
        let required = match self.level.rule() {
            Rule::ReadUncommitted | Rule::ReadCommitted | Rule::MonotonicView => NO_COMMITS,
            Rule::ReadAtomic => dependencies,
            Rule::Causal => self.transitive_closure(dependencies),
            Rule::ConsistentView => self.transitive_closure(dependencies | overwritten),
            Rule::Snapshot => self.shortest_prefix_with(dependencies | overwritten),
            Rule::RepeatableRead | Rule::Serializable => ALL_COMMITS,
        };

        if intersect(required, missed) {
            return None;
        }
        Some(required)
    }

    /// Whether two transactions write the same key, other than a conflict-free one.
    fn writes_conflict(&self, one: usize, other: usize) -> bool {
        self.micros[one]
            .iter()
            .filter(|micro| !micro.verb.reads() && !self.conflict_free_keys.contains(&&micro.key))
            .any(|write| self.writes_key(other, &write.key))
    }

    fn writes_key(&self, transaction: usize, key: &Value) -> bool {
        !values_written(&self.micros[transaction], key).is_empty()
    }

    /// These `commits`, together with all that they had to see.
    fn transitive_closure(&self, commits: Subset) -> Subset {
        self.order
            .iter()
            .filter(|&&member| contains(commits, member))
            .fold(commits, |all, &member| all | self.must_see[member])
    }

    /// All commits in the order up to the last of these `commits`.
    fn shortest_prefix_with(&self, commits: Subset) -> Subset {
        self.order
            .iter()
            .rev()
            .skip_while(|&&member| !contains(commits, member))
            .map(|&member| singleton(member))
            .sum()
    }

    /// Replays the writes of a key, and lists each state that gives the answer of read `at` of
    /// `reader`. The committed writes come first, and then the reader's own.
    fn matching_states(&self, reader: usize, at: usize) -> Vec<View> {
        let read = &self.micros[reader][at];
        let answer = self.shown(read);
        let own_writes = values_written(&self.micros[reader][..at], &read.key);
        let mut key = ReplayedKey {
            is_register: self.is_register(&read.key),
            values: self.first_state(&read.key),
            visible_commits: NO_COMMITS,
            commits_left: self.commits_where(&|writer| self.writes_key(writer, &read.key)),
            own_writes_left: own_writes.len(),
        };

        let mut views = Vec::from_iter(self.view_if_matching(&key, &answer, reader, at));
        for &writer in &self.order {
            if contains(key.commits_left, writer) {
                key.apply_commit(writer, &values_written(&self.micros[writer], &read.key));
                views.extend(self.view_if_matching(&key, &answer, reader, at));
            }
        }
        for value in own_writes {
            key.apply_own_write(value);
            views.extend(self.view_if_matching(&key, &answer, reader, at));
        }
        views
    }

    /// The commits that read `at` of `reader` saw and missed, if it read `key` in its present
    /// state. `None` if that state does not give the `answer`.
    fn view_if_matching(
        &self,
        key: &ReplayedKey<'_>,
        answer: &[&Value],
        reader: usize,
        at: usize,
    ) -> Option<View> {
        // A read that found nothing also fits a deleted row, or one that its query rejects.
        let gives_answer = if key.is_register && answer.is_empty() {
            key.values.iter().all(|value| self.hides(reader, at, value))
        } else {
            key.values == answer
        };
        if !gives_answer {
            return None;
        }
        Some(View {
            saw: key.visible_commits,
            missed: key.commits_left,
            has_own_writes: key.own_writes_left == 0,
        })
    }

    /// Whether some list has an element of transaction `one` before one of `other`. Lists whose
    /// answers disagree show nothing, and if there are any, an element that a list lacks may have
    /// been lost.
    fn appends_before(&self, one: usize, other: usize) -> bool {
        let lists = || self.reads().filter(|read| !self.is_register(&read.key));
        let is_forked = |read: &Micro| {
            let answers = || {
                lists()
                    .filter(|other| other.key == read.key)
                    .map(|other| self.shown(other))
            };
            !answers().any(|longest| answers().all(|answer| longest.starts_with(&answer)))
        };
        lists().any(|read| {
            let list = self.shown(read);
            let places = |owner: usize| {
                let elements = values_written(&self.micros[owner], &read.key).into_iter();
                elements.map(|element| list.iter().take_while(|listed| **listed != element).count())
            };
            let counts = |place| place < list.len() || !lists().any(is_forked);
            places(one).any(|first| places(other).any(|second| first < second && counts(second)))
                && !is_forked(read)
        })
    }
}

/// A key whose writes are being replayed for one reader.
struct ReplayedKey<'a> {
    is_register: bool,
    /// The elements of a list, or the value of a register.
    values: Vec<&'a Value>,
    /// The commits that wrote `values`.
    visible_commits: Subset,
    /// The commits that write the key, and have not been replayed yet.
    commits_left: Subset,
    own_writes_left: usize,
}

impl<'a> ReplayedKey<'a> {
    /// Replays the writes of a committed transaction.
    fn apply_commit(&mut self, writer: usize, values: &[&'a Value]) {
        for &value in values {
            self.write(value);
        }
        self.visible_commits |= singleton(writer);
        self.commits_left &= !singleton(writer);
    }

    /// Replays a write of the reader itself.
    fn apply_own_write(&mut self, value: &'a Value) {
        self.write(value);
        self.own_writes_left -= 1;
    }

    /// Appends to a list, or overwrites a register.
    fn write(&mut self, value: &'a Value) {
        if self.is_register {
            self.values.clear();
            self.visible_commits = NO_COMMITS;
        }
        self.values.push(value);
    }
}
