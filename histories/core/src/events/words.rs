//! Which functions the clients of a history called, and which model that suggests.

use crate::events::event::{Event, Process};
use crate::models::function::Function;
use crate::models::row::Guess;
use crate::models::table::Model;
use crate::models::word::Word;

/// A set of function names, with one bit for each [`Word`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Words(u64);

impl Words {
    /// The names of the functions that clients call in these events.
    pub fn of(events: &[Event]) -> Self {
        let mut words = Words::default();
        for event in events {
            if let Process::Client(_) = event.process {
                words.insert(Word::from_text(event.f.name().as_bytes()));
            }
        }
        words
    }

    /// The words of these functions.
    pub fn of_functions<'a>(functions: impl Iterator<Item = &'a Function>) -> Self {
        Words::named(functions.map(Function::name))
    }

    /// Notes that a client called this word.
    pub fn insert(&mut self, word: Word) {
        self.0 |= 1 << word as u32;
    }

    /// The first model of the table that these words suggest.
    pub fn suggested_model(self) -> Option<Model> {
        if self == Words::default() {
            return None;
        }
        let has_one = |names: &&[&str]| self.intersects(Words::named(names.iter().copied()));
        let fits = |model: &Model| match model.row().guess {
            Guess::Never => false,
            Guess::OnlyItsFunctions => self.is_subset(Words::named(model.words())),
            Guess::OneOfEach(lists) => lists.iter().all(has_one),
        };
        Model::all().iter().copied().find(fits)
    }

    fn intersects(self, other: Words) -> bool {
        self.0 & other.0 != 0
    }

    fn is_subset(self, other: Words) -> bool {
        self.0 & !other.0 == 0
    }

    fn named<'a>(names: impl Iterator<Item = &'a str>) -> Self {
        let mut words = Words::default();
        for name in names {
            words.insert(Word::from_text(name.as_bytes()));
        }
        words
    }
}
