//! Proposes plans with fewer breakpoints, and at last with a single hold.
//!
//! The breakpoints of a plan take turns, so with fewer of them each is set for longer. A smaller
//! plan that still has the right one therefore shows its race more often.

use testimony_engine::plan::virtual_lab::CodeAddress;
use testimony_engine::shrink::CutKind;
use testimony_engine::{Plan, ThreadHold};

use crate::campaign::races::with_breakpoints;
use crate::judge::decided_run::DecidedRun;

/// Up to this many breakpoints are also tried without each single one.
const FEW: usize = 4;
/// How many of the breakpoints that were hit last before the finding are tried alone. These are
/// the breakpoints of one second.
const SUSPECTS: usize = 8;
/// The most hits that are tried as the only hold.
const HITS_MAX: u64 = 40;

/// The candidate plan without any breakpoint, if the run has some. A hunt gives them to all its
/// runs, and most findings need none.
pub(super) fn without_any(run: &DecidedRun) -> Option<(CutKind, Plan)> {
    if run.plan().virtual_lab.breakpoints().is_empty() {
        return None;
    }
    Some(with_only(run, Vec::new()))
}

/// Candidate plans without any breakpoint, with one that was hit shortly before the finding, and
/// with a part of them.
pub(super) fn cuts(run: &DecidedRun) -> Vec<(CutKind, Plan)> {
    let all = run.plan().virtual_lab.breakpoints();
    let report = run.report();
    let holds = report.holds_before_finding();
    let mut parts = vec![Vec::new()];
    parts.extend(last_breakpoints(holds).into_iter().map(|last| vec![last]));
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
        let cut = with_only(run, part);
        if !cuts.contains(&cut) {
            cuts.push(cut);
        }
    }
    cuts
}

fn with_only(run: &DecidedRun, breakpoints: Vec<CodeAddress>) -> (CutKind, Plan) {
    let plan = with_breakpoints(run.plan(), breakpoints);
    (CutKind::Breakpoints, plan)
}

/// The breakpoints of the last holds, the latest first.
fn last_breakpoints(holds: &[ThreadHold]) -> Vec<CodeAddress> {
    let mut last = Vec::new();
    for hold in holds.iter().rev() {
        if last.len() < SUSPECTS && !last.contains(&hold.at) {
            last.push(hold.at.clone());
        }
    }
    last
}

/// Candidate plans in which only one hit holds its thread.
///
/// A breakpoint inside a lock is hit wherever the lock is taken, and most of those holds only delay
/// a call. If one hold alone shows the finding, it is inside the race's window.
pub(super) fn single_holds(run: &DecidedRun) -> Vec<(CutKind, Plan)> {
    let holds = run.report().holds_before_finding().len() as u64;
    if holds < 2 || run.plan().virtual_lab.hit.is_some() {
        return Vec::new();
    }
    // About half of a breakpoint's first hits hold their thread.
    let hits = 1..=HITS_MAX.min(4 * holds);
    let with_hit = |hit| {
        let plan = run.plan();
        plan.with_virtual_lab(|settings| settings.hit = Some(hit))
    };
    Vec::from_iter(hits.map(|hit| (CutKind::Holds, with_hit(hit))))
}
