//! Turns the results for the isolation levels into a verdict with its evidence.

use testimony_core::{Level, Rule, Transaction};

use super::assessment::{Assessment, Contradiction};
use super::decide::meter::Setback;
use super::ladder::Ladder;
use super::{explain, oracle};
use crate::spec::budget::Budget;
use crate::spec::verdict::{Exhausted, PartitionWitness, Reason, Standing, Verdict, Witness};

/// A contradiction of more transactions than this is not reused for a second level, which may have
/// a smaller one.
const SHARED_MAX: usize = 4;

/// Runs work that cannot change the verdict, and gives it a budget.
pub(super) type AfterVerdict<'a> = &'a dyn Fn(&mut dyn FnMut(&Budget));

/// Combines the `results` of checking each isolation level into one verdict, with a proof if a
/// level was violated. Also returns the assessment, which tells the user how each level fared.
///
/// With `covers_all_levels`, it also proves violations of levels that the user did not ask about.
/// Proofs that cannot change the verdict get their budget from the callback `after_verdict`.
pub(super) fn conclude(
    ladder: &Ladder<'_>,
    covers_all_levels: bool,
    budget: &Budget,
    after_verdict: AfterVerdict<'_>,
) -> (Verdict, Assessment) {
    let mut assessment = summarize_levels(ladder);
    let violated_level = level_that_fails_the_check(ladder, assessment.asked);

    // Prove each violation. If a proof fails, the bug is ours, so do not blame the database.
    let explainer = LevelExplainer {
        ladder,
        covers_all_levels,
        budget,
        after_verdict,
    };
    let proofs = match explainer.prove_violations(&assessment, violated_level) {
        Ok(proofs) => proofs,
        Err(error) => {
            return undecided_without_evidence(Reason::EvidenceFailed(error), assessment.asked);
        }
    };

    // A violated level always has a proof, which comes before the extra ones.
    let violation = violated_level.zip(proofs.first());

    // The proof treats each delete as a write, but in SQL a delete may write nothing. Give no
    // verdict if that difference matters.
    if let Some((level, proof)) = violation
        && let Some(doubt) = doubt_about_deletes(ladder, level, proof)
    {
        return undecided_without_evidence(doubt, assessment.asked);
    }

    let verdict = match violation {
        Some((_, proof)) => Verdict::Illegal(Box::new(proof.evidence.clone())),
        None => verdict_without_violation(ladder, &mut assessment),
    };

    // Each proof is a set of transactions that contradict each other. Report them all.
    assessment.anomalies = anomalies(ladder, &proofs);
    assessment.contradictions = proofs;
    (verdict, assessment)
}

/// Lists which levels hold and which are broken, without any evidence yet.
fn summarize_levels(ladder: &Ladder<'_>) -> Assessment {
    Assessment {
        asked: worst_asked_level(ladder),
        levels: ladder
            .levels()
            .into_iter()
            .map(|level| (level, ladder.standing(level)))
            .collect(),
        strongest: ladder.boundary_levels(Standing::Holds),
        broken_at: ladder.boundary_levels(Standing::Violated),
        ..Assessment::default()
    }
}

/// Returns the `asked` level if it is broken. If no level was asked for, only the weakest one can
/// fail the history.
fn level_that_fails_the_check(ladder: &Ladder<'_>, asked: Option<Level>) -> Option<Level> {
    let required = asked.unwrap_or(Level::ReadUncommitted);
    (ladder.standing(required) == Standing::Violated).then_some(required)
}

/// Picks the level that the verdict is about: of those asked for, the first that is broken, or else
/// undecided, or else holds.
fn worst_asked_level(ladder: &Ladder<'_>) -> Option<Level> {
    [Standing::Violated, Standing::Undecided, Standing::Holds]
        .into_iter()
        .find_map(|standing| {
            let mut asked = ladder.question.levels.iter().copied();
            asked.find(|&level| ladder.standing(level) == standing)
        })
}

/// Finds the contradictions that prove isolation levels broken.
struct LevelExplainer<'a, 'h> {
    ladder: &'a Ladder<'h>,
    /// Whether each of the weakest broken levels gets a contradiction.
    covers_all_levels: bool,
    budget: &'a Budget,
    after_verdict: AfterVerdict<'a>,
}

impl LevelExplainer<'_, '_> {
    /// Returns the proof for `violated_level`, followed by those for the other weakest broken
    /// levels if they are wanted. Fails if some evidence does not hold up.
    fn prove_violations(
        &self,
        assessment: &Assessment,
        violated_level: Option<Level>,
    ) -> Result<Vec<Contradiction>, String> {
        let mut explained = Vec::new();

        let main_level = violated_level.map(|level| self.weakest_broken_below(level, assessment));
        if let Some(level) = main_level {
            explain_level(self.ladder, level, self.budget, &mut explained)?;
        }

        for &level in &assessment.broken_at {
            if self.covers_all_levels && Some(level) != main_level {
                match assessment.asked {
                    Some(_) => self.explain_after_verdict(level, &mut explained)?,
                    // No level was asked for, so each broken one is a part of the answer.
                    None => explain_level(self.ladder, level, self.budget, &mut explained)?,
                }
            }
        }

        let proofs = explained.into_iter().map(|level| level.contradiction);
        Ok(proofs.collect())
    }

