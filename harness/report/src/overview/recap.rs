//! How a run came to its violation, in about five steps: which node led, the fault, the answers
//! that contradict each other or the finding, and which node took over.
//! It gives times, and claims no cause. Its operations are rows of the counterexample's table.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use testimony_core::{Event, Function, Kind, Outcome};
use testimony_engine::finding::{Finding, FindingKind, Severity};
use testimony_engine::{Action, InjectionRecord, NodeName};

use crate::blame::sightings::reads_of;
use crate::findings::report::Report;
use crate::findings::run::RunFacts;
use crate::findings::run::finding::claim;
pub use crate::findings::run::logs::Step;
use crate::findings::run::logs::{self, LogLine};
use crate::overview::leaders::{AFTERMATH, Reign, Span, exits_of, hits, reign_at, reigns, span};
use crate::scene::{Scene, Shown};
use crate::words::links;
use crate::words::phrase;

/// The most operations among the steps.
const OPERATIONS_MAX: usize = 4;
/// The most characters of a value in a step.
const VALUE_MAX: usize = 24;
/// Log lines are quoted from this long before and after a step, in nanoseconds.
const NEAR: u64 = 1_000_000_000;

/// The steps in order; none unless the history is illegal and has times, or a finding follows a
/// fault. `read_log` gives the lines that a node wrote between two times.
pub fn story(report: &Report<'_>, read_log: &dyn Fn(&str, u64, u64) -> Vec<LogLine>) -> Vec<Step> {
    let scene = report.scene().unwrap_or_default();
    let answers = answers(report, &scene).unwrap_or_default();
    if answers.is_empty() {
        return story_of_finding(report).unwrap_or_default();
    }

    let first = answers.iter().map(|step| step.time_ns).min();
    let last = answers.iter().map(|step| step.time_ns).max();
    let (Some(run), Some(first), Some(last)) = (&report.run, first, last) else {
        return Vec::new();
    };
    let roles = run.roles();
    let reigns = reigns(&roles);

    // An update is lost soon after it was last seen, whatever fault is in effect at the later read.
    let seen = last_sighting(report, &scene);
    let fault = match &seen {
        Some(seen) => {
            most_relevant_fault(run, std::slice::from_ref(seen), &reigns, seen.time_ns, last)
        }
        None => most_relevant_fault(run, &answers, &reigns, first, last),
    };
    let start = fault.map_or(first, |fault| span(run, fault).from.min(first));
    let mut steps = leadership(&reigns, start, last);

    if let Some(fault) = fault {
        // The fault's steps quote the log of one node that it hit: the leader if possible, or else
        // one that answered.
        let leader = reign_at(&reigns, span(run, fault).from).map(|reign| reign.node.as_str());
        let asked = answers.iter().filter_map(|step| step.node.as_deref());
        let nodes = run.plan.node_names();
        let all = nodes.iter().map(NodeName::as_str);
        let victim = leader
            .into_iter()
            .chain(asked)
            .chain(all)
            .find(|node| hits(fault, node, run.plan.nodes));
        steps.extend(fault_steps(run, fault, victim.or(leader), last));
    }

    // A leader that has only just been elected may answer before it has caught up.
    if let Some(reign) = reign_at(&reigns, last)
        && let Some(&elected) = reign.elections.iter().rfind(|&&time| time <= last)
        && elected > start.max(last.saturating_sub(AFTERMATH))
        && steps.iter().all(|step| step.time_ns != elected)
    {
        let node = reign.node.as_str();
        steps.push(Step::new(
            elected,
            Some(node),
            &format!("{node} was elected"),
        ));
    }

    // The node of the last answer may have lost its state in a later fault.
    if seen.is_none()
        && let Some(answer) = answers.iter().max_by_key(|step| step.time_ns)
        && let Some(latest) = latest_fault(run, answer, first)
        && fault.is_none_or(|fault| fault.injection != latest.injection)
    {
        steps.extend(fault_steps(run, latest, answer.node.as_deref(), last));
    }

    // Add the last read that still showed the lost update, unless the counterexample already has
    // it.
    if let Some(seen) = seen
        && answers.iter().all(|step| step.time_ns != seen.time_ns)
    {
        steps.push(seen);
    }
    steps.extend(answers);
    // The report's title names a failed assertion even if there is also a wrong answer, so add its
    // step.
    steps.extend(report.failed_assertion().map(finding_step));
    steps.extend(report.hold_step());
    steps.sort_by_key(|step| step.time_ns);

    quote(&mut steps, read_log);
    // Around the first election a node logs its start, which says nothing about a later fault.
    if let Some(first_reign) = reigns.first()
        && first_reign.from < start
        && let Some(step) = steps.first_mut()
        && step.time_ns == first_reign.from
    {
        step.log.clear();
    }
    steps
}

