//! Narrates the events inside a simulated cluster, in numbered sentences.
//!
//! A run has thousands of events. The story tells those that explain the finding: which node leads,
//! which faults are injected and healed, which operations were called and what they were answered,
//! and how many messages were lost meanwhile.

mod focus;
mod late_messages;
mod selected;
mod stops;

use std::collections::{BTreeMap, BTreeSet};

use testimony_engine::finding::FindingKind;
use testimony_engine::{Happening, Moment, NodeStatus, Role};

use crate::findings::report::Report;
use crate::words::links;
use crate::words::phrase::{self, Instants};

pub(crate) use focus::Focus;
pub(crate) use selected::SelectedOperations;
use stops::{Stop, Stops};

/// The most sentences of a story.
const SENTENCES_MAX: usize = 40;
/// The most links that a sentence about lost messages names.
const LINKS_MAX: usize = 4;

/// How some remarks of the bundled protocols begin in `story.jsonl`, and how a report says that.
/// The file keeps its wording, because a seed has to give the same bytes in every release.
const REMARKS: [(&str, &str); 4] = [
    ("helps another to lead, in term", "votes in term"),
    (
        "asks whether it would be elected in term",
        "starts a pre-vote for term",
    ),
    ("takes over a snapshot", "installs a snapshot"),
    ("counts as members", "sets its members to"),
];

/// One event of the story, as a sentence.
struct Sentence {
    time: u64,
    weight: Weight,
    text: String,
    /// The calling process, if this sentence tells of a call.
    call_by: Option<String>,
    /// The calling process, if this sentence tells of an operation's end.
    return_to: Option<String>,
    /// The outcome of the operation that ends here, in words.
    ending: Option<String>,
}

/// How important a sentence of the story is. Later variants are left out first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    /// The finding, or an operation of the counterexample.
    Needed,
    /// One of the last events before the violation.
    Cause,
    /// Another operation, or a remark that may explain the violation.
    Relevant,
    /// A fault, or a change of leader.
    Event,
    Campaign,
    Loss,
    Remark,
}

impl Report<'_> {
    /// The events inside the nodes, in at most forty numbered sentences. Empty if the lab could not
    /// see them. O(moments).
    pub fn story(&self) -> Vec<String> {
        self.story_within(SENTENCES_MAX)
    }

    /// The [story](Self::story) in at most `room` sentences. A `room` below two counts as two.
    pub fn story_within(&self, room: usize) -> Vec<String> {
        let moments = self.run.as_ref().map_or(&[][..], |run| run.story);
        let selected = SelectedOperations::choose(self, moments);
        let focus = Focus::find(self, moments, &selected);
        let stops = match &self.run {
            Some(run) => Stops::attribute(moments, run.injections, run.exits),
            None => Stops::default(),
        };
        let mut sentences = joined(narrate(moments, &selected, &focus, &stops));
        if let Some(hold) = self.held_thread_step() {
            let place = sentences.partition_point(|sentence| sentence.time <= hold.time_ns);
            sentences.insert(
                place,
                Sentence::new(hold.time_ns, Weight::Needed, hold.text),
            );
        }
        sentences.extend(self.last_states());
        let sentences = shortened(sentences, &focus, room.max(2));
        let instants = Instants::telling_apart([]);
        let numbered = sentences.iter().zip(1..).map(|(sentence, number)| {
            let at = instants.say(sentence.time);
            let text = phrase::printable(&sentence.text);
            format!("{number:>3}. {at} s  {text}")
        });
        numbered.collect()
    }

    /// The last status that each node reported before a stall, unless the stall has the states.
    fn last_states(&self) -> Vec<Sentence> {
        let stall = self
            .finding()
            .filter(|finding| finding.kind == FindingKind::Stall && finding.time.0 > 0)
            .filter(|stall| stall.states.is_empty());
        let Some((stall, run)) = stall.zip(self.run.as_ref()) else {
            return Vec::new();
        };
        let before = || {
            run.status
                .iter()
                .rev()
                .filter(|sample| sample.time <= stall.time)
        };
        let state = |node| {
            let mut said = before().filter_map(|sample| sample.nodes.get(&node));
            let words = state_in_words(said.find(|status| status.alive)?)?;
            Some(Sentence::new(
                stall.time.0,
                Weight::Needed,
                format!("{node} last reported that it was {words}"),
            ))
        };
        run.plan
            .node_names()
            .into_iter()
            .filter_map(state)
            .collect()
    }
}

/// A node's remark as a report shows it.
pub(crate) fn remark_in_words(remark: &str) -> String {
    for (recorded, shown) in REMARKS {
        if let Some(rest) = remark.strip_prefix(recorded) {
            return format!("{shown}{rest}");
        }
    }
    remark.to_owned()
}

