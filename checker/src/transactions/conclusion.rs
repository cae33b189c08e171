//! From the standing of the levels to a verdict with its evidence.

use testimony_history::{Level, Rule, Transaction};

use super::assessment::{Assessment, Contradiction};
use super::decide::meter::Setback;
use super::ladder::Ladder;
use super::{explain, oracle};
use crate::spec::budget::Budget;
use crate::spec::verdict::{Exhausted, PartitionWitness, Reason, Standing, Verdict, Witness};

/// A contradiction of more transactions than this is not reused for a second level, which may have
/// a smaller one.
const SHARED_MAX: usize = 4;

/// The verdict and, if `surveys`, a contradiction for each of the weakest broken levels.
pub(super) fn conclude(
    ladder: &Ladder<'_>,
    surveys: bool,
    budget: &Budget,
) -> (Verdict, Assessment) {
    let first_asked = |standing: Standing| {
        let mut asked = ladder.question.levels.iter().copied();
        asked.find(|&level| ladder.standing(level) == standing)
    };
    let worst = [Standing::Broken, Standing::Undecided, Standing::Holds]
        .into_iter()
        .find_map(first_asked);
    let mut assessment = Assessment {
        asked: worst,
        levels: ladder
            .levels()
            .into_iter()
            .map(|level| (level, ladder.standing(level)))
            .collect(),
        strongest: ladder.edge(Standing::Holds),
        broken_at: ladder.edge(Standing::Broken),
        ..Assessment::default()
    };
    let is_broken = |level: &Level| ladder.standing(*level) == Standing::Broken;
    let refuted = Some(worst.unwrap_or(Level::ReadUncommitted)).filter(is_broken);
    let weakest = refuted.map(|refuted| {
        let mut edge = assessment.broken_at.iter().copied();
        edge.find(|&level| ladder.implies(refuted, level))
            .unwrap_or(refuted)
    });
    let others = assessment
        .broken_at
        .iter()
        .copied()
        .filter(|&level| surveys && Some(level) != weakest);
    let shown: Vec<Level> = weakest.into_iter().chain(others).collect();
    match contradictions(ladder, &shown, budget) {
        Ok(found) => assessment.contradictions = found,
        Err(problem) => return withdrawn(Reason::EvidenceFailed(problem), worst),
    }
    let first = assessment.contradictions.first();
    if let Some((asked, found)) = refuted.zip(first)
        && let Some(doubt) = doubt(ladder, asked, found)
    {
        return withdrawn(doubt, worst);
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

/// A contradiction for each level, unless brute force finds that an earlier one breaks that level
/// too.
fn contradictions(
    ladder: &Ladder<'_>,
    levels: &[Level],
    budget: &Budget,
) -> Result<Vec<Contradiction>, String> {
    let mut found: Vec<(Contradiction, Vec<Transaction>)> = Vec::new();
    for &level in levels {
        if let Some((earlier, _)) = found.iter_mut().find(|(found, part)| {
            part.len() <= SHARED_MAX
                && oracle::holds_from(&found.first_values, part, level) == Some(false)
        }) {
            earlier.levels.push(level);
        } else if let Some(suspects) = ladder.refutation(level) {
            found.push(explain::contradiction(
                &ladder.decider,
                level,
                suspects,
                budget,
            )?);
        }
    }
    Ok(found
        .into_iter()
        .map(|(contradiction, _)| contradiction)
        .collect())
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
