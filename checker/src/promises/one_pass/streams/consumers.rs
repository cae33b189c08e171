//! Follows each client through its polls and sends, which may neither skip nor go back.

use rustc_hash::FxHashMap;
use testimony_history::compact::{Action, Fate, ValueId};

use super::contents::{Shown, StreamContents};
use super::moves::ConsumerMoves;
use super::polls::{batches, message, name};
use super::{BACKWARDS, SKIPPED, StreamRule};
use crate::promises::one_pass::inspection::{Inspection, operations, row};
use crate::promises::one_pass::order::{HighestInvoked, Numbered};
use crate::sorting::sorted_once;
use crate::spec::values::{items, numbered};
use crate::spec::verdict::{Counterexample, Reason};

/// How the consumers went through one stream.
#[derive(Clone, Default)]
pub(super) struct PollProgress {
    /// The highest offset of each poll that named none.
    pub(super) consumed: Vec<Numbered>,
    /// The offsets at which such a poll may begin because a client chose them: by a commit, or by
    /// asking for an offset and then going on from there.
    pub(super) chosen: HighestInvoked,
    /// The offsets that polls passed over: from the first on, and below the second.
    pub(super) skipped: Vec<(i64, i64)>,
}

/// Where a consumer has to go on in a stream.
#[derive(Clone, Copy)]
struct Cursor {
    next: i64,
    /// The poll that returned the offset before, or the assign that went back to the beginning;
    /// `None` if the present poll asked for `next`.
    after: Option<u32>,
}

#[derive(Default)]
struct Consumer {
    /// Whether the system may move it between any two polls, as a rebalance does.
    is_subscribed: bool,
    /// Its place in each stream that it has polled, if that is known.
    cursors: FxHashMap<u32, Option<Cursor>>,
    /// Its place in all other streams.
    beginning: Option<Cursor>,
    moves: ConsumerMoves,
}

/// Returns the progress in each stream.
pub(super) fn follow(
    streams: &StreamContents<'_>,
    inspection: &mut Inspection<'_>,
) -> Result<Vec<PollProgress>, Reason> {
    let history = streams.history;
    let mut progress = vec![PollProgress::default(); streams.names.len()];
    let mut consumers: FxHashMap<u64, Consumer> = FxHashMap::default();
    // For each client and stream: the least offset of its last acknowledged send.
    let mut last_sends: FxHashMap<(u64, Option<u32>), Numbered> = FxHashMap::default();
    for (op, it) in operations(history) {
        inspection.go_on()?;
        let (client, stream) = (history.client(op), streams.of_operation(op));
        match it.action {
            Action::Send => {
                let offsets = streams.offsets(op);
                let earlier = match offsets.filter(|_| it.fate != Fate::Unknown) {
                    Some([least, _]) => last_sends.insert((client, stream), (least, op)),
                    None => last_sends.get(&(client, stream)).copied(),
                };
                let most = streams.lowest_of_retries(op).or(offsets.map(|it| it[1]));
                if let Some((earlier, most)) = earlier.zip(most).filter(|it| it.0.0 > it.1) {
                    inspection.census.count(BACKWARDS, &|| None);
                    let rank = StreamRule::InOrder as u8;
                    inspection.accuse(rank, &|| sent_backwards(streams, earlier, (most, op)));
                }
            }
            Action::CommitOffset
                if let Some((stream, at)) = stream.zip(history.values().integer(it.argument)) =>
            {
                let chosen = &mut progress[stream as usize].chosen;
                chosen.push(history, (at.saturating_add(1), op));
            }
            Action::Poll => {
                let consumer = consumers.entry(client).or_default();
                consumer.poll(op, streams, &mut progress, inspection);
            }
            Action::Assign => consumers.entry(client).or_default().assign(op, streams),
            Action::Subscribe => {
                let consumer = consumers.entry(client).or_default();
                consumer.is_subscribed = true;
                consumer.moves.may_subscribe |= it.fate == Fate::Unknown;
            }
            _ => {}
        }
    }
    Ok(progress)
}

impl Consumer {
    fn assign(&mut self, op: u32, streams: &StreamContents<'_>) {
        let it = row(streams.history, op);
        let keys = numbered(streams.history.values(), it.argument);
        let kept = keys.iter().flat_map(items);
        let kept = sorted_once(kept.filter_map(|key| streams.number(&name(key))));
        if it.fate == Fate::Unknown {
            return self.moves.may_assign(&kept);
        }
        let kept = kept.iter().filter(|_| !self.is_subscribed);
        let kept = kept.filter_map(|it| Some((*it, *self.cursors.get(it)?)));
        (self.cursors, self.is_subscribed) = (kept.collect(), self.moves.may_subscribe);
        let after = Some(op);
        self.beginning = keys.is_none().then_some(Cursor { next: 0, after });
    }

