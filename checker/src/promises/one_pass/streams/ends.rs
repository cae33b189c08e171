//! The final contents of the streams: lost messages and commits.

use std::ops::Range;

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

/// Reports the messages that a Kafka-like log acknowledged and then lost.
pub(super) fn find_losses(
    streams: &StreamContents<'_>,
    progress: &mut [PollProgress],
    inspection: &mut Inspection<'_>,
) -> Result<(), Reason> {
    let stream_ends = final_ends(streams, inspection);
    let mut unpolled = vec![Vec::new(); streams.names.len()];
    let mut locator = SendLocator::default();

    // First find the messages that lie beyond the final end of their stream.
    for (op, _) in operations(streams.history).filter(|(_, row)| row.action == Action::Send) {
        inspection.check_stop()?;
        if let Some(send) = locator.locate_acknowledged(streams, op) {
            let stream = send.stream as usize;
            let end = stream_ends[stream];
            check_against_end(streams, &send, end, &mut unpolled[stream], inspection);
        }
    }

    // Any other message is lost only if the consumers came past it without receiving it.
    judge_all_unpolled(streams, unpolled, progress, inspection)
}

/// An acknowledged send, and what is known of the place of its message.
struct LocatedSend {
    op: u32,
    stream: u32,
    reported_offset: Option<i64>,
    /// The least offset that the message can have.
    least_offset: Option<i64>,
    is_polled: bool,
}

/// Finds the places of sent messages. Sends without an offset cannot be told apart, so those of one
/// message take its polled copies in turn.
#[derive(Default)]
struct SendLocator {
    /// By stream and message: how many sends without an offset have had their turn.
    matched_sends: FxHashMap<(u32, ValueId), usize>,
}

impl SendLocator {
    /// Locates the message of the send `op`. Returns `None` if the send was not acknowledged.
    fn locate_acknowledged(
        &mut self,
        streams: &StreamContents<'_>,
        op: u32,
    ) -> Option<LocatedSend> {
        let send = row(streams.history, op);
        let stream = streams.stream_of(op)?;
        if send.fate != Fate::Completed {
            return None;
        }
        let Some(offset) = streams.history.values().integer(send.answer) else {
            return Some(self.match_with_next_copy(streams, op, stream));
        };
        let stored = streams.stored[&Address::new(stream, offset)];
        Some(LocatedSend {
            op,
            stream,
            reported_offset: Some(offset),
            least_offset: Some(offset),
            is_polled: stored.polled_by.is_some(),
        })
    }

    /// Locates a send that reported no offset, by the next polled copy of its message.
    fn match_with_next_copy(
        &mut self,
        streams: &StreamContents<'_>,
        op: u32,
        stream: u32,
    ) -> LocatedSend {
        let message = row(streams.history, op).argument;
        let sends = streams
            .open_sends(op)
            .expect("a send without an offset is open");
        let matched = self.matched_sends.entry((stream, message)).or_default();
        let is_polled = *matched < sends.copies.len();
        // Sends of unknown outcome may own the highest copies, so those prove nothing.
        let copy = sends.copies.iter().nth_back(sends.unknown + *matched);
        *matched += 1;
        LocatedSend {
            op,
            stream,
            reported_offset: None,
            least_offset: copy.copied(),
            is_polled,
        }
    }
}

/// Reports a message as lost if its stream ends before it. Otherwise adds it to `unpolled`, if no
/// poll returned it and its offset is known.
fn check_against_end(
    streams: &StreamContents<'_>,
    send: &LocatedSend,
    stream_end: Option<NumberedOp>,
    unpolled: &mut Vec<NumberedOp>,
    inspection: &mut Inspection<'_>,
) {
    let history = streams.history;
    let example = || Some(history.values().get(row(history, send.op).argument));
    if let Some(end) = stream_end
        && end.number <= send.least_offset.unwrap_or(0)
    {
        inspection.accuse(StreamRule::Kept as u8, &|| {
            cut_off(streams, send.stream, send.op, send.least_offset, end)
        });
        inspection.census.count(LOST, &example);
    } else if !send.is_polled {
        match send.reported_offset {
            Some(offset) => unpolled.push(NumberedOp::new(offset, send.op)),
            None => inspection.census.count(NEVER_POLLED, &example),
        }
    }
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
            let stream = streams.stream_polled_by(op);
            unknown.entry(stream).or_default().push(op);
        }
    }
    unknown
}

/// The polls of unknown outcome that concern a stream: those of all streams, and those of it alone.
type TimedOutPolls<'a> = [&'a [u32]; 2];

/// Decides for each acknowledged message that no consumer received whether the stream lost it.
/// For example, if consumers received offsets 4 and 6, then 5 is lost, but 7 may still be waiting.
///
/// `sends` has the sends of those messages, each with its offset.
fn judge_unpolled(
    streams: &StreamContents<'_>,
    stream: u32,
    mut sends: Vec<NumberedOp>,
    progress: &mut PollProgress,
    timed_out_polls: TimedOutPolls<'_>,
    inspection: &mut Inspection<'_>,
) {
    let history = streams.history;

    // Order everything by offset, so that one pass over the messages is enough.
    sends.sort_unstable();
    retain_polls_with_new_highest_offset(history, &mut progress.highest_polled);
    progress.skipped.sort_unstable_by_key(|range| range.start);
    let mut skipped_ranges = progress.skipped.as_slice();
    let mut excuses = PollExcuses::default();

    for send in sends {
        let offset = send.number;
        let category = match first_poll_past(history, progress, offset) {
            // No consumer had to pass the message, so it may still be there.
            None => NEVER_POLLED,
            // A poll whose answer never arrived may have consumed the message.
            Some(poll) if excuses.try_cover_gap(history, poll.op, timed_out_polls) => EXCUSED,
            // The consumers passed the message without receiving it.
            Some(poll) => {
                let counterexample = || passed_over(streams, stream, send.op, offset, poll);
                report_lost_message(inspection, &counterexample);
                LOST
            }
        };

        // A message that a poll jumped over is lost in any case. The check of the clients' order
        // has reported that jump already.
        if was_skipped(&mut skipped_ranges, offset) {
            count_message(history, send.op, LOST, inspection);
        } else {
            count_message(history, send.op, category, inspection);
        }
    }
}

