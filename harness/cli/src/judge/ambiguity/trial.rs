//! Tries the other interpretations of a history file until one changes the verdict, for any
//! property.
//!
//! Two interpretations together may explain what neither does alone, and one may reveal another:
//! only once the field with the answers is found can they turn out to be wrapped. So each one that
//! is tried is combined with the ambiguities that remain.

use std::collections::{HashSet, VecDeque};

use testimony_checker::beginning::AnyBeginning;
use testimony_checker::{Exhausted, Reason, Standing};
use testimony_history::Property;

use super::alternative::{Advice, Alternative, BaselineVerdict, Change, NoRewrite};
use super::contradictions::contradictions;
use super::{beginning, converted, extent, first_values, outsiders, readings, values};
use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::judge::detailed_judgement::DetailedJudgement;
use crate::judge::properties;
use crate::judge::simplest_key::Certainty;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;

/// The most combinations of the reader's doubts that are tried.
const COMBINATIONS_MAX: usize = 64;

/// The interpretations that may explain a violation and do not depend on the file's format, such as
/// other initial values. They are tried however the fields are read.
pub(super) fn alternatives_for_operations(baseline: &BaselineVerdict<'_>) -> Vec<Alternative> {
    // A model program gives values its own meaning, and transactions have no operations on objects.
    let has_objects = matches!(
        baseline.file.property(),
        Property::Linearizable | Property::Promise(_)
    );
    if baseline.standing != Standing::Broken {
        return Vec::new();
    }
    if !has_objects {
        let unwritten = first_values::unwritten(baseline);
        return Vec::from_iter(unwritten.or_else(|| first_values::written_again(baseline)));
    }
    let mut all = Vec::from_iter(outsiders::named_update(baseline));
    all.extend(beginning::across_keys(baseline));
    let keys = baseline.detailed.map(|detailed| &detailed.keys);
    if !keys.is_some_and(|keys| keys.is_certain || keys.is_across_keys) {
        all.extend(values::earlier_balances(baseline));
        all.extend(beginning::with_initial_values(baseline));
        all.extend(values::as_text(baseline));
        all.extend(values::unrecorded_arguments(baseline));
    }
    all
}

