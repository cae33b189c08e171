//! One report tells one story: all its parts have one counterexample and one set of times.
//!
//! `program::testimony` checks that each violation fits into 35 lines.

use std::path::Path;

use serde_json::Value as Json;

use crate::program::{text_of, typed};

/// A simulated run with a violation, as each format tells it.
struct Reports {
    /// What a list of many runs says of it.
    listed: String,
    brief: String,
    whole: String,
    verdict: Json,
    page: String,
    moments: Vec<Json>,
}

fn plain(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

fn in_one_line(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// Seconds as a timeline has them.
fn seconds(time: &Json) -> String {
    let millis = time.as_u64().expect("a time") / 1_000_000;
    format!("{}.{:03}", millis / 1000, millis % 1000)
}

/// The pieces of a text that stand between two marks.
fn between<'a>(text: &'a str, start: &'a str, end: &'a str) -> impl Iterator<Item = &'a str> {
    let rests = text.split(start).skip(1);
    rests.filter_map(move |rest| rest.split_once(end).map(|(piece, _)| piece))
}

impl Reports {
    fn of(at: &Path, options: &str) -> Self {
        let line = format!("run --lab sim --shard 1/1 --json --jobs 1 {options}");
        let list = typed(at, &line).exits_with(1);
        let list: Json = serde_json::from_str(&list.stdout).expect("it is JSON");
        let file = |name| text_of(&at.join("runs/latest"), name);
        let parse = |line: &str| serde_json::from_str(line).expect("it is JSON");
        let story = file("story.jsonl");
        let moments = story.lines().filter(|line| !line.contains("\"arrived\""));
        Reports {
            listed: plain(&list["findings"][0]["what"]).to_owned(),
            verdict: parse(&file("verdict.json")),
            page: file("report.html"),
            moments: moments.map(parse).collect(),
            whole: typed(at, "report runs/latest --verbose").stdout,
            brief: typed(at, "replay runs/latest").exits_with(1).stdout,
        }
    }

    fn steps(&self) -> &[Json] {
        self.verdict["story"].as_array().map_or(&[], Vec::as_slice)
    }

    fn has_one_headline(&self) {
        let Some(headline) = self.verdict["headline"].as_str() else {
            return;
        };
        assert_eq!(self.listed.to_lowercase(), headline.to_lowercase());
        let whole = in_one_line(&self.whole).to_lowercase();
        assert!(whole.contains(&headline.to_lowercase()), "{}", self.whole);

        let first = self.verdict["harm"]["headline"]
            .as_str()
            .unwrap_or(headline);
        let brief = in_one_line(&self.brief).to_lowercase();
        assert!(brief.contains(&first.to_lowercase()), "{}", self.brief);
    }

    fn has_the_table_in_the_timeline(&self) {
        let rows = self.whole.lines().filter(|line| line.starts_with("  > "));
        let rows = Vec::from_iter(rows.map(in_one_line));
        let mut told = 0;
        for step in self.steps() {
            let Some((start, call)) = plain(&step["text"]).split_once("'s ") else {
                continue;
            };
            let process = start.rsplit(' ').next().expect("a word");
            let call = Vec::from_iter(call.split([' ', ',']).take(2)).join(" ");
            let parts = [format!(" {process} {call}"), seconds(&step["time_ns"])];
            let is_its_row = |row: &String| parts.iter().all(|part| row.contains(part));
            assert!(rows.iter().any(is_its_row), "{step}\n{}", self.whole);
            told += 1;
        }
        assert_eq!(told > 0, !rows.is_empty(), "{}", self.whole);
    }

    fn has_one_time_for_each_event(&self) {
        let kinds = [
            (" led", "leads"),
            (" took over", "leads"),
            (" was elected", "leads"),
            (" killed", "crashed"),
            (" restarted", "started"),
            (" healed", "healed"),
        ];
        for step in self.steps() {
            let text = plain(&step["text"])
                .split([';', '('])
                .next()
                .expect("a text");
            let Some((_, kind)) = kinds.iter().find(|(verb, _)| text.trim().ends_with(verb)) else {
                continue;
            };
            let time = seconds(&step["time_ns"]);
            let is_same_event =
                |moment: &Json| moment["what"] == *kind && seconds(&moment["time"]) == time;
            // A protocol without elections has a leader only in its status.
            let is_untold = self.moments.iter().all(|moment| moment["what"] != *kind);
            assert!(
                is_untold || self.moments.iter().any(is_same_event),
                "{step}\n{}",
                self.whole
            );
            if *kind == "leads" {
                let start = format!("<title>{} led", plain(&step["node"]));
                let mut bars = between(&self.page, &start, " to ");
                assert!(bars.any(|bar| bar.ends_with(&time)), "{step} is not drawn");
            }
        }
    }

