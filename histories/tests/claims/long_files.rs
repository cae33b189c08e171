//! A long file of a foreign format is read in parts, and means what it means as a whole.

use testimony_history::{
    CompactError, CompactOptions, Conventions, Model, ReadOptions, ReadProblem, read, read_compact,
    read_compact_by,
};

/// Some 4 MB: several windows, which end in the middle of records and of characters.
const OPERATIONS: u64 = 6_000;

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

fn files() -> [String; 3] {
    let object = |n: u64, f: &str, v: &str| {
        let (comma, client, end) = (if n == 0 { "" } else { "," }, n % 5, n + 3);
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
        file("{\"ops\":[", "],\"seed\":1}", object),
        file("[", "]", maps),
    ]
}

#[test]
fn each_is_the_history_that_it_is_as_a_whole_and_is_opened_once() {
    for text in files() {
        assert!(text.len() > 3 << 20);
        let whole = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        let mut opened = 0;
        let open = || {
            opened += 1;
            Ok(text.as_bytes())
        };
        let parts = read_compact(open, &CompactOptions::default()).unwrap();
        assert!(parts.history.expand() == whole.history(Model::Register).unwrap().0);
        assert_eq!((parts.completed, opened), (OPERATIONS, 1));
    }
}

#[test]
fn an_error_or_a_code_page_near_the_end_is_found_as_in_the_whole() {
    for tail in [
        &b"0,read,k,1,soon,9,true\n"[..],
        b"0,read,\xe9,1,9000,9001,true\n",
        b"0,re\0\0",
    ] {
        let bytes = [table().as_bytes(), tail].concat();
        let whole = read(&bytes, &ReadOptions::default());
        let parts = read_compact(|| Ok(&bytes[..]), &CompactOptions::default());
        assert_eq!(
            parts.map(|it| it.warnings).map_err(|it| it.to_string()),
            whole.map(|it| it.warnings).map_err(|it| it.to_string())
        );
    }
}

#[test]
fn reading_gives_up_at_its_memory_limit() {
    let rows = (0..50_000).map(|n| format!("write,{n},{n},{n}\n"));
    let text = "op,value,start,end\n".to_owned() + &rows.collect::<String>();
    let limit = Conventions::new().memory_limit(5_000_000);
    let read = read_compact_by(|| Ok(text.as_bytes()), &CompactOptions::default(), &limit);
    assert!(matches!(read, Err(CompactError::Read(it)) if it.problem == ReadProblem::OutOfMemory));
}
