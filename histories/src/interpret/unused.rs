//! Handles the fields left over once a file's parts are known: infers the clauses of updates, and
//! raises doubts about fields that stay unread.

use std::sync::Arc;

use testimony_core::{Function, Model, Place, ReadError, ReadProblem, Warning};

use super::outcomes::WordAt;
use super::raw::{Raw, RecordShape};
use super::rules::clauses::Clauses;
use super::rules::roles::Role;
use super::rules::synonyms::{GET_AND_SET, PUT_IF_ABSENT, finds, writes};
use super::settled::cannot_obey;
use super::unpacking::Events;
use super::updates::inference::ClauseInference;
use crate::account::unread::{self, FileFacts, Profile};
use crate::account::{Concern, Doubt};
use crate::reading::definition::{Clause, Entry};
use crate::reading::fields::{Part, Unit};
use crate::reading::outcomes::Meaning;

impl Raw<'_> {
    /// Infers the conditions and the answers of updates, when all other rules are known.
    pub(super) fn infer_clauses(
        &mut self,
        events: &mut Events,
        model: Option<Model>,
    ) -> Result<(), ReadError> {
        let compares = matches!(
            model,
            Some(Model::Register | Model::CasRegister | Model::Kv)
        );
        let inference = ClauseInference {
            updates: &self.updates,
            rules: &events.rules,
            packed: &events.packed,
            ledger: &mut self.ledger,
            clock_error: self.conventions.clock_error,
            starts_filled: self.outcomes.starts_filled,
            has_answers: self.glance.has_answers,
            clauses: Clauses {
                compares,
                model,
                ..Clauses::default()
            },
        };
        let clauses = inference.infer(&self.extras)?;

        // A clause about values makes its write a compare-and-set, which a plain register lacks.
        let has_value_clauses = clauses
            .fields
            .iter()
            .any(|(clause, _)| !matches!(clause, Clause::Answer | Clause::Expiry));
        let is_named = self.extras.has(PUT_IF_ABSENT) || self.extras.has(GET_AND_SET);
        if model == Some(Model::Register) && (is_named || has_value_clauses) {
            if self.conventions.model.is_some() {
                return Err(cannot_obey(
                    "these writes have a condition or tell the value that they replaced, and a \
                     register has no such writes; give --model cas-register",
                ));
            }
            self.header.model = Some(Model::CasRegister);
        }

        // Most files have no clauses, so the rule is skipped for their operations.
        let has_fields = !clauses.fields.is_empty() || !clauses.other_conditions.is_empty();
        let has_any = has_fields
            || is_named
            || clauses.silence_refuses_cas
            || clauses.drops_offsets
            || self.updates.has_flags;
        events.rules.clauses = has_any.then_some(clauses);

        if let Some(fields @ [_, ..]) = self.ledger.told.clause(Clause::Expiry) {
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
    pub(super) fn carried(&self) -> Vec<Arc<str>> {
        let drops_all = self.shape == RecordShape::Operations || self.conventions.drops_extras;
        let is_read = |name: &str| self.ledger.account.reading.clause_of(name).is_some();
        let carried = self.extras.usages().filter(|(name, usage)| {
            usage.is_carried()
                && (drops_all
                    || is_read(name)
                    || matches!(usage.role, Role::Answers | Role::Told(_)))
        });
        let mut carried: Vec<_> = carried.map(|(name, _)| Arc::clone(name)).collect();
        // An ignored field of answers is missing from `usages`, so add it separately.
        carried.extend(
            Some(self.extras.answer())
                .filter(|name| self.extras.has(name) && self.shape != RecordShape::Settled),
        );
        carried
    }

    /// Raises a doubt if a lock call's value may be the lock's name, if an increment's value may be
    /// the new total, or if no read completed and an outcome word may be a read's answer.
    fn doubt_functions(&mut self, is_keyed: bool) {
        // Without a key, the calls of several locks would be judged as those of one.
        if let Some(line) = self.glance.locks.may_be_keys()
            && !is_keyed
            && self.extras.key.is_empty()
        {
            let field = match self.ledger.account.reading.fields(Part::Value) {
                Some([first, ..]) => first,
                _ => "value",
            };
            let field: Arc<str> = match &self.glance.locks.member {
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

        // A record with one field for values may hold the argument there, or the answer.
        let reading = &self.ledger.account.reading;
        let has_one_field =
            self.shape == RecordShape::Operations && reading.fields(Part::Output).is_none();
        if has_one_field
            && let Some(calls) = self.glance.functions.get(&Function::Increment)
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

        let has_read = self
            .glance
            .functions
            .iter()
            .any(|(f, calls)| finds(f) && calls.has_completed);
        if !has_read && let Some(WordAt { word, line }) = self.outcomes.misread.clone() {
            let question = format!(
                "no read completed, and the outcome {word:?} of this one may be its answer"
            );
            let otherwise = Entry::Outcome(Arc::clone(&word), Meaning::Absent);
            let as_read = Entry::Outcome(word, Meaning::Failed);
            let doubt = Doubt::new(Concern::Untested, line, question, otherwise);
            self.ledger.doubt(doubt.confirmed_by(as_read));
        }
    }

    fn file_facts(&self, is_keyed: bool, is_txn: bool) -> FileFacts {
        let has_keys = is_keyed || self.glance.has_keyed_calls() || !self.extras.key.is_empty();
        let key = self.ledger.account.reading.fields(Part::Key);
        FileFacts {
            calls: if is_txn { u64::MAX } else { self.glance.calls },
            completed: self.glance.completed,
            key: has_keys.then(|| key.map_or_else(|| vec!["key".into()], <[_]>::to_vec)),
            has_clients: self.has_clients,
            has_answers: self.glance.has_answers,
            has_arguments: self.glance.has_arguments,
            has_overlaps: self
                .warnings
                .iter()
                .any(|warning| matches!(warning, Warning::CallsOverlap { .. })),
            lacks_arguments: self
                .glance
                .functions
                .iter()
                .any(|(f, calls)| writes(f) && calls.lacks_argument),
        }
    }

    /// Reports the ambiguities that unread fields leave, and fails if the user named a field that
    /// the file lacks.
    pub(super) fn doubt_fields(&mut self, is_keyed: bool, is_txn: bool) -> Result<(), ReadError> {
        let is_of_records = matches!(self.shape, RecordShape::Events | RecordShape::Operations);
        for name in self.extras.key.iter().chain(&self.extras.transaction) {
            let member = self.glance.locks.member.as_deref();
            let is_member = member.is_some() && name.strip_prefix("value.") == member;
            let is_own = matches!(&**name, "key" | "value") || is_member;
            let is_present = self.extras.has(name) || (is_own && !is_of_records);
            if !is_present {
                let problem = ReadProblem::MissingColumn(name.as_ref().into());
                return Err(ReadError::of_file(problem));
            }
        }

        // An unambiguous format leaves nothing to doubt.
        if self.shape == RecordShape::Settled {
            return Ok(());
        }
        self.doubt_functions(is_keyed);

        let file = self.file_facts(is_keyed, is_txn);
        let reading = &self.ledger.account.reading;
        let answers = self.extras.answer();
        let mut fields = self.extras.unread();
        fields.retain(|&(field, _)| {
            reading.clause_of(field).is_none() && !matches!(&**field, PUT_IF_ABSENT | GET_AND_SET)
        });

        // Fields that may hold an update's condition or answer were already checked for ambiguity,
        // so skip them.
        let (partly, fields): (Vec<_>, Vec<_>) = fields.into_iter().partition(|&(field, _)| {
            *field == answers
                || reading
                    .part_of(field)
                    .is_some_and(|named| matches!(named.part, Part::Old | Part::New))
        });
        self.ledger.account.partly_read = partly
            .into_iter()
            .filter(|(_, profile)| profile.has_informative_value())
            .map(|(name, _)| Arc::clone(name))
            .collect();
        let others: Vec<_> = fields
            .iter()
            .copied()
            .filter(|(name, _)| !self.may_be_clause(name, &file))
            .collect();

        if self.model() != Some(Model::Own) {
            refuse_buried_keys(&others, &file)?;
        }
        unread::doubt_all(&others, &file, &mut self.ledger);
        self.swaps.doubt(self.extras.answer(), &mut self.ledger);
        self.outcomes.doubt_successes(&mut self.ledger);

        // Of the fields that may hold the missing answers, prefer one that updates leave empty.
        if let Some(line) = self.outcomes.unanswered {
            let field = fields
                .iter()
                .filter(|(name, profile)| profile.may_be_answer(name))
                .min_by_key(|(_, profile)| !profile.is_empty_on_updates());
            let doubt = missing_answers(line, field.map(|(name, _)| *name), file.has_answers);
            self.ledger.doubt(doubt);
        }

        let account = &mut self.ledger.account;
        account
            .unread
            .extend(fields.iter().map(|(name, _)| Arc::clone(name)));
        for name in self.pairing_field.iter().chain(&self.members) {
            if !account.reading.ignores(name) && !account.unread.contains(name) {
                account.unread.push(Arc::clone(name));
            }
        }
        if is_of_records {
            self.warnings.extend(account.unread_warning());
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
            Role::Named(Clause::Expected | Clause::IfAbsent | Clause::Previous)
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
fn refuse_buried_keys(fields: &[(&Arc<str>, &Profile)], file: &FileFacts) -> Result<(), ReadError> {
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