fn state_in_words(status: &NodeStatus) -> Option<String> {
    let role = match status.role? {
        Role::Leader => "the leader",
        Role::Follower => "a follower",
        Role::Candidate | Role::PreCandidate => "a candidate",
    };
    let parts = [
        status.term.map(|term| format!(" in term {term}")),
        status
            .commit
            .map(|index| format!(", committed up to {index}")),
        status
            .applied
            .map(|index| format!(", applied up to {index}")),
    ];
    Some(role.to_owned() + &String::from_iter(parts.into_iter().flatten()))
}

impl Sentence {
    fn new(time: u64, weight: Weight, text: String) -> Self {
        Sentence {
            time,
            weight,
            text,
            call_by: None,
            return_to: None,
            ending: None,
        }
    }
}

/// Tells the user what led to a violation, with one sentence for each event that matters, such as
/// "n1 steps down".
fn narrate(
    events: &[Moment],
    selected: &SelectedOperations,
    focus: &Focus,
    stops: &Stops<'_>,
) -> Vec<Sentence> {
    let mut sentences = Vec::new();
    let mut losses_by_link = BTreeMap::new();
    let mut seen_remarks = BTreeSet::new();
    for event in causes_first(until_violation(events, focus)) {
        // Lost messages are too many for a sentence each, so count them for a summary.
        if let Some(link) = link_of_lost_message(event, selected) {
            *losses_by_link.entry(link).or_insert(0_u64) += 1;
        }

        let Some(sentence) = narrate_event(event, selected, focus, stops) else {
            continue;
        };
        if sentence.weight == Weight::Remark && !seen_remarks.insert(sentence.text.clone()) {
            continue;
        }
        if should_report_losses_before(event) {
            sentences.extend(summarize_lost_messages(event.time.0, &losses_by_link));
            losses_by_link.clear();
        }
        sentences.push(sentence);
    }
    sentences
}

/// Returns the sender and the receiver if `event` is a lost message that concerns the story.
fn link_of_lost_message<'a>(
    event: &'a Moment,
    selected: &SelectedOperations,
) -> Option<(&'a str, &'a str)> {
    match &event.what {
        Happening::Message {
            from,
            to,
            arrived: false,
            ..
        } if selected.involves(from) && selected.involves(to) => Some((from, to)),
        _ => None,
    }
}

/// Whether to sum up the lost messages before `event`. Doing so before each remark or late message
/// would tell of one partition many times.
fn should_report_losses_before(event: &Moment) -> bool {
    !matches!(event.what, Happening::Says { .. } | Happening::Late { .. })
}

/// Cuts off the events after the violation.
fn until_violation<'a>(moments: &'a [Moment], focus: &Focus) -> &'a [Moment] {
    // A node reports a step only once it is on disk, a little after the audit of invariants saw it.
    // So the story goes on to the end of the millisecond.
    let end = focus
        .end()
        .map_or(u64::MAX, |end| end.next_multiple_of(1_000_000));
    &moments[..moments.partition_point(|moment| moment.time.0 <= end)]
}

/// Moves each violated invariant to the end of its millisecond. The audit sees a node's step at
/// once, but the node reports it only once it is on disk. Otherwise "n1 commits in term 2" would
/// stand before "n1 leads".
fn causes_first(moments: &[Moment]) -> impl Iterator<Item = &Moment> {
    let is_breach = |moment: &&Moment| matches!(moment.what, Happening::Broken { .. });
    let at_once = moments.chunk_by(|a, b| a.time.0 / 1_000_000 == b.time.0 / 1_000_000);
    at_once.flat_map(move |all| {
        all.iter()
            .filter(move |moment| !is_breach(moment))
            .chain(all.iter().filter(is_breach))
    })
}

/// A sentence that counts the messages lost since the previous sentence, by link.
fn summarize_lost_messages(time: u64, lost: &BTreeMap<(&str, &str), u64>) -> Option<Sentence> {
    let all: u64 = lost.values().sum();
    if all == 0 {
        return None;
    }
    let mut links: Vec<_> = lost.iter().collect();
    links.sort_by_key(|(link, count)| (std::cmp::Reverse(**count), **link));
    let named = links.iter().take(LINKS_MAX);
    let named: Vec<String> = named
        .map(|((from, to), count)| format!("{from} to {to} ({count})"))
        .collect();
    let more = if links.len() > LINKS_MAX { ", ..." } else { "" };
    let counted = phrase::counted(all, "message");
    let verb = if all == 1 { "is" } else { "are" };
    let text = format!(
        "{counted} {verb} lost meanwhile: {}{more}",
        named.join(", ")
    );
    Some(Sentence::new(time, Weight::Loss, text))
}

