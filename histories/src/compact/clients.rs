//! The order of one client's calls, which outlasts equal times, clock errors and time-outs.

use super::CompactHistory;

impl CompactHistory {
    /// The client that called an operation: its process, or the one that this process goes on for
    /// after an unknown outcome.
    pub fn client(&self, operation: u32) -> u64 {
        let process = self.process(operation as usize);
        let place = self.clients.binary_search_by_key(&process, |it| it.0);
        place.map_or(process, |at| self.clients[at].1)
    }

    /// Whether `first` completed before `then` was invoked, by the clock or by the order of one
    /// client's calls. The relation is transitive.
    pub fn precedes(&self, first: u32, then: u32) -> bool {
        let [earlier, later] = [first, then].map(|op| &self.rows[op as usize]);
        first < then
            && earlier.fate.happened()
            && (earlier.returned < later.called || self.client(first) == self.client(then))
    }
}
