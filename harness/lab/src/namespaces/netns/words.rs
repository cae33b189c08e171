//! The names and arguments with which this program starts itself in new namespaces.

/// The hidden subcommand that must call [`cross`](super::cross) with what follows it.
pub(super) const ENTER_SUBCOMMAND: &str = "__enter";
/// The hidden subcommand that must call [`be_first`](super::be_first) with what follows it.
pub(super) const FIRST_SUBCOMMAND: &str = "__first";
/// The first argument of this program when it runs inside the namespaces.
pub(super) const INSIDE_FLAG: &str = "--inside";
/// The hidden subcommand that must call [`try_out`](super::try_out) inside, and write what it
/// returns to its standard output as JSON.
pub const TRY_SUBCOMMAND: &str = "__try";
