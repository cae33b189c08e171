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
    /// Infers the clauses. This takes a pass over all operations if a field may hold values.
    pub(in crate::interpret) fn infer(mut self, extras: &Extras) -> Result<Clauses, ReadError> {
        self.clauses.answers = extras.answer();
        let fields = self.sample_fields(extras)?;

        // One pass over the file finds the written values for all fields that may hold values.
        let candidates = fields
            .iter()
            .filter(|field| {
                !matches!(
                    field.role,
                    Role::Options | Role::Named(Clause::Expiry | Clause::IfAbsent)
                )
            })
            .flat_map(|field| &field.samples)
            .filter(|sample| replaces_value(&sample.call.f));
        let written = self.written(candidates)?;

        let mut conditional = Vec::new();
        for SampledField {
            name,
            usage,
            role,
            mut samples,
        } in fields
        {
            // The answers of conditional writes are no evidence about those of plain writes.
            if usage.role == Role::Answers && !usage.holds_previous {
                conditional.extend(samples.extract_if(.., |update| {
                    writes(&update.call.f)
                        && update
                            .end
                            .iter()
                            .chain([&update.call])
                            .any(|event| extras.has_condition(event))
                }));
            }

            self.infer_field(name, usage, role, &samples, &written);
            self.doubt_nulls(name, usage)?;
            if self.clauses.other_conditions.contains(name) {
                self.doubt_versions(name, extras)?;
            }
        }

        self.answers(extras.answer.is_some() || extras.has(&extras.answer()));
        self.found_values(&conditional, &written);
        self.infer_offsets()?;
        Ok(self.clauses)
    }

    /// Samples each field whose role or name suggests that it may be a clause.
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

            // A map may describe the replaced value, unless maps are written as values.
            if !self.updates.has_maps
                && usage.samples.iter().any(|(_, value)| {
                    matches!(value, Value::Map(_)) && *previous_within(name, value) != Value::Null
                })
            {
                self.clauses.descriptions.push(Arc::clone(name));
            }

            let role = match self.ledger.told.clause_of(name) {
                Some(clause) => Role::Told(clause),
                None if usage.holds_previous && usage.role == Role::Answers => {
                    Role::Named(Clause::Previous)
                }
                None => usage.role,
            };
            let is_about_updates =
                (may_name_answer(name) || names_version(name)) && !usage.is_on_reads;
            if role != Role::None || is_about_updates || names_answer(name) {
                let samples = self.sampled(name, usage, &usage.samples)?;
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
    pub(super) fn sampled(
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
    fn written<'s>(
        &self,
        samples: impl Iterator<Item = &'s Sampled>,
    ) -> Result<Written, ReadError> {
        let mut written = Written::default();
        written
            .values
            .extend(samples.map(|sample| ((sample.call.key.clone(), sample.value.clone()), false)));
        if !self.clauses.compares || written.values.is_empty() {
            return Ok(written);
        }

        let mut keys = FxHashSet::default();
        self.rules.for_each_pair(self.packed, &mut |_, pair| {
            let Some((call, end)) = pair.of_client() else {
                return;
            };
            written.reads_one |=
                is_read(&call.f) && end.is_some_and(|end| end.value == Some(Value::Int(1)));

            // A write can find a key absent once at the start, and once after each removal.
            if removes(&call.f) || (writes(&call.f) && keys.insert(call.key.clone())) {
                written.firsts += 1;
            }

            let value = match (&call.f, &call.value) {
                (Function::Cas, Some(Value::List(pair))) => pair.last(),
                (f, value) if writes(f) => value.as_ref(),
                _ => None,
            };
            let Some(value) = value else { return };
            written.has_texts |= matches!(value, Value::Str(_));
            written.has_others |= !matches!(value, Value::Str(_));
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

        // A name may mislead: `expected` can hold a version. So the values have to fit too.
        let evidence = Evidence::gather(samples, usage, written, self.updates);
        let clause = match role {
            Role::Told(clause) => Some(clause),
            _ if usage.says_if_absent => Some(Clause::IfAbsent),
            Role::Named(Clause::Expiry) => {
                let question =
                    format!("with {name:?}, a key or a lock may expire, and no model has that");
                self.doubt(Concern::Violation, Clause::Expiry, name, line, question);
                return;
            }
            Role::Named(Clause::Answer) if are_tokens(samples) => Some(Clause::Answer),
            Role::Named(clause @ (Clause::Expected | Clause::Previous))
                if evidence.are_values(75) =>
            {
                Some(clause)
            }
            Role::Answers
                if evidence.are_values(100)
                    && evidence.has_firsts
                    && !evidence.are_bits
                    && !self.updates.has_plain_acks =>
            {
                Some(Clause::Previous)
            }
            _ => None,
        };

        // A clause that the user's reading has settled is not given to a further field.
        let clause = clause.filter(|&clause| {
            role == Role::Told(clause) || self.ledger.told.clause(clause).is_none()
        });
        let Some(clause) = clause else {
            self.doubt_field(name, usage, role, samples, &evidence);
            return;
        };

        self.adopt_clause(clause, name);
        self.clauses.zeros.extend(evidence.zeros);
        self.clauses.removals_tell_values |=
            usage.role == Role::Answers && evidence.functions.iter().any(removes);

        // If few writes lack a previous value, those found their key absent.
        if clause == Clause::Previous
            && evidence.has_firsts
            && !(usage.role == Role::Answers && self.updates.has_plain_acks)
        {
            self.clauses.tell_previous.extend(evidence.functions);
            // In etcd's v2 API, `prevValue` is a condition, which a plain write lacks.
            if role != Role::Told(clause) && words(name) == ["prev", "value"] {
                let question = format!("{name:?} may be the value that an update expects");
                self.doubt(Concern::Violation, Clause::Expected, name, line, question);
            }
        }
    }

    pub(super) fn adopt_clause(&mut self, clause: Clause, name: &Arc<str>) {
        self.clauses.fields.push((clause, Arc::clone(name)));
        let names = self
            .clauses
            .fields
            .iter()
            .filter(|(other, _)| *other == clause);
        if self.ledger.told.clause(clause).is_none() {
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
        if matches!(role, Role::None | Role::Named(Clause::Previous)) {
            self.doubt_flag(name, usage, samples);
        }
        if matches!(
            self.clauses.model,
            Some(Model::Set | Model::Log | Model::Stream)
        ) && self.infer_insertions(name, role, samples)
        {
            return;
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
        if matches!(role, Role::OtherCondition | Role::Named(Clause::Expected)) {
            self.clauses.other_conditions.push(Arc::clone(name));
        }
        let is_told = self.ledger.told.clause(Clause::Expected).is_some();
        if clause.is_none() && !usage.is_on_reads && !is_told {
            self.doubt_condition(name, usage, role, samples);
        }
    }

    /// Doubts a verdict if conditional updates lack an answer, and have a flag that is not read.
    fn doubt_flag(&mut self, name: &Arc<str>, usage: &Usage, samples: &[Sampled]) {
        let may_tell = |sample: &Sampled| {
            let replies = if sample.call.f == Function::Cas {
                &self.updates.comparisons
            } else {
                &self.updates.conditional
            };
            replies.silent.is_some() && truth(&sample.value).is_some()
        };
        if !samples.iter().all(may_tell) || (usage.is_on_reads && self.has_answers) {
            return;
        }

        // `false` denies nothing in a field such as `conflict`, or as the default of all records.
        let is_default = usage.is_blank_on_reads && !usage.is_on_reads;
        let may_deny = !is_default && !looks_like_failure(name) && !looks_like_refusal(name);
        let denies = |sample: &Sampled| {
            may_deny && sample.end.is_some() && truth(&sample.value) == Some(false)
        };
        let affirms = |sample: &Sampled| truth(&sample.value) == Some(true);
        // A `prev` of 0 may be the value that a successful comparison expected.
        let denies_swap = |sample: &Sampled| match (&sample.call.f, &sample.call.value) {
            (Function::Cas, Some(Value::List(pair))) => {
                denies(sample) && !pair.contains(&sample.value)
            }
            _ => false,
        };

        let mut concerns = Vec::new();
        if samples.iter().any(affirms) || samples.iter().any(denies) {
            concerns.push(Concern::Violation);
        }
        if !self.updates.comparisons.has_no && samples.iter().any(denies_swap) {
            concerns.push(Concern::Pass);
        }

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

    /// Infers what the answers of conditional updates mean, and raises a doubt for each answer of a
    /// plain write that may mean failure.
    fn answers(&mut self, has_field: bool) {
        let Updates {
            comparisons,
            conditional,
            has_plain_acks,
            ..
        } = self.updates;
        // The value of a `cas` is its pair, so an entry about empty values says nothing of it.
        let answers = Arc::clone(&self.clauses.answers);
        self.clauses.silence_refuses_cas =
            self.silence_refuses(comparisons, false, &answers, has_field);

        let slots = &self.updates.slots;
        let has_field = has_field || slots.has_results;
        let answers = if !has_field && slots.has_null_values && !has_plain_acks {
            self.field_of_values()
        } else {
            Arc::clone(self.field_of_answers())
        };
        let has_field = has_field || slots.has_null_values;
        self.clauses.silence_refuses_update =
            self.silence_refuses(conditional, *has_plain_acks, &answers, has_field);

        self.clauses.are_bits = conditional.are_bits();
        self.clauses.tell_found = !self.clauses.are_bits
            && !conditional.has_yes
            && !has_plain_acks
            && !self.clauses.silence_refuses_update
            && (conditional.has_expected || conditional.silent_if_absent.is_some());
        let name = &self.clauses.answers;
        if self.clauses.fields.iter().any(|(_, field)| *field == *name) {
            return;
        }
        for Denial {
            answer,
            line,
            times,
        } in &self.updates.denials
        {
            let is_count = self.updates.has_one && !self.updates.has_more;
            // An answer that every write gets is a default of the recorder.
            if (*answer == Value::Int(0) && !is_count)
                || (*times == self.updates.completed && *times > 1)
            {
                continue;
            }
            let entry =
                |meaning| Entry::Outcome(format!("{name}={}", word_of(answer)).into(), meaning);
            // A frequent false or 0 may only say whether the key was new, and not mean failure.
            let is_usual =
                truth(answer).is_some() && *times >= 3 && 5 * times >= self.updates.completed;
            let failed = (!is_usual).then_some((Concern::Pass, Meaning::Failed));
            for (concern, meaning) in [(Concern::Violation, Meaning::Unknown)]
                .into_iter()
                .chain(failed)
            {
                let question =
                    format!("this write counts as completed, but its answer is {answer}");
                let doubt = Doubt::new(concern, *line, question, entry(meaning));
                self.ledger
                    .doubt(doubt.confirmed_by(entry(Meaning::Completed)));
            }
        }
    }

    /// Whether a conditional update without an answer was refused, as where `false` is left out.
    fn silence_refuses(
        &mut self,
        replies: &Replies,
        has_plain_acks: bool,
        answers: &Arc<str>,
        has_field: bool,
    ) -> bool {
        let flag = self
            .ledger
            .account
            .reading
            .fields(Part::Swapped)
            .and_then(<[_]>::first);

        // In a reading, `FIELD=` stands for a missing answer.
        let word: Arc<str> = format!("{}=", flag.unwrap_or(answers)).into();
        if let Some(meaning) = self.ledger.told_meaning(&word) {
            return meaning == Meaning::Refused;
        }

        // If the file has no field for answers, a missing answer means nothing.
        let has_field = has_field || flag.is_some();
        let tells_found = self.ledger.told.clause_of(answers) == Some(Clause::Previous);
        let refuses = replies.omit_no(has_plain_acks);
        let (line, as_read, otherwise) = if refuses {
            (replies.silent, Meaning::Refused, Meaning::Completed)
        } else if has_field && !replies.has_no && !tells_found {
            (
                replies.silent_if_absent,
                Meaning::Completed,
                Meaning::Refused,
            )
        } else {
            return false;
        };

        // Either meaning is a guess, so a violation must not rest on it.
        if let Some(line) = line {
            let otherwise = Entry::Outcome(Arc::clone(&word), otherwise);
            let as_read = Entry::Outcome(word, as_read);
            let question =
                "this update has a condition, and no answer says whether it held".to_owned();
            let doubt = Doubt::new(Concern::Violation, line, question, otherwise);
            self.ledger.doubt(doubt.confirmed_by(as_read));
        }
        refuses
    }
}

/// The clause that a field may be, although the evidence does not suffice to adopt it.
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

    let is_told_apart = evidence.has_firsts || (evidence.recur && !evidence.are_bits);
    match role {
        // A version may equal a written value by chance.
        Role::None | Role::OtherCondition if !may_name_answer(name) => None,
        Role::OtherCondition if evidence.are_values(75) && !ends_in(name, VERSION_MATCHES) => {
            Some(Clause::Expected)
        }
        Role::Named(clause @ (Clause::Expected | Clause::Previous)) if evidence.are_alike => {
            Some(clause)
        }
        Role::Answers if evidence.are_values(50) && is_told_apart => Some(Clause::Previous),
        Role::None if evidence.are_texts && is_told_apart && evidence.are_values(50) => {
            Some(Clause::Expected)
        }
        // Small numbers may equal written values by chance, so all of them have to match.
        Role::None if !evidence.are_bits && evidence.has_firsts && evidence.are_values(100) => {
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

/// Whether a field has the answers that locks, additions or removals lack.
fn may_be_answers(name: &str, samples: &[Sampled], is_on_reads: bool) -> bool {
    // A number that also appears on refused acquires is the cluster's epoch, and not a fencing
    // token.
    let is_of_cluster = !ends_in(name, "token")
        && samples.iter().any(|sample| {
            sample.call.f == Function::Acquire
                && sample
                    .end
                    .as_ref()
                    .is_none_or(|end| end.result == Some(Value::Bool(false)))
                && !is_zero(&sample.value)
        });
    if ends_in(name, TOKENS) && are_tokens(samples) && !is_of_cluster {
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
