//! Transactions as bars in time with their steps, and beside them the arrows of their cycle.

use maud::{Html, html};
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
/// In pixels: how far above or below the middle of a badge an arrow starts or ends.
const ARROW_INSET: f64 = 5.0;
/// In pixels: the room below the middle of the last row, and for the times below that.
const BOTTOM_PADDING: f64 = 30.0;
const TIME_AXIS_HEIGHT: f64 = 22.0;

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
) -> Option<Html> {
    let transactions = &scene.operations;
    if !(1..=ROWS_MAX).contains(&transactions.len()) {
        return None;
    }

    // Without real time the axis stays empty, which gives all bars the full width.
    let mut layout = Places {
        instants: Vec::new(),
        bars_end_x: sheet.width() - CYCLE_WIDTH,
        badges_x: sheet.width() - CYCLE_WIDTH / 2.0,
    };
    if has_real_time {
        layout.instants = sorted_calls_and_returns(transactions);
    }

    let bottom = row_y(transactions.len() - 1) + BOTTOM_PADDING;
    let content = html! {
        (draw_time_axis(scene, &layout, bottom))
        @for transaction in transactions { (draw_bar(transaction, &layout)) }
        (draw_cycle(cycle, layout.badges_x))
    };
    Some(sheet.drawing(&scene.headline, bottom + TIME_AXIS_HEIGHT, &content))
}

/// The position in the history and the time of each call and return, in order.
fn sorted_calls_and_returns(transactions: &[Shown]) -> Vec<(u32, Option<u64>)> {
    let mut events = Vec::new();
    for transaction in transactions {
        events.push((transaction.called, transaction.from));
        if let Some(returned) = transaction.returned {
            events.push((returned, transaction.to));
        }
    }
    events.sort_unstable();
    events
}

fn draw_time_axis(scene: &Scene, places: &Places, bottom: f64) -> Html {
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

fn draw_bar(shown: &Shown, places: &Places) -> Html {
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

/// Draws each dependency as an arrow between the badges of two transactions.
fn draw_cycle(cycle: &[Dependency], badges_x: f64) -> Html {
    html! {
        @for (index, dependency) in cycle.iter().enumerate() {
            @let arrow = CurvedArrow::new(dependency, badges_x);
            (arrow.draw())

            // A label stands where its arrow starts, and a second one would cover it.
            @let is_first = cycle[..index].iter().all(|other| other.from != dependency.from);
            @if is_first { (arrow.draw_label(dependency)) }
        }
    }
}

/// An arrow between two badges. Arrows down swing to the right and arrows up to the left, so that a
/// cycle looks like one.
struct CurvedArrow {
    badges_x: f64,
    /// The sign of all offsets: 1 for right and down, or -1 for left and up.
    sign: f64,
    start_y: f64,
    end_y: f64,
    /// How far the curve's control points are from the badges. It grows with the rows spanned.
    bend: f64,
}

impl CurvedArrow {
    /// Lays out the arrow of a dependency.
    fn new(dependency: &Dependency, badges_x: f64) -> Self {
        let from_y = row_y(dependency.from as usize);
        let to_y = row_y(dependency.to as usize);
        let sign = if from_y < to_y { 1.0 } else { -1.0 };
        let rows_apart = dependency.from.abs_diff(dependency.to).min(3);
        CurvedArrow {
            badges_x,
            sign,
            start_y: from_y + sign * ARROW_INSET,
            end_y: to_y - sign * ARROW_INSET,
            bend: 28.0 + 12.0 * f64::from(rows_apart),
        }
    }

    /// The x coordinate at a `distance` from the middle of the badges, on the arrow's side.
    fn x_at(&self, distance: f64) -> Px {
        Px(self.badges_x + self.sign * distance)
    }

    /// Draws a curve from the rim of one badge to the base of the arrow's head, and then the head.
    fn draw(&self) -> Html {
        let rim_x = self.x_at(BADGE_RADIUS);
        let base_x = self.x_at(BADGE_RADIUS + ARROW_HEAD_LENGTH);
        let bend_x = self.x_at(self.bend);
        let start_y = Px(self.start_y);
        let end_y = Px(self.end_y);

        let curve =
            format!("M{rim_x} {start_y} C{bend_x} {start_y} {bend_x} {end_y} {base_x} {end_y}");
        let head = format!("M{rim_x} {end_y} L{base_x} {} v8 z", Px(self.end_y - 4.0));
        html! {
            path.because d=(curve) {}
            g.marked { path.badge d=(head) {} }
        }
    }

    /// Draws two lines of text beside the arrow's start, such as "did not see" and "T2, key x".
    fn draw_label(&self, dependency: &Dependency) -> Html {
        let verb = dependency_verb(dependency);
        let x = self.x_at(56.0);
        let y = self.start_y + self.sign * (ROW / 2.0 - ARROW_INSET) - 8.0;
        let points_down = self.start_y < self.end_y;
        let anchor = if points_down { "start" } else { "end" };
        html! {
            text.above x=(x) y=(Px(y)) text-anchor=(anchor) { (verb) }
            text.above x=(x) y=(Px(y + 13.0)) text-anchor=(anchor) {
                "T" (dependency.to + 1)
                @if let Some(key) = &dependency.key {
                    ", key " (phrase::shorten(&phrase::key_name(key), 7))
                }
            }
        }
    }
}

/// Says why the first transaction of a dependency must come before the second.
fn dependency_verb(dependency: &Dependency) -> &'static str {
    match dependency.why {
        Why::RealTime => "ended before",
        Why::Session => "ran before",
        Why::ReadsFrom => "was seen by",
        Why::WriteOrder => "wrote before",
        Why::Missed => "did not see",
    }
}
