//! The order that explains a linearizable history, on a terminal.

use testimony_core::Event;

use crate::findings::order::{Omission, Order};
use crate::formats::text::Layout;
use crate::formats::text::blocks::{Screen, lines};
use crate::scene::Scene;
use crate::words::phrase;

impl Layout {
    /// Renders the evidence for a pass: a valid order of the operations, as a table for each key.
    /// It is empty if there are no operations. `events` must include those of the order's
    /// [operations](Order::operations).
    pub fn order(self, order: &Order, events: &[Event]) -> String {
        let mut page = Screen::new(self);
        if order.operations().next().is_none() {
            return page.into_text();
        }

        page.gap();
        page.sentences(
            "One order that explains every answer. An operation that returned before another was \
             called comes first; overlapping operations may come in any order.",
        );
        for (key_history, omission) in order.scenes(events) {
            page.gap();
            print_key_heading(&mut page, &key_history.headline);
            print_table(&mut page, &key_history, &omission);
        }
        print_footnotes(&mut page, &order.others());
        page.into_text()
    }
}

/// Prints the name of a key in bold, unless it is empty.
fn print_key_heading(page: &mut Screen, key: &str) {
    if !key.is_empty() {
        let heading = phrase::printable(&format!("on key {key}"));
        page.line(&format!("  {}", page.paint.strong(&heading)));
    }
}

/// Prints the operations on one key, with a notice in place of those that are left out.
fn print_table(page: &mut Screen, key_history: &Scene, omission: &Omission) {
    let mut rows = lines(key_history);
    let header = rows.remove(0);
    if let Some(notice) = omission.in_words() {
        rows.insert(omission.after, format!("   {notice}"));
    }

    page.line(&format!("  {}", page.paint.faint(&header)));
    for row in rows {
        page.line(&format!("  {row}"));
    }
}

/// Prints the notes, if there are any, after an empty line.
fn print_footnotes(page: &mut Screen, notes: &[String]) {
    if !notes.is_empty() {
        page.gap();
    }
    for note in notes {
        page.sentences(note);
    }
}
