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

/// Turns the results for all isolation levels into a verdict, with a shrunk contradiction if it is
/// a violation. With `covers_all_levels`, each of the other weakest broken levels gets a
/// contradiction too.
///
/// The verdict becomes undecided if its evidence does not hold up.
pub(super) fn conclude(
    ladder: &Ladder<'_>,
    covers_all_levels: bool,
    budget: &Budget,
    after_verdict: AfterVerdict<'_>,
) -> (Verdict, Assessment) {
    let worst_asked = worst_asked_level(ladder);
    let mut assessment = Assessment {
        asked: worst_asked,
        levels: ladder
            .levels()
            .into_iter()
            .map(|level| (level, ladder.standing(level)))
            .collect(),
        strongest: ladder.boundary_levels(Standing::Holds),
        broken_at: ladder.boundary_levels(Standing::Broken),
        ..Assessment::default()
    };

    // If no level was asked for, only the weakest one can fail the history.
    let judged = worst_asked.unwrap_or(Level::ReadUncommitted);
    let refuted = (ladder.standing(judged) == Standing::Broken).then_some(judged);
    match explain_broken_levels(
        ladder,
        &assessment,
        refuted,
        covers_all_levels,
        budget,
        after_verdict,
    ) {
        Ok(contradictions) => assessment.contradictions = contradictions,
        Err(problem) => {
            return undecided_without_evidence(Reason::EvidenceFailed(problem), worst_asked);
        }
    }

    // A contradiction that SQL's deletes may explain is no proof.
    if let Some(asked) = refuted
        && let Some(found) = assessment.contradictions.first()
        && let Some(doubt) = doubt_about_deletes(ladder, asked, found)
    {
        return undecided_without_evidence(doubt, worst_asked);
    }

    assessment.anomalies = anomalies(ladder, &assessment.contradictions);
    let verdict = match assessment.contradictions.first() {
        Some(first) if refuted.is_some() => Verdict::Illegal(Box::new(first.evidence.clone())),
        _ => verdict_without_violation(ladder, &mut assessment),
    };
    (verdict, assessment)
}

/// Picks the level that the verdict is about: of those asked for, the first that is broken, or else
/// undecided, or else holds.
fn worst_asked_level(ladder: &Ladder<'_>) -> Option<Level> {
    [Standing::Broken, Standing::Undecided, Standing::Holds]
        .into_iter()
        .find_map(|standing| {
            let mut asked = ladder.question.levels.iter().copied();
            asked.find(|&level| ladder.standing(level) == standing)
        })
}

/// Finds the contradiction that proves the level `refuted` broken. With `covers_all_levels`, those
/// of the other weakest broken levels follow it. Fails if some evidence does not hold up.
fn explain_broken_levels(
    ladder: &Ladder<'_>,
    assessment: &Assessment,
    refuted: Option<Level>,
    covers_all_levels: bool,
    budget: &Budget,
    after_verdict: AfterVerdict<'_>,
) -> Result<Vec<Contradiction>, String> {
    let mut explained = Vec::new();

    // The verdict is explained by the weakest broken level that the refuted one implies.
    let main_level = refuted.map(|refuted| {
        let mut weakest_broken = assessment.broken_at.iter().copied();
        weakest_broken
            .find(|&level| ladder.implies(refuted, level))
            .unwrap_or(refuted)
    });
    if let Some(level) = main_level {
        explain_level(ladder, level, budget, &mut explained)?;
    }

    for &level in &assessment.broken_at {
        if !covers_all_levels || Some(level) == main_level {
            continue;
        }
        if assessment.asked.is_none() {
            // No level was asked for, so each broken one is a part of the answer.
            explain_level(ladder, level, budget, &mut explained)?;
        } else {
            // This level cannot change the verdict, so it runs under a separate budget.
            let mut result = Ok(());
            after_verdict(&mut |budget| {
                if !budget.stopped() {
                    result = explain_level(ladder, level, budget, &mut explained);
                }
            });
            result?;
        }
    }

    Ok(explained
        .into_iter()
        .map(|level| level.contradiction)
        .collect())
}

fn undecided(reason: Reason) -> Verdict {
    Verdict::Undecided(Exhausted::because(reason))
}

/// Why a contradiction proves nothing about the levels that were asked for, if it does not.
fn doubt_about_deletes(ladder: &Ladder<'_>, asked: Level, found: &Contradiction) -> Option<Reason> {
    let levels = ladder.question.levels.iter();
    let mut broken = levels.filter(|level| ladder.standing(**level) == Standing::Broken);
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
            && oracle::holds_from(&contradiction.first_values, part, level) == Some(false)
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
