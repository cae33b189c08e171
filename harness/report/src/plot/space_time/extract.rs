//! Selects the part of a story to draw: a window around the contradiction, its nodes and processes,
//! and the messages that matter most.

use std::collections::BTreeMap;

use testimony_engine::{Happening, Moment};

use crate::findings::report::Report;
use crate::findings::run::RunFacts;
use crate::findings::story::{Focus, SelectedOperations, remark_in_words};
use crate::scene::fault_span::FaultSpan;
use crate::words::phrase;

/// The most messages that are drawn.
const ARROWS_MAX: usize = 240;
/// A run with at most this many messages is drawn whole.
const WHOLE_RUN_MESSAGES_MAX: usize = 240;
/// The minimum time drawn around the contradiction, and before a broken invariant, in nanoseconds.
const MARGIN_MIN: u64 = 20_000_000;
const TIME_BEFORE_VIOLATION: u64 = 1_000_000_000;
/// The most faults that are drawn.
const FAULTS_MAX: usize = 8;
/// The most characters of a label.
const LABEL_MAX: usize = 34;
/// The CSS classes that identify the lasting states of a node.
const LEADING: &str = "leads";
const DOWN: &str = "down";
const PAUSED: &str = "still";

/// A message.
#[derive(Clone, Debug)]
pub(super) struct Arrow {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) sent: u64,
    pub(super) at: u64,
    pub(super) arrived: bool,
    pub(super) title: String,
    kind: String,
}

/// An interval: an operation, or a time in which a node leads, is down or is paused.
#[derive(Clone, Debug)]
pub(super) struct Bar {
    pub(super) lane: usize,
    pub(super) from: u64,
    pub(super) to: u64,
    pub(super) class: &'static str,
    pub(super) label: String,
    pub(super) title: String,
}

/// An instantaneous event of a node, such as a crash.
#[derive(Clone, Debug)]
pub(super) struct Sign {
    pub(super) lane: usize,
    pub(super) at: u64,
    pub(super) class: &'static str,
    pub(super) label: String,
    pub(super) title: String,
}

/// The time that is drawn, in nanoseconds.
#[derive(Clone, Copy, Debug)]
struct TimeWindow {
    from: u64,
    to: u64,
    is_whole_run: bool,
}

/// The part of a story that is drawn.
#[derive(Clone, Debug)]
pub(super) struct Extract {
    window: TimeWindow,
    pub(super) lanes: Vec<String>,
    pub(super) arrows: Vec<Arrow>,
    pub(super) bars: Vec<Bar>,
    pub(super) node_states: Vec<Bar>,
    pub(super) markers: Vec<Sign>,
    pub(super) faults: Vec<FaultSpan>,
    /// Messages of the window that are not drawn, by kind.
    left_out: BTreeMap<String, usize>,
}

impl Extract {
    /// Selects what the space-time diagram of a run shows: a lane for each node and client, and the
    /// messages, operations, node states and faults around the violation. Returns `None` if the run
    /// recorded no such events, or has no violation among them to draw.
    pub(super) fn select(report: &Report<'_>, run: &RunFacts<'_>) -> Option<Self> {
        let events = run.story;
        let operations = SelectedOperations::choose(report, events);
        let window = choose_window(report, events, &operations)?;
        let mut diagram = Extract::empty(window, lane_names(run, &operations));

        let focus = Focus::find(report, events, &operations);
        for event in events {
            diagram.add_moment(event, &operations);
            if let Happening::Says { node, says } = &event.what
                && focus.is_relevant_remark(event.time.0, node, says)
            {
                diagram.add_marker(node, "remark", event.time.0, &remark_in_words(says));
            }
        }

        diagram.clip_states_to_window();
        diagram.limit_arrows();
        diagram.faults = faults_in_window(report, window);
        Some(diagram)
    }

    /// A diagram with nothing in its lanes.
    fn empty(window: TimeWindow, lanes: Vec<String>) -> Self {
        Extract {
            window,
            lanes,
            arrows: Vec::new(),
            bars: Vec::new(),
            node_states: Vec::new(),
            markers: Vec::new(),
            faults: Vec::new(),
            left_out: BTreeMap::new(),
        }
    }

