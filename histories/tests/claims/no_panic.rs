//! Nothing that a file or a reading can hold makes a reader panic.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use testimony_history::{
    Entry, FailedCas, Format, Keyed, Model, ReadOptions, Value, read, read_compact, write,
};

/// Reads bytes in every way, and does with the result whatever can be done.
fn survives(bytes: &[u8]) {
    let formats = Format::all().map(Some).chain([None]);
    for format in formats {
        for (keyed, failed_cas, sort_by_time) in [
            (Keyed::Detect, FailedCas::Silent, false),
            (Keyed::Yes, FailedCas::Mismatch, true),
        ] {
            let options = ReadOptions {
                format,
                keyed,
                failed_cas,
                sort_by_time,
                ..ReadOptions::default()
            };
            match read(bytes, &options) {
                Err(error) => assert!(error.place.line > 0 && error.place.column > 0, "{error}"),
                Ok(recording) => {
                    for &model in Model::all() {
                        if let Err(error) = recording.history(model) {
                            assert!(error.place.line > 0 && error.place.column > 0, "{error}");
                        }
                    }
                    for format in [Format::JsonLines, Format::Edn] {
                        write(&recording, format, &mut Vec::new()).expect("a vector takes it");
                    }
                }
            }
        }
    }
}

/// Pieces of which files are made.
const PIECES: &[&str] = &[
    "{\"testimony\":1}\n",
    "{\"index\":0,\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}\n",
    "{\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":",
    "{:process 0, :type :invoke, :f :cas, :value [1 2]}\n",
    "{:process 0, :type :fail, :f :cas, :value #jepsen/tuple [1 [1 2]], :error [:no-match",
    "INFO  jepsen.util - 0 :invoke :read nil\n",
    "INFO  jepsen.util - 0 :ok :read",
    "0\t:ok\t:read\t",
    "2026-03-04 10:31:29 jepsen.util: ",
    "{\"client\":0,\"op\":\"put\",\"value\":1,\"start\":1,\"end\":2}",
    "{\"client\":0,\"op\":\"get\",\"start\":\"2026-01-31T12:00:00Z\",\"output\":{",
    "{\"event\":\"call\",\"op\":\"get\",\"client\":",
    "\"ops\":[",
    "client,op,value,start,end\n",
    "0,put,1,2,3\n",
    "\t",
    "1e999",
    "1e2147483647",
    "\"time\":18446744073709551615,",
    ":time 18446744073709551615",
    "{",
    "}",
    "[",
    "]",
    "(",
    ")",
    "#",
    "#_",
    "#{",
    "#:a{",
    "##",
    "\\",
    "\"",
    "\\u",
    "\\ud83d",
    "^",
    "\\ude00",
    ":",
    ",",
    " ",
    "\n",
    "\r\n",
    ";",
    "-",
    "+",
    "1",
    "0",
    ".",
    "e",
    "1/2",
    "N",
    "M",
    "0x",
    "null",
    "nil",
    "tru",
    "é",
    "\u{feff}",
    "\u{0}",
    "\"a\":1",
    ":a 1",
    "\u{a0}",
    "\\newline",
];

fn soup() -> impl Strategy<Value = Vec<u8>> {
    let pieces = prop::sample::select(PIECES);
    let bytes = prop_oneof![
        20 => pieces.prop_map(|piece| piece.as_bytes().to_vec()),
        1 => any::<u8>().prop_map(|byte| vec![byte]),
    ];
    vec(bytes, 0..24).prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(prerequisites::cases(200)))]

    #[test]
    fn any_bytes_are_survived(bytes in vec(any::<u8>(), 0..200)) {
        survives(&bytes);
    }

    #[test]
    fn any_pieces_are_survived(bytes in soup()) {
        survives(&bytes);
    }

    #[test]
    fn any_pieces_after_a_header_are_survived(bytes in soup()) {
        survives(&[b"{\"testimony\":1}\n", &bytes[..]].concat());
    }
}

/// A file of each foreign shape, with the fields and words that [`WORDS`] names.
const FOREIGN: [&str; 4] = [
    "client,op,key,value,t,took,status,é\n0,put,a,1,1,2,ok,x\n1,cas,a,\"[1,2]\",5,2,odd,y\n",
    r#"[{"client":0,"op":"put","value":{"é":[1]},"t":1,"took":2,"status":"odd"},
        {"client":0,"op":"get","result":{"value":"(1)","é":[]},"t":4,"took":1,"é":true}]"#,
    r#"{"process":0,"type":"call","op":"get","t":1,"key":1}
       {"process":0,"type":"error","op":"get","t":2,"status":"odd","é":1}"#,
    "{:process 0 :type :invoke :f :get :value nil :t 1} {:process 0 :type :fail :f :get :é \"(1)\"}",
];

const WORDS: &[&str] = &[
    "",
    "*",
    "(*)",
    ".",
    "0",
    "a",
    "é",
    "é.0",
    "é=x",
    "value.é",
    "client",
    "op",
    "key",
    "value",
    "answer",
    "t",
    "start",
    "end_ms",
    "took",
    "duration",
    "status",
    "type",
    "transaction",
    "odd",
    "get",
    "put",
    "cas",
    "txn",
    "skip",
    "null",
    "failed",
    "absent",
    "refused",
    "completed",
    "s",
    "time",
    "lines",
];

fn entry() -> impl Strategy<Value = Entry> {
    let tables = ["fields", "fields", "outcomes", "operations"];
    let alone = [
        "unit",
        "ignore",
        "unwrap",
        "absent",
        "missing-answer",
        "order",
    ];
    let key = prop_oneof![
        3 => (select(tables.to_vec()), select(WORDS)).prop_map(|(table, word)| vec![table, word]),
        1 => select(alone.to_vec()).prop_map(|key| vec![key]),
    ];
    let word = || select(WORDS).prop_map(Value::str);
    let value = prop_oneof![
        4 => word(),
        1 => vec(word(), 0..3).prop_map(Value::list),
        1 => any::<i64>().prop_map(Value::Int),
    ];
    (key, value).prop_filter_map("no entry", |(key, value)| Entry::parse(&key, &value).ok())
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: prerequisites::cases(100),
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn any_reading_is_obeyed_or_refused(entries in vec(entry(), 1..5)) {
        let reading = entries.into_iter().collect();
        let options = ReadOptions { reading, ..ReadOptions::default() };
        for text in FOREIGN {
            let open = || Ok(text.as_bytes());
            let whole = read(text.as_bytes(), &options);
            let compact = read_compact(open, &options);
            prop_assert!(whole.is_ok() || compact.is_err());
        }
    }
}
