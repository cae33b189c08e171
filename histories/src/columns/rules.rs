//! Caches the vocabulary's rules for a model.

use testimony_core::compact::Action;
use testimony_core::{Model, Takes, Tells, Word, vocabulary};

/// The rules of a model, by word and by action.
pub(super) struct ModelRules {
    pub(super) needs_key: bool,
    pub(super) calls: [Option<(Action, Takes)>; Word::ALL.len()],
    /// Words with the same number mean the same function.
    pub(super) functions: [usize; Word::ALL.len()],
    /// The kind of answer of each action: without an argument at index 0, and with one at index 1.
    pub(super) tells: [[Tells; 2]; Action::ALL.len()],
    pub(super) silent: [[bool; 2]; Action::ALL.len()],
}

impl ModelRules {
    /// The rules of a model.
    pub(super) fn new(model: Model) -> Self {
        let function = |word: Word| model.function(&word.function());
        let call = |word: Word| {
            let f = function(word)?;
            let takes = model.takes(&f);
            Some((Action::of_call(&f)?, takes))
        };
        let number = |word: Word| {
            let f = function(word);
            let same = Word::ALL.iter().position(|&other| function(other) == f);
            same.unwrap_or_default()
        };
        let with_or_without = [false, true];
        ModelRules {
            needs_key: model.row().needs_key,
            calls: Word::ALL.map(call),
            functions: Word::ALL.map(number),
            tells: Action::ALL
                .map(|action| with_or_without.map(|with| model.tells(&action.function(), with))),
            silent: Action::ALL.map(|action| {
                with_or_without.map(|with| vocabulary::is_silent(&action.function(), with))
            }),
        }
    }
}
