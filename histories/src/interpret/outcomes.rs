//! Determines an operation's outcome from its record, refined by errors, marks and answers.

pub(super) mod actual;
pub(super) mod swaps;

use std::sync::Arc;

use testimony_core::answers::{indeterminate_member, looks_like_failure};
use testimony_core::{Counted, Event, Function, Kind, Occurrences, Value, excerpt};

use super::rules::synonyms::{is_read, looks_up, removes, returns_value_or_null, writes};
use super::rules::wrappers::Shapes;
use crate::account::ledger::{Ledger, Why};
use crate::account::{Concern, Doubt};
use crate::reading::definition::{Entry, UNFAMILIAR};
use crate::reading::outcomes::{
    Meaning, NAMES_THE_VALUE, denies_data, is_no_error, is_surely_absent, is_zero,
    looks_like_refusal, may_be_answer, of_lock, word_of,
};

/// The outcome that a record suggests, where its format does not state one. Its completion then has
/// no kind yet.
pub(crate) type SuggestedOutcome = Option<(Meaning, Why)>;

/// If acquires have more distinct unfamiliar answers than this, the answers are taken for tokens.
const LOCK_WORDS_MAX: usize = 4;

/// The limit on distinct words in each [`FirstWords`].
const WORDS_MAX: usize = 16;

#[derive(Default)]
pub(super) struct Outcomes {
    /// Whether the format is ours, in which only what the user says changes an outcome.
    pub(super) is_native_format: bool,
    /// The first line of a read that succeeded without an answer.
    pub(super) first_unanswered_read: Option<u32>,
    /// The operations without an explicit success.
    pub(super) without_success: Occurrences,
    /// Whether objects start with a value, so that a missing key need not read as null.
    pub(super) starts_filled: bool,
    /// Whether operations may be steps of transactions, where a delete has no answer.
    pub(super) may_be_in_transaction: bool,
    /// Whether the operation that is being concluded is a write with a condition.
    pub(super) is_conditional: bool,
    /// Whether additions are those of a set, which may find their element there.
    pub(super) is_set: bool,
    /// Whether the user has said what a failed compare-and-set means.
    pub(super) knows_failed_cas: bool,
    /// The first read that was left out for an unfamiliar outcome word, which may really be its
    /// answer.
    pub(super) first_possible_read_answer: Option<WordAt>,
    lock_words: FirstWords,
    /// The words that were read as "no such key", and may be about something else.
    absent_words: FirstWords,
    /// The errors with which a compare-and-set reported a missing key.
    cas_words: FirstWords,
    /// The timeout errors on events of the type `ok`, each spelt as `ok ERROR`.
    timeouts_of_oks: FirstWords,
    /// The errors on such events that may be refusals, spelt alike.
    refusals_of_oks: FirstWords,
    /// The unfamiliar errors of reads.
    read_errors: FirstWords,
    /// The unfamiliar errors of dequeues that may mean "empty".
    dequeue_errors: FirstWords,
}

/// An outcome word, and the first line that has it.
#[derive(Clone)]
pub(super) struct WordAt {
    pub(super) word: Arc<str>,
    pub(super) line: u32,
}

/// The first few distinct words of one kind.
#[derive(Default)]
struct FirstWords {
    words: Vec<WordAt>,
}

impl FirstWords {
    fn note(&mut self, word: &Arc<str>, line: u32) {
        if self.words.len() < WORDS_MAX && self.words.iter().all(|seen| seen.word != *word) {
            self.words.push(WordAt {
                word: Arc::clone(word),
                line,
            });
        }
    }
}

/// The answer of a completion, without the key if it has the form `[key answer]`.
pub(super) fn answer(end: &Event) -> Option<&Value> {
    match end.result.as_ref().or(end.value.as_ref())? {
        Value::List(pair) if pair.len() == 2 && end.key.is_none() => Some(&pair[1]),
        value => Some(value),
    }
}

/// Whether a completion has a real answer, and not a default such as null or 0.
pub(super) fn is_answered(end: &Event) -> bool {
    answer(end).is_some_and(|answer| !is_zero(answer))
}

/// Whether the status of a completion, or else its type, tells of success.
pub(super) fn has_succeeded(end: &Event, suggested: &SuggestedOutcome) -> bool {
    match suggested {
        Some((meaning, _)) => *meaning == Meaning::Completed,
        None => end.kind == Kind::Ok,
    }
}

