//! Tests of how the unstated conventions of recordings are interpreted.

use std::fmt::Write as _;

use testimony_history::{
    Event, FailedCas, Keyed, Kind, Model, Process, ReadOptions, Recording, Value, Warning,
};

/// EDN of events such as `0 invoke :write 1`, one a line; what follows `!` is its error.
fn edn(events: &str) -> String {
    let mut text = String::new();
    for line in events
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
    {
        let (event, error) = line.split_once(" !").unwrap_or((line, ""));
        let mut parts = event.splitn(4, ' ');
        let mut part = || parts.next().unwrap_or("nil");
        let process = part();
        let kind = part();
        let f = part();
        let value = part();
        let error = if error.is_empty() {
            String::new()
        } else {
            format!(", :error {error}")
        };
        let _ = writeln!(
            text,
            "{{:process {process}, :type :{kind}, :f :{f}, :value {value}{error}}}"
        );
    }
    text
}

/// An event as one line of text, with the field names of our own format.
fn described(event: &Event) -> String {
    let process = match &event.process {
        Process::Client(number) => number.to_string(),
        Process::Named(name) => format!("{name:?}"),
    };
    let mut text = format!("{process} {} {}", event.kind.name(), event.f);
    let parts = [
        ("key", &event.key),
        ("value", &event.value),
        ("swapped", &event.swapped.map(Value::Bool)),
        ("actual", &event.actual),
        ("result", &event.result),
    ];
    for (name, part) in parts {
        if let Some(part) = part {
            let _ = write!(text, " {name}={part}");
        }
    }
    text
}

fn read(events: &str, options: &ReadOptions) -> Result<Recording, String> {
    testimony_history::read(edn(events).as_bytes(), options).map_err(|error| error.to_string())
}

fn as_model(model: Model) -> ReadOptions {
    ReadOptions {
        model: Some(model),
        ..ReadOptions::default()
    }
}

/// How the events of a model are read, line by line.
fn lines(model: Model, events: &str) -> Vec<String> {
    let recording = read(events, &as_model(model));
    let recording = recording.unwrap_or_else(|error| panic!("{error}\n{events}"));
    recording.events.iter().map(described).collect()
}

fn refusal(model: Model, events: &str) -> String {
    let read = read(events, &as_model(model));
    read.map(|_| ()).expect_err(events)
}

#[test]
fn a_call_without_an_argument_has_that_of_its_completion() {
    let chosen = "0 invoke write nil\n0 ok write 5\n0 invoke write nil\n0 fail write nil";
    assert_eq!(
        lines(Model::Register, chosen)[..3],
        [
            "0 invoke write value=5",
            "0 ok write value=5",
            "0 invoke write value=\"(not told)\""
        ]
    );
    // An unrecorded value is one that was seen, if any was.
    let timed_out = "0 invoke write nil\n0 info write nil\n1 invoke write nil\n1 ok write 4
                     1 invoke read nil\n1 ok read 7\n2 invoke write nil";
    let described = lines(Model::Register, timed_out);
    assert_eq!(described[0], "0 invoke write value=7");
    assert_eq!(described[6], "2 invoke write value=\"(not told)\"");
    // If other writes have arguments, null is a real value.
    let null = "0 invoke write 1\n0 ok write 1\n0 invoke write nil\n0 ok write nil";
    assert_eq!(lines(Model::Register, null)[2], "0 invoke write value=null");
    // An answer is not taken for the argument.
    let answered = "0 invoke write 5\n0 ok write \"OK\"";
    assert_eq!(
        lines(Model::Register, answered)[0],
        "0 invoke write value=5"
    );
}

#[test]
fn an_answer_in_the_place_of_a_value_is_an_answer() {
    let cases = [
        (
            Model::Mutex,
            "acquire nil",
            "false",
            "0 ok acquire result=false",
        ),
        (
            Model::Mutex,
            "acquire nil",
            "true",
            "0 ok acquire result=true",
        ),
        (Model::Mutex, "acquire nil", "33", "0 ok acquire result=33"),
        (
            Model::Mutex,
            "release nil",
            "false",
            "0 fail release value=false",
        ),
        (
            Model::Set,
            "contains 7",
            "false",
            "0 ok contains result=false",
        ),
        (Model::Set, "remove 7", "true", "0 ok remove result=true"),
        (Model::Set, "add 7", "false", "0 ok add result=false"),
        (Model::Set, "add 7", "7", "0 ok add value=7"),
        (
            Model::CasRegister,
            "cas [1 2]",
            "true",
            "0 ok cas swapped=true",
        ),
        (
            Model::CasRegister,
            "cas [1 2]",
            "false",
            "0 ok cas swapped=false",
        ),
        (
            Model::CasRegister,
            "cas [1 2]",
            "[1 2]",
            "0 ok cas value=[1,2] swapped=true",
        ),
        (Model::Set, "read nil", "nil", "0 ok read value=[]"),
        (Model::Counter, "read nil", "nil", "0 ok read value=0"),
        (Model::Counter, "read nil", "\"12\"", "0 ok read value=12"),
        (Model::Register, "read nil", "nil", "0 ok read value=null"),
    ];
    for (model, call, answer, expected) in cases {
        let f = call.split(' ').next().unwrap_or_default();
        let events = format!("0 invoke {call}\n0 ok {f} {answer}");
        assert_eq!(lines(model, &events)[1], expected, "{events}");
    }
}

