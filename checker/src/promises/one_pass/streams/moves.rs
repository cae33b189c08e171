//! The calls of one consumer that may have moved it, other than by the messages that it received.
//!
//! A call of unknown outcome may take effect at any later time, but only once. It therefore
//! explains one jump between two polls, in each stream that it is about.

use rustc_hash::FxHashMap;
use testimony_core::compact::Fate;

/// One consumer's polls and assigns that may have moved its cursor, in one stream or in all.
#[derive(Clone, Copy, Default)]
struct StreamMoves {
    /// The highest offset that a poll asked for.
    sought: Option<i64>,
    /// The polls of unknown outcome, and whether one of them named no offset.
    polls: usize,
    may_advance: bool,
    /// The lowest offset that a poll of unknown outcome named.
    lowest: Option<i64>,
    /// The number of assigns of unknown outcome. For a single stream, it counts only those that
    /// keep the consumer's cursor in it.
    assigns: usize,
    /// How many calls of unknown outcome are used up to explain jumps.
    used: usize,
}

#[derive(Default)]
pub(super) struct ConsumerMoves {
    /// Whether a subscription of unknown outcome may begin at any time.
    pub(super) may_subscribe: bool,
    all: StreamMoves,
    by_stream: FxHashMap<u32, StreamMoves>,
}

impl ConsumerMoves {
    /// Notes a poll of one stream, or of all.
    pub(super) fn record_poll(&mut self, stream: Option<u32>, asked: Option<i64>, fate: Fate) {
        let moves = match stream {
            Some(stream) => self.by_stream.entry(stream).or_default(),
            None => &mut self.all,
        };
        moves.sought = moves.sought.max(asked);
        if fate == Fate::Unknown {
            moves.polls += 1;
            moves.may_advance |= asked.is_none();
            moves.lowest = moves.lowest.into_iter().chain(asked).min();
        }
    }

    /// Records an assign of unknown outcome, which may reset the consumer's cursor in every stream
    /// except those in `kept`.
    pub(super) fn may_assign(&mut self, kept: &[u32]) {
        self.all.assigns += 1;
        for &stream in kept {
            self.by_stream.entry(stream).or_default().assigns += 1;
        }
    }

    /// The highest offset of a stream that the consumer has asked for.
    pub(super) fn sought(&self, stream: u32) -> Option<i64> {
        let own = self.by_stream.get(&stream).and_then(|moves| moves.sought);
        own.max(self.all.sought)
    }

    /// Uses up a call of unknown outcome that can have moved the consumer from offset `from` to
    /// `to`. Returns whether one was left.
    pub(super) fn try_excuse_jump(&mut self, stream: u32, from: i64, to: i64) -> bool {
        let all = self.all;
        let own = self.by_stream.entry(stream).or_default();
        let assigns = all.assigns - own.assigns;
        let fits = |moves: &StreamMoves| {
            (moves.may_advance && to > from) || moves.lowest.is_some_and(|lowest| lowest <= to)
        };
        let is_explained =
            own.used < all.polls + own.polls + assigns && (assigns > 0 || fits(&all) || fits(own));
        own.used += usize::from(is_explained);
        is_explained
    }
}