/// Makes a completion a success with this answer. If the call's value is `[key value]`, the
/// completion's becomes `[key answer]`.
fn succeed_with(call: &Event, end: &mut Event, answer: Value) {
    end.kind = Kind::Ok;
    end.result = None;
    end.value = Some(match &call.value {
        Some(Value::List(pair)) if pair.len() == 2 && pair[0] != Value::Null => {
            Value::list([pair[0].clone(), answer])
        }
        _ => answer,
    });
}

/// Whether a function has the answer `false` for "no such key", or for a refusal.
fn is_answered_with_false(f: &Function, meaning: Meaning) -> bool {
    match f {
        Function::Contains => meaning == Meaning::Absent,
        Function::Add | Function::Renew => meaning == Meaning::Refused,
        f => removes(f),
    }
}

/// Whether a completion has no answer, although its function needs one.
fn lacks_answer(end: &Event) -> bool {
    end.value.is_none() && end.result.is_none() && (is_read(&end.f) || end.f == Function::Dequeue)
}

/// Treats an `ok` event without its answer like any other such success, if the user has said what
/// that means. Otherwise the event stays as it is, and pairing refuses it.
fn outcome_of_missing_answer(end: &Event, ledger: &Ledger) -> SuggestedOutcome {
    if !lacks_answer(end) {
        return None;
    }
    ledger.user_reading.missing_answer_is_null()?;
    Some((Meaning::Completed, Why::Stated))
}

/// Notes the error of a `:fail` or an `:info` whose type alone has decided the outcome.
fn note_error(end: &Event, line: u32, ledger: &mut Ledger) {
    let meaning = match end.kind {
        Kind::Fail => Meaning::Failed,
        Kind::Info => Meaning::Unknown,
        _ => return,
    };
    if let Some(error) = &end.error {
        ledger.note_familiar_word(&word_of(error), meaning, line);
    }
}

impl Outcomes {
    /// Decides whether a logged operation succeeded, failed or has an unknown outcome, and stores
    /// that in `end.kind`.
    ///
    /// `status` comes from a field such as `status=404`, and `flag` from one like `timeout=true`.
    pub(super) fn decide_outcome(
        &mut self,
        call: &Event,
        end: &mut Event,
        line: u32,
        status: SuggestedOutcome,
        flag: Option<(Arc<str>, Meaning)>,
        ledger: &mut Ledger,
    ) {
        let has_status = status.is_some();

        // Look at flags first, because a record may say both `status=ok` and `timeout=true`.
        let outcome = self
            .outcome_from_flag(call, end, &status, flag, ledger)
            .or_else(|| self.outcome_from_response(call, end, line, status, ledger));
        let Some((meaning, reason)) = outcome else {
            // Nothing overrides the kind that the event already has.
            note_error(end, line, ledger);
            return;
        };

        if let Err(no_success) = self.try_mark_ok(call, end, line, meaning, reason, ledger) {
            self.mark_failed_or_unknown(end, line, no_success, ledger);
            // Drop a value beside a bad status, since it is no real answer.
            if has_status {
                end.value = None;
            }
        }
    }

    /// The outcome that a flag such as `timeout=true` or `{"indeterminate":true}` implies.
    #[inline]
    fn outcome_from_flag(
        &self,
        call: &Event,
        end: &Event,
        status: &SuggestedOutcome,
        flag: Option<(Arc<str>, Meaning)>,
        ledger: &Ledger,
    ) -> SuggestedOutcome {
        // A flag for "no such key" counts only on a read that has found nothing.
        let (word, meaning) = flag
            .filter(|(_, meaning)| *meaning != Meaning::Absent || is_empty_read(end, status))
            .or_else(|| self.indeterminate_mark(call, end, ledger))?;
        Some((meaning, Why::Word(word)))
    }