#[test]
fn additions_answer_with_the_balance_if_any_differs_from_its_call() {
    let balances = "0 invoke add 5\n0 ok add 5\n0 invoke add 3\n0 ok add 8";
    assert_eq!(
        lines(Model::Counter, balances),
        [
            "0 invoke add value=5",
            "0 ok add result=5",
            "0 invoke add value=3",
            "0 ok add result=8"
        ]
    );
    // An increment has no argument, so any number in its completion is an answer.
    let one = "0 invoke inc nil\n0 ok inc 1\n0 invoke inc nil\n0 ok inc 1";
    assert_eq!(lines(Model::Counter, one)[3], "0 ok increment result=1");
    let repeated = "0 invoke add 5\n0 ok add 5\n0 invoke add 3\n0 ok add 3";
    assert_eq!(lines(Model::Counter, repeated)[3], "0 ok add value=3");
}

#[test]
fn zeros_and_ones_of_a_lock_are_asked_about() {
    let calls = |answers: [&str; 2]| {
        let [one, other] = answers;
        format!(
            "0 invoke acquire nil\n0 ok acquire {one}\n1 invoke acquire nil\n1 ok acquire {other}"
        )
    };
    assert!(refusal(Model::Mutex, &calls(["1", "0"])).contains("0 and 1 may be false and true"));
    assert_eq!(
        lines(Model::Mutex, &calls(["1", "2"]))[3],
        "1 ok acquire result=2"
    );
}

#[test]
fn keys_are_decided_by_the_calls_of_the_whole_file() {
    let keyed = "0 invoke write [7 1]\n0 ok write [7 1]\n1 invoke read [7 nil]\n1 ok read 1
                 1 invoke cas [7 [1 2]]\n1 ok cas [1 2]\n0 invoke cas [7 2 3]\n0 ok cas [7 2 3]";
    assert_eq!(
        lines(Model::CasRegister, keyed),
        [
            "0 invoke write key=7 value=1",
            "0 ok write key=7 value=1",
            "1 invoke read key=7 value=null",
            "1 ok read value=1",
            "1 invoke cas key=7 value=[1,2]",
            "1 ok cas value=[1,2] swapped=true",
            "0 invoke cas key=7 value=[2,3]",
            "0 ok cas key=7 value=[2,3] swapped=true",
        ]
    );
    // Whatever is written, a read that asks for nothing has no key.
    let pairs = "0 invoke write [7 1]\n0 ok write [7 1]\n1 invoke read nil\n1 ok read [7 1]";
    assert_eq!(lines(Model::Register, pairs)[3], "1 ok read value=[7,1]");
    // A pair that was read is a pair, if no key is repeated.
    let read = "0 invoke read [7 nil]\n0 ok read [1 2]";
    assert_eq!(lines(Model::Register, read)[1], "0 ok read value=[1,2]");

    let mixed = "0 invoke write [7 1]\n0 ok write [7 1]\n1 invoke read [7 nil]\n1 ok read [7 1]
                 0 invoke write 3\n0 ok write 3";
    assert_eq!(
        refusal(Model::Register, mixed),
        "line 5, column 47: the value of this write (3) has no key, but line 3 has a value with one; \
         either all are pairs [key value], or the pairs are values themselves"
    );
    let no = ReadOptions {
        keyed: Keyed::No,
        ..ReadOptions::default()
    };
    let recording = self::read(mixed, &no).unwrap();
    assert!(recording.events.iter().all(|event| event.key.is_none()));
}

