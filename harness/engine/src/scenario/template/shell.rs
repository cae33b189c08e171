//! Quotes a value for the place in a shell script where it is inserted.
//!
//! The places are those of the POSIX Shell Command Language: outside quotes, in single or double
//! quotes (2.2), in a comment (2.3), in `$(...)` or backquotes (2.6.3), in `$((...))` (2.6.4) and
//! in a here-document (2.7.4). What `sh -c`, `eval` or `ssh` reads again is quoted again.

use std::ops::ControlFlow::{self, Break, Continue};

const WORD_SEPARATORS: &str = " \t\n;&|()<>";
const SHELLS: [&str; 6] = ["sh", "ash", "bash", "dash", "ksh", "zsh"];
/// The programs that pass the argument of their `-c` to a shell.
const WRAPPERS: [&str; 3] = ["flock", "runuser", "su"];
/// The options that take an argument, from ssh(1).
const SSH_OPTIONS: &str = "BDEFIJLOPQRSWbceilmopw";

/// Quotes `value` so that the shell reads it as text at the end of `script`.
pub(super) fn quote(script: &str, value: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "/._-:,@+".contains(letter);
    if !value.is_empty() && value.chars().all(is_plain) {
        return value.to_owned();
    }
    let mut reader = Reader {
        rest: script,
        value,
    };
    reader
        .scan_commands(ScanUntil::EndOfScript)
        .break_value()
        .unwrap_or_default()
}

/// Whether the argument after `words` is a script, as after `sh -c`.
pub(super) fn is_script(words: &[String]) -> bool {
    let starts = |(at, word): (usize, &String)| {
        let options = &words[at + 1..];
        let has_c = |option: &String| {
            option.starts_with('-') && !option.starts_with("--") && option.contains('c')
        };
        // `-o` takes the name of an option, such as `pipefail`.
        let mut pairs = words[at..].windows(2);
        let only_options = pairs.all(|pair| pair[1].starts_with('-') || pair[0].ends_with('o'));
        match name(word) {
            name if SHELLS.contains(&name) => only_options && options.iter().any(has_c),
            name => WRAPPERS.contains(&name) && options.last().is_some_and(|option| option == "-c"),
        }
    };
    words.iter().enumerate().any(starts)
}

fn name(program: &str) -> &str {
    program.rsplit('/').next().unwrap_or(program)
}

/// Reads a script to its end. Each method breaks with the quoted value if the script ends in it.
struct Reader<'a> {
    rest: &'a str,
    value: &'a str,
}

/// The simple command that is being read, without its quotes.
#[derive(Default)]
struct SimpleCommand {
    earlier_words: Vec<String>,
    current_word: String,
}

/// Where a list of commands ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ScanUntil {
    EndOfScript,
    /// The commands stand in `(...)` or `$(...)`.
    ClosingParenthesis,
}

struct HereDocument {
    delimiter: String,
    is_quoted: bool,
    is_script: bool,
}

