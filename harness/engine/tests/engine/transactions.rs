//! The transactional workloads, conducted against a store that runs one call at a time.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use testimony_engine::workload::steps::{self, Access, Step};
use testimony_engine::{
    Command, Conductor, Nanos, Plan, RunSummary, Scenario, Shortcoming, Signal, WorkloadKind,
};
use testimony_history::{Call, Ending, Model, Value};

use crate::fixture;

#[derive(Default)]
struct Store {
    values: BTreeMap<String, Value>,
    unread: BTreeSet<String>,
    written: BTreeSet<i64>,
}

impl Store {
    fn commit(&mut self, call: &Call, steps: Vec<Step>) -> Ending {
        let mut reads = Vec::new();
        for Step { access, key } in steps {
            let value = self.values.entry(key.clone()).or_default();
            *value = access.after(value).unwrap();
            if let Access::Write(new) | Access::Append(new) | Access::Insert(new) = access {
                assert!(self.written.insert(new), "{new} is written twice");
            }
            if access.reads() {
                reads.push(value.clone());
                self.unread.remove(&key);
            } else {
                self.unread.insert(key);
            }
        }
        let answer = steps::answer(call, &reads).unwrap();
        reads.push(Value::Null);
        assert!(steps::answer(call, &reads).is_err());
        Ending::Ok(answer)
    }
}

fn conduct(kind: WorkloadKind, aborts: fn(&[Step]) -> bool) -> (RunSummary, Store) {
    let text = format!("seed = 3\ntime = '5s'\nnemesis = 'none'\nworkload.name = '{kind}'");
    let mut target = fixture::target();
    target.models.push(Model::Txn);
    let plan = Plan::resolve(Scenario::from_toml(&text).unwrap(), &target).unwrap();
    let mut conductor = Conductor::new(&plan);
    let mut store = Store::default();
    let mut now = Nanos::ZERO;
    let mut wake = Nanos::ZERO;
    let mut signals = VecDeque::from([Signal::Started]);
    loop {
        if signals.is_empty() {
            now = wake;
        }
        for command in conductor.step(now, signals.pop_front().unwrap_or(Signal::Woke)) {
            match command {
                Command::Invoke { process, call, .. } => {
                    let ending = match steps::of(&call).unwrap() {
                        steps if aborts(&steps) => Ending::Fail("conflict".into()),
                        steps => store.commit(&call, steps),
                    };
                    signals.push_back(Signal::Replied {
                        process,
                        call,
                        ending,
                        is_misread: false,
                    });
                }
                Command::WakeAt(time) => wake = time,
                Command::Finish => return (conductor.summary(), store),
                _ => {}
            }
        }
    }
}

fn kinds() -> impl Iterator<Item = WorkloadKind> {
    WorkloadKind::all().filter(|kind| kind.is_transactional())
}

#[test]
fn every_key_is_read_after_its_last_update_but_few_are_left_for_the_end() {
    for kind in kinds() {
        let (summary, store) = conduct(kind, |_| false);
        assert_eq!(summary.shortcomings(), [], "{kind}");
        assert_eq!(store.unread, BTreeSet::new(), "{kind}");
        assert!(summary.final_reads.keys < 30, "{kind}: {summary:?}");
        assert!(
            store.values.len() > 40 || kind == WorkloadKind::Bank,
            "{kind}"
        );
    }
}

#[cfg(slow_tests)]
#[test]
fn a_store_that_aborts_every_update_or_every_longer_transaction_tests_too_little() {
    let updates = |steps: &[Step]| steps.iter().any(|step| !step.access.reads());
    for kind in kinds() {
        for aborts in [updates, |steps: &[Step]| steps.len() > 1] {
            let (summary, _) = conduct(kind, aborts);
            let found = summary.shortcomings();
            assert!(
                matches!(
                    found[0],
                    Shortcoming::FewCommitted { .. } | Shortcoming::FewCompleted { .. }
                ),
                "{kind}: {found:?}"
            );
        }
    }
}
