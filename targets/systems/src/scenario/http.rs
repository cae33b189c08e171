//! Calls a system over HTTP, as its scenario describes.
//!
//! The outcome of a request, by the response that it got:
//!
//! | what the client met | certainty | then |
//! |---|---|---|
//! | an answer listed under `ok`, `no_match`, `absent` | it is the answer | ends |
//! | an answer listed under `failed` | certainly not applied | ends |
//! | an answer listed under `elsewhere` | certainly not applied | next node |
//! | an answer listed under `redirect` | certainly not applied | where `Location` says, at most 5 times in a row |
//! | no connection (refused, or not made in time) | certainly not applied: nothing was sent | next node |
//! | any other answer, also an `ok` without the value that it should have | unknown | ends |
//! | reset or closed after sending, no answer in time, a body of more than 16 MiB | unknown | ends |
//!
//! No request is repeated that may have been applied: the system is not known to tell a repetition
//! from a second request. An operation that changes nothing and got no answer has *failed*,
//! whatever happened: it may be dropped from a history.

pub(super) mod answer;
pub(super) mod client;
pub(super) mod connection;
pub(super) mod encoding;
pub(super) mod fault;
pub(super) mod leader_guess;
pub(super) mod replica;
pub(super) mod request;
pub(super) mod status;