/// Describes one event of a test run for the user, for example "n1 starts an election for term 2".
/// Returns `None` if the event is not worth mentioning.
fn narrate_event(
    event: &Moment,
    selected: &SelectedOperations,
    focus: &Focus,
    stops: &Stops<'_>,
) -> Option<Sentence> {
    let time = event.time.0;
    let text = match &event.what {
        Happening::Called { .. } => return narrate_call(event, selected, focus),
        Happening::Ended { .. } => return narrate_return(event, selected, focus),
        // Ordinary messages and the initial start of a node are routine.
        Happening::Message { .. } => return None,
        Happening::Started { .. } if time == 0 => return None,
        Happening::Injected { .. } | Happening::Healed { .. } => describe_fault(event, stops)?,
        Happening::Campaigns { node, term } => format!("{node} starts an election for term {term}"),
        Happening::Says { node, says } => format!("{node} {}", remark_in_words(says)),
        Happening::Late { .. } if focus.is_relevant_late_message(event) => {
            late_messages::in_words(event)?
        }
        Happening::Unserved { nodes } => {
            format!("{} did not serve after the last heal", nodes.join(", "))
        }
        Happening::Broken { invariant, seen } => format!("{invariant} does not hold: {seen}"),
        _ => describe_node_change(event, stops)?,
    };
    Some(Sentence::new(time, weight_of(event, focus), text))
}

/// Rates the importance of a narrated event, which decides whether a shortened story keeps it.
fn weight_of(event: &Moment, focus: &Focus) -> Weight {
    if focus.is_in_counterexample(event) {
        return Weight::Needed;
    }
    match &event.what {
        Happening::Unserved { .. } | Happening::Broken { .. } => Weight::Needed,
        Happening::Late { .. } => Weight::Cause,
        Happening::Called { .. } | Happening::Ended { .. } => Weight::Relevant,
        Happening::Says { node, says } if focus.is_relevant_remark(event.time.0, node, says) => {
            Weight::Relevant
        }
        Happening::Says { .. } => Weight::Remark,
        Happening::Campaigns { .. } => Weight::Campaign,
        _ => Weight::Event,
    }
}

/// Describes the start or the end of a fault. Returns `None` if the fault only stops nodes, because
/// a sentence such as "n1 is killed" already covers it.
fn describe_fault(event: &Moment, stops: &Stops<'_>) -> Option<String> {
    match &event.what {
        Happening::Injected { injection, action } if !stops.only_stops_nodes(*injection) => {
            Some(format!("injection {injection}: {}", links::command(action)))
        }
        Happening::Healed { injection, action } if !stops.only_stops_nodes(*injection) => {
            let action = links::command(action);
            Some(format!("injection {injection} is healed: {action}"))
        }
        _ => None,
    }
}

/// Describes a client's call, if its operation is `selected` for the story.
fn narrate_call(event: &Moment, selected: &SelectedOperations, focus: &Focus) -> Option<Sentence> {
    let time = event.time.0;
    match &event.what {
        Happening::Called {
            process,
            node,
            call,
        } if selected.has_call(process, time) => {
            // The history of a workload program need not name nodes.
            let text = if node.is_empty() {
                format!("{process} calls {call}")
            } else {
                format!("{process} calls {call} at {node}")
            };
            Some(Sentence {
                call_by: Some(process.clone()),
                ..Sentence::new(time, weight_of(event, focus), text)
            })
        }
        _ => None,
    }
}

/// Describes the end of a client's operation, if that is `selected` for the story.
fn narrate_return(
    event: &Moment,
    selected: &SelectedOperations,
    focus: &Focus,
) -> Option<Sentence> {
    let time = event.time.0;
    match &event.what {
        Happening::Ended {
            process,
            call,
            ending,
        } if selected.has_end(process, time) => {
            let text = format!("{process}'s {call} ends with {ending}");
            Some(Sentence {
                return_to: Some(process.clone()),
                ending: Some(ending.clone()),
                ..Sentence::new(time, weight_of(event, focus), text)
            })
        }
        _ => None,
    }
}

