//! A long file of a foreign format is read in parts, and means what it means as a whole.

use proptest::prelude::*;
use testimony_history::account::Concern;
use testimony_history::{
    CompactError, CompactRecording, ReadOptions, ReadProblem, Transactions, read, read_compact,
};

#[test]
fn reading_gives_up_at_its_memory_limit() {
    let rows = (0..50_000).map(|n| format!("write,{n},{n},{n}\n"));
    let text = "op,value,start,end\n".to_owned() + &rows.collect::<String>();
    let limit = ReadOptions {
        memory_limit: Some(5_000_000),
        ..ReadOptions::default()
    };
    let read = read_compact(|| Ok(text.as_bytes()), &limit);
    assert!(
        matches!(read, Err(CompactError::Read(error)) if error.problem == ReadProblem::OutOfMemory)
    );
}

/// The head, the usual record with `#` for its number, unusual ones, and the tail of each format.
/// Some unusual records look as if another started inside them, and the last of each is an error.
const SHAPES: [(&str, &str, [&str; 5], &str); 6] = [
    (
        "",
        r#"{"pid":#,"type":"call","f":"put","v":#,"t":#}{"pid":#,"type":"return","f":"put","t":#}"#,
        [
            r#"{"pid":#,"type":"call","f":"get","t":#}{"pid":#,"type":"return","f":"get","v":null}"#,
            r#"{"pid":#,"type":"call","f":"get"}{"pid":#,"type":"return","f":"get","out":"timeout"}"#,
            r#"{"pid":#,"type":"call","f":"put","v":#}{"pid":#,"type":"return","f":"put","out":"no"}"#,
            r#"{"pid":#,"type":"call","f":"put","v":#}{"pid":#,"type":"return","f":"put","ok":false}"#,
            r#"{"pid":#,"type":"maybe","f":"put"}"#,
        ],
        "",
    ),
    (
        "client,type,op,value,time,status,error\n",
        "#,start,write,#,#,,\n#,end,write,#,#,ok,\n",
        [
            "#,start,write,#,#,,\n#,end,write,#,#,timeout,\n",
            "#,start,write,#,#,,\n#,end,write,#,#,ok,late\n",
            "#,start,read,,#,,\n#,end,read,,#,,\n",
            "#,start,read,,#,,\n#,end,read,1,#,done,\n",
            "#,start,read,,soon,,\n",
        ],
        "",
    ),
    (
        "client,op,value,start,end,ok,note\n",
        "1,write,#,#,#,1,\n",
        [
            "2,write,\"a\n3,write,9,9,9,1,\n3,write,9,9,9,1,\n\",#,#,1,\n",
            "\n",
            "2,read,,#,#,timeout,late\r\n",
            "c,write,\"{\"\"value\"\":1}\",#,#,1\n",
            "2,read,1,soon,#,1,\n",
        ],
        "",
    ),
    (
        "[",
        r#"{"f":"write","v":#,"start":#,"end":#},"#,
        [
            r#"{"f":"write","v":[{"f":"read"},{"f":"read"}],"start":#,"end":#},"#,
            "\n{\"start\":#,\n\"f\":\"read\",\"end\":#,\"new#\":1,\"v\":1},\n",
            r#"{"f":"read","out":{"value":1,"rev":#},"start":#,"end":#},"#,
            r#"{"f":"write","v":"\"},{\"f","start":#,"end":#} , "#,
            r#"{"f":"read","f":"read","start":#,"end":#},"#,
        ],
        r#"{"f":"read","v":1,"start":0,"end":0}]"#,
    ),
    (
        "",
        "{\"f\":\"write\",\"v\":#,\"start\":#,\"end\":#}\n",
        [
            "[{\"f\":\"write\",\"v\":#,\"start\":#,\"end\":#}]\n",
            "{\"f\":\"write\",\"value\":{\"f\":1},\"start\":#,\"end\":#,\"a\\\\b\":1}",
            "{\"f\":\"put\",\"v\":#,\"start\":#,\"end\":#,\"error\":\"sorry\"}\n",
            "\n\n",
            "{\"f\":\"write\",\"v\":#,\"start\":#,\"end\":#},\n",
        ],
        "{\"f\":\"wri",
    ),
    (
        "[",
        "{:f :write :type :invoke :process # :value #}\n",
        [
            "; {:f :read :type :ok :process 1}\n",
            "] (#op{:f :read :type :invoke :process 9999#}) [",
            "{:f :kill :type :info :process :nemesis\n :value [{:f 1} {:f 2}]}",
            "#_{:f :read :type :ok :process 1} ",
            "{:f :write :type :maybe :process 1}",
        ],
        "]",
    ),
];

