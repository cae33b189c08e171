//! Escapes text from outside, so that it cannot control a terminal or GitHub's runner.
//!
//! A dangerous character is written like `\u001b`. In a string of JSON or EDN that means the same
//! character, so one rule serves both people and programs.

use std::fmt::Write;

/// What the text is written to.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Destination {
    /// Whether the text has our own ANSI colour codes, which are then not escaped.
    pub(crate) has_colours: bool,
    /// Whether GitHub's runner reads the output, and would execute workflow commands in it.
    pub(crate) is_github: bool,
}

impl Destination {
    /// A standard stream of this process.
    pub(crate) fn here(has_colours: bool) -> Destination {
        Destination {
            has_colours,
            is_github: std::env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true"),
        }
    }
}

/// Escapes all control characters except line ends, tabs, and colours where `to` allows them.
pub(crate) fn escaped(text: &str, to: Destination) -> String {
    let mut safe = String::with_capacity(text.len());
    for (at, letter) in text.char_indices() {
        let is_escaped = match letter {
            '\n' | '\t' => false,
            '\r' => !text[at..].starts_with("\r\n"),
            '\u{1b}' => !(to.has_colours && starts_with_colour(&text[at..])),
            // The runner takes `##[NAME]` anywhere in a line for a command, and `::NAME` after
            // white space at its start (actions/runner, `ActionCommand.cs`).
            '[' => to.is_github && text[..at].ends_with("##"),
            ':' => to.is_github && text[at..].starts_with("::") && ends_in_indent(&text[..at]),
            '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => true,
            _ => letter.is_control(),
        };
        if is_escaped {
            let _ = write!(safe, "\\u{:04x}", u32::from(letter));
        } else {
            safe.push(letter);
        }
    }
    safe
}

/// Whether the last line of the text holds only white space.
fn ends_in_indent(text: &str) -> bool {
    let rest = text.trim_end_matches(|letter: char| letter != '\n' && letter.is_whitespace());
    rest.is_empty() || rest.ends_with('\n')
}

/// Whether the text starts with an ANSI sequence that only sets style and colour. Code 8, which
/// hides text, does not.
fn starts_with_colour(text: &str) -> bool {
    let Some(rest) = text.strip_prefix("\u{1b}[") else {
        return false;
    };
    let after = rest.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == ';');
    let mut codes = rest[..rest.len() - after.len()].split(';');
    after.starts_with('m')
        && codes.all(|code| matches!(code.parse(), Ok(0..=4_u8 | 30..=37 | 40..=47 | 90..=97)))
}

#[cfg(test)]
mod tests {
    use testimony_engine::Chance;

    use super::*;

    const GITHUB: Destination = Destination {
        has_colours: false,
        is_github: true,
    };

    #[test]
    fn colours_stay_only_where_ours_are_expected() {
        let text = "\u{1b}[1;31mred\u{1b}[0m\u{1b}[8m\u{1b}[1A\r\n";
        let coloured = Destination {
            has_colours: true,
            is_github: false,
        };
        assert_eq!(
            escaped(text, coloured),
            "\u{1b}[1;31mred\u{1b}[0m\\u001b[8m\\u001b[1A\r\n"
        );
        assert!(!escaped(text, Destination::default()).contains('\u{1b}'));
    }

    #[test]
    fn commands_are_escaped_only_for_github() {
        let text = "a ##[group]\n \t::notice::b at [::1]:80";
        assert_eq!(escaped(text, Destination::default()), text);
        assert_eq!(
            escaped(text, GITHUB),
            "a ##\\u005bgroup]\n \t\\u003a:notice::b at [::1]:80"
        );
    }

    #[test]
    fn random_text_holds_no_command_and_json_keeps_its_meaning() {
        let letters = Vec::from_iter("##[[::: \u{a0}\\\"\n\r\u{1b}\u{85}\u{9b}\u{202e}é".chars());
        let mut chance = Chance::new(1, "letters");
        let count = letters.len() as u64;
        for _ in 0..3_000 {
            let mut letter = || letters[usize::try_from(chance.below(count)).unwrap()];
            let text: String = (0..12).map(|_| letter()).collect();
            let safe = escaped(&text, GITHUB);
            for line in safe.lines() {
                assert!(!line.contains("##[") && !line.contains(char::is_control));
                assert!(!line.trim_start().starts_with("::"), "{text:?}");
            }
            let json = escaped(&serde_json::to_string(&text).unwrap(), GITHUB);
            assert_eq!(serde_json::from_str::<String>(&json).unwrap(), text);
        }
    }
}
