//! Draws the messages over time: a row for each node and each process, an arrow for each message.
//!
//! As in Lamport's drawings, but with time from left to right. Time is elastic (see
//! [`crate::plot::canvas::elastic`]): the order is exact, and idle times are short.
//! Only a window around the contradiction is drawn, with a limited number of its messages.

mod axis;
mod extract;

use maud::{Html, html};

use crate::findings::report::Report;
use crate::plot::canvas::label::{Px, Taken, width};
use crate::plot::canvas::sheet::Sheet;
use crate::words::phrase;
use axis::{LEFT, SpaceTimeAxis};
use extract::{Arrow, Bar, Extract, Sign};

const ROW: f64 = 46.0;
const STRIP: f64 = 20.0;
/// Half the height of a lane's body, of a bar, of a cross.
const BODY: f64 = 7.0;
const BAR: f64 = 11.0;
const CROSS: f64 = 3.5;

/// The drawing and what it leaves out, in a sentence; nothing if the run has no story.
pub(crate) fn space_time(report: &Report<'_>) -> Option<(Html, String)> {
    let extract = Extract::select(report, report.run.as_ref()?)?;
    let top = extract.faults.len() as f64 * STRIP + 8.0;
    let bottom = top + extract.lanes.len() as f64 * ROW;
    let drawing = Sheet::both(|sheet| {
        let picture = Picture {
            sheet,
            extract: &extract,
            axis: SpaceTimeAxis::lay_out(sheet, &extract),
            top,
            bottom,
        };
        let label = "Messages between nodes and processes over time";
        Some(sheet.drawing(label, bottom + 30.0, &picture.content()))
    });
    Some((
        drawing?,
        [extract.window_in_words(), extract.omitted()].concat(),
    ))
}

struct Picture<'a> {
    sheet: Sheet,
    extract: &'a Extract,
    axis: SpaceTimeAxis,
    top: f64,
    bottom: f64,
}

