//! Draws which node led when: a lane for each node, from what the nodes said of themselves.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Html, html};
use testimony_engine::{NodeName, NodeStatus, Role, StatusSample};

use crate::plot::canvas::frame::{Frame, LEFT};
use crate::plot::canvas::label::{Px, width};
use crate::words::phrase::Instants;

const ROW: f64 = 24.0;
const TOP: f64 = 4.0;
/// Height of a leader's stretch; a follower's is a thin line.
const THICK: f64 = 17.0;
const THIN: f64 = 4.0;
/// A node's reported role is drawn for at most this many nanoseconds after the sample.
const STALE: u64 = 2_000_000_000;

/// A node's state as its lane shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LaneState {
    Leader(Option<u64>),
    Candidate,
    Follower,
    Down,
}

/// An interval in which a node keeps one state.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Stretch {
    from: u64,
    to: u64,
    state: LaneState,
}

/// Draws the roles over time; `None` if no node ever reported its status.
pub(crate) fn roles(frame: &Frame, samples: &[StatusSample]) -> Option<Html> {
    let lanes = stretches(frame.end, samples);
    if lanes.is_empty() {
        return None;
    }
    let bottom = TOP + lanes.len() as f64 * ROW;
    let content = html! {
        (frame.seconds(TOP, bottom))
        (frame.shades(TOP, bottom))
        @for (number, (node, stretches)) in lanes.iter().enumerate() {
            @let middle = TOP + (number as f64 + 0.5) * ROW;
            text class="tick" x=(Px(LEFT - 8.0)) y=(Px(middle + 4.0)) text-anchor="end" {
                (crate::words::phrase::shorten(&crate::words::phrase::printable(node.as_str()), 9))
            }
            @for stretch in stretches { (drawn(frame, node, stretch, middle)) }
        }
    };
    Some(frame.sheet.drawing(
        "Leader and term of each node over time",
        bottom + 26.0,
        &content,
    ))
}

/// A time in which one node led.
pub(crate) struct Leadership {
    pub(crate) from: u64,
    pub(crate) to: u64,
    /// The node and its term.
    pub(crate) label: String,
    /// The tooltip.
    pub(crate) title: String,
}

/// The times in which the nodes led, as their lanes draw them.
pub(crate) fn reigns(end: u64, samples: &[StatusSample]) -> Vec<Leadership> {
    let mut reigns = Vec::new();
    for (node, lane) in stretches(end, samples) {
        for stretch in lane {
            let label = match stretch.state {
                LaneState::Leader(Some(term)) => format!("{node}, term {term}"),
                LaneState::Leader(None) => node.to_string(),
                LaneState::Candidate | LaneState::Follower | LaneState::Down => continue,
            };
            reigns.push(Leadership {
                from: stretch.from,
                to: stretch.to,
                label,
                title: title(&node, &stretch),
            });
        }
    }
    reigns
}

/// The states of each node over time.
fn stretches(end: u64, samples: &[StatusSample]) -> BTreeMap<NodeName, Vec<Stretch>> {
    let names: BTreeSet<&NodeName> = samples
        .iter()
        .flat_map(|sample| sample.nodes.keys())
        .collect();
    let mut lanes = BTreeMap::new();
    for name in names {
        let mut lane: Vec<Stretch> = Vec::new();
        for (number, sample) in samples.iter().enumerate() {
            let from = sample.time.0;
            let until = samples.get(number + 1).map_or(end, |next| next.time.0);
            let to = until.clamp(from, from.saturating_add(STALE));
            if let Some(state) = sample.nodes.get(name).map(state) {
                extend(&mut lane, Stretch { from, to, state });
            }
        }
        lanes.insert(name.clone(), lane);
    }
    lanes
}

fn state(status: &NodeStatus) -> LaneState {
    match status.role {
        _ if !status.alive => LaneState::Down,
        Some(Role::Leader) => LaneState::Leader(status.term.filter(|term| *term > 0)),
        Some(Role::Candidate | Role::PreCandidate) => LaneState::Candidate,
        Some(Role::Follower) | None => LaneState::Follower,
    }
}