/// The steps to the first finding, from the last fault on its nodes, or else from the last one that
/// was still in effect. They quote no logs, because the finding has its own lines.
fn story_of_finding(report: &Report<'_>) -> Option<Vec<Step>> {
    let run = report.run.as_ref()?;
    let finding = report.finding()?;
    let time = finding.time.0;
    let is_on_its_node = |fault: &InjectionRecord| {
        let mut nodes = finding.nodes.iter();
        nodes.any(|node| hits(fault, node.as_str(), run.plan.nodes))
    };
    let earlier = run.injections.iter().filter(|fault| {
        let Span { from, to } = span(run, fault);
        let is_at_work = to.saturating_add(AFTERMATH) >= time;
        fault.verified && from <= time && (is_at_work || is_on_its_node(fault))
    });
    let mut steps = Vec::new();
    if let Some(fault) = earlier.max_by_key(|fault| (is_on_its_node(fault), fault.requested_at)) {
        steps = leadership(&reigns(&run.roles()), fault.requested_at.0, time);
        steps.extend(fault_steps(run, fault, None, time));
    }
    steps.extend(report.hold_step());
    if steps.is_empty() {
        return None;
    }
    steps.push(finding_step(finding));
    // A restart is verified after the node has run for a while, and may have crashed already.
    steps.retain(|step| step.time_ns <= time);
    steps.sort_by_key(|step| step.time_ns);
    Some(steps)
}

fn finding_step(finding: &Finding) -> Step {
    let node = finding.nodes.first().map(NodeName::as_str);
    Step::new(finding.time.0, node, &finding_in_brief(finding))
}

/// A few words on a finding, for its step in the timeline. The report prints the full text above.
fn finding_in_brief(finding: &Finding) -> String {
    let mut nodes = Vec::from_iter(finding.nodes.iter().map(NodeName::as_str)).join(", ");
    if nodes.is_empty() {
        nodes = "the system".to_owned();
    }
    match finding.kind {
        FindingKind::TwoLeaders => format!("{nodes} led in one term"),
        FindingKind::Divergence => format!("the replicas of {nodes} differed"),
        _ => format!("{nodes} {}", claim(Some(finding))),
    }
}

impl Report<'_> {
    /// Whether this is the warning about an exit that a declared fault allows, in a report whose
    /// story tells the faults that matter. Beside a violation it would read as a second defect.
    pub(crate) fn is_left_to_the_story(&self, finding: &Finding) -> bool {
        let Some(run) = &self.run else { return false };
        finding.kind == FindingKind::Crash
            && finding.severity == Severity::Warning
            && !run.recap.is_empty()
            && run.exits.iter().any(|exit| exit.at == finding.time)
    }
}

/// The operations that contradict each other. Of many, these are the two that the headline names
/// and the latest.
fn answers(report: &Report<'_>, scene: &Scene) -> Option<Vec<Step>> {
    let explanation = &report.counterexample()?.explanation;
    let mut accusations = explanation.accusations.iter();
    let accusation = accusations.find(|accusation| accusation.headline == explanation.headline);
    let is_named = |shown: &Shown| {
        accusation.is_some_and(|pair| [pair.operation, pair.than].contains(&shown.invocation.index))
    };
    let mut told = Vec::from_iter(scene.contradicting());
    told.sort_by_key(|shown| Reverse((is_named(shown), shown.number)));
    told.truncate(OPERATIONS_MAX);
    told.sort_by_key(|shown| shown.number);
    let step = |shown: &Shown| {
        let loss = loss_of(report, shown).unwrap_or_default();
        answer(shown, &(shown.label(VALUE_MAX) + &loss))
    };
    told.into_iter().map(step).collect()
}

