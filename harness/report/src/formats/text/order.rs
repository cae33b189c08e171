//! The order that explains a linearizable history, on a terminal.

use testimony_core::Event;

use crate::findings::order::Order;
use crate::formats::text::Layout;
use crate::formats::text::blocks::{Screen, lines};
use crate::words::phrase;

impl Layout {
    /// The order as text to follow a verdict; empty if it has no operations. `events` must include
    /// those of the order's [operations](Order::operations).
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

        for (scene, omission) in order.scenes(events) {
            page.gap();
            if !scene.headline.is_empty() {
                let key = phrase::printable(&format!("on key {}", scene.headline));
                page.line(&format!("  {}", page.paint.strong(&key)));
            }

            // The first line has the heads of the columns.
            let mut lines = lines(&scene);
            if let Some(notice) = omission.in_words() {
                lines.insert(1 + omission.after, format!("   {notice}"));
            }
            let heads = page.paint.faint(&lines[0]);
            page.line(&format!("  {heads}"));
            for line in &lines[1..] {
                page.line(&format!("  {line}"));
            }
        }

        let others = order.others();
        if !others.is_empty() {
            page.gap();
        }
        for sentence in &others {
            page.sentences(sentence);
        }
        page.into_text()
    }
}