    fn poll(
        &mut self,
        op: u32,
        streams: &StreamContents<'_>,
        progress: &mut [PollProgress],
        inspection: &mut Inspection<'_>,
    ) {
        let (history, rank) = (streams.history, StreamRule::InOrder as u8);
        let it = row(history, op);
        let asked = history.values().integer(it.argument);
        let named = streams
            .of_operation(op)
            .filter(|_| it.key != ValueId::ABSENT);
        self.moves.poll(named, asked, it.fate);
        if it.fate == Fate::Unknown {
            return;
        }
        if asked.is_some() && named.is_none() {
            (self.cursors, self.beginning) = Default::default();
        }
        for (name, pairs) in batches(history, op).unwrap_or_default() {
            let stream = streams
                .number(&name)
                .expect("every polled stream has a number");
            let progress = &mut progress[stream as usize];
            let place = self.cursors.entry(stream).or_insert(self.beginning);
            let known = place.filter(|_| !self.is_subscribed);
            let mut cursor = asked.map(|next| Cursor { next, after: None }).or(known);
            let mut highest = None;
            for (offset, _) in items(&pairs).iter().filter_map(message) {
                let is_first = highest.is_none() && asked.is_none();
                let (next, after) = (offset + 1, Some(op));
                highest = highest.max(Some(offset));
                let before = cursor.replace(Cursor { next, after });
                let Some(before) = before.filter(|it| it.next != offset) else {
                    continue;
                };
                let skipped = streams.first_between((stream, before.next), offset);
                if (skipped.is_none() && offset > before.next)
                    || (is_first && self.moves.explain(stream, before.next, offset))
                {
                    continue;
                }
                progress.skipped.extend(skipped.map(|from| (from, offset)));
                let name = skipped.map_or(BACKWARDS, |_| SKIPPED);
                inspection.census.count(name, &|| None);
                inspection.accuse(rank, &|| {
                    jump(streams, op, before, (stream, offset), skipped)
                });
            }
            *place = cursor.filter(|it| it.after.is_some());
            if let Some(highest) = highest.filter(|_| asked.is_none()) {
                progress.consumed.push((highest, op));
                if let Some(sought) = self.moves.sought(stream) {
                    progress.chosen.push(history, (sought, op));
                }
            }
        }
    }
}

/// A poll that returned `offset` where its cursor stood elsewhere.
fn jump(
    streams: &StreamContents<'_>,
    poll: u32,
    cursor: Cursor,
    (stream, offset): (u32, i64),
    skipped: Option<i64>,
) -> Counterexample {
    let (here, last) = ([offset], [cursor.next.saturating_sub(1)]);
    let proof = skipped.map(|at| (streams.stored[&(stream, at)].shown_by, [at]));
    let mut shown: Vec<Shown<'_>> = vec![(poll, &here)];
    shown.extend(cursor.after.map(|it| (it, &last[..])));
    shown.extend(proof.as_ref().map(|it| (it.0, &it.1[..])));
    let it = streams.excerpt(stream, &shown, cursor.after.is_none().then_some(poll));
    let from = match cursor.after {
        Some(op) if row(streams.history, op).action == Action::Assign => {
            "after it had gone back to the beginning".to_owned()
        }
        Some(_) => format!("right after offset {}", last[0]),
        None => format!(
            "when it asked for the messages from offset {} on",
            cursor.next
        ),
    };
    let fault = match proof {
        Some((op, [at])) => {
            let (deed, message) = (streams.deed(&it, op), streams.message_at((stream, at)));
            format!("the poll skipped a message, since {deed} {message}")
        }
        None => "the poll went backwards".to_owned(),
    };
    let (process, stream, when) = (it.process(poll), streams.called(stream), it.began(poll));
    it.told(format!(
        "{process} was given offset {offset} of {stream} at {when}, {from}: {fault}"
    ))
}

fn sent_backwards(
    streams: &StreamContents<'_>,
    (higher, earlier): Numbered,
    (lower, later): Numbered,
) -> Counterexample {
    let stream = streams
        .of_operation(later)
        .expect("every send has a stream");
    let mut shown = [earlier, later].map(|it| streams.sightings(it)).concat();
    shown.extend([(earlier, &[][..]), (later, &[])]);
    let it = streams.excerpt(stream, &shown, None);
    let headline = format!(
        "{}'s send to {} at {} got offset {lower}, but its earlier send had got offset {higher} {}",
        it.process(later),
        streams.called(stream),
        it.began(later),
        it.returned(earlier)
    );
    it.told(headline)
}
