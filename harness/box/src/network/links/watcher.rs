//! Reports the traffic on links to a program in the box, in batches, because waking it is slow.

use std::rc::Rc;
use std::time::Duration;

use testimony_engine::trigger::Form;

use super::Departure;
use crate::clocks::{MICROSECOND, MILLISECOND, NEVER};
use crate::machine::descriptor::Descriptor;
use crate::network::{buffer, is_link};
use crate::terms::requests::{Route, Traffic};

/// How long bytes wait on a link while sends are reported, so that the watching program can cut the
/// link first.
const HOLD: u64 = MILLISECOND;
/// A send is reported after this part of [`HOLD`]. The watcher has the rest to cut the link.
const SEND_DELAY: u64 = 600 * MICROSECOND;
const CROSSING_DELAY: u64 = 100 * MILLISECOND;
/// Further reports are dropped while this many bytes are waiting to be sent.
const PENDING_BYTES_MAX: usize = 16 << 20;

#[derive(Default)]
pub(crate) struct Watcher {
    socket: Option<Rc<Descriptor>>,
    since: u64,
    pub(crate) reports_sends: bool,
    pending: Vec<u8>,
    /// When the pending reports are to be sent.
    due: Option<u64>,
}

impl Watcher {
    pub(crate) fn begin(&mut self, socket: Rc<Descriptor>, now: u64) {
        self.socket = Some(socket);
        self.since = now;
    }

    /// How long bytes wait on this route, so that the program that watches sends can cut the link
    /// first.
    pub(super) fn hold(&self, route: Route) -> u64 {
        HOLD * u64::from(self.reports_sends && is_link(route))
    }

    pub(super) fn sent(&mut self, route: Route, sent: &[u8], now: u64) {
        if self.reports_sends && is_link(route) && !sent.is_empty() {
            let bytes = sent.len();
            let form = Form::of(sent);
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
        let has_room = self.socket.is_some() && self.pending.len() < PENDING_BYTES_MAX;
        if has_room && serde_json::to_writer(&mut self.pending, traffic).is_ok() {
            self.pending.push(b'\n');
            self.due = Some(self.due.map_or(latest, |due| due.min(latest)));
        }
    }

    /// Sends the pending reports if they are due, and returns when to call this again.
    pub(crate) fn flush(&mut self, now: u64) -> u64 {
        if let (Some(socket), Some(_)) = (&self.socket, self.due.take_if(|due| *due <= now)) {
            let written = buffer::send(socket, &self.pending).unwrap_or(self.pending.len());
            self.pending.drain(..written);
            self.due = (!self.pending.is_empty()).then_some(now + SEND_DELAY);
        }
        self.due.unwrap_or(NEVER)
    }
}