/// The sentence for a node that stops, starts, leads or steps down.
fn describe_node_change(moment: &Moment, stops: &Stops<'_>) -> Option<String> {
    let time = moment.time.0;
    let stopped = |node: &str, by_injection: &str, otherwise: &str| match stops.at(time, node) {
        Some(Stop::Injected(injection)) => {
            format!("{node} is {by_injection} (injection {injection})")
        }
        Some(Stop::Allowed(injection)) => format!("{node} exits, as injection {injection} allows"),
        None => format!("{node} {otherwise}"),
    };
    Some(match &moment.what {
        Happening::Started { node } => format!("{node} restarts from its disk"),
        Happening::Crashed { node, lost: 0 } => stopped(node, "killed", "crashes"),
        Happening::Crashed { node, lost } => {
            let records = phrase::counted(*lost as u64, "record");
            format!(
                "{}; {records} had not reached its disk",
                stopped(node, "killed", "crashes")
            )
        }
        Happening::Paused { node } => stopped(node, "paused", "is paused"),
        Happening::Resumed { node } => format!("{node} resumes"),
        // A system without terms has term 0.
        Happening::Leads { node, term: 0 } => format!("{node} leads"),
        Happening::Leads { node, term } => format!("{node} leads, from term {term} on"),
        Happening::StepsDown { node } => format!("{node} steps down"),
        _ => return None,
    })
}

/// A call and its answer are one sentence if nothing was told between them.
fn joined(sentences: Vec<Sentence>) -> Vec<Sentence> {
    let mut joined: Vec<Sentence> = Vec::new();
    for sentence in sentences {
        match joined.last_mut() {
            Some(before)
                if sentence.return_to.is_some() && before.call_by == sentence.return_to =>
            {
                let ending = sentence.ending.unwrap_or_default();
                before.text = format!("{}: {ending}", before.text);
                before.call_by = None;
            }
            _ => joined.push(sentence),
        }
    }
    joined
}

/// Shortens the story to at most `limit` sentences: the least important ones go first, and then
/// those that are furthest from the violation.
fn shortened(mut sentences: Vec<Sentence>, focus: &Focus, limit: usize) -> Vec<Sentence> {
    for minor_weight in [Weight::Remark, Weight::Loss, Weight::Campaign] {
        if sentences.len() > limit {
            sentences.retain(|sentence| sentence.weight != minor_weight);
        }
    }
    if sentences.len() <= limit {
        return sentences;
    }

    // Give up to half of the room to likely causes, so that operations do not crowd them out.
    promote_nearest_events(&mut sentences, focus, limit / 2);

    // Leave room for a note on what is missing.
    let total = sentences.len();
    let mut kept = most_important(sentences, focus, limit - 1);
    let omitted = phrase::counted((total - kept.len()) as u64, "other event");
    let note = format!("({omitted} are left out)");
    kept.insert(0, Sentence::new(kept[0].time, Weight::Needed, note));
    kept
}

/// Marks the `count` faults and node changes that are nearest to the violation as likely causes.
fn promote_nearest_events(sentences: &mut [Sentence], focus: &Focus, count: usize) {
    let mut events: Vec<&mut Sentence> = sentences
        .iter_mut()
        .filter(|sentence| sentence.weight == Weight::Event)
        .collect();
    events.sort_by_key(|sentence| focus.distance(sentence.time));
    for event in events.into_iter().take(count) {
        event.weight = Weight::Cause;
    }
}