/// Appends a stretch to a lane, or merges it into the last one if it continues the same state.
fn extend(lane: &mut Vec<Stretch>, stretch: Stretch) {
    match lane.last_mut() {
        Some(last) if last.state == stretch.state && last.to >= stretch.from => {
            last.to = stretch.to;
        }
        _ => lane.push(stretch),
    }
}

fn drawn(frame: &Frame, node: &NodeName, stretch: &Stretch, middle: f64) -> Html {
    let from = frame.x(stretch.from);
    let to = frame.x(stretch.to).min(frame.sheet.right());
    let long = (to - from).max(1.5);
    let (class, thick) = match stretch.state {
        LaneState::Leader(_) => ("leader", THICK),
        LaneState::Candidate => ("candidate", THICK * 0.6),
        LaneState::Follower => ("follower", THIN),
        LaneState::Down => ("down", 0.0),
    };
    html! {
        g {
            title { (title(node, stretch)) }
            @if stretch.state == LaneState::Down {
                line class="down" x1=(Px(from)) x2=(Px(from + long)) y1=(Px(middle)) y2=(Px(middle)) {}
            } @else {
                rect class=(class) x=(Px(from)) y=(Px(middle - thick / 2.0)) width=(Px(long))
                    height=(Px(thick)) rx="2" {}
            }
            @if let LaneState::Leader(Some(term)) = stretch.state {
                @if let Some(label) = fitting(term, long) {
                    text class="on-leader" x=(Px(from + 5.0)) y=(Px(middle + 4.0)) { (label) }
                }
            }
        }
    }
}

/// As much of "term 5" as fits.
fn fitting(term: u64, room: f64) -> Option<String> {
    let long = format!("term {term}");
    [long, term.to_string()]
        .into_iter()
        .find(|label| width(label, 11.0) + 9.0 <= room)
}

fn title(node: &NodeName, stretch: &Stretch) -> String {
    let what = match stretch.state {
        LaneState::Leader(Some(term)) => format!("led in term {term}"),
        LaneState::Leader(None) => "led".to_owned(),
        LaneState::Candidate => "asked for votes".to_owned(),
        LaneState::Follower => "followed".to_owned(),
        LaneState::Down => "did not answer".to_owned(),
    };
    let instants = Instants::telling_apart([]);
    format!(
        "{node} {what}, {} to {} s",
        instants.say(stretch.from),
        instants.say(stretch.to)
    )
}

#[cfg(test)]
mod tests {
    use testimony_engine::Nanos;

    use super::*;
    use crate::plot::canvas::sheet::Sheet;

    fn sample(seconds: u64, role: Role, alive: bool) -> StatusSample {
        let status = NodeStatus {
            alive,
            role: Some(role),
            term: Some(2),
            ..NodeStatus::default()
        };
        StatusSample {
            time: Nanos(seconds * 1_000_000_000),
            nodes: [("n1".into(), status)].into(),
        }
    }

    #[test]
    fn a_node_that_stays_what_it_is_has_one_stretch() {
        let samples = [
            sample(0, Role::Leader, true),
            sample(1, Role::Leader, true),
            sample(2, Role::Leader, false),
        ];
        let lanes = stretches(3_000_000_000, &samples);
        let expected = [
            Stretch {
                from: 0,
                to: 2_000_000_000,
                state: LaneState::Leader(Some(2)),
            },
            Stretch {
                from: 2_000_000_000,
                to: 3_000_000_000,
                state: LaneState::Down,
            },
        ];
        assert_eq!(lanes[&NodeName::from("n1")], expected);
    }

    #[test]
    fn silence_is_not_taken_for_an_answer() {
        let samples = [
            sample(0, Role::Follower, true),
            sample(60, Role::Follower, true),
        ];
        let lanes = stretches(61_000_000_000, &samples);
        assert_eq!(lanes[&NodeName::from("n1")].len(), 2);
        assert_eq!(lanes[&NodeName::from("n1")][0].to, STALE);
    }

    #[test]
    fn no_samples_no_drawing() {
        assert!(roles(&Frame::new(Sheet::Wide, 0, Vec::new()), &[]).is_none());
    }
}
