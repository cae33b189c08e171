//! The final contents of the streams: lost messages and commits.

use rustc_hash::FxHashMap;
use testimony_core::CompactHistory;
use testimony_core::compact::{Action, Fate, ValueId};

use super::consumers::PollProgress;
use super::contents::{Address, Shown, StreamContents};
use super::polls::batches;
use super::{NEVER_POLLED, StreamRule};
use crate::promises::one_pass::census::{EXCUSED, LOST};
use crate::promises::one_pass::final_reads::FinalStretch;
use crate::promises::one_pass::inspection::{Inspection, operations, row};
use crate::promises::one_pass::order::{HighestInvoked, NumberedOp, in_time_for};
use crate::sorting::Sorting;
use crate::spec::values::items;
use crate::spec::verdict::{Counterexample, Reason};

/// For each stream, the lowest offset from which a final poll found nothing, and that poll.
fn final_ends(
    streams: &StreamContents<'_>,
    inspection: &mut Inspection<'_>,
) -> Vec<Option<NumberedOp>> {
    let history = streams.history;
    let finals = FinalStretch::find(inspection).unwrap_or_else(|_| FinalStretch::none());
    let mut ends: Vec<Option<NumberedOp>> = vec![None; streams.names.len()];
    for (op, operation) in operations(history) {
        if (operation.action, operation.fate) == (Action::Poll, Fate::Completed)
            && finals.has(history, op)
            && let Some(asked) = history.values().integer(operation.argument)
            && let Some(stream) = streams.stream_of(op)
            && batches(history, op)
                .iter()
                .flatten()
                .all(|(_, pairs)| items(pairs).is_empty())
        {
            let empty = NumberedOp::new(asked, op);
            let end = &mut ends[stream as usize];
            *end = Some(end.map_or(empty, |lowest| lowest.min(empty)));
        }
    }
    ends
}

/// Decides for each acknowledged send whether it is lost: a final poll found that its stream ends
/// before it, or the consumers came past its offset without receiving it.
pub(super) fn find_losses(
    streams: &StreamContents<'_>,
    progress: &mut [PollProgress],
    inspection: &mut Inspection<'_>,
) -> Result<(), Reason> {
    let history = streams.history;
    let stream_ends = final_ends(streams, inspection);
    let mut unpolled = vec![Vec::new(); streams.names.len()];
    // Sends without an offset cannot be told apart, so those of one message take its copies in
    // turn.
    let mut matched_sends: FxHashMap<(u32, ValueId), usize> = FxHashMap::default();

    for (send, operation) in operations(history).filter(|(_, row)| row.action == Action::Send) {
        inspection.check_stop()?;
        let (Some(stream), Fate::Completed) = (streams.stream_of(send), operation.fate) else {
            continue;
        };

        // Find the least offset that the message can have, and whether a poll returned it.
        let offset = history.values().integer(operation.answer);
        let (least_offset, is_polled) = if let Some(at) = offset {
            let stored = streams.stored[&Address::new(stream, at)];
            (Some(at), stored.polled_by.is_some())
        } else {
            let offsetless = streams
                .open_sends(send)
                .expect("a send without an offset is open");
            let matched = matched_sends
                .entry((stream, operation.argument))
                .or_default();
            let is_polled = *matched < offsetless.copies.len();
            // Sends of unknown outcome may own the highest copies, so those prove nothing.
            let copy = offsetless
                .copies
                .iter()
                .nth_back(offsetless.unknown + *matched);
            *matched += 1;
            (copy.copied(), is_polled)
        };

        // The message is lost if a final poll found that the stream ends before it.
        let example = || Some(history.values().get(operation.argument));
        if let Some(end) = stream_ends[stream as usize]
            && end.number <= least_offset.unwrap_or(0)
        {
            let rank = StreamRule::Kept as u8;
            inspection.accuse(rank, &|| cut_off(streams, stream, send, least_offset, end));
            inspection.census.count(LOST, &example);
        } else if let Some(at) = offset
            && !is_polled
        {
            unpolled[stream as usize].push(NumberedOp::new(at, send));
        } else if !is_polled {
            inspection.census.count(NEVER_POLLED, &example);
        }
    }

    judge_all_unpolled(streams, unpolled, progress, inspection)
}

