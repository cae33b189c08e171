//! `testimony bisect`: finds the commit that brought a finding in. A commit is good only after as
//! many passes as a fix would need, so a rare finding does not mislead the search.

mod work_tree;

use std::collections::BTreeSet;

use anyhow::anyhow;
use serde::Serialize;
use testimony_engine::Plan;
use testimony_report::RunOutcome;

use super::red_run::RedRun;
use crate::answer::{Answer, NextStep};
use crate::campaign::repetition::{Goal, Repetition};
use crate::commands::args::BisectArguments;
use crate::commands::terminal;
use crate::files::disk::scratch::ScratchFolder;
use crate::judge::rate::Rate;
use crate::running::planning;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::interrupts::{self, OnSecondInterrupt};
use work_tree::WorkTree;

/// The result of testing one commit.
#[derive(PartialEq)]
enum CommitVerdict {
    Good,
    Bad,
    /// The commit cannot be built or tested, for this reason.
    Skipped(String),
}

struct Bisection<'a> {
    arguments: &'a BisectArguments,
    red_run: &'a RedRun,
    plan: Plan,
    rate: Rate,
    tree: WorkTree,
}

#[derive(Serialize)]
struct BisectJson<'a> {
    /// The first bad commit. If commits were skipped, it is one of several.
    commits: &'a [String],
    /// The signature of the finding.
    cause: &'a str,
    /// How many passes made a commit good.
    passes_needed: u64,
}

/// Runs `testimony bisect`: finds the commit that introduced the bug of a failed run.
pub(crate) fn run(arguments: &BisectArguments) -> Result<RunOutcome, Failure> {
    let red_run = RedRun::open(&arguments.run, &arguments.repeating.limits)?;
    // Catch Ctrl-C, because the work tree has to be removed even then.
    interrupts::listen(OnSecondInterrupt::Count);
    let plan = planning::overridden(red_run.plan.clone(), &arguments.repeating.overrides)?;
    let rate = red_run.rate_to_beat(&plan)?.rate;
    let bisection = Bisection {
        plan,
        rate,
        tree: WorkTree::new(&arguments.range).map_err(Failure::usage)?,
        red_run: &red_run,
        arguments,
    };

    let passes = rate.passes_needed().unwrap_or_default();
    console::progress(&format!(
        "the rate is {rate}, so a good commit needs {passes} passes"
    ));
    bisection.check_ends()?;
    let suspects = bisection.search()?;
    Ok(print_suspects(&bisection, &suspects, passes))
}

/// Prints the commits that may be the first bad one. The command passes if only one is left.
fn print_suspects(
    bisection: &Bisection<'_>,
    suspects: &[String],
    passes_needed: u64,
) -> RunOutcome {
    let (outcome, headline) = match suspects.len() {
        1 => (RunOutcome::Pass, "FOUND  the first bad commit is"),
        _ => (
            RunOutcome::Undecided,
            "UNDECIDED  some commits were skipped, so the first bad commit is one of",
        ),
    };
    let red_run = bisection.red_run;
    let next = NextStep::on("keep", red_run.folder.path());
    let mut text = format!("{headline}\n");
    for commit in suspects {
        text += &format!("  {}\n", bisection.tree.describe(commit));
    }

    let fields = BisectJson {
        commits: suspects,
        cause: &red_run.signature,
        passes_needed,
    };
    let answer = Answer::new(outcome, fields, Some(next)).about(red_run.what.clone());
    terminal::conclude(bisection.arguments.format, &text, &answer)
}

impl Bisection<'_> {
    /// Checks that the bad end shows the finding and the good end does not. Otherwise the search
    /// would blame the wrong commit.
    fn check_ends(&self) -> Result<(), Failure> {
        let ends = [
            (&self.tree.bad, CommitVerdict::Bad),
            (&self.tree.good, CommitVerdict::Good),
        ];
        for (commit, expected) in ends {
            let (why, hint) = match self.judge(commit)? {
                verdict if verdict == expected => continue,
                CommitVerdict::Good => (
                    "does not show the finding",
                    "commit the code in which it was found, or name a later commit",
                ),
                CommitVerdict::Bad => (
                    "shows the finding too",
                    "name an earlier commit; the plan has to start the server by a relative path",
                ),
                CommitVerdict::Skipped(_) => (
                    "cannot be tested",
                    "a work tree has only committed files, and what --build makes of them",
                ),
            };
            let why = anyhow!("{} {why}", self.tree.describe(commit));
            return Err(Failure::usage_with_hint(why, Some(hint)));
        }
        Ok(())
    }

    /// The commits that may be the first bad one. Only skipped commits leave more than one.
    fn search(&self) -> Result<Vec<String>, Failure> {
        self.tree.start().map_err(Failure::Broken)?;
        let mut judged = BTreeSet::from([self.tree.bad.clone()]);
        loop {
            let suspects = self.tree.suspects().map_err(Failure::Broken)?;
            if suspects.iter().all(|commit| judged.contains(commit)) {
                return Ok(suspects);
            }
            let commit = self.tree.candidate().map_err(Failure::Broken)?;
            if !judged.insert(commit.clone()) {
                let commit = self.tree.describe(&commit);
                return Err(Failure::Broken(anyhow!(
                    "git bisect does not move on from {commit}"
                )));
            }
            let word = match self.judge(&commit)? {
                CommitVerdict::Good => "good",
                CommitVerdict::Bad => "bad",
                CommitVerdict::Skipped(_) => "skip",
            };
            self.tree.mark(&commit, word);
        }
    }

    /// Checks a commit out, builds it and tests it.
    fn judge(&self, commit: &str) -> Result<CommitVerdict, Failure> {
        self.tree.check_out(commit).map_err(Failure::Broken)?;
        let commit = self.tree.describe(commit);
        console::progress(&format!("testing {commit}"));
        let (verdict, counts) = match self.tree.build(&self.arguments.build) {
            Ok(()) => self.test()?,
            Err(error) => {
                let why = format!("it does not build: {error:#}");
                (CommitVerdict::Skipped(why), String::new())
            }
        };
        if interrupts::count() > 0 {
            return Err(Failure::Broken(anyhow!("interrupted")));
        }
        console::tell(&match &verdict {
            CommitVerdict::Good => format!("good     {commit}: {counts}"),
            CommitVerdict::Bad => format!("bad      {commit}: {counts}"),
            CommitVerdict::Skipped(why) => format!("skipped  {commit}: {}", why.trim_end()),
        });
        Ok(verdict)
    }

    /// Repeats the plan on the built commit. Returns the verdict, and the hits and runs in words.
    fn test(&self) -> Result<(CommitVerdict, String), Failure> {
        let scratch = ScratchFolder::new()?;
        let repetition = Repetition {
            out: scratch.path(),
            ..self
                .red_run
                .repetition(&self.plan, &self.arguments.repeating)
        };
        Ok(match repetition.until(Goal::Absence(self.rate)) {
            Ok(repeated) => {
                let counts = format!("{} in {}", repeated.rate.hits, repeated.rate.runs);
                match repeated.red_run {
                    Some(_) => (CommitVerdict::Bad, counts),
                    None if repeated.has_fallen_from(self.rate) => (CommitVerdict::Good, counts),
                    None => (
                        CommitVerdict::Skipped(repeated.remarks().trim().to_owned()),
                        counts,
                    ),
                }
            }
            Err(Failure::Broken(error) | Failure::Usage { error, .. }) => {
                (CommitVerdict::Skipped(format!("{error:#}")), String::new())
            }
        })
    }
}
