//! The wording that all reports share: phrases, advice, plain tables.

pub(crate) mod advice;
pub(crate) mod links;
mod micros;
pub(crate) mod phrase;
pub(crate) mod table;
