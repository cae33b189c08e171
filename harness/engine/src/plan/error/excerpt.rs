//! A TOML error at a length that a person can read. The parser quotes the whole line, and a
//! message may quote the whole value.

/// How many characters of the file's line are shown on each side of the mistake.
const CONTEXT: usize = 120;
/// The characters allowed for the parser's message: enough to list all keys of a table.
const MESSAGE_MAX: usize = 700;

pub(super) fn shorten(error: &toml::de::Error) -> String {
    let text = error.to_string();
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    // The parser writes a title, a gutter, the line after its number, and carets below that.
    if let [_, gutter, source, carets, ..] = &mut lines[..]
        && let Some(caret) = carets.find('^')
    {
        let margin = gutter.len() + 1;
        let from = caret.saturating_sub(CONTEXT).max(margin);
        *source = window(source, margin, from, caret + CONTEXT, '…');
        *carets = window(carets, margin, from, caret + CONTEXT, ' ');
    }
    let lines: String = lines.iter().map(|line| format!("{line}\n")).collect();
    without_middle(&lines, 4 * CONTEXT + MESSAGE_MAX)
}

/// The margin of a line and its characters `from..to`, with `mark` where some are left out.
fn window(line: &str, margin: usize, from: usize, to: usize, mark: char) -> String {
    let part = |from, to| line.chars().take(to).skip(from);
    let before = (from > margin).then_some(mark);
    let after = line.chars().nth(to).map(|_| mark);
    let start = part(0, margin).chain(before);
    start.chain(part(from, to)).chain(after).collect()
}

/// The text at `length` characters or fewer; its start and its end say most.
pub(super) fn without_middle(text: &str, length: usize) -> String {
    let count = text.chars().count();
    if count <= length {
        return text.to_owned();
    }
    let start = text.chars().take(length / 2);
    let end = text.chars().skip(count - length / 2);
    start.chain(['…']).chain(end).collect()
}
