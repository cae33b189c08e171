//! How text is laid out for the terminal that shows it.

/// Narrower than this nothing can be read, however it is wrapped.
const COLUMNS_MIN: usize = 40;
/// The lines of a brief violation, with those that its command prints around it.
const LINES_MAX: usize = 35;

/// Colour, width and length of what is shown.
#[derive(Clone, Copy, Debug)]
pub struct Layout {
    pub(super) colour: bool,
    pub(super) columns: usize,
    is_brief: bool,
}

impl Layout {
    /// The layout for a file, or a terminal whose width is not known.
    pub fn new(colour: bool) -> Self {
        Layout {
            colour,
            columns: usize::MAX,
            is_brief: false,
        }
    }

    /// Whether a report has only what its outcome needs, and a violation at most 35 lines.
    #[must_use]
    pub fn brief(self, is_brief: bool) -> Self {
        Layout { is_brief, ..self }
    }

    /// Whether details are left out.
    pub fn is_brief(self) -> bool {
        self.is_brief
    }

    /// The lines that a violation may take beside `other_lines`; `None` if there is no limit.
    pub fn room_beside(self, other_lines: usize) -> Option<usize> {
        self.is_brief.then(|| LINES_MAX.saturating_sub(other_lines))
    }

    /// Sets the width of the terminal. Tables, paths and commands are never broken.
    #[must_use]
    pub fn columns(self, columns: usize) -> Self {
        Layout {
            columns: columns.max(COLUMNS_MIN),
            ..self
        }
    }
}