impl Reader<'_> {
    /// Quotes `self.value` for appending to an unfinished shell script. It scans the script to
    /// learn where it ends: `echo "a`, for example, ends inside double quotes.
    ///
    /// Each scanner returns `Continue` if its construct is closed, here by `)`. If the script
    /// ends first, it returns `Break(quoted_value)`, which `?` passes up as the result.
    fn scan_commands(&mut self, until: ScanUntil) -> ControlFlow<String> {
        let in_parentheses = until == ScanUntil::ClosingParenthesis;
        let mut command = SimpleCommand::default();
        let mut pending_here_documents = Vec::new();
        let mut case_depth = 0;

        while let Some(character) = self.next() {
            if WORD_SEPARATORS.contains(character) {
                case_depth += case_depth_change(&command);
                command.end_word();
            }

            match character {
                // A subshell begins or ends. Within a `case` statement, `)` only ends a pattern.
                '(' => self.scan_commands(ScanUntil::ClosingParenthesis)?,
                ')' if in_parentheses && case_depth <= 0 => return Continue(()),

                // The body of a here-document (`<<EOF`) begins on the next line, so scan it there.
                // The command decides whether that body is itself a script, as in `sh <<EOF`.
                '<' if self.eat_here_document_operator() => {
                    let document = self.scan_here_document_header(&command);
                    pending_here_documents.push(document);
                }
                '\n' => {
                    command = SimpleCommand::default();
                    for document in pending_here_documents.drain(..) {
                        self.scan_here_document(&document)?;
                    }
                }

                // These separators end the command, and the next ones only the word.
                ';' | '&' | '|' | ')' => command = SimpleCommand::default(),
                ' ' | '\t' | '<' | '>' => {}

                // Within a word, `#` is an ordinary character.
                '#' if command.current_word.is_empty() => self.scan_comment()?,
                _ => self.scan_word_part(character, &mut command)?,
            }
        }

        // The script has ended outside all quotes, so the value needs quotes of its own: two layers
        // if the command parses its argument again, as `sh -c` does.
        Break(command.quote_argument(self.value))
    }

    /// Consumes the rest of `<<` or `<<<` after the first `<`. Returns whether it was `<<`.
    fn eat_here_document_operator(&mut self) -> bool {
        let is_here_string = self.eat("<<");
        !is_here_string && self.eat("<")
    }

    /// Skips a comment up to the end of its line.
    fn scan_comment(&mut self) -> ControlFlow<String> {
        let Some(end) = self.rest.find('\n') else {
            // A newline in the value would end the comment.
            return Break(self.value.replace('\n', " "));
        };
        self.rest = &self.rest[end..];
        Continue(())
    }

    /// Scans the escape, quoted text, expansion or plain character that begins with `first`.
    fn scan_word_part(&mut self, first: char, command: &mut SimpleCommand) -> ControlFlow<String> {
        match first {
            '\\' => match self.next() {
                Some('\n') => {}
                Some(escaped) => command.current_word.push(escaped),
                // A trailing backslash would escape the opening quote, so a newline consumes it.
                None => return Break(format!("\n{}", command.quote_argument(self.value))),
            },
            '\'' => {
                let (text, is_closed) = self.until("'");
                command.current_word += &text;
                if !is_closed {
                    return Break(format!("'{}'", command.quote_argument(self.value)));
                }
            }
            '"' => self.scan_double_quotes(command)?,
            '`' => self.scan_backquotes("\\`$")?,
            '$' if self.eat("((") => self.scan_arithmetic()?,
            _ => command.current_word.push(first),
        }
        Continue(())
    }

    fn scan_double_quotes(&mut self, command: &mut SimpleCommand) -> ControlFlow<String> {
        while let Some(character) = self.next() {
            match character {
                '"' => return Continue(()),
                '\\' => match self.next() {
                    Some(escaped @ ('"' | '\\' | '$' | '`')) => command.current_word.push(escaped),
                    Some(other) => command.current_word.extend(['\\', other]),
                    None => return Break(format!("\n\"{}\"", command.quote_argument(self.value))),
                },
                '`' => self.scan_backquotes("\\`$\"")?,
                '$' => self.scan_expansion()?,
                _ => command.current_word.push(character),
            }
        }
        Break(escaped(&command.for_next_reader(self.value), "\\`$\""))
    }

    /// Reads what follows a `$` within double quotes or a here-document.
    fn scan_expansion(&mut self) -> ControlFlow<String> {
        if self.eat("((") {
            self.scan_arithmetic()
        } else if self.eat("(") {
            self.scan_commands(ScanUntil::ClosingParenthesis)
        } else {
            Continue(())
        }
    }

    fn scan_arithmetic(&mut self) -> ControlFlow<String> {
        match self.until("))") {
            (_, true) => Continue(()),
            (_, false) => Break(escaped(self.value, "\\`$()")),
        }
    }

    /// The shell removes the backslashes before `special` characters, and then reads a script.
    fn scan_backquotes(&mut self, special: &str) -> ControlFlow<String> {
        let mut script = String::new();
        while let Some(character) = self.next() {
            match character {
                '`' => return Continue(()),
                '\\' if self.rest.starts_with(|letter| special.contains(letter)) => {
                    script.extend(self.next());
                }
                _ => script.push(character),
            }
        }
        Break(escaped(&quote(&script, self.value), special))
    }

    /// Reads the delimiter of a here-document, after its `<<`.
    fn scan_here_document_header(&mut self, command: &SimpleCommand) -> HereDocument {
        self.eat("-");
        let rest = self.rest.trim_start_matches([' ', '\t']);
        let end = rest.find(|letter| WORD_SEPARATORS.contains(letter));
        let (word, rest) = rest.split_at(end.unwrap_or(rest.len()));
        self.rest = rest;
        let delimiter = word.replace(['\'', '"', '\\'], "");
        let last = command
            .earlier_words
            .iter()
            .rfind(|word| !word.starts_with('-'));
        HereDocument {
            is_quoted: delimiter != word,
            is_script: last.is_some_and(|word| SHELLS.contains(&name(word))),
            delimiter,
        }
    }

    fn scan_here_document(&mut self, document: &HereDocument) -> ControlFlow<String> {
        let body = self.rest;
        while let (line, true) = self.until("\n") {
            if line.trim_start_matches('\t') == document.delimiter {
                return Continue(());
            }
        }
        let value = if document.is_script {
            quote(body, self.value)
        } else {
            self.value.to_owned()
        };
        if document.is_quoted {
            return Break(value);
        }
        self.rest = body;
        while let Some(character) = self.next() {
            match character {
                '\\' => drop(self.next()),
                '`' => self.scan_backquotes("\\`$")?,
                '$' => self.scan_expansion()?,
                _ => {}
            }
        }
        Break(escaped(&value, "\\`$"))
    }

    fn next(&mut self) -> Option<char> {
        let character = self.rest.chars().next()?;
        self.rest = &self.rest[character.len_utf8()..];
        Some(character)
    }

    fn eat(&mut self, text: &str) -> bool {
        let rest = self.rest.strip_prefix(text);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// The text up to `end`, and whether `end` came.
    fn until(&mut self, end: &str) -> (String, bool) {
        let parts = self.rest.split_once(end);
        let (text, rest) = parts.unwrap_or((self.rest, ""));
        self.rest = rest;
        (text.to_owned(), parts.is_some())
    }
}