/// The result of reading a text with this number of threads and block size, as a string.
fn outcome(text: &str, threads: usize, block: usize) -> String {
    let options = ReadOptions {
        threads,
        block,
        ..ReadOptions::default()
    };
    match read_compact(|| Ok(text.as_bytes()), &options) {
        Ok(recording) => {
            let history = recording.history.expand();
            format!(
                "{:?}",
                (
                    history,
                    recording.nemesis,
                    recording.warnings,
                    recording.account
                )
            )
        }
        Err(error) => error.to_string(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: prerequisites::cases(4),
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    /// Such a short file is read in parts only with a small block, and only behind the 2,000
    /// records that show its layout.
    #[test]
    fn neither_threads_nor_parts_change_what_is_read(
        (head, usual, unusual, tail) in proptest::sample::select(&SHAPES[..]),
        odd in proptest::collection::btree_map(2_000..2_400_usize, 0..4_usize, 0..30),
        error in proptest::option::weighted(0.25, 2_000..2_400_usize),
        block in 1..400_usize,
    ) {
        let record = |number: usize| {
            let invalid = (error == Some(number)).then_some(&4);
            let odd = odd.get(&number).or(invalid);
            let record = odd.map_or(usual, |at| unusual[*at]);
            let numbered = record.replace("#op", "%op").replace("#_", "%_");
            numbered.replace('#', &number.to_string()).replace('%', "#")
        };
        let text = head.to_owned() + &(1..2_400).map(record).collect::<String>() + tail;
        let whole = outcome(&text, 1, usize::MAX);
        prop_assert!(error.is_some() || whole.len() > text.len(), "{whole}");
        prop_assert!(outcome(&text, 1, block) == whole && outcome(&text, 3, block) == whole);
    }
}

/// The columns of a file. Each has its usual value first, where `#` is the number of the record.
const COLUMNS: [(&str, &[&str]); 12] = [
    ("client", &["#", "\"c#\"", "\"#\""]),
    ("op", &["\"put\"", "\"get\"", "\"GET\"", "\"set\""]),
    ("key", &["\"k1\"", "7", "\"é\"", "1.5", "true"]),
    ("value", &["\"v#\"", "\"\"", "\"a b\""]),
    ("result", &["null", "\"ok\"", "\"v#\"", "\"timeout\""]),
    ("start_ms", &["#0", "#0.5", "\"#1\""]),
    ("end_ms", &["#9", "null", "0", "#8.25"]),
    ("took_ms", &["3", "null", "0.5"]),
    (
        "status",
        &["\"ok\"", "\"OK\"", "null", "\"timeout\"", "false"],
    ),
    ("error", &["null", "\"\"", "\"bounced\"", "0"]),
    ("node", &["\"n1\"", "2", "null"]),
    ("shelf", &["1", "\"top\"", "null", "-1"]),
];

/// A table, objects for operations or objects for events, without the columns that `lacks` has.
fn varied(format: u8, lacks: &[usize], dice: &[usize]) -> String {
    let columns = (0..)
        .zip(COLUMNS)
        .filter(|(number, _)| !lacks.contains(number));
    let columns: Vec<_> = columns.map(|(_, column)| column).collect();
    let mut dice = dice.iter().cycle();
    let mut text = String::new();
    if format == 0 {
        text = Vec::from_iter(columns.iter().map(|(name, _)| *name)).join(",") + "\n";
    }
    for number in 1..2_300 {
        let cells = columns.iter().map(|(name, values)| {
            let value = dice.next().and_then(|die| values.get(*die));
            let value = value
                .unwrap_or(&values[0])
                .replace('#', &number.to_string());
            match format {
                0 => value.replace('"', "").replace("null", ""),
                _ => format!("\"{name}\":{}{value}", " ".repeat(number % 2)),
            }
        });
        let cells = Vec::from_iter(cells).join(",");
        text += &match format {
            0 => cells + ["\n", "\r\n"][number % 2],
            1 => format!("{{{cells}}}\n"),
            _ => format!("{{\"type\":\"invoke\",{cells}}}\n{{{cells}, \"type\":\"ok\"}}\n"),
        };
    }
    text
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: prerequisites::cases(2),
        max_shrink_iters: 0,
        rng_seed: proptest::test_runner::RngSeed::Fixed(2),
        ..ProptestConfig::default()
    })]

    /// The fast path for usual records is used only when a file is read in parts.
    #[test]
    fn the_shortcut_for_usual_records_changes_nothing(
        format in 0..3_u8,
        mut lacks in proptest::collection::vec(7..12_usize, 0..4),
        has_ends: bool,
        dice in proptest::collection::vec(0..20_usize, 997),
    ) {
        match (format, has_ends || lacks.contains(&7)) {
            (2, _) => lacks.extend([4, 6, 7]),
            (_, false) => lacks.push(6),
            _ => {}
        }
        let text = varied(format, &lacks, &dice);
        let whole = outcome(&text, 1, usize::MAX);
        prop_assert!(whole.len() > text.len(), "{whole}");
        prop_assert!(outcome(&text, 2, 1_000) == whole);
    }
}

