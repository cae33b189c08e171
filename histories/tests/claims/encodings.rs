//! A file means the same however it was saved.

use testimony_history::{
    Encoding, EventReader, Format, Model, ReadOptions, ReadProblem, Recording, Warning, read,
    read_compact,
};

use crate::oddities;

const FILES: [&str; 7] = [
    "{\"testimony\":1,\"model\":\"register\"}\n\
     {\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":\"é\"}\n\
     {\"process\":0,\"type\":\"ok\",\"f\":\"write\",\"value\":\"é\"}\n",
    "{:process 0, :type :invoke, :f :write, :value \"é\"}\n{:process 0, :type :ok, :f :write}\n",
    "0\t:invoke\t:write\t\"é\"\n0\t:ok\t:write\t\"é\"\n",
    "2026-03-04 10:31:20,001{GMT}\tINFO\t[main] jepsen.cli: é\n\
     ...jepsen.util: 0\t:invoke\t:write\t\"é\"\n...jepsen.util: 0\t:ok\t:write\t\"é\"\n",
    "[{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":\"é\"},\n\
     {\"process\":0,\"type\":\"ok\",\"f\":\"write\",\"value\":\"é\"}]\n",
    "{\"client\":0,\"op\":\"write\",\"value\":\"é\",\"start\":1,\"end\":2,\"ok\":true}\n",
    "client,op,value,start,end,ok\n0,write,é,1,2,true\n",
];

fn reads(bytes: &[u8]) -> Recording {
    read(bytes, &ReadOptions::default()).unwrap_or_else(|error| panic!("{error}"))
}

fn named(label: &str) -> ReadOptions {
    ReadOptions {
        encoding: Encoding::for_label(label.as_bytes()),
        ..ReadOptions::default()
    }
}

fn in_windows_1252(text: &str) -> Vec<u8> {
    text.chars()
        .map(|letter| u8::try_from(letter).expect("it is in Latin-1"))
        .collect()
}

