//! Gives numbers to clients with names, such as `"client-a"` or `:writer`.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::words::{lists, words};
use testimony_core::{Event, Function, Model, Process, Value, Warning};

use crate::account::words::FAULT_WORDS;

/// The key under which an event keeps the name of its client.
const PROCESS_RECORDED: &str = "process_recorded";

/// Jepsen's name for the process that injects faults; it is never a client.
pub(crate) const NEMESIS: &str = "nemesis";

/// The number of each client with a name.
#[derive(Default)]
pub(crate) struct ClientNumbers(FxHashMap<Arc<str>, u64>);

impl ClientNumbers {
    /// Numbers these names, which are in the order of their first calls, among all processes. The
    /// warning says which is which.
    pub(crate) fn assign<'a>(
        names: Vec<Arc<str>>,
        processes: impl Iterator<Item = &'a Process>,
    ) -> (Self, Option<Warning>) {
        if names.is_empty() {
            return (ClientNumbers::default(), None);
        }
        let numbers = numbers(processes, &names);
        let named = names.into_iter().map(|name| {
            let number = numbers[&name];
            (name, number)
        });
        let clients = named.collect();
        (
            ClientNumbers(numbers),
            Some(Warning::NamedClients { clients }),
        )
    }

    /// The number of a process, if it is a client.
    pub(crate) fn get(&self, process: &Process) -> Option<u64> {
        match process {
            Process::Client(number) => Some(*number),
            Process::Named(name) => self.0.get(name).copied(),
        }
    }

    pub(crate) fn apply(&self, event: &mut Event, keeps_name: bool) {
        if let (Process::Named(_), Some(number)) = (&event.process, self.get(&event.process)) {
            if keeps_name {
                keep_name(event);
            }
            event.process = Process::Client(number);
        }
    }
}

/// Whether a call comes from a client, and not from a nemesis or another excluded process. An
/// unknown function alone does not exclude a process; the call is refused later.
pub(crate) fn is_client(call: &Event, model: Option<Model>, not_clients: &[Arc<str>]) -> bool {
    let Process::Named(name) = &call.process else {
        return true;
    };
    let is_fault = !is_known(model, &call.f) && (names_fault(name) || names_fault(call.f.name()));
    &**name != NEMESIS && !not_clients.contains(name) && !is_fault
}

pub(crate) fn names_fault(name: &str) -> bool {
    words(name).iter().any(|word| lists(FAULT_WORDS, word))
}

/// Whether the model has this function. Without a model, any bundled model may have it.
pub(crate) fn is_known(model: Option<Model>, f: &Function) -> bool {
    let knows = |model: Model| model.function(f).is_some();
    let mut bundled = Model::all()
        .iter()
        .copied()
        .filter(|&model| model != Model::Own);
    model.map_or_else(|| bundled.any(knows), knows)
}

/// Gives each named client a unique process number. `client-3` gets 3 if that is free, and `writer`
/// gets the lowest free number.
fn numbers<'a>(
    processes: impl Iterator<Item = &'a Process>,
    names: &[Arc<str>],
) -> FxHashMap<Arc<str>, u64> {
    let mut taken: FxHashSet<u64> = processes.filter_map(recorded_number).collect();
    let mut number_by_name = FxHashMap::default();

    // Serve the names that end in a number first, so that no other name takes that number.
    for name in names {
        if let Some(number) = numeric_suffix(name)
            && taken.insert(number)
        {
            number_by_name.insert(Arc::clone(name), number);
        }
    }

    // Fill the gaps with the remaining names.
    let mut candidate = 0;
    for name in names {
        if number_by_name.contains_key(name) {
            continue;
        }
        while taken.contains(&candidate) {
            candidate += 1;
        }
        taken.insert(candidate);
        number_by_name.insert(Arc::clone(name), candidate);
    }
    number_by_name
}

/// The number that a process has in the file, unless it has a name there.
fn recorded_number(process: &Process) -> Option<u64> {
    match process {
        Process::Client(number) => Some(*number),
        Process::Named(_) => None,
    }
}

/// The 3 in `client-3`. The number must fit 32 bits, and be the only one in the name.
fn numeric_suffix(name: &str) -> Option<u64> {
    let digits = name.trim_start_matches(|letter: char| !letter.is_ascii_digit());
    digits.parse::<u32>().ok().map(u64::from)
}

/// Replaces an event's process by its Jepsen thread, which is the process modulo `threads`.
pub(super) fn give_to_thread(event: &mut Event, threads: u64, keeps_name: bool) {
    if let Process::Client(process) = event.process
        && process >= threads
    {
        if keeps_name {
            keep_name(event);
        }
        event.process = Process::Client(process % threads);
    }
}

fn keep_name(event: &mut Event) {
    if event
        .extra
        .iter()
        .flatten()
        .any(|(key, _)| **key == *PROCESS_RECORDED)
    {
        return;
    }
    let name = match &event.process {
        Process::Named(name) => Value::Str(Arc::clone(name)),
        Process::Client(number) => i64::try_from(*number).map_or(Value::Null, Value::Int),
    };
    let mut extra = event.extra.take().map(Vec::from).unwrap_or_default();
    extra.push((Arc::from(PROCESS_RECORDED), name));
    event.extra = Some(extra.into());
}
