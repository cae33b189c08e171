//! A history file that grows, is saved anew, ends, and is merged.

use super::*;

const HEADER: &str = "{\"testimony\":1,\"model\":\"register\"}\n";
const NOW: Nanos = Nanos(1_000_000);

/// A reader for a program that was started at 100 ns, which is noon in the calendar.
fn reader_in(folder: &Path) -> HistoryReader {
    HistoryReader {
        path: folder.join("program.jsonl"),
        secrets: Arc::new(Secrets::new([("PIN".into(), "open-sesame".into())].into())),
        model: Model::Register,
        clock: RunClock {
            program_start: Nanos(100),
            known_time: Nanos(100),
            known_date: "2026-01-01T12:00:00Z".parse().unwrap(),
        },
        has_program_ended: false,
        pass: Pass::default(),
    }
}

fn write_at(time: u64, value: &str) -> String {
    format!(r#"{{"time":{time},"process":0,"type":"invoke","f":"write","value":"{value}"}}"#) + "\n"
}

/// Saves `text` as the program's history, and returns the times of the events that are new.
fn times_after_saving(reader: &mut HistoryReader, text: &str) -> Vec<u64> {
    fs::write(&reader.path, text).unwrap();
    let events = std::iter::from_fn(|| reader.next_event(NOW).unwrap());
    events.map(|event| event.time.unwrap()).collect()
}

#[test]
fn an_event_comes_once_and_only_when_its_line_is_complete() {
    let folder = tempfile::tempdir().unwrap();
    let mut reader = reader_in(folder.path());
    assert_eq!(reader.next_event(NOW), Ok(None));
    let text = [HEADER, &write_at(1, "a"), &write_at(2, "b")].concat();
    let unfinished = text.trim_end();
    assert!(times_after_saving(&mut reader, &text[..9]).is_empty());
    assert_eq!(times_after_saving(&mut reader, unfinished), [101]);
    assert_eq!(times_after_saving(&mut reader, &text), [102]);
    assert!(times_after_saving(&mut reader, &text).is_empty());
}

#[test]
fn the_last_line_of_an_ended_program_needs_no_newline() {
    let folder = tempfile::tempdir().unwrap();
    let mut reader = reader_in(folder.path());
    let text = [HEADER, write_at(1, "a").trim_end()].concat();
    assert!(times_after_saving(&mut reader, &text).is_empty());
    reader.note_end_of_program().unwrap();
    assert_eq!(times_after_saving(&mut reader, &text), [101]);
}

#[test]
fn a_history_is_followed_and_read_in_the_encoding_of_its_byte_order_mark() {
    let text = [HEADER, &write_at(1, "é"), &write_at(2, "open-sesame")].concat();
    let marked = format!("\u{feff}{text}");
    let little = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    let big = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_be_bytes));
    let values = |reader: &mut HistoryReader| {
        let events = std::iter::from_fn(|| reader.next_event(NOW).unwrap());
        Vec::from_iter(events.map(|event| event.value.unwrap().to_string()))
    };
    for (name, bytes) in [
        ("UTF-8 with a mark", marked.clone().into_bytes()),
        ("CRLF", text.replace('\n', "\r\n").into_bytes()),
        ("UTF-16LE with a mark", little(&marked)),
        ("UTF-16BE with a mark", big(&marked)),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let mut reader = reader_in(folder.path());
        fs::write(&reader.path, bytes).unwrap();
        assert_eq!(values(&mut reader).len(), 2, "{name}");
        reader.note_end_of_program().unwrap();
        reader.rewind();
        assert_eq!(values(&mut reader), ["\"é\"", "\"${PIN}\""], "{name}");
    }
}

#[test]
fn a_history_is_followed_although_it_was_first_seen_between_cr_and_lf() {
    let folder = tempfile::tempdir().unwrap();
    let mut reader = reader_in(folder.path());
    let text = [HEADER, &write_at(1, "a")].concat().replace('\n', "\r\n");
    assert!(times_after_saving(&mut reader, &text[..HEADER.len()]).is_empty());
    assert_eq!(times_after_saving(&mut reader, &text), [101]);
}

#[test]
fn a_history_that_is_saved_anew_is_read_from_its_start() {
    let folder = tempfile::tempdir().unwrap();
    let mut reader = reader_in(folder.path());
    let first = [HEADER, &write_at(7, "a")].concat();
    let second = [HEADER, &write_at(1, "b"), &write_at(2, "c")].concat();
    assert_eq!(times_after_saving(&mut reader, &first), [107]);
    assert_eq!(times_after_saving(&mut reader, &second), [101, 102]);
    assert_eq!(times_after_saving(&mut reader, &first), [107]);
}

#[test]
fn times_count_from_the_start_that_the_header_names_or_else_from_that_of_the_program() {
    for (started, recorded, expected) in [
        ("2026-01-01T12:00:00.000000500Z", 5, 605),
        ("2026-01-01T11:00:00Z", 5, 105),
        ("2026-01-01T13:00:00Z", 5, 105),
        ("9999-01-01T00:00:00Z", 5, 105),
        ("noon", NOW.0 + 1, 100),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let header = format!("{{\"testimony\":1,\"started\":\"{started}\"}}\n");
        let text = header + &write_at(recorded, "a");
        let times = times_after_saving(&mut reader_in(folder.path()), &text);
        assert_eq!(times, [expected], "{started}");
    }
}

#[test]
fn a_history_of_another_model_is_refused_even_without_events() {
    let folder = tempfile::tempdir().unwrap();
    let mut reader = reader_in(folder.path());
    fs::write(&reader.path, "{\"testimony\":1,\"model\":\"queue\"}\n").unwrap();
    let error = reader.next_event(NOW).unwrap_err();
    assert!(error.starts_with("its model is queue"), "{error}");
}

#[test]
fn a_long_history_is_merged_piece_by_piece_and_without_its_secrets() {
    let folder = tempfile::tempdir().unwrap();
    let mut reader = reader_in(folder.path());
    let writes: String = (0..8_000)
        .map(|time| write_at(time, "open-sesame"))
        .collect();
    fs::write(&reader.path, [HEADER, &writes].concat()).unwrap();
    reader.note_end_of_program().unwrap();
    reader.next_event(NOW).unwrap();
    assert!(reader.pass.bytes_read < writes.len() as u64 / 2);
    reader.rewind();

    let path = folder.path().join("history.jsonl");
    let fault = |time| format!(r#"{{"time":{time},"process":"nemesis","type":"info","f":"kill"}}"#);
    fs::write(&path, format!("{HEADER}{}\n{}\n", fault(102), fault(9_000))).unwrap();
    let mut counted = 0;
    merge(&path, reader, |_| counted += 1).unwrap();

    let merged = fs::read_to_string(&path).unwrap();
    let lines: Vec<&str> = merged.lines().skip(1).collect();
    assert_eq!(counted, 8_000);
    assert_eq!(merged.matches("${PIN}").count(), 8_000);
    assert!(lines[3].starts_with(r#"{"index":3,"time":102,"process":"nemesis""#));
    assert!(lines[8_001].starts_with(r#"{"index":8001,"time":9000,"process":"nemesis""#));
}