/// A clause for the operation that is the first lost update of the run.
fn loss_of(report: &Report<'_>, shown: &Shown) -> Option<String> {
    let losses = report.detail.losses.as_ref()?;
    let [update, _] = losses.example.as_ref()?;
    if update.call.index != shown.invocation.index {
        return None;
    }
    Some(match losses.lost {
        1 => ", which was lost".to_owned(),
        lost => format!(", the first of {} that were lost", phrase::count(lost)),
    })
}

/// The last answer that had the update which the counterexample's read lacks, in a run that has
/// lost updates.
fn last_sighting(report: &Report<'_>, scene: &Scene) -> Option<Step> {
    report.detail.losses.as_ref()?.example.as_ref()?;
    let told = Vec::from_iter(scene.contradicting());
    let (read, earlier) = told.split_last()?;
    let update = earlier
        .iter()
        .rfind(|shown| shown.call.f != Function::Read)?;
    let events = &report.recording.events;
    let answered = read.end?.index;
    let has_it = reads_of(&update.call, events).any(|event| event.index == answered);
    if read.call.f != Function::Read || has_it {
        return None;
    }
    let seen = last_seen(update, read, events)?;
    let later = match update.call.f {
        Function::Write => ", or a later one",
        _ => "",
    };
    let node = seen.node.as_deref();
    let subject = node.unwrap_or("the system");
    let text = format!("{subject} answered a read that still had the update{later}");
    Some(Step {
        is_aside: true,
        ..Step::new(seen.time?, node, &text)
    })
}

/// The last read between an update and the read that has `missed` it, which has the value of that
/// update or of a write that began after it.
fn last_seen<'a>(update: &Shown, missed: &Shown, events: &'a [Event]) -> Option<&'a Event> {
    let call = &update.call;
    let between = update.end?.index..missed.invocation.index;
    let is_between = |event: &&Event| event.key == call.key && between.contains(&event.index);
    if call.f != Function::Write {
        return reads_of(call, events).filter(is_between).last();
    }
    let mut values = BTreeSet::from([&call.value]);
    let mut last = None;
    for event in events.iter().filter(is_between) {
        match (&event.f, event.kind) {
            (Function::Write, Kind::Invoke) => {
                values.insert(&event.value);
            }
            (Function::Read, Kind::Ok) if values.contains(&event.value) => last = Some(event),
            _ => {}
        }
    }
    last
}

fn answer(operation: &Shown, what: &str) -> Option<Step> {
    let node = operation.route.last();
    let asks = matches!(
        operation.call.f,
        Function::Read | Function::Contains | Function::Dequeue
    );
    let (verb, time) = match &operation.outcome {
        Outcome::Completed(told) if asks || told.swapped == Some(false) => {
            ("answered", operation.to)
        }
        Outcome::Completed(_) => ("acknowledged", operation.to),
        Outcome::Failed => ("refused", operation.to),
        Outcome::Unknown => ("was sent", operation.from),
    };
    let subject = node.unwrap_or("the system");
    let process = operation.process;
    let text = format!("{subject} {verb} p{process}'s {what}");
    Some(Step::new(time?, node, &text))
}

/// Chooses among the faults between the times `first` and `last`: one that was in effect on a node
/// while it answered, else the first that hit such a node or the leader, else the latest.
fn most_relevant_fault<'a>(
    run: &RunFacts<'a>,
    answers: &[Step],
    reigns: &[Reign<'_>],
    first: u64,
    last: u64,
) -> Option<&'a InjectionRecord> {
    let near = run.injections.iter().filter(|fault| {
        let Span { from, to } = span(run, fault);
        fault.verified && from <= last && to.saturating_add(AFTERMATH) >= first
    });
    near.max_by_key(|fault| {
        let Span { from, to } = span(run, fault);
        let is_hit = |node: &str| hits(fault, node, run.plan.nodes);
        let hit = answers
            .iter()
            .filter(|step| step.node.as_deref().is_some_and(is_hit));
        let held = hit.clone().any(|step| (from..=to).contains(&step.time_ns));
        let on_leader = reign_at(reigns, from).is_some_and(|reign| is_hit(reign.node.as_str()));
        let matters = to >= first && (on_leader || hit.count() > 0);
        (held, matters, matters.then_some(Reverse(from)), from)
    })
}

