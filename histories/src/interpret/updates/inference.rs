//! Infers which field is which clause of an update, and doubts those that may be one.
//!
//! A name does not settle it: `expected` may hold a version, and the `result` of a put a count of
//! rows. So the values of a field are compared with those that were written to the same key.

use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_core::pairing::answers::looks_like_failure;
use testimony_core::words::words;
use testimony_core::{Function, Kind, Model, ReadError, Value};

use super::conditions::names_version;
use super::evidence::{Evidence, Sampled, Written, ends_in, replaces_value};
use super::{Denial, Replies, Updates};
use crate::account::ledger::Ledger;
use crate::account::unread::may_name_answer;
use crate::account::words::{OFFSETS, PRESENCE, TOKENS, VERSION_MATCHES};
use crate::account::{Concern, Doubt};
use crate::interpret::extras::Extras;
use crate::interpret::packed::{Packed, Pair};
use crate::interpret::rules::Rules;
use crate::interpret::rules::clauses::Clauses;
use crate::interpret::rules::roles::{Role, Usage, previous_within};
use crate::interpret::rules::synonyms::{
    GET_AND_SET, PUT_IF_ABSENT, adds, is_read, removes, writes,
};
use crate::reading::definition::{Clause, Entry};
use crate::reading::fields::Part;
use crate::reading::outcomes::{Meaning, is_zero, looks_like_refusal, truth, word_of};

/// The state for inferring which fields hold the conditions, replaced values and answers of
/// updates.
pub(in crate::interpret) struct ClauseInference<'a> {
    pub(in crate::interpret) updates: &'a Updates,
    pub(in crate::interpret) rules: &'a Rules,
    pub(in crate::interpret) packed: &'a Packed,
    pub(in crate::interpret) ledger: &'a mut Ledger,
    pub(in crate::interpret) clauses: Clauses,
    pub(in crate::interpret) clock_error: u64,
    pub(in crate::interpret) starts_filled: bool,
    /// Whether any read has an answer other than null.
    pub(in crate::interpret) has_answers: bool,
}

/// A field that may be a clause, with its values on the first updates.
struct SampledField<'a> {
    name: &'a Arc<str>,
    usage: &'a Usage,
    role: Role,
    samples: Vec<Sampled>,
}

