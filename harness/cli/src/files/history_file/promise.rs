//! The promise that a file is judged by: the typed one, or else its header's.

use anyhow::anyhow;
use testimony_checker::Witness;
use testimony_history::{Header, Model, Promise, Property};

use super::HistoryFile;
use crate::files::reading::Beginning;
use crate::shell::args::Reading;
use crate::shell::failure::Failure;

impl Reading {
    /// Whether the user named a property, so that a run's history is judged without its run.
    pub(crate) fn names_a_property(&self) -> bool {
        !self.level.is_empty() || self.model_program.is_some() || self.promised.is_some()
    }

    /// The promise, if it is weaker than linearizability.
    pub(crate) fn weaker_promise(
        &self,
        header: &Header,
        model: Model,
    ) -> Result<Option<Promise>, String> {
        let named = self
            .promised
            .map_or_else(|| header.promise(), |it| Ok(Some(it)))?;
        named.map_or(Ok(None), |it| it.fitting(model).map(Promise::if_weaker))
    }
}

impl HistoryFile {
    /// What it is judged by.
    pub(crate) fn property(&self) -> Property {
        Property::of(self.model(), &self.recording.header)
    }

    /// The promise, if it is weaker than linearizability.
    pub(crate) fn promise(&self) -> Option<Promise> {
        self.recording.header.promise().ok().flatten()
    }

    /// Whether a witness orders operations on objects. That of a weaker promise may be empty.
    pub(crate) fn has_order(&self, witness: &Witness) -> bool {
        self.database.is_none() && (self.promise().is_none() || !witness.partitions.is_empty())
    }

    /// Writes a typed promise into the header, and refuses one that cannot be judged.
    pub(super) fn settle_promise(&mut self, reading: &Reading) -> Result<(), Failure> {
        let refuse = |problem: &str| Failure::usage(anyhow!("{}: {problem}", self.name));
        let weaker = reading.weaker_promise(&self.recording.header, self.model());
        if weaker.map_err(|it| refuse(&it))?.is_some() && self.beginning == Beginning::Any {
            return Err(refuse(
                "a promise needs a known initial value: give it with --initial",
            ));
        }
        if let Some(typed) = reading.promised {
            self.recording.header.set_promise(typed);
        }
        Ok(())
    }
}
