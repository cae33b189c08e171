//! Follows each client through its polls and sends, which may neither skip nor go back.

use std::ops::Range;

use rustc_hash::FxHashMap;
use testimony_core::Value;
use testimony_core::compact::{Action, Fate, Row};

use super::contents::{Address, Shown, StreamContents};
use super::moves::ConsumerMoves;
use super::polls::{batches, message, name};
use super::{BACKWARDS, SKIPPED, StreamRule};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{Inspection, has_unknown_outcome, operations, row};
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
    default_cursor: Option<Cursor>,
    moves: ConsumerMoves,
}

/// A client, and a stream that it sends to.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Producer {
    client: u64,
    stream: Option<u32>,
}

/// Each producer's last acknowledged send, with its lowest possible offset.
type LastSends = FxHashMap<Producer, NumberedOp>;

/// Checks that each client of a Kafka-like log sends and receives in the order of the offsets.
/// Returns how far the consumers came in each stream, by which lost messages are found later.
///
/// Violations are reported to `inspection`. Fails only if that is cancelled.
pub(super) fn check_client_order(
    streams: &StreamContents<'_>,
    inspection: &mut Inspection<'_>,
) -> Result<Vec<PollProgress>, Reason> {
    let history = streams.history;
    let mut progress = vec![PollProgress::default(); streams.names.len()];
    let mut consumers: FxHashMap<u64, Consumer> = FxHashMap::default();
    let mut last_sends = LastSends::default();

    for (op, call) in operations(history) {
        inspection.check_stop()?;
        let client = history.client(op);
        match call.action {
            Action::Send => {
                let stream = streams.stream_of(op);
                let producer = Producer { client, stream };
                check_send_order(streams, op, producer, &mut last_sends, inspection);
            }
            Action::Poll => {
                let consumer = consumers.entry(client).or_default();
                consumer.poll(op, streams, &mut progress, inspection);
            }
            // These calls are only recorded, because they change where a later poll may start.
            Action::CommitOffset => record_commit(streams, op, &mut progress),
            Action::Assign => consumers.entry(client).or_default().assign(op, streams),
            Action::Subscribe => consumers.entry(client).or_default().subscribe(op, streams),
            _ => {}
        }
    }
    Ok(progress)
}

