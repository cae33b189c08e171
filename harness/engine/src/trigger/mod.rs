//! Faults that strike when a node does something, and not at a planned time.
//!
//! A lab reports each [`NodeEvent`] that it can see. A [`Trigger`] names the events that it waits
//! for and the [`Strike`]s that it answers them with. The conductor carries a strike out as an
//! ordinary injection. Nothing here knows a protocol or a type of message.

mod armed;
mod call;
mod calm;
mod event;
mod form;
mod log;
mod rarity;
mod spacing;
mod strike;

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::cluster::status::Role;
use crate::fault::FaultKind;
use crate::units::span::{self, SpanRange};

pub(crate) use armed::{ArmedTriggers, ChosenStrike};
pub use call::{CallPattern, DiskCall};
pub use calm::Awaited;
pub(crate) use calm::Calm;
pub use event::NodeEvent;
pub use form::Form;
pub use log::{RareCounts, StrikeLog};
pub(crate) use spacing::{Overlaps, Spacing};
pub use strike::Strike;

/// A rule that injects a fault, called a strike, when a node has a certain event: one
/// `[[triggers]]` table of a scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    /// The faults of which the trigger draws one each time it fires. One that is listed twice is
    /// twice as likely.
    #[serde(with = "strike::words")]
    pub strike: Vec<Strike>,
    /// The declared faults that [`Strike::Command`] draws from; all of them if this is empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<String>,
    /// The percentage of matching events at which the trigger fires.
    #[serde(default = "always")]
    pub percent: u32,
    /// The delay from the event to the start of the fault.
    #[serde(default = "at_once")]
    pub after: SpanRange,
    /// How long each fault of the trigger lasts.
    #[serde(default = "usual_duration")]
    pub duration: SpanRange,
    /// How often the trigger may fire in a run. Whenever a trigger on [`EventPattern::Calm`] with
    /// the same `chain` fires, a new episode begins, for which a new limit is drawn, from 1 to this
    /// number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub times: Option<u32>,
    /// For a trigger on [`EventPattern::Calm`]: for how long the other triggers may fire after it
    /// has. Without a limit they fire until they have used up their `times`.
    #[serde(default, with = "span::text_option")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub episode: Option<Duration>,
    /// The trigger does not strike until this long after the heal of the latest strike of any
    /// trigger.
    #[serde(default, with = "span::text_option")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap: Option<Duration>,
    /// The trigger fires during another triggered fault only while at most this percentage of such
    /// faults overlap.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overlap: Option<u32>,
    /// The percentage of faults after a send that hit the message's receiver in place of its
    /// sender.
    #[serde(default, skip_serializing_if = "is_never")]
    pub peer: u32,
    /// The percentage of the trigger's faults that are postponed to one of the next events.
    #[serde(default, skip_serializing_if = "is_never")]
    pub defer: u32,
    /// The percentage of the trigger's faults that end the earlier triggered partitions, delays and
    /// pauses.
    #[serde(default, skip_serializing_if = "is_never")]
    pub moves: u32,
    /// How many of a hundred cuts also reset the connections of their node. What was under way is
    /// then lost; TCP would otherwise deliver it after the heal.
    #[serde(default, skip_serializing_if = "is_never")]
    pub resets: u32,
    /// A strike is left out if more nodes than this would be dead or paused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_down: Option<u32>,
    /// A removal is left out if more nodes than this would be outside the members.
    #[serde(default = "one_node", skip_serializing_if = "is_one_node")]
    pub max_removed: u32,
    /// The percentage of cuts, kills and pauses at whose end all triggered ones stay, for as long
    /// as the simulator says that a connected majority has yet to serve or to catch up.
    #[serde(default, skip_serializing_if = "is_never")]
    pub holds: u32,
    /// The percentage of the trigger's faults that also hit the receivers of the node's latest
    /// message, or all nodes if they fail writes.
    #[serde(default, skip_serializing_if = "is_never")]
    pub group: u32,
    /// How far the cluster has to recover before this [`EventPattern::Calm`] strikes again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaits: Option<Awaited>,
    /// If set, each fault ends once its node has missed this many updates. `duration` is then only
    /// a limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Backlog>,
    /// Whether a hunt has added the trigger to the triggers of a scenario. The two groups have
    /// their own episodes, and a strike of one never ends a strike of the other.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub chain: bool,
    /// The events that the trigger waits for.
    pub on: EventPattern,
}

/// The updates that a node has to miss. Meanwhile the clients call the other nodes, no trigger
/// strikes, and the time does not count towards the run's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with `updates`")]
pub struct Backlog {
    /// The number of updates to miss.
    pub updates: u64,
    /// The operations per second while the backlog grows. The default is the plan's rate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<u32>,
}

