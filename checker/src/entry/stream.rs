//! Starts a stream for a bundled model.

use testimony_core::{Model as Kind, Value};

use crate::objects::for_object;
use crate::objects::object::Object;
use crate::online::{Stream, StreamLimits};
use crate::spec::decode::Decode;

impl Stream {
    /// A stream for one of the bundled models. Each key is an object of its own, and starts as
    /// `initial`.
    ///
    /// # Errors
    /// Says why no object starts as `initial`.
    pub fn new(model: Kind, initial: Option<&Value>, limits: StreamLimits) -> Result<Self, String> {
        if model.spans_keys() {
            return Err("transactions::Follower follows transactions".to_owned());
        }
        if model.needs_program() {
            return Err("a model of your own cannot be followed; check the whole file".to_owned());
        }
        let keys = for_object!(model, B => B::starting_as(initial)?.watcher(limits));
        Ok(Stream::of(keys))
    }
}
