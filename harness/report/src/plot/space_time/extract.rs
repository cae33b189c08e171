//! Selects the part of a story to draw: a window around the contradiction, its nodes and processes,
//! and the messages that matter most.

use std::collections::BTreeMap;

use testimony_engine::{Happening, Moment};

use crate::findings::report::Report;
use crate::findings::run::RunFacts;
use crate::findings::story::{Cast, Focus, remark_in_words};
use crate::scene::band::Band;
use crate::words::phrase;

/// The most messages that are drawn.
const ARROWS_MAX: usize = 240;
/// A run with at most this many messages is drawn whole.
const WHOLE: usize = 240;
/// The minimum time drawn around the contradiction, and before a broken invariant, in nanoseconds.
const AROUND: u64 = 20_000_000;
const BEFORE: u64 = 1_000_000_000;
/// The most faults that are drawn.
const FAULTS_MAX: usize = 8;
/// The most characters of a label.
const LABEL_MAX: usize = 34;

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
    pub(super) stretches: Vec<Bar>,
    pub(super) signs: Vec<Sign>,
    pub(super) faults: Vec<Band>,
    /// Messages of the window that are not drawn, by kind.
    left_out: BTreeMap<String, usize>,
}

impl Extract {
    /// Selects what to draw; `None` if the run has no story, or no violation in it to draw.
    pub(super) fn select(report: &Report<'_>, run: &RunFacts<'_>) -> Option<Self> {
        let cast = Cast::choose(report, run.story);
        let window = window(report, run.story, &cast)?;

        let lanes = run
            .plan
            .node_names()
            .iter()
            .map(|node| node.as_str().to_owned())
            .chain(cast.processes())
            .collect();
        let mut extract = Extract {
            window,
            lanes,
            arrows: Vec::new(),
            bars: Vec::new(),
            stretches: Vec::new(),
            signs: Vec::new(),
            faults: Vec::new(),
            left_out: BTreeMap::new(),
        };

        let focus = Focus::find(report, run.story, &cast);
        for moment in run.story {
            extract.add_moment(moment, &cast);
            if let Happening::Says { node, says } = &moment.what
                && focus.is_relevant(moment.time.0, node, says)
            {
                extract.sign(node, "remark", moment.time.0, &remark_in_words(says));
            }
        }

        // A node may lead or be down since before the window, so all such times were collected, and
        // are cut to the window only now.
        extract.close(window.to);
        extract
            .stretches
            .retain(|stretch| stretch.from <= window.to && stretch.to >= window.from);
        for stretch in &mut extract.stretches {
            stretch.from = stretch.from.max(window.from);
            stretch.to = stretch.to.min(window.to);
        }

        extract.limit_arrows();
        extract.faults = faults(report, window);
        Some(extract)
    }

    /// All instants that are to have a place.
    pub(super) fn instants(&self) -> impl Iterator<Item = u64> {
        let arrows = self.arrows.iter().flat_map(|arrow| [arrow.sent, arrow.at]);
        let bars = self.bars.iter().flat_map(|bar| [bar.from, bar.to]);
        let stretches = self
            .stretches
            .iter()
            .flat_map(|stretch| [stretch.from, stretch.to]);
        let signs = self.signs.iter().map(|sign| sign.at);
        let faults = self.faults.iter().flat_map(|fault| [fault.from, fault.to]);
        let all = arrows
            .chain(bars)
            .chain(stretches)
            .chain(signs)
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

    fn add_moment(&mut self, moment: &Moment, cast: &Cast) {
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
            } if cast.calls(process, at) => self.called(process, node, call, at),
            Happening::Ended {
                process, ending, ..
            } if cast.ends(process, at) => self.ended(process, ending, at),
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

    fn add_node_event(&mut self, moment: &Moment) {
        let at = moment.time.0;
        match &moment.what {
            Happening::Leads { node, term } => {
                self.end(node, "leads", at);
                // A system without terms has term 0.
                let label = match term {
                    0 => "leads".to_owned(),
                    term => format!("term {term}"),
                };
                self.begin(node, "leads", at, label);
            }
            Happening::StepsDown { node } => self.end(node, "leads", at),
            Happening::Crashed { node, .. } => {
                self.end(node, "leads", at);
                self.end(node, "still", at);
                self.sign(node, "crash", at, "crash");
                self.begin(node, "down", at, "down".to_owned());
            }
            Happening::Started { node } => {
                self.end(node, "down", at);
                if at > 0 {
                    self.sign(node, "start", at, "start");
                }
            }
            Happening::Paused { node } => self.begin(node, "still", at, "paused".to_owned()),
            Happening::Resumed { node } => self.end(node, "still", at),
            Happening::Campaigns { node, term } => {
                self.sign(node, "campaign", at, &format!("candidate in term {term}"));
            }
            _ => {}
        }
    }

    fn begin(&mut self, node: &str, class: &'static str, at: u64, label: String) {
        if let Some(lane) = self.lane(node) {
            let title = format!("{node}: {label}");
            self.stretches.push(Bar {
                lane,
                from: at,
                to: u64::MAX,
                class,
                label,
                title,
            });
        }
    }

    fn end(&mut self, node: &str, class: &str, at: u64) {
        let lane = self.lane(node);
        let mut open = self
            .stretches
            .iter_mut()
            .filter(|stretch| stretch.to == u64::MAX);
        if let Some(open) =
            open.find(|stretch| Some(stretch.lane) == lane && stretch.class == class)
        {
            open.to = at;
        }
    }

    fn close(&mut self, at: u64) {
        for stretch in self
            .stretches
            .iter_mut()
            .filter(|stretch| stretch.to == u64::MAX)
        {
            stretch.to = at.max(stretch.from);
        }
    }

    fn sign(&mut self, node: &str, class: &'static str, at: u64, label: &str) {
        if let Some(lane) = self.lane(node)
            && self.is_inside(at)
        {
            let title = format!("{node}: {label}");
            self.signs.push(Sign {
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

/// The time to draw: the whole run if it has few messages, or else the time around its violation.
fn window(report: &Report<'_>, story: &[Moment], cast: &Cast) -> Option<TimeWindow> {
    let last = story.last()?.time.0;
    let messages = story
        .iter()
        .filter(|moment| matches!(moment.what, Happening::Message { .. }))
        .count();
    if messages <= WHOLE {
        return Some(TimeWindow {
            from: 0,
            to: last,
            is_whole_run: true,
        });
    }

    let broken_at = story.iter().find_map(|moment| match &moment.what {
        Happening::Broken { .. } => Some(moment.time.0),
        _ => None,
    });
    // A finding about the whole run has the time 0.
    let found_at = report
        .finding()
        .map(|finding| finding.time.0.min(last))
        .filter(|time| *time > 0);
    let (from, to) = match broken_at.or(found_at) {
        Some(at) if report.counterexample().is_none() => (at.saturating_sub(BEFORE), at),
        _ => cast.window()?,
    };

    let margin = ((to - from) / 20).max(AROUND);
    Some(TimeWindow {
        from: from.saturating_sub(margin),
        to: (to + margin).min(last),
        is_whole_run: false,
    })
}

/// The first faults that overlap the window, clipped to it.
fn faults(report: &Report<'_>, window: TimeWindow) -> Vec<Band> {
    let bands = report.bands().into_iter();
    let inside = bands.filter(|band| band.from <= window.to && band.to >= window.from);
    let mut inside: Vec<Band> = inside.take(FAULTS_MAX).collect();
    for band in &mut inside {
        band.from = band.from.max(window.from);
        band.to = band.to.min(window.to);
    }
    inside
}
