//! The values of a run's secrets, and how they are removed from text.
//!
//! A value is replaced with `${NAME}`. Programs rarely print a value as it is, so each character
//! may also be escaped as in JSON, a URL, HTML or a shell, and the whole may be in base64.
//! A value that is a secret only because it came from the environment may be an ordinary word,
//! which is replaced only where it stands alone.

mod replies;
mod words;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

pub(crate) use words::spells_out;

/// The least length of a secret that is redacted. A shorter one occurs by chance in any log.
pub const LENGTH_MIN: usize = 4;
/// A word of a value, such as the token of `Bearer TOKEN`, is looked for from this length on.
const PART_LENGTH_MIN: usize = 8;

/// The secrets of a run by name. `Debug` shows only the names.
#[derive(Clone, Default)]
pub struct Secrets {
    values: BTreeMap<String, String>,
    patterns: Vec<Pattern>,
    /// For each byte, whether a pattern may begin with it. Empty if there is no pattern.
    first_bytes: Vec<bool>,
    /// `None` if these are the secrets without words already.
    without_words: Option<Box<Secrets>>,
}

#[derive(Clone)]
struct Pattern {
    name: String,
    kind: Kind,
    /// For each character of the secret, its plain and its escaped forms.
    characters: Vec<Vec<String>>,
}

/// How much a match of a pattern says.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// The scenario has made the value a secret.
    Declared,
    /// A value of the environment that occurs nowhere by chance.
    Distinctive,
    /// A value of the environment that may be an ordinary word. It matches only as a whole.
    Word,
    /// Such a word in base64, which has no boundaries.
    EncodedWord,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    Length(usize),
    /// The input ended within the pattern.
    NeedsMore,
}

/// Redacts a stream that comes in pieces.
#[derive(Debug, Default)]
pub struct Redaction {
    /// The last bytes that were passed on, and then those that may be the start of a value.
    bytes: Vec<u8>,
    passed_on: usize,
    has_replaced: bool,
}

impl Redaction {
    /// Appends to `out` as much of the stream as is certain. After the last piece that is all.
    pub fn feed(&mut self, secrets: &Secrets, piece: &[u8], is_last: bool, out: &mut Vec<u8>) {
        self.bytes.extend_from_slice(piece);
        let written = out.len();
        let end = secrets.scan(&self.bytes, self.passed_on, is_last, out);
        self.has_replaced |= out[written..] != self.bytes[self.passed_on..end];
        self.passed_on = end.min(words::CONTEXT);
        self.bytes.drain(..end - self.passed_on);
    }

    /// Whether the stream has held a value so far.
    pub fn has_replaced(&self) -> bool {
        self.has_replaced
    }
}

impl Secrets {
    /// The secrets with these values.
    pub fn new(values: BTreeMap<String, String>) -> Self {
        Secrets::with_undeclared(values, &BTreeSet::new())
    }

    /// The same, if the `undeclared` ones are secrets only because they came from the environment.
    pub(crate) fn with_undeclared(
        values: BTreeMap<String, String>,
        undeclared: &BTreeSet<String>,
    ) -> Self {
        let mut patterns = Vec::new();
        for (name, value) in &values {
            for (form, kind) in forms(value.trim(), !undeclared.contains(name)) {
                patterns.push(Pattern {
                    name: name.clone(),
                    kind,
                    characters: form.chars().map(spellings).collect(),
                });
            }
        }

        let distinctive = patterns.iter().filter(|pattern| !pattern.is_of_word());
        let without_words = Secrets::of_patterns(values.clone(), distinctive.cloned().collect());
        Secrets {
            without_words: Some(Box::new(without_words)),
            ..Secrets::of_patterns(values, patterns)
        }
    }

    fn of_patterns(values: BTreeMap<String, String>, patterns: Vec<Pattern>) -> Self {
        let mut first_bytes = vec![false; if patterns.is_empty() { 0 } else { 256 }];
        for spelling in patterns.iter().flat_map(|pattern| &pattern.characters[0]) {
            first_bytes[usize::from(spelling.as_bytes()[0])] = true;
        }
        Secrets {
            values,
            patterns,
            first_bytes,
            without_words: None,
        }
    }

    /// The secrets that make a text private by occurring in it. An ordinary word does not.
    pub fn without_words(&self) -> &Secrets {
        self.without_words.as_deref().unwrap_or(self)
    }

    /// The same without the undeclared values for which `is_harmless` holds either.
    #[must_use]
    pub fn without_harmless(&self, is_harmless: impl Fn(&str) -> bool) -> Secrets {
        let mut patterns = self.without_words().patterns.clone();
        patterns.retain(|pattern| {
            pattern.kind == Kind::Declared || !is_harmless(&self.values[&pattern.name])
        });
        Secrets::of_patterns(self.values.clone(), patterns)
    }

