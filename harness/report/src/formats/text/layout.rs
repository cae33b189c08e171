//! How text is laid out for the terminal that shows it.

/// Narrower than this nothing can be read, however it is wrapped.
const COLUMNS_MIN: usize = 40;

/// Colour and width of what is shown.
#[derive(Clone, Copy, Debug)]
pub struct Layout {
    pub(super) colour: bool,
    pub(super) columns: usize,
}

impl Layout {
    /// For a file, or a terminal whose width is not known.
    pub fn new(colour: bool) -> Self {
        Layout {
            colour,
            columns: usize::MAX,
        }
    }

    /// For a terminal of so many columns. Tables, paths and commands are never broken.
    #[must_use]
    pub fn columns(self, columns: usize) -> Self {
        Layout {
            columns: columns.max(COLUMNS_MIN),
            ..self
        }
    }
}
