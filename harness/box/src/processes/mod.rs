//! The calls by which programs start, signal and await each other, and learn about the machine.

pub(crate) mod children;
pub(crate) mod duplicates;
pub(crate) mod exec;
pub(crate) mod inquiries;
pub(crate) mod kills;
pub(crate) mod random_device;