/// Reads transactions into their own columns, within a limit.
fn in_columns(text: &str, memory: u64) -> CompactRecording {
    let options = ReadOptions {
        threads: 2,
        takes_transactions: true,
        memory_limit: Some(memory),
        ..ReadOptions::default()
    };
    read_compact(|| Ok(text.as_bytes()), &options).expect("a history")
}

#[test]
fn transactions_that_are_no_lines_need_little_memory_too() {
    let record = |n: u64| {
        let client = n % 7;
        let end = n + 3;
        let status = ["committed", "aborted"][usize::from(n % 9 == 8)];
        format!(
            r#"{{"client":"c{client}","value":[["r",{n},[]],["append",{n},1]],"op":"txn",
                "start":{n},"end":{end},"status":"{status}"}}"#
        )
    };
    let text: String = (0..5_000).map(record).collect();
    // As whole events they would be reckoned at 7.5 MB.
    let read_so = in_columns(&text, 5_000_000).transactions.unwrap();
    let whole = read(text.as_bytes(), &ReadOptions::default()).unwrap();
    let whole = Transactions::of_recording(&whole).unwrap();
    assert_eq!(read_so.numbers(), whole.numbers());
    for number in whole.numbers() {
        assert_eq!(read_so.transaction(number), whole.transaction(number));
    }
}

