//! Brute force: tries every order of commits against the definition of a level. It works on values,
//! and shares no code with the algorithms or with the columns that they read.
//!
//! From read committed on, every answer is a state that the commits before its transaction gave
//! the key. The levels differ in which of those commits a read must not miss.

use testimony_history::{
    Level, Micro, Outcome, Precedence, Predicate, Rule, Transaction, Value, Verb,
};

/// A set of transactions, a bit for each.
type Subset = u64;

/// So often a transaction is put behind others before the oracle gives up: enough for any eight.
const TRIES: u32 = 120_000;

/// More transactions get only a short try: either they are nearly in one order, or it is hopeless.
const FEW: usize = 12;

/// Whether the transactions, in the order of their calls, keep a level; `None` if they have too
/// many orders.
pub fn holds(transactions: &[Transaction], level: Level) -> Option<bool> {
    if transactions.len() > Subset::BITS as usize {
        return None;
    }
    let mut oracle = Oracle {
        all: transactions,
        micros: transactions
            .iter()
            .map(|it| by_rows(it, transactions))
            .collect(),
        level,
        order: Vec::new(),
        pasts: vec![0; transactions.len()],
        tries: if transactions.len() <= FEW {
            TRIES
        } else {
            TRIES / 20
        },
    };
    if oracle.reads().any(|read| !oracle.is_made_of_writes(read)) {
        return Some(false);
    }
    oracle.extend()
}

/// The writes and the answered reads. A predicate reads each row that it missed or found.
fn by_rows(transaction: &Transaction, all: &[Transaction]) -> Vec<Micro> {
    let is_answered = transaction.outcome == Outcome::Completed(());
    let mut micros = Vec::new();
    for micro in transaction
        .input
        .iter()
        .filter(|it| is_answered || !it.verb.reads())
    {
        let (Verb::Select, Some(predicate)) = (micro.verb, Predicate::of(&micro.key)) else {
            micros.push(micro.clone());
            continue;
        };
        let found = micro.rows().unwrap_or_default();
        for row in all
            .iter()
            .filter(|it| it.outcome != Outcome::Failed)
            .flat_map(|it| &it.input)
        {
            let is_row = matches!(row.verb, Verb::Insert | Verb::Write);
            if is_row && predicate.admits(&row.value) && found.iter().all(|it| it.0 != row.key) {
                micros.push(Micro::new(Verb::Select, row.key.clone(), Value::Null));
            }
        }
        micros.extend(
            found
                .into_iter()
                .map(|(key, value)| Micro::new(Verb::Select, key, value)),
        );
    }
    micros
}

struct Oracle<'a> {
    all: &'a [Transaction],
    micros: Vec<Vec<Micro>>,
    level: Level,
    order: Vec<usize>,
    /// By transaction in the order: those that it must not miss.
    pasts: Vec<Subset>,
    tries: u32,
}

/// What a read shows of the commits before it.
struct View {
    saw: Subset,
    missed: Subset,
    has_own_writes: bool,
}

fn written<'a>(micros: &'a [Micro], key: &Value) -> Vec<&'a Value> {
    let writes = micros
        .iter()
        .filter(|it| !it.verb.reads() && it.key == *key);
    writes.map(|it| &it.value).collect()
}

