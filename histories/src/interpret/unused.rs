//! Handles the fields left over once a file's parts are known: infers the clauses of updates, and
//! raises doubts about fields that stay unread.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_core::{Function, Model, Place, ReadError, ReadProblem, Warning};

use super::extras::Extras;
use super::interpreted::cannot_obey;
use super::interpreter::{Interpreter, RecordShape};
use super::outcomes::WordAt;
use super::rules::clauses::Clauses;
use super::rules::roles::Role;
use super::rules::synonyms::{GET_AND_SET, PUT_IF_ABSENT, returns_value_or_null, writes};
use super::unpacking::Events;
use super::updates::inference::ClauseInference;
use crate::account::unread::{self, FileFacts, Profile};
use crate::account::{Account, Concern, Doubt, FINAL_MARKS};
use crate::reading::definition::{Clause, Entry};
use crate::reading::fields::{Part, Unit};
use crate::reading::outcomes::Meaning;

impl Interpreter<'_> {
    /// Infers which extra fields modify updates, as an expected value or a time to live does, and
    /// adds the rules that apply them. All other rules must be known already.
    pub(super) fn infer_clauses(
        &mut self,
        events: &mut Events,
        model: Option<Model>,
    ) -> Result<(), ReadError> {
        let clauses = self.find_clauses(events, model)?;

        // A plain register has no compare-and-set, so such writes need a richer model.
        if model == Some(Model::Register) && self.has_writes_acting_as_cas(&clauses) {
            self.upgrade_to_cas_register()?;
        }

        // Most files have no clauses, so spare their operations the rule.
        events.rules.clauses = self.needs_clause_rule(&clauses).then_some(clauses);
        self.infer_expiry(events)
    }

    /// Runs the inference of clauses over the whole file.
    fn find_clauses(
        &mut self,
        events: &Events,
        model: Option<Model>,
    ) -> Result<Clauses, ReadError> {
        let model_has_cas = matches!(
            model,
            Some(Model::Register | Model::CasRegister | Model::Kv)
        );
        let inference = ClauseInference {
            updates: &self.updates,
            rules: &events.rules,
            packed: &events.packed,
            ledger: &mut self.ledger,
            clock_error: self.options.clock_error_nanos(),
            starts_filled: self.outcomes.starts_filled,
            has_answers: self.statistics.has_answers,
            presence: FxHashMap::default(),
            clauses: Clauses {
                model_has_cas,
                model,
                ..Clauses::default()
            },
        };
        inference.infer(&self.extras)
    }

    /// Whether the file calls `put-if-absent` or `get-and-set`.
    fn has_special_puts(&self) -> bool {
        self.extras.has(PUT_IF_ABSENT) || self.extras.has(GET_AND_SET)
    }

    /// Whether any write has a condition, or tells the value that it replaced.
    fn has_writes_acting_as_cas(&self, clauses: &Clauses) -> bool {
        self.has_special_puts()
            || clauses
                .fields
                .iter()
                .any(|(clause, _)| !matches!(clause, Clause::Answer | Clause::Expiry))
    }

    /// Changes the model to a register with compare-and-set. Fails if the user chose the model.
    fn upgrade_to_cas_register(&mut self) -> Result<(), ReadError> {
        if self.options.model.is_some() {
            return Err(cannot_obey(
                "these writes have a condition or tell the value that they replaced, and a \
                 register has no such writes; give --model cas-register",
            ));
        }
        self.header.model = Some(Model::CasRegister);
        Ok(())
    }

    /// Whether applying these clauses may change any operation.
    fn needs_clause_rule(&self, clauses: &Clauses) -> bool {
        !clauses.fields.is_empty()
            || !clauses.other_conditions.is_empty()
            || self.has_special_puts()
            || clauses.unanswered_cas_is_refused
            || clauses.drops_offsets
            || self.updates.has_swap_flags
    }

    /// Finds the operations that may have seen an expired key, if the user has named fields for the
    /// time to live.
    fn infer_expiry(&self, events: &mut Events) -> Result<(), ReadError> {
        if let Some(fields @ [_, ..]) = self.ledger.user_reading.clause(Clause::Expiry) {
            // The unit of the file's times is known unless there is a doubt about it.
            let has_unit = !self
                .ledger
                .account
                .doubts
                .iter()
                .any(|doubt| doubt.as_read == Some(Entry::Unit(Unit::Nanoseconds)));
            events
                .rules
                .infer_expiry(fields, has_unit, &events.packed)?;
        }
        Ok(())
    }

    /// The extra fields to remove from events once the conditions and answers of updates have been
    /// read. Other extra fields stay as recorded, if the file's extra fields are kept.
    pub(super) fn inference_only_fields(&self) -> Vec<Arc<str>> {
        let drops_all = self.shape == RecordShape::Operations || self.options.drops_extras;
        let is_read = |name: &str| self.ledger.account.reading.clause_of(name).is_some();
        let fields = self.extras.usages().filter(|(name, usage)| {
            usage.is_needed_for_inference()
                && (drops_all
                    || is_read(name)
                    || matches!(usage.role, Role::Answers | Role::Certain(_)))
        });
        let mut fields: Vec<_> = fields.map(|(name, _)| Arc::clone(name)).collect();
        // An ignored field of answers is missing from `usages`, so add it separately.
        fields.extend(
            Some(self.extras.answer_field())
                .filter(|name| self.extras.has(name) && self.shape != RecordShape::Unambiguous),
        );
        fields
    }

    /// Raises a doubt if the value of lock calls may be the name of the lock.
    fn doubt_lock_names(&mut self, is_keyed: bool) {
        // Without a key, the calls of several locks would be judged as those of one.
        if let Some(line) = self.statistics.locks.may_be_keys()
            && !is_keyed
            && self.extras.key.is_empty()
        {
            let field = match self.ledger.account.reading.fields(Part::Value) {
                Some([first, ..]) => first,
                _ => "value",
            };
            let field: Arc<str> = match &self.statistics.locks.member {
                Some(member) => format!("{field}.{member}").into(),
                None => field.into(),
            };
            for concern in [Concern::Violation, Concern::Pass] {
                let question = format!("the {field:?} of these calls may be the name of the lock");
                let otherwise = Entry::Fields(Part::Key, vec![Arc::clone(&field)], None);
                let as_read = Entry::Fields(Part::Key, Vec::new(), None);
                let doubt = Doubt::new(concern, line, question, otherwise);
                self.ledger.doubt(doubt.confirmed_by(as_read));
            }
        }
    }

    /// Raises a doubt if the value of an increment may be the new total, and not the step.
    fn doubt_increment_values(&mut self) {
        // A record with one field for values may hold the argument there, or the answer.
        let reading = &self.ledger.account.reading;
        let has_one_field =
            self.shape == RecordShape::Operations && reading.fields(Part::Output).is_none();
        if has_one_field
            && let Some(calls) = self.statistics.functions.get(&Function::Increment)
            && !calls.lacks_argument
            && let Some([field]) = reading.fields(Part::Value)
        {
            let question =
                format!("the {field:?} of an increment may be its step, or the new total");
            let otherwise = Entry::Fields(Part::Output, vec![Arc::clone(field)], None);
            let as_read = Entry::Fields(Part::Value, vec![Arc::clone(field)], None);
            let doubt = Doubt::new(Concern::Violation, calls.place.line, question, otherwise);
            self.ledger.doubt(doubt.confirmed_by(as_read));
        }
    }

    /// Raises a doubt if no read completed, and the outcome word of a read may really be its
    /// answer.
    fn doubt_read_outcomes(&mut self) {
        let has_read = self
            .statistics
            .functions
            .iter()
            .any(|(f, calls)| returns_value_or_null(f) && calls.has_completed);
        if !has_read
            && let Some(WordAt { word, line }) = self.outcomes.first_possible_read_answer.clone()
        {
            let question = format!(
                "no read completed, and the outcome {word:?} of this one may be its answer"
            );
            let otherwise = Entry::Outcome(Arc::clone(&word), Meaning::Absent);
            let as_read = Entry::Outcome(word, Meaning::Failed);
            let doubt = Doubt::new(Concern::Untested, line, question, otherwise);
            self.ledger.doubt(doubt.confirmed_by(as_read));
        }
    }

    /// Raises a doubt if every read of a table has an empty cell, as in a log of latencies.
    fn doubt_empty_answers(&mut self) {
        if !self.has_only_empty_nulls || self.statistics.fills_answers {
            return;
        }
        let functions = self.statistics.functions.iter();
        let reads = functions.filter(|(f, calls)| returns_value_or_null(f) && calls.has_completed);
        let Some(line) = reads.map(|(_, calls)| calls.place.line).min() else {
            return;
        };

        let question =
            "every read has an empty cell, so the table may record no answers".to_owned();
        let otherwise = Entry::Fields(Part::Output, vec!["FIELD".into()], None);
        let doubt = Doubt::new(Concern::Unanswered, line, question, otherwise);
        self.ledger
            .doubt(doubt.confirmed_by(Entry::MissingAnswerIsNull(true)));
    }

    fn file_facts(&self, is_keyed: bool, is_txn: bool) -> FileFacts {
        let has_keys = is_keyed || self.statistics.has_keyed_calls() || !self.extras.key.is_empty();
        let key = self.ledger.account.reading.fields(Part::Key);
        FileFacts {
            calls: if is_txn {
                u64::MAX
            } else {
                self.statistics.calls
            },
            completed: self.statistics.completed,
            key: has_keys.then(|| key.map_or_else(|| vec!["key".into()], <[_]>::to_vec)),
            has_clients: self.has_clients,
            has_answers: self.statistics.has_answers,
            answered_reads: self.statistics.answered_reads,
            updates_taken_for_completed: if self.assumes_success {
                self.statistics.completed_updates
            } else {
                0
            },
            has_arguments: self.statistics.has_arguments,
            has_overlaps: self
                .warnings
                .iter()
                .any(|warning| matches!(warning, Warning::CallsOverlap { .. })),
            lacks_arguments: self
                .statistics
                .functions
                .iter()
                .any(|(f, calls)| writes(f) && calls.lacks_argument),
        }
    }

    /// Reports the fields that the import left unread, and asks the user about each that could
    /// change the verdict. Fails if the user named a field that the file lacks.
    pub(super) fn doubt_fields(&mut self, is_keyed: bool, is_txn: bool) -> Result<(), ReadError> {
        let has_custom_field_names =
            matches!(self.shape, RecordShape::Events | RecordShape::Operations);
        self.require_named_fields(has_custom_field_names)?;

        // An unambiguous format leaves nothing to doubt.
        if self.shape == RecordShape::Unambiguous {
            return Ok(());
        }
        self.doubt_lock_names(is_keyed);
        self.doubt_increment_values();
        self.doubt_read_outcomes();

        let file = self.file_facts(is_keyed, is_txn);
        self.report_unread_extra_fields(&file)?;
        self.doubt_empty_answers();
        self.report_unread_pairing_and_header_fields();
        if has_custom_field_names {
            self.warnings.extend(self.ledger.account.unread_warning());
        }
        Ok(())
    }

    /// Lists the unread fields of operations, and asks whether they hold keys, outcomes or answers.
    fn report_unread_extra_fields(&mut self, file: &FileFacts) -> Result<(), ReadError> {
        let fields = wholly_unread_fields(&self.extras, &mut self.ledger.account);

        // Skip the fields that may hold an update's condition, which have had their doubts already.
        let mut fields_to_doubt = fields.clone();
        fields_to_doubt.retain(|(name, _)| !self.may_be_clause(name, file));
        fields_to_doubt.retain(|(name, _)| !FINAL_MARKS.contains(&&***name));
        if self.model() != Some(Model::Own) {
            reject_keys_inside_urls(&fields_to_doubt, file)?;
        }
        unread::doubt_all(&fields_to_doubt, file, &mut self.ledger);

        self.cas_answers
            .doubt(self.extras.answer_field(), &mut self.ledger);
        self.outcomes.doubt_successes(&mut self.ledger);
        if let Some(line) = self.outcomes.first_unanswered_read {
            let doubt = missing_answers(line, likeliest_answer_field(&fields), file.has_answers);
            self.ledger.doubt(doubt);
        }

        let names = fields.iter().map(|(name, _)| Arc::clone(name));
        self.ledger.account.unread.extend(names);
        Ok(())
    }

    /// Lists the pairing field and the header's unread fields, unless the user ignores them.
    fn report_unread_pairing_and_header_fields(&mut self) {
        let account = &mut self.ledger.account;
        for name in self.pairing_field.iter().chain(&self.unread_header_fields) {
            if !account.reading.ignores(name) && !account.unread.contains(name) {
                account.unread.push(Arc::clone(name));
            }
        }
    }

    /// Fails if the file lacks a field that the user named for the key or the transaction.
    fn require_named_fields(&self, has_custom_field_names: bool) -> Result<(), ReadError> {
        for name in self.extras.key.iter().chain(&self.extras.transaction) {
            let member = self.statistics.locks.member.as_deref();
            let is_member = member.is_some() && name.strip_prefix("value.") == member;
            let is_standard = matches!(&**name, "key" | "value") || is_member;
            let is_present = self.extras.has(name) || (is_standard && !has_custom_field_names);
            if !is_present {
                let problem = ReadProblem::MissingColumn(name.as_ref().into());
                return Err(ReadError::of_file(problem));
            }
        }
        Ok(())
    }

    /// Whether a field's name suggests the condition of an update, or the value that it replaced.
    fn may_be_clause(&self, name: &Arc<str>, file: &FileFacts) -> bool {
        let Some((_, usage)) = self.extras.usages().find(|&(field, _)| field == name) else {
            return false;
        };
        // A field such as `was` may hold the answers that reads lack.
        if !file.has_answers && usage.is_on_reads {
            return false;
        }
        matches!(
            usage.role,
            Role::Guessed(Clause::Expected | Clause::IfAbsent | Clause::Previous)
                | Role::OtherCondition
        )
    }
}

