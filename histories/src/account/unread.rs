//! The fields that a reading gives no part, and which of them may plausibly have one.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};

use super::doubtful::{Doubtful, Look, Movement};
use super::ledger::Ledger;
use super::paths::Paths;
use super::series::Series;
use super::{Concern, Doubt};
use crate::account::words::{
    NAME_SUFFIXES, NO_KEY, NUMBERED_NODES, OF_BODIES, OF_CODES, OF_HOLDS, OF_KEYS, OF_OBJECTS,
    OF_PEOPLE, OF_RUNS, OF_SHARDS, OF_TABLES, OF_TIMES,
};
use crate::events::event::{Event, Process};
use crate::reading::definition::Entry;
use crate::reading::fields::{Named, Part, Unit, names_options, words};
use crate::reading::outcomes::{Meaning, lists, looks_like_failure, word_of};
use crate::reading::outcomes::{is_plain_ack, is_zero};
use crate::value::Value;

/// A field with more values than these does not mark outcomes.
const VALUES_MAX: usize = 8;

/// So many calls show what a field is like.
const LOOKED_AT: u64 = 10_000;

/// With fewer calls, a field of nodes may explain a stale read by chance. With more, it does so
/// only if no value ever got from one node to another.
const CALLS_TO_TELL: u64 = 20;

/// The kind of operation whose record carries a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordClass {
    Update,
    /// A read with an answer that no program would write in place of none.
    Answered,
    /// A read with no answer, or with null, 0 or the empty text.
    Unanswered,
    /// An operation that did not complete.
    Incomplete,
}

/// Statistics on the values of an unread field.
#[derive(Default)]
pub(crate) struct Profile {
    /// Its values while they are few, each with its first line and its count by class.
    values: Vec<(Value, u32, [u64; 4])>,
    has_many: bool,
    /// How many records have it, by class.
    by_class: [u64; 4],
    line: u32,
    calls: u64,
    seen: FxHashSet<Value>,
    written: FxHashSet<Value>,
    updates: u64,
    of_clients: FxHashMap<Process, Value>,
    varies_in_a_client: bool,
    movement: Movement,
    series: Series,
}

/// Facts about the file that has an unread field.
pub(crate) struct Surroundings {
    pub(crate) calls: u64,
    pub(crate) completed: u64,
    /// The fields of the key; `None` if the file has no keys.
    pub(crate) key: Option<Vec<Arc<str>>>,
    pub(crate) has_clients: bool,
    /// Whether any read has an answer other than null.
    pub(crate) has_answers: bool,
    /// Whether calls of one client overlap.
    pub(crate) has_overlaps: bool,
    /// Whether a write has no argument.
    pub(crate) lacks_arguments: bool,
}

impl Profile {
    /// Notes its value on a call.
    pub(crate) fn note_call(&mut self, value: &Value, client: &Process, is_update: bool) {
        self.calls += 1;
        if self.calls > LOOKED_AT {
            return;
        }
        self.seen.insert(value.clone());
        if is_update {
            self.updates += 1;
            self.written.insert(value.clone());
        }
        if let Value::Int(number) = value {
            self.movement.note(*number, client, is_update);
        }
        let first = self.of_clients.entry(client.clone());
        self.varies_in_a_client |= first.or_insert_with(|| value.clone()) != value;
    }

    /// Notes its value on any event, in the order of the file.
    #[inline]
    pub(crate) fn note_event(&mut self, value: &Value, event: &Event, is_call: bool) {
        self.series.note(value, event, is_call);
    }

    /// Whether it has a value that is no default and no mere acknowledgement.
    pub(crate) fn says_something(&self) -> bool {
        self.has_many
            || self
                .seen
                .iter()
                .chain(self.values.iter().map(|it| &it.0))
                .any(|it| !is_plain_ack(it) && !is_zero(it) && !matches!(it, Value::Bool(_)))
    }