#[test]
fn scanned_transactions_doubt_the_least_disagreement_of_times_and_lines() {
    let transaction = |n: u64, start: u64| {
        let event = |kind, time| {
            format!(
                "{{:type :{kind} :process {} :f :txn :value [[:w {n} 1]] :time {time}}}\n",
                n % 2
            )
        };
        event("invoke", start) + &event("ok", start + 5)
    };
    let comment = format!("; {}\n", "a long comment ".repeat(400));
    let text = comment
        + &(0..100_001)
            .map(|n| transaction(n, 10 * n))
            .collect::<String>();
    let doubts = |text: &str| {
        let recording = in_columns(text, u64::MAX);
        assert!(recording.is_by_lines, "a comment does not stop the scanner");
        let doubts = recording.account.unwrap().doubts;
        Vec::from_iter(doubts.iter().map(|doubt| (doubt.concern, doubt.line)))
    };
    assert_eq!(doubts(&transaction(0, 0)), []);
    let early = text + &transaction(100_001, 999_994);
    assert_eq!(
        doubts(&early),
        [(Concern::Violation, 200_004), (Concern::Pass, 200_004)]
    );
}

#[cfg(slow_tests)]
mod slow {
    use testimony_history::Model;

    use super::*;

    /// Some 7 MB: several windows, which end in the middle of records and of characters.
    const OPERATIONS: u64 = 10_000;

    fn file(head: &str, tail: &str, record: impl Fn(u64, &str, &str) -> String) -> String {
        let mut text = head.to_owned();
        for number in 0..OPERATIONS {
            let f = ["write", "read"][usize::from(number % 3 > 0)];
            let value = "é€".repeat(130 + usize::from(number % 7 == 0)) + &number.to_string();
            text += &record(number, f, &value);
        }
        text + tail
    }

    fn table() -> String {
        file("client,op,key,value,start_ms,end_ms,ok\n", "", |n, f, v| {
            format!("{},{f},k{},\"{v}\",{n},{},true\r\n", n % 5, n % 11, n + 3)
        })
    }

    fn files() -> [String; 4] {
        let object = |n: u64, f: &str, v: &str| {
            let comma = if n == 0 { "" } else { "," };
            let client = n % 5;
            let end = n + 3;
            format!(
                r#"{comma}{{"client":{client},"op":"{f}","value":"{v}","start":{n},"end":{end},"ok":1}}"#
            )
        };
        let maps = |n: u64, f: &str, v: &str| {
            let asked = if f == "read" { "nil" } else { "1" };
            let map =
                |kind, value| format!("{{:process 0 :type :{kind} :f :{f} :value [{n} {value}]}}");
            let answer = if f == "read" {
                format!("\"{v}\"")
            } else {
                "1".to_owned()
            };
            format!(
                "{} ; {v}\n{}\n",
                map("invoke", asked.to_owned()),
                map("ok", answer)
            )
        };
        [
            table(),
            table().replace('\n', "\r"),
            file("{\"ops\":[", "],\"seed\":1}", object),
            file("[", "]", maps),
        ]
    }

    #[test]
    fn each_is_the_history_that_it_is_as_a_whole_and_is_opened_once() {
        for text in files() {
            assert!(text.len() > 6 << 20);
            let whole = read(text.as_bytes(), &ReadOptions::default()).unwrap();
            let mut opened = 0;
            let open = || {
                opened += 1;
                Ok(text.as_bytes())
            };
            let parts = read_compact(open, &ReadOptions::default()).unwrap();
            let (expected, _) = whole.history(Model::Register).unwrap();
            assert!(parts.history.expand() == expected);
            assert_eq!((parts.completed, opened), (OPERATIONS, 1));
        }
    }

    #[test]
    fn an_error_or_invalid_text_near_the_end_is_found_as_in_the_whole() {
        for tail in [
            &b"0,read,k,1,soon,9,true\n"[..],
            b"0,read,\xe9,1,19000,19001,true\n",
            b"0,re\0\0",
            b"0,read,\xc3",
        ] {
            let bytes = [table().as_bytes(), tail].concat();
            let whole = read(&bytes, &ReadOptions::default());
            let parts = read_compact(|| Ok(&bytes[..]), &ReadOptions::default());
            assert_eq!(
                parts
                    .map(|recording| recording.warnings)
                    .map_err(|error| error.to_string()),
                whole
                    .map(|recording| recording.warnings)
                    .map_err(|error| error.to_string())
            );
        }
    }
}