    /// Cuts the nodes' states to the window. A node may lead or be down since before the window, so
    /// the states of the whole run are collected first.
    fn clip_states_to_window(&mut self) {
        let window = self.window;
        self.end_open_states(window.to);
        self.node_states
            .retain(|stretch| stretch.from <= window.to && stretch.to >= window.from);
        for stretch in &mut self.node_states {
            stretch.from = stretch.from.max(window.from);
            stretch.to = stretch.to.min(window.to);
        }
    }

    /// All instants that are to have a place.
    pub(super) fn instants(&self) -> impl Iterator<Item = u64> {
        let arrows = self.arrows.iter().flat_map(|arrow| [arrow.sent, arrow.at]);
        let bars = self.bars.iter().flat_map(|bar| [bar.from, bar.to]);
        let node_states = self
            .node_states
            .iter()
            .flat_map(|stretch| [stretch.from, stretch.to]);
        let markers = self.markers.iter().map(|sign| sign.at);
        let faults = self.faults.iter().flat_map(|fault| [fault.from, fault.to]);
        let all = arrows
            .chain(bars)
            .chain(node_states)
            .chain(markers)
            .chain(faults);
        all.chain([self.window.from, self.window.to])
    }

    /// A sentence that gives the start and the end of the time that is drawn.
    pub(super) fn window_in_words(&self) -> String {
        let instants = phrase::Instants::telling_apart([]);
        let from = instants.say(self.window.from);
        let to = instants.say(self.window.to);
        let what = if self.window.is_whole_run {
            "The whole run"
        } else {
            "A part of the run"
        };
        format!("{what}, from {from} to {to} s. ")
    }

    /// A sentence on the messages that are not drawn.
    pub(super) fn omitted(&self) -> String {
        if self.left_out.is_empty() {
            return "Every message of that time is drawn.".to_owned();
        }
        let kinds = self.left_out.iter();
        let kinds: Vec<String> = kinds
            .map(|(kind, n)| format!("{n} of kind {kind}"))
            .collect();
        let kinds = phrase::printable(&kinds.join(", "));
        format!("These messages are not drawn: {kinds}.")
    }

    fn lane(&self, name: &str) -> Option<usize> {
        self.lanes.iter().position(|lane| lane == name)
    }

    fn is_inside(&self, at: u64) -> bool {
        (self.window.from..=self.window.to).contains(&at)
    }

    fn add_moment(&mut self, moment: &Moment, selected: &SelectedOperations) {
        let at = moment.time.0;
        match &moment.what {
            Happening::Message {
                from,
                to,
                kind,
                sent,
                arrived,
            } => self.message(from, to, kind, sent.0, at, *arrived),
            Happening::Called {
                process,
                node,
                call,
            } if selected.has_call(process, at) => self.called(process, node, call, at),
            Happening::Ended {
                process, ending, ..
            } if selected.has_end(process, at) => self.ended(process, ending, at),
            Happening::Called { .. } | Happening::Ended { .. } => {}
            _ => self.add_node_event(moment),
        }
    }

    fn message(&mut self, from: &str, to: &str, kind: &str, sent: u64, at: u64, arrived: bool) {
        if !self.is_inside(at) && !self.is_inside(sent) {
            return;
        }
        let (Some(from_lane), Some(to_lane)) = (self.lane(from), self.lane(to)) else {
            return;
        };
        let lost = if arrived { "" } else { ", lost" };
        let instants = phrase::Instants::telling_apart([sent, at]);
        let says_sent = instants.say(sent);
        let says_at = instants.say(at);
        self.arrows.push(Arrow {
            from: from_lane,
            to: to_lane,
            sent: sent.max(self.window.from),
            at: at.min(self.window.to),
            arrived,
            title: format!("{kind} from {from} to {to}, {says_sent} to {says_at} s{lost}"),
            kind: kind.to_owned(),
        });
    }

    fn called(&mut self, process: &str, node: &str, call: &str, at: u64) {
        if !self.is_inside(at) {
            return;
        }
        let Some(lane) = self.lane(process) else {
            return;
        };
        self.bars.push(Bar {
            lane,
            from: at,
            to: self.window.to,
            class: "unknown",
            label: phrase::shorten(call, LABEL_MAX),
            title: format!("{process}: {call}, asked at {node}"),
        });
    }