    /// Doubts a field that may tell several runs apart, or that may hold the times of events.
    fn doubt_series(&self, name: &Arc<str>, around: &Surroundings, ledger: &mut Ledger) {
        let words = words(name);
        let has = |list| words.iter().any(|word| lists(list, word));
        let mut doubt = |concern, question: &str, otherwise: &Entry| {
            let doubt = Doubt::new(
                concern,
                self.line,
                format!("the unread field {name:?} {question}"),
                otherwise.clone(),
            );
            ledger.doubt(doubt.confirmed_by(Entry::Ignore(vec![Arc::clone(name)])));
        };
        let is_everywhere =
            self.calls == around.calls || (around.calls == u64::MAX && self.calls > 0);
        // The files of clients that were joined have a block for each client.
        let is_of_client = around.has_clients
            && !self.varies_in_a_client
            && self.of_clients.len() == self.seen.len();
        let is_named = has(OF_RUNS)
            && !is_of_client
            && Unit::of_field(name).is_none()
            && (self.seen.len() > 1 || self.series.has_blocks());
        let restarts = self.series.has_blocks() && self.series.restarts();
        let shows_runs = match is_named {
            true => restarts || (around.has_overlaps && self.seen.len() as u64 * 2 <= self.calls),
            false => restarts && around.has_overlaps && self.varies_in_a_client && !has(NO_KEY),
        };
        let key = [name]
            .into_iter()
            .chain(around.key.iter().flatten())
            .cloned();
        let key = Entry::Fields(Part::Key, key.collect(), None);
        if is_everywhere
            && around.calls < u64::MAX
            && (shows_runs || (is_named && self.series.has_blocks()))
        {
            let concerns = [Concern::Violation]
                .into_iter()
                .chain(shows_runs.then_some(Concern::Pass));
            concerns.for_each(|it| {
                doubt(
                    it,
                    "may tell apart several runs, each with keys of its own",
                    &key,
                );
            });
        }
        let names_time = Unit::of_field(name).is_some() || has(OF_TIMES);
        if is_everywhere && self.series.orders_otherwise(names_time) && (names_time || !has(NO_KEY))
        {
            let time = Entry::Fields(Part::Time, vec![Arc::clone(name)], None);
            for concern in [Concern::Violation, Concern::Pass] {
                doubt(
                    concern,
                    "may hold times, which give another order than the lines",
                    &time,
                );
            }
        }
    }

    /// Notes its value on a completion.
    pub(crate) fn note_end(&mut self, value: &Value, class: RecordClass, line: u32) {
        self.by_class[class as usize] += 1;
        let known = self.values.iter().position(|it| it.0 == *value);
        if known.is_none() && self.values.len() == VALUES_MAX {
            self.has_many = true;
            return;
        }
        let at = known.unwrap_or_else(|| {
            self.values.push((value.clone(), line, [0; 4]));
            self.values.len() - 1
        });
        self.values[at].2[class as usize] += 1;
    }

    pub(crate) fn at(line: u32) -> Self {
        Profile {
            line,
            ..Profile::default()
        }
    }

    pub(crate) fn has_values(&self) -> bool {
        self.calls > 0 || !self.values.is_empty()
    }

    fn may_be_key(&self, name: &str, around: &Surroundings) -> bool {
        let words = words(name);
        let has = |list| words.iter().any(|word| lists(list, word));
        let calls = self.calls.min(LOOKED_AT);
        // A key that some calls lack, or that never varies, tells nothing apart.
        if 2 * self.calls <= around.calls || (self.seen.len() < 2 && self.calls == around.calls) {
            return false;
        }
        if has(OF_KEYS) && Unit::of_field(name).is_none() {
            return true;
        }
        let is_of_client = around.has_clients && !self.varies_in_a_client;
        let is_number = |value: &Value| matches!(value, Value::Int(_) | Value::Number(_));
        let counts_updates = around.key.is_some()
            && self.written.len() as u64 == self.updates
            && self.seen.iter().all(is_number);
        let is_ruled_out = match Doubtful::of(name) {
            Some(doubtful) => !self.has_values_of_a_key(doubtful, around),
            None => has(NO_KEY),
        };
        !(is_ruled_out
            || Unit::of_field(name).is_some()
            || (has(OF_PEOPLE) && (is_of_client || !around.has_clients))
            || (is_of_client && around.key.is_some() && calls >= 3 * self.of_clients.len() as u64)
            || self.seen.len() as u64 == calls
            || (self.seen.iter().all(names_no_object) && !self.has_paths_of_one_host())
            || counts_updates)
    }

