//! Brute force by the definitions in `docs/reference`: every outcome of each unknown call, every
//! order of the updates, and every content of a stream.

use testimony_history::{Function as F, Kind, Model, Promise, Value};

use super::Step;

/// Whether some way to give each of `count` things one of `ways` numbers fits.
fn some_choice(count: usize, ways: usize, fits: &dyn Fn(&[usize]) -> bool) -> bool {
    let count = u32::try_from(count).expect("the history is small");
    let digit = |number: usize, place: u32| number / ways.pow(place) % ways;
    let digits = |number| Vec::from_iter((0..count).map(|place| digit(number, place)));
    (0..ways.pow(count)).any(|number| fits(&digits(number)))
}

/// Whether `rest` can follow `order` in some order that fits.
fn some_order<'a>(order: &[&'a Step], rest: &[&'a Step], fits: &dyn Fn(&[&Step]) -> bool) -> bool {
    let next = |at: usize| {
        let others = [&rest[..at], &rest[at + 1..]].concat();
        some_order(&[order, &[rest[at]]].concat(), &others, fits)
    };
    (rest.is_empty() && fits(order)) || (0..rest.len()).any(next)
}

pub(crate) fn items(value: &Value) -> &[Value] {
    match value {
        Value::List(items) => items,
        _ => &[],
    }
}

fn answered<'a>(steps: &'a [Step], f: &F) -> Vec<&'a Step> {
    Vec::from_iter(
        steps
            .iter()
            .filter(|it| it.f == *f && it.ending == Kind::Ok),
    )
}

fn updates(steps: &[Step]) -> Vec<&Step> {
    let is_update = |it: &&Step| !matches!(it.f, F::Read | F::Poll) && it.ending != Kind::Fail;
    Vec::from_iter(steps.iter().filter(is_update))
}

/// Whether a read was invoked after every update had returned, or was invoked if its outcome is
/// unknown.
fn is_final(steps: &[Step], read: &Step) -> bool {
    let is_over = |it: &&Step| match it.ending {
        Kind::Ok => it.precedes(read),
        _ => it.called < read.called,
    };
    updates(steps).iter().all(is_over)
}

/// Whether a read ended while the updates were still under way, and before every final read.
fn is_early(steps: &[Step], read: &Step) -> bool {
    let ends_later = |it: &&Step| match it.ending {
        Kind::Ok => read.ended < it.ended,
        _ => read.ends_before(it),
    };
    let finals = answered(steps, &F::Read).into_iter();
    let mut finals = finals.filter(|it| is_final(steps, it));
    updates(steps).iter().any(ends_later) && finals.all(|it| read.ends_before(it))
}

/// Whether a counter's read lies between the sums of the additions that it does not precede.
fn is_within_reach(read: &Step, additions: &[&Step]) -> bool {
    let invoked = additions.iter().filter(|it| !read.precedes(it));
    let amounts = invoked.filter_map(|it| it.argument);
    let (down, up): (Vec<i64>, Vec<i64>) = amounts.partition(|it| *it < 0);
    (Value::Int(down.iter().sum())..=Value::Int(up.iter().sum())).contains(&read.answer)
}

fn state(model: Model, order: &[&Step]) -> Value {
    let arguments = order.iter().filter_map(|it| it.argument);
    let last = |element: i64| order.iter().rfind(|it| it.argument == Some(element));
    let is_there = |element: &i64| last(*element).is_some_and(|it| it.f == F::Add);
    match model {
        Model::Set => Value::list((0..8).filter(is_there).map(Value::Int)),
        Model::Counter => Value::Int(arguments.sum()),
        _ => order
            .last()
            .and_then(|it| it.argument)
            .map_or(Value::Null, Value::Int),
    }
}

/// Whether a read shows this value, or a remove has found it.
fn shows(read: &Step, value: Option<i64>) -> bool {
    let value = value.map_or(Value::Null, Value::Int);
    let has_removed =
        read.answer == Value::Bool(true) && read.argument.map(Value::Int) == Some(value.clone());
    has_removed || read.answer == value || items(&read.answer).contains(&value)
}

pub(crate) fn converges(model: Model, steps: &[Step]) -> bool {
    let (reads, updates) = (answered(steps, &F::Read), updates(steps));
    let answers = [&reads[..], &answered(steps, &F::Remove)].concat();
    let writers = |value| {
        updates
            .iter()
            .filter(move |it| it.f != F::Remove && it.argument == value)
    };
    let is_possible = |it: &&Step| match model {
        Model::Counter => is_within_reach(it, &updates),
        _ => (0..8)
            .map(Some)
            .all(|value| !shows(it, value) || writers(value).any(|update| !it.precedes(update))),
    };
    if !answers.iter().all(is_possible) {
        return false;
    }
    let was_seen = |update: &Step| {
        let mut others = updates.clone();
        others.retain(|it| it.called != update.called);
        let is_alone = update.f != F::Remove && writers(update.argument).count() == 1;
        let needs_it = |it: &&Step| match model {
            Model::Counter => !is_within_reach(it, &others),
            _ => is_alone && shows(it, update.argument),
        };
        answers.iter().any(|it| is_early(steps, it) && needs_it(it))
    };
    let finals = Vec::from_iter(reads.iter().filter(|it| is_final(steps, it)));
    // An update took effect in time (0), while the final reads were under way (1), or never (2).
    some_choice(updates.len(), 3, &|fates| {
        let with = |fate| {
            updates
                .iter()
                .zip(fates)
                .filter(move |it| *it.1 == fate)
                .map(|it| *it.0)
        };
        let (timely, late) = (Vec::from_iter(with(0)), Vec::from_iter(with(1)));
        let is_open = with(1).chain(with(2)).all(|it| it.ending == Kind::Info);
        let explains = |order: &[&Step], read: &Step| {
            some_choice(late.len(), 2, &|seen| {
                let seen = late
                    .iter()
                    .zip(seen)
                    .filter(|it| *it.1 == 1)
                    .map(|it| *it.0);
                let seen = Vec::from_iter(seen);
                some_order(order, &seen, &|all| state(model, all) == read.answer)
            })
        };
        is_open
            && !with(1).any(was_seen)
            && some_order(&[], &timely, &|order| {
                finds_what_was_added(order, &updates) && finals.iter().all(|it| explains(order, it))
            })
    })
}