impl Picture<'_> {
    fn content(&self) -> Html {
        let extract = self.extract;
        html! {
            defs {
                marker id={ "arrow-" (self.sheet.name()) } viewBox="0 0 8 8" refX="7" refY="4"
                    markerWidth="6" markerHeight="6" orient="auto" {
                    path class="arrow-head" d="M0 0L8 4L0 8z" {}
                }
            }
            (self.faults())
            @for (lane, name) in extract.lanes.iter().enumerate() { (self.lane(lane, name)) }
            @for stretch in &extract.node_states { (self.stretch(stretch)) }
            @for arrow in &extract.arrows { (self.arrow(arrow)) }
            @for sign in &extract.markers { (self.sign(sign)) }
            @for bar in &extract.bars { (self.bar(bar)) }
            (self.labels())
            (self.ticks())
        }
    }

    fn y(&self, lane: usize) -> f64 {
        self.top + (lane as f64 + 0.5) * ROW
    }

    fn lane(&self, lane: usize, name: &str) -> Html {
        let y = self.y(lane);
        html! {
            line class="lane" x1=(Px(LEFT)) x2=(Px(self.sheet.width())) y1=(Px(y)) y2=(Px(y)) {}
            text class="row-name" x="4" y=(Px(y + 4.0)) { (phrase::printable(name)) }
        }
    }

    fn faults(&self) -> Html {
        html! {
            @for (row, band) in self.extract.faults.iter().enumerate() {
                @let from = self.axis.x(band.from);
                @let to = self.axis.x(band.to);
                @let y = row as f64 * STRIP + 2.0;
                rect class="shade" x=(Px(from)) y=(Px(y)) width=(Px((to - from).max(2.0)))
                    height=(Px(self.bottom - y)) { title { (band.title) } }
                @let x = self.sheet.extent(from + 4.0, &band.label).from;
                text class="tick" x=(Px(x)) y=(Px(y + 12.0)) { (band.label) }
            }
        }
    }

    /// A stretch of a lane in which its node leads, stands still, or is down.
    fn stretch(&self, stretch: &Bar) -> Html {
        let from = self.axis.x(stretch.from);
        let to = self.axis.x(stretch.to);
        let y = self.y(stretch.lane);
        html! {
            rect class={ "body " (stretch.class) } x=(Px(from)) y=(Px(y - BODY)) rx="2"
                width=(Px((to - from).max(1.0))) height=(Px(2.0 * BODY)) {
                title { (phrase::printable(&stretch.title)) }
            }
        }
    }

    fn arrow(&self, arrow: &Arrow) -> Html {
        let from = self.axis.x(arrow.sent);
        let to = self.axis.x(arrow.at);
        let low = self.y(arrow.from);
        let high = self.y(arrow.to);
        // The arrow of a lost message ends partway.
        let share = if arrow.arrived { 1.0 } else { 0.6 };
        let x = from + (to - from) * share;
        let y = low + (high - low) * share;
        let class = if arrow.arrived {
            "message"
        } else {
            "message lost"
        };
        html! {
            g class=(class) {
                title { (phrase::printable(&arrow.title)) }
                @if arrow.arrived {
                    line x1=(Px(from)) y1=(Px(low)) x2=(Px(x)) y2=(Px(y))
                        marker-end={ "url(#arrow-" (self.sheet.name()) ")" } {}
                } @else {
                    line x1=(Px(from)) y1=(Px(low)) x2=(Px(x)) y2=(Px(y)) {}
                    (cross(x, y))
                }
            }
        }
    }

    fn sign(&self, sign: &Sign) -> Html {
        let x = self.axis.x(sign.at);
        let y = self.y(sign.lane);
        html! {
            g class={ "sign " (sign.class) } {
                title { (phrase::printable(&sign.title)) }
                @if sign.class == "crash" { (cross(x, y)) } @else {
                    circle cx=(Px(x)) cy=(Px(y)) r="3.5" {}
                }
            }
        }
    }

    fn bar(&self, bar: &Bar) -> Html {
        let from = self.axis.x(bar.from);
        let to = self.axis.x(bar.to);
        let y = self.y(bar.lane);
        html! {
            g class=(bar.class) {
                title { (phrase::printable(&bar.title)) }
                rect class={ "bar " (bar.class) } x=(Px(from)) y=(Px(y - BAR)) rx="3"
                    width=(Px(to - from)) height=(Px(2.0 * BAR)) {}
            }
        }
    }

    /// The labels, drawn on top. Of overlapping labels the later one is kept, which is nearer to
    /// the contradiction. Every element also has a tooltip.
    fn labels(&self) -> Html {
        let mut above = Taken::default();
        let mut below = Taken::default();
        let beside = |taken: &mut Taken, lane: usize, at: u64, lower: f64, label: &str| {
            let label = phrase::printable(label);
            let x = taken.take(lane, self.sheet.extent(self.axis.x(at) + 3.0, &label));
            html! { @if let Some(x) = x {
                text class="above" x=(Px(x)) y=(Px(self.y(lane) + lower)) { (label) }
            } }
        };
        html! {
            @for bar in self.extract.bars.iter().rev() {
                @let x = self.axis.x(bar.from) + 5.0;
                @let label = phrase::printable(&bar.label);
                @if x + width(&label, 12.0) < self.axis.x(bar.to) {
                    text x=(Px(x)) y=(Px(self.y(bar.lane) + 4.2)) { (label) }
                } @else { (beside(&mut above, bar.lane, bar.from, -BAR - 4.0, &bar.label)) }
            }
            @for stretch in self.extract.node_states.iter().rev() {
                (beside(&mut above, stretch.lane, stretch.from, -BODY - 3.0, &stretch.label))
            }
            @for sign in self.extract.markers.iter().rev() {
                (beside(&mut below, sign.lane, sign.at, BODY + 10.0, &sign.label))
            }
        }
    }

    /// Times at the bottom, as many as fit.
    fn ticks(&self) -> Html {
        let instants = phrase::Instants::telling_apart([]);
        let room = width("000.000", 11.0) + 14.0;
        let mut last = f64::NEG_INFINITY;
        let labels = self.axis.instants().filter(|(_, x)| {
            let fits = x - last >= room;
            last = if fits { *x } else { last };
            fits
        });
        let labels: Vec<(u64, f64)> = labels.collect();
        html! {
            text class="tick" x="4" y=(Px(self.bottom + 18.0)) { "seconds" }
            @for (nanos, x) in labels {
                line class="instant" x1=(Px(x)) x2=(Px(x)) y1=(Px(self.bottom - 4.0))
                    y2=(Px(self.bottom + 4.0)) {}
                text class="tick" x=(Px(x)) y=(Px(self.bottom + 18.0)) text-anchor="middle" {
                    (instants.say(nanos))
                }
            }
        }
    }
}

fn cross(x: f64, y: f64) -> Html {
    let left = Px(x - CROSS);
    let right = Px(x + CROSS);
    let top = Px(y - CROSS);
    let bottom = Px(y + CROSS);
    let strokes = format!("M{left} {top}L{right} {bottom}M{left} {bottom}L{right} {top}");
    html! { path class="cross" d=(strokes) {} }
}