    /// Whether its values make a field with a doubtful name a plausible key. Beside another key,
    /// such a field is nearly always what else its name suggests, so it takes more to show that.
    fn has_values_of_a_key(&self, doubtful: Doubtful, around: &Surroundings) -> bool {
        let (is_long, has_key) = (self.calls >= CALLS_TO_TELL, around.key.is_some());
        let are_numbers = self.seen.iter().all(|it| matches!(it, Value::Int(_)));
        match doubtful {
            Doubtful::Position if are_numbers && has_key => is_long && self.movement.comes_back(),
            Doubtful::Position => !(are_numbers && self.movement.counts()),
            Doubtful::Place => match self.seen.iter().map(Look::of).min() {
                _ if self.has_paths_of_one_host() => true,
                Some(Look::Object) => is_long || !has_key,
                Some(Look::Either) => is_long,
                Some(Look::Node) | None => false,
            },
        }
    }

    /// Whether its name or its paths make it so likely a key that a pass has to hold with it too.
    /// Any other field would split a correct register, and so doubt every pass.
    fn names_keys(&self, name: &str, around: &Surroundings) -> bool {
        let mut words = words(name);
        if words.len() > 1 {
            words.pop_if(|it| lists(NAME_SUFFIXES, it));
        }
        let is_called = |list| matches!(&words[..], [word] if lists(list, word));
        let is_keyless = around.key.is_none();
        let is_likely = match Paths::of(&self.seen) {
            Some(paths) => is_keyless && paths != Paths::OneObject,
            None => {
                is_called(OF_TABLES)
                    || (is_keyless && is_called(OF_OBJECTS) && self.may_be_key(name, around))
            }
        };
        is_likely && self.calls == around.calls && self.seen.len() > 1
    }

    /// The first line, if it holds URLs of which only a part is the key.
    pub(crate) fn buries_keys(&self, around: &Surroundings) -> Option<u32> {
        let may = around.key.is_none() && self.calls == around.calls;
        (may && Paths::of(&self.seen) == Some(Paths::Mixed)).then_some(self.line)
    }

    /// Whether its values are URLs that differ only behind their host.
    fn has_paths_of_one_host(&self) -> bool {
        are_paths_of_one_host(self.seen.iter())
    }

    /// The one value that stands beside every real answer, and on most updates.
    fn usual(&self) -> Option<&Value> {
        let [updates, answered, ..] = self.by_class;
        let is_usual = |it: &[u64; 4]| it[1] == answered && 2 * it[0] >= updates && it[0] > 0;
        self.values
            .iter()
            .find(|it| is_usual(&it.2))
            .map(|it| &it.0)
    }

    /// Whether it holds values on reads that lack an answer, and on hardly anything else.
    pub(crate) fn may_be_answer(&self, name: &str) -> bool {
        self.is_on_unanswered_reads() && may_name_answer(name)
    }

    /// Whether updates have nothing in it.
    pub(crate) fn is_empty_on_updates(&self) -> bool {
        self.written.iter().all(is_zero)
    }

    fn is_on_unanswered_reads(&self) -> bool {
        let is_flag = |it: &(Value, u32, [u64; 4])| matches!(it.0, Value::Bool(_));
        self.by_class[RecordClass::Unanswered as usize] > 0
            && self.by_class[RecordClass::Answered as usize] == 0
            && !self.values.iter().all(is_flag)
    }