    fn ended(&mut self, process: &str, ending: &str, at: u64) {
        let Some(lane) = self.lane(process) else {
            return;
        };
        let Some(bar) = self.bars.iter_mut().rev().find(|bar| bar.lane == lane) else {
            return;
        };
        bar.to = at.min(self.window.to);
        bar.class = match ending.split([' ', ':']).next() {
            Some("ok") => "completed",
            Some("fail") => "failed",
            _ => "unknown",
        };
        bar.label = phrase::shorten(&format!("{} → {ending}", bar.label), LABEL_MAX);
        bar.title = format!("{}: {ending}", bar.title);
    }

    /// Adds a node's event to the diagram. A lasting state (leading, down or paused) is drawn as a
    /// bar, and an instant, such as a crash, as a marker with a style class and a label.
    fn add_node_event(&mut self, event: &Moment) {
        let time = event.time.0;
        match &event.what {
            Happening::Leads { node, term } => {
                // Each election term gets a bar of its own.
                self.end_state(node, LEADING, time);
                self.begin_state(node, LEADING, time, leader_label(*term));
            }
            Happening::StepsDown { node } => self.end_state(node, LEADING, time),
            Happening::Crashed { node, .. } => {
                self.end_state(node, LEADING, time);
                self.end_state(node, PAUSED, time);
                self.add_marker(node, "crash", time, "crash");
                self.begin_state(node, DOWN, time, "down".to_owned());
            }
            Happening::Started { node } => {
                self.end_state(node, DOWN, time);
                // A start at the very beginning of the run is not worth a marker.
                if time > 0 {
                    self.add_marker(node, "start", time, "start");
                }
            }
            Happening::Paused { node } => self.begin_state(node, PAUSED, time, "paused".to_owned()),
            Happening::Resumed { node } => self.end_state(node, PAUSED, time),
            Happening::Campaigns { node, term } => {
                self.add_marker(node, "campaign", time, &format!("candidate in term {term}"));
            }
            _ => {}
        }
    }

    fn begin_state(&mut self, node: &str, class: &'static str, at: u64, label: String) {
        if let Some(lane) = self.lane(node) {
            let title = format!("{node}: {label}");
            self.node_states.push(Bar {
                lane,
                from: at,
                to: u64::MAX,
                class,
                label,
                title,
            });
        }
    }

    fn end_state(&mut self, node: &str, class: &str, at: u64) {
        let lane = self.lane(node);
        let mut open = self
            .node_states
            .iter_mut()
            .filter(|stretch| stretch.to == u64::MAX);
        if let Some(open) =
            open.find(|stretch| Some(stretch.lane) == lane && stretch.class == class)
        {
            open.to = at;
        }
    }

    fn end_open_states(&mut self, at: u64) {
        for stretch in self
            .node_states
            .iter_mut()
            .filter(|stretch| stretch.to == u64::MAX)
        {
            stretch.to = at.max(stretch.from);
        }
    }

    fn add_marker(&mut self, node: &str, class: &'static str, at: u64, label: &str) {
        if let Some(lane) = self.lane(node)
            && self.is_inside(at)
        {
            let title = format!("{node}: {label}");
            self.markers.push(Sign {
                lane,
                at,
                class,
                label: phrase::shorten(label, LABEL_MAX),
                title,
            });
        }
    }

    /// Drops messages until `ARROWS_MAX` remain. Heartbeats go first, then the most common kind
    /// outside the drawn operations, then the rest of that kind, then other kinds, and requests
    /// last. Within each group, the latest go first.
    fn limit_arrows(&mut self) {
        let mut kinds: BTreeMap<&str, usize> = BTreeMap::new();
        for arrow in &self.arrows {
            *kinds.entry(&arrow.kind).or_default() += 1;
        }
        let most_common = kinds
            .iter()
            .max_by_key(|(_, count)| **count)
            .map(|(kind, _)| *kind);

        // The sort is stable, so the latest messages of each group come last.
        let mut order: Vec<usize> = (0..self.arrows.len()).collect();
        order.sort_by_key(|place| self.dispensability(&self.arrows[*place], most_common));
        let left_out = order.split_off(order.len().min(ARROWS_MAX));
        for place in &left_out {
            let kind = self.arrows[*place].kind.clone();
            *self.left_out.entry(kind).or_default() += 1;
        }

        order.sort_unstable();
        self.arrows = order
            .iter()
            .map(|place| self.arrows[*place].clone())
            .collect();
    }