/// Judges, stream by stream, the acknowledged sends whose messages no poll returned.
fn judge_all_unpolled(
    streams: &StreamContents<'_>,
    unpolled: Vec<Vec<NumberedOp>>,
    progress: &mut [PollProgress],
    inspection: &mut Inspection<'_>,
) -> Result<(), Reason> {
    let unknown = unknown_polls(streams);
    for ((stream, sends), progress) in (0..).zip(unpolled).zip(progress) {
        inspection.check_stop()?;
        // A poll that names no stream polls this one too.
        let unknown =
            [None, Some(stream)].map(|named| unknown.get(&named).map_or(&[][..], Vec::as_slice));
        if !sends.is_empty() {
            judge_unpolled(streams, stream, sends, progress, unknown, inspection);
        }
    }
    Ok(())
}

/// The polls of unknown outcome that may have consumed messages, by the stream that they name. One
/// that names an offset moves only its own consumer, which matters if that goes on from there.
fn unknown_polls(streams: &StreamContents<'_>) -> FxHashMap<Option<u32>, Vec<u32>> {
    let history = streams.history;
    let polls = operations(history).filter(|(_, row)| row.action == Action::Poll);
    let going_on = polls
        .clone()
        .filter(|(_, row)| row.argument == ValueId::ABSENT);
    let last_going_on = FxHashMap::from_iter(going_on.map(|(op, _)| (history.client(op), op)));
    let mut unknown: FxHashMap<Option<u32>, Vec<u32>> = FxHashMap::default();
    for (op, _) in polls.filter(|(_, row)| row.fate == Fate::Unknown) {
        if last_going_on.get(&history.client(op)) >= Some(&op) {
            let stream = streams.named_by(op);
            unknown.entry(stream).or_default().push(op);
        }
    }
    unknown
}

/// Judges the acknowledged `sends` to one stream whose messages no poll returned. Such a message is
/// lost if the consumers came past it. But each of the `unknown` polls, whose answers never
/// arrived, may have consumed and committed one run of messages, which is then excused.
///
/// The `number` of a send is its offset, and that of a poll the highest offset that it returned.
fn judge_unpolled(
    streams: &StreamContents<'_>,
    stream: u32,
    mut sends: Vec<NumberedOp>,
    progress: &mut PollProgress,
    unknown: [&[u32]; 2],
    inspection: &mut Inspection<'_>,
) {
    let history = streams.history;
    sends.sort_unstable();

    // Keep only the polls that came further than all which returned before them.
    let PollProgress {
        highest_polled,
        chosen_starts,
        skipped,
    } = progress;
    highest_polled.order_by(|poll| row(history, poll.op).returned);
    highest_polled.dedup_by(|later, kept| later.number <= kept.number);

    skipped.sort_unstable_by_key(|skip| skip.start);
    let mut skipped = skipped.iter().peekable();
    let mut skipped_until = 0;

    // How many polls of unknown outcome have explained a run of missing messages, and the completed
    // poll that followed the last such run.
    let mut unknown_polls_used = 0;
    let mut poll_after_excused_run = None;
    for NumberedOp {
        number: offset,
        op: send,
    } in sends
    {
        while let Some(skip) = skipped.next_if(|skip| skip.start <= offset) {
            skipped_until = skip.end.max(skipped_until);
        }

        let category = match first_poll_past(history, highest_polled, chosen_starts, offset) {
            None => NEVER_POLLED,
            Some(poll) if poll_after_excused_run == Some(poll.op) => EXCUSED,
            Some(poll) if has_unused_poll(history, poll.op, unknown, unknown_polls_used) => {
                unknown_polls_used += 1;
                poll_after_excused_run = Some(poll.op);
                EXCUSED
            }
            Some(poll) => {
                let rank = StreamRule::Kept as u8;
                inspection.accuse(rank, &|| passed_over(streams, stream, send, offset, poll));
                LOST
            }
        };

        // A poll that skipped the message has been accused already.
        let category = if offset < skipped_until {
            LOST
        } else {
            category
        };
        let message = row(history, send).argument;
        inspection
            .census
            .count(category, &|| Some(history.values().get(message)));
    }
}

/// Finds the first poll that went beyond `offset`, by which time the message there was due. `None`
/// if no poll came that far, or if a client had chosen to start after the message.
fn first_poll_past(
    history: &CompactHistory,
    highest_polled: &[NumberedOp],
    chosen_starts: &HighestInvoked,
    offset: i64,
) -> Option<NumberedOp> {
    let poll = *highest_polled.get(highest_polled.partition_point(|poll| poll.number <= offset))?;
    match chosen_starts.highest_before_return_of(history, poll.op) {
        Some(start) if start.number > offset => None,
        _ => Some(poll),
    }
}

