//! Why a plan cannot be run.

mod excerpt;
mod line;

use thiserror::Error;

use crate::fault::FaultKind;
use crate::labs::Capability;
use crate::units::number::counted;

/// Why a plan cannot be run.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum PlanError {
    /// Not a plan at all, an unknown key, a missing one, a value of the wrong kind.
    #[error("{}", excerpt::shorten(.0))]
    Toml(Box<toml::de::Error>),
    /// Written for another version.
    #[error("the plan's format has version {version}; this program reads version 1")]
    Version {
        /// The plan's version.
        version: u32,
    },
    /// A file that has to be a plan leaves a key open.
    #[error("missing field `{key}`: a plan has every key, and only a scenario may leave one out")]
    Incomplete {
        /// The key.
        key: &'static str,
    },
    /// A file that has to be a plan leaves its faults open.
    #[error("a plan lists its `injections`, and only a scenario may have a `nemesis`")]
    Undrawn,
    /// No seed was given.
    #[error("the plan has no seed: give one with --seed or `seed = 42`")]
    NoSeed,
    /// The plan was made for another target.
    #[error("the plan is for target `{plan}`, not for `{target}`")]
    OtherTarget {
        /// The plan's target.
        plan: String,
        /// The target against which the plan was resolved.
        target: String,
    },
    /// The plan names a mode, lab, bug, setting or workload that the target does not have.
    #[error(
        "{target} has no {what} called `{}`; there {}",
        short(word),
        known(known_words)
    )]
    Unknown {
        /// The target that does not know the name.
        target: String,
        /// The kind of name expected: a mode, a lab, a bug, a setting.
        what: &'static str,
        /// The unknown name.
        word: String,
        /// The valid names.
        known_words: Vec<String>,
    },
    /// A number or a duration is out of range.
    #[error("`{field}` is {value}: {problem}")]
    Size {
        /// The field of the plan.
        field: &'static str,
        /// The field's value.
        value: String,
        /// The problem and its remedy.
        problem: &'static str,
    },
    /// The mix has an operation that the workload lacks.
    #[error("workload `{workload}` has no operation `{function}`: remove it from the mix")]
    Operation {
        /// The workload.
        workload: &'static str,
        /// The operation that the workload lacks.
        function: String,
    },
    /// A trigger cannot work.
    #[error("trigger {number} is invalid: {problem}")]
    Trigger {
        /// The trigger's position in the plan, from 1.
        number: usize,
        /// The problem, in words.
        problem: String,
    },
    /// A listed operation cannot be called.
    #[error("call {number} of the script is invalid: {problem}")]
    Call {
        /// The call's position in the script, from 1.
        number: usize,
        /// The problem, in words.
        problem: String,
    },
    /// The target does not support the workload's model.
    #[error(
        "{target} does not support model `{model}`, which workload `{workload}` needs: choose \
         another workload"
    )]
    Model {
        /// The target that does not support the model.
        target: String,
        /// The model that the workload needs.
        model: &'static str,
        /// The workload.
        workload: &'static str,
    },
    /// The target cannot be put under that kind of fault.
    #[error("{}", unsupported(target, lab, *kind, known_words))]
    Unsupported {
        /// The target that does not support the fault.
        target: String,
        /// The plan's lab.
        lab: String,
        /// The kind of fault.
        kind: FaultKind,
        /// The kinds of faults that the target supports in this lab.
        known_words: Vec<String>,
    },
    /// Clients cannot be beside the nodes.
    #[error(
        "the {lab} lab cannot place clients beside nodes: use --lab netns or --lab virtual, or \
         place clients outside"
    )]
    NoPlace {
        /// The plan's lab.
        lab: String,
    },
    /// The lab cannot delay the messages between sites.
    #[error("the {lab} lab has no delays between sites: use --lab sim, or remove `site_delays`")]
    NoDistance {
        /// The plan's lab.
        lab: String,
    },
    /// The cluster is too small for that kind of fault.
    #[error("`{kind}` needs {}; the plan has {nodes}", counted((*needed).into(), "node"))]
    TooFewNodes {
        /// The kind of fault.
        kind: FaultKind,
        /// The least number of nodes for this kind of fault.
        needed: u32,
        /// The plan's number of nodes.
        nodes: u32,
    },
    /// No fault fits into the time of faults.
    #[error(
        "no fault fits into {time} on {}: give more `time`, or another `nemesis`",
        counted((*nodes).into(), "node")
    )]
    NoFaultFits {
        /// The time of faults.
        time: String,
        /// How many nodes there are.
        nodes: u32,
    },
    /// The workload has an operation that the user's system is not said to offer.
    #[error(
        "workload `{workload}` invokes `{function}`, but [system.http.{function}] is missing: add \
         it, or remove the operation from the mix"
    )]
    Undescribed {
        /// The workload.
        workload: &'static str,
        /// The operation that has no request in `[system.http]`.
        function: String,
    },
    /// The description of the user's own system is invalid.
    #[error("{0}")]
    Own(String),
    /// An injection that cannot be done.
    #[error("injection {id} ({kind}) {problem}")]
    Injection {
        /// The injection's number.
        id: u64,
        /// The injection's kind.
        kind: FaultKind,
        /// The problem and its remedy.
        problem: String,
    },
    /// The isolation, the level or the promise does not fit the plan.
    #[error("{0}")]
    Isolation(String),
    /// `--set` or `{var.NAME}` names a variable that the scenario does not declare.
    #[error(
        "the scenario has no variable `{}` in [variables] or `secrets`; there {}",
        short(name),
        known(known_words)
    )]
    UndeclaredVariable {
        /// The name of the undeclared variable.
        name: String,
        /// The variables that the scenario declares.
        known_words: Vec<String>,
    },
    /// Secrets have no value.
    #[error(
        "this run needs the environment {} {}: a plan has only the name of a secret, or of a value \
         from the environment",
        if names.len() == 1 { "variable" } else { "variables" },
        names.join(", ")
    )]
    MissingSecrets {
        /// The names of the secrets that have no value.
        names: Vec<String>,
    },
}

impl From<Box<toml::de::Error>> for PlanError {
    fn from(error: Box<toml::de::Error>) -> Self {
        PlanError::Toml(error)
    }
}

impl From<toml::de::Error> for PlanError {
    fn from(error: toml::de::Error) -> Self {
        PlanError::Toml(Box::new(error))
    }
}

fn short(word: &str) -> String {
    excerpt::without_middle(word, 100)
}

/// Blames the lab if it lacks the fault for every target, and otherwise the target.
fn unsupported(target: &str, lab: &str, kind: FaultKind, supported: &[String]) -> String {
    if !kind.is_possible_in(lab) {
        return format!(
            "the {lab} lab cannot inject the fault `{kind}`; see `testimony manual faults`"
        );
    }
    if kind.needs() == Capability::Services {
        return format!(
            "`{kind}` needs a service: add [system.services.NAME] or `compose.services`"
        );
    }
    format!(
        "{target} does not support the fault `{kind}` in the {lab} lab; there {}",
        known(supported)
    )
}

fn known(words: &[String]) -> String {
    match words {
        [] => "is none".to_owned(),
        [only] => format!("is only {only}"),
        several => format!("are {}", several.join(", ")),
    }
}
