//! Tests of reading Jepsen's text formats.

use testimony_history::{Kind, Value, Warning};

use crate::{oddities, reads, refused};

const TEXT: &str = "0\t:invoke\t:write\t1\n\
                    :nemesis\t:info\t:start\t[:isolated {\"n2\" #{\"n5\" \"n1\"}}]\n\
                    0\t:info\t:write\t1\tindeterminate: Read timed out\n\
                    1\t:invoke\t:cas\t[0 3]\n\
                    1\t:fail\t:cas\t[0 3]\t:not-found\n";

#[test]
fn a_line_is_an_event_whose_error_may_be_free_text() {
    let events = reads(TEXT).events;
    let kinds: Vec<Kind> = events.iter().map(|event| event.kind).collect();
    use Kind::{Info, Invoke, Ok};
    // A comparison that finds no key has been answered.
    assert_eq!(kinds, [Invoke, Info, Info, Invoke, Ok]);
    assert_eq!(events[0].value, Some(Value::from(1)));
    assert_eq!(
        events[2].error,
        Some(Value::str("indeterminate: Read timed out"))
    );
    assert_eq!(events[4].error, Some(Value::str("not-found")));
}

#[test]
fn the_log_has_the_same_events_among_other_lines() {
    let logged = TEXT.replace(
        "\n",
        "\n2026-03-04 10:31:29,470{GMT}\tWARN\t[main] own.db: hm\n",
    );
    for before in ["jepsen.util: ", "jepsen.util - ", "jepsen.util "] {
        let start = format!("2026-03-04 10:31:20,001{{GMT}}\tINFO\t[worker 0] {before}");
        let lines = logged.lines().map(|line| {
            if line.contains("own.db") {
                format!("{line}\n")
            } else {
                format!("{start}{line}\n")
            }
        });
        let recording = reads(&lines.collect::<String>());
        assert_eq!(recording.events, reads(TEXT).events);
        assert_eq!(oddities(&recording), []);
    }
}

#[test]
fn spaces_may_stand_for_tabs() {
    let spaced = TEXT.replace('\t', "   ");
    assert_eq!(reads(&spaced).events, reads(TEXT).events);
}

#[test]
fn a_line_that_breaks_off_is_dropped_and_another_is_refused() {
    let torn = reads(&format!(
        "{TEXT}1\t:invoke\t:read\tnil\n1\t:ok\t:read\t[1 2"
    ));
    assert_eq!(torn.events.len(), 6);
    assert_eq!(oddities(&torn), [Warning::TornLastLine { line: 7 }]);
    let told = refused(format!("{TEXT}and so on\n"));
    assert!(
        told.starts_with("line 6, column 1: expected an event such as"),
        "{told}"
    );
    let told = refused("0\t:ok\t:read\t[1 2\n");
    assert_eq!(
        told,
        "line 1, column 13: a vector starts here and does not end"
    );
}