impl Oracle<'_> {
    fn reads(&self) -> impl Iterator<Item = &Micro> {
        self.micros.iter().flatten().filter(|it| it.verb.reads())
    }

    fn is_register(&self, key: &Value) -> bool {
        let mut micros = self.micros.iter().flatten();
        micros.any(|it| matches!(it.verb, Verb::Write | Verb::Insert) && it.key == *key)
    }

    fn shown<'m>(&self, read: &'m Micro) -> Vec<&'m Value> {
        match &read.value {
            Value::Null => Vec::new(),
            Value::List(elements) if !self.is_register(&read.key) => elements.iter().collect(),
            value => vec![value],
        }
    }

    fn is_made_of_writes(&self, read: &Micro) -> bool {
        let shown = self.shown(read);
        let is_written = |it| {
            self.micros
                .iter()
                .any(|of| written(of, &read.key).contains(it))
        };
        (0..shown.len()).all(|at| is_written(&shown[at]) && !shown[..at].contains(&shown[at]))
    }

    fn extend(&mut self) -> Option<bool> {
        let rest: Vec<usize> = (0..self.all.len())
            .filter(|it| !self.order.contains(it))
            .collect();
        let all = self.all;
        let owed = || {
            rest.iter()
                .copied()
                .filter(|&it| all[it].outcome == Outcome::Completed(()))
        };
        if owed().next().is_none() {
            return Some(true);
        }
        for &next in rest
            .iter()
            .filter(|&&it| all[it].outcome != Outcome::Failed)
        {
            self.tries = self.tries.checked_sub(1)?;
            if owed().any(|other| self.precedes(other, next)) {
                continue;
            }
            let Some(past) = self.admit(next) else {
                continue;
            };
            self.pasts[next] = past;
            self.order.push(next);
            if self.extend()? {
                return Some(true);
            }
            self.order.pop();
        }
        Some(false)
    }

    fn precedes(&self, one: usize, other: usize) -> bool {
        let (a, b) = (&self.all[one], &self.all[other]);
        let in_session = one < other && a.process == b.process && a.outcome != Outcome::Unknown;
        let in_time = a.returned.is_some_and(|returned| returned < b.called);
        let is_shared = |it: &Micro| self.micros[other].iter().any(|too| too.key == it.key);
        match self.level.precedence() {
            Precedence::Free => false,
            Precedence::Session => in_session,
            Precedence::PerKey => (in_time || in_session) && self.micros[one].iter().any(is_shared),
            Precedence::RealTime => in_time || in_session,
        }
    }

    fn earlier(&self, is_member: &dyn Fn(usize) -> bool) -> Subset {
        self.order
            .iter()
            .filter(|&&it| is_member(it))
            .map(|it| 1 << it)
            .sum()
    }

    /// The past of a transaction, if it can commit next.
    fn admit(&self, next: usize) -> Option<Subset> {
        let (rule, micros) = (self.level.rule(), &self.micros[next]);
        if rule == Rule::ReadUncommitted {
            return (self.earlier(&|it| self.appends_before(next, it)) == 0).then_some(0);
        }
        let (mut saw, mut missed) = (0, 0);
        for (at, read) in micros.iter().enumerate().filter(|it| it.1.verb.reads()) {
            if rule == Rule::RepeatableRead
                && read.verb == Verb::Select
                && read.value == Value::Null
            {
                continue;
            }
            let view = self.view(read, &written(&micros[..at], &read.key))?;
            let may_miss_own = matches!(rule, Rule::ReadCommitted | Rule::ConsistentView);
            let goes_back = rule == Rule::MonotonicView && view.missed & saw != 0;
            if goes_back || !(view.has_own_writes || may_miss_own) {
                return None;
            }
            (saw, missed) = (saw | view.saw, missed | view.missed);
        }
        let direct = saw | self.earlier(&|it| self.precedes(it, next));
        let overwritten = self.earlier(&|it| {
            let mut writes = micros.iter().filter(|micro| !micro.verb.reads());
            writes.any(|write| !written(&self.micros[it], &write.key).is_empty())
        });
        let with_pasts = |set: Subset| {
            let members = self.order.iter().filter(|&it| set >> it & 1 == 1);
            members.fold(set, |all, &it| all | self.pasts[it])
        };
        let past = match rule {
            Rule::ReadAtomic => direct,
            Rule::Causal => with_pasts(direct),
            Rule::ConsistentView => with_pasts(direct | overwritten),
            Rule::Snapshot => {
                let is_later = |it: &&usize| (direct | overwritten) >> **it & 1 == 0;
                self.order
                    .iter()
                    .rev()
                    .skip_while(is_later)
                    .map(|it| 1 << it)
                    .sum()
            }
            Rule::RepeatableRead | Rule::Serializable => Subset::MAX,
            Rule::ReadUncommitted | Rule::ReadCommitted | Rule::MonotonicView => 0,
        };
        (past & missed == 0).then_some(past)
    }

    /// Finds the answer among the committed states of its key, or behind them among its own.
    fn view(&self, read: &Micro, own: &[&Value]) -> Option<View> {
        let (shown, is_register) = (self.shown(read), self.is_register(&read.key));
        let writes = |it: usize| written(&self.micros[it], &read.key);
        let committed = self.order.iter().map(|&it| (1 << it, writes(it)));
        let mut changes = committed
            .filter(|it| !it.1.is_empty())
            .chain(own.iter().map(|it| (0, vec![*it])));
        let (mut state, mut saw, mut missed) =
            (Vec::new(), 0, self.earlier(&|it| !writes(it).is_empty()));
        while state != shown {
            let (writer, values) = changes.next()?;
            state.extend(values);
            (saw, missed) = (saw | writer, missed & !writer);
            if is_register {
                state.drain(..state.len() - 1);
                saw = writer;
            }
        }
        let has_own_writes = own.is_empty() || own.last() == shown.last();
        Some(View {
            saw,
            missed,
            has_own_writes,
        })
    }

    /// Whether a list has an element of one before the other's. Lists whose answers disagree show
    /// nothing, and if there are any, an element that a list lacks may have been lost.
    fn appends_before(&self, one: usize, other: usize) -> bool {
        let lists = || self.reads().filter(|read| !self.is_register(&read.key));
        let is_forked = |read: &Micro| {
            let answers = || {
                lists()
                    .filter(|it| it.key == read.key)
                    .map(|it| self.shown(it))
            };
            !answers().any(|longest| answers().all(|it| longest.starts_with(&it)))
        };
        lists().any(|read| {
            let list = self.shown(read);
            let places = |of: usize| {
                let elements = written(&self.micros[of], &read.key).into_iter();
                elements.map(|element| list.iter().take_while(|it| **it != element).count())
            };
            let counts = |place| place < list.len() || !lists().any(is_forked);
            places(one).any(|first| places(other).any(|second| first < second && counts(second)))
                && !is_forked(read)
        })
    }
}