/// Keeps the `count` most important sentences in their order. Nearness to the violation breaks
/// ties.
fn most_important(sentences: Vec<Sentence>, focus: &Focus, count: usize) -> Vec<Sentence> {
    let mut ranked: Vec<_> = sentences.into_iter().enumerate().collect();
    ranked.sort_by_key(|(_, sentence)| (sentence.weight, focus.distance(sentence.time)));
    ranked.truncate(count);
    ranked.sort_by_key(|(original_index, _)| *original_index);
    ranked.into_iter().map(|(_, sentence)| sentence).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use testimony_engine::{InjectionRecord, Nanos};

    use super::*;

    fn moment(time: u64, what: Happening) -> Moment {
        let time = Nanos::from_millis(time);
        Moment { time, what }
    }

    fn told(moments: &[Moment]) -> Vec<String> {
        told_under(moments, &[])
    }

    fn told_under(moments: &[Moment], faults: &[InjectionRecord]) -> Vec<String> {
        let focus = Focus::default();
        let stops = Stops::attribute(moments, faults, &[]);
        let sentences = shortened(
            joined(narrate(
                moments,
                &SelectedOperations::of_all(moments),
                &focus,
                &stops,
            )),
            &focus,
            SENTENCES_MAX,
        );
        sentences
            .into_iter()
            .map(|sentence| sentence.text)
            .collect()
    }

    fn called(time: u64, process: &str) -> Moment {
        moment(
            time,
            Happening::Called {
                process: process.to_owned(),
                node: "n1".to_owned(),
                call: "write k1 1".to_owned(),
            },
        )
    }

    fn ended(time: u64, process: &str) -> Moment {
        moment(
            time,
            Happening::Ended {
                process: process.to_owned(),
                call: "write k1 1".to_owned(),
                ending: "ok".to_owned(),
            },
        )
    }

    fn lost(time: u64) -> Moment {
        moment(
            time,
            Happening::Message {
                from: "n1".to_owned(),
                to: "n2".to_owned(),
                kind: "append".to_owned(),
                sent: Nanos::from_millis(time),
                arrived: false,
            },
        )
    }

    #[test]
    fn a_call_and_its_answer_are_one_sentence_unless_something_came_between() {
        assert_eq!(
            told(&[called(1, "p0"), ended(2, "p0")]),
            ["p0 calls write k1 1 at n1: ok"]
        );
        let crossed = [
            called(1, "p0"),
            called(2, "p1"),
            ended(3, "p0"),
            ended(4, "p1"),
        ];
        assert_eq!(told(&crossed).len(), 4);
    }

    #[test]
    fn recorded_remarks_about_elections_are_told_as_votes_and_pre_votes() {
        let remarks = [
            "asks whether it would be elected in term 2",
            "helps another to lead, in term 2",
            "compacts its log",
        ];
        let story = remarks.map(|remark| {
            let node = "n1".to_owned();
            let says = remark.to_owned();
            moment(1, Happening::Says { node, says })
        });
        assert_eq!(
            told(&story),
            [
                "n1 starts a pre-vote for term 2",
                "n1 votes in term 2",
                "n1 compacts its log"
            ]
        );
    }

    #[test]
    fn a_breach_is_told_after_what_led_to_it() {
        let story = [
            moment(
                5,
                Happening::Broken {
                    invariant: "Safety".to_owned(),
                    seen: "n1 commits".to_owned(),
                },
            ),
            moment(
                5,
                Happening::Leads {
                    node: "n1".to_owned(),
                    term: 2,
                },
            ),
        ];
        assert_eq!(
            told(&story),
            [
                "n1 leads, from term 2 on",
                "Safety does not hold: n1 commits"
            ]
        );
    }

    #[test]
    fn losses_are_counted_before_the_next_turn() {
        let node = "n1".to_owned();
        let story = [
            lost(1),
            lost(2),
            moment(3, Happening::Crashed { node, lost: 0 }),
            lost(4),
        ];
        assert_eq!(
            told(&story),
            ["2 messages are lost meanwhile: n1 to n2 (2)", "n1 crashes"]
        );
    }

    #[test]
    fn a_long_story_loses_its_beginning_and_says_so() {
        let crash = |time| {
            moment(
                time,
                Happening::Crashed {
                    node: format!("n{time}"),
                    lost: 0,
                },
            )
        };
        let story: Vec<Moment> = (1..=100).map(crash).collect();
        let told = told(&story);
        assert_eq!(told.len(), SENTENCES_MAX);
        assert_eq!(told[..2], ["(61 other events are left out)", "n62 crashes"]);
    }

    #[test]
    fn a_kill_and_its_restart_are_each_told_once() {
        let node = || "n1".to_owned();
        let action = || "kill n1".to_owned();
        let injection = 3;
        let story = [
            moment(
                1,
                Happening::Crashed {
                    node: node(),
                    lost: 0,
                },
            ),
            moment(
                1,
                Happening::Injected {
                    injection,
                    action: action(),
                },
            ),
            moment(2, Happening::Started { node: node() }),
            moment(
                3,
                Happening::Healed {
                    injection,
                    action: action(),
                },
            ),
        ];
        let fault = |action| {
            let record = json!({
                "injection": 3, "kind": "kill-one", "action": action, "requested_at": 0,
                "verified": true, "healed": true,
            });
            serde_json::from_value::<InjectionRecord>(record).unwrap()
        };
        assert_eq!(
            told_under(&story, &[fault(json!({"do": "kill", "nodes": ["n1"]}))]),
            ["n1 is killed (injection 3)", "n1 restarts from its disk"]
        );
        // Of several nodes, all but the last die before the injection has taken effect.
        let mut early = story.clone();
        early[0].time = Nanos(5);
        let kill = fault(json!({"do": "kill", "nodes": ["n1", "n2"]}));
        assert_eq!(told_under(&early, &[kill])[0], "n1 is killed (injection 3)");
        // A user may give a fault any name.
        let own = fault(json!({"do": "command", "name": "kill", "node": "n1"}));
        assert_eq!(told_under(&story, &[own]).len(), 4);
    }
}
