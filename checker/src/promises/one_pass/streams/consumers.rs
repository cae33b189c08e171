//! Follows each client through its polls and sends, which may neither skip nor go back.

use std::ops::Range;

use rustc_hash::FxHashMap;
use testimony_core::Value;
use testimony_core::compact::{Action, Fate};

use super::contents::{Address, Shown, StreamContents};
use super::moves::ConsumerMoves;
use super::polls::{batches, message, name};
use super::{BACKWARDS, SKIPPED, StreamRule};
use crate::promises::one_pass::inspection::{Inspection, operations, row};
use crate::promises::one_pass::order::{HighestInvoked, NumberedOp};
use crate::sorting::sorted_once;
use crate::spec::values::{items, numbered};
use crate::spec::verdict::{Counterexample, Reason};

/// How the consumers went through one stream.
#[derive(Clone, Default)]
pub(super) struct PollProgress {
    /// The highest offset returned by each poll that did not ask for an offset.
    pub(super) highest_polled: Vec<NumberedOp>,
    /// The offsets at which a poll without an offset may begin because a client chose them: by a
    /// commit, or by an earlier poll that asked for one.
    pub(super) chosen_starts: HighestInvoked,
    /// The offsets that polls passed over.
    pub(super) skipped: Vec<Range<i64>>,
}

/// Where a consumer has to go on in a stream.
#[derive(Clone, Copy)]
struct Cursor {
    next: i64,
    /// The poll that returned the offset before, or the assign that went back to the beginning;
    /// `None` if the present poll asked for `next`.
    set_by: Option<u32>,
}

#[derive(Default)]
struct Consumer {
    /// Whether the system may move the consumer between any two polls, as a rebalance does.
    is_subscribed: bool,
    /// The consumer's cursor in each stream that it has polled, if that is known.
    cursors: FxHashMap<u32, Option<Cursor>>,
    /// The consumer's cursor in the streams that it has not polled.
    beginning: Option<Cursor>,
    moves: ConsumerMoves,
}

/// A client, and a stream that it sends to.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Producer {
    client: u64,
    stream: Option<u32>,
}

/// Follows each client through its calls. Accuses the polls that skip a message or go back, and the
/// sends that got a lower offset than the client's previous one. Returns how far the consumers came
/// in each stream, by which lost messages are found later.
pub(super) fn follow(
    streams: &StreamContents<'_>,
    inspection: &mut Inspection<'_>,
) -> Result<Vec<PollProgress>, Reason> {
    let history = streams.history;
    let mut progress = vec![PollProgress::default(); streams.names.len()];
    let mut consumers: FxHashMap<u64, Consumer> = FxHashMap::default();
    let mut last_sends: FxHashMap<Producer, NumberedOp> = FxHashMap::default();

    for (op, operation) in operations(history) {
        inspection.check_stop()?;
        let client = history.client(op);
        let stream = streams.stream_of(op);

        match operation.action {
            Action::Send => {
                let producer = Producer { client, stream };
                check_send_order(streams, op, producer, &mut last_sends, inspection);
            }
            Action::CommitOffset => {
                // Consumers may resume right after a committed offset.
                if let Some(stream) = stream
                    && let Some(at) = history.values().integer(operation.argument)
                {
                    let chosen_starts = &mut progress[stream as usize].chosen_starts;
                    chosen_starts.push(history, NumberedOp::new(at.saturating_add(1), op));
                }
            }
            Action::Poll => {
                let consumer = consumers.entry(client).or_default();
                consumer.poll(op, streams, &mut progress, inspection);
            }
            Action::Assign => consumers.entry(client).or_default().assign(op, streams),
            Action::Subscribe => {
                let consumer = consumers.entry(client).or_default();
                consumer.is_subscribed = true;
                consumer.moves.may_subscribe |= operation.fate == Fate::Unknown;
            }
            _ => {}
        }
    }
    Ok(progress)
}

