//! Determines an operation's outcome from its record, refined by errors, marks and answers.

use std::sync::Arc;

use super::rules::synonyms::{finds, is_read, looks_up, removes, writes};
use super::rules::wrappers::Shapes;
use crate::account::ledger::{Ledger, Why};
use crate::account::{Concern, Doubt};
use crate::events::event::{Event, Kind};
use crate::events::place::excerpt;
use crate::events::recording::Counted;
use crate::models::function::Function;
use crate::reading::definition::Entry;
use crate::reading::outcomes::{
    Meaning, denies_data, indeterminate_member, is_surely_absent, is_zero, looks_like_failure,
    may_be_answer, of_lock, word_of,
};
use crate::value::Value;

/// The outcome that a record suggests, where its format does not state one. Its completion then has
/// no kind yet.
pub(crate) type Said = Option<(Meaning, Why)>;

/// So many unfamiliar answers of a lock are doubted. More are tokens.
const LOCK_WORDS_MAX: usize = 4;

/// So many different words of one kind are remembered.
const WORDS_MAX: usize = 16;

#[derive(Default)]
pub(super) struct Outcomes {
    /// Whether the format is ours, in which only what a person says changes an outcome.
    pub(super) are_ours: bool,
    /// The first line of a read that succeeded without an answer.
    pub(super) unanswered: Option<u32>,
    /// The first operation without an explicit success, and how many there are.
    pub(super) open: Option<(u32, u64)>,
    /// Whether objects start with a value, so that a missing key need not read as null.
    pub(super) starts_filled: bool,
    /// Whether operations may be steps of transactions, where a delete has no answer.
    pub(super) may_be_steps: bool,
    /// Whether the operation that is being concluded is a write with a condition.
    pub(super) is_conditional: bool,
    /// The first read that was left out for an outcome that may as well be its answer.
    pub(super) misread: Option<(Arc<str>, u32)>,
    lock_words: FirstWords,
    /// The words that were read as "no such key", and may be about something else.
    absent_words: FirstWords,
    /// The words with which comparisons found no key.
    cas_words: FirstWords,
    /// The time-outs of events whose type is `ok`, each behind that word.
    troubled_oks: FirstWords,
    /// The unfamiliar errors of reads.
    read_errors: FirstWords,
    /// Those of dequeues, unless they tell of trouble.
    dequeue_errors: FirstWords,
}

/// The first few different words, each with its first line.
#[derive(Default)]
struct FirstWords(Vec<(Arc<str>, u32)>);

impl FirstWords {
    fn note(&mut self, word: &Arc<str>, line: u32) {
        if self.0.len() < WORDS_MAX && self.0.iter().all(|it| it.0 != *word) {
            self.0.push((Arc::clone(word), line));
        }
    }
}

/// The answer of a completion, behind its key if it has one.
pub(super) fn answer(end: &Event) -> Option<&Value> {
    match end.result.as_ref().or(end.value.as_ref())? {
        Value::List(pair) if pair.len() == 2 && end.key.is_none() => Some(&pair[1]),
        value => Some(value),
    }
}

/// Whether a completion has an answer that no program would write in place of none.
pub(super) fn is_answered(end: &Event) -> bool {
    answer(end).is_some_and(|answer| !is_zero(answer))
}

/// Gives a completion another answer, behind the key of its call if that has one in its value.
fn answer_with(call: &Event, end: &mut Event, answer: Value) {
    (end.kind, end.result) = (Kind::Ok, None);
    end.value = Some(match &call.value {
        Some(Value::List(pair)) if pair.len() == 2 && pair[0] != Value::Null => {
            Value::list([pair[0].clone(), answer])
        }
        _ => answer,
    });
}

/// Whether a function has the answer `false` for "no such key", or for a refusal.
fn answers_no(f: &Function, meaning: Meaning) -> bool {
    match f {
        Function::Contains => meaning == Meaning::Absent,
        Function::Add | Function::Renew => meaning == Meaning::Refused,
        f => removes(f),
    }
}

