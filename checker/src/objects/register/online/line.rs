//! The zones of a register's values in a line, by when they began: from the oldest value that may
//! still be there to the youngest.

use std::collections::VecDeque;
use std::collections::vec_deque::Iter;

use testimony_core::Value;

/// A moment in the register's time. No two events have one moment.
pub(crate) type RegisterMoment = u64;

/// The zone of a value that an operation is known to have written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct WrittenZone {
    /// The first return of an operation that wrote or read the value. It never changes, and
    /// identifies the zone.
    pub(super) first_return: RegisterMoment,
    /// The last call of an operation that wrote or read the value.
    pub(super) last_call: RegisterMoment,
    pub(super) value: Value,
}

/// The zones of the values that may still be there, in the order of their first returns.
#[derive(Debug)]
pub(super) struct Line {
    zones: VecDeque<WrittenZone>,
    /// The call of the oldest open read, or the present. No read that was called earlier is open.
    horizon: RegisterMoment,
    /// The latest call in any value's zone that began before `horizon`, the call of the oldest open
    /// read.
    latest_call: RegisterMoment,
    /// The zone of `latest_call`, named by its first return.
    latest_zone: RegisterMoment,
    /// The latest call in the zones before the horizon other than `latest_zone`.
    second_latest_call: RegisterMoment,
}

impl Line {
    /// The line with the zone of the initial value, which was written before everything.
    pub(super) fn starting_with(initial: Value) -> Self {
        let initial = WrittenZone {
            first_return: 0,
            last_call: 0,
            value: initial,
        };
        Line {
            zones: VecDeque::from([initial]),
            horizon: 0,
            latest_call: 0,
            latest_zone: 0,
            second_latest_call: 0,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.zones.len()
    }

    pub(super) fn iter(&self) -> Iter<'_, WrittenZone> {
        self.zones.iter()
    }

    pub(super) fn bytes(&self) -> usize {
        self.zones.capacity() * size_of::<WrittenZone>()
    }

    /// Adds the zone of a value that is first known to be there now. It is in no other zone's way:
    /// nothing has been called after now.
    pub(super) fn begin(&mut self, now: RegisterMoment, last_call: RegisterMoment, value: Value) {
        self.zones.push_back(WrittenZone {
            first_return: now,
            last_call,
            value,
        });
    }

    /// Extends the zone that began at `first_return` by an operation called at or after the
    /// horizon. Returns false if the zone then conflicts with another.
    ///
    /// Only zones that began between its last call so far and this one have to be looked at: with
    /// the earlier ones it was compared before. Until there is a conflict, those of them that began
    /// after `first_return` have an operation that was open at `first_return`, and the others began
    /// while one operation of this zone was open. So the time is O(operations open at once),
    /// amortized.
    pub(super) fn extend(&mut self, first_return: RegisterMoment, called: RegisterMoment) -> bool {
        let at = self.began_before(first_return);
        let last_call = self.zones[at].last_call;
        if called <= last_call {
            return true;
        }
        let from = self.began_before(last_call.max(self.horizon));
        let mut since = self.zones.range(from..);
        let conflict =
            |zone: &WrittenZone| zone.first_return != first_return && zone.last_call > first_return;
        if since
            .by_ref()
            .take_while(|zone| zone.first_return < called)
            .any(conflict)
        {
            return false;
        }
        self.zones[at].last_call = called;
        if first_return < self.horizon {
            self.record_call(first_return, called);
        }
        true
    }

    /// Advances to `horizon`, the call of the oldest open read, and passes to `forget` the values
    /// that no open or later read can return. This keeps memory small in a long history.
    pub(super) fn move_horizon(
        &mut self,
        horizon: RegisterMoment,
        forget: impl FnMut(WrittenZone),
    ) {
        // These values were written before every open read began, so they can now hide older ones.
        let newly_passed = self.began_before(self.horizon)..self.began_before(horizon);
        for index in newly_passed {
            let zone = &self.zones[index];
            self.record_call(zone.first_return, zone.last_call);
        }
        self.horizon = horizon;

        self.remove_overwritten(forget);
    }

    /// Removes the values that are gone for good, and passes them to `forget`.
    fn remove_overwritten(&mut self, mut forget: impl FnMut(WrittenZone)) {
        let mut index = 0;
        while let Some(zone) = self.zones.get(index)
            && zone.first_return < self.latest_call
        {
            if !self.is_overwritten(zone) {
                index += 1;
            } else if let Some(overwritten) = self.zones.remove(index) {
                forget(overwritten);
            }
        }
    }

    /// Whether another zone that began before the horizon has a call after this one's first return.
    fn is_overwritten(&self, zone: &WrittenZone) -> bool {
        // A zone must not be compared with itself.
        let latest_call_of_others = if zone.first_return == self.latest_zone {
            self.second_latest_call
        } else {
            self.latest_call
        };
        zone.first_return < latest_call_of_others
    }

    /// Updates the two latest calls with a call in a zone that began before the horizon.
    fn record_call(&mut self, first_return: RegisterMoment, called: RegisterMoment) {
        if first_return == self.latest_zone {
            self.latest_call = self.latest_call.max(called);
        } else if called > self.latest_call {
            self.second_latest_call = self.latest_call;
            self.latest_call = called;
            self.latest_zone = first_return;
        } else {
            self.second_latest_call = self.second_latest_call.max(called);
        }
    }

    /// How many zones began before a moment.
    fn began_before(&self, moment: RegisterMoment) -> usize {
        self.zones
            .partition_point(|zone| zone.first_return < moment)
    }
}
