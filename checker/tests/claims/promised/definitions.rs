//! Each promise as it is defined, with every order and every view tried.

use testimony_history::{
    Answer, Call, Function as F, Model, Operation, Outcome, Promise, RecordedHistory, Value,
};

use super::{is_update, items, reply};

type Op = Operation<Call, Answer>;

/// Whether some of the operations of unknown outcome, with all completed ones, keep the promise.
/// The operations are those of `history` or of its counterexample, and have its clients.
pub(crate) fn keeps(
    model: Model,
    initial: &Value,
    history: &RecordedHistory,
    operations: &[Op],
    promise: Promise,
    clock_error: u64,
) -> bool {
    let mut choices: Vec<Vec<&Op>> = vec![Vec::new()];
    for op in operations.iter().filter(|op| op.outcome != Outcome::Failed) {
        let without = choices.clone();
        choices.iter_mut().for_each(|choice| choice.push(op));
        if op.outcome == Outcome::Unknown {
            choices.extend(without);
        }
    }
    choices.into_iter().any(|ops| {
        World {
            model,
            initial,
            promise,
            clock_error,
            history,
            ops,
        }
        .keeps()
    })
}

fn told(op: &Op) -> Answer {
    match &op.outcome {
        Outcome::Completed(answer) => answer.clone(),
        _ => Answer {
            swapped: (op.input.f == F::Cas).then_some(true),
            ..Answer::default()
        },
    }
}

/// Whether `left` can follow `done` in some order of which `fits` accepts every prefix.
fn some_order(done: &[usize], left: &[usize], fits: &dyn Fn(&[usize], &[usize]) -> bool) -> bool {
    left.is_empty()
        || left.iter().any(|&next| {
            let done = [done, &[next]].concat();
            let left = Vec::from_iter(left.iter().copied().filter(|&other| other != next));
            fits(&done, &left) && some_order(&done, &left, fits)
        })
}

/// The operations that happened.
struct World<'a> {
    model: Model,
    initial: &'a Value,
    promise: Promise,
    clock_error: u64,
    history: &'a RecordedHistory,
    ops: Vec<&'a Op>,
}