    /// The outcome that a lock's answer implies, or else the status, or else the error.
    #[inline]
    fn outcome_from_response(
        &mut self,
        call: &Event,
        end: &Event,
        line: u32,
        status: SuggestedOutcome,
        ledger: &mut Ledger,
    ) -> SuggestedOutcome {
        let outcome = if has_succeeded(end, &status) {
            self.outcome_from_lock_answer(call, end, line, ledger)
                .or(status)
                .or_else(|| self.outcome_from_error_beside_ok(end, line, ledger))
                .or_else(|| outcome_of_missing_answer(end, ledger))
        } else {
            status.or_else(|| self.outcome_from_error(end, line, ledger))
        };

        // Remember the word, so that its meaning can be doubted when the file has ended.
        if let Some((meaning, Why::Word(word))) = &outcome {
            ledger.note_familiar_word(word, *meaning, line);
            if *meaning == Meaning::Absent && !is_surely_absent(word, &end.f) {
                self.absent_words.note(word, line);
            }
        }
        outcome
    }

    /// Marks a completion `ok` if its outcome is a valid answer, as "no such key" is for a read.
    #[inline]
    fn try_mark_ok(
        &mut self,
        call: &Event,
        end: &mut Event,
        line: u32,
        meaning: Meaning,
        why: Why,
        ledger: &Ledger,
    ) -> Result<(), NoSuccess> {
        match meaning {
            Meaning::Completed => self.try_accept_success(call, end, line, ledger),
            Meaning::Absent => self.try_accept_missing_key(call, end, line, why),
            Meaning::Refused => self.try_accept_refusal(call, end, why),
            Meaning::Unknown => Err(NoSuccess::Unknown(why)),
            Meaning::Failed => Err(NoSuccess::Failed(why)),
        }
    }

    /// Marks a reported success `ok`, unless it needs an answer and that is unknown.
    #[inline]
    fn try_accept_success(
        &mut self,
        call: &Event,
        end: &mut Event,
        line: u32,
        ledger: &Ledger,
    ) -> Result<(), NoSuccess> {
        if !lacks_answer(end) {
            end.kind = Kind::Ok;
        } else if self.missing_answer_is_null(line, ledger) {
            succeed_with(call, end, Value::Null);
        } else {
            return Err(NoSuccess::Unknown(Why::NoAnswer));
        }
        Ok(())
    }

    /// Turns "no such key" into a success with the answer null or false, if the function has one.
    fn try_accept_missing_key(
        &mut self,
        call: &Event,
        end: &mut Event,
        line: u32,
        why: Why,
    ) -> Result<(), NoSuccess> {
        if returns_value_or_null(&end.f) {
            succeed_with(call, end, Value::Null);
            Ok(())
        } else if end.f == Function::Cas && !self.starts_filled {
            // The comparison found null. Whether that is a mismatch depends on what it expected.
            end.actual = Some(Value::Null);
            if let Why::Word(word) = &why {
                self.cas_words.note(word, line);
            }
            Err(NoSuccess::Failed(Why::Stated))
        } else if removes(&end.f) && self.may_be_in_transaction {
            // In a transaction, a delete has no answer that could say this.
            Err(NoSuccess::Unknown(why))
        } else if is_answered_with_false(&end.f, Meaning::Absent) {
            succeed_with_false_result(end);
            Ok(())
        } else {
            Err(NoSuccess::Failed(why))
        }
    }

    /// Turns a refusal such as "lock is held" into a success with the answer false, if the function
    /// has that answer.
    fn try_accept_refusal(&self, call: &Event, end: &mut Event, why: Why) -> Result<(), NoSuccess> {
        if end.f == Function::Acquire {
            succeed_with(call, end, Value::Bool(false));
            Ok(())
        } else if end.f == Function::Cas {
            end.kind = Kind::Ok;
            end.swapped = Some(false);
            Ok(())
        } else if is_answered_with_false(&end.f, Meaning::Refused) {
            succeed_with_false_result(end);
            Ok(())
        } else if self.is_conditional {
            // A later rule turns this refused write into a compare-and-set that did not match.
            end.result = Some(Value::Bool(false));
            Err(NoSuccess::Failed(Why::Stated))
        } else {
            Err(NoSuccess::Failed(why))
        }
    }

