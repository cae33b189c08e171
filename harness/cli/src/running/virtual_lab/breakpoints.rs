//! Maps a moment of a recording to the system call or signal at which the box has to stop.

use std::time::Duration;

use testimony_box::inside::Host;
use testimony_box::{Account, Act, Breakpoint, Landmark};
use testimony_engine::finding::{Finding, FindingKind, Severity};
use testimony_engine::{Nanos, NodeName};
use testimony_report::LogLine;

use crate::files::run_folder::RunFolder;
use crate::running::stopping::{self, Occasion, RecordedAnswer};
use crate::shell::failure::Failure;
use crate::shell::failure::stored::StoredFailure;

/// The longest delay between a server's exit and the lab noticing it, even through a wrapper
/// script.
const NOTICED_WITHIN: Duration = Duration::from_millis(500);

/// Translates the moment of `--stop-at` into a breakpoint, using the sends, log lines and exits of
/// a first replay. Also returns a description of that moment.
pub(super) fn find(occasion: Occasion, account: &Account) -> Result<(Breakpoint, String), Failure> {
    let landmarks = &account.landmarks;
    Ok(match occasion {
        Occasion::Time(time, _) if time > account.length.into() => {
            return Err(stopping::beyond(time, account.length.into()));
        }
        Occasion::Time(time, words) => (Breakpoint::Time(time.into()), words),
        Occasion::Answer(answer) => match send(&answer, landmarks) {
            Some(sent) => (Breakpoint::Point(sent.point), answer.before_sending()),
            None => (Breakpoint::Time(answer.returned.into()), answer.at_return()),
        },
        Occasion::Log(node, text) => {
            let found = lines(node.as_slice(), &text, landmarks).next();
            found.ok_or_else(|| stopping::never_logged(node.as_ref(), &text))?
        }
        Occasion::Hold(index) => {
            let hold = account.holds.get(index).ok_or_else(stopping::no_hold)?;
            let words = format!("where a thread of {} is held", node_on(hold.host));
            (Breakpoint::Point(hold.point), words)
        }
        Occasion::Found(finding) => at_finding(&finding, landmarks),
    })
}

/// The breakpoint for a finding, and its description.
fn at_finding(finding: &Finding, landmarks: &[Landmark]) -> (Breakpoint, String) {
    if let Some(exit) = death(finding, landmarks) {
        let words = format!("before {} dies", node_on(exit.host));
        return (Breakpoint::Point(exit.point), words);
    }

    // Fall back to the log line, since a panic that ends only one thread causes no exit.
    let is_logged = matches!(
        finding.kind,
        FindingKind::Crash | FindingKind::Panic | FindingKind::Log
    );
    if is_logged
        && let Some(line) = finding.lines.first()
        && let Some(found) = lines(&finding.nodes, line, landmarks).next()
    {
        return found;
    }

    (
        Breakpoint::Time(finding.time.into()),
        stopping::at_finding(finding),
    )
}

/// Builds a crash finding for a run that aborted with `failure` because a node died. If the node
/// died before it served, the run has no findings. If it died later, its client has ended the run.
pub(super) fn crash_at_start(
    folder: &RunFolder,
    failure: &StoredFailure,
    landmarks: &[Landmark],
) -> Option<Finding> {
    let mut dead = Vec::from_iter(failure.broke_off.as_ref()?.died_at_start.clone());
    for finding in folder.findings().unwrap_or_default() {
        if finding.kind == FindingKind::Crash && finding.severity != Severity::Warning {
            dead.extend(finding.nodes);
        }
    }
    let has_died = |landmark: &&Landmark| {
        matches!(landmark.act, Act::Exit(_)) && dead.contains(&node_on(landmark.host))
    };
    let exit = landmarks.iter().rfind(has_died)?;
    Some(Finding::new(
        FindingKind::Crash,
        exit.point.time.into(),
        vec![node_on(exit.host)],
        failure.to_string(),
    ))
}

/// The exit of the process that a crash finding is about.
pub(super) fn death<'a>(finding: &Finding, landmarks: &'a [Landmark]) -> Option<&'a Landmark> {
    let window = finding.time - NOTICED_WITHIN..=finding.time;
    let mut exits = landmarks.iter().filter(|landmark| {
        matches!(landmark.act, Act::Exit(_))
            && finding.kind == FindingKind::Crash
            && window.contains(&landmark.point.time.into())
            && finding.nodes.contains(&node_on(landmark.host))
    });
    let last = exits.next_back()?;
    // Prefer an earlier exit with the same code: a wrapper script passes on the code of its server,
    // whose stack is the one that matters.
    let server = exits.rfind(|exit| (exit.host, &exit.act) == (last.host, &last.act));
    server
        .filter(|exit| exit.act != Act::Exit(0))
        .or(Some(last))
}

/// The node's last send that the lab read before it recorded the answer. The lab may read several
/// answers of a client program at once, and then records them in that order.
fn send<'a>(answer: &RecordedAnswer, landmarks: &'a [Landmark]) -> Option<&'a Landmark> {
    let node = answer.operation.node.as_deref()?;
    let reads = Vec::from_iter(landmarks.iter().filter_map(|landmark| match landmark.act {
        Act::Answer(read) if node_on(landmark.host).as_str() == node => {
            Some((Nanos::from(read), landmark))
        }
        _ => None,
    }));
    let read_by_return = reads.partition_point(|(read, _)| *read <= answer.returned);
    let (before, after) = reads.split_at(read_by_return);
    let is_in_batch = |time: &&Nanos| after.first().is_none_or(|(next_read, _)| *time < next_read);
    let later = answer.followers.iter().filter(is_in_batch).count();
    let (_, found) = before.iter().nth_back(later)?;
    (Nanos::from(found.point.time).0 >= answer.operation.called).then_some(*found)
}

/// A breakpoint and its description for each log line that contains `text`, as written or as
/// reports quote it. Empty `nodes` means all nodes.
fn lines(
    nodes: &[NodeName],
    text: &str,
    landmarks: &[Landmark],
) -> impl Iterator<Item = (Breakpoint, String)> {
    landmarks.iter().filter_map(move |landmark| {
        let (Act::Log(line), node) = (&landmark.act, node_on(landmark.host)) else {
            return None;
        };
        let has_text = || line.contains(text) || LogLine::new(0, line).text.contains(text);
        ((nodes.is_empty() || nodes.contains(&node)) && has_text()).then(|| {
            (
                Breakpoint::Point(landmark.point),
                format!("before {node} logs: {line}"),
            )
        })
    })
}

pub(super) fn node_on(host: Host) -> NodeName {
    NodeName::numbered(host.0.into())
}
