//! Converts the command-line options for reading a history into those of the reader.

pub(crate) mod examples;
pub(crate) mod options;
pub(crate) mod toml_file;

use anyhow::{Context, anyhow};
use testimony_history::{
    Encoding, Entry, Event, FailedCas, Format, Header, Keyed, Kind, Meaning, Model, Process,
    Promise, ReadOptions, Value,
};

use crate::files::reading::options::Reading;
use crate::shell::failure::Failure;
use crate::shell::limits;

impl Reading {
    /// The complete options for the reader.
    pub(crate) fn read_options(&self) -> Result<ReadOptions, Failure> {
        let mut options = self.given.clone();
        options.threads = limits::cores();
        options.model = self.model()?;
        options.format = match self.format.as_deref() {
            None => None,
            // To elle-cli, `json` means a list of events, so the format is detected.
            Some("json") if self.is_elle_cli || options.model == Some(Model::Txn) => None,
            Some(word) => Some(format_named(word)?),
        };

        // The `set-full` of elle-cli knows no keys.
        if options.keyed == Keyed::Detect
            && self.is_elle_cli
            && self.typed_promise() == Ok(Some(Promise::SetFull))
        {
            options.keyed = Keyed::No;
        }

        let typed = typed_entries(self).map_err(|problem| Failure::usage(anyhow!(problem)))?;
        options.reading = self.entries.iter().cloned().chain(typed).collect();

        // Initial values and `--as-text` are applied to operations, so only without them can
        // transactions be read straight into columns.
        options.starts_filled = !matches!(self.initial.as_deref(), None | Some("null" | UNKNOWN));
        options.takes_transactions = !options.starts_filled
            && !self.as_text
            && self.initial_by_key.is_none()
            && self.header_key.is_none();
        Ok(options)
    }

    /// Whether an event is the call of a process with a name, which may be meant as a client.
    pub(crate) fn is_named_call(&self, event: &Event) -> bool {
        let (Process::Named(name), Kind::Invoke) = (&event.process, event.kind) else {
            return false;
        };
        &**name != "nemesis" && !self.given.not_clients.contains(name)
    }

    /// The model that `--model` or `--model-program` selects.
    pub(crate) fn model(&self) -> Result<Option<Model>, Failure> {
        match (model_named(self.model.as_deref())?, &self.model_program) {
            (named, None) => Ok(named),
            (None | Some(Model::Own), Some(_)) => Ok(Some(Model::Own)),
            (Some(other), Some(_)) => Err(Failure::usage(anyhow!(
                "give either --model {other} or --model-program"
            ))),
        }
    }

    /// These options as command-line arguments, except for the model and the initial value.
    pub(crate) fn as_typed(&self) -> Vec<String> {
        let mut words = Vec::new();
        self.push_checker_options(&mut words);
        self.push_format_options(&mut words);
        self.push_mapping_options(&mut words);
        self.push_clock_options(&mut words);
        if let Some(total) = self.total_amount {
            words.push(format!("--total-amount={total}"));
        }
        for (flag, is_set) in [
            ("--allow-negative-balances", self.allow_negative_balances),
            ("--as-text", self.as_text),
            ("--excerpt", self.given.is_excerpt),
            ("--all-succeeded", self.all_succeeded),
        ] {
            if is_set {
                words.push(flag.to_owned());
            }
        }
        words
    }

    /// Appends the options that say what the history is checked against.
    fn push_checker_options(&self, words: &mut Vec<String>) {
        if let Some(command) = &self.model_program {
            words.push(long_option("model-program", command));
        }
        if let Ok(Some(promise)) = self.typed_promise() {
            words.push(long_option("promise", &promise.to_string()));
        }
        if let Some(json) = &self.initial_by_key {
            words.push(long_option("initial-by-key", json));
        }
    }