    /// The weakest broken level that `violated` implies, which may be `violated` itself.
    fn weakest_broken_below(&self, violated: Level, assessment: &Assessment) -> Level {
        let mut weakest_broken = assessment.broken_at.iter().copied();
        weakest_broken
            .find(|&level| self.ladder.implies(violated, level))
            .unwrap_or(violated)
    }

    /// Explains a level that cannot change the verdict, under the separate budget for such work.
    fn explain_after_verdict(
        &self,
        level: Level,
        explained: &mut Vec<ExplainedLevel>,
    ) -> Result<(), String> {
        let mut result = Ok(());
        (self.after_verdict)(&mut |budget| {
            if !budget.stopped() {
                result = explain_level(self.ladder, level, budget, explained);
            }
        });
        result
    }
}

fn undecided(reason: Reason) -> Verdict {
    Verdict::Undecided(Exhausted::because(reason))
}

/// Why a contradiction proves nothing about the levels that were asked for, if it does not.
fn doubt_about_deletes(ladder: &Ladder<'_>, asked: Level, found: &Contradiction) -> Option<Reason> {
    let levels = ladder.question.levels.iter();
    let mut broken = levels.filter(|level| ladder.standing(**level) == Standing::Violated);
    (found.rests_on_deletes && broken.all(|level| oracle::minds_deletes(*level))).then(|| {
        Reason::Reading(format!(
            "{asked} is violated ({}) if each delete conflicts with all other writes of its key. In \
             SQL it need not: a delete that finds no row writes nothing, and a row that is \
             inserted again is another row. If your deletes do conflict, record them as \
             [\"w\", key, null]",
            found.name
        ))
    })
}

fn undecided_without_evidence(reason: Reason, asked: Option<Level>) -> (Verdict, Assessment) {
    let nothing = Assessment {
        asked,
        ..Assessment::default()
    };
    (undecided(reason), nothing)
}

/// The verdict if no level that was asked for is broken: a witness, or the reason why there is
/// none.
fn verdict_without_violation(ladder: &Ladder<'_>, assessment: &mut Assessment) -> Verdict {
    let level = assessment.asked.unwrap_or(Level::StrictSerializable);
    if let (Standing::Holds, Some((found_for, order))) =
        (ladder.standing(level), ladder.witness(level))
    {
        assessment.witnessed = Some(found_for);
        let order = order
            .iter()
            .map(|&transaction| ladder.decider.history.index(transaction))
            .collect();
        let partitions = vec![PartitionWitness { key: None, order }];
        return Verdict::Linearizable(Witness { partitions });
    }
    let gave_up = |level| match ladder.result(level) {
        Some(Err(Setback::Undecided(reason))) => Some(reason.clone()),
        _ => None,
    };
    let reason = match (assessment.asked, assessment.strongest.first()) {
        (Some(asked), _) => gave_up(asked),
        (None, Some(&strongest)) => Some(Reason::NoLevel(strongest)),
        (None, None) => gave_up(Level::ReadUncommitted),
    };
    undecided(
        reason.unwrap_or_else(|| {
            Reason::EvidenceFailed(format!("{level} both holds and is violated"))
        }),
    )
}

/// A contradiction, and the transactions that it consists of.
struct ExplainedLevel {
    contradiction: Contradiction,
    part: Vec<Transaction>,
}

/// Adds a contradiction for a broken level to `explained`, unless brute force finds that an earlier
/// one breaks that level too.
fn explain_level(
    ladder: &Ladder<'_>,
    level: Level,
    budget: &Budget,
    explained: &mut Vec<ExplainedLevel>,
) -> Result<(), String> {
    for ExplainedLevel {
        contradiction,
        part,
    } in explained.iter_mut()
    {
        if part.len() <= SHARED_MAX
            && oracle::holds(&contradiction.first_values, part, level) == Some(false)
        {
            contradiction.levels.push(level);
            return Ok(());
        }
    }
    if let Some(suspects) = ladder.refutation(level) {
        let (contradiction, part) =
            explain::contradiction(&ladder.decider, level, suspects, budget)?;
        explained.push(ExplainedLevel {
            contradiction,
            part,
        });
    }
    Ok(())
}

fn anomalies(ladder: &Ladder<'_>, contradictions: &[Contradiction]) -> Vec<String> {
    let mut anomalies: Vec<String> = Vec::new();
    if contradictions.is_empty() {
        return anomalies;
    }
    let flaws = ladder
        .decider
        .versions(Rule::Serializable)
        .flaws
        .against(Rule::Serializable);
    let shown = contradictions
        .iter()
        .flat_map(|contradiction| &contradiction.anomalies)
        .map(String::as_str);
    for name in shown.chain(
        flaws
            .flat_map(|flaw| flaw.kind.anomalies())
            .map(|name| &**name),
    ) {
        if !anomalies.iter().any(|known| known == name) {
            anomalies.push(name.to_owned());
        }
    }
    anomalies
}
