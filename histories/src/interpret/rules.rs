//! The rules by which the events of a file become as our format has them. They are inferred from
//! the whole file, one after the other, and then applied to one operation at a time.

mod answers;
mod arguments;
pub(super) mod clauses;
pub(super) mod clients;
mod comparisons;
mod expiry;
pub(super) mod keys;
pub(super) mod roles;
pub(super) mod synonyms;
mod threads;
mod versions;
pub(super) mod wrappers;

use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_core::{Contents, Function, Kind, Model, Process, ReadError, Value};

use crate::account::ledger::Ledger;
use crate::account::{Concern, Doubt};
use crate::interpret::packed::{Packed, Pair};
use crate::reading::definition::{Clause, Entry};
use crate::reading::options::{FailedCas, Keyed};
use answers::AnswerFacts;
use arguments::{Chosen, Seen};
use clauses::Clauses;
use clients::ClientNumbers;
use expiry::Lifetimes;
use keys::{Signs, Split};
use wrappers::Shapes;

/// The rules that convert a foreign file's operations. Each does nothing until it is inferred.
#[derive(Default)]
pub(super) struct Rules {
    pub(super) numbers: ClientNumbers,
    /// Whether events lose the names of their clients when they get numbers.
    pub(super) drops_names: bool,
    split: Split,
    /// The fields that form the key.
    pub(super) key: Vec<Arc<str>>,
    has_versions: bool,
    member: Option<Arc<str>>,
    absent: Option<Value>,
    model: Option<Model>,
    threads: Option<u64>,
    chosen: Option<Chosen>,
    answers: Option<AnswerFacts>,
    pub(super) failed_cas: Option<FailedCas>,
    pub(super) clauses: Option<Clauses>,
    /// The numbers of the operations that may have found their key expired.
    expired: FxHashSet<u32>,
    /// The extra fields that events kept only for inference, and lose once the rules are applied.
    pub(super) carried: Vec<Arc<str>>,
}

impl Rules {
    pub(super) fn infer_keys(
        &mut self,
        signs: &Signs,
        keyed: Keyed,
        packed: &Packed,
    ) -> Result<bool, ReadError> {
        self.split = signs.split(keyed, packed)?;
        Ok(self.split.is_keyed)
    }

    /// Infers whether values have the form `[version value]`, and how answers are wrapped.
    pub(super) fn infer_values(
        &mut self,
        shapes: &[Shapes; 2],
        model: Option<Model>,
        packed: &Packed,
        ledger: &mut Ledger,
    ) -> Result<(), ReadError> {
        let mut has_versions = false;
        for pair in self.pairs(packed) {
            let (_, pair) = pair?;
            let Some((call, _)) = pair.of_client() else {
                continue;
            };
            has_versions =
                versions::has_no_version(call) && (has_versions || versions::shows_versions(call));
            if !versions::has_no_version(call) {
                break;
            }
        }
        self.has_versions = has_versions;
        if !has_versions {
            // The reads of a watched store answer with lists, which wrap nothing.
            let holds_one = model
                .is_some_and(|model| model.contents() == Contents::Value && model != Model::Watch);
            shapes[usize::from(self.split.is_keyed)].conclude(holds_one, ledger);
        }
        Ok(())
    }

    /// Adopts the reading's `Unwrap` and `Absent` entries. An entry of the user that matches no
    /// answer is noted as idle. A word for "absent" may go unused, unless the answers have another
    /// such word, which would then count as a value.
    pub(super) fn open_answers(&mut self, shapes: &Shapes, packed: &Packed, ledger: &mut Ledger) {
        // A word for "absent" is compared with unwrapped answers, so those entries come last.
        let mut entries = ledger.account.reading.entries().to_vec();
        entries.sort_by_key(|entry| matches!(entry, Entry::Absent(_)));

        for entry in entries {
            let must_fit = match entry {
                Entry::Unwrap(_) => true,
                Entry::Absent(_) => shapes.has_unwritten_stand_in(),
                _ => false,
            };
            if must_fit && ledger.told.settles(&entry) {
                let fits = self
                    .pairs(packed)
                    .flatten()
                    .filter_map(|(_, pair)| pair.end?.event.value)
                    .any(|answer| applies_to(&entry, &answer));
                if !fits {
                    ledger.account.idle.push(entry.clone());
                }
            }

            match entry {
                Entry::Unwrap(member) => self.member = Some(member),
                Entry::Absent(value) => self.absent = Some(value),
                _ => {}
            }
        }
    }

    /// Unwraps an update's textual answer, such as `Some(5)`, with the pattern that is used for
    /// reads.
    pub(super) fn unwrapped(&self, answer: &Value) -> Option<Value> {
        match answer {
            Value::Str(_) => wrappers::inside(answer, self.member.as_ref()?),
            _ => None,
        }
    }