/// Whether more than `used` of the `unknown` polls can have taken effect before `poll` returned.
fn has_unused_poll(history: &CompactHistory, poll: u32, unknown: [&[u32]; 2], used: usize) -> bool {
    let mut in_time = 0;
    for polls in unknown {
        let earlier = polls.partition_point(|&other| other < poll);
        let wanted = (used + 1).saturating_sub(earlier);
        let overlapping = in_time_for(history, poll, &polls[earlier..]);
        in_time += earlier + overlapping.take(wanted).count();
    }
    in_time > used
}

/// The message of an acknowledged send in words, such as "5 at offset 3".
fn sent(streams: &StreamContents<'_>, send: u32, offset: Option<i64>) -> String {
    let message = streams
        .history
        .values()
        .get(row(streams.history, send).argument);
    let message = crate::explain::words::values::short(&message);
    match offset {
        Some(offset) => format!("{message} at offset {offset}"),
        None => message,
    }
}

fn cut_off(
    streams: &StreamContents<'_>,
    stream: u32,
    send: u32,
    offset: Option<i64>,
    empty_poll: NumberedOp,
) -> Counterexample {
    let NumberedOp {
        number: from,
        op: poll,
    } = empty_poll;
    let mut shown = streams.sightings(send);
    shown.extend([(send, &[][..]), (poll, &[])]);
    let excerpt = streams.excerpt(stream, &shown, Some(poll));
    let headline = format!(
        "{}'s final poll of {} found nothing from offset {from} on at {}, but {} had sent {} {}",
        excerpt.process(poll),
        streams.describe_stream(stream),
        excerpt.call_time_text(poll),
        excerpt.process(send),
        sent(streams, send, offset),
        excerpt.returned(send)
    );
    excerpt.into_counterexample(headline)
}

fn passed_over(
    streams: &StreamContents<'_>,
    stream: u32,
    send: u32,
    at: i64,
    passed: NumberedOp,
) -> Counterexample {
    let NumberedOp {
        number: offset,
        op: poll,
    } = passed;
    let excerpt = streams.excerpt(stream, &[(send, &[]), (poll, &[offset])], None);
    let headline = format!(
        "{} sent {} of {} {}, but no poll ever returned it, although {} polled offset {offset}",
        excerpt.process(send),
        sent(streams, send, Some(at)),
        streams.describe_stream(stream),
        excerpt.returned(send),
        excerpt.process(poll)
    );
    excerpt.into_counterexample(headline)
}

/// Accuses each answer that reports a committed offset beyond a message which no commit covers. A
/// consumer that resumed there would skip that message.
pub(super) fn check_commits(streams: &StreamContents<'_>, inspection: &mut Inspection<'_>) {
    let history = streams.history;
    let values = streams.history.values();

    let mut commits = vec![HighestInvoked::default(); streams.names.len()];
    for (op, operation) in operations(history) {
        if operation.action == Action::CommitOffset
            && let Some(stream) = streams.stream_of(op)
            && let Some(offset) = values.integer(operation.argument)
        {
            commits[stream as usize].push(history, NumberedOp::new(offset, op));
        }
    }

    for (op, operation) in operations(history) {
        if operation.action != Action::CommittedOffset {
            continue;
        }
        let Some(stream) = streams.stream_of(op) else {
            continue;
        };
        let Some(reported) = values.integer(operation.answer) else {
            continue;
        };

        // No message may stand between the highest commit so far and the offset reported.
        let highest = commits[stream as usize].highest_before_return_of(history, op);
        let first_uncovered = highest.map_or(0, |commit| commit.number.saturating_add(1));
        if let Some(offset) =
            streams.first_message_between(Address::new(stream, first_uncovered), reported)
        {
            let commit = highest.map(|commit| commit.op);
            inspection.accuse(StreamRule::Committed as u8, &|| {
                overcommitted(streams, op, reported, commit, Address { stream, offset })
            });
        }
    }
}

fn overcommitted(
    streams: &StreamContents<'_>,
    op: u32,
    told: i64,
    commit: Option<u32>,
    uncovered: Address,
) -> Counterexample {
    let Address { stream, offset } = uncovered;
    let kept = [offset];
    let mut shown: Vec<Shown<'_>> = vec![(op, &[])];
    shown.push((streams.stored[&uncovered].shown_by, &kept));
    shown.extend(commit.map(|commit| (commit, &kept[..0])));
    let excerpt = streams.excerpt(stream, &shown, None);
    let headline = format!(
        "{} was told at {} that {} was committed up to offset {told}, but no commit covers {}, \
         which a consumer would skip",
        excerpt.process(op),
        excerpt.call_time_text(op),
        streams.describe_stream(stream),
        streams.message_at(uncovered)
    );
    excerpt.into_counterexample(headline)
}
