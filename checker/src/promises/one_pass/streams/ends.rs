//! What the streams hold in the end: which messages are lost, and what was committed.

use testimony_history::Position;
use testimony_history::compact::{Action, Fate};

use super::consumers::PollProgress;
use super::contents::{Shown, StreamContents};
use super::polls::batches;
use super::{NEVER_POLLED, StreamRule};
use crate::promises::one_pass::census::{EXCUSED, LOST};
use crate::promises::one_pass::final_reads::FinalStretch;
use crate::promises::one_pass::inspection::{Inspection, row};
use crate::spec::values::items;
use crate::spec::verdict::Counterexample;

/// For each stream, the lowest offset from which a final poll found nothing, and that poll.
fn final_ends(
    streams: &StreamContents<'_>,
    inspection: &mut Inspection<'_>,
) -> Vec<Option<(i64, u32)>> {
    let (history, census) = (streams.history, &mut inspection.census);
    let finals = FinalStretch::of(
        history,
        inspection.promise,
        inspection.circumstances,
        census,
    );
    let from = finals.unwrap_or(FinalStretch::NONE).from;
    let mut ends: Vec<Option<(i64, u32)>> = vec![None; streams.names.len()];
    for (op, it) in (0..).zip(history.rows()).skip(from as usize) {
        if (it.action, it.fate) == (Action::Poll, Fate::Completed)
            && let Some(asked) = history.values().integer(it.argument)
            && let Some(stream) = streams.of_operation(op)
            && batches(history, op)
                .iter()
                .flatten()
                .all(|it| items(&it.1).is_empty())
        {
            let end = &mut ends[stream as usize];
            *end = Some(end.map_or((asked, op), |it| it.min((asked, op))));
        }
    }
    ends
}

/// Decides for each acknowledged send whether it is lost.
pub(super) fn find_losses(
    streams: &StreamContents<'_>,
    progress: &[PollProgress],
    inspection: &mut Inspection<'_>,
) {
    let (history, rank) = (streams.history, StreamRule::Kept as u8);
    let ends = final_ends(streams, inspection);
    // Such a poll may have consumed and committed any number of messages.
    let has_unanswered_poll = history.rows().iter().any(|it| {
        let names_offset = history.values().integer(it.argument).is_some();
        it.action == Action::Poll && !it.fate.happened() && !names_offset
    });
    let rows = (0..).zip(history.rows());
    for (send, it) in rows.filter(|it| it.1.action == Action::Send && it.1.fate.happened()) {
        let stream = streams.of_operation(send).expect("every send has a stream");
        let (offset, progress) = (
            history.values().integer(it.answer),
            progress[stream as usize],
        );
        let end = ends[stream as usize].filter(|end| Some(end.0) <= offset);
        let passed = progress
            .consumed
            .filter(|it| offset.is_some_and(|at| at < it.0));
        let name = match (end, passed) {
            (Some(end), _) => {
                inspection.accuse(rank, &|| cut_off(streams, stream, send, end));
                LOST
            }
            _ if streams.sent[&(stream, it.argument)].is_polled => continue,
            (_, Some(passed)) if !has_unanswered_poll => {
                inspection.accuse(rank, &|| passed_over(streams, stream, send, passed));
                LOST
            }
            _ if progress.has_skips && offset < progress.highest => LOST,
            (_, Some(_)) => EXCUSED,
            (_, None) => NEVER_POLLED,
        };
        inspection
            .census
            .count(name, &|| Some(history.values().get(it.argument)));
    }
}

/// "5 at offset 3", of an acknowledged send.
fn sent(streams: &StreamContents<'_>, send: u32) -> String {
    let (values, it) = (streams.history.values(), row(streams.history, send));
    let message = crate::explain::words::values::short(&values.get(it.argument));
    format!("{message} at offset {}", values.get(it.answer))
}

fn cut_off(
    streams: &StreamContents<'_>,
    stream: u32,
    send: u32,
    (from, poll): (i64, u32),
) -> Counterexample {
    let it = streams.excerpt(stream, &[(send, &[]), (poll, &[])], Some(poll));
    let headline = format!(
        "{}'s final poll of {} found nothing from offset {from} on at {}, but {} had sent {} {}",
        it.process(poll),
        streams.called(stream),
        it.began(poll),
        it.process(send),
        sent(streams, send),
        it.returned(send)
    );
    it.told(headline)
}

fn passed_over(
    streams: &StreamContents<'_>,
    stream: u32,
    send: u32,
    (offset, poll): (i64, u32),
) -> Counterexample {
    let it = streams.excerpt(stream, &[(send, &[]), (poll, &[offset])], None);
    let headline = format!(
        "{} sent {} of {} {}, but no poll ever returned it, although {} polled offset {offset}",
        it.process(send),
        sent(streams, send),
        streams.called(stream),
        it.returned(send),
        it.process(poll)
    );
    it.told(headline)
}

/// A consumer that resumes at a committed offset must not pass a message that no commit covers.
pub(super) fn check_commits(streams: &StreamContents<'_>, inspection: &mut Inspection<'_>) {
    let (history, values) = (streams.history, streams.history.values());
    // For each stream: the commits that are higher than all before them.
    let mut commits: Vec<Vec<(Position, i64, u32)>> = vec![Vec::new(); streams.names.len()];
    let rows = || (0..).zip(history.rows());
    for (op, it) in rows().filter(|it| it.1.action == Action::CommitOffset) {
        if let Some((stream, offset)) = streams.of_operation(op).zip(values.integer(it.argument))
            && it.fate != Fate::Failed
            && commits[stream as usize]
                .last()
                .is_none_or(|last| last.1 < offset)
        {
            commits[stream as usize].push((it.called, offset, op));
        }
    }
    for (op, it) in rows().filter(|it| it.1.action == Action::CommittedOffset) {
        let Some((stream, told)) = streams.of_operation(op).zip(values.integer(it.answer)) else {
            continue;
        };
        let commits = &commits[stream as usize];
        let highest = commits[..commits.partition_point(|at| at.0 <= it.returned)].last();
        let uncovered = highest.map_or(0, |it| it.1.saturating_add(1));
        if let Some(offset) = streams.first_between((stream, uncovered), told) {
            let commit = highest.map(|it| it.2);
            inspection.accuse(StreamRule::Committed as u8, &|| {
                overcommitted(streams, (op, told), commit, (stream, offset))
            });
        }
    }
}

fn overcommitted(
    streams: &StreamContents<'_>,
    (op, told): (u32, i64),
    commit: Option<u32>,
    (stream, offset): (u32, i64),
) -> Counterexample {
    let kept = [offset];
    let mut shown: Vec<Shown<'_>> = vec![(op, &[])];
    shown.push((streams.stored[&(stream, offset)].shown_by, &kept));
    shown.extend(commit.map(|it| (it, &kept[..0])));
    let it = streams.excerpt(stream, &shown, None);
    let headline = format!(
        "{} was told at {} that {} was committed up to offset {told}, but no commit covers {}, \
         which a consumer would skip",
        it.process(op),
        it.began(op),
        streams.called(stream),
        streams.message_at((stream, offset))
    );
    it.told(headline)
}
