//! Watches are judged as brute force judges them, on the histories of a store that sometimes errs.

mod oracle;

use prerequisites::history_seeds;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_checker::promises::one_pass::{Circumstances, judge};
use testimony_checker::{Reason, Verdict};
use testimony_history::{
    Call, CompactHistory, Event, Function as F, Header, Kind, Model, Outcome, Process, Promise,
    RecordedHistory, Recording, Value,
};

const KEYS: [&str; 3] = ["a1", "a2", "b"];

#[derive(Clone)]
struct StoreEvent {
    revision: i64,
    key: String,
    /// Null for a removal.
    value: Value,
}

struct ErringStore {
    random: ChaCha8Rng,
    events: Vec<StoreEvent>,
    revision: i64,
    unknowns: u32,
}

impl ErringStore {
    fn errs(&mut self) -> bool {
        self.random.random_bool(0.04)
    }

    fn has(&self, key: &str) -> bool {
        let last = self.events.iter().rfind(|event| event.key == key);
        last.is_some_and(|event| event.value != Value::Null)
    }

    fn call(&mut self, number: i64) -> Call {
        let key = Value::str(KEYS[[0, 0, 0, 1, 2][self.random.random_range(0..5)]]);
        let keys = self.random.random_bool(0.5).then(|| Value::str("a"));
        let from = Some(self.random.random_range(0..4)).filter(|from| *from > 0);
        let (f, key, value) = match self.random.random_range(0..10 + number) {
            0..3 => (F::Write, Some(key), Some(Value::Int(number))),
            3..5 => (F::Remove, Some(key), None),
            5..8 => {
                let stays = self
                    .random
                    .random_bool(if self.has("a2") { 0.5 } else { 0.95 });
                let other = stays.then_some(Value::Int(number));
                let changes = [
                    ("a1".into(), Value::Int(number)),
                    ("a2".into(), other.unwrap_or_default()),
                ];
                (F::Batch, None, Some(Value::Map(changes.into())))
            }
            8..11 => (
                F::Read,
                keys,
                from.filter(|from| *from == 2 && self.revision > 1)
                    .map(Value::Int),
            ),
            _ => (F::Watch, keys, from.map(Value::Int)),
        };
        Call { f, key, value }
    }

    fn update(&mut self, call: &Call) -> (Kind, Option<Value>) {
        let kind = match self.random.random_range(0..10) {
            0 => Kind::Fail,
            1..4 if self.unknowns < 2 => Kind::Info,
            _ => Kind::Ok,
        };
        self.unknowns += u32::from(kind == Kind::Info);
        let times = match kind {
            Kind::Fail => u32::from(self.random.random_bool(0.2)),
            Kind::Info => [0, 0, 1, 1, 1, 2][self.random.random_range(0..6)],
            _ => 1,
        };
        for _ in 0..times {
            let mut changes = oracle::changes(call);
            let errs = self.errs() || self.errs();
            changes.retain(|key, value| *value != Value::Null || self.has(key) != errs);
            if changes.is_empty() {
                return (kind, (kind == Kind::Ok).then_some(false.into()));
            }
            self.revision = (self.revision + i64::from(!self.errs())).min(8);
            self.events
                .extend(changes.into_iter().map(|(key, value)| StoreEvent {
                    revision: self.revision,
                    key,
                    value,
                }));
        }
        let told = self.revision + i64::from(self.errs());
        (kind, (kind == Kind::Ok).then_some(Value::Int(told)))
    }

    fn list(&mut self, call: &Call) -> Value {
        let asked = call
            .value
            .as_ref()
            .and_then(Value::to_u64)
            .map(u64::cast_signed);
        let revision = (self.revision - i64::from(self.random.random_bool(0.15))).max(0);
        let mut events = self.events.clone();
        events.retain(|event| oracle::covers(call, &event.key));
        if call.f == F::Watch {
            events.retain(|event| (asked.unwrap_or(2)..=revision).contains(&event.revision));
        } else {
            events.retain(|event| event.revision <= asked.unwrap_or(revision));
            let last = |key: &str| events.iter().rfind(|event| event.key == key).cloned();
            events = KEYS
                .into_iter()
                .filter_map(last)
                .filter(|event| event.value != Value::Null)
                .collect();
        }
        let at = self.random.random_range(0..events.len().max(1));
        match self.random.random_range(0..30) {
            _ if events.is_empty() => {}
            0 | 1 => drop(events.remove(at)),
            2 => events.push(events[at].clone()),
            3 => events.swap(0, at),
            4 => events[at].revision += 1,
            5 => events[at].value = Value::Int(1),
            6 => events[at].key = "b".to_owned(),
            7 => events[at].value = Value::Null,
            _ => {}
        }
        let event = |event: StoreEvent| {
            Value::list([event.revision.into(), Value::str(&event.key), event.value])
        };
        let mut list = Vec::from_iter(events.into_iter().map(event));
        if call.f == F::Read || self.random.random_bool(0.5) {
            let is_early = call.f == F::Watch && self.errs();
            list.insert(
                if is_early { 0 } else { list.len() },
                Value::list([revision.into()]),
            );
        }
        Value::list(list)
    }
}