/// All alternatives to a file as it was read, in the order in which they are tried.
pub(super) fn all(baseline: &BaselineVerdict<'_>) -> Vec<Alternative> {
    let mut all = Vec::from_iter(extent::other_files(baseline));
    all.extend(alternatives_for_operations(baseline));
    all.extend(readings::of_reader(baseline));
    all.extend(extent::several_runs(baseline));
    all.extend(outsiders::named_clients(baseline));
    all.extend(converted::kept(baseline));
    all.extend(readings::misspelt_keys(baseline));
    all.extend(readings::pairs_as_elements(baseline));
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
        baseline: &BaselineVerdict<'_>,
        alternatives: Vec<Alternative>,
    ) -> Option<Changed> {
        let mut queue = VecDeque::from(alternatives);
        queue.retain(|alternative| baseline.is_concerned(alternative.concern));

        let mut tried_combinations = HashSet::new();
        let mut combination_timer = Stopwatch::start();
        while let Some(alternative) = queue.pop_front() {
            // An alternative that settles several doubts at once is a combination. Each is tried
            // once, and their number and time are limited.
            if let Advice::Entries(doubts) = &alternative.advice
                && doubts.len() > 1
            {
                let tried_count = tried_combinations.len();
                let is_new = tried_combinations.insert(readings::signature(doubts));
                if !is_new {
                    continue;
                }

                // A combination that is left untried might change the verdict.
                if tried_count == COMBINATIONS_MAX
                    || combination_timer.seconds() > baseline.limits.time().as_secs_f64()
                {
                    let why = Reason::NotUnderstood(readings::too_many(baseline, tried_count));
                    return Some(undecided(Advice::Undecided(Exhausted::because(why))));
                }
            } else {
                // The time limit applies only to the combinations, which come last in the queue.
                combination_timer = Stopwatch::start();
            }

            if let Some(changed) = self.try_one(baseline, alternative, &mut queue) {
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
        baseline: &BaselineVerdict<'_>,
        alternative: Alternative,
        queue: &mut VecDeque<Alternative>,
    ) -> Option<Changed> {
        let Alternative {
            change,
            advice,
            name_in_report,
            ..
        } = alternative;
        let Change::To(rewrite) = change else {
            return Some(undecided(advice));
        };
        let mut file = match rewrite(baseline.file) {
            Ok(file) => file,
            Err(NoRewrite::Irrelevant) => return None,
            Err(NoRewrite::Failed) => return Some(undecided_as_untried(advice)),
        };

        let Ok(rejudged) = Rejudged::judge(&mut file, baseline) else {
            return Some(undecided_as_untried(advice));
        };
        match rejudged.standing {
            standing if standing == baseline.standing => {}
            Standing::Undecided => return Some(undecided_as_untried(advice)),
            standing => return Some(Changed { advice, standing }),
        }

        // The verdict is the same, but the rewritten operations may have alternatives of their own.
        let rewritten = rejudged.baseline(&file, baseline.limits);
        let mut nested_trial = Trial {
            finds_closest: self.finds_closest && name_in_report.is_some(),
            ..Trial::default()
        };
        // A refusal rejects the whole file, so it is never combined with another alternative.
        let is_refusal = matches!(advice, Advice::Refusal(_));
        if !is_refusal
            && let Some(changed) =
                nested_trial.run(&rewritten, alternatives_for_operations(&rewritten))
        {
            return Some(undecided(join_advice(advice, changed.advice)));
        }

        if self.combines
            && let Advice::Entries(doubts) = &advice
        {
            queue.extend(readings::extensions(baseline, doubts, &file));
        }
        // The report shows the interpretation with the fewest contradictions (the closest).
        if self.finds_closest
            && let Some(name) = name_in_report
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

/// The verdict on a file that an alternative has rewritten.
struct Rejudged {
    standing: Standing,
    /// The whole judgement. It is `None` for linearizability, which is decided without evidence.
    detailed: Option<DetailedJudgement>,
    initial_search: Option<AnyBeginning>,
}

impl Rejudged {
    /// Decides the rewritten file within the limits of `baseline`, and skips the work that only a
    /// report needs.
    fn judge(file: &mut HistoryFile, baseline: &BaselineVerdict<'_>) -> Result<Self, Failure> {
        let limits = Limits {
            verdict_only: true,
            ..baseline.limits.clone()
        };
        let mut detailed = None;
        let mut standing = if file.is_too_large {
            Standing::Undecided
        } else if file.property() == Property::Linearizable {
            beginning::linearizability(file, file.initial.as_ref(), &limits)
        } else {
            let judged = properties::judge(file, &limits, |_, _, _| Certainty::Certain)?;
            let standing = judged.judgement.verdict.standing();
            detailed = Some(judged);
            standing
        };

        // Search for initial values that explain a violation. If the user allows any, that search
        // gives the verdict. Otherwise it only serves to try further alternatives on a violation
        // that has stayed.
        let allows_any_initial = file.beginning == Beginning::Any;
        let mut initial_search = None;
        if standing == Standing::Broken && (allows_any_initial || standing == baseline.standing) {
            initial_search = beginning::search_initial_values(file, &limits);
        }
        if allows_any_initial && let Some(search) = &initial_search {
            standing = search.judgement.verdict.standing();
        }

        Ok(Rejudged {
            standing,
            detailed,
            initial_search,
        })
    }

    /// Bundles the rewritten file and this verdict, to compare further interpretations with them.
    fn baseline<'a>(&'a self, file: &'a HistoryFile, limits: &'a Limits) -> BaselineVerdict<'a> {
        let detailed = self.detailed.as_ref();
        BaselineVerdict {
            file,
            limits,
            standing: self.standing,
            detailed,
            found: detailed.and_then(|detailed| detailed.judgement.verdict.counterexample()),
            initial_search: self.initial_search.as_ref(),
        }
    }
}

/// Returns the advice for an alternative that changes the verdict only together with an `inner`
/// one.
fn join_advice(outer: Advice, inner: Advice) -> Advice {
    match (outer, inner) {
        (Advice::PassesIf(outer), Advice::PassesIf(inner)) => {
            Advice::PassesIf(format!("{inner}, and {outer}"))
        }
        (outer, _) => outer,
    }
}

/// Withholds the verdict for an alternative that has none. Only another verdict refuses a file.
fn undecided_as_untried(advice: Advice) -> Changed {
    match advice {
        Advice::Refusal(why) => undecided(Advice::undecided(format!("perhaps {why}"))),
        advice => undecided(advice),
    }
}

fn undecided(advice: Advice) -> Changed {
    Changed {
        advice,
        standing: Standing::Undecided,
    }
}
