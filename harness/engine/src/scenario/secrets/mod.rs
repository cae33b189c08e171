//! The values of a run's secrets, and how they are removed from text.
//!
//! A value is replaced with `${NAME}`. Programs rarely print a value as it is, so each character
//! may also be escaped as in JSON, a URL, HTML or a shell, and the whole may be in base64.

mod replies;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;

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
}

#[derive(Clone)]
struct Pattern {
    replacement: String,
    /// For each character of the secret, its plain and its escaped forms.
    characters: Vec<Vec<String>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    Length(usize),
    /// The input ended within the pattern.
    NeedsMore,
}

impl Secrets {
    /// The secrets with these values.
    pub fn new(values: BTreeMap<String, String>) -> Self {
        let patterns = values.iter().flat_map(|(name, value)| {
            forms(value.trim()).into_iter().map(move |form| Pattern {
                replacement: format!("${{{name}}}"),
                characters: form.chars().map(spellings).collect(),
            })
        });
        let patterns: Vec<Pattern> = patterns.collect();
        let mut first_bytes = vec![false; if patterns.is_empty() { 0 } else { 256 }];
        for spelling in patterns.iter().flat_map(|pattern| &pattern.characters[0]) {
            first_bytes[usize::from(spelling.as_bytes()[0])] = true;
        }
        Secrets {
            values,
            patterns,
            first_bytes,
        }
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

    /// Whether the text holds a value.
    pub fn occur_in(&self, text: &str) -> bool {
        matches!(self.redact(text), Cow::Owned(_))
    }

    /// Appends a piece of a stream to `out`, redacted, and returns how many bytes it took. Unless
    /// the piece `is_last`, it leaves an end that may begin a value: pass that again with the next.
    pub fn redact_stream(&self, piece: &[u8], is_last: bool, out: &mut Vec<u8>) -> usize {
        let may_begin = |byte: &u8| self.first_bytes.get(usize::from(*byte)) == Some(&true);
        let mut at = 0;
        while let Some(skipped) = piece[at..].iter().position(may_begin) {
            out.extend(&piece[at..at + skipped]);
            at += skipped;
            let matches = self.patterns.iter().filter_map(|pattern| {
                Some((pattern.find(&piece[at..], is_last)?, &pattern.replacement))
            });
            // The longest match wins, and one that needs more input may become the longest.
            match matches.max() {
                Some((Match::NeedsMore, _)) => return at,
                Some((Match::Length(length), replacement)) => {
                    out.extend(replacement.as_bytes());
                    at += length;
                }
                None => {
                    out.push(piece[at]);
                    at += 1;
                }
            }
        }
        out.extend(&piece[at..]);
        piece.len()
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
    /// The longest match at the start of `input`.
    fn find(&self, input: &[u8], is_last: bool) -> Option<Match> {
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
        ends.pop().map(Match::Length)
    }
}

/// The names of all `${NAME}` in a text.
pub(crate) fn names_in(text: &str) -> impl Iterator<Item = &str> {
    let parts = text.split("${").skip(1);
    parts.filter_map(|part| part.split_once('}').map(|(name, _)| name))
}

/// The texts that would reveal a secret: its value, its long words, and its forms in base64.
fn forms(value: &str) -> Vec<String> {
    if value.chars().count() < LENGTH_MIN {
        return Vec::new();
    }
    let words = value.split_whitespace().filter(|word| *word != value);
    let parts = words.map(str::to_owned).chain(in_base64(value));
    let parts = parts.filter(|part| part.len() >= PART_LENGTH_MIN);
    parts.chain([value.to_owned()]).collect()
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
    let byte = |byte: u8| {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    text.bytes().map(byte).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn secret(value: &str) -> Secrets {
        Secrets::new([("S".to_owned(), value.to_owned())].into())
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
    }
}