/// Seven operations of three clients. Every other history has a coarse clock.
fn history(seed: u64) -> RecordedHistory {
    let mut store = ErringStore {
        random: ChaCha8Rng::seed_from_u64(seed),
        events: Vec::new(),
        revision: 0,
        unknowns: 0,
    };
    let mut events = Vec::new();
    let mut open = Vec::<(i64, Call)>::new();
    let mut calls = 0;
    while calls < 7 || !open.is_empty() {
        let begins = calls < 7 && open.len() < 3 && store.random.random_bool(0.4);
        let (process, call, kind, told) = if begins || open.is_empty() {
            let call = store.call(calls);
            let mut idle = (calls..).map(|number| number % 3);
            let process = idle.find(|process| open.iter().all(|(busy, _)| busy != process));
            let process = process.expect("a client is idle");
            open.push((process, call.clone()));
            calls += 1;
            (process, call, Kind::Invoke, None)
        } else {
            let (process, call) = open.remove(store.random.random_range(0..open.len()));
            let (kind, told) = match call.f {
                F::Watch | F::Read => (Kind::Ok, Some(store.list(&call))),
                _ => store.update(&call),
            };
            (process, call, kind, told)
        };
        let mut event = Event::new(Process::Client(process.cast_unsigned()), kind, call.f);
        event.index = events.len() as u64;
        event.key = call.key;
        event.value = call.value;
        event.time = Some(event.index / [1, 4, 1, 20][(seed % 4) as usize]);
        if event.f == F::Read && event.value.is_none() {
            event.value = told;
        } else {
            event.result = told;
        }
        events.push(event);
    }
    let paired = Recording::from_events(Header::default(), events).history(Model::Watch);
    let (history, _) = paired.expect("the events pair");
    history
}

fn verdict(history: &RecordedHistory) -> Verdict {
    let history = CompactHistory::of(Model::Watch, history);
    let (judgement, _) = judge(&history, Promise::Watch(None), Circumstances::default());
    judgement.verdict
}

/// The changes that no operation shows are placed key by key. So a batch of unknown outcome, or two
/// updates, may excuse more than any one choice of revisions does.
#[test]
fn watches_are_judged_as_defined() {
    let mut counts = [0, 0];
    for seed in history_seeds(600, 1) {
        let history = history(seed);
        let mut all = history.operations().to_vec();
        let verdict = verdict(&history);
        for op in &mut all {
            op.process = history.client(op.process);
        }
        let all = &all[..];
        let open = all.iter().filter(|op| op.outcome == Outcome::Unknown);
        let may_remove = |op: &oracle::Op| {
            oracle::changes(&op.input)
                .values()
                .any(|value| *value == Value::Null)
        };
        let is_loose = all.iter().any(may_remove)
            && open
                .map(|op| oracle::changes(&op.input).len())
                .sum::<usize>()
                > 1;
        let agrees = match &verdict {
            Verdict::Illegal(found) => {
                counts[1] += 1;
                let is_confirmed = matches!(self::verdict(&found.operations), Verdict::Illegal(_));
                is_confirmed && !oracle::keeps(all) && !oracle::keeps(found.operations.operations())
            }
            Verdict::Undecided(why) if !matches!(why.reason, Reason::Untested(_)) => false,
            verdict => {
                counts[0] += u32::from(matches!(verdict, Verdict::Linearizable(_)));
                is_loose || oracle::keeps(all)
            }
        };
        let told = |op: &oracle::Op| {
            format!(
                "{}-{:?} {:?} {:?}",
                op.called, op.returned, op.input, op.outcome
            )
        };
        assert!(
            agrees,
            "seed {seed}:\n{:#?}\n{verdict:?}",
            Vec::from_iter(all.iter().map(told))
        );
    }
    assert!(counts.iter().all(|count| *count >= 50), "{counts:?}");
}
