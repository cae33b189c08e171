//! A regular expression that a scenario gives for lines of output.

use std::borrow::Cow;
use std::fmt;
use std::sync::LazyLock;

use regex::Regex;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A regular expression that may match anywhere in a line.
#[derive(Clone, Debug)]
pub struct LinePattern(Regex);

impl LinePattern {
    /// Whether a part of the line matches, as a terminal shows it.
    pub fn is_in(&self, line: &str) -> bool {
        self.0.is_match(&without_colours(line))
    }
}

/// The line without the sequences that colour it in a terminal.
pub(crate) fn without_colours(line: &str) -> Cow<'_, str> {
    static COLOUR: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\x1b\[[0-9;]*m").expect("a regular expression"));
    if line.contains('\x1b') {
        COLOUR.replace_all(line, "")
    } else {
        Cow::Borrowed(line)
    }
}

impl PartialEq for LinePattern {
    fn eq(&self, other: &Self) -> bool {
        self.0.as_str() == other.0.as_str()
    }
}

impl Eq for LinePattern {}

impl fmt::Display for LinePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Serialize for LinePattern {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for LinePattern {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let problem = match Regex::new(&String::deserialize(from)?) {
            Ok(regex) if !regex.is_match("") => return Ok(LinePattern(regex)),
            Ok(_) => "this pattern matches even an empty line: make it narrower".to_owned(),
            Err(error) => {
                // The lines before the last one draw the pattern, which is quoted already.
                let text = error.to_string();
                let reason = text.lines().last().unwrap_or_default();
                let reason = reason.trim_start_matches("error: ");
                format!("this is not a regular expression: {reason}")
            }
        };
        Err(D::Error::custom(problem))
    }
}
