//! The words for each property: its name, what a history does to it, and what a pass means.

use testimony_checker::promises::one_pass::Census;
use testimony_checker::transactions::Assessment;
use testimony_checker::{Algorithm, Judgement, Reason, Standing, Verdict, promises};
use testimony_history::{Level, Property};

use crate::findings::report::Report;
use crate::words::phrase;

/// The kind of a violation of the property, in JSON and in lists of runs.
pub(crate) fn name(property: Property) -> &'static str {
    match property {
        Property::Linearizable | Property::ModelProgram => "linearizability",
        Property::Promise(_) => "promise",
        Property::Isolation(_) => "isolation",
    }
}

/// The field `verdict` in JSON.
pub fn verdict_name(property: Property, standing: Standing) -> &'static str {
    match (standing, property) {
        (Standing::Holds, Property::Linearizable | Property::ModelProgram) => "linearizable",
        (Standing::Holds, Property::Promise(_) | Property::Isolation(_)) => "legal",
        (Standing::Broken, _) => "illegal",
        (Standing::Undecided, _) => "undecided",
    }
}

/// How a property stands, for people. JSON says `broken`, which in a text means that nothing was
/// tested.
pub(crate) fn in_a_word(standing: Standing) -> &'static str {
    match standing {
        Standing::Broken => "violated",
        other => other.name(),
    }
}

impl Report<'_> {
    /// The verdict as a phrase to follow the history's name: `violates serializable`.
    pub(crate) fn claim(&self) -> Option<String> {
        let judgement = self.judgement?;
        let verb = match judgement.verdict.standing() {
            Standing::Holds => "keeps",
            Standing::Broken => "violates",
            Standing::Undecided => "may or may not keep",
        };
        let asked = match self.property {
            Property::Linearizable | Property::ModelProgram => return None,
            Property::Promise(promise) => return Some(format!("{verb} the promise \"{promise}\"")),
            Property::Isolation(asked) => asked,
        };
        let level = asked.unwrap_or(Level::StrictSerializable);
        Some(match (&judgement.verdict, is_bank(judgement), asked) {
            (Verdict::Undecided(why), ..) if let Reason::NoLevel(strongest) = why.reason => {
                format!("keeps {strongest}, but names no level")
            }
            (Verdict::Linearizable(_) | Verdict::Illegal(_), true, None) => {
                format!("{verb} the bank's invariants")
            }
            (Verdict::Linearizable(_), true, _) => {
                format!("shows no balances that {level} forbids")
            }
            (Verdict::Illegal(_), _, None) => "violates even read-uncommitted".to_owned(),
            _ => format!("{verb} {level}"),
        })
    }

    pub(super) fn meaning_of_pass(&self) -> String {
        let meaning = match self.property {
            _ if !self.has_history() => {
                "The workload program succeeded and nothing else was found. It recorded no history."
            }
            Property::Promise(promise) => return promises::meaning(promise),
            Property::Isolation(_) if self.judgement.is_some_and(is_bank) => {
                "Balances can refute an isolation level, but they prove none."
            }
            Property::Isolation(_) => {
                "One order of the commits explains every answer at this level."
            }
            _ if self.run.is_none() => "One order of the operations explains every answer.",
            _ => {
                "One order of the operations explains every answer, and the run had enough \
                 operations and faults to count."
            }
        };
        meaning.to_owned()
    }

    /// A word and a text for what was never delivered, and for each standing of the other promises.
    pub(crate) fn promise_rows(&self) -> Vec<(&'static str, String)> {
        let (detail, mut rows) = (&self.detail, Vec::new());
        if self.is_broken() {
            return rows;
        }
        if detail.is_open_across_keys {
            let note = "each key is linearizable. Where the clock cannot order a client's calls on \
                        different keys, an order across keys was neither found nor ruled out";
            rows.push(("note", note.to_owned()));
        }
        rows.extend(detail.census.iter().flat_map(census_rows));
        if let Some(counts) = detail.undelivered {
            let advice = "If a dequeue without an answer takes nothing in your system, promise \
                          \"at-least-once-acked\"";
            rows.push(match counts.excused == counts.missing {
                true => ("excused", format!("{counts}. {advice}")),
                false => ("missing", counts.to_string()),
            });
        }
        for standing in [Standing::Holds, Standing::Broken, Standing::Undecided] {
            let alike = detail.other_promises.iter().filter(|it| it.1 == standing);
            let names = Vec::from_iter(alike.map(|it| it.0.to_string())).join(", ");
            rows.extend((!names.is_empty()).then_some((in_a_word(standing), names)));
        }
        rows
    }
}

fn census_rows(census: &Census) -> Vec<(&'static str, String)> {
    let mut rows = Vec::new();
    if !census.counts.is_empty() {
        rows.push((census.subject, phrase::printable(&census.to_string())));
    }
    if let Some((answered, unanswered)) = census.final_reads {
        let others = (unanswered > 0).then(|| format!(", and {unanswered} without an answer"));
        let answered = phrase::counted(answered, "final read");
        rows.push(("settled", answered + &others.unwrap_or_default()));
    }
    if let Some(spread) = &census.spread {
        let [_, half, most, _, all] = spread.percentiles.map(|it| phrase::duration(it.1));
        rows.push((
            "spread",
            match spread.percentiles[4].1 {
                0 => "of the elements that stayed, no read missed one that was known by then"
                    .to_owned(),
                _ => format!(
                    "of the elements that stayed, half were everywhere within {half}, 95% within \
                     {most}, and all within {all}"
                ),
            },
        ));
    }
    rows
}

fn is_bank(judgement: &Judgement) -> bool {
    judgement.algorithms.contains(&Algorithm::Audit)
}

pub(crate) fn names(levels: &[Level]) -> Vec<&'static str> {
    levels.iter().map(|level| level.name()).collect()
}

/// A word, and the levels or anomalies that it is about.
pub(crate) fn level_rows(
    assessment: &Assessment,
    judgement: &Judgement,
) -> Vec<(&'static str, String)> {
    let open = assessment
        .levels
        .iter()
        .filter(|it| it.1 == Standing::Undecided);
    let open: Vec<Level> = open
        .map(|it| it.0)
        .filter(|_| !is_bank(judgement))
        .collect();
    let mut rows = vec![
        ("holds", names(&assessment.strongest).join(", ")),
        ("violated", names(&assessment.broken_at).join(", ")),
        ("undecided", names(&open).join(", ")),
        ("anomalies", assessment.anomalies.join(", ")),
    ];
    if is_bank(judgement) && assessment.contradictions.is_empty() {
        rows[0].1 =
            "the total is constant, and every balance is allowed; that proves no level".to_owned();
    }
    if assessment.broken_at.contains(&Level::RepeatableRead) {
        rows[1].1 += " (Adya's repeatable read; most SQL products promise less by that name)";
    }
    rows.retain(|row| !row.1.is_empty());
    rows
}
