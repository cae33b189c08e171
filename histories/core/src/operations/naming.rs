//! Names events in messages by line or by index, for histories without times.

use crate::operations::history::Origin;

/// Names events by their lines, which an editor finds; by their indices where lines do not tell
/// them apart, as in a list of JSON that is all one line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Naming {
    by_line: bool,
}

impl Naming {
    /// The naming for a text about these events.
    pub fn of(events: impl IntoIterator<Item = Origin>) -> Self {
        let mut events: Vec<(u32, u64)> = events
            .into_iter()
            .map(|event| (event.line, event.index))
            .collect();
        events.sort_unstable();
        events.dedup();
        let are_apart = events.is_sorted_by(|(line, _), (next_line, _)| line < next_line);
        Naming {
            by_line: are_apart && events.first().is_some_and(|(line, _)| *line > 0),
        }
    }

    /// `line 7`, or `event 5`.
    pub fn name(self, event: &Origin) -> String {
        if self.by_line {
            format!("line {}", event.line)
        } else {
            format!("event {}", event.index)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_named_where_they_tell_events_apart() {
        let first_of = |lines: [u32; 2]| {
            let event = |index, line| Origin {
                index,
                line,
                time: None,
            };
            let events = [event(0, lines[0]), event(1, lines[1])];
            Naming::of(events).name(&events[0])
        };
        assert_eq!(
            [[2, 3], [1, 1], [0, 0]].map(first_of),
            ["line 2", "event 0", "event 0"]
        );
    }
}
