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

/// The most deletes for which all SQL interpretations are tried. With more, one of them is assumed
/// to keep the level.
const DELETES_MAX: usize = 6;

/// Whether the transactions, in the order of their calls, keep a level; `None` if they have too
/// many orders.
pub fn holds(transactions: &[Transaction], level: Level) -> Option<bool> {
    holds_from(&FirstValues::new(), transactions, level)
}

/// Like [`holds`], for keys that start with the values `first`.
pub fn holds_from(first: &FirstValues, transactions: &[Transaction], level: Level) -> Option<bool> {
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

    let mut micros = Vec::new();
    let mut statements = Vec::new();
    for transaction in transactions {
        let (parts, statement_indices): (Vec<_>, Vec<_>) =
            split_by_key(transaction, transactions, first)
                .into_iter()
                .unzip();
        micros.push(parts);
        statements.push(statement_indices);
    }
    let mut oracle = Oracle {
        all: transactions,
        first,
        conflict_free_keys,
        micros,
        statements,
        level,
        order: Vec::new(),
        must_see: vec![0; transactions.len()],
        tries_left: if transactions.len() <= FEW {
            TRIES
        } else {
            TRIES / 20
        },
    };

    // No order explains a read of something that was never written.
    for (reader, micros) in oracle.micros.iter().enumerate() {
        for (at, micro) in micros.iter().enumerate() {
            if micro.verb.reads() && !oracle.has_only_written_values(reader, at) {
                return Some(false);
            }
        }
    }

    oracle.complete_order()
}

