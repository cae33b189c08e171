//! Follows each process through its polls and sends, which may neither skip nor go back.

use rustc_hash::FxHashMap;
use testimony_history::compact::{Action, Fate};

use super::contents::{Shown, StreamContents};
use super::polls::{batches, message, name};
use super::{BACKWARDS, SKIPPED, StreamRule};
use crate::promises::one_pass::inspection::{Inspection, row};
use crate::spec::values::{items, numbered};
use crate::spec::verdict::Counterexample;

/// How far the polls of one stream came.
#[derive(Clone, Copy, Default)]
pub(super) struct PollProgress {
    /// The highest offset that a poll returned.
    pub(super) highest: Option<i64>,
    /// The same of the polls that named no offset, and that poll.
    pub(super) consumed: Option<(i64, u32)>,
    pub(super) has_skips: bool,
}

/// Where a consumer has to go on in a stream.
#[derive(Clone, Copy)]
struct Cursor {
    next: i64,
    /// The poll that returned the offset before; `None` if the present poll asked for `next`.
    after: Option<u32>,
}

#[derive(Default)]
struct Consumer {
    /// Whether the system may move it between any two polls, as a rebalance does.
    is_subscribed: bool,
    cursors: FxHashMap<u32, Cursor>,
}

/// Returns the progress in each stream.
pub(super) fn follow(
    streams: &StreamContents<'_>,
    inspection: &mut Inspection<'_>,
) -> Vec<PollProgress> {
    let history = streams.history;
    let mut progress = vec![PollProgress::default(); streams.names.len()];
    let mut consumers: FxHashMap<u64, Consumer> = FxHashMap::default();
    let mut last_sends: FxHashMap<(u64, Option<u32>), u32> = FxHashMap::default();
    for (op, it) in (0..).zip(history.rows()) {
        let process = history.process(op as usize);
        let consumer = consumers.entry(process).or_default();
        let offset = |send: u32| history.values().integer(row(history, send).answer);
        match (it.action, it.fate) {
            (Action::Send, Fate::Completed) if offset(op).is_some() => {
                let earlier = last_sends.insert((process, streams.of_operation(op)), op);
                if let Some(earlier) = earlier.filter(|&it| offset(it) > offset(op)) {
                    inspection.census.count(BACKWARDS, &|| None);
                    let rank = StreamRule::InOrder as u8;
                    inspection.accuse(rank, &|| sent_backwards(streams, earlier, op));
                }
            }
            (Action::Poll, Fate::Completed) => {
                consumer.poll(op, streams, &mut progress, inspection);
            }
            (Action::Assign, Fate::Completed) => {
                let keys = numbered(history.values(), it.argument).unwrap_or_default();
                let kept = items(&keys)
                    .iter()
                    .filter_map(|key| streams.number(&name(key)));
                let kept = kept.filter_map(|it| Some((it, *consumer.cursors.get(&it)?)));
                (consumer.cursors, consumer.is_subscribed) = (kept.collect(), false);
            }
            // A call without an answer may have moved the consumer all the same.
            (Action::Poll | Action::Assign | Action::Subscribe, _) => {
                consumer.is_subscribed |= it.action == Action::Subscribe;
                consumer.cursors = FxHashMap::default();
            }
            _ => {}
        }
    }
    progress
}

impl Consumer {
    fn poll(
        &mut self,
        op: u32,
        streams: &StreamContents<'_>,
        progress: &mut [PollProgress],
        inspection: &mut Inspection<'_>,
    ) {
        let (history, rank) = (streams.history, StreamRule::InOrder as u8);
        let asked = history.values().integer(row(history, op).argument);
        for (name, pairs) in batches(history, op).unwrap_or_default() {
            let stream = streams
                .number(&name)
                .expect("every polled stream has a number");
            let progress = &mut progress[stream as usize];
            let mut cursor = asked.map(|next| Cursor { next, after: None });
            cursor = cursor.or(self.cursors.remove(&stream));
            for (offset, _) in items(&pairs).iter().filter_map(message) {
                let after = Some(op);
                let before = cursor.replace(Cursor {
                    next: offset + 1,
                    after,
                });
                progress.highest = progress.highest.max(Some(offset));
                if asked.is_none() {
                    progress.consumed = progress.consumed.max(Some((offset, op)));
                }
                let Some(before) = before.filter(|it| it.next != offset) else {
                    continue;
                };
                let skipped = streams.first_between((stream, before.next), offset);
                if skipped.is_some() || offset < before.next {
                    progress.has_skips |= skipped.is_some();
                    inspection
                        .census
                        .count(skipped.map_or(BACKWARDS, |_| SKIPPED), &|| None);
                    inspection.accuse(rank, &|| {
                        jump(streams, op, before, (stream, offset), skipped)
                    });
                }
            }
            let is_known = |it: &Cursor| it.after.is_some() && !self.is_subscribed;
            let kept = cursor.filter(is_known).map(|it| (stream, it));
            self.cursors.extend(kept);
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

fn sent_backwards(streams: &StreamContents<'_>, earlier: u32, later: u32) -> Counterexample {
    let history = streams.history;
    let stream = streams
        .of_operation(later)
        .expect("every send has a stream");
    let it = streams.excerpt(stream, &[(earlier, &[]), (later, &[])], None);
    let offset = |op: u32| history.values().get(row(history, op).answer);
    let headline = format!(
        "{}'s send to {} at {} got offset {}, but its earlier send had got offset {} {}",
        it.process(later),
        streams.called(stream),
        it.began(later),
        offset(later),
        offset(earlier),
        it.returned(earlier)
    );
    it.told(headline)
}
