//! Text with placeholders, such as `/kv/{key}`.
//!
//! A placeholder is a word of lower-case letters and hyphens in braces; `{{` is one brace. Any
//! other brace stands for itself, so that JSON can be written as it is. A word that means nothing
//! where it stands is an error, and so is one that has a meaning and is written otherwise: what is
//! misspelt would go to the system as it stands. `{var.NAME}` is a variable of the scenario,
//! and `{service.NAME.port}` a part of a service's address.

mod shell;

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::service::ServiceWord;

/// How the placeholder of a variable begins.
pub const VARIABLE: &str = "var.";

/// The placeholders that one part of a scenario allows.
pub trait Vocabulary {
    /// The name of that part of the scenario, for error messages.
    const PLACE: &'static str;
    /// The names of the allowed placeholders.
    const WORDS: &'static [&'static str];
    /// Whether this part of the scenario allows `{var.NAME}`.
    const HAS_VARIABLES: bool = false;
    /// Whether this part of the scenario allows `{service.NAME.ip}` and `{service.NAME.port}`.
    const HAS_SERVICES: bool = false;
}

/// The placeholders of the command, the environment and the files that start a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InStart {}

/// The placeholders of a shell command that sets a cluster up or changes its members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InSetup {}

/// The placeholders of one entry of `{peers}` or `{members}`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InPeer {}

/// The placeholders of an operation's HTTP request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InCall {}

/// The placeholders of a command that injects, verifies or heals a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InCommand {}

/// The placeholders of a request's header: there are none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum InHeader {}

/// The placeholders of a JSON pointer into the answer to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum InAnswer {}

/// The placeholders of a JSON pointer into a node's status: there are none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum InStatus {}

impl Vocabulary for InStart {
    const HAS_SERVICES: bool = true;
    const HAS_VARIABLES: bool = true;
    const PLACE: &'static str = "a node's start command";
    const WORDS: &'static [&'static str] = {
        let (shared, _only_in_setup) = InSetup::WORDS.split_at(InSetup::WORDS.len() - 3);
        shared
    };
}

impl Vocabulary for InSetup {
    const HAS_SERVICES: bool = true;
    const HAS_VARIABLES: bool = true;
    const PLACE: &'static str = "a command of `setup` or `members`";
    const WORDS: &'static [&'static str] = &[
        "node",
        "ip",
        "port",
        "peer-port",
        "extra-port",
        "peers",
        "members",
        "data",
        "absolute-data",
        "id",
        "role",
        "extra-port-2",
        "extra-port-3",
        "first-ip",
        "first-port",
        "first-peer-port",
        "via-ip",
        "via-port",
        "service",
    ];
}

impl Vocabulary for InPeer {
    const PLACE: &'static str = "`peer`";
    const WORDS: &'static [&'static str] = &[
        "node",
        "ip",
        "port",
        "id",
        "role",
        "client-port",
        "extra-port",
        "extra-port-2",
        "extra-port-3",
    ];
}

impl Vocabulary for InCall {
    const HAS_VARIABLES: bool = true;
    const PLACE: &'static str = "a request";
    const WORDS: &'static [&'static str] = &["key", "value", "old", "new"];
}

impl Vocabulary for InCommand {
    const HAS_VARIABLES: bool = true;
    const PLACE: &'static str = "a command";
    const WORDS: &'static [&'static str] = &["node", "url", "host", "port"];
}

impl Vocabulary for InHeader {
    const PLACE: &'static str = "a header";
    const WORDS: &'static [&'static str] = &[];
}

impl Vocabulary for InAnswer {
    const PLACE: &'static str = "a pointer into an answer";
    const WORDS: &'static [&'static str] = InCall::WORDS;
}

impl Vocabulary for InStatus {
    const PLACE: &'static str = "a pointer into a node's status";
    const WORDS: &'static [&'static str] = &[];
}

/// Text with placeholders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Template<V> {
    source: String,
    parts: Vec<Part>,
    vocabulary: PhantomData<V>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Text(String),
    Slot {
        word: &'static str,
        /// Whether the placeholder stands within double quotes.
        quoted: bool,
    },
    Variable {
        /// The variable's name with the prefix `var.`, or a [`ServiceWord`].
        word: String,
        quoted: bool,
    },
}