fn wide(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

/// The file, saved by other programs.
fn saved(text: &str) -> Vec<Vec<u8>> {
    vec![
        [b"\xef\xbb\xbf", text.as_bytes()].concat(),
        wide(&format!("\u{feff}{text}"), u16::to_le_bytes),
        wide(&format!("\u{feff}{text}"), u16::to_be_bytes),
        wide(
            &format!("\u{feff}{}", text.replace('\n', "\r\n")),
            u16::to_le_bytes,
        ),
        text.replace('\n', "\r\n").into_bytes(),
        text.replace('\n', "\n\n \n").into_bytes(),
        format!("\n\n{text}\n\n").into_bytes(),
    ]
}

#[test]
fn events_are_the_same_in_every_encoding() {
    for text in FILES {
        let clean = reads(text.as_bytes());
        assert_eq!(clean.events.len(), 2, "{text}");
        assert!(format!("{:?}", clean.events[0]).contains('é'), "{text}");
        for bytes in saved(text) {
            let other = reads(&bytes);
            assert_eq!(
                other.events,
                clean.events,
                "{}",
                String::from_utf8_lossy(&bytes)
            );
            assert_eq!(oddities(&other), oddities(&clean));
            let options = ReadOptions {
                model: Some(Model::Register),
                ..ReadOptions::default()
            };
            let columns = read_compact(|| Ok(&bytes[..]), &options).unwrap();
            assert_eq!(columns.completed, 1);
        }
    }
}

#[test]
fn a_file_without_a_mark_is_read_in_the_named_encoding() {
    for text in FILES {
        let clean = reads(text.as_bytes());
        for (label, bytes) in [
            ("windows-1252", in_windows_1252(text)),
            ("utf-16le", wide(text, u16::to_le_bytes)),
            ("utf-16be", wide(text, u16::to_be_bytes)),
        ] {
            let other = read(&bytes, &named(label)).unwrap();
            assert_eq!(other.events, clean.events, "{label}: {text}");
            assert_eq!(other.warnings, clean.warnings, "{label}: {text}");
            let options = ReadOptions {
                model: Some(Model::Register),
                ..named(label)
            };
            let columns = read_compact(|| Ok(&bytes[..]), &options).unwrap();
            assert_eq!(
                columns.history.expand(),
                clean.history(Model::Register).unwrap().0
            );

            let error = read(&bytes, &ReadOptions::default()).unwrap_err();
            let told = format!("{error} {:?}", error.hint());
            assert!(told.contains("--encoding"), "{label}: {told}");
        }
    }
}

#[test]
fn invalid_text_is_refused_with_its_line_in_every_encoding() {
    for text in FILES {
        let line = text.lines().position(|line| line.contains('é')).unwrap() + 1;
        let with_half_a_pair = text.encode_utf16().flat_map(|unit| {
            let unit = if unit == 0xe9 { 0xd800 } else { unit };
            u16::to_le_bytes(unit)
        });
        for (label, bytes) in [
            ("utf-8", in_windows_1252(text)),
            ("shift_jis", in_windows_1252(text)),
            ("utf-16le", with_half_a_pair.collect()),
        ] {
            let error = read(&bytes, &named(label)).unwrap_err();
            assert_eq!(error.problem, ReadProblem::InvalidText, "{label}: {text}");
            assert_eq!(error.place.line as usize, line, "{label}: {text}");
            let in_columns = read_compact(|| Ok(&bytes[..]), &named(label)).unwrap_err();
            assert_eq!(in_columns.to_string(), error.to_string());
        }
    }
}

#[test]
fn a_table_that_ends_with_its_only_letter_of_a_code_page_is_not_taken_for_torn() {
    let table = b"client,op,start,end,ok,value\n0,write,1,2,true,cafe\n0,read,3,4,true,caf\xe9";
    let error = read(table, &ReadOptions::default())
        .unwrap_err()
        .to_string();
    assert!(error.starts_with("line 3"), "{error}");
    assert_eq!(read(table, &named("windows-1252")).unwrap().events.len(), 4);
}

#[test]
fn a_last_line_that_is_torn_within_a_character_is_dropped_with_a_warning() {
    for text in FILES {
        let whole = reads(text.as_bytes());
        let longer = format!("\u{feff}{text}{{\"value\":\"😀");
        for bytes in [wide(&longer, u16::to_le_bytes), longer.into_bytes()] {
            for missing in 1..=3 {
                let torn = reads(&bytes[..bytes.len() - missing]);
                assert_eq!(torn.events, whole.events);
                let line = u32::try_from(text.lines().count() + 1).unwrap();
                assert!(
                    torn.warnings.contains(&Warning::TornLastLine { line }),
                    "{text}"
                );
            }
        }
    }
}

#[test]
fn a_growing_file_is_decoded_wherever_its_pieces_end() {
    let mut reader = EventReader::default();
    let mut events = Vec::new();
    for byte in wide(&format!("\u{feff}{}", FILES[0]), u16::to_le_bytes) {
        reader.feed(&[byte]);
        events.extend(reader.next_event().unwrap().map(|placed| placed.event));
    }
    assert_eq!(events, reads(FILES[0].as_bytes()).events);
}

#[test]
fn a_table_whose_lines_end_with_cr_has_the_same_events_on_the_same_lines() {
    let text = "# a title\nclient,op,value,start,end,ok\n0,write,é,1,2,true\n\n# a remark\n\
                1,read,\"é\",3,4,true\n";
    let clean = reads(text.as_bytes());
    let returns = text.replace('\n', "\r");
    let other = reads(returns.as_bytes());
    assert_eq!(other.events, clean.events);
    assert_eq!(other.lines, clean.lines);
    assert_eq!(other.warnings, clean.warnings);

    let error = read(&in_windows_1252(&returns), &ReadOptions::default()).unwrap_err();
    assert_eq!(error.place.line, 3);
}

#[test]
fn other_files_whose_lines_end_with_cr_are_read_whole_or_refused() {
    let with_comment = FILES[1].replacen('\n', " ; a remark\n", 1);
    for text in FILES.into_iter().chain([&*with_comment]) {
        let returns = text.replace('\n', "\r");
        if let Ok(other) = read(returns.as_bytes(), &ReadOptions::default()) {
            assert_eq!(other.events, reads(text.as_bytes()).events, "{text}");
        }
    }
}

#[test]
fn a_binary_format_is_not_decoded() {
    let mut bytes = [0; 48];
    bytes[..2].copy_from_slice(b"\xff\xfe");
    assert_eq!(Format::detect(&bytes, &named("utf-16be")), Format::Dbcop);
}

#[test]
fn zeros_behind_a_crash_are_dropped_with_a_warning() {
    for text in &FILES[1..] {
        let whole = reads(text.as_bytes());
        for torn in ["", "{\"pro", "0\t:inv"] {
            let bytes = format!("{text}{torn}\0\0\0\0");
            if text.starts_with('[') && !torn.is_empty() {
                continue;
            }
            let other = reads(bytes.as_bytes());
            assert_eq!(other.events, whole.events);
            let torn = |warning: &Warning| matches!(warning, Warning::TornLastLine { .. });
            assert!(other.warnings.iter().any(torn), "{text}");
        }
    }
}

#[test]
fn the_format_of_an_encoded_file_is_seen() {
    for (text, format) in FILES.iter().zip([
        Format::JsonLines,
        Format::Edn,
        Format::JepsenText,
        Format::JepsenLog,
        Format::Records,
        Format::Records,
        Format::Table,
    ]) {
        for bytes in saved(text) {
            assert_eq!(
                Format::detect(&bytes, &ReadOptions::default()),
                format,
                "{text}"
            );
        }
    }
}
