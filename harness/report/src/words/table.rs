//! A table in plain text: columns as wide as what stands in them.

/// A line of a report: a label of at most ten letters, and its text.
#[derive(Debug)]
pub(crate) struct LabelledRow {
    pub(crate) label: &'static str,
    pub(crate) text: String,
    /// Whether the row only says that all was as usual. A brief report leaves it out.
    pub(crate) is_routine: bool,
}

impl LabelledRow {
    pub(crate) fn new(label: &'static str, text: String) -> Self {
        LabelledRow {
            label,
            text,
            is_routine: false,
        }
    }

    pub(crate) fn routine_if(self, is_routine: bool) -> Self {
        LabelledRow { is_routine, ..self }
    }
}

/// The rows with their columns aligned; two spaces between columns, none at the end of a line.
pub(crate) fn align(rows: &[Vec<String>]) -> Vec<String> {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let width = |column: usize| {
        rows.iter()
            .filter_map(|row| row.get(column))
            .map(|cell| cell.chars().count())
            .max()
    };
    let widths: Vec<usize> = (0..columns)
        .map(|column| width(column).unwrap_or(0))
        .collect();
    let line = |row: &Vec<String>| {
        let padded = row
            .iter()
            .zip(&widths)
            .map(|(cell, &width)| format!("{cell:width$}  "));
        padded.collect::<String>().trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

/// Text broken into lines of at most `width` characters where there are spaces.
pub(crate) fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in text.split_whitespace() {
        let longer = line.chars().count() + 1 + word.chars().count();
        if !line.is_empty() && longer > width {
            lines.push(std::mem::take(&mut line));
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(word);
    }
    lines.extend((!line.is_empty()).then_some(line));
    lines
}

/// Wraps text to at most `width` characters, and also breaks a word that is longer than that.
pub(crate) fn fit(text: &str, width: usize) -> Vec<String> {
    let pieces = |line: String| {
        let letters = Vec::from_iter(line.chars());
        Vec::from_iter(letters.chunks(width.max(1)).map(String::from_iter))
    };
    wrap(text, width).into_iter().flat_map(pieces).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_line_up() {
        let rows = [
            vec!["a".into(), "größe".into()],
            vec!["bcd".into(), "e".into(), "f".into()],
        ];
        assert_eq!(align(&rows), ["a    größe", "bcd  e      f"]);
    }

    #[test]
    fn long_text_is_broken_at_spaces() {
        assert_eq!(
            wrap("one two  three\nfour", 9),
            ["one two", "three", "four"]
        );
        assert_eq!(wrap("unbreakable", 3), ["unbreakable"]);
        assert!(wrap(" ", 3).is_empty());
    }
}