/// Records that consumers may resume right after the offset of a `commit`.
fn record_commit(streams: &StreamContents<'_>, commit: u32, progress: &mut [PollProgress]) {
    let history = streams.history;
    if let Some(stream) = streams.stream_of(commit)
        && let Some(offset) = history.values().integer(row(history, commit).argument)
    {
        let start = NumberedOp::new(offset.saturating_add(1), commit);
        progress[stream as usize].chosen_starts.push(history, start);
    }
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
    last_sends: &mut LastSends,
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
        self.default_cursor = keys.is_none().then_some(Cursor { next: 0, set_by });
    }

    /// Records a subscription. One of unknown outcome may also begin at any later time.
    fn subscribe(&mut self, op: u32, streams: &StreamContents<'_>) {
        self.is_subscribed = true;
        self.moves.may_subscribe |= has_unknown_outcome(streams.history, op);
    }

    /// Replays one poll of a Kafka-like consumer, and checks that its messages came in order.
    fn poll(
        &mut self,
        poll: u32,
        streams: &StreamContents<'_>,
        progress: &mut [PollProgress],
        inspection: &mut Inspection<'_>,
    ) {
        let history = streams.history;
        let Row {
            argument,
            fate: outcome,
            ..
        } = *row(history, poll);
        let asked_offset = history.values().integer(argument);
        let asked_stream = streams.stream_polled_by(poll);

        // Record even a poll that timed out, because it may explain a later jump in the offsets.
        self.moves.record_poll(asked_stream, asked_offset, outcome);
        if outcome == Fate::Unknown {
            return;
        }

        // An offset without a stream seeks in all streams, so forget where the consumer was.
        if asked_offset.is_some() && asked_stream.is_none() {
            self.cursors = FxHashMap::default();
            self.default_cursor = None;
        }

        // Check each stream's messages separately, because each stream has its own offsets.
        for (name, message_list) in batches(history, poll).unwrap_or_default() {
            let stream = streams
                .number(&name)
                .expect("every polled stream has a number");
            let batch = PolledBatch {
                poll,
                stream,
                asked_offset,
                messages: items(&message_list),
            };
            self.receive_batch(&batch, streams, &mut progress[stream as usize], inspection);
        }
    }

    /// Advances a consumer through a batch of polled messages, and reports each place where the
    /// offsets skip a message or go backwards.
    fn receive_batch(
        &mut self,
        batch: &PolledBatch<'_>,
        streams: &StreamContents<'_>,
        progress: &mut PollProgress,
        inspection: &mut Inspection<'_>,
    ) {
        // The cursor holds the offset at which the consumer must go on, if that is known.
        let mut cursor = self.cursor_before(batch);
        let mut highest_offset = None;
        for (index, offset) in batch.offsets().enumerate() {
            if let Some(expected) = cursor
                && let Some(jump) = find_jump(streams, batch, expected, offset)
            {
                // Between two polls, a call that timed out may have moved the consumer, so each
                // such call excuses one jump. None does if this poll named the offset to start at.
                let is_between_polls = index == 0;
                let is_excused = is_between_polls
                    && batch.asked_offset.is_none()
                    && self
                        .moves
                        .try_excuse_jump(batch.stream, expected.next, offset);
                if !is_excused {
                    report_jump(streams, &jump, progress, inspection);
                }
            }

            // Go on from here even after a jump, so that it is reported only once.
            cursor = Some(Cursor {
                next: offset + 1,
                set_by: Some(batch.poll),
            });
            highest_offset = highest_offset.max(Some(offset));
        }

        // Remember how far the consumer came, to check its next poll and to find lost messages.
        self.save_cursor(batch.stream, cursor);
        if let Some(offset) = highest_offset {
            self.record_progress(batch, offset, streams, progress);
        }
    }

    /// Where a batch has to begin, if that is known.
    fn cursor_before(&self, batch: &PolledBatch<'_>) -> Option<Cursor> {
        match batch.asked_offset {
            Some(next) => Some(Cursor { next, set_by: None }),
            // The system may have moved a subscribed consumer since its last poll.
            None if self.is_subscribed => None,
            None => *self
                .cursors
                .get(&batch.stream)
                .unwrap_or(&self.default_cursor),
        }
    }

    /// Keeps a cursor for the next poll, unless it is only an offset that was asked for.
    fn save_cursor(&mut self, stream: u32, cursor: Option<Cursor>) {
        let reached = cursor.filter(|cursor| cursor.set_by.is_some());
        self.cursors.insert(stream, reached);
    }

    /// Records that the consumer came to `offset`, unless the poll chose its own start.
    fn record_progress(
        &self,
        batch: &PolledBatch<'_>,
        offset: i64,
        streams: &StreamContents<'_>,
        progress: &mut PollProgress,
    ) {
        if batch.asked_offset.is_some() {
            return;
        }
        progress
            .highest_polled
            .push(NumberedOp::new(offset, batch.poll));
        if let Some(sought) = self.moves.sought(batch.stream) {
            let start = NumberedOp::new(sought, batch.poll);
            progress.chosen_starts.push(streams.history, start);
        }
    }
}

/// The messages that one poll returned from one stream.
struct PolledBatch<'a> {
    poll: u32,
    stream: u32,
    asked_offset: Option<i64>,
    messages: &'a [Value],
}

impl PolledBatch<'_> {
    /// The offsets of the messages, in the order of their delivery.
    fn offsets(&self) -> impl Iterator<Item = i64> {
        self.messages
            .iter()
            .filter_map(message)
            .map(|(offset, _)| offset)
    }
}