/// Splits a `transaction` into reads and writes of single keys, each with the index of the
/// statement that it comes from. A query reads each row that it found. It also reads null from each
/// row that it left out although some value of that row in the history matches.
fn split_by_key(
    transaction: &Transaction,
    all: &[Transaction],
    first: &FirstValues,
) -> Vec<(Micro, usize)> {
    let mut micros = Vec::new();
    for (statement, micro) in transaction.input.iter().enumerate() {
        // Only a completed transaction has answers, and a failed write of null adds no version.
        let is_ignored = match transaction.outcome {
            Outcome::Completed(()) => false,
            Outcome::Unknown => micro.verb.reads(),
            Outcome::Failed => micro.verb.reads() || (micro.verb == Verb::Write && micro.deletes()),
        };
        if is_ignored {
            continue;
        }
        if micro.verb != Verb::Select {
            micros.push((micro.clone(), statement));
            continue;
        }

        // Hold the predicate against every value that a row may have had.
        let mut rows = micro.rows().unwrap_or_default();
        let values = all
            .iter()
            .filter(|other| other.outcome != Outcome::Failed)
            .flat_map(|other| &other.input)
            .filter(|write| matches!(write.verb, Verb::Insert | Verb::Write))
            .map(|write| (&write.key, &write.value))
            .chain(first)
            .filter(|(key, value)| is_row(all, key, value));
        for (key, value) in values {
            if micro.selects(key, value) && rows.iter().all(|(found, _)| found != key) {
                rows.push((key.clone(), Value::Null));
            }
        }

        for (key, value) in rows {
            micros.push((Micro::new(Verb::Select, key, value), statement));
        }
    }
    micros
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

impl Oracle<'_> {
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
        let uncommitted: Vec<usize> = (0..self.all.len())
            .filter(|transaction| !self.order.contains(transaction))
            .collect();
        let all = self.all;

        // Only completed transactions have to commit. Those of unknown outcome may.
        let must_commit = || {
            uncommitted
                .iter()
                .copied()
                .filter(|&transaction| all[transaction].outcome == Outcome::Completed(()))
        };
        if must_commit().next().is_none() {
            return Some(true);
        }

        for &next in &uncommitted {
            if all[next].outcome == Outcome::Failed {
                continue;
            }
            self.tries_left = self.tries_left.checked_sub(1)?;
            if must_commit().any(|other| self.precedes(other, next)) {
                continue;
            }

            // The answers of `next` may fit several sets of earlier commits, so each is tried.
            for required in self.required_sets_if_next(next)? {
                self.must_see[next] = required;
                self.order.push(next);
                if self.complete_order()? {
                    return Some(true);
                }
                self.order.pop();
            }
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
    ///
    /// Each read may have seen any state of its key that gives its answer. A choice picks one state
    /// for every read, and is judged by the commits that those states include and miss.
    fn required_sets_if_next(&mut self, next: usize) -> Option<Vec<Subset>> {
        let rule = self.level.rule();
        let micros = &self.micros[next];

        // Read uncommitted demands only that the commits follow the order of the appends.
        if rule == Rule::ReadUncommitted {
            let is_in_order =
                self.commits_where(&|other| self.appends_before(next, other)) == NO_COMMITS;
            return Some(if is_in_order {
                vec![NO_COMMITS]
            } else {
                Vec::new()
            });
        }

        let mut choices = vec![StateChoice::default()];
        let mut statement = None;
        for (at, read) in micros.iter().enumerate() {
            if !read.verb.reads() {
                continue;
            }
            let starts_statement = statement != Some(self.statements[next][at]);
            statement = Some(self.statements[next][at]);

            let views = self.allowed_states(next, at);

            // Combine each choice so far with each state that this read may have seen.
            let mut extended = Vec::new();
            for mut choice in choices {
                if starts_statement {
                    choice.saw_in_earlier_statements = choice.saw;
                }
                for view in &views {
                    let goes_back = intersect(view.missed, choice.saw_in_earlier_statements);
                    if goes_back && rule == Rule::MonotonicView {
                        continue;
                    }
                    extended.push(StateChoice {
                        saw: choice.saw | view.saw,
                        missed: choice.missed | view.missed,
                        ..choice
                    });
                }
            }
            choices = sorted_once(extended);

            // Each further choice costs a try.
            let more = u32::try_from(choices.len().saturating_sub(1)).ok()?;
            self.tries_left = self.tries_left.checked_sub(more)?;
        }

        let must_see = choices
            .into_iter()
            .filter_map(|choice| self.required_commits(next, choice.saw, choice.missed));
        Some(sorted_once(must_see))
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
        let rule = self.level.rule();
        let micros = &self.micros[next];

        // The earlier commits that `next` saw or must follow, and those whose keys it writes too.
        let direct = saw | self.commits_where(&|other| self.precedes(other, next));
        let overwritten = self.commits_where(&|other| {
            micros
                .iter()
                .filter(|micro| {
                    !micro.verb.reads() && !self.conflict_free_keys.contains(&&micro.key)
                })
                .any(|write| !values_written(&self.micros[other], &write.key).is_empty())
        });

        // Under a transitive rule, seeing a commit means seeing all that it had to see.
        let transitive_closure = |set: Subset| {
            let members = self.order.iter().filter(|&&member| contains(set, member));
            members.fold(set, |all, &member| all | self.must_see[member])
        };
        let required = match rule {
            Rule::ReadAtomic => direct,
            Rule::Causal => transitive_closure(direct),
            Rule::ConsistentView => transitive_closure(direct | overwritten),
            Rule::Snapshot => {
                // A snapshot is a prefix of the order, up to the last of those commits.
                self.order
                    .iter()
                    .rev()
                    .skip_while(|&&member| !contains(direct | overwritten, member))
                    .map(|&member| singleton(member))
                    .sum()
            }
            Rule::RepeatableRead | Rule::Serializable => ALL_COMMITS,
            Rule::ReadUncommitted | Rule::ReadCommitted | Rule::MonotonicView => NO_COMMITS,
        };

        if intersect(required, missed) {
            return None;
        }
        Some(required)
    }

    /// Replays the writes of a key, and lists each state that gives the answer of read `at` of
    /// `reader`, with the commits that the read then saw and missed. The committed writes come
    /// first, and then the reader's own.
    fn matching_states(&self, reader: usize, at: usize) -> Vec<View> {
        let read = &self.micros[reader][at];
        let answer = self.shown(read);
        let is_register = self.is_register(&read.key);
        let own_writes = values_written(&self.micros[reader][..at], &read.key);

        // Each change is the set of its commits, which is empty for an own write, and its values.
        let writes = |writer: usize| values_written(&self.micros[writer], &read.key);
        let committed = self
            .order
            .iter()
            .map(|&writer| (singleton(writer), writes(writer)));
        let mut changes = committed
            .filter(|(_, values)| !values.is_empty())
            .chain(own_writes.iter().map(|value| (NO_COMMITS, vec![*value])));

        let mut state = self.first_state(&read.key);
        let mut views = Vec::new();
        let mut saw = NO_COMMITS;
        let mut missed = self.commits_where(&|writer| !writes(writer).is_empty());
        loop {
            let change = changes.next();
            let is_last_state = change.is_none();
            // A read that found nothing also fits a deleted row, or one that its query rejects.
            let gives_answer = state == answer
                || (is_register
                    && answer.is_empty()
                    && state.iter().all(|value| self.hides(reader, at, value)));
            if gives_answer {
                views.push(View {
                    saw,
                    missed,
                    has_own_writes: own_writes.is_empty() || is_last_state,
                });
            }

            let Some((commits, values)) = change else {
                return views;
            };
            state.extend(values);
            missed &= !commits;
            if is_register {
                // A register shows only its last write.
                state.drain(..state.len() - 1);
                saw = commits;
            } else {
                saw |= commits;
            }
        }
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
