//! The bundled objects, a folder each.

pub(crate) mod counter;
pub(crate) mod guesses;
pub(crate) mod log;
pub(crate) mod mutex;
pub(crate) mod queue;
pub(crate) mod register;
pub(crate) mod set;
#[cfg(test)]
pub(crate) mod tests;
