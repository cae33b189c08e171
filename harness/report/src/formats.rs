//! The formats in which a report is written.

pub(crate) mod github;
pub(crate) mod html;
pub(crate) mod json;
pub mod junit;
pub mod quotation;
pub(crate) mod text;