/// A poll that returned `offset` while the consumer's cursor stood elsewhere.
struct OffsetJump {
    poll: u32,
    stream: u32,
    expected: Cursor,
    offset: i64,
    /// The offset of the first message that the poll passed over, or `None` if it went backwards.
    skipped: Option<i64>,
}

/// Returns the jump from `expected` to `offset`, if that skips a message or goes backwards.
fn find_jump(
    streams: &StreamContents<'_>,
    batch: &PolledBatch<'_>,
    expected: Cursor,
    offset: i64,
) -> Option<OffsetJump> {
    if offset == expected.next {
        return None;
    }
    // Offsets may have gaps, so a jump forwards is wrong only if it passes a message.
    let skipped = streams.first_message_between(Address::new(batch.stream, expected.next), offset);
    if skipped.is_none() && offset > expected.next {
        return None;
    }
    Some(OffsetJump {
        poll: batch.poll,
        stream: batch.stream,
        expected,
        offset,
        skipped,
    })
}

/// Reports a jump as a violation, and records the offsets that it skipped.
fn report_jump(
    streams: &StreamContents<'_>,
    jump: &OffsetJump,
    progress: &mut PollProgress,
    inspection: &mut Inspection<'_>,
) {
    if let Some(first_skipped) = jump.skipped {
        progress.skipped.push(first_skipped..jump.offset);
        inspection.census.count(SKIPPED, &|| None);
    } else {
        inspection.census.count(BACKWARDS, &|| None);
    }
    inspection.accuse(StreamRule::InOrder as u8, &|| {
        jump_counterexample(streams, jump)
    });
}

/// Builds the counterexample for a poll that skipped a message or went backwards.
fn jump_counterexample(streams: &StreamContents<'_>, jump: &OffsetJump) -> Counterexample {
    let excerpt = excerpt_around_jump(streams, jump);
    let fault = match jump.skipped {
        Some(skipped) => {
            let address = Address::new(jump.stream, skipped);
            let proof = streams.subject_and_verb(&excerpt, streams.stored[&address].shown_by);
            let message = streams.message_at(address);
            format!("the poll skipped a message, since {proof} {message}")
        }
        None => "the poll went backwards".to_owned(),
    };

    let process = excerpt.process(jump.poll);
    let offset = jump.offset;
    let stream = streams.describe_stream(jump.stream);
    let when = excerpt.call_time_text(jump.poll);
    let from = describe_cursor(streams, jump.expected);
    excerpt.into_counterexample(format!(
        "{process} was given offset {offset} of {stream} at {when}, {from}: {fault}"
    ))
}

/// Selects the poll, the operation that set its cursor, and one that shows the skipped message.
fn excerpt_around_jump(streams: &StreamContents<'_>, jump: &OffsetJump) -> Excerpt {
    let returned_offset = [jump.offset];
    let previous_offset = [jump.expected.next.saturating_sub(1)];
    let mut shown: Vec<Shown<'_>> = vec![(jump.poll, &returned_offset)];
    let mut poll_with_offset = None;
    match jump.expected.set_by {
        Some(op) => shown.push((op, &previous_offset)),
        None => poll_with_offset = Some(jump.poll),
    }
    if let Some(skipped) = jump.skipped {
        let proof = streams.stored[&Address::new(jump.stream, skipped)].shown_by;
        shown.push((proof, jump.skipped.as_slice()));
    }
    streams.excerpt(jump.stream, &shown, poll_with_offset)
}

/// Says where a consumer stood, as in "right after offset 3".
fn describe_cursor(streams: &StreamContents<'_>, cursor: Cursor) -> String {
    let next = cursor.next;
    match cursor.set_by {
        Some(op) if row(streams.history, op).action == Action::Assign => {
            "after it had gone back to the beginning".to_owned()
        }
        Some(_) => format!("right after offset {}", next.saturating_sub(1)),
        None => format!("when it asked for the messages from offset {next} on"),
    }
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