impl ClauseInference<'_> {
    /// Infers which extra fields are clauses of updates, such as an expected or a replaced value,
    /// and what the answers of updates mean. The evidence is whether a field's sampled values were
    /// ever written to their keys.
    pub(in crate::interpret) fn infer(mut self, extras: &Extras) -> Result<Clauses, ReadError> {
        self.clauses.answer_field = extras.answer_field();
        let fields = self.sample_fields(extras)?;

        // One pass over the file finds the written values for all fields that may hold values.
        let candidates = fields
            .iter()
            .filter(|field| {
                !matches!(
                    field.role,
                    Role::Options | Role::Guessed(Clause::Expiry | Clause::IfAbsent)
                )
            })
            .flat_map(|field| &field.samples)
            .filter(|sample| replaces_value(&sample.call.f));
        let written = self.find_written_values(candidates)?;

        let mut conditional_writes = Vec::new();
        for SampledField {
            name,
            usage,
            role,
            mut samples,
        } in fields
        {
            // The answers of conditional writes are no evidence about those of plain writes.
            if usage.role == Role::Answers && !usage.holds_previous {
                conditional_writes
                    .extend(samples.extract_if(.., |update| is_conditional_write(update, extras)));
            }

            self.infer_field(name, usage, role, &samples, &written);
            self.doubt_null_conditions(name, usage)?;
            if self.clauses.other_conditions.contains(name) {
                self.doubt_versions(name, extras)?;
            }
        }

        let has_answer_field = extras.answer.is_some() || extras.has(&extras.answer_field());
        self.infer_conditional_answers(has_answer_field);
        self.doubt_plain_write_answers();
        self.infer_found_values(&conditional_writes, &written);
        self.infer_offsets()?;
        Ok(self.clauses)
    }

    /// Collects sample values of each extra field that may be a clause of updates, such as an
    /// expected value, a replaced value or an answer.
    fn sample_fields<'e>(
        &mut self,
        extras: &'e Extras,
    ) -> Result<Vec<SampledField<'e>>, ReadError> {
        let mut fields = Vec::new();
        for (name, usage) in extras.usages() {
            // These two flags stand for the name of the function, so they need no inference.
            if matches!(&**name, PUT_IF_ABSENT | GET_AND_SET) {
                continue;
            }

            // A map such as `{"prev_kv":{"value":7}}` may hold the replaced value, unless maps are
            // written as values.
            if !self.updates.writes_maps
                && usage.samples.iter().any(|(_, value)| {
                    matches!(value, Value::Map(_)) && *previous_within(name, value) != Value::Null
                })
            {
                self.clauses.nested_previous_fields.push(Arc::clone(name));
            }

            let role = match self.ledger.user_reading.clause_of(name) {
                Some(clause) => Role::Certain(clause),
                None if usage.holds_previous && usage.role == Role::Answers => {
                    Role::Guessed(Clause::Previous)
                }
                None => usage.role,
            };
            let is_about_updates =
                (may_name_answer(name) || names_version(name)) && !usage.is_on_reads;
            if role != Role::None || is_about_updates || names_answer(name) {
                let samples = self.join_with_operations(name, usage, &usage.samples)?;
                fields.push(SampledField {
                    name,
                    usage,
                    role,
                    samples,
                });
            }
        }
        Ok(fields)
    }

    /// Joins each sampled value of the field `name` with the call and completion of its update.
    pub(super) fn join_with_operations(
        &self,
        name: &Arc<str>,
        usage: &Usage,
        values: &[(u32, Value)],
    ) -> Result<Vec<Sampled>, ReadError> {
        let mut samples = Vec::new();
        for (number, value) in values {
            // An update's answer may be wrapped as those of reads are, as in `Some(5)`.
            let opened = if usage.role == Role::Answers {
                self.rules.unwrapped(value)
            } else {
                None
            };
            let value = opened.as_ref().unwrap_or(value);

            let mut pair = self.packed.pair(*number);
            self.rules.apply(*number, &mut pair)?;
            let Pair {
                call: Some(call),
                end,
            } = pair
            else {
                continue;
            };

            let end = end.map(|end| end.event).filter(|end| end.kind == Kind::Ok);
            samples.push(Sampled {
                number: *number,
                value: self.clauses.described(name, value).canonical(),
                line: call.line,
                call: call.event,
                end,
            });
        }
        Ok(samples)
    }

    /// Scans all operations to find which sampled values are ever written to their keys.
    fn find_written_values<'s>(
        &self,
        samples: impl Iterator<Item = &'s Sampled>,
    ) -> Result<Written, ReadError> {
        let mut written = Written::default();
        written
            .values
            .extend(samples.map(|sample| ((sample.call.key.clone(), sample.value.clone()), false)));
        if !self.clauses.model_has_cas || written.values.is_empty() {
            return Ok(written);
        }

        let mut written_keys = FxHashSet::default();
        self.rules.for_each_pair(self.packed, &mut |_, pair| {
            let Some((call, end)) = pair.of_client() else {
                return;
            };
            written.any_read_returns_one |=
                is_read(&call.f) && end.is_some_and(|end| end.value == Some(Value::Int(1)));

            // A write can find a key absent once at the start, and once after each removal.
            let is_first_write_to_key = writes(&call.f) && written_keys.insert(call.key.clone());
            if is_first_write_to_key || removes(&call.f) {
                written.possible_first_writes += 1;
            }

            let value = match (&call.f, &call.value) {
                (Function::Cas, Some(Value::List(pair))) => pair.last(),
                (f, value) if writes(f) => value.as_ref(),
                _ => None,
            };
            let Some(value) = value else { return };
            written.has_texts |= matches!(value, Value::Str(_));
            written.has_non_texts |= !matches!(value, Value::Str(_));
            if let Some(is_written) = written
                .values
                .get_mut(&(call.key.clone(), value.canonical()))
            {
                *is_written = true;
            }
        })?;
        Ok(written)
    }

    /// Decides whether a field is a clause of updates, such as the expected or the replaced value.
    /// Adopts the clause if the evidence suffices, and otherwise raises doubts.
    fn infer_field(
        &mut self,
        name: &Arc<str>,
        usage: &Usage,
        role: Role,
        samples: &[Sampled],
        written: &Written,
    ) {
        let Some(line) = samples.first().map(|sample| sample.line) else {
            if usage.says_if_absent {
                self.adopt_clause(Clause::IfAbsent, name);
            }
            return;
        };

        if role == Role::Guessed(Clause::Expiry) && !usage.says_if_absent {
            let question =
                format!("with {name:?}, a key or a lock may expire, and no model has that");
            self.doubt(Concern::Violation, Clause::Expiry, name, line, question);
            return;
        }

        // A name may mislead: `expected` can hold a version. So the values have to fit too.
        let evidence = Evidence::gather(samples, usage, written, self.updates);
        let Some(clause) = self.confirmed_clause(usage, role, samples, &evidence) else {
            self.doubt_field(name, usage, role, samples, &evidence);
            return;
        };

        self.adopt_clause(clause, name);
        self.clauses.real_blanks.extend(evidence.real_blanks);
        self.clauses.removals_return_values |=
            usage.role == Role::Answers && evidence.functions.iter().any(removes);

        // If few writes lack a previous value, those found their key absent.
        if clause == Clause::Previous
            && evidence.is_missing_on_first_writes
            && !(usage.role == Role::Answers && self.updates.has_plain_acks)
        {
            self.clauses
                .functions_reporting_previous
                .extend(evidence.functions);
            // In etcd's v2 API, `prevValue` is a condition, which a plain write lacks.
            if role != Role::Certain(clause) && words(name) == ["prev", "value"] {
                let question = format!("{name:?} may be the value that an update expects");
                self.doubt(Concern::Violation, Clause::Expected, name, line, question);
            }
        }
    }

    /// Returns the clause that the user gave to a field, or that both its name and its values
    /// support.
    fn confirmed_clause(
        &self,
        usage: &Usage,
        role: Role,
        samples: &[Sampled],
        evidence: &Evidence,
    ) -> Option<Clause> {
        let answers_are_replaced_values = evidence.written_percent_at_least(100)
            && evidence.is_missing_on_first_writes
            && !evidence.are_zero_or_one
            && !self.updates.has_plain_acks;
        let clause = match role {
            Role::Certain(clause) => return Some(clause),
            _ if usage.says_if_absent => Clause::IfAbsent,
            Role::Guessed(Clause::Answer) if are_tokens(samples) => Clause::Answer,
            Role::Guessed(clause @ (Clause::Expected | Clause::Previous))
                if evidence.written_percent_at_least(75) =>
            {
                clause
            }
            Role::Answers if answers_are_replaced_values => Clause::Previous,
            _ => return None,
        };

        // A clause that the user's reading has settled is not given to a further field.
        if self.ledger.user_reading.clause(clause).is_some() {
            return None;
        }
        Some(clause)
    }

    pub(super) fn adopt_clause(&mut self, clause: Clause, name: &Arc<str>) {
        self.clauses.fields.push((clause, Arc::clone(name)));
        let names = self
            .clauses
            .fields
            .iter()
            .filter(|(other, _)| *other == clause);
        if self.ledger.user_reading.clause(clause).is_none() {
            self.ledger.account.reading.set(Entry::Updates(
                clause,
                names.map(|(_, field)| Arc::clone(field)).collect(),
            ));
        }
    }

    /// Raises a doubt that the field `name` may be this clause of updates, such as the expected
    /// value.
    pub(super) fn doubt(
        &mut self,
        concern: Concern,
        clause: Clause,
        name: &Arc<str>,
        line: u32,
        question: String,
    ) {
        let doubt = Doubt::new(
            concern,
            line,
            question,
            Entry::Updates(clause, vec![Arc::clone(name)]),
        );
        self.ledger
            .doubt(doubt.confirmed_by(Entry::Updates(clause, Vec::new())));
    }

    /// Raises doubts about an unread field that may hold an update's condition, replaced value or
    /// answer.
    fn doubt_field(
        &mut self,
        name: &Arc<str>,
        usage: &Usage,
        role: Role,
        samples: &[Sampled],
        evidence: &Evidence,
    ) {
        if matches!(role, Role::None | Role::Guessed(Clause::Previous)) {
            self.doubt_flag(name, usage, samples);
        }
        if matches!(
            self.clauses.model,
            Some(Model::Set | Model::Log | Model::Stream)
        ) {
            let is_only_on_insertions = self.infer_insertions(name, role, samples);
            if is_only_on_insertions {
                return;
            }
        }

        let clause = plausible_clause(name, usage, role, samples, evidence);
        if let Some(clause) = clause {
            let what = match clause {
                Clause::Expected => "the value that an update expects",
                Clause::Previous => "the value that an update replaced",
                _ => "the answer of an update",
            };
            let question = format!("{name:?} is not read here, and may be {what}");
            self.doubt(Concern::Pass, clause, name, samples[0].line, question);
        }

        // The field may also be a condition that no model has, such as a version.
        if matches!(role, Role::OtherCondition | Role::Guessed(Clause::Expected)) {
            self.clauses.other_conditions.push(Arc::clone(name));
        }
        let user_named_condition = self.ledger.user_reading.clause(Clause::Expected).is_some();
        if clause.is_none() && !usage.is_on_reads && !user_named_condition {
            self.doubt_condition(name, usage, role, samples);
        }
    }

    /// Raises a doubt if conditional updates lack an answer, and the unread field `name` is a flag
    /// that may say whether their condition held.
    fn doubt_flag(&mut self, name: &Arc<str>, usage: &Usage, samples: &[Sampled]) {
        let may_be_missing_answer = |sample: &Sampled| {
            let replies = if sample.call.f == Function::Cas {
                &self.updates.cas_replies
            } else {
                &self.updates.conditional_replies
            };
            replies.first_unanswered.is_some() && truth(&sample.value).is_some()
        };
        if !samples.iter().all(may_be_missing_answer) || (usage.is_on_reads && self.has_answers) {
            return;
        }

        let concerns = self.verdicts_at_risk_from_flag(name, usage, samples);

        // The doubt offers to read the field as the answer of all calls, or as the flag for a swap.
        let part = if usage.is_on_reads {
            Part::Output
        } else {
            Part::Swapped
        };
        for concern in concerns {
            let question = format!("the unread field {name:?} may say whether a condition held");
            let otherwise = Entry::Fields(part, vec![Arc::clone(name)], None);
            let doubt = Doubt::new(concern, samples[0].line, question, otherwise);
            self.ledger
                .doubt(doubt.confirmed_by(Entry::Ignore(vec![Arc::clone(name)])));
        }
    }

    /// Lists the verdicts that may change if the unread flag `name` says whether a condition held.
    fn verdicts_at_risk_from_flag(
        &self,
        name: &str,
        usage: &Usage,
        samples: &[Sampled],
    ) -> Vec<Concern> {
        // `false` is no refusal in a field such as `conflict`, or as the default of all records.
        let is_default = usage.is_blank_on_reads && !usage.is_on_reads;
        let false_may_refuse =
            !is_default && !looks_like_failure(name) && !looks_like_refusal(name);

        let mut has_yes_or_no = false;
        let mut has_refused_cas = false;
        for sample in samples {
            let flag = truth(&sample.value);
            let is_refusal = false_may_refuse && sample.end.is_some() && flag == Some(false);
            has_yes_or_no |= is_refusal || flag == Some(true);
            if let (Function::Cas, Some(Value::List(arguments))) =
                (&sample.call.f, &sample.call.value)
            {
                // A `prev` of 0 may be the value that a successful comparison expected.
                has_refused_cas |= is_refusal && !arguments.contains(&sample.value);
            }
        }

        let mut concerns = Vec::new();
        if has_yes_or_no {
            concerns.push(Concern::Violation);
        }
        if has_refused_cas && !self.updates.cas_replies.has_no {
            concerns.push(Concern::Pass);
        }
        concerns
    }

    /// Infers how the file answers conditional updates: whether a missing answer means a refusal,
    /// whether 0 and 1 mean no and yes, and whether an answer is the value that was found.
    fn infer_conditional_answers(&mut self, has_answer_field: bool) {
        let Updates {
            cas_replies,
            conditional_replies,
            has_plain_acks,
            ..
        } = self.updates;

        // The value of a `cas` is its pair, so its answer can only be in the field of answers. An
        // `OK` for writes says nothing about it.
        let cas_field = Arc::clone(&self.clauses.answer_field);
        let cas_has_plain_acks = false;
        self.clauses.unanswered_cas_is_refused = self.infer_unanswered_is_refused(
            cas_replies,
            cas_has_plain_acks,
            &cas_field,
            has_answer_field,
        );

        // A conditional write may instead have its answer in the field of values.
        let has_results = has_answer_field || self.updates.slots.has_results;
        let has_null_values = self.updates.slots.has_null_values;
        let write_field = if has_null_values && !has_results && !has_plain_acks {
            self.field_of_values()
        } else {
            Arc::clone(self.field_of_answers())
        };
        self.clauses.unanswered_update_is_refused = self.infer_unanswered_is_refused(
            conditional_replies,
            *has_plain_acks,
            &write_field,
            has_results || has_null_values,
        );

        self.clauses.are_zero_or_one = conditional_replies.are_zero_or_one();
        let answers_signal_success = self.clauses.are_zero_or_one
            || conditional_replies.has_yes
            || *has_plain_acks
            || self.clauses.unanswered_update_is_refused;
        let answers_fit_found_values = conditional_replies.has_expected
            || conditional_replies.first_unanswered_if_absent.is_some();
        self.clauses.answers_are_found_values = answers_fit_found_values && !answers_signal_success;
    }

    /// Raises a doubt for each answer of an unconditional write, such as `false` or 0, that may
    /// mean that the write had no effect.
    fn doubt_plain_write_answers(&mut self) {
        let name = &self.clauses.answer_field;
        let is_read_as_clause = self.clauses.fields.iter().any(|(_, field)| field == name);
        if is_read_as_clause {
            return;
        }

        let write_count = self.updates.completed_plain_writes;
        let answers_count_rows = self.updates.has_answer_one && !self.updates.has_answer_above_one;
        for Denial {
            answer,
            line,
            times,
        } in &self.updates.denials
        {
            let is_harmless_zero = *answer == Value::Int(0) && !answers_count_rows;
            let is_recorder_default = *times == write_count && *times > 1;
            if is_harmless_zero || is_recorder_default {
                continue;
            }

            let entry =
                |meaning| Entry::Outcome(format!("{name}={}", word_of(answer)).into(), meaning);
            let doubt = |concern, meaning| {
                let question =
                    format!("this write counts as completed, but its answer is {answer}");
                Doubt::new(concern, *line, question, entry(meaning))
                    .confirmed_by(entry(Meaning::Completed))
            };
            self.ledger
                .doubt(doubt(Concern::Violation, Meaning::Unknown));

            // A frequent false or 0 may only say whether the key was new, and not mean failure.
            let is_frequent_flag =
                truth(answer).is_some() && *times >= 3 && 5 * times >= write_count;
            if !is_frequent_flag {
                self.ledger.doubt(doubt(Concern::Pass, Meaning::Failed));
            }
        }
    }

    /// Decides whether a conditional update without an answer was refused, as in a file that
    /// records `true` and omits `false`. Raises a doubt where that is a guess. `replies` sums up
    /// the answers that such updates did get.
    fn infer_unanswered_is_refused(
        &mut self,
        replies: &Replies,
        has_plain_acks: bool,
        answer_field: &Arc<str>,
        has_answer_field: bool,
    ) -> bool {
        let swapped_field = self
            .ledger
            .account
            .reading
            .fields(Part::Swapped)
            .and_then(<[_]>::first);

        // In a reading, `FIELD=` stands for a missing answer.
        let word: Arc<str> = format!("{}=", swapped_field.unwrap_or(answer_field)).into();
        if let Some(meaning) = self.ledger.user_meaning(&word) {
            return meaning == Meaning::Refused;
        }

        if replies.has_yes_but_never_no(has_plain_acks) {
            if let Some(line) = replies.first_unanswered {
                self.doubt_missing_answer(word, line, Meaning::Refused, Meaning::Completed);
            }
            return true;
        }

        // Otherwise the update counts as a success. For a put-if-absent that is a guess, if the
        // file has a field for answers and never says no in it.
        let records_answers = has_answer_field || swapped_field.is_some();
        let answers_are_found_values =
            self.ledger.user_reading.clause_of(answer_field) == Some(Clause::Previous);
        if records_answers
            && !replies.has_no
            && !answers_are_found_values
            && let Some(line) = replies.first_unanswered_if_absent
        {
            self.doubt_missing_answer(word, line, Meaning::Completed, Meaning::Refused);
        }
        false
    }

    /// Keeps a violation from resting on the guess that a missing answer has the meaning `assumed`.
    fn doubt_missing_answer(
        &mut self,
        word: Arc<str>,
        line: u32,
        assumed: Meaning,
        alternative: Meaning,
    ) {
        let otherwise = Entry::Outcome(Arc::clone(&word), alternative);
        let question = "this update has a condition, and no answer says whether it held".to_owned();
        let doubt = Doubt::new(Concern::Violation, line, question, otherwise);
        self.ledger
            .doubt(doubt.confirmed_by(Entry::Outcome(word, assumed)));
    }
}

