//! The history of one key as a long strip: a labelled bar for each operation, under the faults.
//!
//! The strip is as wide as its labels need, and the page scrolls it.

use std::ops::Range;

use maud::{Markup, html};

use crate::plot::canvas::label::{Extent, Px, width};
use crate::plot::canvas::lanes;
use crate::scene::band::Band;
use crate::scene::{Scene, Shown};
use crate::words::phrase::Instants;

/// The `id` of the place where the contradiction ends.
pub(crate) const ANCHOR: &str = "contradiction-in-history";

const ROW: f64 = 26.0;
const BAR: f64 = 21.0;
/// The least distance between two events, and the padding of a label.
const STEP: f64 = 6.0;
/// The least distance between two times on the axis.
const TICKS_APART: f64 = 160.0;
/// The most characters of a value in a label, and in a tooltip.
const LABEL_MAX: usize = 14;
const TOOLTIP_MAX: usize = 60;

/// Where the operations of a scene stand.
struct Strip {
    /// The extent of each operation's bar, in the order of the scene.
    bars: Vec<Range<f64>>,
    /// The times of the events, ascending; empty if the scene has no times.
    ticks: Vec<Tick>,
    width: f64,
}

struct Tick {
    time: u64,
    x: f64,
}

impl Strip {
    fn lay_out(scene: &Scene) -> Self {
        let mut events = Vec::new();
        for (place, shown) in scene.operations.iter().enumerate() {
            events.push((shown.called, false, place));
            events.extend(shown.returned.map(|returned| (returned, true, place)));
        }
        events.sort_unstable();
        let mut bars = vec![0.0..0.0; scene.operations.len()];
        let mut ticks = Vec::new();
        let mut x = 0.0;
        for (_, is_return, place) in events {
            let shown = &scene.operations[place];
            x += STEP;
            let time = if is_return {
                x = f64::max(x, bars[place].end);
                bars[place].end = x;
                shown.to
            } else {
                bars[place] = x..x + width(&label(shown), 12.0) + 2.0 * STEP;
                shown.from
            };
            ticks.extend(time.map(|time| Tick { time, x }));
        }
        if !scene.is_timed() {
            ticks.clear();
        }
        let width = bars.iter().map(|bar| bar.end).fold(x, f64::max) + TICKS_APART;
        Strip { bars, ticks, width }
    }

    /// The place of a time, which is just before the next event.
    fn x(&self, time: u64) -> f64 {
        let next = self.ticks.partition_point(|tick| tick.time < time);
        self.ticks
            .get(next)
            .map_or(self.width, |tick| tick.x - STEP / 2.0)
    }

    fn overlaps(&self, fault: &Band) -> bool {
        self.ticks
            .first()
            .is_some_and(|first| first.time <= fault.to)
            && self
                .ticks
                .last()
                .is_some_and(|last| fault.from <= last.time)
    }

    /// The ticks that have room for their times.
    fn labelled_ticks(&self) -> Vec<&Tick> {
        let mut labelled = Vec::from_iter(&self.ticks);
        labelled.dedup_by(|next, kept| next.x - kept.x < TICKS_APART);
        labelled
    }
}

/// Draws the operations on one key as a wide strip of bars, under the faults of that time.
pub(crate) fn draw(scene: &Scene, faults: &[Band]) -> Markup {
    let strip = Strip::lay_out(scene);
    let faults: Vec<&Band> = faults
        .iter()
        .filter(|fault| strip.overlaps(fault))
        .collect();

    // The faults take the upper lanes. A brief one still needs room for its label.
    let mut fault_extents = Vec::new();
    for fault in &faults {
        let from = strip.x(fault.from);
        let label_end = from + width(&fault.label, 11.0) + 2.0 * STEP;
        let to = label_end.max(strip.x(fault.to));
        fault_extents.push(Extent { from, to });
    }
    let (lane_of_fault, fault_lane_count) = lanes::pack(&fault_extents);

    let extents: Vec<Extent> = strip
        .bars
        .iter()
        .map(|bar| Extent {
            from: bar.start,
            to: bar.end,
        })
        .collect();
    let (lane_of_bar, bar_lane_count) = lanes::pack(&extents);
    let bottom = lane_top(fault_lane_count + bar_lane_count);

    let ticks = strip.labelled_ticks();
    let instants = Instants::telling_apart(ticks.iter().map(|tick| tick.time));

    // A link on the page scrolls to the last operation of the contradiction.
    let last_marked = scene.operations.iter().rposition(|shown| shown.marked);
    let anchor = last_marked.map_or(0.0, |place| strip.bars[place].start);

    html! {
        span.anchor id=(ANCHOR) style={ "left:" (Px(anchor)) "px" } {}
        svg xmlns="http://www.w3.org/2000/svg" role="img" aria-label="The operations on the key"
            width=(Px(strip.width)) height=(Px(bottom + 24.0)) {
            @for tick in ticks {
                @let x = Px(tick.x);
                line class="grid" x1=(x) x2=(x) y1="0" y2=(Px(bottom + 4.0)) {}
                text class="tick" x=(x) y=(Px(bottom + 16.0)) { (instants.say(tick.time)) " s" }
            }
            @for (fault, lane) in faults.iter().zip(lane_of_fault) {
                (fault_bar(&strip, fault, lane_top(lane)))
            }
            @for (place, shown) in scene.operations.iter().enumerate() {
                (bar(shown, &strip.bars[place], lane_top(fault_lane_count + lane_of_bar[place])))
            }
        }
    }
}

fn lane_top(lane: usize) -> f64 {
    lane as f64 * ROW + 2.0
}

/// Draws a fault. Its bar may be several screens wide, so its label is repeated.
fn fault_bar(strip: &Strip, fault: &Band, top: f64) -> Markup {
    let from = strip.x(fault.from);
    let to = strip.x(fault.to).max(from + 2.0);
    let last = to - width(&fault.label, 11.0);
    let places = std::iter::successors(Some(from + STEP), |x| {
        Some(x + 4.0 * TICKS_APART).filter(|next| *next < last)
    });
    html! {
        rect class="fault" x=(Px(from)) y=(Px(top)) width=(Px(to - from)) height=(Px(BAR)) {
            title { (fault.title) }
        }
        @for x in places { text class="tick" x=(Px(x)) y=(Px(top + 14.5)) { (fault.label) } }
    }
}

fn bar(shown: &Shown, place: &Range<f64>, top: f64) -> Markup {
    html! {
        rect.bar.(shown.class()).marked[shown.marked] x=(Px(place.start)) y=(Px(top))
            width=(Px(place.end - place.start)) height=(Px(BAR)) {
            title {
                (shown.label(TOOLTIP_MAX)) ", event " (shown.invocation.index)
                @if let Some(node) = shown.route.in_words() { ", node " (node) }
            }
        }
        text x=(Px(place.start + STEP)) y=(Px(top + 14.5)) { (label(shown)) }
    }
}

fn label(shown: &Shown) -> String {
    let label = format!("p{} {}", shown.process, shown.label(LABEL_MAX));
    match shown.number {
        0 => label,
        number => format!("#{number} {label}"),
    }
}