impl<V: Vocabulary> Template<V> {
    /// Splits a text such as `/kv/{key}` into literal parts and placeholders. `{{` is one brace.
    ///
    /// # Errors
    /// If it has a placeholder that means nothing here; the error lists those that do.
    pub fn parse(source: &str) -> Result<Self, String> {
        let mut parts = Parts::default();
        let mut rest = source;
        while let Some(brace) = rest.find('{') {
            parts.push_text(&rest[..brace]);
            let consumed = Self::parse_at_brace(&rest[brace..], &mut parts)?;
            rest = &rest[brace + consumed..];
        }
        refuse_unopened::<V>(source)?;
        parts.push_text(rest);

        Ok(Template {
            source: source.to_owned(),
            parts: parts.list,
            vocabulary: PhantomData,
        })
    }

    /// Adds the placeholder or literal brace at the start of `text` to `parts`, and returns the
    /// number of bytes consumed.
    fn parse_at_brace(text: &str, parts: &mut Parts) -> Result<usize, String> {
        if text.starts_with("{{") {
            parts.push_text("{");
            Ok("{{".len())
        } else if let Some(name) = leading_variable(text) {
            // `{var.NAME}`
            parts.push_variable(check_variable_allowed::<V>(name)?);
            Ok(name.len() + "{}".len())
        } else if let Some(name) = leading_word_with_prefix(text, ServiceWord::PREFIX)
            && V::HAS_SERVICES
        {
            // `{service.NAME.port}`
            parts.push_variable(check_service_word(name)?);
            Ok(name.len() + "{}".len())
        } else if let Some(name) = leading_placeholder(text) {
            // `{key}`
            parts.push_placeholder(look_up_placeholder::<V>(name)?);
            Ok(name.len() + "{}".len())
        } else {
            // Any other brace stands for itself, so that JSON can be written as it is.
            refuse_misspelt::<V>(text)?;
            parts.push_text("{");
            Ok("{".len())
        }
    }

    /// Reads a text in which only `{var.NAME}` is a placeholder, and `{{` stays as it is.
    pub(super) fn parse_variables(source: &str) -> Self {
        let mut parts = Parts::default();
        let mut rest = source;
        while let Some(at) = rest.find('{') {
            let from_brace = &rest[at..];
            if let Some(word) = leading_variable(from_brace) {
                parts.push_text(&rest[..at]);
                parts.push_variable(word);
                rest = &from_brace[word.len() + 2..];
            } else {
                let end = at + if from_brace.starts_with("{{") { 2 } else { 1 };
                parts.push_text(&rest[..end]);
                rest = &rest[end..];
            }
        }
        parts.push_text(rest);
        Template {
            source: source.to_owned(),
            parts: parts.list,
            vocabulary: PhantomData,
        }
    }

    /// Whether the placeholder stands in it.
    pub fn has(&self, word: &str) -> bool {
        let is_word =
            |part: &Part| matches!(part, Part::Slot { word: found, .. } if *found == word);
        self.parts.iter().any(is_word)
    }

    /// Whether the template is JSON, by how it begins.
    pub fn is_json(&self) -> bool {
        let begins = |text: &str| text.trim_start().starts_with(['{', '[', '"']);
        matches!(self.parts.first(), Some(Part::Text(text)) if begins(text))
    }

    /// The placeholders in the template.
    pub fn words(&self) -> impl Iterator<Item = &'static str> + '_ {
        self.parts.iter().filter_map(|part| match part {
            Part::Slot { word, .. } => Some(*word),
            Part::Text(_) | Part::Variable { .. } => None,
        })
    }