    /// The values by name.
    pub fn values(&self) -> &BTreeMap<String, String> {
        &self.values
    }

    /// Whether there is nothing to look for.
    pub fn is_empty(&self) -> bool {
        self.patterns.is_empty()
    }

    /// The text with `${NAME}` in place of each value.
    pub fn redact<'a>(&self, text: &'a str) -> Cow<'a, str> {
        if self.is_empty() {
            return Cow::Borrowed(text);
        }
        let mut redacted = Vec::with_capacity(text.len());
        self.redact_stream(text.as_bytes(), true, &mut redacted);
        if redacted == text.as_bytes() {
            Cow::Borrowed(text)
        } else {
            Cow::Owned(String::from_utf8_lossy(&redacted).into_owned())
        }
    }

    /// A redacted text with its values again, for a search whose result must not depend on them.
    /// It is not to be written anywhere.
    pub fn restore<'a>(&self, redacted: &'a str) -> Cow<'a, str> {
        let mut text = Cow::Borrowed(redacted);
        if !self.is_empty() && redacted.contains("${") {
            for (name, value) in &self.values {
                text = Cow::Owned(text.replace(&placeholder(name), value.trim()));
            }
        }
        text
    }

    /// Whether the text holds a value.
    pub fn occur_in(&self, text: &str) -> bool {
        matches!(self.redact(text), Cow::Owned(_))
    }

    /// Appends a piece of a stream to `out`, redacted, and returns how many bytes it took. Unless
    /// the piece `is_last`, it leaves an end that may begin a value: pass that again with the next.
    pub fn redact_stream(&self, piece: &[u8], is_last: bool, out: &mut Vec<u8>) -> usize {
        self.scan(piece, 0, is_last, out)
    }

    /// Redacts `input` from `start` on, and returns how far it came. The bytes before `start` only
    /// tell whether a word goes on.
    fn scan(&self, input: &[u8], start: usize, is_last: bool, out: &mut Vec<u8>) -> usize {
        let may_begin = |byte: &u8| self.first_bytes.get(usize::from(*byte)) == Some(&true);
        let mut at = start;
        while let Some(skipped) = input[at..].iter().position(may_begin) {
            out.extend(&input[at..at + skipped]);
            at += skipped;
            let (before, rest) = input.split_at(at);
            let matches = self
                .patterns
                .iter()
                .filter_map(|pattern| Some((pattern.find(before, rest, is_last)?, &pattern.name)));
            // The longest match wins, and one that needs more input may become the longest.
            match matches.max() {
                Some((Match::NeedsMore, _)) => return at,
                Some((Match::Length(length), name)) => {
                    out.extend(placeholder(name).as_bytes());
                    at += length;
                }
                None => {
                    out.push(input[at]);
                    at += 1;
                }
            }
        }
        out.extend(&input[at..]);
        input.len()
    }

    /// The text with the value in place of each `${NAME}`, as `spell` writes it.
    ///
    /// # Errors
    /// The problem with the text, as the predicate of a sentence about it.
    pub fn expand(&self, text: &str, spell: fn(&str) -> String) -> Result<String, String> {
        let mut parts = text.split("${");
        let mut expanded = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (name, rest) = part.split_once('}').ok_or("has `${` without `}`")?;
            let value = self.values.get(name);
            let value = value.ok_or_else(|| format!("needs the environment variable {name}"))?;
            expanded += &spell(value);
            expanded += rest;
        }
        Ok(expanded)
    }
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

impl Pattern {
    fn is_of_word(&self) -> bool {
        matches!(self.kind, Kind::Word | Kind::EncodedWord)
    }

    /// The longest match at the start of `input`, which follows the bytes `before`.
    fn find(&self, before: &[u8], input: &[u8], is_last: bool) -> Option<Match> {
        if self.kind == Kind::Word && !words::may_begin_after(before) {
            return None;
        }

        // A character has spellings of several lengths, so keep every offset at which the
        // characters so far can end.
        let mut ends = vec![0];
        for spellings in &self.characters {
            let mut next = Vec::new();
            for end in ends {
                let rest = &input[end..];
                for spelling in spellings.iter().map(String::as_bytes) {
                    if rest.starts_with(spelling) {
                        next.push(end + spelling.len());
                    } else if !is_last && spelling.starts_with(rest) {
                        return Some(Match::NeedsMore);
                    }
                }
            }
            next.sort_unstable();
            next.dedup();
            if next.is_empty() {
                return None;
            }
            ends = next;
        }

        if self.kind == Kind::Word {
            if !is_last && ends.contains(&input.len()) {
                return Some(Match::NeedsMore);
            }
            ends.retain(|end| !input.get(*end).copied().is_some_and(words::is_in_word));
        }
        ends.pop().map(Match::Length)
    }
}