impl Outcomes {
    /// Gives a completion its kind. `mark` is what another field of its record says.
    pub(super) fn conclude(
        &mut self,
        (call, end, line): (&Event, &mut Event, u32),
        said: Said,
        mark: Option<(Arc<str>, Meaning)>,
        ledger: &mut Ledger,
    ) {
        let is_record = said.is_some();
        let has_succeeded = said.as_ref().map_or(end.kind == Kind::Ok, |(meaning, _)| {
            *meaning == Meaning::Completed
        });
        let mark = mark.filter(|(_, meaning)| match meaning {
            Meaning::Absent => has_succeeded && finds(&end.f) && !is_answered(end),
            _ => true,
        });
        let mark = mark.or_else(|| self.of_indeterminate(call, end, ledger));
        let is_marked = mark.is_some();
        let added = match mark {
            Some((mark, meaning)) => Some((meaning, Why::Word(mark))),
            None if has_succeeded => match self.of_lock(call, end, line, ledger) {
                None if !is_record => self.of_error_beside_ok(end, line, ledger),
                said => said,
            },
            None if !is_record => self.of_error(end, line, ledger),
            None => None,
        };
        let Some((meaning, why)) = added.or(said) else {
            return;
        };
        if let (Meaning::Absent, Why::Word(word)) = (meaning, &why)
            && !is_marked
            && !is_surely_absent(word, &end.f)
        {
            self.absent_words.note(word, line);
        }
        let Some(incomplete) = self.complete((call, end, line), (meaning, why), ledger) else {
            return;
        };
        self.leave_incomplete(end, line, incomplete, ledger);
        if is_record {
            end.value = None;
        }
    }

    /// Completes an operation if its outcome is an answer, or else says how it counts and why.
    #[inline]
    fn complete(
        &mut self,
        (call, end, line): (&Event, &mut Event, u32),
        (meaning, why): (Meaning, Why),
        ledger: &Ledger,
    ) -> Option<(Counted, Why)> {
        let lacks_answer = (is_read(&end.f) || end.f == Function::Dequeue) && end.value.is_none();
        match meaning {
            Meaning::Completed if lacks_answer && end.result.is_none() => {
                match self.of_missing_answer(line, ledger) {
                    true => answer_with(call, end, Value::Null),
                    false => return Some((Counted::Unknown, Why::NoAnswer)),
                }
            }
            Meaning::Completed => end.kind = Kind::Ok,
            Meaning::Absent if finds(&end.f) => answer_with(call, end, Value::Null),
            // It found null. Whether that is a mismatch depends on what it expected.
            Meaning::Absent if end.f == Function::Cas && !self.starts_filled => {
                end.actual = Some(Value::Null);
                if let Why::Word(word) = &why {
                    self.cas_words.note(word, line);
                }
                return Some((Counted::Failed, Why::Stated));
            }
            Meaning::Refused if end.f == Function::Acquire => {
                answer_with(call, end, Value::Bool(false));
            }
            Meaning::Refused if end.f == Function::Cas => {
                (end.kind, end.swapped) = (Kind::Ok, Some(false));
            }
            Meaning::Absent if removes(&end.f) && self.may_be_steps => {
                return Some((Counted::Unknown, why));
            }
            Meaning::Absent | Meaning::Refused if answers_no(&end.f, meaning) => {
                (end.kind, end.value, end.result) = (Kind::Ok, None, Some(Value::Bool(false)));
            }
            // Once its condition is known, it is a comparison that did not match.
            Meaning::Refused if self.is_conditional => {
                end.result = Some(Value::Bool(false));
                return Some((Counted::Failed, Why::Stated));
            }
            Meaning::Unknown => return Some((Counted::Unknown, why)),
            Meaning::Failed | Meaning::Absent | Meaning::Refused => {
                return Some((Counted::Failed, why));
            }
        }
        None
    }

