//! The TOML file that says how to interpret a history. `--reading` reads it, and `--print-reading`
//! writes it.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use testimony_history::account::{Account, Doubt, DraftReading};
use testimony_history::{Encoding, Entry, FailedCas, Keyed, Model, Part, Value, Warning};

use crate::files::reading::encoding_named;
use crate::files::reading::options::Reading;
use crate::shell::failure::Failure;

impl Reading {
    /// Adds the options from the file of `--reading`. Options on the command line take precedence.
    pub(crate) fn with_its_file(&self) -> Result<Reading, Failure> {
        let mut reading = self.clone();
        let Some(path) = &self.reading_file else {
            return Ok(reading);
        };
        let mut read = || {
            let text = std::fs::read_to_string(path).context("it cannot be read")?;
            let text = text.trim_start_matches('\u{feff}');
            let table: toml::Table = text.parse().map_err(|error: toml::de::Error| {
                let before = error.span().and_then(|span| text.get(..span.start));
                let line = before.unwrap_or_default().matches('\n').count() + 1;
                anyhow!("line {line}: {}", error.message())
            })?;
            table
                .iter()
                .try_for_each(|(key, value)| reading.apply_setting(key, value))
        };
        read()
            .with_context(|| path.display().to_string())
            .map_err(Failure::usage)?;
        let is_typed = |entry: &Entry| {
            let typed =
                |(part, _): &(String, String)| Entry::parse(&["fields", part], &Value::list([]));
            let typed: testimony_history::Reading =
                self.given.columns.iter().flat_map(typed).collect();
            typed.settles(entry)
        };
        reading.entries.retain(|entry| !is_typed(entry));
        Ok(reading)
    }

    /// Applies one top-level setting of a TOML configuration file, such as `model = "queue"`. Fails
    /// if the key is unknown, or if its value has the wrong type.
    fn apply_setting(&mut self, key: &str, value: &toml::Value) -> anyhow::Result<()> {
        let setting = TomlSetting::new(key, value)?;

        // Keep an option that is already set, because the command line takes precedence.
        match key {
            "model" => set_if_unset(&mut self.model, setting.text()?),
            "format" => set_if_unset(&mut self.format, setting.text()?),
            "initial" => set_if_unset(&mut self.initial, setting.text()?),
            "encoding" => set_if_unset(&mut self.given.encoding, setting.encoding()?),
            "keyed" => set_if_default(&mut self.given.keyed, setting.keyed()?),
            "clock-error" => set_if_unset(&mut self.given.clock_error, setting.duration()?),
            "failed-cas" => set_if_default(&mut self.given.failed_cas, setting.failed_cas()?),
            "as-text" => self.as_text |= setting.boolean()?,
            "not-clients" => self.given.not_clients.extend(setting.names()?),
            "fields" | "outcomes" | "operations" | "updates" => {
                self.entries.extend(setting.table_entries()?);
            }
            _ => self.entries.push(setting.single_entry()?),
        }
        Ok(())
    }
}

fn set_if_default<T: Default + PartialEq>(option: &mut T, value: T) {
    if *option == T::default() {
        *option = value;
    }
}

fn set_if_unset<T>(option: &mut Option<T>, value: T) {
    option.get_or_insert(value);
}

/// A top-level key of a TOML file with its value. Each accessor fails on a value of another type.
struct TomlSetting<'a> {
    key: &'a str,
    raw: &'a toml::Value,
    value: Value,
}

impl<'a> TomlSetting<'a> {
    fn new(key: &'a str, raw: &'a toml::Value) -> anyhow::Result<Self> {
        let value = value_of(raw)?;
        Ok(TomlSetting { key, raw, value })
    }

    fn type_error(&self, expected: &str) -> anyhow::Error {
        anyhow!("{} must be {expected}, not {}", self.key, self.value)
    }

    fn text(&self) -> anyhow::Result<String> {
        let text = self.raw.as_str().ok_or_else(|| self.type_error("a text"))?;
        Ok(text.to_owned())
    }

    fn boolean(&self) -> anyhow::Result<bool> {
        self.raw
            .as_bool()
            .ok_or_else(|| self.type_error("true or false"))
    }

    fn keyed(&self) -> anyhow::Result<Keyed> {
        let is_yes = self.boolean()?;
        Ok(if is_yes { Keyed::Yes } else { Keyed::No })
    }

