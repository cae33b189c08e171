//! Isolation levels on a terminal.

use std::collections::{HashMap, HashSet};

use testimony_checker::transactions::{Assessment, Contradiction};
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

    // In a pass, the user did not ask for any of the violated levels, so a pointer is enough.
    if judgement.verdict.holds() {
        print_evidence_file_names(page, &assessment.contradictions);
        return;
    }

    let violations = violations_not_yet_shown(assessment, judgement);
    page.with_rank_at_most(Rank::Detail, |page| {
        print_other_violations(page, violations, recording);
    });
}

/// Names the files that prove the violations of levels that the user did not ask for.
fn print_evidence_file_names(page: &mut Screen, violations: &[Contradiction]) {
    if violations.is_empty() {
        return;
    }
    let files: Vec<String> = violations
        .iter()
        .map(|violation| format!("breaks-{}.jsonl", violation.levels[0]))
        .collect();
    let files = files.join(", ");
    let text = format!("the violated level was not asked for; the evidence has it in {files}");
    page.paragraph("", &text, PARAGRAPH_WIDTH);
}

/// The violations that remain to be printed. The verdict on an illegal history shows the first.
fn violations_not_yet_shown<'a>(
    assessment: &'a Assessment,
    judgement: &Judgement,
) -> &'a [Contradiction] {
    match judgement.verdict {
        Verdict::Illegal(_) => assessment.contradictions.get(1..).unwrap_or_default(),
        _ => &assessment.contradictions,
    }
}

/// Prints the counterexamples of violations that do not decide the verdict.
fn print_other_violations(page: &mut Screen, violations: &[Contradiction], recording: &Recording) {
    if !violations.is_empty() {
        page.gap();
    }
    for violation in violations {
        let levels = names(&violation.levels).join(" and ");
        page.sentences(&format!("For information, this violates {levels}:"));
        let scene = Scene::from_transactions(&violation.evidence, recording, &[]);
        print_contradiction(page, &scene, SaidElsewhere::default());
    }
}

impl Layout {
    /// Renders the evidence for a pass as a table: the first rows of the order of commits (the
    /// `witness`) in which the transactions satisfy the isolation `level`.
    pub fn commits(self, witness: &Witness, level: Level, history: &Transactions) -> String {
        let order: &[u64] = match witness.partitions.first() {
            Some(partition) => &partition.order,
            None => &[],
        };
        let (shown, omitted) = order.split_at(order.len().min(ROWS_MAX));

        let mut page = Screen::new(self);
        page.gap();
        page.sentences(&format!("This order keeps {level}:"));
        for line in table::align(&commit_table(shown, level, history)) {
            page.line(&format!("  {}", phrase::printable(&line)));
        }
        if !omitted.is_empty() {
            let count = phrase::count(omitted.len() as u64);
            page.sentences(&format!(
                "... and {count} more; `check --evidence DIR` writes all."
            ));
        }
        page.into_text()
    }
}

/// Builds a header row, and a row for each transaction in `order`, which lists event indices.
fn commit_table(order: &[u64], level: Level, history: &Transactions) -> Vec<Vec<String>> {
    let number_by_index = find_transaction_numbers(order, history);

    let mut rows = vec![["event", "process", "", ""].map(str::to_owned).to_vec()];
    for (position, index) in order.iter().enumerate() {
        let Some(&number) = number_by_index.get(index) else {
            continue;
        };
        let transaction = history.transaction(number).as_recorded();
        // Under snapshot isolation the order has a transaction twice: at its start and its commit.
        let is_start = level.rule() == Rule::Snapshot && !order[..position].contains(index);
        rows.push(vec![
            index.to_string(),
            format!("p{}", transaction.process),
            if is_start { "starts" } else { "commits" }.to_owned(),
            phrase::operation(&transaction.input, &transaction.outcome, VALUE_MAX),
        ]);
    }
    rows
}

/// Maps each event index to the number of the transaction that the event invoked.
fn find_transaction_numbers(indices: &[u64], history: &Transactions) -> HashMap<u64, u32> {
    let wanted: HashSet<&u64> = indices.iter().collect();
    history
        .numbers()
        .map(|number| (history.index(number), number))
        .filter(|(index, _)| wanted.contains(index))
        .take(wanted.len())
        .collect()
}