/// Returns by how much the command's current word changes the nesting of `case` statements.
fn case_depth_change(command: &SimpleCommand) -> i32 {
    // These two are keywords only as the first word of a command.
    match command.current_word.as_str() {
        "case" if command.earlier_words.is_empty() => 1,
        "esac" if command.earlier_words.is_empty() => -1,
        _ => 0,
    }
}

impl SimpleCommand {
    fn end_word(&mut self) {
        if !self.current_word.is_empty() {
            self.earlier_words
                .push(std::mem::take(&mut self.current_word));
        }
    }

    /// The value as the continuation of the current word, outside quotes.
    fn quote_argument(&self, value: &str) -> String {
        format!("'{}'", self.for_next_reader(value).replace('\'', r"'\''"))
    }

    /// The value as the command must receive it: quoted, if the command runs a shell on it.
    fn for_next_reader(&self, value: &str) -> String {
        if is_script(&self.earlier_words) {
            return quote(&self.current_word, value);
        }
        match self.joined_script() {
            Some(words) => quote(&format!("{} {}", words.join(" "), self.current_word), value),
            None => value.to_owned(),
        }
    }

    /// The words so far that `eval` or `ssh` joins into a script.
    fn joined_script(&self) -> Option<&[String]> {
        let is_joiner = |word: &String| matches!(name(word), "eval" | "ssh");
        let at = self.earlier_words.iter().position(is_joiner)?;
        let mut rest = &self.earlier_words[at + 1..];
        if self.earlier_words[at] == "eval" {
            return Some(rest);
        }
        while let Some(option) = rest.first()?.strip_prefix('-') {
            let argument = option.find(|letter| SSH_OPTIONS.contains(letter));
            let takes_next = argument.is_some_and(|at| at + 1 == option.len());
            rest = rest.get(1 + usize::from(takes_next)..)?;
        }
        Some(&rest[1..])
    }
}

fn escaped(text: &str, special: &str) -> String {
    let escape = |letter: char| {
        special
            .contains(letter)
            .then_some('\\')
            .into_iter()
            .chain([letter])
    };
    text.chars().flat_map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::quote;

    /// The tests of `testimony-systems` run the other places through a real shell.
    #[test]
    fn only_the_remote_command_of_ssh_is_quoted_twice() {
        let once = "'a b'";
        let twice = r"''\''a b'\'''";
        assert_eq!(quote("ssh -q -i ", "a b"), once);
        assert_eq!(quote("ssh -p 22 ", "a b"), once);
        assert_eq!(quote("ssh -p22 -o X=y host rm ", "a b"), twice);
        assert_eq!(quote("ssh host true; rm ", "a b"), once);
        assert_eq!(quote("su db -c ", "a b"), twice);
        assert_eq!(quote("sh tool.sh -c ", "a b"), once);
    }
}
