//! The history of one key as a long strip: a labelled bar for each operation, under the faults.
//!
//! The strip is as wide as its labels need, and the page scrolls it.

use std::ops::Range;

use maud::{Markup, html};

use crate::plot::canvas::label::{Extent, Px, width};
use crate::plot::canvas::lanes;
use crate::scene::band::FaultSpan;
use crate::scene::{Scene, Shown};
use crate::words::phrase::Instants;

/// The `id` of the place where the contradiction ends.
pub(crate) const ANCHOR: &str = "contradiction-in-history";

const ROW: f64 = 26.0;
const BAR: f64 = 21.0;
const TIME_AXIS_HEIGHT: f64 = 24.0;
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

    fn overlaps(&self, fault: &FaultSpan) -> bool {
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

/// Draws the operations on one key as an SVG Gantt chart, under the faults of that time.
pub(crate) fn draw(scene: &Scene, faults: &[FaultSpan]) -> Markup {
    let layout = Strip::lay_out(scene);
    let visible_faults = Vec::from_iter(faults.iter().filter(|fault| layout.overlaps(fault)));

    // Spread the bars over lanes, so that none covers another. The faults take the upper lanes.
    let (fault_lanes, fault_lane_count) = lanes::pack(&fault_extents(&layout, &visible_faults));
    let (operation_lanes, operation_lane_count) = lanes::pack(&operation_extents(&layout));
    let bottom = lane_top(fault_lane_count + operation_lane_count);

    html! {
        (scroll_target(scene, &layout))
        svg xmlns="http://www.w3.org/2000/svg" role="img" aria-label="The operations on the key"
            width=(Px(layout.width)) height=(Px(bottom + TIME_AXIS_HEIGHT)) {
            (draw_time_axis(&layout, bottom))
            @for (fault, lane) in visible_faults.iter().zip(fault_lanes) {
                (fault_bar(&layout, fault, lane_top(lane)))
            }
            @for (index, operation) in scene.operations.iter().enumerate() {
                @let lane = fault_lane_count + operation_lanes[index];
                (bar(operation, &layout.bars[index], lane_top(lane)))
            }
        }
    }
}

/// The horizontal extent of each fault. A brief one still needs room for its label.
fn fault_extents(strip: &Strip, faults: &[&FaultSpan]) -> Vec<Extent> {
    let mut extents = Vec::new();
    for fault in faults {
        let from = strip.x(fault.from);
        let label_end = from + width(&fault.label, 11.0) + 2.0 * STEP;
        let to = label_end.max(strip.x(fault.to));
        extents.push(Extent { from, to });
    }
    extents
}

/// The horizontal extent of each operation's bar.
fn operation_extents(strip: &Strip) -> Vec<Extent> {
    strip
        .bars
        .iter()
        .map(|bar| Extent {
            from: bar.start,
            to: bar.end,
        })
        .collect()
}

/// An empty element at the last operation of the contradiction, to which a link scrolls.
fn scroll_target(scene: &Scene, strip: &Strip) -> Markup {
    let last_marked = scene.operations.iter().rposition(|shown| shown.marked);
    let x = last_marked.map_or(0.0, |index| strip.bars[index].start);
    html! { span.anchor id=(ANCHOR) style={ "left:" (Px(x)) "px" } {} }
}

/// Draws vertical grid lines, each with its time below `bottom`.
fn draw_time_axis(strip: &Strip, bottom: f64) -> Markup {
    let ticks = strip.labelled_ticks();
    let instants = Instants::telling_apart(ticks.iter().map(|tick| tick.time));
    html! {
        @for tick in ticks {
            @let x = Px(tick.x);
            line class="grid" x1=(x) x2=(x) y1="0" y2=(Px(bottom + 4.0)) {}
            text class="tick" x=(x) y=(Px(bottom + 16.0)) { (instants.say(tick.time)) " s" }
        }
    }
}

fn lane_top(lane: usize) -> f64 {
    lane as f64 * ROW + 2.0
}

/// Draws a fault. Its bar may be several screens wide, so its label is repeated.
fn fault_bar(strip: &Strip, fault: &FaultSpan, top: f64) -> Markup {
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
