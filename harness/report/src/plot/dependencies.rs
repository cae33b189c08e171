//! Transactions as bars in time with their steps, and beside them the arrows of their cycle.

use maud::{Markup, html};
use testimony_checker::Why;
use testimony_checker::transactions::Dependency;

use crate::plot::canvas::label::{Px, width};
use crate::plot::canvas::sheet::Sheet;
use crate::scene::{Scene, Shown};
use crate::words::phrase;

/// A contradiction with more transactions than this is not drawn.
const ROWS_MAX: usize = 12;
/// In pixels: a row, a bar in it, and the margins for names and times.
const ROW: f64 = 78.0;
const BAR: f64 = 16.0;
const LEFT: f64 = 76.0;
const TOP: f64 = 34.0;
/// In pixels: the room for the cycle on the right, and the sizes of its parts.
const CYCLE_WIDTH: f64 = 320.0;
const BADGE_RADIUS: f64 = 14.0;
const ARROW_HEAD_LENGTH: f64 = 8.0;

/// The horizontal layout of the drawing.
struct Places {
    /// The position and the time of each call and return, in order.
    instants: Vec<(u32, Option<u64>)>,
    /// Where the bars end, and where the nodes of the cycle stand.
    bars_end_x: f64,
    badges_x: f64,
}

impl Places {
    fn x(&self, position: u32) -> f64 {
        let rank = self
            .instants
            .partition_point(|&(other, _)| other < position);
        LEFT + (self.bars_end_x - LEFT) * rank as f64 / self.instants.len().max(1) as f64
    }
}

fn row_y(row: usize) -> f64 {
    TOP + ROW * row as f64
}

/// Draws a row for each transaction, with its time as a bar on the left and the arrows of the
/// `cycle` on the right. `None` if there are no transactions, or too many.
pub(crate) fn dependencies(
    sheet: Sheet,
    scene: &Scene,
    cycle: &[Dependency],
    has_real_time: bool,
) -> Option<Markup> {
    let rows = scene.operations.len();
    if !(1..=ROWS_MAX).contains(&rows) {
        return None;
    }

    // Calls and returns are placed by their rank. Without real time, all bars have the full width.
    let mut instants = Vec::new();
    if has_real_time {
        for shown in &scene.operations {
            instants.push((shown.called, shown.from));
            if let Some(returned) = shown.returned {
                instants.push((returned, shown.to));
            }
        }
        instants.sort_unstable();
    }
    let places = Places {
        instants,
        bars_end_x: sheet.width() - CYCLE_WIDTH,
        badges_x: sheet.width() - CYCLE_WIDTH / 2.0,
    };

    let bottom = row_y(rows - 1) + 30.0;
    let content = html! {
        (draw_time_axis(scene, &places, bottom))
        @for shown in &scene.operations { (draw_bar(shown, &places)) }
        @for (index, edge) in cycle.iter().enumerate() {
            // A label stands where its arrow starts, and a second one would cover it.
            @let is_labelled = cycle[..index].iter().all(|other| other.from != edge.from);
            (draw_arrow(edge, places.badges_x, is_labelled))
        }
    };
    Some(sheet.drawing(&scene.headline, bottom + 22.0, &content))
}

fn draw_time_axis(scene: &Scene, places: &Places, bottom: f64) -> Markup {
    let mut free = 0.0;
    let ticks = places.instants.iter().map(|&(position, time)| {
        let x = places.x(position);
        let mut label = None;
        if let Some(time) = time
            && scene.is_timed()
            && x >= free
        {
            let text = format!("{} s", scene.instants().say(time));
            free = x + width(&text, 11.0) + 10.0;
            label = Some(text);
        }
        (Px(x), label)
    });
    html! {
        @for (x, label) in ticks {
            line.instant x1=(x) x2=(x) y1="4" y2=(Px(bottom)) {}
            @if let Some(label) = label {
                text.tick x=(x) y=(Px(bottom + 14.0)) text-anchor="middle" { (label) }
            }
        }
    }
}