/// The last fault that hit a node between `first` and its answer. The node may have lost its state
/// there, however many faults came earlier.
fn latest_fault<'a>(run: &RunFacts<'a>, answer: &Step, first: u64) -> Option<&'a InjectionRecord> {
    let node = answer.node.as_deref()?;
    let between = run.injections.iter().filter(|fault| {
        fault.verified
            && (first..=answer.time_ns).contains(&span(run, fault).from)
            && hits(fault, node, run.plan.nodes)
    });
    between.max_by_key(|fault| span(run, fault).from)
}

fn fault_steps(
    run: &RunFacts<'_>,
    fault: &InjectionRecord,
    node: Option<&str>,
    last: u64,
) -> Vec<Step> {
    let down: Vec<&str> = fault
        .action
        .lives()
        .into_iter()
        .map(NodeName::as_str)
        .collect();
    let names = down.join(", ");
    let (what, undone) = match fault.action {
        Action::Kill { .. } | Action::Upgrade { .. } => {
            (format!("{names} killed"), format!("{names} restarted"))
        }
        Action::PowerLoss { .. } => (format!("{names} lost power"), format!("{names} restarted")),
        Action::Pause { .. } => (format!("{names} paused"), format!("{names} resumed")),
        Action::Command { ref node, .. } | Action::Once { ref node, .. } => (
            format!("fault injected into {node}"),
            format!("injection {} healed", fault.injection),
        ),
        _ => (
            links::action(&fault.action.to_string(), run.plan.nodes as usize),
            format!("injection {} healed", fault.injection),
        ),
    };
    let injection = run.injection_in_words(fault.injection);
    let what = format!("{what} ({}, {injection})", fault.name());

    // A fault may be verified only after the exit or the violation that it has caused.
    let mut began = fault.started_at.unwrap_or(fault.requested_at).0;
    if began > last || exits_of(run, fault).any(|exit| exit.at.0 <= began) {
        began = fault.requested_at.0;
    }
    let mut steps = vec![Step {
        injection: Some(fault.injection),
        ..Step::new(began, node, &what)
    }];
    if let Some(healed) = fault.ended_at
        && healed.0 <= last
        && !fault.action.is_instant()
    {
        steps.push(Step::new(healed.0, node, &undone));
    }

    let last_exit = exits_of(run, fault).filter(|exit| exit.at.0 <= last).last();
    if let Some(exit) = last_exit {
        let name = exit.node.as_str();
        let text = format!("{name} exited, as {} allows", fault.name());
        steps.push(Step::new(exit.at.0, Some(name), &text));
        if let Some(back) = exit.back_at
            && back.0 <= last
        {
            steps.push(Step::new(back.0, Some(name), &format!("{name} restarted")));
        }
    }
    steps
}

/// The leader at `start`, and the first node that took over before `end`.
fn leadership(reigns: &[Reign<'_>], start: u64, end: u64) -> Vec<Step> {
    let step = |reign: &Reign<'_>, what: &str| {
        let node = reign.node.as_str();
        Step::new(reign.from, Some(node), &format!("{node} {what}"))
    };
    let mut later = reigns
        .iter()
        .filter(|reign| start < reign.from && reign.from <= end);
    let next = later.next().map(|reign| match later.count() as u64 {
        0 => step(reign, "took over"),
        more => {
            let more = phrase::counted(more, "more change");
            step(reign, &format!("took over; {more} of leader followed"))
        }
    });
    let first = reign_at(reigns, start).map(|reign| step(reign, "led"));
    first.into_iter().chain(next).collect()
}

/// Fills in the log lines of the steps. A line goes to the nearest step of the node that wrote it.
fn quote(steps: &mut [Step], read_log: &dyn Fn(&str, u64, u64) -> Vec<LogLine>) {
    for number in 0..steps.len() {
        let time = steps[number].time_ns;
        let Some(node) = steps[number].node.clone() else {
            continue;
        };
        let is_on_same_node = |step: &&Step| step.node.as_ref() == Some(&node);
        let halfway = |other: &Step| time.midpoint(other.time_ns);
        let before = steps[..number]
            .iter()
            .rfind(is_on_same_node)
            .map(|step| halfway(step) + 1);
        let after = steps[number + 1..]
            .iter()
            .find(is_on_same_node)
            .map(halfway);
        let from = before.unwrap_or(0).max(time.saturating_sub(NEAR));
        let to = after.unwrap_or(u64::MAX).min(time.saturating_add(NEAR));
        steps[number].log = logs::choose(read_log(&node, from, to), time);
    }
}