#[test]
fn clients_may_have_names() {
    let named = "\"writer\" invoke write 1\n\"writer\" ok write 1\n\"client-7\" invoke read nil
                 \"client-7\" ok read 1\n:nemesis info start nil\n0 invoke read nil\n0 ok read 1";
    assert_eq!(
        lines(Model::Register, named),
        [
            "1 invoke write value=1",
            "1 ok write value=1",
            "7 invoke read value=null",
            "7 ok read value=1",
            "\"nemesis\" info start value=null",
            "0 invoke read value=null",
            "0 ok read value=1",
        ]
    );
    let without = ReadOptions {
        not_clients: vec!["writer".into()],
        ..as_model(Model::Register)
    };
    let recording = read(named, &without).unwrap();
    assert_eq!(recording.events[0].process, Process::Named("writer".into()));
    let warned = |warning: &Warning| warning.to_string().contains("client-7 is p7");
    assert!(
        recording.warnings.iter().any(warned),
        "{:?}",
        recording.warnings
    );
}

#[test]
fn transactions_are_named_as_such() {
    for events in [
        "0 invoke txn [[:r 1 nil] [:w 2 3]]",
        "0 invoke write [[:append 4 1]]",
        "0 invoke transfer {:from 1 :to 2 :amount 5}",
    ] {
        assert!(
            refusal(Model::Register, events).contains("history of transactions; leave out --model"),
            "{events}"
        );
    }
}

#[test]
fn a_failed_cas_says_what_was_typed() {
    let events = "0 invoke cas [1 2]\n0 fail cas [1 2] !:precondition-failed
                  0 invoke cas [1 2]\n0 ok cas false";
    let kinds = |failed_cas| {
        let options = ReadOptions {
            failed_cas,
            ..ReadOptions::default()
        };
        let recording = read(events, &options).unwrap();
        [recording.events[1].kind, recording.events[3].kind]
    };
    assert_eq!(kinds(FailedCas::Detect), [Kind::Fail, Kind::Ok]);
    assert_eq!(kinds(FailedCas::Silent), [Kind::Fail, Kind::Fail]);
    assert_eq!(kinds(FailedCas::Mismatch), [Kind::Ok, Kind::Ok]);
}

#[test]
fn what_else_people_write_is_understood() {
    let last = |model, events: &str| lines(model, events).pop().unwrap();
    // Jepsen's etcd test has versions before its values.
    let versions = "0 invoke write [1 [nil 5]]\n0 ok write [1 [7 5]]\n0 invoke read [1 [nil nil]]
                    0 ok read [1 [7 5]]";
    assert_eq!(last(Model::Register, versions), "0 ok read key=1 value=5");
    // Redis answers nil to a client that does not get a lock.
    let nil = "0 invoke lock nil\n0 ok lock \"OK\"\n1 invoke lock nil\n1 ok lock nil";
    assert_eq!(
        last(Model::Mutex, nil),
        "1 ok acquire value=null result=false"
    );
    let fence = "0 invoke acquire nil\n0 ok acquire {:fence 7 :uid \"u\"}";
    assert!(last(Model::Mutex, fence).ends_with("result=7"));
    // Reads that have nothing but their key.
    let key = "0 invoke write [:x 1]\n0 ok write [:x 1]\n0 invoke read :x\n0 ok read [:x 1]";
    assert_eq!(last(Model::Register, key), "0 ok read key=\":x\" value=1");
    // A refused enqueue need not have taken effect.
    let refused = "0 invoke enqueue 1\n0 ok enqueue false";
    assert!(last(Model::Queue, refused).starts_with("0 info enqueue"));
    let keyed =
        "0 invoke cas [7 [1 2]]\n0 ok cas [7 false]\n0 invoke read [7 nil]\n0 info read nil";
    assert_eq!(
        lines(Model::CasRegister, keyed)[1],
        "0 ok cas key=7 swapped=false"
    );
    let by = "0 invoke incr 5\n0 ok incr 5\n0 invoke decr 2\n0 ok decr 2";
    assert_eq!(last(Model::Counter, by), "0 ok add value=-2");
}

#[test]
fn a_thread_whose_client_crashed_holds_its_lock() {
    let crashed =
        "0 invoke acquire nil\n1 invoke acquire nil\n0 info acquire nil\n1 ok acquire false
                   2 invoke release nil\n2 ok release nil";
    assert_eq!(lines(Model::Mutex, crashed)[5], "0 ok release value=null");
    // Without a crash, every process keeps its number.
    let others = "0 invoke acquire nil\n0 ok acquire nil\n7 invoke release nil\n7 ok release nil";
    assert_eq!(lines(Model::Mutex, others)[3], "7 ok release value=null");
}