    fn encoding(&self) -> anyhow::Result<&'static Encoding> {
        encoding_named(&self.text()?).map_err(anyhow::Error::msg)
    }

    fn duration(&self) -> anyhow::Result<Duration> {
        humantime::parse_duration(&self.text()?).map_err(|_| self.type_error("such as \"2ms\""))
    }

    fn failed_cas(&self) -> anyhow::Result<FailedCas> {
        match self.text()?.to_lowercase().as_str() {
            "detect" => Ok(FailedCas::Detect),
            "silent" => Ok(FailedCas::Silent),
            "mismatch" => Ok(FailedCas::Mismatch),
            _ => Err(self.type_error("detect, silent or mismatch")),
        }
    }

    /// Returns the elements of a list as text: `["admin", 7]` gives `admin` and `7`.
    fn names(&self) -> anyhow::Result<Vec<Arc<str>>> {
        let Some(list) = self.raw.as_array() else {
            return Err(self.type_error("a list of names"));
        };
        let names = list.iter().map(|name| match name.as_str() {
            Some(text) => text.into(),
            None => name.to_string().into(),
        });
        Ok(names.collect())
    }

    /// Parses each line of a table such as `[fields]`.
    fn table_entries(&self) -> anyhow::Result<Vec<Entry>> {
        let Some(table) = self.raw.as_table() else {
            return Err(self.type_error("a table"));
        };
        let mut entries = Vec::new();
        for (name, value) in table {
            let entry = Entry::parse(&[self.key, name], &value_of(value)?);
            entries.push(entry.map_err(anyhow::Error::msg)?);
        }
        Ok(entries)
    }

    fn single_entry(&self) -> anyhow::Result<Entry> {
        Entry::parse(&[self.key], &self.value).map_err(anyhow::Error::msg)
    }
}

fn value_of(value: &toml::Value) -> anyhow::Result<Value> {
    Ok(Value::parse(&serde_json::to_string(value)?)?)
}

/// Formats `text` as a TOML comment of one line, with spaces in place of control characters.
fn comment(text: &str) -> String {
    format!("# {}\n", text.replace(char::is_control, " "))
}

/// What the reader inferred about the fields and the model of another tool's file.
pub(crate) struct Inferred<'a> {
    pub(crate) account: &'a Account,
    pub(crate) model: Option<Model>,
    pub(crate) examples: Vec<Warning>,
    /// The ambiguities that change the verdict. `None` if the file has no verdict.
    pub(crate) decisive: Option<Vec<Doubt>>,
}

/// Generates a template for a "reading": a TOML file that tells the importer what each field of a
/// log means. `draft` holds what could be guessed from a log that was rejected with `error`, and
/// the user completes the rest.
pub(crate) fn write_draft(
    file_name: &str,
    error: &str,
    draft: &DraftReading,
    first_lines: &[String],
) -> String {
    // Say what went wrong, and quote the log so that the user can see its field names.
    let mut text = comment(&format!(
        "A draft of a reading for {file_name}, which is refused: {error}"
    ));

    // Custom fields cannot be mapped in EDN (Clojure's data format), so ask for a conversion.
    if draft.needs_json {
        text += "# EDN is read only as events. Write these maps as JSON first.\n";
    }
    text += "# Complete it, and give it to `testimony check --reading FILE`. The file begins:\n";
    for line in first_lines {
        text += &comment(&format!("  {line}"));
    }
    text += "\n";

    // Fill in the settings that could be inferred.
    let inferred_settings = draft.reading.entries();
    for setting in inferred_settings {
        text += &format!("{setting}\n");
    }

    // Leave placeholders for the rest.
    let missing_fields = &draft.lacking;
    text += &placeholders_for_required_fields(missing_fields);
    text += &placeholders_for_unrecognised_fields(draft);
    text + TEMPLATE_FOOTER
}

/// The end of every template that [`write_draft`] generates.
const TEMPLATE_FOOTER: &str = "\n# Say what your own words for operations and outcomes mean.\n\
    # operations.WORD = \"write\"    # or \"read\", \"cas\", \"skip\", ...\n\
    # outcomes.WORD = \"failed\"     # or \"completed\", or \"unknown\" if it may take effect\n\
    \n# If no reading fits, `testimony manual recording` shows a converter of ten lines.\n";

/// The parts that an unrecognised field most often holds.
const USUAL_PARTS: [Part; 5] = [
    Part::Process,
    Part::Key,
    Part::Value,
    Part::Output,
    Part::Status,
];

