//! The blocks of text that runs and checks have in common.

use crate::formats::text::Layout;
use crate::formats::text::fitting::{self, Passage, Rank};
use crate::formats::text::paint::Paint;
use crate::scene::{Scene, Shown};
use crate::words::{phrase, table};

/// Width of sentences.
const WIDTH: usize = 92;
/// The indentation of a sentence.
const INDENT: usize = 2;
/// The column at which the text beside a label starts.
pub(crate) const MARGIN: usize = 13;
/// The room for a label, between the indentation and the space before the margin.
const LABEL_WIDTH: usize = MARGIN - INDENT - 1;
/// The most characters of a value in the table.
const VALUE_MAX: usize = 32;
/// How many operations or log lines a shortened report keeps in preference to its timeline.
pub(super) const PROOF_MAX: usize = 6;

/// Lines of text, and how they are painted. Each call writes one passage.
pub(crate) struct Screen {
    /// Whether to use terminal colours.
    pub(crate) paint: Paint,
    columns: usize,
    passages: Vec<Passage>,
    /// The importance of the next passages, which decides if a shortened report keeps them.
    rank: Rank,
}

impl Screen {
    /// An empty page.
    pub(crate) fn new(layout: Layout) -> Self {
        Screen {
            paint: Paint { on: layout.colour },
            columns: layout.columns,
            passages: Vec::new(),
            rank: Rank::Claim,
        }
    }

    pub(crate) fn into_text(self) -> String {
        text_of(&fitting::whole(&self.passages))
    }

    /// The whole text if it fits into `room` lines, and otherwise its most important passages.
    pub(super) fn into_text_within(self, room: usize) -> String {
        if fitting::whole(&self.passages).len() <= room {
            return self.into_text();
        }
        text_of(&fitting::fitted(&self.passages, room))
    }

    /// Sets the rank of the passages that follow.
    pub(super) fn ranked(&mut self, rank: Rank) -> &mut Self {
        self.rank = rank;
        self
    }

    /// Calls `write`, and limits the importance of the passages that it adds to `rank`.
    pub(super) fn demoted(&mut self, rank: Rank, write: impl FnOnce(&mut Screen)) {
        let first = self.passages.len();
        write(self);
        for passage in &mut self.passages[first..] {
            passage.rank = passage.rank.max(rank);
        }
    }

    fn passage(&mut self, lines: Vec<String>) {
        if !lines.is_empty() {
            let rank = self.rank;
            self.passages.push(Passage { rank, lines });
        }
    }

    /// Writes a line without wrapping or indenting it.
    pub(crate) fn line(&mut self, line: &str) {
        self.passage(vec![line.to_owned()]);
    }

    /// An empty line.
    pub(crate) fn gap(&mut self) {
        self.passages.push(Passage {
            rank: Rank::Claim,
            lines: Vec::new(),
        });
    }

    /// Sentences, wrapped and indented.
    pub(crate) fn sentences(&mut self, text: &str) {
        let lines = self.wrap(text).into_iter();
        self.passage(lines.map(|line| format!("  {line}")).collect());
    }

    /// Sentences in bold, wrapped and indented.
    pub(crate) fn strong(&mut self, text: &str) {
        let lines = self.wrap(text).into_iter();
        let lines = lines.map(|line| format!("  {}", self.paint.strong(&line)));
        self.passage(lines.collect());
    }

    /// The columns left for the text beside a label, if a line has at most `width`.
    pub(crate) fn room(&self, width: usize) -> usize {
        width.min(self.columns) - MARGIN
    }

    fn wrap(&self, text: &str) -> Vec<String> {
        table::wrap(&phrase::printable(text), WIDTH.min(self.columns - INDENT))
    }

    /// A line, or several where the terminal is too narrow for it.
    fn indented(&self, indent: usize, text: &str) -> Vec<String> {
        let lines = table::wrap(&phrase::printable(text), self.columns - indent).into_iter();
        lines.map(|line| format!("{:indent$}{line}", "")).collect()
    }