/// What stands in place of a secret's value.
pub(crate) fn placeholder(name: &str) -> String {
    format!("${{{name}}}")
}

/// The names of all `${NAME}` in a text.
pub(crate) fn names_in(text: &str) -> impl Iterator<Item = &str> {
    let parts = text.split("${").skip(1);
    parts.filter_map(|part| part.split_once('}').map(|(name, _)| name))
}

/// The texts that would reveal a secret: its value, its long words, and its forms in base64.
fn forms(value: &str, is_declared: bool) -> Vec<(String, Kind)> {
    if value.chars().count() < LENGTH_MIN || (!is_declared && words::is_everywhere(value)) {
        return Vec::new();
    }
    let kind_of = |text: &str, kind_of_word: Kind| match (is_declared, words::is_word(text)) {
        (true, _) => Kind::Declared,
        (false, true) => kind_of_word,
        (false, false) => Kind::Distinctive,
    };

    let mut forms = Vec::new();
    for part in value.split_whitespace().filter(|part| *part != value) {
        forms.push((part.to_owned(), kind_of(part, Kind::Word)));
    }
    // A server that is given an address may log the password that it has parsed from it.
    if let Some(password) = password_in(value) {
        let kind = if words::is_word(password) {
            Kind::Word
        } else {
            Kind::Distinctive
        };
        forms.push((password.to_owned(), kind));
    }
    for encoded in in_base64(value) {
        forms.push((encoded, kind_of(value, Kind::EncodedWord)));
    }
    forms.retain(|(form, _)| form.len() >= PART_LENGTH_MIN);
    forms.push((value.to_owned(), kind_of(value, Kind::Word)));
    forms
}

/// The password of an address such as `postgres://user:password@host`.
fn password_in(value: &str) -> Option<&str> {
    let (_, rest) = value.split_once("://")?;
    let (login, _) = rest.rsplit_once('@')?;
    Some(login.split_once(':')?.1)
}

/// The characters that depend on the value alone, for each of its three alignments in base64.
fn in_base64(value: &str) -> [String; 3] {
    [0, 1, 2].map(|before: usize| {
        let encoded = STANDARD_NO_PAD.encode(" ".repeat(before) + value);
        encoded[(before * 8).div_ceil(6)..(before + value.len()) * 8 / 6].to_owned()
    })
}

/// Lists the ways in which a character may be written, so that a secret is redacted even where it
/// has been escaped. For `&`, these include `&` itself, which comes first, `%26` and `&amp;`.
fn spellings(character: char) -> Vec<String> {
    let plain = character.to_string();
    if character.is_ascii_alphanumeric() {
        return vec![plain];
    }

    let url_escape: String = plain.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let json_escape: String = plain
        .encode_utf16()
        .map(|unit| format!("\\u{unit:04X}"))
        .collect();
    let code_point = u32::from(character);
    let mut all = vec![
        plain,
        format!("\\{character}"),
        // JSON within a string of JSON.
        format!("\\\\\\{character}"),
        url_escape.to_lowercase().replace('%', "\\x"),
        url_escape.to_lowercase(),
        url_escape,
        json_escape.to_lowercase(),
        json_escape,
        format!("&#{code_point};"),
        format!("&#x{code_point:x};"),
    ];
    all.extend(special_escapes(character).iter().map(ToString::to_string));
    all
}

/// Returns the escapes that JSON, URLs, HTML or shells have for this character alone.
fn special_escapes(character: char) -> &'static [&'static str] {
    match character {
        '\n' => &["\\n"],
        '\r' => &["\\r"],
        '\t' => &["\\t"],
        ' ' => &["+"],
        '&' => &["&amp;"],
        '<' => &["&lt;"],
        '>' => &["&gt;"],
        '"' => &["&quot;"],
        '\'' => &["&apos;", r"'\''"],
        _ => &[],
    }
}

