//! Which completion belongs to which call.

use rustc_hash::FxHashMap;

use crate::events::event::{Kind, Process};
use crate::events::place::index32;
use crate::events::recording::Recording;

/// The call of each completion, and the completion of each call. A completion without a call, or a
/// second call before the first has returned, is found where events are paired into operations.
pub(super) struct Calls {
    partners: Vec<u32>,
}

const NONE: u32 = u32::MAX;

impl Calls {
    /// O(n).
    pub(super) fn of(recording: &Recording) -> Self {
        let mut partners = vec![NONE; recording.events.len()];
        let mut open: FxHashMap<u64, u32> = FxHashMap::default();
        for (index, event) in recording.events.iter().enumerate() {
            let Process::Client(process) = event.process else {
                continue;
            };
            if event.kind == Kind::Invoke {
                open.insert(process, index32(index));
            } else if let Some(call) = open.remove(&process) {
                partners[index] = call;
                partners[call as usize] = index32(index);
            }
        }
        Calls { partners }
    }

    /// The completion of a call, or the call of a completion.
    pub(super) fn partner(&self, event: usize) -> Option<usize> {
        let partner = self.partners[event];
        (partner != NONE).then_some(partner as usize)
    }
}