    /// Appends the options that describe the file's format.
    fn push_format_options(&self, words: &mut Vec<String>) {
        if let Some(format) = &self.format {
            words.push(long_option("format", format));
        }
        if let Some(encoding) = self.given.encoding {
            words.push(long_option("encoding", encoding.name()));
        }
        match self.given.failed_cas {
            FailedCas::Detect => {}
            FailedCas::Silent => words.push(long_option("failed-cas", "silent")),
            FailedCas::Mismatch => words.push(long_option("failed-cas", "mismatch")),
        }
        match self.given.keyed {
            Keyed::Detect => {}
            Keyed::Yes => words.push(long_option("keyed", "yes")),
            Keyed::No => words.push(long_option("keyed", "no")),
        }
    }

    /// Appends the options that say what the names in the file mean.
    fn push_mapping_options(&self, words: &mut Vec<String>) {
        for name in &self.given.not_clients {
            words.push(long_option("not-client", name));
        }
        for (part, name) in &self.given.columns {
            words.push(long_option("columns", &format!("{part}={name}")));
        }
        if let Some(path) = &self.reading_file {
            words.push(long_option("reading", &path.display().to_string()));
        }
        for (name, function) in &self.operations {
            words.push(long_option("operations", &format!("{name}={function}")));
        }
        for (word, meaning) in &self.outcomes {
            words.push(long_option("outcomes", &format!("{word}={meaning}")));
        }
    }

    /// Appends the options about timestamps.
    fn push_clock_options(&self, words: &mut Vec<String>) {
        if let Some(unit) = &self.time_unit {
            words.push(long_option("time-unit", unit));
        }
        if let Some(error) = self.given.clock_error {
            let duration = humantime::format_duration(error).to_string();
            words.push(long_option("clock-error", &duration.replace(' ', "")));
        }
    }
}

/// Formats `--name value`, with the value quoted for a shell.
fn long_option(name: &str, value: &str) -> String {
    format!("--{name} {}", testimony_engine::quoted(value))
}

/// The entries of a reading that options of the command line stand for.
fn typed_entries(reading: &Reading) -> Result<Vec<Entry>, String> {
    let mut entries = Vec::new();
    for (table, pairs) in [
        ("operations", &reading.operations),
        ("outcomes", &reading.outcomes),
    ] {
        for (key, value) in pairs {
            // Split at the last `=`, since the outcome's word may contain one, as in
            // `ret=-110=failed`.
            let whole = format!("{key}={value}");
            let (key, value) = whole.rsplit_once('=').unwrap_or((key, value));
            entries.push(Entry::parse(&[table, key], &Value::str(value))?);
        }
    }

    if let Some(unit) = &reading.time_unit {
        entries.push(Entry::parse(&["unit"], &Value::str(unit))?);
    }
    if reading.all_succeeded {
        entries.push(Entry::Outcome("".into(), Meaning::Completed));
    }
    Ok(entries)
}

/// The encoding with that label in the Encoding Standard of the web.
pub(crate) fn encoding_named(label: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label_no_replacement(label.as_bytes()).ok_or_else(|| {
        format!(
            "no encoding is called {label:?}; there are windows-1252, utf-16le, shift_jis, gbk and \
             the other labels of https://encoding.spec.whatwg.org/#names-and-labels"
        )
    })
}

/// The format of that name.
pub(crate) fn format_named(word: &str) -> Result<Format, Failure> {
    let known = Format::all()
        .map(Format::name)
        .collect::<Vec<_>>()
        .join(", ");
    Format::from_name(word)
        .ok_or_else(|| Failure::usage(anyhow!("no format is called {word:?}; there are {known}")))
}

/// What is known of the value that each object started with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Beginning {
    /// The user gave the initial value, or the format states it.
    Known,
    /// The format cannot state an initial value, and the user gave none.
    Unstated,
    /// Any initial value that explains the history is accepted.
    Any,
}

/// The value of `--initial` that means [`Beginning::Any`].
const UNKNOWN: &str = "unknown";

/// The header key under which `convert` records the original file's ambiguities, as pairs of a kind
/// and a sentence.
pub(crate) const DOUBTS: &str = "doubts";

pub(crate) fn doubts_in(header: &Header) -> &[Value] {
    match header.get(DOUBTS) {
        Some(Value::List(entries)) => entries,
        _ => &[],
    }
}

