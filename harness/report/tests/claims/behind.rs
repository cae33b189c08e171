//! The progress that a system reports decides which answer an explanation blames.

use testimony_checker::{Budget, Explanation, Verdict, check_recorded};
use testimony_history::{Model, ReadOptions, read};
use testimony_report::behind;

/// Two concurrent writes, and reads that saw the first and then the second. Which read is wrong
/// depends on which write came last, and values and times do not show that.
const TWO_READS: &str = r#"
"process":0,"type":"invoke","f":"write","value":1
"process":1,"type":"invoke","f":"write","value":2
"process":0,"type":"ok","f":"write","value":1
"process":1,"type":"ok","f":"write","value":2,"node":"n1","reach":{WRITTEN}
"process":2,"type":"invoke","f":"read"
"process":2,"type":"ok","f":"read","value":1,"node":"n2","reach":{FIRST}
"process":3,"type":"invoke","f":"read"
"process":3,"type":"ok","f":"read","value":2,"node":"n3","reach":{SECOND}
"#;

/// The explanation of `TWO_READS`, if the second write and the two reads report this progress.
fn explained(written: &str, first: &str, second: &str) -> Explanation {
    let events = TWO_READS
        .replace("WRITTEN", written)
        .replace("FIRST", first)
        .replace("SECOND", second);
    let mut file = "{\"testimony\":1}".to_owned();
    for (time, event) in (1..).zip(events.trim().lines()) {
        file += &format!("\n{{\"time\":{time}00000000,{event}}}");
    }
    let recording = read(file.as_bytes(), &ReadOptions::default()).expect("it is well-formed");
    let (history, _) = recording
        .history(Model::Register)
        .expect("it has the words");
    let judgement = check_recorded(Model::Register, None, &history, &Budget::for_tests());
    let Verdict::Illegal(mut found) = judgement.verdict else {
        panic!("it is illegal");
    };
    behind::sharpen(&mut found, &recording.events);
    found.explanation
}

#[test]
fn a_stale_answer_is_blamed_and_not_the_right_one_after_it() {
    let told = explained(r#""zxid":"0x6""#, r#""zxid":"0x5""#, r#""zxid":"0x6""#);
    insta::assert_snapshot!(told.headline, @"p2 read 1 at 0.500 s, but p1 had already written 2 (returned at 0.400 s)");
    let said = told.sentences.last().expect("there are some");
    insta::assert_snapshot!(said, @"n2 was behind: it answered p2's read at zxid 0x5, when n1 had answered p1's write at zxid 0x6.");
}

/// A node that forwards a read is not blamed, because any replica may have answered it.
#[test]
fn a_node_that_hands_a_read_on_is_not_said_to_be_behind() {
    let stale = r#""sequence":5},"relayed":true,"x":{"#;
    let told = explained(r#""sequence":6"#, stale, r#""sequence":6"#);
    let said = told.sentences.last().expect("there are some");
    insta::assert_snapshot!(said, @"a replica asked through n2 was behind: it answered p2's read at sequence 5, when n1 had answered p1's write at sequence 6.");
}

#[test]
fn answers_from_histories_that_have_parted_are_told_apart() {
    let of = |offset: u32, stream: &str| format!(r#""offset":{offset},"replid":"{stream}""#);
    let told = explained(&of(9, "a"), &of(9, "a"), &of(8, "b"));
    let said = told.sentences.last().expect("there are some");
    insta::assert_snapshot!(said, @"n3 had another history: it answered p3's read at offset 8 of replid b, when n2 had answered p2's read at offset 9 of replid a.");
}

#[test]
fn without_a_reach_the_last_is_blamed_and_nothing_is_added() {
    let told = explained("", "", "");
    let same = explained(r#""other":"x""#, r#""revision":5"#, r#""zxid":"0x7""#);
    assert_eq!(told, same);
    assert!(told.headline.starts_with("p3 read 2 "), "{}", told.headline);
    assert!(
        !told
            .sentences
            .iter()
            .any(|sentence| sentence.contains("behind"))
    );
}