    fn has_a_page_that_leads_on(&self, at: &Path) {
        let links = Vec::from_iter(between(&self.page, "<a href=\"", "\""));
        assert!(links.contains(&"history.jsonl") && links.contains(&"plan.toml"));
        for link in links {
            match link.strip_prefix('#') {
                Some(id) => assert!(self.page.contains(&format!("id=\"{id}\""))),
                None => assert!(at.join("runs/latest").join(link).is_file(), "{link}"),
            }
        }
        for drawing in between(&self.page, "Faults over time", "</svg>") {
            for bar in between(drawing, "</rect>", "</text>") {
                let label = bar.rsplit('>').next().expect("a label");
                assert!(label.contains(" n"), "{label} names no node");
            }
        }
        for paragraph in between(&self.page, "<p>", "</p>") {
            assert!(!paragraph.contains('`'), "{paragraph}");
        }
    }
}

/// Checks the laws on the first violation that these options give, whose title has `claim`.
fn tells_one_story(options: &str, claim: &str) {
    for seed in prerequisites::seeds(1) {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let seeds = format!("--seeds {}..{}", seed * 100, seed * 100 + 100);
        let options = format!("{options} {seeds} --time 3s --rate 30");
        let told = Reports::of(folder.path(), &options);
        assert!(seed > 0 || told.brief.contains(claim), "{}", told.brief);
        assert!(told.whole.contains("\n  judged "), "{}", told.whole);
        told.has_one_headline();
        told.has_the_table_in_the_timeline();
        told.has_one_time_for_each_event();
        told.has_a_page_that_leads_on(folder.path());
    }
}

#[test]
fn a_stale_read_has_one_story() {
    tells_one_story("--bug stale-leader-read --nodes 3", "stale");
}

#[cfg(slow_tests)]
#[test]
fn lost_writes_have_one_story() {
    tells_one_story(
        "--bug ack-before-fsync --nodes 3 --workload counter",
        "lost",
    );
}

#[cfg(slow_tests)]
#[test]
fn a_wrong_answer_beside_other_findings_has_one_story() {
    tells_one_story("--bug half-quorum", "is not linearizable");
}

#[test]
fn an_isolation_anomaly_has_one_story() {
    tells_one_story("--bug txn-lost-update --nodes 3", "violates");
}

#[cfg(slow_tests)]
#[test]
fn a_broken_promise_has_one_story() {
    tells_one_story(
        "--bug local-reads --nodes 3 --promise sequential",
        "violates the promise",
    );
}

#[cfg(slow_tests)]
#[test]
fn a_crash_and_a_stall_have_one_story() {
    tells_one_story("--target single --bug crash-taken-for-damage", "crashed");
    tells_one_story(
        "--target single --bug recovery-never-ends",
        "did not recover",
    );
}

#[cfg(slow_tests)]
#[test]
fn workers_and_the_shrinker_are_brief_unless_verbose_and_junit_has_all() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let at = folder.path();
    // The audit would see this bug before any fault, and so leave no story to shorten.
    std::fs::write(at.join("a.toml"), "sim.audit = false").unwrap();
    let run = "run a.toml --lab sim --bug half-quorum --time 3s --rate 30 --seeds 2 --jobs 2";
    let brief = typed(at, &format!("{run} --junit junit.xml")).exits_with(1);
    assert!(!brief.stdout.contains("how bad"));
    assert!(text_of(at, "junit.xml").contains("how bad"));
    typed(at, &format!("{run} --verbose")).says(&["how bad"]);
    let shrunk = typed(at, "shrink runs/latest --tries 1")
        .exits_with(1)
        .stdout;
    assert!(shrunk.lines().count() <= 35, "{shrunk}");
    assert!(shrunk.contains("injection 1"), "{shrunk}");
}
