//! Tries the other interpretations of a history file until one changes the verdict, for any
//! property.
//!
//! Two interpretations together may explain what neither does alone, and one may reveal another:
//! only once the field with the answers is found can they turn out to be wrapped. So each one that
//! is tried is combined with the ambiguities that remain.

use std::collections::{HashSet, VecDeque};

use testimony_checker::{Exhausted, Reason, Standing};
use testimony_history::Property;

use super::alternative::{Advice, Alternative, Change, Doubted, NoRewrite};
use super::contradictions::contradictions;
use super::{beginning, converted, extent, first_values, outsiders, readings, values};
use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::judge::properties;
use crate::judge::simplest_key::Certainty;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;

/// The most combinations of the reader's doubts that are tried.
const COMBINATIONS_MAX: usize = 64;

/// The interpretations that may explain a violation and do not depend on the file's format, such as
/// other initial values. They are tried however the fields are read.
pub(super) fn of_operations(subject: &Doubted<'_>) -> Vec<Alternative> {
    // A model program gives values its own meaning, and transactions have no operations on objects.
    let has_objects = matches!(
        subject.file.property(),
        Property::Linearizable | Property::Promise(_)
    );
    if subject.standing != Standing::Broken {
        return Vec::new();
    }
    if !has_objects {
        let unwritten = first_values::unwritten(subject);
        return Vec::from_iter(unwritten.or_else(|| first_values::written_again(subject)));
    }
    let mut all = Vec::from_iter(outsiders::named_update(subject));
    all.extend(beginning::across_keys(subject));
    let keys = subject.detailed.map(|detailed| &detailed.keys);
    if !keys.is_some_and(|keys| keys.is_certain || keys.is_across_keys) {
        all.extend(values::earlier_balances(subject));
        all.extend(beginning::filled(subject));
        all.extend(values::as_text(subject));
        all.extend(values::unrecorded_arguments(subject));
    }
    all
}

/// All alternatives to a file as it was read, in the order in which they are tried.
pub(super) fn all(subject: &Doubted<'_>) -> Vec<Alternative> {
    let mut all = Vec::from_iter(extent::other_files(subject));
    all.extend(of_operations(subject));
    all.extend(readings::of_reader(subject));
    all.extend(extent::several_runs(subject));
    all.extend(outsiders::named_clients(subject));
    all.extend(converted::kept(subject));
    all.extend(readings::misspelt_keys(subject));
    all.extend(readings::pairs_as_elements(subject));
    all
}

/// An interpretation that changed the verdict: the new verdict, and the advice for the user.
pub(super) struct Changed {
    pub(super) advice: Advice,
    pub(super) standing: Standing,
}

/// The reading with the fewest contradictions, among those that keep a violation.
pub(super) struct Closest {
    pub(super) file: HistoryFile,
    pub(super) name: String,
    pub(super) contradictions: u64,
}

/// The settings and the state of a search for an alternative that changes the verdict.
#[derive(Default)]
pub(super) struct Trial {
    /// Whether the file's ambiguities are also tried in combination, and not only one at a time.
    pub(super) combines: bool,
    /// Whether to track the interpretation with the fewest contradictions in [`Trial::closest`].
    pub(super) finds_closest: bool,
    pub(super) closest: Option<Closest>,
}

impl Trial {
    /// Judges the file under each alternative interpretation, and returns the first that changes
    /// the verdict or leaves it in doubt. `None` means that the verdict stands.
    pub(super) fn run(
        &mut self,
        subject: &Doubted<'_>,
        alternatives: Vec<Alternative>,
    ) -> Option<Changed> {
        let mut queue = VecDeque::from(alternatives);
        queue.retain(|alternative| subject.is_concerned(alternative.concern));

        let mut combinations = HashSet::new();
        let mut watch = Stopwatch::start();
        while let Some(alternative) = queue.pop_front() {
            // An alternative that settles several doubts at once is a combination. Each is tried
            // once, and their number and time are limited.
            if let Advice::Entries(doubts) = &alternative.advice
                && doubts.len() > 1
            {
                let tried = combinations.len();
                if !combinations.insert(readings::signature(doubts)) {
                    continue;
                }

                // A combination that is left untried might change the verdict.
                if tried == COMBINATIONS_MAX
                    || watch.seconds() > subject.limits.time().as_secs_f64()
                {
                    let why = Reason::NotUnderstood(readings::too_many(subject, tried));
                    return Some(withheld(Advice::Undecided(Exhausted::because(why))));
                }
            } else {
                // The time limit applies only to the combinations, which come last in the queue.
                watch = Stopwatch::start();
            }

            if let Some(changed) = self.try_one(subject, alternative, &mut queue) {
                return Some(changed);
            }
        }
        None
    }

