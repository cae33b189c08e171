//! Proposes plans with fewer breakpoints.
//!
//! The breakpoints of a plan take turns, so with fewer of them each is set for longer. A smaller
//! plan that still has the right one therefore shows its race more often.

use testimony_engine::Plan;
use testimony_engine::plan::virtual_lab::CodeAddress;

use crate::campaign::races::with_breakpoints;
use crate::judge::judged_run::JudgedRun;

/// Up to this many breakpoints are also tried without each single one.
const FEW: usize = 4;

/// Candidate plans without any breakpoint, with only that of the hold that the report names, and
/// with a part of them.
pub(super) fn cuts(run: &JudgedRun) -> Vec<(&'static str, Plan)> {
    let all = run.plan().virtual_lab().breakpoints();
    let report = run.report();
    let holds = report.run.as_ref().map_or(&[][..], |facts| facts.holds);
    let mut parts = vec![Vec::new()];
    let named = report.named_hold().and_then(|index| holds.get(index));
    parts.extend(named.map(|hold| vec![hold.at.clone()]));
    let has_held = |instruction: &&CodeAddress| holds.iter().any(|hold| hold.at == **instruction);
    let used = Vec::from_iter(all.iter().filter(has_held).cloned());
    let (first_half, second_half) = used.split_at(used.len() / 2);
    parts.extend([first_half.to_vec(), second_half.to_vec()]);
    if used.len() <= FEW {
        for place in 0..used.len() {
            let mut others = used.clone();
            others.remove(place);
            parts.push(others);
        }
    }
    parts.push(used);
    let mut cuts = Vec::new();
    for part in parts.into_iter().filter(|part| part.len() < all.len()) {
        let cut = (
            "breakpoints",
            with_breakpoints(run.plan(), part).into_plan(),
        );
        if !cuts.contains(&cut) {
            cuts.push(cut);
        }
    }
    cuts
}