    fn leave_incomplete(
        &mut self,
        end: &mut Event,
        line: u32,
        (counted, why): (Counted, Why),
        ledger: &mut Ledger,
    ) {
        let reads = is_read(&end.f);
        match &why {
            Why::Unfamiliar(word) if !reads || is_answered(end) => {
                let can_be_refused = matches!(end.f, Function::Cas | Function::Acquire)
                    || (self.is_conditional && writes(&end.f))
                    || (answers_no(&end.f, Meaning::Refused) && !self.may_be_steps);
                if end.f == Function::Dequeue && may_be_answer(word) && !word.is_empty() {
                    self.dequeue_errors.note(word, line);
                }
                ledger.note_use(word, (!reads).then_some(&end.f), can_be_refused, line);
            }
            Why::Unfamiliar(word) if finds(&end.f) => {
                if self.misread.is_none()
                    && !word.is_empty()
                    && end.error.is_none()
                    && may_be_answer(word)
                    && !looks_like_failure(word)
                {
                    self.misread = Some((Arc::clone(word), line));
                }
                self.read_errors.note(word, line);
            }
            _ => {}
        }
        // Without its answer a read says nothing.
        end.kind = match reads || counted == Counted::Failed {
            true => Kind::Fail,
            false => Kind::Info,
        };
        if why != Why::Stated {
            let is_left_out = reads && counted != Counted::Failed;
            let counted = if is_left_out {
                Counted::Unanswered
            } else {
                counted
            };
            ledger.count(counted, why, line);
            self.open.get_or_insert((line, 0)).1 += 1;
        }
    }

    /// The mark of an answer or an error that is a record such as `{"indeterminate":true}`.
    #[inline]
    fn of_indeterminate(
        &self,
        call: &Event,
        end: &Event,
        ledger: &Ledger,
    ) -> Option<(Arc<str>, Meaning)> {
        let told = [answer(end), end.error.as_ref()].into_iter().flatten();
        let mut records = told.filter(|it| {
            matches!(it, Value::Map(_)) && !self.are_ours && Some(*it) != answer(call)
        });
        let name = records.find_map(indeterminate_member)?;
        let mark: Arc<str> = format!("{}=true", name.trim_start_matches(':')).into();
        let meaning = ledger.told_meaning(&mark).unwrap_or(Meaning::Unknown);
        Some((mark, meaning))
    }

    /// Whether a read that succeeded without an answer found nothing.
    fn of_missing_answer(&mut self, line: u32, ledger: &Ledger) -> bool {
        let told = ledger.told.find(|entry| match entry {
            Entry::MissingAnswerIsNull(is_null) => Some(*is_null),
            _ => None,
        });
        if told.is_none() {
            self.unanswered.get_or_insert(line);
        }
        told == Some(true)
    }

    /// The outcome that the error of a `:fail` or an `:info` implies. "No such key" and "empty" are
    /// answers.
    fn of_error(&mut self, end: &Event, line: u32, ledger: &mut Ledger) -> Said {
        let in_value = end
            .value
            .as_ref()
            .filter(|it| finds(&end.f) && matches!(it, Value::Str(_)));
        let error = end.error.as_ref().or(in_value)?;
        let word = word_of(error);
        if let Some(meaning) = ledger.told_meaning(&word) {
            let fits = meaning != Meaning::Absent || looks_up(&end.f);
            return fits.then_some((meaning, Why::Word(word)));
        }
        let is_step = self.may_be_steps && removes(&end.f);
        if self.are_ours || end.kind != Kind::Fail || !looks_up(&end.f) || is_step {
            return None;
        }
        match Meaning::of_familiar(&word) {
            Some(Meaning::Absent) => return Some((ledger.meaning(&word)?, Why::Word(word))),
            None if finds(&end.f) => self.read_errors.note(&word, line),
            _ => {}
        }
        None
    }

    /// A client that catches a time-out may forget to change the type of its event.
    fn of_error_beside_ok(&mut self, end: &Event, line: u32, ledger: &Ledger) -> Said {
        let word = word_of(end.error.as_ref().filter(|_| !self.are_ours)?);
        (Meaning::of_familiar(&word) == Some(Meaning::Unknown)).then_some(())?;
        let mark: Arc<str> = format!("ok {word}").into();
        let told = ledger.told_meaning(&mark);
        if told.is_none() {
            self.troubled_oks.note(&mark, line);
        }
        Some((told?, Why::Word(mark)))
    }

