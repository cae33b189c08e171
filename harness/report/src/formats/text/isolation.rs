//! Isolation levels on a terminal.

use testimony_checker::transactions::{Assessment, Contradiction};
use testimony_checker::{Judgement, Verdict};
use testimony_core::Recording;

use crate::findings::property::{level_rows, names};
use crate::formats::text::blocks::{PARAGRAPH_WIDTH, SaidElsewhere, Screen, print_contradiction};
use crate::formats::text::fitting::Rank;
use crate::scene::Scene;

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