/// Accuses a `send` that got a lower offset than its producer's last acknowledged one, which
/// `last_sends` keeps track of.
///
/// A send that reported no offset has only bounds. So this compares the lowest possible offset of
/// the earlier send with the highest of this one.
fn check_send_order(
    streams: &StreamContents<'_>,
    send: u32,
    producer: Producer,
    last_sends: &mut FxHashMap<Producer, NumberedOp>,
    inspection: &mut Inspection<'_>,
) {
    let bounds = streams.offset_bounds(send);
    let is_acknowledged = row(streams.history, send).fate != Fate::Unknown;
    let previous = match bounds {
        Some([lowest, _]) if is_acknowledged => {
            last_sends.insert(producer, NumberedOp::new(lowest, send))
        }
        _ => last_sends.get(&producer).copied(),
    };

    let highest = streams
        .lowest_of_retries(send)
        .or(bounds.map(|[_, highest]| highest));
    if let Some(previous) = previous
        && let Some(highest) = highest
        && previous.number > highest
    {
        inspection.census.count(BACKWARDS, &|| None);
        inspection.accuse(StreamRule::InOrder as u8, &|| {
            sent_backwards(streams, previous, NumberedOp::new(highest, send))
        });
    }
}

impl Consumer {
    fn assign(&mut self, op: u32, streams: &StreamContents<'_>) {
        let operation = row(streams.history, op);
        let keys = numbered(streams.history.values(), operation.argument);
        let kept = keys.iter().flat_map(items);
        let kept = sorted_once(kept.filter_map(|key| streams.number(&name(key))));
        if operation.fate == Fate::Unknown {
            return self.moves.may_assign(&kept);
        }
        // Under a subscription the system may have moved the consumer, so no cursor is known.
        if self.is_subscribed {
            self.cursors.clear();
        }
        let kept = kept
            .iter()
            .filter_map(|stream| Some((*stream, *self.cursors.get(stream)?)));
        self.cursors = kept.collect();
        self.is_subscribed = self.moves.may_subscribe;
        let set_by = Some(op);
        self.beginning = keys.is_none().then_some(Cursor { next: 0, set_by });
    }

    /// Follows the consumer through the poll `op`, which returns a batch of messages for each
    /// stream.
    fn poll(
        &mut self,
        op: u32,
        streams: &StreamContents<'_>,
        progress: &mut [PollProgress],
        inspection: &mut Inspection<'_>,
    ) {
        let history = streams.history;
        let operation = row(history, op);
        let asked_offset = history.values().integer(operation.argument);
        let named_stream = streams.named_by(op);
        self.moves.poll(named_stream, asked_offset, operation.fate);
        if operation.fate == Fate::Unknown {
            return;
        }

        // A poll that asks for an offset and names no stream moves the consumer in all streams.
        if asked_offset.is_some() && named_stream.is_none() {
            self.cursors = FxHashMap::default();
            self.beginning = None;
        }

        for (name, messages) in batches(history, op).unwrap_or_default() {
            let stream = streams
                .number(&name)
                .expect("every polled stream has a number");
            let progress = &mut progress[stream as usize];

            self.receive_batch(op, stream, items(&messages), streams, progress, inspection);
        }
    }

    /// Moves the consumer's cursor, which is the offset that it must get next, through the
    /// `messages` that the poll `op` returned from one stream. A message at another offset is a
    /// jump, which is accused unless a gap in the offsets or an earlier call of unknown outcome
    /// explains it.
    fn receive_batch(
        &mut self,
        op: u32,
        stream: u32,
        messages: &[Value],
        streams: &StreamContents<'_>,
        progress: &mut PollProgress,
        inspection: &mut Inspection<'_>,
    ) {
        let history = streams.history;
        let asked_offset = history.values().integer(row(history, op).argument);
        let saved_cursor = self.cursors.entry(stream).or_insert(self.beginning);
        let mut cursor = match asked_offset {
            Some(next) => Some(Cursor { next, set_by: None }),
            // The system may have moved a subscribed consumer since its last poll.
            None if self.is_subscribed => None,
            None => *saved_cursor,
        };

        let mut highest = None;
        for (offset, _) in messages.iter().filter_map(message) {
            let is_first_message = highest.is_none();
            highest = highest.max(Some(offset));
            let expected = cursor;
            cursor = Some(Cursor {
                next: offset + 1,
                set_by: Some(op),
            });
            let Some(expected) = expected else { continue };
            if offset == expected.next {
                continue;
            }

            // Offsets may have gaps, so a jump forwards is wrong only if it passes a message.
            let skipped =
                streams.first_message_between(Address::new(stream, expected.next), offset);
            if skipped.is_none() && offset > expected.next {
                continue;
            }

            // A call of unknown outcome may have moved the consumer between two polls.
            let follows_last_poll = is_first_message && asked_offset.is_none();
            if follows_last_poll && self.moves.explain(stream, expected.next, offset) {
                continue;
            }

            if let Some(first_skipped) = skipped {
                progress.skipped.push(first_skipped..offset);
                inspection.census.count(SKIPPED, &|| None);
            } else {
                inspection.census.count(BACKWARDS, &|| None);
            }
            inspection.accuse(StreamRule::InOrder as u8, &|| {
                jump_counterexample(streams, op, expected, stream, offset, skipped)
            });
        }

        // Keep the cursor for the next poll, unless it is only an offset that was asked for.
        *saved_cursor = cursor.filter(|cursor| cursor.set_by.is_some());
        if let Some(highest) = highest
            && asked_offset.is_none()
        {
            progress.highest_polled.push(NumberedOp::new(highest, op));
            if let Some(sought) = self.moves.sought(stream) {
                progress
                    .chosen_starts
                    .push(history, NumberedOp::new(sought, op));
            }
        }
    }
}

