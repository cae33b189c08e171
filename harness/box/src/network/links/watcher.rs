//! Tells a program in the box what happens on the links. Waking it is dear, so it gets batches.

use std::rc::Rc;
use std::time::Duration;

use testimony_engine::trigger::Form;

use super::Departure;
use crate::clocks::{MICROSECOND, MILLISECOND, NEVER};
use crate::machine::descriptor::Descriptor;
use crate::network::{buffer, is_link};
use crate::terms::requests::{Route, Traffic};

/// How long bytes wait on a link whose sends are announced.
const HOLD: u64 = MILLISECOND;
/// A send is told after so much of that time. The watcher has the rest to cut the link.
const SEND_DELAY: u64 = 600 * MICROSECOND;
const CROSSING_DELAY: u64 = 100 * MILLISECOND;
/// Nothing more is noted for a watcher that has left so much unread.
const UNTOLD_BYTES_MAX: usize = 16 << 20;

#[derive(Default)]
pub(crate) struct Watcher {
    socket: Option<Rc<Descriptor>>,
    since: u64,
    pub(crate) hears_sends: bool,
    untold: Vec<u8>,
    /// When that is to be told.
    due: Option<u64>,
}

impl Watcher {
    pub(crate) fn begin(&mut self, socket: Rc<Descriptor>, now: u64) {
        (self.socket, self.since) = (Some(socket), now);
    }

    pub(super) fn hold(&self, route: Route) -> u64 {
        HOLD * u64::from(self.hears_sends && is_link(route))
    }

    pub(super) fn sent(&mut self, route: Route, sent: &[u8], now: u64) {
        if self.hears_sends && is_link(route) && !sent.is_empty() {
            let (bytes, form) = (sent.len(), Form::of(sent));
            self.note(&Traffic::Sent { route, bytes, form }, now + SEND_DELAY);
        }
    }

    pub(super) fn crossed(&mut self, departure: &Departure, now: u64) {
        if !is_link(departure.route) {
            return;
        }
        let span = |until: u64| Duration::from_nanos(until.saturating_sub(self.since));
        let crossed = Traffic::Crossed {
            route: departure.route,
            sent: span(departure.at),
            arrived: span(now),
        };
        self.note(&crossed, now + CROSSING_DELAY);
    }

    fn note(&mut self, traffic: &Traffic, latest: u64) {
        let has_room = self.socket.is_some() && self.untold.len() < UNTOLD_BYTES_MAX;
        if has_room && serde_json::to_writer(&mut self.untold, traffic).is_ok() {
            self.untold.push(b'\n');
            self.due = Some(self.due.map_or(latest, |due| due.min(latest)));
        }
    }

    /// Tells what is due, and returns when to tell more.
    pub(crate) fn tell(&mut self, now: u64) -> u64 {
        if let (Some(socket), Some(_)) = (&self.socket, self.due.take_if(|due| *due <= now)) {
            let told = buffer::send(socket, &self.untold).unwrap_or(self.untold.len());
            self.untold.drain(..told);
            self.due = (!self.untold.is_empty()).then_some(now + SEND_DELAY);
        }
        self.due.unwrap_or(NEVER)
    }
}