    /// Rewrites the file as one alternative interprets it, and judges it again. Returns the new
    /// verdict, which is undecided if the alternative cannot be tried. If the verdict stays,
    /// returns `None` and adds the combinations that extend this alternative to `queue`.
    fn try_one(
        &mut self,
        subject: &Doubted<'_>,
        alternative: Alternative,
        queue: &mut VecDeque<Alternative>,
    ) -> Option<Changed> {
        let Alternative {
            change,
            advice,
            shown_as,
            ..
        } = alternative;
        let Change::To(rewrite) = change else {
            return Some(withheld(advice));
        };
        let mut file = match rewrite(subject.file) {
            Ok(file) => file,
            Err(NoRewrite::Irrelevant) => return None,
            Err(NoRewrite::Failed) => return Some(untried(advice)),
        };

        let limits = Limits {
            verdict_only: true,
            ..subject.limits.clone()
        };
        let mut detailed = None;
        let mut standing = if file.is_too_large {
            Standing::Undecided
        } else if file.property() == Property::Linearizable {
            beginning::linearizability(&file, file.initial.as_ref(), &limits)
        } else {
            let Ok(whole) = properties::judge(&mut file, &limits, |_, _, _| Certainty::Certain)
            else {
                return Some(untried(advice));
            };
            detailed.insert(whole).judgement.verdict.standing()
        };

        // Search for initial values that explain a violation. If the user has declared them
        // unknown, that search gives the verdict. Otherwise only the nested trial needs it.
        let mut from_any = None;
        if standing == Standing::Broken
            && (standing == subject.standing || file.beginning == Beginning::Any)
        {
            from_any = beginning::search(&file, &limits);
        }
        if let (Some(any), Beginning::Any) = (&from_any, file.beginning) {
            standing = any.judgement.verdict.standing();
        }
        if standing != subject.standing {
            return Some(match standing {
                Standing::Undecided => untried(advice),
                _ => Changed { advice, standing },
            });
        }

        // The verdict is the same, but the rewritten operations may have alternatives of their own.
        let rewritten = Doubted {
            file: &file,
            detailed: detailed.as_ref(),
            found: detailed
                .as_ref()
                .and_then(|detailed| detailed.judgement.verdict.counterexample()),
            from_any: from_any.as_ref(),
            ..*subject
        };
        let mut nested_trial = Trial {
            finds_closest: self.finds_closest && shown_as.is_some(),
            ..Trial::default()
        };
        let is_refusal = matches!(advice, Advice::Refusal(_));
        if !is_refusal
            && let Some(changed) = nested_trial.run(&rewritten, of_operations(&rewritten))
        {
            return Some(withheld(match (advice, changed.advice) {
                (Advice::PassesIf(outer), Advice::PassesIf(inner)) => {
                    Advice::PassesIf(format!("{inner}, and {outer}"))
                }
                (advice, _) => advice,
            }));
        }

        if self.combines
            && let Advice::Entries(doubts) = &advice
        {
            queue.extend(readings::extensions(subject, doubts, &file));
        }
        if self.finds_closest
            && let Some(name) = shown_as
        {
            self.keep_closest(file, name, nested_trial.closest);
        }
        None
    }

    /// Keeps the interpretation with the fewest contradictions: the best so far, the one called
    /// `name` that gave `file`, or that one together with the `nested` one.
    fn keep_closest(&mut self, file: HistoryFile, name: String, nested: Option<Closest>) {
        let together = nested.map(|closest| Closest {
            name: format!("{name} and {}", closest.name),
            ..closest
        });
        let alone = Closest {
            contradictions: contradictions(&file),
            file,
            name,
        };
        let rivals = [self.closest.take(), Some(alone), together]
            .into_iter()
            .flatten();
        self.closest = rivals.min_by_key(|rival| rival.contradictions);
    }
}

/// Withholds the verdict for an alternative that has none. Only another verdict refuses a file.
fn untried(advice: Advice) -> Changed {
    match advice {
        Advice::Refusal(why) => withheld(Advice::undecided(format!("perhaps {why}"))),
        advice => withheld(advice),
    }
}

fn withheld(advice: Advice) -> Changed {
    Changed {
        advice,
        standing: Standing::Undecided,
    }
}