/// The doubt about reads that succeeded without an answer. Where other reads have one and these
/// have no unread field, their recorder may leave out what is null.
fn missing_answers(line: u32, field: Option<&Arc<str>>, has_answers: bool) -> Doubt {
    let mut question = "this read succeeded, but no field holds its answer".to_owned();
    let (concern, otherwise) = match field {
        Some(name) => {
            question += &format!("; {name:?} is not read");
            let entry = Entry::Fields(Part::Output, vec![Arc::clone(name)], None);
            (Concern::Untested, entry)
        }
        None if has_answers => (Concern::Pass, Entry::MissingAnswerIsNull(true)),
        None => (Concern::Untested, Entry::MissingAnswerIsNull(true)),
    };
    Doubt::new(concern, line, question, otherwise).confirmed_by(Entry::MissingAnswerIsNull(false))
}

/// An error if keys stand in URLs beside hosts or operations. No reading takes them out, and
/// without them all calls would be judged as those of one object.
fn reject_keys_inside_urls(
    fields: &[(&Arc<str>, &Profile)],
    file: &FileFacts,
) -> Result<(), ReadError> {
    let buried = fields
        .iter()
        .find_map(|(name, profile)| Some((name, profile.buries_keys(file)?)));
    let Some((name, line)) = buried else {
        return Ok(());
    };
    let why = format!(
        "the keys seem to be a part of {name:?}, and no reading takes a field apart; convert the \
         file as `testimony manual recording` shows. If all calls are on one object, a reading \
         says so with `ignore = [{name:?}]`"
    );
    let place = Place { line, column: 1 };
    let problem = ReadProblem::CannotObey(why.into());
    Err(ReadError { place, problem })
}

