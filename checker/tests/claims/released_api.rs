//! A user's program, written against the documented API of the released commit 722ff9e.
//!
//! If this file stops compiling or passing, users' programs do too: fix the library, not this file.
//! Struct literals name every field on purpose, because a new field would break them.

use std::collections::BTreeMap;

use testimony_checker::models::counter::{CounterInput, CounterOutput};
use testimony_checker::{
    Budget, ConfirmedBy, Counterexample, Model, Stream, StreamLimits, StreamVerdict, Verdict,
    check, check_recorded, decide_compact, examination, models, oracle, verify_recorded,
    verify_witness,
};
use testimony_history::{
    Answer, Call, CompactOptions, Ending, EventReader, FailedCas, Format, Header, History, Keyed,
    Model as Kind, OnlinePairing, Paired, ReadOptions, RecordedHistory, Recorder, Reply, Value,
    read, read_compact, write,
};

#[expect(unused_imports, reason = "these paths only have to resolve")]
mod paths {
    use testimony_checker::budget::Budget;
    use testimony_checker::check::{
        Decision, check, check_recorded, decide, decide_recorded, verify_recorded,
    };
    use testimony_checker::examination::{
        Answer, Answers, Bucket, Counted, Delta, Doubt, Examination, Example, Guarantees, Missing,
        StaleRead, Staleness, Unit, covers,
    };
    use testimony_checker::explain::{Accusation, CycleEdge, Explanation, NAMED, Why};
    use testimony_checker::model::{Breach, Model, breach};
    use testimony_checker::models::cell::{Cell, CellInput, CellOutput};
    use testimony_checker::models::keyed::{Keyed, KeyedInput};
    use testimony_checker::models::log::{Log, LogInput, LogOutput, LogState};
    use testimony_checker::models::mutex::{Mutex, MutexInput, MutexOutput, MutexState};
    use testimony_checker::models::queue::{Queue, QueueInput, QueueOutput};
    use testimony_checker::models::set::{Set, SetInput, SetOutput};
    use testimony_checker::oracle::{MOST_OPERATIONS, judge_recorded};
    use testimony_checker::stream::{
        Stream, StreamLimits, StreamSize, StreamVerdict, Ticket, Violation,
    };
    use testimony_checker::verdict::{
        Algorithm, ConfirmedBy, Counterexample, Difficulty, Exhausted, Judgement, Note,
        PartitionWitness, Reason, Verdict, Witness,
    };
    use testimony_checker::witness::{WitnessError, verify_witness};
    use testimony_checker::{ELIDED, GIVEN};
    use testimony_history::builder::{Builder, OpId};
    use testimony_history::compact::CompactHistory;
    use testimony_history::edn;
    use testimony_history::event::{Call, Event, Function, Kind, Process};
    use testimony_history::format::{
        FailedCas, Format, ReadError, ReadOptions, ReadProblem, read, write,
    };
    use testimony_history::history::{
        History, Operation, Origin, Outcome, Position, RecordedHistory,
    };
    use testimony_history::intake::{
        CompactError, CompactOptions, CompactRecording, ModelFrom, read_compact,
    };
    use testimony_history::online::{OnlinePairing, Paired};
    use testimony_history::pairing::{HistoryError, HistoryProblem};
    use testimony_history::place::Place;
    use testimony_history::reach::Reach;
    use testimony_history::recorder::{Ending, InjectionState, Recorder, Reply, Stamp};
    use testimony_history::recording::{Columns, Header, Order, Recording, Warning};
    use testimony_history::value::Value;
    use testimony_history::{PlacedEvent, write_csv};
}

const BUDGET: Budget = Budget {
    steps: 1_000_000,
    bytes: 1 << 26,
    stop: None,
    threads: 1,
};
const OPTIONS: ReadOptions = ReadOptions {
    format: None,
    failed_cas: FailedCas::Silent,
    keyed: Keyed::No,
    sort_by_time: false,
};

/// Hands out every ticket once, in order. Implements only the required methods.
struct Tickets;

impl Model for Tickets {
    type Input = ();
    type Output = u32;
    type State = u32;

    fn init(&self) -> u32 {
        1
    }

    fn step(&self, next: &u32, _draw: &(), seen: Option<&u32>) -> Option<u32> {
        seen.is_none_or(|seen| seen == next).then(|| next + 1)
    }
}

