//! A log of the shrinker's passes, and its reason for stopping.

use std::fmt;

/// How a counterexample came to its size. It prints as a table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShrinkLog {
    /// The passes that had something to try, in the order in which they first ran.
    pub passes: Vec<PassLog>,
    /// Why each operation of the counterexample stays; the first 50.
    pub kept: Vec<Kept>,
    /// Whether the headline begins with an operation that stands for everything before it.
    pub has_preface: bool,
    /// The `index` of that operation's invocation, if the counterexample can do without it, because
    /// it only shows that the object had its initial state again.
    #[doc(hidden)]
    pub dropped_anchor: Option<u64>,
    /// Whether `kept` is left empty, which saves a check for each operation.
    pub(crate) is_brief: bool,
}

/// The work of one pass, over all of its runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PassLog {
    /// The pass's short name.
    pub name: &'static str,
    /// A description of the pass.
    pub does: &'static str,
    /// How many candidate histories the pass checked.
    pub tried: u64,
    /// Candidates that were still illegal.
    pub accepted: u64,
    /// Candidates that were linearizable.
    pub refused: u64,
    /// Candidates whose check ran out of steps.
    pub undecided: u64,
    /// How many operations the pass removed. The shrinker may start over and keep the smaller
    /// result, so an operation can count more than once.
    pub removed: u64,
    /// The steps spent on checking the pass's candidates.
    pub steps: u64,
    /// Whether the budget or the stop flag ended the pass early.
    pub out_of_budget: bool,
}

/// An operation of a counterexample.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Kept {
    /// The `index` of the operation's invocation.
    pub operation: u64,
    /// The operation as it was recorded.
    pub sentence: String,
    /// Why the shrinker kept the operation.
    pub reason: &'static str,
}

/// The name and description of a shrinking pass.
#[derive(Clone, Copy)]
pub(crate) struct Pass {
    name: &'static str,
    does: &'static str,
}

impl Pass {
    pub(crate) const SUSPECTS: Pass = Pass::new(
        "suspects",
        "keep only the operations that the model's check suspects",
    );
    pub(crate) const ELEMENTS: Pass =
        Pass::new("elements", "leave out all operations on some elements");
    pub(crate) const EXCERPT: Pass = Pass::new("excerpt", "keep some offsets or turns");
    pub(crate) const CUT: Pass = Pass::new("cut", "cut to the shortest illegal prefix");
    pub(crate) const ANCHOR: Pass =
        Pass::new("anchor", "start at an operation that tells the state");
    pub(crate) const LATE_START: Pass = Pass::new(
        "late-start",
        "start later, with every state possible by then",
    );
    pub(crate) const FOLD: Pass = Pass::new("fold", "merge updates that no answer tells apart");
    pub(crate) const UNNOTICED: Pass = Pass::new(
        "unnoticed",
        "drop what no answer depends on; needs no check",
    );
    pub(crate) const RELAX: Pass =
        Pass::new("relax", "drop reads, and make outcomes of updates unknown");
    pub(crate) const WEAKEN: Pass = Pass::new("weaken", "replace an operation by a weaker one");
    pub(crate) const MEASURE: Pass =
        Pass::new("measure", "check all that is left, to set the budget");

    const fn new(name: &'static str, does: &'static str) -> Self {
        Pass { name, does }
    }
}

impl ShrinkLog {
    pub(crate) fn row(&mut self, pass: Pass) -> &mut PassLog {
        let Pass { name, does } = pass;
        let known = self.passes.iter().position(|row| row.name == name);
        let place = known.unwrap_or_else(|| {
            self.passes.push(PassLog {
                name,
                does,
                ..PassLog::default()
            });
            self.passes.len() - 1
        });
        &mut self.passes[place]
    }
}

impl fmt::Display for ShrinkLog {
    /// Prints a table of the shrinking passes, and then why each remaining operation was kept.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "pass        tried  accepted  refused  undecided  removed      steps"
        )?;
        for pass in &self.passes {
            write_table_row(f, pass)?;
        }

        writeln!(
            f,
            "\nwhy each operation stays (the rest counts as weakened for the proof)"
        )?;
        for kept in &self.kept {
            writeln!(f, "  {}: {}", kept.sentence, kept.reason)?;
        }
        Ok(())
    }
}

/// Prints the counters of one pass, followed by its description.
fn write_table_row(f: &mut fmt::Formatter<'_>, pass: &PassLog) -> fmt::Result {
    let warning = if pass.out_of_budget {
        " (out of budget)"
    } else {
        ""
    };
    writeln!(
        f,
        "{:<10} {:>6} {:>9} {:>8} {:>10} {:>8} {:>10}  {}{warning}",
        pass.name,
        pass.tried,
        pass.accepted,
        pass.refused,
        pass.undecided,
        pass.removed,
        pass.steps,
        pass.does
    )
}
