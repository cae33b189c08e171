//! The formats in which a report is written.

pub mod github;
pub mod html;
pub mod json;
pub mod junit;
pub mod text;
