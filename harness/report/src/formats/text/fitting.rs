//! Chooses the passages of a brief report: those that its outcome needs, as far as they fit.

use crate::decision::outcome::RunOutcome;

/// How many lines an essential passage keeps at its start and at its end if it has to be cut.
const ENDS: usize = 2;
/// The line that stands for passages of the proof that were left out.
const ELLIPSIS: &str = "  ...";

/// How much a reader needs a passage. Later variants are left out first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// The notice that passages were left out. Only a report that did not fit has it.
    Notice,
    /// A passage that says what is wrong or where to read more. It is never left out.
    Claim,
    /// The first operations that contradict each other, or the log lines that show a finding.
    Proof,
    Story,
    /// The other operations of the counterexample.
    Operation,
    /// Whether the run repeats, and how its lab differs from a real machine.
    Caveat,
    Explanation,
    /// Further findings, the other properties, and advice.
    Remark,
    /// The other log lines of the finding.
    Log,
    /// What was tested and what was not. A violation stands whatever else was tested.
    Coverage,
    /// What helps to find out why there is no verdict.
    Diagnosis,
    /// A passage that only the whole report has.
    Detail,
}

impl Rank {
    /// Whether a brief report with this outcome has the passages of this rank.
    pub(super) fn is_needed_for(self, outcome: RunOutcome) -> bool {
        match outcome {
            RunOutcome::Violation => self < Rank::Coverage,
            RunOutcome::Pass => self <= Rank::Coverage,
            RunOutcome::Undecided | RunOutcome::Broken => self <= Rank::Diagnosis,
        }
    }

    /// This rank, or the lowest for a passage that adds nothing to the others.
    pub(super) fn verbose_only_if(self, adds_nothing: bool) -> Rank {
        if adds_nothing { Rank::Detail } else { self }
    }

    /// Whether the passages of this rank form a sequence, in which an unmarked gap would mislead.
    fn is_sequence(self) -> bool {
        matches!(
            self,
            Rank::Proof | Rank::Story | Rank::Operation | Rank::Explanation | Rank::Log
        )
    }
}

/// Lines that are kept or left out together. A passage without lines separates paragraphs.
pub(super) struct Passage {
    pub(super) rank: Rank,
    pub(super) lines: Vec<String>,
}

/// Every line of the passages.
pub(super) fn whole(passages: &[Passage]) -> Vec<&str> {
    let mut lines = Vec::new();
    for passage in passages
        .iter()
        .filter(|passage| passage.rank != Rank::Notice)
    {
        if passage.lines.is_empty() {
            push_once(&mut lines, "");
        }
        lines.extend(passage.lines.iter().map(String::as_str));
    }
    lines
}

/// The essential passages ([`Rank::Claim`]), and as many of the others as fit into `room` lines.
///
/// Passages are added greedily, the most important first. Once a passage of a sequence does not
/// fit, the rest of that sequence is skipped too.
pub(super) fn fitted(passages: &[Passage], room: usize) -> Vec<&str> {
    let mut is_kept = vec![false; passages.len()];
    let mut candidates = Vec::from_iter(0..passages.len());
    // The proof gets room first. An essential passage always keeps its ends, so its middle can come
    // second.
    candidates.sort_by_key(|&place| (passages[place].rank != Rank::Proof, passages[place].rank));
    let mut ended_sequence = None;
    for place in candidates {
        let rank = passages[place].rank;
        if ended_sequence == Some(rank) {
            continue;
        }
        is_kept[place] = true;
        if excerpt(passages, &is_kept).len() > room {
            is_kept[place] = false;
            if rank.is_sequence() {
                ended_sequence = Some(rank);
            }
        }
    }
    excerpt(passages, &is_kept)
}

/// The lines of the kept passages and the ends of all essential ones, with an ellipsis for each
/// gap.
fn excerpt<'a>(passages: &'a [Passage], is_kept: &[bool]) -> Vec<&'a str> {
    let mut lines = Vec::new();
    for (passage, &is_kept) in passages.iter().zip(is_kept) {
        let is_claim = passage.rank <= Rank::Claim;
        let own = passage.lines.iter().map(String::as_str);
        if passage.lines.is_empty() {
            // A paragraph that is left out entirely needs no ellipsis.
            if lines.ends_with(&["", ELLIPSIS]) {
                lines.pop();
            }
            push_once(&mut lines, "");
        } else if is_kept || (is_claim && own.len() <= 2 * ENDS + 1) {
            lines.extend(own);
        } else if is_claim {
            lines.extend(own.clone().take(ENDS));
            lines.push(ELLIPSIS);
            lines.extend(own.skip(passage.lines.len() - ENDS));
        } else if passage.rank.is_sequence() {
            push_once(&mut lines, ELLIPSIS);
        }
    }
    lines
}

fn push_once<'a>(lines: &mut Vec<&'a str>, line: &'a str) {
    if lines.last() != Some(&line) {
        lines.push(line);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passage(rank: Rank, lines: &str) -> Passage {
        let lines = lines.split_whitespace().map(str::to_owned).collect();
        Passage { rank, lines }
    }

    #[test]
    fn the_least_important_passages_go_first_and_a_gap_in_the_proof_is_marked() {
        let passages = [
            passage(Rank::Claim, "title"),
            passage(Rank::Claim, ""),
            passage(Rank::Explanation, "why so"),
            passage(Rank::Claim, ""),
            passage(Rank::Operation, "a"),
            passage(Rank::Operation, "b"),
            passage(Rank::Proof, "c"),
            passage(Rank::Claim, "again"),
        ];
        let within = |room| fitted(&passages, room).join("|");
        assert_eq!(within(20), "title||why|so||a|b|c|again");
        assert_eq!(within(8), "title||a|b|c|again");
        assert_eq!(within(5), "title||  ...|c|again");
    }

    #[test]
    fn a_long_claim_loses_its_middle_only_if_it_does_not_fit() {
        let passages = [passage(Rank::Claim, "a b c d e f g")];
        assert_eq!(fitted(&passages, 7).concat(), "abcdefg");
        assert_eq!(fitted(&passages, 6).concat(), "ab  ...fg");
    }
}
