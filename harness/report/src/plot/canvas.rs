//! The parts of every drawing: sheet, axes, lanes and labels.

pub(crate) mod axis;
pub(crate) mod elastic;
pub(crate) mod frame;
pub(crate) mod label;
pub(crate) mod lanes;
pub(crate) mod sheet;
