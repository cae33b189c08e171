//! Isolation levels on a terminal.

use std::collections::{HashMap, HashSet};

use testimony_checker::transactions::Assessment;
use testimony_checker::{Judgement, Verdict, Witness};
use testimony_core::{Level, Recording, Rule, Transactions};

use crate::findings::property::{level_rows, names};
use crate::formats::text::Layout;
use crate::formats::text::blocks::{PARAGRAPH_WIDTH, SaidElsewhere, Screen, print_contradiction};
use crate::formats::text::fitting::Rank;
use crate::scene::Scene;
use crate::words::{phrase, table};

/// The most rows that are shown of a commit order.
const ROWS_MAX: usize = 40;
/// The most characters of a value in a row.
const VALUE_MAX: usize = 32;

/// Prints the verdict for each isolation level. Unless the history passed, the verbose report also
/// gets the counterexamples that the main verdict has not shown.
pub(super) fn print_levels(
    page: &mut Screen,
    assessment: &Assessment,
    judgement: &Judgement,
    recording: &Recording,
) {
    page.ranked(Rank::Remark);
    for (label, text) in level_rows(assessment, judgement) {
        page.paragraph(label, &text, PARAGRAPH_WIDTH);
    }

    // A pass does not need the proof that a level which was not asked for is broken.
    if judgement.verdict.holds() {
        let files: Vec<String> = assessment
            .contradictions
            .iter()
            .map(|found| format!("breaks-{}.jsonl", found.levels[0]))
            .collect();
        if !files.is_empty() {
            let files = files.join(", ");
            let text =
                format!("the violated level was not asked for; the evidence has it in {files}");
            page.paragraph("", &text, PARAGRAPH_WIDTH);
        }
        return;
    }

    // The verdict on an illegal history has already shown the first contradiction.
    let already_shown = match judgement.verdict {
        Verdict::Illegal(_) => 1,
        _ => 0,
    };
    let others = assessment.contradictions.iter().skip(already_shown);
    page.with_rank_at_most(Rank::Detail, |page| {
        for (index, found) in others.enumerate() {
            if index == 0 {
                page.gap();
            }
            let levels = names(&found.levels).join(" and ");
            page.sentences(&format!("For information, this violates {levels}:"));
            let scene = Scene::from_transactions(&found.evidence, recording, &[]);
            print_contradiction(page, &scene, SaidElsewhere::default());
        }
    });
}

impl Layout {
    /// Renders the evidence for a pass as a table: the first rows of the order of commits (the
    /// `witness`) in which the transactions satisfy the isolation `level`.
    pub fn commits(self, witness: &Witness, level: Level, history: &Transactions) -> String {
        let order: &[u64] = match witness.partitions.first() {
            Some(partition) => &partition.order,
            None => &[],
        };
        let shown = &order[..order.len().min(ROWS_MAX)];

        // A witness names a transaction by the index of its invocation, and the history by number.
        let wanted: HashSet<&u64> = shown.iter().collect();
        let number_by_index: HashMap<u64, u32> = history
            .numbers()
            .map(|number| (history.index(number), number))
            .filter(|(index, _)| wanted.contains(index))
            .take(wanted.len())
            .collect();

        let mut rows = vec![["event", "process", "", ""].map(str::to_owned).to_vec()];
        for (position, index) in shown.iter().enumerate() {
            let Some(&number) = number_by_index.get(index) else {
                continue;
            };
            let operation = history.transaction(number).as_recorded();
            // Under snapshot isolation the order has a transaction twice: at its start and its
            // commit.
            let is_start = level.rule() == Rule::Snapshot && !shown[..position].contains(index);
            rows.push(vec![
                index.to_string(),
                format!("p{}", operation.process),
                if is_start { "starts" } else { "commits" }.to_owned(),
                phrase::operation(&operation.input, &operation.outcome, VALUE_MAX),
            ]);
        }

        let mut page = Screen::new(self);
        page.gap();
        page.sentences(&format!("This order keeps {level}:"));
        for line in table::align(&rows) {
            page.line(&format!("  {}", phrase::printable(&line)));
        }
        if order.len() > shown.len() {
            let more = phrase::count((order.len() - shown.len()) as u64);
            page.sentences(&format!(
                "... and {more} more; `check --evidence DIR` writes all."
            ));
        }
        page.into_text()
    }
}