    /// Marks a completion as `fail` (it had no effect) or `info` (its effect is unknown).
    fn mark_failed_or_unknown(
        &mut self,
        end: &mut Event,
        line: u32,
        outcome: NoSuccess,
        ledger: &mut Ledger,
    ) {
        let (kind, category, why) = match outcome {
            NoSuccess::Failed(why) => (Kind::Fail, Counted::Failed, why),
            // A read without its answer says nothing, so treat it as if it had not happened.
            NoSuccess::Unknown(why) if is_read(&end.f) => (Kind::Fail, Counted::Unanswered, why),
            NoSuccess::Unknown(why) => (Kind::Info, Counted::Unknown, why),
        };
        if let Why::Unfamiliar(word) = &why {
            self.note_unfamiliar_word(word, end, line, ledger);
        }
        end.kind = kind;

        // Count an outcome that was only inferred, so that the user can be warned of it.
        if why != Why::Stated {
            ledger.count(category, why, line);
            self.without_success.note(line);
        }
    }

    /// Remembers an outcome word that was not understood, so that the user can be asked about it
    /// when the file has ended.
    fn note_unfamiliar_word(
        &mut self,
        word: &Arc<str>,
        end: &Event,
        line: u32,
        ledger: &mut Ledger,
    ) {
        let is_update = !is_read(&end.f);
        if is_update || is_answered(end) {
            if end.f == Function::Dequeue && may_be_answer(word) && !word.is_empty() {
                self.dequeue_errors.note(word, line);
            }
            ledger.note_use(word, is_update, self.can_be_refused(&end.f), line);
        } else if returns_value_or_null(&end.f) {
            // The word that was taken for the outcome of this read may be its answer.
            if self.first_possible_read_answer.is_none()
                && !word.is_empty()
                && end.error.is_none()
                && may_be_answer(word)
                && !looks_like_failure(word)
            {
                let word = Arc::clone(word);
                self.first_possible_read_answer = Some(WordAt { word, line });
            }
            self.read_errors.note(word, line);
        }
    }

    /// Whether the operation that is being concluded takes effect only under a condition.
    fn has_condition(&self, f: &Function) -> bool {
        matches!(f, Function::Cas | Function::Acquire) || (self.is_conditional && writes(f))
    }

    /// Whether "no" is an answer to the operation that is being concluded.
    fn can_be_refused(&self, f: &Function) -> bool {
        match f {
            Function::Add => self.is_set,
            f => {
                self.has_condition(f)
                    || (is_answered_with_false(f, Meaning::Refused) && !self.may_be_in_transaction)
            }
        }
    }

    /// The mark of an answer or an error that is a record such as `{"indeterminate":true}`.
    #[inline]
    fn indeterminate_mark(
        &self,
        call: &Event,
        end: &Event,
        ledger: &Ledger,
    ) -> Option<(Arc<str>, Meaning)> {
        let told = [answer(end), end.error.as_ref()].into_iter().flatten();
        let mut records = told.filter(|record| {
            matches!(record, Value::Map(_))
                && !self.is_native_format
                && Some(*record) != answer(call)
        });
        let name = records.find_map(indeterminate_member)?;
        let mark: Arc<str> = format!("{}=true", name.trim_start_matches(':')).into();
        let meaning = ledger.user_meaning(&mark).unwrap_or(Meaning::Unknown);
        Some((mark, meaning))
    }

    /// Whether a read that succeeded without an answer found nothing.
    fn missing_answer_is_null(&mut self, line: u32, ledger: &Ledger) -> bool {
        let told = ledger.user_reading.missing_answer_is_null();
        if told.is_none() {
            self.first_unanswered_read.get_or_insert(line);
        }
        told == Some(true)
    }

    /// The outcome that the error of a `:fail` or an `:info` implies. "No such key" and "empty" are
    /// answers.
    fn outcome_from_error(
        &mut self,
        end: &Event,
        line: u32,
        ledger: &mut Ledger,
    ) -> SuggestedOutcome {
        let in_value = end
            .value
            .as_ref()
            .filter(|value| returns_value_or_null(&end.f) && matches!(value, Value::Str(_)));
        let error = end.error.as_ref().or(in_value)?;
        let word = word_of(error);
        if let Some(meaning) = ledger.user_meaning(&word) {
            let fits = meaning != Meaning::Absent || looks_up(&end.f);
            return fits.then_some((meaning, Why::Word(word)));
        }
        let is_step = self.may_be_in_transaction && removes(&end.f);
        if self.is_native_format || end.kind != Kind::Fail || is_step || is_no_error(error) {
            return None;
        }

        match Meaning::of_familiar(&word) {
            Some(Meaning::Absent) if looks_up(&end.f) => {
                Some((ledger.meaning(&word)?, Why::Word(word)))
            }
            Some(_) => None,
            None => self.outcome_from_unfamiliar_error(word, &end.f, line, ledger),
        }
    }