/// Asks the user for the field of each missing part. Empty if none is missing.
fn placeholders_for_required_fields(missing: &[Part]) -> String {
    if missing.is_empty() {
        return String::new();
    }
    let mut text = "\n# Name the field of each of these parts.\n".to_owned();
    text.extend(missing.iter().map(|part| field_placeholder(part.name())));
    text
}

/// Lists the fields that were not recognised, if any, and the parts that they may hold.
fn placeholders_for_unrecognised_fields(draft: &DraftReading) -> String {
    if draft.unread.is_empty() {
        return String::new();
    }
    let fields = draft.unread.join(", ");
    let mut text = "\n".to_owned();
    text += &comment(&format!("These fields have no part yet: {fields}"));
    text += "# If one of them is one of these parts, name it.\n";

    let entries = draft.reading.entries();
    for part in &USUAL_PARTS {
        let has_field = entries
            .iter()
            .any(|entry| matches!(entry, Entry::Fields(named, ..) if named == part));
        if !has_field {
            text += &field_placeholder(part.name());
        }
    }
    text
}

fn field_placeholder(part_name: &str) -> String {
    format!("# fields.{part_name} = \"FIELD\"\n")
}

/// Writes as commented TOML how a log file was interpreted, so that the user can correct it.
/// Ambiguous choices are commented out, so the verdict stays the same until the user picks one.
pub(crate) fn write(name: &str, user_options: &Reading, inferred: Option<Inferred<'_>>) -> String {
    let mut text = comment(&format!("How Testimony reads {name}."));
    text += "# Correct it, and give it to `testimony check --reading FILE`. An entry that is left\n\
             # out is inferred. `testimony manual history-format` lists all entries.\n\n";
    let Some(inferred) = inferred else {
        return text
            + "# The format of this file states what each part is, so nothing is inferred.\n";
    };
    let account = inferred.account;

    text += &options(user_options, inferred.model);
    text += &example_records(&inferred.examples);
    text += &inferred_settings(account);
    text += &unread_fields(account);
    text += &questions(&account.doubts, inferred.decisive.as_deref());
    text + &record_counts(account)
}

/// Quotes sample records as TOML comments. Empty if there are none.
fn example_records(examples: &[Warning]) -> String {
    let mut text = String::new();
    if !examples.is_empty() {
        text += "\n# One record of each function, as written and as understood.\n";
    }
    for example in examples {
        text.extend(example.to_string().lines().map(comment));
    }
    text
}

/// Writes the settings that the importer inferred as TOML, grouped by kind.
fn inferred_settings(account: &Account) -> String {
    let fields = section(
        "The field that holds each part. Several fields of the key form it together.",
        account,
        |entry| matches!(entry, Entry::Fields(..)),
    );
    let outcomes = section(
        "What each outcome means: completed, failed, unknown, absent or refused.",
        account,
        |entry| matches!(entry, Entry::Outcome(..)),
    );
    let operations = section(
        "The function that each operation means, or \"skip\" to leave it out.",
        account,
        |entry| matches!(entry, Entry::Operation(..)),
    );
    let others = section(
        "Units, order, answers and ignored fields.",
        account,
        |entry| {
            !matches!(
                entry,
                Entry::Fields(..) | Entry::Outcome(..) | Entry::Operation(..)
            )
        },
    );
    [fields, outcomes, operations, others].concat()
}

/// Names, in TOML comments, the fields that the importer skipped wholly or in part.
fn unread_fields(account: &Account) -> String {
    let mut text = String::new();
    if !account.unread.is_empty() {
        text += "\n# These fields are not read. Give each a part above, or list it as ignored.\n";
        text += &comment(&Entry::Ignore(account.unread.clone()).to_string());
    }
    if !account.partly_read.is_empty() {
        let fields = account.partly_read.join(", ");
        text += "\n";
        text += &comment(&format!(
            "Updates have values that are not read in: {fields}"
        ));
    }
    text
}

/// Says in TOML comments how many records the file has, in all and in each group.
fn record_counts(account: &Account) -> String {
    let mut text = format!("\n# The file has {} records.\n", account.records);
    for group in &account.groups {
        text += &comment(&group.to_string());
    }
    text
}