/// The events that a trigger waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EventPattern {
    /// A node has synced its disk.
    Sync,
    /// A node has sent something to another.
    Send,
    /// A node has answered a client's call with success.
    Answer,
    /// A follower has entered a new term.
    Vote,
    /// A node has logged a line that contains this text.
    Log(String),
    /// A node has taken this role.
    Role(Role),
    /// A node has done what it rarely does. The span is the time that the cluster takes to replace
    /// a leader, by which silence and frequency are measured.
    Rare(#[serde(with = "span::text")] Duration),
    /// No triggered fault has been in effect for this long. The trigger then fires at one of the
    /// next events, preferably the leader's.
    Calm(#[serde(with = "span::text")] Duration),
    /// A node is about to make a matching disk call. The lab holds the call back until the kill,
    /// the power loss or the call's failure is injected.
    Before(CallPattern),
    /// A simulated leader is asked to change the members.
    MemberChange,
}

impl Trigger {
    /// A trigger that strikes at once at every matching event.
    pub fn new(on: EventPattern, strike: Vec<Strike>) -> Self {
        Trigger {
            strike,
            faults: Vec::new(),
            percent: always(),
            after: at_once(),
            duration: usual_duration(),
            times: None,
            episode: None,
            gap: None,
            overlap: None,
            peer: 0,
            defer: 0,
            moves: 0,
            resets: 0,
            max_down: None,
            max_removed: one_node(),
            holds: 0,
            group: 0,
            awaits: None,
            until: None,
            chain: false,
            on,
        }
    }

    /// The kinds of faults that its strikes are counted as.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = FaultKind> {
        let reset = (self.resets > 0).then_some(FaultKind::DropConnections);
        self.strike.iter().map(|strike| strike.kind()).chain(reset)
    }

    fn spacing(&self) -> Spacing {
        Spacing {
            gap: self.gap,
            overlap: self.overlap,
        }
    }

    /// Validates the trigger for a cluster of this size. Returns the message for the first mistake.
    pub(crate) fn problem(&self, nodes: u32) -> Option<String> {
        for strike in &self.strike {
            let needed = strike.kind().nodes_min();
            if nodes < needed {
                return Some(format!("`{strike}` needs at least {needed} nodes"));
            }
        }

        let problem = if self.strike.is_empty() {
            "name at least one fault in `strike`"
        } else if self.has_percentage_over_100() {
            "a percentage is 0 to 100"
        } else if self.percent == 0 || self.times == Some(0) || self.max_down == Some(0) {
            "it would never fire: `percent`, `times` and `max_down` are at least 1"
        } else if self.max_removed == 0 {
            "`max_removed` is at least 1"
        } else if self.duration.min.is_zero() {
            "give a duration above zero, for example 1s"
        } else {
            self.until_problem().or_else(|| self.pattern_problem())?
        };
        Some(problem.to_owned())
    }

    fn has_percentage_over_100(&self) -> bool {
        let percentages = [
            self.percent,
            self.peer,
            self.defer,
            self.moves,
            self.resets,
            self.group,
            self.holds,
            self.overlap.unwrap_or(0),
        ];
        percentages.iter().any(|percent| *percent > 100)
    }

    /// Validates the setting `until`, if the trigger has it.
    fn until_problem(&self) -> Option<&'static str> {
        let backlog = self.until?;
        if backlog.updates == 0 || backlog.rate == Some(0) {
            Some("the `updates` and the `rate` of `until` are at least 1")
        } else if self.times.is_none() {
            Some("each fault with `until` makes the run longer, so limit them with `times`")
        } else {
            None
        }
    }

    /// The mistake in `on`, or a key that does not fit the events that it names.
    fn pattern_problem(&self) -> Option<&'static str> {
        let problem = match &self.on {
            EventPattern::Log(text) if text.is_empty() => "give the text to look for in the log",
            EventPattern::Rare(failover) if failover.is_zero() => {
                "`rare` is the time that the cluster takes to replace a leader, for example 250ms"
            }
            EventPattern::Before(call) if call.nth == Some(0) => "`nth` counts from 1",
            EventPattern::Before(call) if call.file.iter().any(|file| file.contains("{data}")) => {
                "`file` is a part of the path below the data folder: leave out `{data}/`"
            }
            EventPattern::Before(_) if self.defer > 0 => {
                "a held call cannot wait for a later event: remove `defer`"
            }
            EventPattern::Calm(_) => return None,
            _ => {
                if self.episode.is_some() {
                    "only a trigger on `calm` opens an `episode`"
                } else if self.awaits.is_some() {
                    "only a trigger on `calm` has `awaits`"
                } else {
                    return None;
                }
            }
        };
        Some(problem)
    }
}

/// As in a scenario: `sync`, `log "installing snapshot"`.
impl fmt::Display for EventPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EventPattern::Sync => f.write_str("sync"),
            EventPattern::Send => f.write_str("send"),
            EventPattern::Answer => f.write_str("answer"),
            EventPattern::Vote => f.write_str("vote"),
            EventPattern::MemberChange => f.write_str("member-change"),
            EventPattern::Log(text) => write!(f, "log {text:?}"),
            EventPattern::Role(role) => write!(f, "role {}", event::role_name(*role)),
            EventPattern::Before(call) => write!(f, "before {call}"),
            EventPattern::Rare(_) => f.write_str("rare events"),
            EventPattern::Calm(calm) => write!(f, "{} of calm", span::format(*calm)),
        }
    }
}

fn always() -> u32 {
    100
}

fn at_once() -> SpanRange {
    SpanRange::millis(0, 0)
}

fn usual_duration() -> SpanRange {
    SpanRange::millis(500, 3_000)
}

fn is_never(percent: &u32) -> bool {
    *percent == 0
}

fn one_node() -> u32 {
    1
}

fn is_one_node(nodes: &u32) -> bool {
    *nodes == 1
}