    /// The placeholders in the template that are parts of a service's address.
    pub(super) fn service_words(&self) -> impl Iterator<Item = ServiceWord<'_>> {
        self.parts.iter().filter_map(|part| match part {
            Part::Variable { word, .. } => ServiceWord::parse(word),
            Part::Text(_) | Part::Slot { .. } => None,
        })
    }

    /// The text with each placeholder replaced by what `fill` says of it; `fill` also hears
    /// whether it stands within double quotes. The word of a variable is `var.NAME`.
    pub fn filled(&self, mut fill: impl FnMut(&str, bool) -> String) -> String {
        let part = |part: &Part| match part {
            Part::Text(text) => text.clone(),
            Part::Slot { word, quoted } => fill(word, *quoted),
            Part::Variable { word, quoted } => fill(word, *quoted),
        };
        self.parts.iter().map(part).collect()
    }

    /// The text with the values of the `variables`, and with what `fill` says of the other
    /// placeholders.
    pub fn filled_text(
        &self,
        variables: &BTreeMap<String, String>,
        fill: impl Fn(&str) -> String,
    ) -> String {
        self.filled(|word, _| value(word, variables, &fill))
    }

    /// Fills the placeholders of a shell script. Each value is quoted, so that the shell reads it
    /// as text.
    pub fn filled_script(
        &self,
        variables: &BTreeMap<String, String>,
        fill: impl Fn(&str) -> String,
    ) -> String {
        let mut script = String::new();
        for part in &self.parts {
            script += &match part {
                Part::Text(text) => text.clone(),
                // `{peers}` and `{members}` are not quoted: the scenario formats them itself,
                // perhaps as several words.
                Part::Slot { word, .. } if matches!(*word, "peers" | "members") => fill(word),
                Part::Slot { word, .. } => shell::quote(&script, &fill(word)),
                Part::Variable { word, .. } => {
                    shell::quote(&script, &value(word, variables, &fill))
                }
            };
        }
        script
    }

    /// Fills the placeholders of a program and its arguments. The one after `sh -c` is a script.
    pub fn filled_command(
        words: &[Self],
        variables: &BTreeMap<String, String>,
        fill: impl Fn(&str) -> String,
    ) -> Vec<String> {
        let mut command = Vec::new();
        for word in words {
            command.push(if shell::is_script(&command) {
                word.filled_script(variables, &fill)
            } else {
                word.filled_text(variables, &fill)
            });
        }
        command
    }

    /// Converts the template to a vocabulary that includes all placeholders of its own.
    pub(super) fn widened<W>(&self) -> Template<W> {
        Template {
            source: self.source.clone(),
            parts: self.parts.clone(),
            vocabulary: PhantomData,
        }
    }

    /// The template's text, as it was written.
    pub fn source(&self) -> &str {
        &self.source
    }
}

/// The parts of a template parsed so far.
#[derive(Default)]
struct Parts {
    list: Vec<Part>,
    quoted: bool,
    escaped: bool,
}

impl Parts {
    fn push_text(&mut self, text: &str) {
        for letter in text.chars() {
            match letter {
                _ if self.escaped => self.escaped = false,
                '\\' => self.escaped = true,
                '"' => self.quoted = !self.quoted,
                _ => {}
            }
        }
        match self.list.last_mut() {
            Some(Part::Text(before)) => before.push_str(text),
            _ => self.list.push(Part::Text(text.to_owned())),
        }
    }

    fn push_placeholder(&mut self, word: &'static str) {
        let quoted = self.quoted;
        self.list.push(Part::Slot { word, quoted });
    }

    fn push_variable(&mut self, word: &str) {
        self.list.push(Part::Variable {
            word: word.to_owned(),
            quoted: self.quoted,
        });
    }
}

/// The value of a variable or another placeholder. No variable is missing, because a plan that uses
/// an undeclared one is refused.
fn value(
    word: &str,
    variables: &BTreeMap<String, String>,
    fill: impl Fn(&str) -> String,
) -> String {
    match word.strip_prefix(VARIABLE) {
        Some(name) => variables.get(name).cloned().unwrap_or_default(),
        None => fill(word),
    }
}

/// The names of all `{var.NAME}` in a text.
pub(crate) fn variables_in(text: &str) -> Vec<String> {
    let parts = Template::<InCommand>::parse_variables(text).parts;
    let name = |part| match part {
        Part::Variable { word, .. } => Some(word[VARIABLE.len()..].to_owned()),
        _ => None,
    };
    parts.into_iter().filter_map(name).collect()
}

/// The `var.NAME` in the braces that the text begins with.
fn leading_variable(text: &str) -> Option<&str> {
    leading_word_with_prefix(text, VARIABLE)
}

/// The word in the braces that the text begins with, if it has this prefix.
fn leading_word_with_prefix<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    let name = text.strip_prefix('{')?.strip_prefix(prefix)?;
    let length = name.find(|letter: char| !letter.is_alphanumeric() && !"_-.".contains(letter))?;
    (length > 0 && name[length..].starts_with('}')).then(|| &text[1..=prefix.len() + length])
}

fn check_service_word(word: &str) -> Result<&str, String> {
    match ServiceWord::parse(word) {
        Some(_) => Ok(word),
        None => Err(format!(
            "{{{word}}} is no part of an address: write {{service.NAME.ip}} or {{service.NAME.port}}"
        )),
    }
}

fn check_variable_allowed<V: Vocabulary>(word: &str) -> Result<&str, String> {
    let name = &word[VARIABLE.len()..];
    match V::PLACE {
        _ if V::HAS_VARIABLES => Ok(word),
        InHeader::PLACE => Err(format!(
            "a header takes a variable as ${{{name}}}, which makes it a secret"
        )),
        place => Err(format!("{place} takes no variables: remove {{{word}}}")),
    }
}

