//! Events to JSON lines, keys in one canonical order.

use std::io;
use std::sync::Arc;

use crate::events::event::{Event, Process};
use crate::events::order::Raise;
use crate::events::recording::{Header, Order, Recording};
use crate::value::Value;
use crate::value::json::{list, number, string, value};

/// How many bytes are written at a time.
const CHUNK: usize = 1 << 16;

/// Writes JSON lines event by event, for a history that is too long to be held.
pub struct EventWriter<'a> {
    out: &'a mut dyn io::Write,
    lines: Vec<u8>,
}

impl<'a> EventWriter<'a> {
    /// Begins a history with this header.
    pub fn new(header: &Header, out: &'a mut dyn io::Write) -> Self {
        let mut lines = Vec::new();
        write_header(&mut lines, header);
        EventWriter { out, lines }
    }

    /// Adds an event as it is, with its index and its time.
    ///
    /// # Errors
    /// Those of `out`.
    pub fn write(&mut self, event: &Event) -> io::Result<()> {
        write_event(&mut self.lines, event);
        if self.lines.len() > CHUNK {
            self.out.write_all(&self.lines)?;
            self.lines.clear();
        }
        Ok(())
    }

    /// Writes the last lines, which are lost without this call.
    ///
    /// # Errors
    /// Those of `out`.
    pub fn finish(self) -> io::Result<()> {
        self.out.write_all(&self.lines)
    }
}

/// Writes a whole recording.
pub fn write(recording: &Recording, out: &mut dyn io::Write) -> io::Result<()> {
    let mut writer = EventWriter::new(&recording.header, out);
    let mut raise = Raise::default();
    for event in &recording.events {
        match recording.order {
            Order::Time => writer.write(event)?,
            Order::Lines => writer.write(&raise.event(event))?,
        }
    }
    writer.finish()
}

/// Appends the header's line.
pub fn write_header(out: &mut Vec<u8>, header: &Header) {
    header_object(out, header);
    out.push(b'\n');
}

fn header_object(out: &mut Vec<u8>, header: &Header) {
    out.extend_from_slice(b"{\"testimony\":1");
    if let Some(model) = header.model {
        string_field(out, "model", model.name());
    }
    value_field(out, "initial", header.initial.as_ref());
    for (key, text) in [("started", &header.started), ("run", &header.run)] {
        if let Some(text) = text {
            string_field(out, key, text);
        }
    }
    if let Some(seed) = header.seed {
        number_field(out, "seed", seed);
    }
    if !header.nodes.is_empty() {
        key_of(out, "nodes");
        list(out, &header.nodes, |out, node| string(out, node));
    }
    extra_fields(out, &header.extra);
    out.push(b'}');
}

/// Appends an event's line.
pub(crate) fn write_event(out: &mut Vec<u8>, event: &Event) {
    out.extend_from_slice(b"{\"index\":");
    number(out, event.index);
    if let Some(time) = event.time {
        number_field(out, "time", time);
    }
    match &event.process {
        Process::Client(client) => number_field(out, "process", *client),
        Process::Named(name) => string_field(out, "process", name),
    }
    string_field(out, "type", event.kind.name());
    string_field(out, "f", event.f.name());
    value_field(out, "key", event.key.as_ref());
    value_field(out, "value", event.value.as_ref());
    if let Some(swapped) = event.swapped {
        key_of(out, "swapped");
        out.extend_from_slice(if swapped { b"true" } else { b"false" });
    }
    value_field(out, "actual", event.actual.as_ref());
    value_field(out, "result", event.result.as_ref());
    if let Some(node) = &event.node {
        string_field(out, "node", node);
    }
    value_field(out, "error", event.error.as_ref());
    extra_fields(out, event.extra.as_deref().unwrap_or_default());
    out.extend_from_slice(b"}\n");
}

fn key_of(out: &mut Vec<u8>, key: &str) {
    out.push(b',');
    string(out, key);
    out.push(b':');
}

fn string_field(out: &mut Vec<u8>, key: &str, text: &str) {
    key_of(out, key);
    string(out, text);
}

fn number_field(out: &mut Vec<u8>, key: &str, given: u64) {
    key_of(out, key);
    number(out, given);
}

fn value_field(out: &mut Vec<u8>, key: &str, given: Option<&Value>) {
    if let Some(given) = given {
        key_of(out, key);
        value(out, given);
    }
}

fn extra_fields(out: &mut Vec<u8>, extra: &[(Arc<str>, Value)]) {
    for (key, given) in extra {
        value_field(out, key, Some(given));
    }
}