/// The entries of the account's reading that belong under `title`. Empty if there are none.
fn section(title: &str, account: &Account, belongs: fn(&Entry) -> bool) -> String {
    let lines: Vec<String> = account
        .reading
        .entries()
        .iter()
        .filter(|entry| belongs(entry))
        .map(ToString::to_string)
        .collect();
    if lines.is_empty() {
        return String::new();
    }
    format!("\n# {title}\n{}\n", lines.join("\n"))
}

/// Lists each ambiguity of a history once, as TOML comments, with the entries that would resolve
/// it. If the file has a verdict, only the `decisive` ones are listed, which would change it.
fn questions(all: &[Doubt], decisive: Option<&[Doubt]>) -> String {
    let mut questions = Vec::new();
    for doubt in decisive.unwrap_or(all) {
        // A file without a verdict has bigger problems than such a doubt.
        if decisive.is_none() && is_about_outcome_marker(doubt) {
            continue;
        }
        if doubt.narrower.is_empty() {
            add_question(&mut questions, doubt);
        }
        for narrower in &doubt.narrower {
            add_question(&mut questions, narrower);
        }
    }

    let mut text = String::new();
    for ReadingQuestion { question, entries } in questions {
        text += "\n";
        text += &comment(&question);
        text.extend(entries.iter().map(|entry| comment(&entry.to_string())));
    }
    if decisive.is_some_and(|decisive| decisive.len() < all.len()) {
        text +=
            "\n# Further alternatives change no verdict with these options, and are not listed.\n";
    }
    text
}

/// An ambiguity in words, and the entries of a reading among which the user can choose.
struct ReadingQuestion<'a> {
    question: String,
    entries: Vec<&'a Entry>,
}

/// Adds a doubt to `questions`. Doubts that ask the same question share one list of entries.
fn add_question<'a>(questions: &mut Vec<ReadingQuestion<'a>>, doubt: &'a Doubt) {
    let question = format!("Line {}: {}. To settle it:", doubt.line, doubt.question);
    let index = questions
        .iter()
        .position(|listed| listed.question == question);
    let listed = match index {
        Some(index) => &mut questions[index],
        None => questions.push_mut(ReadingQuestion {
            question,
            entries: Vec::new(),
        }),
    };

    let choices = doubt
        .as_read
        .iter()
        .chain([&doubt.otherwise])
        .chain(&doubt.further);
    for entry in choices {
        if !listed.entries.contains(&entry) {
            listed.entries.push(entry);
        }
    }
}

/// Whether the doubt is that a field's value may mark an outcome.
fn is_about_outcome_marker(doubt: &Doubt) -> bool {
    matches!(&doubt.otherwise, Entry::Outcome(word, _) if word.contains('='))
}

/// Serialises the command-line options as TOML, one to a line: `--as-text` becomes
/// `as-text = true`. Options that the user did not set are left out.
fn options(args: &Reading, model: Option<Model>) -> String {
    let mut lines = Vec::new();

    // Always mention the data model (such as a queue), because no check can run without one.
    match model {
        Some(model) => lines.push(format!("model = \"{model}\"")),
        None => lines.push(format!("# model = one of {}", Model::choices())),
    }

    if let Some(format) = args.format.as_deref() {
        lines.push(toml_line("format", format));
    }
    if let Some(encoding) = args.given.encoding {
        lines.push(toml_line("encoding", encoding.name()));
    }
    if let Some(initial_value) = args.initial.as_deref() {
        lines.push(toml_line("initial", initial_value));
    }
    if args.given.keyed != Keyed::Detect {
        lines.push(toml_line("keyed", args.given.keyed == Keyed::Yes));
    }
    if args.as_text {
        lines.push(toml_line("as-text", true));
    }
    match args.given.failed_cas {
        FailedCas::Detect => {} // This is the default.
        FailedCas::Silent => lines.push(toml_line("failed-cas", "silent")),
        FailedCas::Mismatch => lines.push(toml_line("failed-cas", "mismatch")),
    }
    if let Some(duration) = args.given.clock_error.map(humantime::format_duration) {
        lines.push(format!("clock-error = \"{duration}\""));
    }
    if !args.given.not_clients.is_empty() {
        let names = Vec::from_iter(args.given.not_clients.iter().map(|name| &**name));
        lines.push(toml_line("not-clients", names));
    }

    lines.join("\n") + "\n"
}

/// Formats `key = value`, with the value quoted as TOML requires.
fn toml_line(key: &str, value: impl Into<toml::Value>) -> String {
    let value: toml::Value = value.into();
    format!("{key} = {value}")
}
