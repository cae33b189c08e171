//! The blocks of text that runs and checks have in common.

use crate::formats::text::Layout;
use crate::formats::text::paint::Paint;
use crate::scene::{Scene, Shown};
use crate::words::{phrase, table};

/// Width of sentences.
const WIDTH: usize = 92;
/// Columns before a sentence, and before what stands beside a word.
const INDENT: usize = 2;
pub(crate) const MARGIN: usize = 13;
/// Characters of a value in the table.
const VALUE_MAX: usize = 32;

/// Lines of text, and how they are painted.
pub(crate) struct Screen {
    /// Whether to paint.
    pub(crate) paint: Paint,
    columns: usize,
    text: String,
}

impl Screen {
    /// An empty page.
    pub(crate) fn new(layout: Layout) -> Self {
        Screen {
            paint: Paint { on: layout.colour },
            columns: layout.columns,
            text: String::new(),
        }
    }

    pub(crate) fn into_text(self) -> String {
        self.text
    }

    /// A line as it is.
    pub(crate) fn line(&mut self, line: &str) {
        self.text.push_str(line);
        self.text.push('\n');
    }

    /// An empty line.
    pub(crate) fn gap(&mut self) {
        self.text.push('\n');
    }

    /// Sentences, wrapped and indented.
    pub(crate) fn sentences(&mut self, text: &str) {
        for line in self.wrap(text) {
            self.line(&format!("  {line}"));
        }
    }

    /// The same for what matters most.
    pub(crate) fn strong(&mut self, text: &str) {
        for line in self.wrap(text) {
            self.line(&format!("  {}", self.paint.strong(&line)));
        }
    }

    /// The columns beside a word, in lines of `width` at most.
    pub(crate) fn room(&self, width: usize) -> usize {
        width.min(self.columns) - MARGIN
    }

    fn wrap(&self, text: &str) -> Vec<String> {
        table::wrap(&phrase::printable(text), WIDTH.min(self.columns - INDENT))
    }

    /// A line, or several where the terminal is too narrow for it.
    fn indented(&mut self, indent: usize, text: &str) {
        for line in table::wrap(&phrase::printable(text), self.columns - indent) {
            self.line(&format!("{:indent$}{line}", ""));
        }
    }

    /// A word and what stands beside it, wrapped only where the terminal is too narrow.
    pub(crate) fn entry(&mut self, word: &str, text: &str) {
        self.paragraph(word, text, usize::MAX);
    }

    /// The same in lines of so many characters at most.
    pub(crate) fn paragraph(&mut self, word: &str, text: &str, width: usize) {
        self.entries(
            word,
            &table::wrap(&phrase::printable(text), width.min(self.columns - MARGIN)),
        );
    }

    /// A word and several lines beside it.
    pub(crate) fn entries(&mut self, word: &str, lines: &[String]) {
        for (number, line) in lines.iter().enumerate() {
            self.verbatim(if number == 0 { word } else { "" }, line);
        }
    }

    /// A word and one line beside it, which can be copied.
    pub(crate) fn verbatim(&mut self, word: &str, text: &str) {
        let word = self.paint.faint(&format!("{word:<10}"));
        self.line(&format!("  {word} {}", phrase::printable(text)));
    }
}

/// The contradiction: sentences, the operations as a table, the faults around them.
pub(crate) fn contradiction(page: &mut Screen, scene: &Scene) {
    page.strong(&scene.headline);
    page.gap();
    for sentence in scene
        .sentences
        .iter()
        .filter(|sentence| **sentence != scene.headline)
    {
        page.sentences(sentence);
    }
    if scene
        .sentences
        .iter()
        .any(|sentence| *sentence != scene.headline)
    {
        page.gap();
    }
    operations(page, scene);
    let cycle = if scene.repeats_headline {
        &[]
    } else {
        &scene.cycle[..]
    };
    for because in cycle {
        page.indented(
            INDENT,
            &format!("#{} before #{}: {}", because.from, because.to, because.why),
        );
    }
    if !cycle.is_empty() {
        page.line("  these orders form a cycle");
        page.gap();
    }
    faults(page, scene);
}

fn operations(page: &mut Screen, scene: &Scene) {
    let lines = lines(scene);
    let paint = page.paint;
    page.line(&format!("  {}", paint.faint(&lines[0])));
    for (line, shown) in lines[1..].iter().zip(&scene.operations) {
        let line = if shown.marked {
            paint.accuse(line)
        } else {
            line.clone()
        };
        page.line(&format!("  {line}"));
    }
    for sentence in scene.omitted() {
        page.line(&format!("     {sentence}"));
    }
    page.gap();
}

/// The faults that were under way.
fn faults(page: &mut Screen, scene: &Scene) {
    if scene.faults.is_empty() {
        return;
    }
    page.line("  Faults around it:");
    for fault in &scene.faults {
        page.indented(2 * INDENT, &fault.title);
    }
    page.gap();
}

/// A line of heads, and one for each operation.
pub(crate) fn lines(scene: &Scene) -> Vec<String> {
    let heads = [
        "",
        "#",
        "process",
        "operation → answer",
        "called",
        "returned",
        "node",
        "",
    ];
    let mut rows = vec![heads.map(str::to_owned).to_vec()];
    rows.extend(scene.operations.iter().map(|shown| row(scene, shown)));
    table::align(&rows)
}

fn row(scene: &Scene, shown: &Shown) -> Vec<String> {
    let (from, to) = scene.span(shown);
    let mark = if shown.marked { ">" } else { "" };
    vec![
        mark.to_owned(),
        format!("{}{}", scene.letter, shown.number),
        format!("p{}", shown.process),
        shown.label(VALUE_MAX),
        from,
        to,
        shown.route.in_words().unwrap_or_default(),
        shown
            .note
            .as_deref()
            .map(phrase::printable)
            .unwrap_or_default(),
    ]
}