/// Returns the extra fields of which nothing was read. Fields that are read on some operations
/// only, such as that of answers, are listed in `account.partly_read` instead.
fn wholly_unread_fields<'a>(
    extras: &'a Extras,
    account: &mut Account,
) -> Vec<(&'a Arc<str>, &'a Profile)> {
    let answer_field = extras.answer_field();
    let mut unread = Vec::new();
    let mut partly_read = Vec::new();
    for (name, profile) in extras.unread() {
        if account.reading.clause_of(name).is_some()
            || matches!(&**name, PUT_IF_ABSENT | GET_AND_SET)
        {
            continue;
        }

        let part = account.reading.part_of(name).map(|named| named.part);
        let is_partly_read = *name == answer_field || matches!(part, Some(Part::Old | Part::New));
        if !is_partly_read {
            unread.push((name, profile));
        } else if profile.has_informative_value() {
            partly_read.push(Arc::clone(name));
        }
    }
    account.partly_read = partly_read;
    unread
}

/// Picks the unread field that may hold the answers which reads lack, preferring one that updates
/// leave empty.
fn likeliest_answer_field<'a>(fields: &[(&'a Arc<str>, &Profile)]) -> Option<&'a Arc<str>> {
    let mut candidates = fields
        .iter()
        .filter(|(name, profile)| profile.may_be_answer(name));
    let preferred = candidates
        .clone()
        .find(|(_, profile)| profile.is_empty_on_updates());
    let (name, _) = preferred.or_else(|| candidates.next())?;
    Some(*name)
}