impl World<'_> {
    fn all(&self) -> std::ops::Range<usize> {
        0..self.ops.len()
    }

    fn is_update(&self, op: usize) -> bool {
        is_update(&self.ops[op].input, &told(self.ops[op]))
    }

    fn in_session(&self, a: usize, b: usize) -> bool {
        let [first, then] = [a, b].map(|op| self.history.client(self.ops[op].process));
        a < b && first == then && self.ops[a].returned.is_some()
    }

    fn share_key(&self, a: usize, b: usize) -> bool {
        self.ops[a].input.key == self.ops[b].input.key
    }

    fn start(&self, op: usize) -> u128 {
        self.ops[op].call.time.expect("a time").into()
    }

    fn end(&self, op: usize) -> u128 {
        let op = self.ops[op];
        op.returned
            .and_then(|_| op.end?.time)
            .map_or(u64::MAX, |time| time + 2 * self.clock_error)
            .into()
    }

    fn precedes(&self, a: usize, b: usize) -> bool {
        self.in_session(a, b) || self.end(a) < self.start(b)
    }

    fn answers(&self, seen: &[usize], op: usize) -> bool {
        let seen = seen.iter().filter(|&&update| self.is_update(update));
        let seen: Vec<&Call> = seen.map(|&update| &self.ops[update].input).collect();
        let right = reply(self.model, self.initial, &seen, &self.ops[op].input);
        let told = told(self.ops[op]);
        let parts = [
            (told.value, right.value),
            (told.result, right.result),
            (told.actual, right.actual),
        ];
        told.swapped == right.swapped
            && parts
                .iter()
                .all(|(told, right)| told.is_none() || told == right)
    }

    fn keeps(&self) -> bool {
        let all = Vec::from_iter(self.all());
        let in_one_order = |before: &dyn Fn(usize, usize) -> bool| {
            some_order(&[], &all, &|done, left| {
                let (&last, seen) = done.split_last().expect("one was added");
                !left.iter().any(|&other| before(other, last)) && self.answers(seen, last)
            })
        };
        match self.promise {
            Promise::Linearizable => in_one_order(&|a, b| self.precedes(a, b)),
            Promise::Sequential => in_one_order(&|a, b| self.in_session(a, b)),
            Promise::Stale(lag) => in_one_order(&|a, b| {
                self.share_key(a, b)
                    && match (self.is_update(a), self.is_update(b)) {
                        (true, false) if self.in_session(a, b) => {
                            self.end(a) + lag.as_nanos()
                                < self.start(b) + u128::from(2 * self.clock_error)
                        }
                        (_, false) => self.end(a) + lag.as_nanos() < self.start(b),
                        (_, true) => self.precedes(a, b),
                    }
            }),
            Promise::Lease(lease) => some_order(&[], &all, &|done, left| {
                !left
                    .iter()
                    .any(|&other| self.precedes(other, done[done.len() - 1]))
                    && self.locks(done, lease.as_nanos())
            }),
            promise if promise.is_of_delivery() => self.all().all(|op| self.delivers(op)),
            _ => {
                let updates = Vec::from_iter(self.all().filter(|&update| self.is_update(update)));
                let fits = |done: &[usize], left: &[usize]| {
                    !left
                        .iter()
                        .any(|&other| self.is_older(other, done[done.len() - 1]))
                        && (!left.is_empty() || self.has_views(done))
                };
                some_order(&[], &updates, &fits) && (!updates.is_empty() || self.has_views(&[]))
            }
        }
    }

    fn is_timed(&self) -> bool {
        matches!(
            self.promise,
            Promise::ReadYourWrites | Promise::MonotonicReads
        )
    }

    fn is_older(&self, a: usize, b: usize) -> bool {
        self.is_timed()
            && self.share_key(a, b)
            && match self.model {
                Model::Log | Model::Counter => false,
                Model::Set => self.in_session(a, b),
                _ => self.precedes(a, b),
            }
    }

    /// Whether every operation has a view of the updates in `order` that gives its answer and keeps
    /// the promise. A view is a bit set of operations.
    fn has_views(&self, order: &[usize]) -> bool {
        let is_causal = self.promise == Promise::Causal;
        let possible = |op: usize| {
            let is_bound = is_causal || told(self.ops[op]) != Answer::default();
            let mut views = vec![Vec::new()];
            for &update in order.iter().take_while(|&&update| update != op && is_bound) {
                if is_causal
                    || self.share_key(update, op) && !(self.is_timed() && self.precedes(op, update))
                {
                    views.extend(
                        views
                            .clone()
                            .into_iter()
                            .map(|view| [view, vec![update]].concat()),
                    );
                }
            }
            views.retain(|view| self.answers(view, op));
            (
                is_bound,
                views
                    .iter()
                    .map(|view| view.iter().map(|update| 1 << update).sum())
                    .collect(),
            )
        };
        let (bound, possible): (Vec<bool>, Vec<Vec<u32>>) = self.all().map(possible).unzip();
        if possible.iter().any(Vec::is_empty) {
            return false;
        }
        let mut open = vec![Vec::new()];
        while let Some(views) = open.pop() {
            let Some(next) = possible.get(views.len()) else {
                return true;
            };
            let longer = next.iter().map(|&view| [&views[..], &[view]].concat());
            open.extend(longer.filter(|views| self.obeys(order, &bound, views)));
        }
        false
    }

    fn obeys(&self, order: &[usize], bound: &[bool], views: &[u32]) -> bool {
        let within = |part: u32, whole: u32| part & !whole == 0;
        let goes_with = |needed: u32, update: usize| {
            let older = order
                .iter()
                .take_while(|&&other| other != update)
                .map(|other| 1 << other)
                .sum();
            within(needed, older)
                && views
                    .iter()
                    .all(|&view| !within(1 << update, view) || within(needed, view))
        };
        (0..views.len()).all(|b| {
            (0..b).filter(|&a| self.in_session(a, b)).all(|a| {
                let written = u32::from(order.contains(&a)) << a;
                match self.promise {
                    Promise::Causal => within(written | views[a], views[b]),
                    _ if !self.share_key(a, b) => true,
                    Promise::ReadYourWrites => !bound[b] || within(written, views[b]),
                    Promise::MonotonicReads => !bound[b] || within(views[a], views[b]),
                    Promise::MonotonicWrites => goes_with(written, b),
                    _ => goes_with(views[a], b),
                }
            }) && (self.promise != Promise::Causal || goes_with(views[b], b))
        })
    }

    /// Plays a lock, each operation as early as it can be.
    fn locks(&self, order: &[usize], lease: u128) -> bool {
        let mut now = 0;
        let mut holder = None::<usize>;
        let mut token = 0;
        order.iter().all(|&op| {
            now = self.start(op).max(now);
            let is_legal = match (&self.ops[op].input.f, told(self.ops[op]).result) {
                (F::Release, _) => {
                    holder.take_if(|hold| self.in_session(*hold, op));
                    self.all().any(|other| self.in_session(other, op))
                }
                (F::Renew, _) => {
                    let held = holder.take_if(|hold| self.in_session(*hold, op));
                    holder = holder.or(held.and(Some(op)));
                    held.is_some()
                }
                (_, Some(Value::Bool(false))) => holder.is_some(),
                (_, granted) => {
                    now = holder
                        .replace(op)
                        .map_or(0, |hold| self.start(hold) + lease)
                        .max(now);
                    match granted {
                        Some(Value::Int(new)) => new > std::mem::replace(&mut token, new),
                        _ => true,
                    }
                }
            };
            is_legal && now <= self.end(op)
        })
    }

    /// Whether a dequeue shows neither an invention nor a loss.
    fn delivers(&self, op: usize) -> bool {
        let on_key = |f: F| {
            self.all()
                .filter(move |&other| self.share_key(other, op) && self.ops[other].input.f == f)
        };
        let added = |counts: &dyn Fn(usize) -> bool| {
            let added = on_key(F::Enqueue).filter(|&enqueue| counts(enqueue));
            Vec::from_iter(
                added
                    .filter_map(|enqueue| self.ops[enqueue].input.value.clone())
                    .chain(items(self.initial)),
            )
        };
        let (mut owed, mut unknown) = match told(self.ops[op]).value {
            None => return true,
            Some(Value::Null) => (added(&|enqueue| self.precedes(enqueue, op)), 0),
            Some(value) => return added(&|enqueue| !self.precedes(op, enqueue)).contains(&value),
        };
        for other in on_key(F::Dequeue) {
            match told(self.ops[other]).value {
                None => unknown += usize::from(self.promise == Promise::AtLeastOnce),
                Some(Value::Null) => {}
                Some(_) if self.precedes(op, other) => return true,
                Some(value) => drop(
                    owed.iter()
                        .position(|element| *element == value)
                        .map(|at| owed.remove(at)),
                ),
            }
        }
        owed.len() <= unknown
    }
}
