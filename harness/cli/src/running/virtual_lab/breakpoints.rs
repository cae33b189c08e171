//! Finds the system call or signal at which something happened that a recording knows by its time.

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

/// The lab sees an exit within this time, also through a script that wraps the server.
const NOTICED_WITHIN: Duration = Duration::from_millis(500);

/// The breakpoint of an occasion in a surveyed run, and what happens there in words.
pub(super) fn find(occasion: Occasion, account: &Account) -> Result<(Breakpoint, String), Failure> {
    let all = &account.landmarks;
    let at = |time: Nanos| Breakpoint::Time(time.into());
    Ok(match occasion {
        Occasion::Time(time, _) if time > account.length.into() => {
            return Err(stopping::beyond(time, account.length.into()));
        }
        Occasion::Time(time, words) => (at(time), words),
        Occasion::Answer(answer) => match send(&answer, all) {
            Some(it) => (Breakpoint::Point(it.point), answer.before_sending()),
            None => (at(answer.returned), answer.at_return()),
        },
        Occasion::Log(node, text) => {
            let found = lines(node.as_slice(), &text, all).next();
            found.ok_or_else(|| stopping::never_logged(node.as_ref(), &text))?
        }
        Occasion::Found(finding) => {
            let dies = death(&finding, all).map(|it| {
                (
                    Breakpoint::Point(it.point),
                    format!("before {} dies", node_on(it.host)),
                )
            });
            // A node whose panic has ended only one thread has no exit.
            let is_logged = matches!(
                finding.kind,
                FindingKind::Crash | FindingKind::Panic | FindingKind::Log
            );
            let line = finding.lines.first().filter(|_| is_logged);
            dies.or_else(|| lines(&finding.nodes, line?, all).next())
                .unwrap_or_else(|| (at(finding.time), stopping::at_finding(&finding)))
        }
    })
}

/// The crash of a run that broke off with this `failure`. If the node died before it served, the
/// run has no findings. If it died later, its client has ended the run.
pub(super) fn crash_at_start(
    folder: &RunFolder,
    failure: &StoredFailure,
    all: &[Landmark],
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
    let exit = all.iter().rfind(has_died)?;
    Some(Finding::new(
        FindingKind::Crash,
        exit.point.time.into(),
        vec![node_on(exit.host)],
        failure.to_string(),
    ))
}

/// The exit that a crash reports.
pub(super) fn death<'a>(finding: &Finding, all: &'a [Landmark]) -> Option<&'a Landmark> {
    let window = finding.time - NOTICED_WITHIN..=finding.time;
    let mut exits = all.iter().filter(|it| {
        matches!(it.act, Act::Exit(_))
            && finding.kind == FindingKind::Crash
            && window.contains(&it.point.time.into())
            && finding.nodes.contains(&node_on(it.host))
    });
    let last = exits.next_back()?;
    // A script passes on the exit code of its server, whose stack is the one that matters.
    let server = exits.rfind(|it| (it.host, &it.act) == (last.host, &last.act));
    server.filter(|it| it.act != Act::Exit(0)).or(Some(last))
}

/// The node's last send that the lab read before it recorded the answer. The lab may read several
/// answers of a client program at once, and then records them in that order.
fn send<'a>(answer: &RecordedAnswer, all: &'a [Landmark]) -> Option<&'a Landmark> {
    let node = answer.operation.node.as_deref()?;
    let reads = Vec::from_iter(all.iter().filter_map(|it| match it.act {
        Act::Answer(read) if node_on(it.host).as_str() == node => Some((Nanos::from(read), it)),
        _ => None,
    }));
    let (before, after) = reads.split_at(reads.partition_point(|it| it.0 <= answer.returned));
    let is_in_batch = |time: &&Nanos| after.first().is_none_or(|next| **time < next.0);
    let later = answer.followers.iter().filter(is_in_batch).count();
    let (_, found) = before.iter().nth_back(later)?;
    (Nanos::from(found.point.time).0 >= answer.operation.called).then_some(*found)
}

/// The lines of these nodes, or of all, that have the text as written or as reports quote it.
fn lines(
    nodes: &[NodeName],
    text: &str,
    all: &[Landmark],
) -> impl Iterator<Item = (Breakpoint, String)> {
    all.iter().filter_map(move |it| {
        let (Act::Log(line), node) = (&it.act, node_on(it.host)) else {
            return None;
        };
        let has_text = || line.contains(text) || LogLine::new(0, line).text.contains(text);
        ((nodes.is_empty() || nodes.contains(&node)) && has_text()).then(|| {
            (
                Breakpoint::Point(it.point),
                format!("before {node} logs: {line}"),
            )
        })
    })
}

pub(super) fn node_on(host: Host) -> NodeName {
    NodeName::numbered(host.0.into())
}