    /// Infers three rules from the whole file: which processes are one thread, which arguments the
    /// calls without one had, and how answers are spelled. `functions` are those that are called,
    /// each with whether a call lacks an argument. Returns the numbers of the operations whose
    /// argument was never recorded.
    pub(super) fn infer_operations(
        &mut self,
        model: Option<Model>,
        functions: &[(&Function, bool)],
        packed: &Packed,
    ) -> Result<Vec<u32>, ReadError> {
        self.model = model;

        // A Jepsen thread keeps its locks when it goes on as a new process after a crash.
        if model.map(Model::contents) == Some(Contents::Holder) {
            let events = packed.kinds().filter_map(|(code, kind)| {
                let process = self.numbers.get(&packed.processes[code as usize])?;
                Some((process, kind))
            });
            self.threads = threads::count(events);
        }

        // Without a model, assume a set: it has the most functions that accept any argument.
        let assumed = model.unwrap_or(Model::Set);
        let lacks_arguments = functions
            .iter()
            .any(|&(f, lacks)| lacks && arguments::needs_argument(f, assumed));
        let mut unlearnt = Vec::new();
        if lacks_arguments {
            let mut chosen = Chosen::new(assumed);
            self.for_each_pair(packed, &mut |number, pair| chosen.see(number, pair))?;
            unlearnt = chosen.unlearnt();
            self.chosen = Some(chosen);
        }

        // A call whose argument was never recorded is given a value that was seen later.
        if !unlearnt.is_empty() {
            let mut seen = Seen::default();
            self.for_each_pair(packed, &mut |_, pair| seen.see(pair))?;
            if let Some(chosen) = &mut self.chosen {
                chosen.guess(seen);
            }
        }

        let mut facts = AnswerFacts::default();
        if functions
            .iter()
            .any(|(f, _)| AnswerFacts::depends_on(f, model))
        {
            self.for_each_pair(packed, &mut |_, pair| facts.see(pair, model))?;
            facts.refuse_numbers_for_truth()?;
        }
        self.answers = Some(facts);
        Ok(unlearnt)
    }

    /// Doubts a pass if the answer of every addition equals its amount. The answers may be echoes,
    /// but they may also be new totals, if every update was lost and each addition found 0.
    pub(super) fn doubt_echoes(&mut self, field: Arc<str>, ledger: &mut Ledger) {
        let Some(answers) = &mut self.answers else {
            return;
        };
        answers.balances |= ledger.told.clause_of(&field) == Some(Clause::Answer);
        if let Some(line) = answers.first_number
            && !answers.balances
        {
            let question = format!("{field:?} may repeat the amount, or be the new total");
            let entry = |fields| Entry::Updates(Clause::Answer, fields);
            let doubt = Doubt::new(Concern::Pass, line, question, entry(vec![field]));
            ledger.doubt(doubt.confirmed_by(entry(Vec::new())));
        }
    }

    /// Finds the operations that may have seen an expired key. `fields` hold the times to live.
    pub(super) fn infer_expiry(
        &mut self,
        fields: &[Arc<str>],
        has_unit: bool,
        packed: &Packed,
    ) -> Result<(), ReadError> {
        let mut lifetimes = Lifetimes::new(fields, has_unit);
        self.for_each_pair(packed, &mut |number, pair| lifetimes.see(number, pair))?;
        self.expired = lifetimes.excused();
        Ok(())
    }

    /// Selects the `lines` that complete an operation on a key which nothing has updated yet.
    pub(super) fn find_unwritten_keys(
        &self,
        lines: &[u32],
        packed: &Packed,
    ) -> Result<Vec<u32>, ReadError> {
        let mut written = FxHashSet::default();
        let mut found = Vec::new();
        let last = lines.iter().copied().max().unwrap_or(0);
        for pair in self.pairs(packed) {
            let (number, pair) = pair?;
            if packed.line(number) > last {
                break;
            }
            let (Some((call, _)), Some(end)) = (pair.of_client(), &pair.end) else {
                continue;
            };
            if lines.contains(&end.line) && !written.contains(&call.key) {
                found.push(end.line);
            } else if end.event.kind == Kind::Ok && !synonyms::is_read(&call.f) {
                written.insert(call.key.clone());
            }
        }
        Ok(found)
    }

    /// Every operation with its number, after the rules inferred so far have been applied to it.
    fn pairs(&self, packed: &Packed) -> impl Iterator<Item = Result<(u32, Pair), ReadError>> {
        (0..packed.len()).map(move |number| {
            let mut pair = packed.pair(number);
            self.apply(number, &mut pair).map(|_| (number, pair))
        })
    }