/// Records a register: write 1, write 2, then a read that returns `seen`.
fn record(seen: u64) -> Vec<u8> {
    let header = Header {
        model: Some(Kind::Register),
        initial: None,
        started: None,
        run: None,
        seed: None,
        nodes: Vec::new(),
        extra: Vec::new(),
    };
    let recorder = Recorder::create(Vec::new(), &header, || 0).expect("writes to memory");
    for (f, argument, answer) in [
        ("write", Some(1_u64), None),
        ("write", Some(2), None),
        ("read", None, Some(seen)),
    ] {
        let call = Call {
            f: f.into(),
            key: None,
            value: argument.map(Value::from),
        };
        let answer = Answer {
            value: answer.map(Value::from),
            ..Answer::default()
        };
        let reply = Reply {
            ending: Ending::Ok(answer),
            attempts: 1,
            node: None,
            extra: Vec::new(),
        };
        recorder.invoke(0, &call, None);
        recorder.complete(0, &call, &reply);
    }
    recorder.finish().expect("writes to memory")
}

fn history_of(file: &[u8]) -> RecordedHistory {
    let recording = read(file, &OPTIONS).expect("well-formed");
    let (history, warnings) = recording.history(Kind::Register).expect("a register");
    assert_eq!(warnings, []);
    history
}

// cargo-semver-checks does not compare types.
const _: [testimony_history::Format; 4] = testimony_history::Format::ALL;
const _: [testimony_history::Model; 8] = testimony_history::Model::ALL;

#[test]
fn a_model_of_the_user_gets_a_witness() {
    let mut history = History::builder();
    let (one, other) = (history.invoke(1, ()), history.invoke(2, ()));
    history.complete(one, 2);
    history.complete(other, 1);
    let history = history.finish();
    let Verdict::Linearizable(witness) = check(&Tickets, &history, &BUDGET).verdict else {
        panic!("concurrent draws may linearize in either order");
    };
    assert_eq!(witness.partitions[0].order, [1, 0]);
    assert_eq!(verify_witness(&Tickets, &history, &witness), Ok(()));
}

#[test]
fn a_bundled_model_gets_a_counterexample() {
    let counter = models::Counter::new(0);
    let mut history = History::builder();
    let add = history.invoke(1, CounterInput::Add(1));
    history.complete(add, CounterOutput::Done);
    let read = history.invoke(2, CounterInput::Read);
    history.complete(read, CounterOutput::Value(0));
    let Verdict::Illegal(found) = check(&counter, &history.finish(), &Budget::for_tests()).verdict
    else {
        panic!("the read misses the add");
    };
    let found: &Counterexample<_, _> = &found;
    assert_eq!(
        oracle::is_linearizable(&counter, &found.operations),
        Some(false)
    );
    assert_eq!(found.confirmed_by, ConfirmedBy::Oracle);
    assert!(!found.explanation.headline.is_empty());
}

#[test]
fn a_recording_is_converted_checked_and_verified() {
    let mut edn = Vec::new();
    write(&read(&record(2), &OPTIONS).unwrap(), Format::Edn, &mut edn).unwrap();
    let history = history_of(&edn);
    let judgement = check_recorded(Kind::Register, None, &history, &BUDGET);
    assert_eq!((judgement.operations, judgement.partitions), (3, 1));
    let Verdict::Linearizable(witness) = judgement.verdict else {
        panic!("the read returns the last write");
    };
    assert_eq!(
        verify_recorded(Kind::Register, None, &history, &witness),
        Ok(Ok(()))
    );
}

#[test]
fn a_stale_read_is_found_in_columns_and_examined() {
    let file = record(1);
    let options = CompactOptions {
        read: OPTIONS,
        model: None,
        threads: 1,
        block: 1 << 16,
    };
    let compact = read_compact(|| Ok(file.as_slice()), &options).unwrap();
    let decision = decide_compact(None, &compact.history, &BUDGET);
    assert!(decision.is_illegal());
    assert!(matches!(decision.conclude().verdict, Verdict::Illegal(_)));
    let examined = examination::examine(Kind::Register, None, &history_of(&file)).unwrap();
    assert_eq!(examined.staleness.reads.len(), 1);
}

#[test]
fn a_stale_read_is_found_in_a_stream() {
    let (mut reader, mut pairing) = (EventReader::new(), OnlinePairing::new(Kind::Register));
    let mut events = Vec::new();
    reader.feed(&record(1));
    while let Some(event) = reader.next_event().unwrap() {
        pairing.push(event, &mut events).unwrap();
    }
    pairing.flush(&mut events).unwrap();
    let mut stream = Stream::new(Kind::Register, None, StreamLimits::default()).unwrap();
    let mut tickets = BTreeMap::new();
    for event in events {
        match event {
            Paired::Call {
                operation,
                process,
                call,
                after,
                origin: _,
            } => {
                let after: Vec<_> = after.iter().map(|earlier| tickets[earlier]).collect();
                tickets.insert(operation, stream.call(process, &call, &after));
            }
            Paired::End {
                operation,
                call,
                outcome,
                origin,
            } => stream.end(tickets[&operation], &call, &outcome, origin),
        }
    }
    assert!(matches!(stream.finish(), StreamVerdict::Illegal(_)));
}
