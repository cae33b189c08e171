//! The order of one client's calls, which holds despite equal times, clock errors and timeouts.

use super::CompactHistory;

impl CompactHistory {
    /// The client that called an operation. A client continues as a new process after an unknown
    /// outcome, and is identified by its first process.
    pub fn client(&self, operation: u32) -> u64 {
        let process = self.process(operation as usize);
        let place = self
            .clients
            .binary_search_by_key(&process, |&(successor, _)| successor);
        let Ok(place) = place else { return process };
        let (_, client) = self.clients[place];
        client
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
