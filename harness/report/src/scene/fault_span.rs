//! A fault as a span of time.

/// A stretch of time shaded behind a plot.
#[derive(Clone, Debug)]
pub(crate) struct FaultSpan {
    /// When the fault began, in nanoseconds.
    pub(crate) from: u64,
    /// When the fault ended.
    pub(crate) to: u64,
    /// The text on the band.
    pub(crate) label: String,
    /// Whether the fault was seen to take effect.
    pub(crate) verified: bool,
    /// The tooltip.
    pub(crate) title: String,
}