/// Guesses what an unread field of updates may hold: the expected value, the replaced value or the
/// answer. The guess is only good enough to ask the user.
///
/// `role` is what the field's name suggests. The main evidence is the percentage of the field's
/// values that were written to their keys.
fn plausible_clause(
    name: &str,
    usage: &Usage,
    role: Role,
    samples: &[Sampled],
    evidence: &Evidence,
) -> Option<Clause> {
    if role == Role::None && may_be_answers(name, samples, usage.is_on_reads) {
        return Some(Clause::Answer);
    }
    if usage.is_on_reads {
        return None;
    }

    // A revision number would be on every write, and would never repeat on a key.
    let is_unlike_revision = evidence.is_missing_on_first_writes
        || (evidence.repeats_on_a_key && !evidence.are_zero_or_one);
    match role {
        // A version may equal a written value by chance.
        Role::None | Role::OtherCondition if !may_name_answer(name) => None,
        Role::OtherCondition
            if evidence.written_percent_at_least(75) && !ends_in(name, VERSION_MATCHES) =>
        {
            Some(Clause::Expected)
        }
        Role::Guessed(clause @ (Clause::Expected | Clause::Previous))
            if evidence.have_written_types =>
        {
            Some(clause)
        }
        Role::Answers if evidence.written_percent_at_least(50) && is_unlike_revision => {
            Some(Clause::Previous)
        }
        Role::None
            if evidence.are_texts
                && is_unlike_revision
                && evidence.written_percent_at_least(50) =>
        {
            Some(Clause::Expected)
        }
        // Small numbers may equal written values by chance, so all of them have to match.
        Role::None
            if !evidence.are_zero_or_one
                && evidence.is_missing_on_first_writes
                && evidence.written_percent_at_least(100) =>
        {
            Some(Clause::Expected)
        }
        _ => None,
    }
}