    /// The doubts about values that may mark an outcome.
    fn marks(&self, name: &Arc<str>, around: &Surroundings, ledger: &mut Ledger) {
        let is_code = words(name).iter().any(|it| lists(OF_CODES, it));
        let is_harmless = |word: &String| lists(OF_SHARDS, word) || lists(NO_KEY, word);
        let is_bit = |value: &Value| matches!(value, Value::Bool(_) | Value::Int(-1..=1));
        let may_tell = is_code || !words(name).iter().any(is_harmless);
        let is_flag = may_tell && self.values.iter().all(|it| is_bit(&it.0));
        let is_node = |value: &&Value| matches!(value, Value::Str(_)) && names_no_object(value);
        let usual = self.usual().filter(|it| may_tell && !is_node(it));
        for (value, line, by_class) in self.values.iter().filter(|_| !self.has_many) {
            let [updates, answered, unanswered, _] = *by_class;
            let word = word_of(value);
            let familiar = Meaning::of_familiar(&word);
            let is_word = matches!(value, Value::Str(_)) || (is_code && word != "1".into());
            let fails = is_word && looks_like_failure(&word);
            let says = |meaning| is_flag || (is_word && familiar == Some(meaning));
            // A value that accompanies a real answer, or every completed call, does not mark a
            // failure.
            if answered > 0 || updates + unanswered == around.completed {
                continue;
            }
            let mark: Arc<str> = format!("{name}={word}").into();
            let mut doubt = |concern, meaning| {
                let question = format!("the field {name:?} is not read, and here it is {value}");
                let otherwise = Entry::Outcome(Arc::clone(&mark), meaning);
                let ignore = Entry::Ignore(vec![Arc::clone(name)]);
                ledger.doubt(Doubt::new(concern, *line, question, otherwise).confirmed_by(ignore));
            };
            // A flag that all updates share is a default of the recorder.
            let is_default = is_flag && updates == self.by_class[RecordClass::Update as usize];
            let is_default = is_default && updates > 1 && updates * 2 > around.completed;
            // Whatever its name, a field with one usual value may tell trouble by another.
            let usual = usual.filter(|usual| *usual != value && updates + unanswered > 0);
            // Between two counts above zero, such as 2 and 3 copies, neither tells trouble.
            let is_count = |it: &Value| !is_code && matches!(it, Value::Int(2..100));
            let usual = usual.filter(|usual| !(is_count(usual) && is_count(value)));
            if (updates > 0 && !is_default && says(Meaning::Unknown)) || fails || usual.is_some() {
                doubt(Concern::Violation, Meaning::Unknown);
            }
            if unanswered > 0 && says(Meaning::Absent) {
                doubt(Concern::Violation, Meaning::Absent);
            }
            let denies = match (value, usual) {
                (Value::Bool(false), Some(Value::Bool(true))) => true,
                (Value::Int(0), Some(Value::Int(1))) => true,
                (Value::Int(code), Some(Value::Int(0))) if *code != 1 || is_code => true,
                (Value::Bool(true) | Value::Int(1), _) => looks_like_failure(name),
                (Value::Bool(false), _) => Meaning::of_familiar(name) == Some(Meaning::Completed),
                _ => fails && familiar.is_none(),
            };
            if updates > 0 && denies {
                doubt(Concern::Pass, Meaning::Failed);
            }
        }
    }
}

/// Whether a name leaves it possible that its field holds answers.
pub(crate) fn may_name_answer(name: &str) -> bool {
    Unit::of_field(name).is_none() && !words(name).iter().any(|word| lists(NO_KEY, word))
}

/// Whether a name leaves it possible that its member names a lock, and not who holds it.
pub(crate) fn may_name_object(name: &str) -> bool {
    let is_of_hold = |word: &String| lists(OF_PEOPLE, word) || lists(OF_HOLDS, word);
    may_name_answer(name) && !words(name).iter().any(is_of_hold)
}

fn are_paths_of_one_host<'a>(values: impl Iterator<Item = &'a Value>) -> bool {
    let host = |value: &'a Value| match value {
        Value::Str(url) => Some(url.split_once("://")?.1.split_once('/')?.0),
        _ => None,
    };
    let hosts: FxHashSet<Option<&str>> = values.map(host).collect();
    hosts.len() == 1 && !hosts.contains(&None)
}

/// Whether the values of a field leave it open if it is a key, although its name suggests a node
/// or the number of a record. Such a field has to stay unread, so that it can be doubted.
pub(crate) fn may_hide_key(name: &str, values: &[&Value], has_key: bool) -> bool {
    let different: FxHashSet<&Value> = values.iter().copied().collect();
    let is_node = |it: &&Value| names_no_object(it) || Look::of(it) == Look::Node;
    let are_nodes =
        || different.iter().all(is_node) && !are_paths_of_one_host(values.iter().copied());
    match Doubtful::of(name).filter(|_| (2..values.len()).contains(&different.len())) {
        Some(Doubtful::Place) => !has_key && !are_nodes(),
        Some(Doubtful::Position) => true,
        None => false,
    }
}

