//! Asks a program for each transition once, keeps it, and holds the program to its declarations.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustc_hash::FxHashMap;
use testimony_core::{Call, Function, Value};

use crate::search::table::Interner;
use crate::spec::values::owned_bytes;
use crate::spec::verdict::Reason;

/// The size of a table entry, excluding its values.
const ENTRY_BYTES: usize = 192;

/// A possible answer (null is none), and the state after it.
pub type Transition = (Value, Value);

/// The sequential behaviour of an object. Equal questions must get equal answers.
pub trait Program: Send {
    /// All that may happen if a function is called with an argument (null is none) in a state;
    /// nothing if the call cannot take effect there.
    ///
    /// # Errors
    /// Why there is no answer, for a person.
    fn transitions(
        &mut self,
        state: &Value,
        f: &str,
        argument: &Value,
    ) -> Result<Vec<Transition>, String>;
}

/// A user's model: its program, and a cache of the transitions that the program has returned.
pub struct OwnModel {
    reads: Vec<Function>,
    overwrites: Vec<Function>,
    table: Mutex<Table>,
}

/// Answers, each with the number of its next state.
type Known = Arc<[(Value, u32)]>;

struct Table {
    program: Box<dyn Program>,
    /// The states seen so far, numbered. The initial state has number 0.
    states: Interner<Value>,
    cache: FxHashMap<(u32, Function, Value), Known>,
    bytes: usize,
    most_bytes: u64,
    failure: Option<Reason>,
}

impl OwnModel {
    /// A model whose objects start in the state `initial`.
    pub fn new(program: Box<dyn Program>, initial: &Value) -> Self {
        let mut table = Table {
            program,
            states: Interner::new(),
            cache: FxHashMap::default(),
            bytes: 0,
            most_bytes: u64::MAX,
            failure: None,
        };
        table.number(initial);
        OwnModel {
            reads: Vec::new(),
            overwrites: Vec::new(),
            table: Mutex::new(table),
        }
    }

    /// Declares that a function never changes the state. Such calls need no search, and leave a
    /// counterexample in which they play no part.
    #[must_use]
    pub fn with_read(mut self, f: &str) -> Self {
        self.reads.push(f.into());
        self
    }

    /// Declares that the transitions of a function do not depend on the state. The search skips
    /// the orders of such calls, and a counterexample may start at one.
    #[must_use]
    pub fn with_overwrite(mut self, f: &str) -> Self {
        self.overwrites.push(f.into());
        self
    }

    /// Why the model has no more answers: [`Reason::Bytes`], or [`Reason::NotCovered`] with the
    /// mistake of the program.
    pub fn failure(&self) -> Option<Reason> {
        self.table().failure.clone()
    }

    pub(super) fn limit_bytes(&self, most: u64) {
        self.table().most_bytes = most;
    }

    pub(super) fn reads(&self, f: &Function) -> bool {
        self.reads.contains(f)
    }

    pub(super) fn overwrites(&self, f: &Function) -> bool {
        self.overwrites.contains(f)
    }

    pub(super) fn state(&self, number: u32) -> Value {
        self.table().states.get(number).clone()
    }

    pub(super) fn number(&self, state: &Value) -> u32 {
        self.table().number(state)
    }

    /// The transitions of a call from a state. Once the program has failed there are none, which
    /// ends every search soon.
    pub(super) fn transitions(&self, state: u32, call: &Call) -> Known {
        let mut table = self.table();
        let known = table.ask(state, call);
        let broken = if self.reads(&call.f) && known.iter().any(|&(_, next)| next != state) {
            "is declared as a read, but changes the state"
        } else if self.overwrites(&call.f) && known != table.ask(0, call) {
            "is declared as an overwrite, but does not do what it does in the initial state"
        } else {
            return known;
        };
        table.fail(state, call, broken)
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Table {
    fn number(&mut self, state: &Value) -> u32 {
        let (number, is_new) = self.states.intern(state.canonical());
        self.bytes += usize::from(is_new) * (ENTRY_BYTES + owned_bytes(state));
        number
    }

    /// Asks the user's model program what `call` may do in `state`, and caches the reply: the
    /// possible answers, each with its next state.
    ///
    /// The list is empty once the program has failed or the cache is full.
    fn ask(&mut self, state: u32, call: &Call) -> Known {
        self.fail_if_cache_is_full();
        if self.failure.is_some() {
            return Known::default();
        }

        let argument = call.value.as_ref().unwrap_or(&Value::Null);
        let cache_key = (state, call.f.clone(), argument.clone());
        if let Some(cached) = self.cache.get(&cache_key) {
            return Arc::clone(cached);
        }

        let state_value = self.states.get(state);
        let reply = match self
            .program
            .transitions(state_value, call.f.name(), argument)
        {
            Ok(reply) => reply,
            Err(why) => return self.fail(state, call, &format!("has no answer: {why}")),
        };

        self.bytes += cache_entry_bytes(&reply);
        let transitions = self.intern_next_states(&reply);
        self.cache.insert(cache_key, Arc::clone(&transitions));
        transitions
    }

    /// Records a failure if the memory limit is exceeded, unless there is an earlier failure.
    fn fail_if_cache_is_full(&mut self) {
        if self.bytes as u64 > self.most_bytes {
            self.failure.get_or_insert(Reason::Bytes);
        }
    }

    /// Replaces each next state by its number, and puts each answer into canonical form.
    fn intern_next_states(&mut self, transitions: &[Transition]) -> Known {
        transitions
            .iter()
            .map(|(answer, next)| (answer.canonical(), self.number(next)))
            .collect()
    }

    fn fail(&mut self, state: u32, call: &Call, how: &str) -> Known {
        let mistake = format!(
            "in the state {}, {} {how}",
            briefly(self.states.get(state)),
            in_words(call)
        );
        self.failure.get_or_insert(Reason::NotCovered(mistake));
        Known::default()
    }
}

/// Estimates the memory that caching these transitions takes. An empty list takes an entry too.
fn cache_entry_bytes(transitions: &[Transition]) -> usize {
    let bytes: usize = transitions
        .iter()
        .map(|(answer, _)| ENTRY_BYTES + owned_bytes(answer))
        .sum();
    bytes.max(ENTRY_BYTES)
}

/// A call in words, such as `push(3)` or `pop()`.
pub(super) fn in_words(call: &Call) -> String {
    format!(
        "{}({})",
        call.f.name().replace(char::is_control, "\u{fffd}"),
        call.value.as_ref().map(briefly).unwrap_or_default()
    )
}

/// A value as JSON, without the middle of a long one: stacks and queues matter at their ends.
pub(super) fn briefly(value: &Value) -> String {
    const END: usize = 40;
    let text = value.to_string();
    if text.len() <= 2 * END {
        return text;
    }
    format!(
        "{}…{}",
        &text[..text.floor_char_boundary(END)],
        &text[text.ceil_char_boundary(text.len() - END)..]
    )
}