/// The text as a part of a URL.
pub fn percent_encoded(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn secret(value: &str) -> Secrets {
        Secrets::new([("S".to_owned(), value.to_owned())].into())
    }

    pub(super) fn undeclared(value: &str) -> Secrets {
        let values = [("S".to_owned(), value.to_owned())].into();
        Secrets::with_undeclared(values, &["S".to_owned()].into())
    }

    #[test]
    fn a_word_of_the_environment_is_replaced_only_where_it_stands_alone() {
        let word = undeclared("btree");
        let longer = "subtree btrees btree_map ébtree";
        assert_eq!(word.redact(longer), longer);
        for before in ["", "a=", "a%3D", r"a\n", r"\u0022", "\x1b[1;32m"] {
            let line = format!("{before}btree.");
            assert_eq!(word.redact(&line), format!("{before}${{S}}."));
            assert_eq!(word.restore(&word.redact(&line)), line);
        }
        assert!(!word.without_words().occur_in("btree"));
        assert_eq!(secret("btree").redact("subtree"), "su${S}");
    }

    #[test]
    fn a_distinctive_value_of_the_environment_is_replaced_anywhere_and_a_literal_nowhere() {
        for value in ["made-up-token", "s3same99", "p@ssword"] {
            let secrets = undeclared(value);
            let glued = format!("-p{value}x");
            assert_eq!(secrets.without_words().redact(&glued), "-p${S}x");
            assert!(secrets.without_harmless(|_| true).is_empty());
            assert!(secret(value).without_harmless(|_| true).occur_in(value));
        }
        for value in ["1", "x", "true", "false", "null", "8080", "0.25"] {
            assert!(undeclared(value).is_empty(), "{value}");
        }
    }

    #[test]
    fn a_value_is_found_in_its_usual_escapes() {
        let secrets = secret("a/b+c\"d&é'=");
        for spelt in [
            "a/b+c\"d&é'=",
            r#"a\/b+c\"d\u0026\u00e9'="#,
            "a%2Fb%2bc%22d%26%C3%A9%27%3D",
            "a/b+c&quot;d&amp;é&#x27;=",
            r#"a/b+c"d&é'\''="#,
        ] {
            assert_eq!(secrets.redact(&format!("<{spelt}>")), "<${S}>", "{spelt}");
        }
        assert_eq!(secret("Bearer 0a1b2c3d").redact("0a1b2c3d?"), "${S}?");
        assert!(!secret("123").occur_in("123"));
        assert_eq!(format!("{secrets:?}"), r#"{"S"}"#);
    }

    #[test]
    fn a_value_is_found_escaped_twice_or_as_bytes_and_so_is_the_password_in_it() {
        for (value, logged) in [
            (r#"made"up\9"#, r#"made\\\"up\\\\9"#),
            ("\u{e4}made-up-77", r"\xc3\xa4made-up-77"),
            ("postgres://app:made-up-12345@host/db", "made-up-12345"),
        ] {
            let secrets = undeclared(value);
            let name = secrets.values().keys().next().unwrap();
            assert_eq!(secrets.redact(logged), placeholder(name));
        }
    }

    #[test]
    fn a_value_is_found_in_base64_at_every_alignment() {
        for user in ["u:", "us:", "use:"] {
            let basic = STANDARD_NO_PAD.encode(format!("{user}open-sesame"));
            let redacted = secret("open-sesame").redact(&basic).into_owned();
            assert!(
                redacted.contains("${S}") && redacted.len() < 12,
                "{redacted}"
            );
        }
    }

    #[test]
    fn a_name_is_expanded_once_or_missed() {
        let expand = |text| secret("${B}").expand(text, str::to_owned);
        assert_eq!(expand("$ ${S}-${S}").unwrap(), "$ ${B}-${B}");
        assert!(expand("${B}").unwrap_err().ends_with("variable B"));
        assert!(expand("${S").is_err());
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]

        #[test]
        fn a_stream_in_any_pieces_is_redacted_like_the_whole(
            value in "[ab-]{4,5}",
            text in "[ab-]{0,200}",
            size in 1..9_usize,
        ) {
            let secrets = secret(&value);
            let mut waiting = Vec::new();
            let mut out = Vec::new();
            for piece in text.as_bytes().chunks(size) {
                waiting.extend(piece);
                let taken = secrets.redact_stream(&waiting, false, &mut out);
                waiting.drain(..taken);
            }
            secrets.redact_stream(&waiting, true, &mut out);
            prop_assert_eq!(String::from_utf8(out).unwrap(), text.replace(&value, "${S}"));
        }

        #[test]
        fn a_word_in_any_pieces_is_redacted_like_the_words_of_the_whole(
            value in "[ab]{4}",
            words in prop::collection::vec("[ab]{0,5}", 0..60),
            size in 1..9_usize,
        ) {
            let secrets = undeclared(&value);
            let mut redaction = Redaction::default();
            let mut out = Vec::new();
            let text = words.join(" ");
            for piece in text.as_bytes().chunks(size) {
                redaction.feed(&secrets, piece, false, &mut out);
            }
            redaction.feed(&secrets, &[], true, &mut out);

            let replaced = words.iter().map(|word| if *word == value { "${S}" } else { word });
            prop_assert_eq!(String::from_utf8(out).unwrap(), Vec::from_iter(replaced).join(" "));
            prop_assert_eq!(spells_out(&text, &value), words.contains(&value));
        }
    }
}
