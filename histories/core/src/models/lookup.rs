//! Looks a model up in the table.

use std::fmt;
use std::sync::LazyLock;

use crate::models::function::Function;
use crate::models::row::{Contents, ModelRow, Shape, Takes, Tells};
use crate::models::table::{MODELS, Model, NAMES, ROWS};

/// The table by model and function: pairing asks it for every event, and must not search a row.
static SIGNATURES: [[Option<(Takes, Tells)>; Function::VARIANTS]; ROWS.len()] = {
    let mut signatures = [[None; Function::VARIANTS]; ROWS.len()];
    let mut model = 0;
    while model < ROWS.len() {
        let mut functions = ROWS[model].functions;
        while let [(f, takes, tells), rest @ ..] = functions {
            signatures[model][f.variant()] = Some((*takes, *tells));
            functions = rest;
        }
        model += 1;
    }
    signatures
};

impl Model {
    /// The eight basic data types, which head the table. The tests can generate histories of each.
    pub const BASIC: [Model; 8] = *MODELS.first_chunk().expect("the table has these rows");

    /// Every model, in the order of the documentation.
    pub const fn all() -> &'static [Model] {
        MODELS
    }

    /// The word in a header and on the command line.
    pub fn name(self) -> &'static str {
        NAMES[self as usize]
    }

    /// The model of that name, if there is one.
    pub fn from_name(word: &str) -> Option<Self> {
        MODELS.iter().copied().find(|model| model.name() == word)
    }

    /// All names as a choice, for help and error messages: `register, cas-register, ... or log`.
    pub fn choices() -> &'static str {
        static CHOICES: LazyLock<String> = LazyLock::new(|| {
            let (last, others) = NAMES.split_last().expect("the table has rows");
            format!("{} or {last}", others.join(", "))
        });
        &CHOICES
    }

    /// Whether an operation may use many keys, so that no key can be judged alone.
    pub fn spans_keys(self) -> bool {
        self == Model::Txn
    }

    /// Whether histories of this model can be judged only by a user's model program.
    pub fn needs_program(self) -> bool {
        self == Model::Own
    }

    /// The kind of contents that an object of this model holds.
    pub fn contents(self) -> Contents {
        self.row().contents
    }

    /// The model's row in the table of models.
    pub fn row(self) -> &'static ModelRow {
        &ROWS[self as usize]
    }

    /// The names of the model's functions, without synonyms.
    pub(crate) fn words(self) -> impl Iterator<Item = &'static str> {
        let names = self.row().functions.iter().map(|(f, ..)| f.name());
        names.chain(self.row().drains.then_some("drain"))
    }

    /// The function that an event's word names in this model, synonyms resolved.
    #[inline]
    pub fn function(self, f: &Function) -> Option<Function> {
        let f = match f {
            f if self == Model::Own => return Some(f.clone()),
            Function::Other(word) if !f.is_drain() => {
                let mut synonyms = self.row().synonyms.iter();
                let (_, meant) = synonyms.find(|(synonym, _)| **synonym == **word)?;
                meant
            }
            f => f,
        };
        self.signature(f).map(|_| f.clone())
    }

    /// The argument of a function.
    #[inline]
    pub fn takes(self, f: &Function) -> Takes {
        self.signature(f).map_or(Takes::Nothing, |(takes, _)| takes)
    }

    /// The answer of a function that was called with an argument, or without.
    #[inline]
    pub fn tells(self, f: &Function, with_argument: bool) -> Tells {
        match self.signature(f) {
            Some((Takes::Optional(Shape::Offset), _)) if with_argument => Tells::Element,
            Some((_, tells)) => tells,
            None => Tells::Nothing,
        }
    }

    #[inline]
    fn signature(self, f: &Function) -> Option<(Takes, Tells)> {
        SIGNATURES[self as usize][f.variant()].or_else(|| {
            let drains = self.row().drains && f.is_drain();
            drains.then_some((Takes::Nothing, Tells::Value(Shape::List)))
        })
    }
}

impl fmt::Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::models::word::Word;

    #[test]
    fn the_scanner_knows_every_word_of_the_table() {
        for model in Model::all() {
            let synonyms = model.row().synonyms.iter().map(|(word, _)| *word);
            for word in model.words().chain(synonyms) {
                assert_ne!(Word::from_text(word.as_bytes()), Word::Other, "{word}");
            }
        }
    }

    #[test]
    fn every_row_has_a_name_of_its_own_and_each_function_once() {
        for &model in Model::all() {
            assert_eq!(Model::from_name(model.name()), Some(model));
            assert!(Model::choices().contains(model.name()));
            for (f, takes, tells) in model.row().functions {
                assert_eq!(model.signature(f), Some((*takes, *tells)), "{model} {f}");
            }
        }
    }

    /// Columns keep no note of the field that an answer stood in: they go by its function.
    #[test]
    fn only_reads_dequeues_ids_and_transactions_answer_with_a_value() {
        for (f, _, tells) in ROWS.iter().flat_map(|row| row.functions) {
            let is_value = matches!(tells, Tells::Value(_));
            assert_eq!(
                is_value,
                matches!(
                    f,
                    Function::Read | Function::Dequeue | Function::Generate | Function::Txn
                ),
                "{f}"
            );
        }
    }
}