fn draw_bar(shown: &Shown, places: &Places) -> Markup {
    let y = row_y(shown.number - 1);
    let from = places.x(shown.called);
    let to = match shown.returned {
        Some(returned) if !places.instants.is_empty() => places.x(returned),
        _ => places.bars_end_x,
    };
    let room = places.badges_x - 70.0;
    let whole = shown.label(40);
    let mut shorter = (8..=120).rev().map(|most| phrase::shorten(&whole, most));
    let label = shorter
        .find(|label| width(label, 12.0) <= room - LEFT)
        .unwrap_or_default();
    let at = from.min(room - width(&label, 12.0));
    html! {
        text.row-name x="0" y=(Px(y + 4.0)) { "p" (shown.process) }
        line.lane x1=(Px(LEFT)) x2=(Px(places.badges_x)) y1=(Px(y)) y2=(Px(y)) {}
        rect class={ "bar transaction " (shown.class()) } x=(Px(from)) y=(Px(y - BAR / 2.0))
            width=(Px(to - from)) height=(Px(BAR)) rx="3" { title { (whole) } }
        text.steps x=(Px(at)) y=(Px(y - BAR)) { (label) }
        g.marked {
            circle.badge cx=(Px(places.badges_x)) cy=(Px(y)) r=(BADGE_RADIUS) {}
            text.badge-number x=(Px(places.badges_x)) y=(Px(y + 4.0)) text-anchor="middle" {
                "T" (shown.number)
            }
        }
    }
}

/// Draws a dependency as a curved arrow between the badges of two transactions. Arrows down swing
/// to the right and arrows up to the left, so that a cycle looks like one.
fn draw_arrow(dependency: &Dependency, badges_x: f64, is_labelled: bool) -> Markup {
    let from_row = row_y(dependency.from as usize);
    let to_row = row_y(dependency.to as usize);
    // The sign of all offsets: right and down, or left and up.
    let side = if from_row < to_row { 1.0 } else { -1.0 };
    let from = from_row + side * 5.0;
    let to = to_row - side * 5.0;

    // The curve leaves the rim of one badge, swings out further the more rows it spans, and ends at
    // the base of the arrow's head.
    let rows_apart = dependency.from.abs_diff(dependency.to).min(3);
    let rim_x = Px(badges_x + side * BADGE_RADIUS);
    let base_x = Px(badges_x + side * (BADGE_RADIUS + ARROW_HEAD_LENGTH));
    let bend_x = Px(badges_x + side * (28.0 + 12.0 * f64::from(rows_apart)));
    let path = format!(
        "M{rim_x} {from} C{bend_x} {from} {bend_x} {to} {base_x} {to}",
        from = Px(from),
        to = Px(to)
    );
    let head = format!("M{rim_x} {} L{base_x} {} v8 z", Px(to), Px(to - 4.0));

    let label = match dependency.why {
        Why::RealTime => "ended before",
        Why::Session => "ran before",
        Why::ReadsFrom => "was seen by",
        Why::WriteOrder => "wrote before",
        Why::Missed => "did not see",
    };
    let key = dependency
        .key
        .as_ref()
        .map(|key| phrase::shorten(&phrase::key_name(key), 7));
    let label_x = Px(badges_x + side * 56.0);
    let label_y = from + side * (ROW / 2.0 - 5.0) - 8.0;
    let anchor = if from < to { "start" } else { "end" };

    html! {
        path.because d=(path) {}
        g.marked { path.badge d=(head) {} }
        @if is_labelled {
            text.above x=(label_x) y=(Px(label_y)) text-anchor=(anchor) { (label) }
            text.above x=(label_x) y=(Px(label_y + 13.0)) text-anchor=(anchor) {
                "T" (dependency.to + 1)
                @if let Some(key) = key { ", key " (key) }
            }
        }
    }
}
