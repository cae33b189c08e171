//! The TOML file that says how to interpret a history. `--reading` reads it, and `--print-reading`
//! writes it.

use anyhow::{Context, anyhow};
use testimony_history::account::{Account, Doubt, DraftReading};
use testimony_history::{Entry, Model, Part, Value, Warning};

use crate::files::reading::options::{FailedCas, Reading, YesOrNo};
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
            let typed: testimony_history::Reading = self.columns.iter().flat_map(typed).collect();
            typed.settles(entry)
        };
        reading.entries.retain(|entry| !is_typed(entry));
        Ok(reading)
    }

    /// Sets the option that one top-level key of the TOML file of `--reading` names. Fails if the
    /// key is unknown, or if its value has the wrong type.
    fn apply_setting(&mut self, key: &str, setting: &toml::Value) -> anyhow::Result<()> {
        let value = value_of(setting)?;
        let type_error = |expected: &str| anyhow!("{key} must be {expected}, not {value}");
        let as_text = setting.as_str().ok_or_else(|| type_error("a text"));
        let as_bool = setting.as_bool().ok_or_else(|| type_error("true or false"));

        // An option that is set already comes from the command line, which takes precedence.
        match key {
            "model" => self.model = self.model.take().or(Some(as_text?.to_owned())),
            "format" => self.format = self.format.take().or(Some(as_text?.to_owned())),
            "initial" => self.initial = self.initial.take().or(Some(as_text?.to_owned())),
            "keyed" => {
                let answer = if as_bool? { YesOrNo::Yes } else { YesOrNo::No };
                self.keyed = self.keyed.or(Some(answer));
            }
            "as-text" => self.as_text |= as_bool?,
            "failed-cas" => {
                let meaning = match as_text?.to_lowercase().as_str() {
                    "detect" => FailedCas::Detect,
                    "silent" => FailedCas::Silent,
                    "mismatch" => FailedCas::Mismatch,
                    _ => return Err(type_error("detect, silent or mismatch")),
                };
                if let FailedCas::Detect = self.failed_cas {
                    self.failed_cas = meaning;
                }
            }
            "clock-error" => {
                let error = humantime::parse_duration(as_text?)
                    .map_err(|_| type_error("such as \"2ms\""))?;
                self.clock_error = self.clock_error.or(Some(error));
            }
            "not-clients" => {
                let names = setting
                    .as_array()
                    .ok_or_else(|| type_error("a list of names"))?;
                for name in names {
                    self.not_client.push(match name.as_str() {
                        Some(text) => text.to_owned(),
                        None => name.to_string(),
                    });
                }
            }
            "fields" | "outcomes" | "operations" | "updates" => {
                for (name, value) in setting.as_table().ok_or_else(|| type_error("a table"))? {
                    let entry = Entry::parse(&[key, name], &value_of(value)?);
                    self.entries.push(entry.map_err(anyhow::Error::msg)?);
                }
            }
            _ => {
                let entry = Entry::parse(&[key], &value).map_err(anyhow::Error::msg)?;
                self.entries.push(entry);
            }
        }
        Ok(())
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

/// Writes a draft for `--reading` for a history that could not be read, with stubs for the user to
/// fill in. `start` holds the history's first lines.
pub(crate) fn write_draft(
    name: &str,
    error: &str,
    draft: &DraftReading,
    start: &[String],
) -> String {
    let mut text = comment(&format!(
        "A draft of a reading for {name}, which is refused: {error}"
    ));
    if draft.needs_json {
        text += "# EDN is read only as events. Write these maps as JSON first.\n";
    }
    text += "# Complete it, and give it to `testimony check --reading FILE`. The file begins:\n";
    text.extend(start.iter().map(|line| comment(&format!("  {line}"))));

    text += "\n";
    let entries = draft.reading.entries();
    for entry in entries {
        text += &format!("{entry}\n");
    }

    let stub = |part: &Part| format!("# fields.{} = \"FIELD\"\n", part.name());
    if !draft.lacking.is_empty() {
        text += "\n# Name the field of each of these parts.\n";
        text.extend(draft.lacking.iter().map(stub));
    }

    if !draft.unread.is_empty() {
        text += "\n";
        text += &comment(&format!(
            "These fields have no part yet: {}",
            draft.unread.join(", ")
        ));
        text += "# If one of them is one of these parts, name it.\n";
        let usual = [
            Part::Process,
            Part::Key,
            Part::Value,
            Part::Output,
            Part::Status,
        ];
        for part in &usual {
            let has_field = entries
                .iter()
                .any(|entry| matches!(entry, Entry::Fields(named, ..) if named == part));
            if !has_field {
                text += &stub(part);
            }
        }
    }

    text += "\n# Say what your own words for operations and outcomes mean.\n\
             # operations.WORD = \"write\"    # or \"read\", \"cas\", \"skip\", ...\n\
             # outcomes.WORD = \"failed\"     # or \"completed\", or \"unknown\" if it may take effect\n";
    text + "\n# If no reading fits, `testimony manual recording` shows a converter of ten lines.\n"
}

/// Writes as commented TOML how a history was interpreted. Ambiguous choices are commented out, so
/// that the verdict stays the same until the user picks one.
pub(crate) fn write(name: &str, typed: &Reading, read: Option<Inferred<'_>>) -> String {
    let mut text = comment(&format!("How Testimony reads {name}."));
    text += "# Correct it, and give it to `testimony check --reading FILE`. An entry that is left\n\
             # out is inferred. `testimony manual history-format` lists all entries.\n\n";
    let Some(Inferred {
        account,
        model,
        examples,
        decisive,
    }) = read
    else {
        return text
            + "# The format of this file states what each part is, so nothing is inferred.\n";
    };
    text += &options(typed, model);

    if !examples.is_empty() {
        text += "\n# One record of each function, as written and as understood.\n";
    }
    for example in examples {
        text.extend(example.to_string().lines().map(comment));
    }

    text += &section(
        "The field that holds each part. Several fields of the key form it together.",
        account,
        |entry| matches!(entry, Entry::Fields(..)),
    );
    text += &section(
        "What each outcome means: completed, failed, unknown, absent or refused.",
        account,
        |entry| matches!(entry, Entry::Outcome(..)),
    );
    text += &section(
        "The function that each operation means, or \"skip\" to leave it out.",
        account,
        |entry| matches!(entry, Entry::Operation(..)),
    );
    text += &section(
        "Units, order, answers and ignored fields.",
        account,
        |entry| {
            !matches!(
                entry,
                Entry::Fields(..) | Entry::Outcome(..) | Entry::Operation(..)
            )
        },
    );

    if !account.unread.is_empty() {
        text += "\n# These fields are not read. Give each a part above, or list it as ignored.\n";
        text += &comment(&Entry::Ignore(account.unread.clone()).to_string());
    }
    if !account.partly_read.is_empty() {
        text += "\n";
        text += &comment(&format!(
            "Updates have values that are not read in: {}",
            account.partly_read.join(", ")
        ));
    }

    text += &questions(&account.doubts, decisive.as_deref());
    text += &format!("\n# The file has {} records.\n", account.records);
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

/// The TOML lines for the options that are not an [`Entry`], such as the model and the format.
fn options(typed: &Reading, model: Option<Model>) -> String {
    let mut lines = vec![match model {
        Some(model) => format!("model = \"{model}\""),
        None => format!("# model = one of {}", Model::choices()),
    }];

    if let Some(format) = typed.format.as_deref() {
        lines.push(format!("format = {}", toml::Value::from(format)));
    }
    if let Some(initial) = typed.initial.as_deref() {
        lines.push(format!("initial = {}", toml::Value::from(initial)));
    }
    if let Some(keyed) = typed.keyed {
        lines.push(format!("keyed = {}", matches!(keyed, YesOrNo::Yes)));
    }
    if typed.as_text {
        lines.push("as-text = true".to_owned());
    }
    match typed.failed_cas {
        FailedCas::Detect => {}
        FailedCas::Silent => lines.push("failed-cas = \"silent\"".to_owned()),
        FailedCas::Mismatch => lines.push("failed-cas = \"mismatch\"".to_owned()),
    }
    if let Some(error) = typed.clock_error.map(humantime::format_duration) {
        lines.push(format!("clock-error = \"{error}\""));
    }
    if !typed.not_client.is_empty() {
        lines.push(format!(
            "not-clients = {}",
            toml::Value::from(typed.not_client.clone())
        ));
    }

    lines.join("\n") + "\n"
}