/// Reports a violation of the rule that a stream keeps every acknowledged message.
fn report_lost_message(inspection: &mut Inspection<'_>, build: &dyn Fn() -> Counterexample) {
    inspection.accuse(StreamRule::Kept as u8, build);
}

/// Counts the message of `send` under a category of the statistics.
fn count_message(
    history: &CompactHistory,
    send: u32,
    category: &'static str,
    inspection: &mut Inspection<'_>,
) {
    let message = || Some(history.values().get(row(history, send).argument));
    inspection.census.count(category, &message);
}

/// Keeps only the polls that came further than all which returned before them.
fn retain_polls_with_new_highest_offset(history: &CompactHistory, polls: &mut Vec<NumberedOp>) {
    polls.order_by(|poll| row(history, poll.op).returned);
    polls.dedup_by(|later, kept| later.number <= kept.number);
}

/// Whether one of the skipped `ranges`, sorted by their starts, contains `offset`. Drops the
/// leading ranges that lie before it, so the offsets of successive calls must not fall.
fn was_skipped(ranges: &mut &[Range<i64>], offset: i64) -> bool {
    while let [first, later @ ..] = *ranges
        && first.end <= offset
    {
        *ranges = later;
    }
    // No poll can return a negative offset, so one always counts as skipped.
    offset < 0 || ranges.first().is_some_and(|range| range.start <= offset)
}

/// Keeps track of the polls of unknown outcome that excuse missing messages. Each of them may have
/// consumed and committed one run of messages.
#[derive(Default)]
struct PollExcuses {
    used: usize,
    /// The completed poll that followed the last excused run.
    poll_after_last_run: Option<u32>,
}

impl PollExcuses {
    /// Whether one of the `unknown` polls excuses the messages missing before `poll`. Uses it up.
    fn try_cover_gap(
        &mut self,
        history: &CompactHistory,
        poll: u32,
        unknown: TimedOutPolls<'_>,
    ) -> bool {
        if self.poll_after_last_run == Some(poll) {
            return true;
        }
        let is_excused = has_unused_poll(history, poll, unknown, self.used);
        if is_excused {
            self.used += 1;
            self.poll_after_last_run = Some(poll);
        }
        is_excused
    }
}

/// Finds the first poll that went beyond `offset`, by which time the message there was due. `None`
/// if no poll came that far, or if a client had chosen to start after the message.
fn first_poll_past(
    history: &CompactHistory,
    progress: &PollProgress,
    offset: i64,
) -> Option<NumberedOp> {
    let polls = &progress.highest_polled;
    let starts = &progress.chosen_starts;
    let poll = *polls.get(polls.partition_point(|poll| poll.number <= offset))?;
    match starts.highest_before_return_of(history, poll.op) {
        Some(start) if start.number > offset => None,
        _ => Some(poll),
    }
}

/// Whether more than `used` of the `unknown` polls can have taken effect before `poll` returned.
fn has_unused_poll(
    history: &CompactHistory,
    poll: u32,
    unknown: TimedOutPolls<'_>,
    used: usize,
) -> bool {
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

/// Checks that the system never reports a committed offset beyond a message that no client has
/// committed. A consumer that resumed there would skip that message.
pub(super) fn check_commits(streams: &StreamContents<'_>, inspection: &mut Inspection<'_>) {
    let history = streams.history;
    let commits = commits_by_stream(streams);

    for (op, operation) in operations(history) {
        if operation.action == Action::CommittedOffset
            && let Some(stream) = streams.stream_of(op)
            && let Some(reported) = history.values().integer(operation.answer)
        {
            // No message may stand between the highest commit so far and the offset reported.
            let highest = commits[stream as usize].highest_before_return_of(history, op);
            let next_offset = highest.map_or(0, |commit| commit.number.saturating_add(1));
            let first_uncommitted = Address::new(stream, next_offset);
            if let Some(offset) = streams.first_message_between(first_uncommitted, reported) {
                let commit = highest.map(|commit| commit.op);
                inspection.accuse(StreamRule::Committed as u8, &|| {
                    overcommitted(streams, op, reported, commit, Address { stream, offset })
                });
            }
        }
    }
}

/// Collects the offsets that clients may have committed in each stream.
fn commits_by_stream(streams: &StreamContents<'_>) -> Vec<HighestInvoked> {
    let history = streams.history;
    let mut commits = vec![HighestInvoked::default(); streams.names.len()];
    for (op, operation) in operations(history) {
        if operation.action == Action::CommitOffset
            && let Some(stream) = streams.stream_of(op)
            && let Some(offset) = history.values().integer(operation.argument)
        {
            commits[stream as usize].push(history, NumberedOp::new(offset, op));
        }
    }
    commits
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