impl Beginning {
    /// Determines whether the initial value is known: from the options, or else from the file,
    /// including the notes that `convert` left in its header.
    pub(crate) fn of(reading: &Reading, header: &Header, states_initial: bool) -> Self {
        match reading.initial.as_deref() {
            Some(UNKNOWN) => Beginning::Any,
            Some(_) => Beginning::Known,
            None if reading.initial_by_key.is_some() => Beginning::Known,
            None if !states_initial => Beginning::Unstated,
            None if header.initial.is_some() => Beginning::Known,
            None => {
                let kept = doubts_in(header).iter().find_map(Beginning::of_doubt);
                kept.unwrap_or(Beginning::Known)
            }
        }
    }

    /// The entry for the header's `doubts` with which a converted file records that its initial
    /// value is unknown.
    pub(crate) fn as_doubt(self) -> Option<Value> {
        let pair = match self {
            Beginning::Known => return None,
            Beginning::Unstated => ["unstated-start", "the original states no initial value"],
            Beginning::Any => ["unknown-start", "converted with --initial unknown"],
        };
        Some(Value::list(pair.map(Value::str)))
    }

    /// Parses an entry of the header's `doubts` that says the initial value is unknown. `None` for
    /// any other entry.
    pub(crate) fn of_doubt(doubt: &Value) -> Option<Self> {
        let Value::List(pair) = doubt else {
            return None;
        };
        match pair.first()? {
            Value::Str(word) if &**word == "unstated-start" => Some(Beginning::Unstated),
            Value::Str(word) if &**word == "unknown-start" => Some(Beginning::Any),
            _ => None,
        }
    }
}

/// The value that each object starts with: from `--initial`, or else from the header.
pub(crate) fn initial(header: &Header, reading: &Reading) -> Result<Option<Value>, Failure> {
    match &reading.initial {
        None => Ok(header.initial.clone()),
        Some(word) if word == UNKNOWN => Ok(None),
        Some(json) => {
            let value = Value::parse(json).context("--initial is not a JSON value");
            value.map(Some).map_err(Failure::usage)
        }
    }
}

/// What elle-cli calls the workloads of the model `txn`.
const ELLE_MODELS: [&str; 4] = ["list-append", "rw-register", "bank", "long-fork"];

/// Other tools' model names, each with the model and the consistency promise that it means here. A
/// number may follow the name.
const PROMISING_MODELS: [(&str, Model, &str); 9] = [
    ("set-full", Model::Set, "set-full"),
    ("broadcast", Model::Set, "eventual"),
    ("g-set", Model::Set, "eventual"),
    ("g-counter", Model::Counter, "eventual"),
    ("pn-counter", Model::Counter, "eventual"),
    ("kafka", Model::Stream, "stream"),
    ("semaphore", Model::Mutex, "semaphore"),
    ("reentrant-lock", Model::Mutex, "reentrant"),
    ("reentrant-mutex", Model::Mutex, "reentrant"),
];

/// The model and the promise that a word stands for, if it is one of the [`PROMISING_MODELS`].
pub(crate) fn promising_model(word: &str) -> Option<(Model, Result<Promise, String>)> {
    let word = word.to_lowercase().replace('_', "-");
    let (name, rest) = word.split_once([' ', '=']).unwrap_or((&word, ""));
    let (_, model, promise) = PROMISING_MODELS.iter().find(|(known, ..)| *known == name)?;
    Some((*model, format!("{promise} {rest}").trim().parse()))
}

/// The model of that name.
pub(crate) fn model_named(word: Option<&str>) -> Result<Option<Model>, Failure> {
    let Some(word) = word else { return Ok(None) };
    if ELLE_MODELS.contains(&word) {
        return Ok(Some(Model::Txn));
    }
    if let Some((model, _)) = promising_model(word) {
        return Ok(Some(model));
    }
    let known = Model::choices();
    let unknown = || Failure::usage(anyhow!("no model is called {word:?}; use {known}"));
    Model::from_name(word).map(Some).ok_or_else(unknown)
}