/// The counterexample for a poll that returned `offset` while its cursor stood elsewhere. `skipped`
/// is the offset of a message that it passed over, or `None` if it went backwards.
fn jump_counterexample(
    streams: &StreamContents<'_>,
    poll: u32,
    cursor: Cursor,
    stream: u32,
    offset: i64,
    skipped: Option<i64>,
) -> Counterexample {
    // Show the poll, the operation that set its cursor, and one that shows the skipped message.
    let returned_offset = [offset];
    let previous_offset = [cursor.next.saturating_sub(1)];
    let skipped_message = skipped.map(|skipped_offset| {
        (
            streams.stored[&Address::new(stream, skipped_offset)].shown_by,
            [skipped_offset],
        )
    });
    let mut shown: Vec<Shown<'_>> = vec![(poll, &returned_offset)];
    if let Some(op) = cursor.set_by {
        shown.push((op, &previous_offset));
    }
    if let Some((op, offsets)) = &skipped_message {
        shown.push((*op, offsets));
    }
    let excerpt = streams.excerpt(stream, &shown, cursor.set_by.is_none().then_some(poll));

    let from = match cursor.set_by {
        Some(op) if row(streams.history, op).action == Action::Assign => {
            "after it had gone back to the beginning".to_owned()
        }
        Some(_) => format!("right after offset {}", previous_offset[0]),
        None => format!(
            "when it asked for the messages from offset {} on",
            cursor.next
        ),
    };
    let fault = match skipped_message {
        Some((op, [skipped_offset])) => {
            let deed = streams.subject_and_verb(&excerpt, op);
            let message = streams.message_at(Address::new(stream, skipped_offset));
            format!("the poll skipped a message, since {deed} {message}")
        }
        None => "the poll went backwards".to_owned(),
    };

    let process = excerpt.process(poll);
    let stream = streams.describe_stream(stream);
    let when = excerpt.call_time_text(poll);
    excerpt.into_counterexample(format!(
        "{process} was given offset {offset} of {stream} at {when}, {from}: {fault}"
    ))
}

fn sent_backwards(
    streams: &StreamContents<'_>,
    earlier: NumberedOp,
    later: NumberedOp,
) -> Counterexample {
    let stream = streams
        .stream_of(later.op)
        .expect("every send has a stream");

    // If a send reported no offset, only polls show where it stands.
    let mut shown = streams.sightings(earlier.op);
    shown.extend(streams.sightings(later.op));
    shown.push((earlier.op, &[]));
    shown.push((later.op, &[]));
    let excerpt = streams.excerpt(stream, &shown, None);

    let higher = earlier.number;
    let lower = later.number;
    let headline = format!(
        "{}'s send to {} at {} got offset {lower}, but its earlier send had got offset {higher} {}",
        excerpt.process(later.op),
        streams.describe_stream(stream),
        excerpt.call_time_text(later.op),
        excerpt.returned(earlier.op)
    );
    excerpt.into_counterexample(headline)
}