    /// A label and its text, wrapped only where the terminal is too narrow.
    pub(crate) fn entry(&mut self, label: &str, text: &str) {
        self.paragraph(label, text, usize::MAX);
    }

    /// A label and its text, wrapped to at most `width` characters.
    pub(crate) fn paragraph(&mut self, label: &str, text: &str, width: usize) {
        let overhang = padded(label).len() - LABEL_WIDTH;
        let room = width.min(self.columns - MARGIN) - overhang;
        self.entries(label, &table::wrap(&phrase::printable(text), room));
    }

    /// A label and several lines beside it.
    pub(crate) fn entries(&mut self, label: &str, lines: &[String]) {
        let mut passage = Vec::new();
        for (number, line) in lines.iter().enumerate() {
            let label = if number == 0 { label } else { "" };
            let label = self.paint.faint(&padded(label));
            passage.push(format!("  {label} {}", phrase::printable(line)));
        }
        self.passage(passage);
    }

    /// A label and one line beside it, which is never wrapped so that it can be copied.
    pub(crate) fn verbatim(&mut self, label: &str, text: &str) {
        self.entries(label, &[text.to_owned()]);
    }
}

/// A label that fills its column. A longer one gets a space, which sets it off from its text.
fn padded(label: &str) -> String {
    if label.len() > LABEL_WIDTH {
        format!("{label} ")
    } else {
        format!("{label:<LABEL_WIDTH$}")
    }
}

fn text_of(lines: &[&str]) -> String {
    lines.iter().flat_map(|line| [line, "\n"]).collect()
}

/// The contradiction: sentences, the operations as a table, the faults around them.
pub(crate) fn contradiction(page: &mut Screen, scene: &Scene) {
    page.ranked(Rank::Claim).strong(&scene.headline);
    page.gap();
    let mut sentences = Vec::from_iter(&scene.sentences);
    sentences.retain(|sentence| **sentence != scene.headline);
    for sentence in &sentences {
        page.ranked(Rank::Explanation).sentences(sentence);
    }
    if !sentences.is_empty() {
        page.gap();
    }
    operations(page, scene);
    cycle(page, scene);
    faults(page, scene);
}

fn operations(page: &mut Screen, scene: &Scene) {
    let lines = lines(scene);
    let paint = page.paint;
    page.ranked(Rank::Claim)
        .line(&format!("  {}", paint.faint(&lines[0])));
    // The wrong answer is among the last operations.
    let contradicting = Vec::from_iter(scene.contradicting().map(|shown| shown.number));
    let proof = &contradicting[contradicting.len().saturating_sub(PROOF_MAX)..];
    for (line, shown) in lines[1..].iter().zip(&scene.operations) {
        let line = if shown.marked {
            paint.accuse(line)
        } else {
            line.clone()
        };
        let rank = if proof.contains(&shown.number) {
            Rank::Proof
        } else {
            Rank::Operation
        };
        page.ranked(rank).line(&format!("  {line}"));
    }
    for sentence in scene.omitted() {
        page.ranked(Rank::Proof).line(&format!("     {sentence}"));
    }
    page.gap();
}

fn cycle(page: &mut Screen, scene: &Scene) {
    if scene.repeats_headline || scene.cycle.is_empty() {
        return;
    }
    page.ranked(Rank::Explanation);
    for because in &scene.cycle {
        let order = format!("#{} before #{}: {}", because.from, because.to, because.why);
        page.passage(page.indented(INDENT, &order));
    }
    page.line("  these orders form a cycle");
    page.gap();
}

/// The faults that were under way.
fn faults(page: &mut Screen, scene: &Scene) {
    if scene.faults.is_empty() {
        return;
    }
    let mut lines = vec!["  Faults around it:".to_owned()];
    for fault in &scene.faults {
        lines.extend(page.indented(2 * INDENT, &fault.title));
    }
    page.ranked(Rank::Background).passage(lines);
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