    /// The outcome that the textual answer to a successful lock call implies.
    fn of_lock(&mut self, call: &Event, end: &Event, line: u32, ledger: &mut Ledger) -> Said {
        if end.f != Function::Acquire
            || self.are_ours
            || (end.value == call.value && end.result.is_none())
        {
            return None;
        }
        let word = word_of(answer(end).filter(|it| matches!(it, Value::Str(_)))?);
        let Some(meaning) = ledger.told_meaning(&word).or_else(|| of_lock(&word)) else {
            self.lock_words.note(&word, line);
            return None;
        };
        (meaning != Meaning::Completed).then(|| {
            if meaning == Meaning::Refused {
                ledger.infer(Entry::Outcome(Arc::clone(&word), meaning));
            }
            (meaning, Why::Word(word))
        })
    }

    /// The first lines of those errors of reads that only their use can show to mean "no such key".
    pub(super) fn unclear_errors(&self) -> Vec<u32> {
        let errors = self.read_errors.0.iter();
        let unclear = errors.filter(|it| !denies_data(&it.0) && may_be_answer(&it.0));
        unclear.map(|it| it.1).collect()
    }

    /// Doubts the words that may mean "no such key", or may not. On the lines `of_unwritten`, a
    /// read with an unclear error asked for a key that nothing had written. If reads have a
    /// stand-in for null, such as 0, a comparison that found no key may have found that.
    pub(super) fn doubt_absence(&self, of_unwritten: &[u32], shapes: &Shapes, ledger: &mut Ledger) {
        let mut doubt = |(word, line): &(Arc<str>, u32), concern, [otherwise, as_read]: [_; 2]| {
            let question = format!(
                "{:?} may or may not mean \"no such key\" or \"empty\"",
                excerpt(word)
            );
            let entry = |meaning| Entry::Outcome(Arc::clone(word), meaning);
            let doubt = Doubt::new(concern, *line, question, entry(otherwise));
            ledger.doubt(doubt.confirmed_by(entry(as_read)));
        };
        let of_comparisons = self
            .cas_words
            .0
            .iter()
            .filter(|_| shapes.may_have_stand_in());
        for word in self.absent_words.0.iter().chain(of_comparisons) {
            doubt(word, Concern::Violation, [Meaning::Failed, Meaning::Absent]);
        }
        // Go says "empty" with `ok` false. A file that has null for that needs no other way.
        if !shapes.reads_null() {
            for word in &self.dequeue_errors.0 {
                doubt(word, Concern::Pass, [Meaning::Absent, Meaning::Unknown]);
            }
        }
        for word in self.read_errors.0.iter().filter(|it| !it.0.is_empty()) {
            if denies_data(&word.0) || of_unwritten.contains(&word.1) {
                doubt(word, Concern::Pass, [Meaning::Absent, Meaning::Failed]);
            }
        }
    }

    /// Doubts the successes that come with a time-out, or with an unfamiliar word of a lock.
    pub(super) fn doubt_successes(&self, ledger: &mut Ledger) {
        for (mark, line) in &self.troubled_oks.0 {
            let question = "the event is of the type ok, and yet has an error".to_owned();
            let entry = |meaning| Entry::Outcome(Arc::clone(mark), meaning);
            let doubt = Doubt::new(Concern::Violation, *line, question, entry(Meaning::Unknown));
            ledger.doubt(doubt.confirmed_by(entry(Meaning::Completed)));
        }
        let are_few = self.lock_words.0.len() <= LOCK_WORDS_MAX;
        let is_word = |it: &&(Arc<str>, u32)| !it.0.contains(|next: char| next.is_ascii_digit());
        for (word, line) in self.lock_words.0.iter().filter(|it| are_few && is_word(it)) {
            let question = format!("the lock's answer {word:?} is not understood");
            let entry = |meaning| Entry::Outcome(Arc::clone(word), meaning);
            let doubt = Doubt::new(Concern::Violation, *line, question, entry(Meaning::Refused));
            ledger.doubt(doubt.confirmed_by(entry(Meaning::Completed)));
        }
    }
}