/// A remove that found its element comes after an add of it, if there is one.
fn finds_what_was_added(order: &[&Step], updates: &[&Step]) -> bool {
    (0..order.len()).all(|at| {
        let adds = |it: &&Step| it.f == F::Add && it.argument == order[at].argument;
        let has_found = order[at].ending == Kind::Ok && order[at].answer == Value::Bool(true);
        !has_found || order[..at].iter().any(adds) || !updates.iter().any(adds)
    })
}

/// The last read has every element that an add or a read before it had.
pub(crate) fn is_full(steps: &[Step]) -> bool {
    answered(steps, &F::Read).last().is_none_or(|last| {
        let has = |it: &Step, value| it.argument == value || shows(it, value);
        let is_known = |value| steps.iter().any(|it| it.precedes(last) && has(it, value));
        (0..8)
            .map(Some)
            .all(|value| shows(last, value) || !is_known(value))
    })
}

/// Whether the calls are linearizable for a semaphore or a reentrant lock.
pub(crate) fn locks(promise: Promise, steps: &[Step]) -> bool {
    let all = updates(steps);
    let is_legal = |order: &[&Step]| {
        let mut holds: Vec<u64> = Vec::new();
        order.iter().enumerate().all(|(at, step)| {
            let is_overtaken = |it: &&Step| it.precedes(step);
            let is_free = match promise {
                Promise::Semaphore(permits) => holds.len() < permits as usize,
                _ => holds.iter().all(|it| *it == step.process),
            };
            let own = holds.iter().position(|it| *it == step.process);
            let fits = match (&step.f, step.ending, &step.answer) {
                (F::Release, ..) => own.map(|at| holds.remove(at)).is_some(),
                (_, Kind::Ok, Value::Bool(false)) => !is_free,
                _ => {
                    holds.push(step.process);
                    is_free
                }
            };
            fits && !order[at..].iter().any(is_overtaken)
        })
    };
    some_choice(all.len(), 2, &|lost| {
        let with = |fate| {
            all.iter()
                .zip(lost)
                .filter(move |it| *it.1 == fate)
                .map(|it| *it.0)
        };
        with(1).all(|it| it.ending == Kind::Info)
            && some_order(&[], &Vec::from_iter(with(0)), &is_legal)
    })
}

pub(crate) fn are_unique(steps: &[Step]) -> bool {
    let ids = answered(steps, &F::Generate);
    (0..ids.len()).all(|at| ids[..at].iter().all(|it| it.answer != ids[at].answer))
}

/// Whether the sends can stand at offsets so that every poll returns the next messages.
pub(crate) fn streams(steps: &[Step]) -> bool {
    const NOWHERE: usize = 7;
    let (sends, polls) = (updates(steps), answered(steps, &F::Poll));
    some_choice(sends.len(), NOWHERE + 1, &|offsets| {
        let placed = || offsets.iter().map(|it| *it as i64).zip(&sends);
        let is_told = |(at, it): (i64, &&Step)| match (it.ending, &it.answer) {
            (Kind::Ok, Value::Null) => at != NOWHERE as i64,
            (ending, told) => ending != Kind::Ok || *told == Value::Int(at),
        };
        let mut log = Vec::from_iter(placed().filter(|it| it.0 != NOWHERE as i64));
        log.sort_by_key(|it| it.0);
        let is_in_order = |at: usize| {
            let overtook =
                |it: &(i64, &&Step)| it.1.process == log[at].1.process && log[at].1.precedes(it.1);
            !log[..at].iter().any(overtook)
        };
        let returns_the_next = |poll: &&Step| {
            let next = log.iter().filter(|it| Some(it.0) >= poll.argument);
            let sent = |step: &Step| step.argument.expect("a send has a message");
            let pair = |it: &(i64, &&Step)| Value::list([it.0, sent(it.1)].map(Value::Int));
            let ends_early = is_final(steps, poll)
                && items(&poll.answer).is_empty()
                && next.clone().any(|it| it.1.ending == Kind::Ok);
            let next = next.take_while(|it| !poll.precedes(it.1));
            !ends_early && Vec::from_iter(next.map(pair)).starts_with(items(&poll.answer))
        };
        placed().all(is_told)
            && log.windows(2).all(|it| it[0].0 < it[1].0)
            && (0..log.len()).all(is_in_order)
            && polls.iter().all(returns_the_next)
    })
}
