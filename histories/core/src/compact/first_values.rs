//! Transactions on keys that held something before the history began.

use super::ValueId;
use super::transactions::{NONE, Step, Transactions};
use crate::events::place::index32;
use crate::models::micro::Verb;
use crate::value::Value;

impl Transactions {
    /// Each key with the initial value that its reads suggest. See
    /// [`Transactions::assume_first_values`].
    pub(crate) fn suggested_first_values(&self) -> Vec<(Value, Value)> {
        let seeds = self.seeds();
        let seeded = (0..seeds.len()).filter(|&key| seeds[key] != NONE);
        let first_values = seeded.map(|key| {
            let read = Step::new(Verb::Read, index32(key), seeds[key]);
            (self.name(key), self.micro(read).value)
        });
        first_values.collect()
    }

    /// Makes each read of a suggested first value a read of the initial state.
    pub(crate) fn start_as_suggested(&mut self) {
        let seeds = self.seeds();
        let mut initial = vec![NONE; self.versions.len()];
        for (key, &seed) in self.keys.iter().zip(&seeds) {
            let mut version = seed;
            if let Some(start) = initial.get_mut(seed as usize) {
                *start = key.initial;
            }
            while let Some(element) = self.versions.get_mut(version as usize) {
                version = std::mem::replace(&mut element.previous, NONE);
            }
        }
        let links = self
            .versions
            .iter_mut()
            .map(|version| &mut version.previous);
        for version in links.chain(self.steps.iter_mut().map(|step| &mut step.version)) {
            if let Some(&start) = initial
                .get(*version as usize)
                .filter(|start| **start != NONE)
            {
                *version = start;
            }
        }
    }

    /// Infers each key's initial version: a value or list prefix that reads saw and no transaction
    /// wrote. A key without one gets [`NONE`].
    fn seeds(&self) -> Vec<u32> {
        let mut seeds: Vec<Option<u32>> = vec![None; self.keys.len()];
        // For each list element, caches the end of the list's prefix that no transaction wrote.
        let mut heads = vec![NONE; self.versions.len()];
        for key in &self.keys {
            heads[key.initial as usize] = key.initial;
        }
        for read in self
            .steps
            .iter()
            .filter(|step| step.reads() && !step.is_left_out())
        {
            let key = self.keys[read.key()];
            let seed = &mut seeds[read.key()];
            let is_stated = self.versions[key.initial as usize].value != ValueId::NULL;
            if is_stated || read.version as usize >= heads.len() {
                *seed = Some(NONE);
            } else if key.is_list {
                let head = self.head(read.version, &mut heads);
                let agrees = head != key.initial && seed.is_none_or(|earlier| earlier == head);
                *seed = Some(if agrees { head } else { NONE });
            } else if read.version == key.initial {
                *seed = Some(NONE);
            } else if self.writer(read.version) == NONE {
                seed.get_or_insert(read.version);
            }
        }
        seeds.into_iter().map(|seed| seed.unwrap_or(NONE)).collect()
    }

    /// In the list that ends with `last`, finds the end of the prefix that no transaction wrote.
    fn head(&self, last: u32, heads: &mut [u32]) -> u32 {
        let mut version = last;
        let mut fresh = Vec::new();
        while heads[version as usize] == NONE {
            fresh.push(version);
            version = self.previous(version);
        }
        for element in fresh.into_iter().rev() {
            let grows = heads[version as usize] == version && self.writer(element) == NONE;
            heads[element as usize] = if grows {
                element
            } else {
                heads[version as usize]
            };
            version = element;
        }
        heads[last as usize]
    }
}
