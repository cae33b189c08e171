//! Chooses the consistency promise by which a file is judged: from the command line, or else from
//! its header.

use anyhow::anyhow;
use testimony_checker::Witness;
use testimony_history::compact::Action;
use testimony_history::{Header, Model, ModelFrom, Promise, Property};

use super::HistoryFile;
use crate::files::reading::options::Reading;
use crate::files::reading::{Beginning, promising_model};
use crate::shell::failure::Failure;

impl Reading {
    /// Whether the user named a property, so that a run's history is judged without its run.
    pub(crate) fn names_a_property(&self) -> bool {
        !self.level.is_empty() || self.model_program.is_some() || self.promised.is_some()
    }

    /// The consistency promise from `--promise`, or else the one that the name in `--model`
    /// implies.
    pub(crate) fn typed_promise(&self) -> Result<Option<Promise>, String> {
        let of_model = self.model.as_deref().and_then(promising_model);
        self.promised
            .map(Ok)
            .or(of_model.map(|(_, promise)| promise))
            .transpose()
    }

    /// The promise, if it is weaker than linearizability.
    pub(crate) fn weaker_promise(
        &self,
        header: &Header,
        model: Model,
    ) -> Result<Option<Promise>, String> {
        let named = self
            .typed_promise()?
            .map_or_else(|| header.promise(), |promise| Ok(Some(promise)))?;
        let Some(promise) = named.or(Promise::only_for(model)) else {
            return Ok(None);
        };
        let hint = if model == Model::Kv && promise.fitting(Model::CasRegister).is_ok() {
            "; if each key is a register, pass --model cas-register"
        } else {
            ""
        };
        let promise = promise.fitting(model).map_err(|why| why + hint)?;
        Ok(promise.if_weaker())
    }
}

impl HistoryFile {
    /// The property by which the history is judged.
    pub(crate) fn property(&self) -> Property {
        Property::of(self.model(), &self.recording.header)
    }

    /// The promise, if it is weaker than linearizability.
    pub(crate) fn promise(&self) -> Option<Promise> {
        self.recording.header.promise().ok().flatten()
    }

    /// Whether the witness holds an order of operations on objects. It does not for transactions,
    /// and may be empty under a promise weaker than linearizability.
    pub(crate) fn has_order(&self, witness: &Witness) -> bool {
        self.database.is_none() && (self.promise().is_none() || !witness.partitions.is_empty())
    }

    /// Chooses the consistency guarantee (promise) by which the history is judged, and writes it
    /// into the header. The user's options take precedence over the file. Fails if that promise
    /// cannot be checked on this history.
    pub(super) fn choose_promise(
        &mut self,
        reading: &Reading,
        model_from: ModelFrom,
    ) -> Result<(), Failure> {
        // A set is inferred only from calls of `broadcast`, which promises only eventual
        // consistency.
        let is_broadcast = self.history.model() == Model::Set && model_from == ModelFrom::Functions;
        if is_broadcast && self.recording.header.get("promise").is_none() {
            self.recording.header.set_promise(Promise::Eventual(None));
        }

        let weaker_promise = self
            .validated_weaker_promise(reading)
            .map_err(|problem| Failure::usage(anyhow!("{}: {problem}", self.name)))?;
        if let Some(promise) = weaker_promise.or(reading.promised) {
            self.recording.header.set_promise(promise);
        }
        Ok(())
    }

    /// The promise, if it is weaker than linearizability. Fails if it does not suit this history.
    fn validated_weaker_promise(&self, reading: &Reading) -> Result<Option<Promise>, String> {
        let promise = reading.weaker_promise(&self.recording.header, self.model())?;
        if promise.is_some() && self.beginning == Beginning::Any {
            return Err("a promise needs a known initial value: give it with --initial".to_owned());
        }
        let is_lease = matches!(promise, Some(Promise::Lease(_)));
        if !is_lease && self.history.calls(Action::Renew) {
            let why =
                "only a lease can be renewed: give its duration, as in --promise \"lease 10s\"";
            return Err(why.to_owned());
        }
        Ok(promise)
    }
}
