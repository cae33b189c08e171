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
/// a violation. With `surveys`, each of the other weakest broken levels gets a contradiction too.
/// Those that the answer does not need are found under the budget that `after_verdict` gives.
///
/// The verdict becomes undecided if its evidence does not hold up.
pub(super) fn conclude(
    ladder: &Ladder<'_>,
    surveys: bool,
    budget: &Budget,
    after_verdict: AfterVerdict<'_>,
) -> (Verdict, Assessment) {
    // The verdict is about the level that fares worst among those that were asked for.
    let worst_asked = [Standing::Broken, Standing::Undecided, Standing::Holds]
        .into_iter()
        .find_map(|standing| {
            let mut asked = ladder.question.levels.iter().copied();
            asked.find(|&level| ladder.standing(level) == standing)
        });
    let mut assessment = Assessment {
        asked: worst_asked,
        levels: ladder
            .levels()
            .into_iter()
            .map(|level| (level, ladder.standing(level)))
            .collect(),
        strongest: ladder.edge(Standing::Holds),
        broken_at: ladder.edge(Standing::Broken),
        ..Assessment::default()
    };

    // If that level is broken, the weakest broken level that it implies is explained first.
    let judged = worst_asked.unwrap_or(Level::ReadUncommitted);
    let refuted = (ladder.standing(judged) == Standing::Broken).then_some(judged);
    let explained_first = refuted.map(|refuted| {
        let mut weakest_broken = assessment.broken_at.iter().copied();
        weakest_broken
            .find(|&level| ladder.implies(refuted, level))
            .unwrap_or(refuted)
    });
    let others = assessment
        .broken_at
        .iter()
        .copied()
        .filter(|&level| surveys && Some(level) != explained_first);

    let mut explained = Vec::new();
    for level in explained_first.into_iter().chain(others) {
        // If no level was asked for, each broken level is a part of the answer.
        let is_needed = Some(level) == explained_first || worst_asked.is_none();
        let mut result = Ok(());
        if is_needed {
            result = explain_level(ladder, level, budget, &mut explained);
        } else {
            after_verdict(&mut |budget| {
                if !budget.stopped() {
                    result = explain_level(ladder, level, budget, &mut explained);
                }
            });
        }
        if let Err(problem) = result {
            return withdrawn(Reason::EvidenceFailed(problem), worst_asked);
        }
    }
    for ExplainedLevel { contradiction, .. } in explained {
        assessment.contradictions.push(contradiction);
    }

    // A contradiction that SQL's deletes may explain is no proof.
    if let Some(asked) = refuted
        && let Some(found) = assessment.contradictions.first()
        && let Some(doubt) = doubt(ladder, asked, found)
    {
        return withdrawn(doubt, worst_asked);
    }

    assessment.anomalies = anomalies(ladder, &assessment.contradictions);
    let verdict = match assessment.contradictions.first() {
        Some(first) if refuted.is_some() => Verdict::Illegal(Box::new(first.evidence.clone())),
        _ => unrefuted(ladder, &mut assessment),
    };
    (verdict, assessment)
}

fn undecided(reason: Reason) -> Verdict {
    Verdict::Undecided(Exhausted::because(reason))
}

/// Why a contradiction proves nothing about the levels that were asked for, if it does not.
fn doubt(ladder: &Ladder<'_>, asked: Level, found: &Contradiction) -> Option<Reason> {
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

fn withdrawn(reason: Reason, asked: Option<Level>) -> (Verdict, Assessment) {
    let nothing = Assessment {
        asked,
        ..Assessment::default()
    };
    (undecided(reason), nothing)
}

/// The verdict if no level that was asked for is broken: a witness, or the reason why there is
/// none.
fn unrefuted(ladder: &Ladder<'_>, assessment: &mut Assessment) -> Verdict {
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
