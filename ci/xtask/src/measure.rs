//! Chores that measure the product and print the figures or write them into the documentation.

pub(crate) mod bench_table;
pub(crate) mod build_cost;
pub(crate) mod campaigns;
pub(crate) mod costs;
pub(crate) mod hunts;
pub(crate) mod json_reference;
pub(crate) mod known_bugs;
pub(crate) mod races;
pub(crate) mod readme;
pub(crate) mod region;
pub(crate) mod shrinking;
pub(crate) mod speed;
