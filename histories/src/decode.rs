//! From the bytes of a file to text, in parts that threads can parse side by side.

pub(crate) mod date;
pub(crate) mod encoding;
pub(crate) mod lines;
pub(crate) mod relay;
pub(crate) mod tokens;
pub(crate) mod window;