    /// How readily a message is left out. Those with the highest number go first.
    fn dispensability(&self, arrow: &Arrow, most_common: Option<&str>) -> u8 {
        if arrow.kind == "request" {
            return 0;
        }
        if arrow.kind.starts_with("heartbeat") {
            return 4;
        }
        if Some(arrow.kind.as_str()) != most_common {
            return 1;
        }

        let is_during_an_operation = self
            .bars
            .iter()
            .any(|bar| bar.from <= arrow.at && arrow.sent <= bar.to);
        if is_during_an_operation { 2 } else { 3 }
    }
}

/// The label of a leader's bar. A system without terms has term 0.
fn leader_label(term: u64) -> String {
    match term {
        0 => "leads".to_owned(),
        _ => format!("term {term}"),
    }
}

/// The names of all nodes, and then of the clients that called the `operations`.
fn lane_names(run: &RunFacts<'_>, operations: &SelectedOperations) -> Vec<String> {
    run.plan
        .node_names()
        .iter()
        .map(|node| node.as_str().to_owned())
        .chain(operations.processes())
        .collect()
}

/// Chooses the time to draw: the whole run if it has few messages, or else that of the violation.
fn choose_window(
    report: &Report<'_>,
    events: &[Moment],
    selected: &SelectedOperations,
) -> Option<TimeWindow> {
    let run_end = events.last()?.time.0;
    if count_messages(events) <= WHOLE_RUN_MESSAGES_MAX {
        return Some(TimeWindow {
            from: 0,
            to: run_end,
            is_whole_run: true,
        });
    }

    // Without a counterexample no operation is to blame, so show what led up to the violation.
    if report.counterexample().is_none()
        && let Some(violated_at) = violation_time(report, events, run_end)
    {
        let from = violated_at.saturating_sub(TIME_BEFORE_VIOLATION);
        return Some(window_with_margin(from, violated_at, run_end));
    }

    let (from, to) = selected.window()?;
    Some(window_with_margin(from, to, run_end))
}

/// How many of the events are messages.
fn count_messages(events: &[Moment]) -> usize {
    events
        .iter()
        .filter(|event| matches!(event.what, Happening::Message { .. }))
        .count()
}

/// When an invariant was first broken, or else the time of the report's finding.
fn violation_time(report: &Report<'_>, events: &[Moment], run_end: u64) -> Option<u64> {
    let broken_invariant = events
        .iter()
        .find(|event| matches!(event.what, Happening::Broken { .. }));
    if let Some(event) = broken_invariant {
        return Some(event.time.0);
    }
    // A finding about the whole run has the time 0.
    report
        .finding()
        .map(|finding| finding.time.0.min(run_end))
        .filter(|time| *time > 0)
}

/// Widens an interval on each side by a twentieth, or at least `MARGIN_MIN`, within the run.
fn window_with_margin(from: u64, to: u64, run_end: u64) -> TimeWindow {
    let margin = ((to - from) / 20).max(MARGIN_MIN);
    TimeWindow {
        from: from.saturating_sub(margin),
        to: (to + margin).min(run_end),
        is_whole_run: false,
    }
}

/// The first faults that overlap the window, clipped to it.
fn faults_in_window(report: &Report<'_>, window: TimeWindow) -> Vec<FaultSpan> {
    let bands = report.bands().into_iter();
    let inside = bands.filter(|band| band.from <= window.to && band.to >= window.from);
    let mut inside: Vec<FaultSpan> = inside.take(FAULTS_MAX).collect();
    for band in &mut inside {
        band.from = band.from.max(window.from);
        band.to = band.to.min(window.to);
    }
    inside
}
