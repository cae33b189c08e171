//! The staleness of an illegal history: what the objects' examinations share.

pub(crate) mod delta;
pub(crate) mod examination;
pub(crate) mod findings;
pub(crate) mod growing;
pub(crate) mod need;
pub(crate) mod staleness;
pub(crate) mod time;
