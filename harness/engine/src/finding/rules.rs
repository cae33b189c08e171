//! The scenario's table `[findings]`, which says what counts as a finding.

use std::time::Duration;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use super::excuses::FaultExcuse;
use crate::fault::FaultKind;
use crate::proof::Proof;
use crate::trigger::Strike;
use crate::units::pattern::LinePattern;
use crate::units::span;

/// The rules that define a finding. By default every kind does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a switch of the scenario"
)]
pub struct FindingRules {
    /// Whether a node that ends by itself is a violation. If false, it only leaves the run without
    /// a verdict.
    pub crash: bool,
    /// Whether a node that does not serve after the last heal is a violation. If false, it only
    /// leaves the run without a verdict.
    pub stall: bool,
    /// If false, replicas are not compared.
    pub divergence: bool,
    /// If false, the terms of leaders are not compared.
    pub two_leaders: bool,
    /// How to treat a panic in the log of a living node.
    pub panic: PanicRule,
    /// The least time that a real cluster gets to recover and to converge, if not a minute.
    #[serde(with = "span::text_option", skip_serializing_if = "Option::is_none")]
    pub patience: Option<Duration>,
    /// If false, programs get no file for their assertions.
    #[serde(skip_serializing_if = "Clone::clone")]
    pub assertions: bool,
    /// Whether a hunt passes only if its runs have met every assertion.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub require_assertions: bool,
    /// A line of a node's log that matches one of these is a finding.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub log: Vec<LinePattern>,
    /// JSON pointers to the fields of the status on which the nodes must agree at the end.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub agree: Vec<String>,
    /// The exits that are no crash. The lab restarts the node after each.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "exits")]
    pub expected_exits: Vec<ExpectedExit>,
    /// The findings that some kinds of faults excuse.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub excuses: Vec<FaultExcuse>,
    /// The kinds of faults whose heal restarts the nodes that they hit.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub needs_restart: Vec<FaultKind>,
    /// How the run takes nodes away, to see that each of the others counts towards a majority.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub take_away: Option<TakeAway>,
    /// Whether a fault with an excuse is left out if it would come too soon after another.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub spaced: bool,
    /// The required checks that an earlier run of this plan could not complete. If one is
    /// incomplete again, that is a finding. A hunt sets this when it repeats a run.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub recurred: Vec<Proof>,
}

/// How to treat a panic in the log of a living node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PanicRule {
    /// A logged panic makes the run a violation, unless it is about a broken connection.
    Finding,
    /// The report shows a logged panic as a warning.
    Warning,
    /// A logged panic is not reported.
    Ignore,
}

/// How a run takes nodes away until a bare majority is left. Later releases may add ways.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TakeAway {
    /// The nodes are paused.
    Pause,
    /// The nodes are cut off from the others.
    Partition,
    /// The nodes are killed, and then restarted.
    Kill,
    /// No node is taken away, not even in a hunt.
    Off,
}

impl TakeAway {
    /// The strike that takes nodes away in this way.
    pub(crate) fn strike(self) -> Option<Strike> {
        match self {
            TakeAway::Pause => Some(Strike::Pause),
            TakeAway::Partition => Some(Strike::Isolate),
            TakeAway::Kill => Some(Strike::Kill),
            TakeAway::Off => None,
        }
    }

    /// The kind of fault that the lab and the target have to support.
    pub(crate) fn kind(self) -> Option<FaultKind> {
        self.strike().map(Strike::kind)
    }
}

/// An exit that the system makes on purpose. Every key that is given has to match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ExpectedExit {
    /// The node's exit code.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<i32>,
    /// The number of the signal that ends the node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signal: Option<i32>,
    /// A text that the node has logged in its last seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log: Option<String>,
}

/// The time limits that the scenario promises.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Required {
    /// The time after the last heal within which every node must serve.
    pub(crate) recovery: Option<Duration>,
    /// The longest time that a connected majority may go without completing an update.
    pub(crate) progress: Option<Duration>,
}

impl Default for FindingRules {
    fn default() -> Self {
        FindingRules {
            crash: true,
            stall: true,
            divergence: true,
            two_leaders: true,
            panic: PanicRule::Finding,
            patience: None,
            assertions: true,
            require_assertions: false,
            log: Vec::new(),
            agree: Vec::new(),
            expected_exits: Vec::new(),
            excuses: Vec::new(),
            needs_restart: Vec::new(),
            take_away: None,
            spaced: false,
            recurred: Vec::new(),
        }
    }
}

/// An entry that matches every exit would hide all crashes, and one that matches none is a mistake.
fn exits<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<ExpectedExit>, D::Error> {
    let exits = Vec::<ExpectedExit>::deserialize(from)?;
    for exit in &exits {
        let log = exit.log.as_deref().map(str::trim);
        if *exit == ExpectedExit::default() || log == Some("") {
            let why = "an expected exit needs a `code`, a `signal`, or a `log` that is not empty";
            return Err(D::Error::custom(why));
        }
        if exit.code.is_some() && exit.signal.is_some() {
            let why = "an exit has a `code` or a `signal`, never both: list them as two exits";
            return Err(D::Error::custom(why));
        }
    }
    Ok(exits)
}
