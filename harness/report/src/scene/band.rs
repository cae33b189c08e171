//! A fault as a span of time.

/// A stretch of time shaded behind a plot.
#[derive(Clone, Debug)]
pub(crate) struct Band {
    /// When it began, in nanoseconds.
    pub(crate) from: u64,
    /// When it ended.
    pub(crate) to: u64,
    /// What a person reads on it.
    pub(crate) label: String,
    /// Whether it was seen to take effect.
    pub(crate) verified: bool,
    /// What a person reads when pointing at it.
    pub(crate) title: String,
}