fn names_answer(name: &str) -> bool {
    [TOKENS, PRESENCE, OFFSETS]
        .iter()
        .any(|list| ends_in(name, list))
}

/// Whether the field holds an integer on every completed acquire, as a fencing token would.
fn are_tokens(samples: &[Sampled]) -> bool {
    let mut locks = samples
        .iter()
        .filter(|sample| sample.call.f == Function::Acquire && sample.end.is_some())
        .peekable();
    locks.peek().is_some() && locks.all(|sample| matches!(sample.value, Value::Int(_)))
}

/// Whether an unread field may hold the answers of updates: the fencing tokens of locks, whether
/// removals found their keys, or the new totals of additions.
fn may_be_answers(name: &str, samples: &[Sampled], is_on_reads: bool) -> bool {
    // A number that also appears on refused acquires is the cluster's epoch, and not a fencing
    // token.
    let is_cluster_epoch = !ends_in(name, "token")
        && samples.iter().any(|sample| {
            sample.call.f == Function::Acquire
                && sample
                    .end
                    .as_ref()
                    .is_none_or(|end| end.result == Some(Value::Bool(false)))
                && !is_zero(&sample.value)
        });
    if ends_in(name, TOKENS) && are_tokens(samples) && !is_cluster_epoch {
        return true;
    }

    // If one struct records all operations, `false` may be only the field's default.
    let tells_presence = ends_in(name, PRESENCE)
        && samples.iter().any(|sample| {
            removes(&sample.call.f)
                && lacks_answer(sample)
                && truth(&sample.value).is_some_and(|is_true| is_true || !is_on_reads)
        });
    if tells_presence {
        return true;
    }

    // The field may hold the new totals of additions.
    !is_on_reads
        && may_name_answer(name)
        && samples.iter().all(|sample| {
            adds(&sample.call.f) && matches!(sample.value, Value::Int(_)) && lacks_answer(sample)
        })
}

/// Whether an update has no answer, apart from an echo of its argument.
fn lacks_answer(sample: &Sampled) -> bool {
    sample.end.as_ref().is_none_or(|end| {
        end.result.is_none() && (end.value.is_none() || end.value == sample.call.value)
    })
}

fn is_conditional_write(update: &Sampled, extras: &Extras) -> bool {
    let mut events = update.end.iter().chain([&update.call]);
    writes(&update.call.f) && events.any(|event| extras.has_condition(event))
}