/// The word in the braces that the text begins with.
fn leading_placeholder(text: &str) -> Option<&str> {
    let (word, _) = text.strip_prefix('{')?.split_once('}')?;
    let is_word = |letter: char| letter.is_ascii_lowercase() || letter == '-' || letter == '_';
    let is_port = word.starts_with("extra-port-");
    (is_port || !word.is_empty() && word.chars().all(is_word)).then_some(word)
}

/// Words that are too common to suspect a misspelling: a shell's `${ID}` is none.
const COMMON: [&str; 2] = ["id", "role"];

/// Refuses `{ node }`, `{Node}` and `{node`. `{ node serve.js; }` of a shell is no mistake, nor is
/// a key of YAML.
fn refuse_misspelt<V: Vocabulary>(text: &str) -> Result<(), String> {
    let inside = text[1..].trim_start();
    let end = inside.find(|letter: char| !letter.is_ascii_alphabetic() && !"-_".contains(letter));
    let (word, rest) = inside.split_at(end.unwrap_or(inside.len()));
    let plain = word.to_ascii_lowercase().replace('_', "-");
    let is_over = rest.is_empty() || rest.starts_with('"') || rest.trim_start().starts_with('}');
    if V::WORDS.contains(&plain.as_str()) && !COMMON.contains(&plain.as_str()) && is_over {
        Err(format!(
            "`{{` before `{word}`: write {{{plain}}}, or {{{{ for a brace"
        ))
    } else {
        Ok(())
    }
}

/// Refuses `node}` where no brace has been opened.
fn refuse_unopened<V: Vocabulary>(source: &str) -> Result<(), String> {
    let before = source.split_once('}').map_or("", |(before, _)| before);
    let ends = |word: &&&str| !before.contains('{') && before.ends_with(**word);
    match V::WORDS
        .iter()
        .filter(|word| !COMMON.contains(word))
        .find(ends)
    {
        Some(word) => Err(format!("`}}` after `{word}`: write {{{word}}}")),
        None => Ok(()),
    }
}

fn look_up_placeholder<V: Vocabulary>(word: &str) -> Result<&'static str, String> {
    let found = V::WORDS.iter().find(|known| **known == word);
    found.copied().ok_or_else(|| {
        let mut words: Vec<String> = V::WORDS.iter().map(|word| format!("{{{word}}}")).collect();
        words.extend(V::HAS_VARIABLES.then(|| "and {var.NAME} for [variables]".to_owned()));
        let there_are = if words.is_empty() {
            "it takes no placeholders".to_owned()
        } else {
            format!("there are {}", words.join(", "))
        };
        format!(
            "{{{word}}} is not a placeholder of {}; {there_are}",
            V::PLACE
        )
    })
}

impl<V: Vocabulary> fmt::Display for Template<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.source)
    }
}

impl<V: Vocabulary> Serialize for Template<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.source)
    }
}

impl<'de, V: Vocabulary> Deserialize<'de> for Template<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let source = String::deserialize(deserializer)?;
        Template::parse(&source).map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(source: &str) -> String {
        let template = Template::<InCall>::parse(source).unwrap();
        template.filled(|word, quoted| format!("<{word}{}>", if quoted { "!" } else { "" }))
    }

    #[test]
    fn a_placeholder_is_replaced_and_knows_whether_it_is_quoted() {
        assert_eq!(filled("/kv/{key}"), "/kv/<key>");
        let body = r#"{"k":"{key}","v":{value},"q":"\"{old}"}"#;
        assert_eq!(filled(body), r#"{"k":"<key!>","v":<value>,"q":"\"<old!>"}"#);
    }

    #[test]
    fn other_braces_stand_for_themselves() {
        assert_eq!(
            filled("{} {\"a\": {}} {{key} {Kay {key: 1}"),
            "{} {\"a\": {}} {key} {Kay {key: 1}"
        );
    }

    #[test]
    fn a_misspelt_placeholder_is_refused_with_those_there_are() {
        let error = Template::<InCall>::parse("/kv/{kee}").unwrap_err();
        assert!(
            error.contains("{kee}") && error.contains("{key}, {value}"),
            "{error}"
        );
        for wrong in ["/kv/{Key}", "/kv/{ key }", "/kv/{key", "/kv/key}"] {
            let error = Template::<InCall>::parse(wrong).unwrap_err();
            assert!(error.contains("write {key}"), "{wrong}: {error}");
        }
    }
}