/// Whether a value is a flag, a measure, or the name or address of a node.
pub(crate) fn names_no_object(value: &Value) -> bool {
    match value {
        Value::Bool(_) | Value::Number(_) | Value::List(_) | Value::Map(_) => true,
        Value::Str(text) => {
            let stem = text.trim_end_matches(|it: char| it.is_ascii_digit() || "-_ ".contains(it));
            let is_address = text.parse::<std::net::SocketAddr>().is_ok()
                || text.parse::<std::net::IpAddr>().is_ok()
                || text.contains("://");
            is_address || (stem.len() < text.len() && lists(NUMBERED_NODES, &stem.to_lowercase()))
        }
        Value::Null | Value::Int(_) => false,
    }
}

/// Notes each plausible part of the unread fields as a doubt.
pub(crate) fn doubt_all(
    fields: &[(&Arc<str>, &Profile)],
    around: &Surroundings,
    ledger: &mut Ledger,
) {
    let keys = fields
        .iter()
        .filter(|(name, it)| it.may_be_key(name, around) || it.names_keys(name, around));
    let keys: Vec<(&Arc<str>, &Profile)> = keys.copied().take(VALUES_MAX).collect();
    let together = (keys.len() > 1).then_some(&keys[..]);
    for some in keys.chunks(1).chain(together) {
        let names: Vec<Arc<str>> = some.iter().map(|it| Arc::clone(it.0)).collect();
        let key = names.iter().chain(around.key.iter().flatten()).cloned();
        let question = format!("{} may be a part of the key", quoted(&names));
        let otherwise = Entry::Fields(Part::Key, key.collect(), None);
        let doubt = Doubt::new(Concern::Violation, some[0].1.line, question, otherwise);
        let doubt = doubt.confirmed_by(Entry::Ignore(names));
        if some.iter().all(|(name, it)| it.names_keys(name, around)) {
            ledger.doubt(Doubt {
                concern: Concern::Pass,
                ..doubt.clone()
            });
        }
        ledger.doubt(doubt);
    }
    for (name, profile) in fields {
        profile.doubt_series(name, around, ledger);
        // A call's options say nothing about its outcome.
        if !name.rsplit_once('.').is_some_and(|it| names_options(it.0)) {
            profile.marks(name, around, ledger);
        }
        if around.lacks_arguments
            && profile.updates > 0
            && profile.by_class[RecordClass::Answered as usize] == 0
            && may_name_argument(name, profile)
        {
            let question = format!("a write has no argument, and {name:?} is not read");
            let otherwise = Entry::Fields(Part::Value, vec![Arc::clone(name)], None);
            let doubt = Doubt::new(Concern::Violation, profile.line, question, otherwise);
            ledger.doubt(doubt.confirmed_by(Entry::Ignore(vec![Arc::clone(name)])));
        }
        let is_of_a_part = Named::of(name).is_some_and(|it| it.part != Part::Output);
        let signs = [
            may_name_answer(name),
            profile.by_class[RecordClass::Update as usize] == 0,
        ];
        // That a field's values explain every read is a sign too.
        let concerns = match signs {
            [true, true] => &[Concern::Pass, Concern::Violation][..],
            [false, false] => &[],
            _ => &[Concern::Violation],
        };
        if !around.has_answers && profile.is_on_unanswered_reads() && !is_of_a_part {
            for &concern in concerns {
                let question = format!("no read has an answer, and {name:?} is not read");
                let otherwise = Entry::Fields(Part::Output, vec![Arc::clone(name)], None);
                let doubt = Doubt::new(concern, profile.line, question, otherwise);
                ledger.doubt(doubt.confirmed_by(Entry::Ignore(vec![Arc::clone(name)])));
            }
        }
    }
}

/// Whether a field may hold what is written: reads do not have it, and it tells no node or time.
fn may_name_argument(name: &str, profile: &Profile) -> bool {
    let is_body = words(name).iter().any(|it| lists(OF_BODIES, it));
    profile.updates == profile.calls && (is_body || may_name_answer(name))
}

fn quoted(names: &[Arc<str>]) -> String {
    let names: Vec<String> = names.iter().map(|name| format!("{name:?}")).collect();
    format!("the unread field {}", names.join(" with "))
}