    /// Notes the unfamiliar error of a `:fail` for a doubt. The operation had no effect, but its
    /// error may be an answer.
    fn outcome_from_unfamiliar_error(
        &mut self,
        word: Arc<str>,
        f: &Function,
        line: u32,
        ledger: &mut Ledger,
    ) -> SuggestedOutcome {
        if returns_value_or_null(f) {
            self.read_errors.note(&word, line);
        }
        if *f == Function::Cas && (self.knows_failed_cas || NAMES_THE_VALUE.contains(&&*word)) {
            return None;
        }

        // All updates of a set can be refused, so it shows nothing that only they have a word.
        let may_refuse =
            self.has_condition(f) || (self.can_be_refused(f) && looks_like_refusal(&word));
        match ledger.user_meaning(UNFAMILIAR) {
            Some(Meaning::Refused) if may_refuse => {
                return Some((Meaning::Refused, Why::Word(word)));
            }
            Some(_) => {}
            None => ledger.note_failure(&word, may_refuse, line),
        }
        None
    }

    /// The outcome that the user gave for an `ok` event with a timeout or a refusal. Without one,
    /// notes the event for a doubt, since a client that catches an error may forget to change the
    /// event's type.
    fn outcome_from_error_beside_ok(
        &mut self,
        end: &Event,
        line: u32,
        ledger: &Ledger,
    ) -> SuggestedOutcome {
        if self.is_native_format {
            return None;
        }
        let word = word_of(end.error.as_ref().filter(|error| !is_no_error(error))?);
        let may_refuse = self.has_condition(&end.f)
            && end.swapped.is_none()
            && !matches!(answer(end), Some(Value::Bool(_)))
            && (looks_like_refusal(&word) || looks_like_failure(&word));
        if !may_refuse && Meaning::of_familiar(&word) != Some(Meaning::Unknown) {
            return None;
        }
        let mark: Arc<str> = format!("ok {word}").into();
        let told = ledger.user_meaning(&mark);
        if told.is_none() && may_refuse {
            self.refusals_of_oks.note(&mark, line);
        } else if told.is_none() {
            self.timeouts_of_oks.note(&mark, line);
        }
        Some((told?, Why::Word(mark)))
    }