    pub(super) fn for_each_pair(
        &self,
        packed: &Packed,
        see: &mut dyn FnMut(u32, &Pair),
    ) -> Result<(), ReadError> {
        let mut pairs = self.pairs(packed);
        pairs.try_for_each(|pair| pair.map(|(number, pair)| see(number, &pair)))
    }

    /// Applies all rules to one operation. Returns whether it is a compare-and-set that was read as
    /// a plain failure, but may be a mismatch.
    pub(super) fn apply(&self, number: u32, pair: &mut Pair) -> Result<bool, ReadError> {
        let is_silent = self.interpret(number, pair)?;
        if !self.expired.is_empty()
            && let (Some(call), Some(end)) = (&mut pair.call, &mut pair.end)
            && self.expired.contains(&number)
        {
            expiry::excuse(&mut call.event, &mut end.event);
        }
        for event in pair
            .events_mut()
            .filter(|event| event.extra.is_some() && !self.carried.is_empty())
        {
            let extra = event.extra.take().into_iter().flatten();
            let kept: Box<[_]> = extra
                .filter(|(name, _)| !self.carried.contains(name))
                .collect();
            event.extra = (!kept.is_empty()).then_some(kept);
        }
        Ok(is_silent)
    }

    /// Rewrites one operation of a foreign file as our format has it, by the rules inferred so far.
    /// Returns whether it is a compare-and-set that stays a plain failure, although its error looks
    /// like a mismatch.
    #[inline]
    fn interpret(&self, number: u32, pair: &mut Pair) -> Result<bool, ReadError> {
        for event in pair.events_mut() {
            if let Process::Named(_) = event.process {
                self.numbers.apply(event, !self.drops_names);
            }
            if let Some(threads) = self.threads {
                clients::give_to_thread(event, threads, !self.drops_names);
            }
        }

        // The other rules are for the operations of clients only.
        let Some(placed) = pair.call.as_mut().filter(|call| call.event.is_of_client()) else {
            return Ok(false);
        };
        let mut end = pair.end.as_mut().map(|end| &mut end.event);

        // The key is split off first, so that the later rules see the bare value.
        self.split.apply(placed, end.as_deref_mut())?;
        let call = &mut placed.event;
        if !self.key.is_empty() {
            keys::compose(&self.key, call, end.as_deref_mut());
        }

        // The values of such a file have the form `[version value]`.
        if self.has_versions {
            versions::drop(call);
            if let Some(end) = end.as_deref_mut() {
                versions::drop(end);
            }
        }
        if self.model.map(Model::contents) == Some(Contents::Number) {
            synonyms::add_steps(call, end.as_deref_mut());
        }
        if let Some(chosen) = &self.chosen {
            chosen.complete(number, call, end.as_deref());
        }

        // Clauses read an update's extra fields, such as its expected value. If answers are
        // wrapped, as in `Some(5)`, that of the update is unwrapped first.
        if let Some(clauses) = &self.clauses {
            if self.member.is_some() {
                let events = [Some(&mut *call), end.as_deref_mut()].into_iter().flatten();
                let fields = events.flat_map(|event| event.extra.iter_mut().flatten());
                for (_, answer) in fields.filter(|(name, _)| *name == clauses.answers) {
                    if let Some(inner) = self.unwrapped(answer) {
                        *answer = inner;
                    }
                }
            }
            clauses.apply(call, end.as_deref_mut());
        }

        // A compare-and-set that expects the file's word for "absent" expects null.
        if let (Function::Cas, Some(Value::List(pair)), Some(absent)) =
            (&call.f, &call.value, &self.absent)
            && let [old, new] = &pair[..]
            && old == absent
        {
            call.value = Some(Value::list([Value::Null, new.clone()]));
            if let Some(end) = &mut end {
                end.value.take_if(|value| matches!(value, Value::List(_)));
            }
        }

        let Some(end) = end else { return Ok(false) };
        if self.member.is_some() || self.absent.is_some() {
            wrappers::open(end, self.member.as_deref(), self.absent.as_ref());
        }
        if end.kind == Kind::Ok
            && let Some(facts) = &self.answers
        {
            answers::normalize(end, call, self.model, facts);
        }

        if end.f == Function::Cas
            && let Some(failed_cas) = self.failed_cas
        {
            return Ok(comparisons::read(call, end, failed_cas));
        }
        Ok(false)
    }
}

/// Whether an `Unwrap` or an `Absent` entry matches an answer.
fn applies_to(entry: &Entry, answer: &Value) -> bool {
    match entry {
        Entry::Unwrap(place) => {
            wrappers::inside(answer, place).is_some_and(|inner| inner != Value::Null)
        }
        // The empty text is inferred for Porcupine's map, also if no read returns it.
        Entry::Absent(value) => value == answer || *value == Value::str(""),
        _ => true,
    }
}