    /// The outcome that the textual answer to a successful lock call implies.
    fn outcome_from_lock_answer(
        &mut self,
        call: &Event,
        end: &Event,
        line: u32,
        ledger: &mut Ledger,
    ) -> SuggestedOutcome {
        if end.f != Function::Acquire
            || self.is_native_format
            || (end.value == call.value && end.result.is_none())
        {
            return None;
        }
        let word = word_of(answer(end).filter(|value| matches!(value, Value::Str(_)))?);
        let Some(meaning) = ledger.user_meaning(&word).or_else(|| of_lock(&word)) else {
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

    /// The first line of each read error whose wording does not show if it means "no such key".
    pub(super) fn unclear_errors(&self) -> Vec<u32> {
        let errors = self.read_errors.words.iter();
        let unclear = errors.filter(|seen| !denies_data(&seen.word) && may_be_answer(&seen.word));
        unclear.map(|seen| seen.line).collect()
    }

    /// Reports the error messages that may or may not mean "no such key", since a wrong guess could
    /// change the verdict.
    ///
    /// `unwritten_key_lines` are the lines on which a read of a never-written key got an error.
    pub(super) fn doubt_absence(
        &self,
        unwritten_key_lines: &[u32],
        shapes: &Shapes,
        ledger: &mut Ledger,
    ) {
        self.doubt_errors_taken_for_absence(shapes, ledger);
        self.doubt_dequeue_errors(ledger);
        self.doubt_read_errors(unwritten_key_lines, ledger);
    }

    /// Doubts a violation, which may rest on an error that was wrongly read as "no such key".
    fn doubt_errors_taken_for_absence(&self, shapes: &Shapes, ledger: &mut Ledger) {
        let may_be_plain_failure = |error: &WordAt| {
            error.absence_doubt(Concern::Violation, Meaning::Absent, Meaning::Failed)
        };
        for error in &self.absent_words.words {
            ledger.doubt(may_be_plain_failure(error));
        }

        // If reads show a missing key as a value such as 0, a compare-and-set that reported "no
        // such key" may have found that value.
        if shapes.may_have_stand_in() {
            for error in &self.cas_words.words {
                ledger.doubt(may_be_plain_failure(error));
            }
        }
    }

    /// Doubts a pass if the error of a dequeue may mean "empty", as `ok` false does in Go.
    fn doubt_dequeue_errors(&self, ledger: &mut Ledger) {
        for error in &self.dequeue_errors.words {
            ledger.doubt(error.absence_doubt(Concern::Pass, Meaning::Unknown, Meaning::Absent));
        }
    }

    /// Doubts a pass, which may rest on leaving out a read whose error does mean "no such key".
    fn doubt_read_errors(&self, unwritten_key_lines: &[u32], ledger: &mut Ledger) {
        for error in &self.read_errors.words {
            let may_be_absent =
                denies_data(&error.word) || unwritten_key_lines.contains(&error.line);
            if !error.word.is_empty() && may_be_absent {
                ledger.doubt(error.absence_doubt(Concern::Pass, Meaning::Failed, Meaning::Absent));
            }
        }
    }

    /// Reports an ambiguity for each `ok` event with an error, and each unfamiliar answer to
    /// an acquire. They may not be real successes.
    pub(super) fn doubt_successes(&self, ledger: &mut Ledger) {
        for seen in &self.refusals_of_oks.words {
            ledger.doubt(doubt_of_ok(seen, Concern::Pass, Meaning::Refused));
            ledger.doubt(doubt_of_ok(seen, Concern::Violation, Meaning::Refused));
        }
        for seen in self
            .timeouts_of_oks
            .words
            .iter()
            .chain(&self.refusals_of_oks.words)
        {
            ledger.doubt(doubt_of_ok(seen, Concern::Violation, Meaning::Unknown));
        }

        if self.lock_words.words.len() > LOCK_WORDS_MAX {
            return;
        }
        let is_word = |seen: &&WordAt| !seen.word.contains(|next: char| next.is_ascii_digit());
        for WordAt { word, line } in self.lock_words.words.iter().filter(is_word) {
            let question = format!("the lock's answer {word:?} is not understood");
            let entry = |meaning| Entry::Outcome(Arc::clone(word), meaning);
            let doubt = Doubt::new(Concern::Violation, *line, question, entry(Meaning::Refused));
            ledger.doubt(doubt.confirmed_by(entry(Meaning::Completed)));
        }
    }
}

/// The outcome of an operation that is not `ok`, with the reason.
enum NoSuccess {
    /// The operation had no effect.
    Failed(Why),
    /// The operation may or may not have had an effect.
    Unknown(Why),
}

/// Whether a completion is that of a successful read without a real answer.
fn is_empty_read(end: &Event, status: &SuggestedOutcome) -> bool {
    has_succeeded(end, status) && returns_value_or_null(&end.f) && !is_answered(end)
}

/// Makes a completion a success with the result `false`.
fn succeed_with_false_result(end: &mut Event) {
    end.kind = Kind::Ok;
    end.value = None;
    end.result = Some(Value::Bool(false));
}

impl WordAt {
    /// The doubt whether this word means "no such key".
    fn absence_doubt(&self, concern: Concern, as_read: Meaning, otherwise: Meaning) -> Doubt {
        let question = format!(
            "{:?} may or may not mean \"no such key\" or \"empty\"",
            excerpt(&self.word)
        );
        let otherwise = Entry::Outcome(Arc::clone(&self.word), otherwise);
        let as_read = Entry::Outcome(Arc::clone(&self.word), as_read);
        Doubt::new(concern, self.line, question, otherwise).confirmed_by(as_read)
    }
}

fn doubt_of_ok(mark: &WordAt, concern: Concern, meaning: Meaning) -> Doubt {
    let question = "the event is of the type ok, and yet has an error".to_owned();
    let otherwise = Entry::Outcome(Arc::clone(&mark.word), meaning);
    Doubt::new(concern, mark.line, question, otherwise)
        .confirmed_by(Entry::Outcome(Arc::clone(&mark.word), Meaning::Completed))
}
