//! How many operations ended per second, over time.

use std::fmt::Write as _;

use maud::{Html, html};

use crate::findings::figures::samples::{Ending, Sample};
use crate::plot::canvas::axis::{Linear, bin};
use crate::plot::canvas::frame::{Frame, LEFT, tick};
use crate::plot::canvas::label::Px;

const TOP: f64 = 10.0;
const BOTTOM: f64 = 150.0;
/// The height of the drawing, with the labels below the plot.
const HEIGHT: f64 = BOTTOM + 26.0;
/// The factor by which the y axis exceeds the highest value.
const HEADROOM: f64 = 1.05;
/// The most bins into which the run's time is divided.
const BINS_MAX: u64 = 160;
/// The shortest bin, in nanoseconds.
const BIN_MIN: u64 = 100_000_000;

/// Draws an SVG chart of operations per second, with a line for each outcome that occurs
/// (completed, failed or unknown). Returns `None` if there are no operations.
pub(crate) fn throughput(frame: &Frame, samples: &[Sample]) -> Option<Html> {
    if samples.is_empty() {
        return None;
    }

    // The lines share one scale, so it must fit the highest of them.
    let lines = Ending::ALL.map(|outcome| rates(frame.end, samples, outcome));
    let highest_rate = lines.iter().flatten().copied().fold(0.0, f64::max);
    let y_scale = Linear::new(0.0, highest_rate * HEADROOM, BOTTOM, TOP);

    let content = html! {
        (frame.seconds(TOP, BOTTOM))
        (frame.shades(TOP, BOTTOM))
        (draw_y_axis(&y_scale, frame.sheet.right()))
        @for (outcome, line) in Ending::ALL.into_iter().zip(&lines) {
            @if line.iter().any(|&rate| rate > 0.0) {
                path class={ "rate " (outcome.name()) } d=(steps(frame, line, &y_scale)) {}
            }
        }
    };
    let label = "Operations per second over time";
    Some(frame.sheet.drawing(label, HEIGHT, &content))
}

/// Draws horizontal grid lines, each labelled with its rate.
fn draw_y_axis(scale: &Linear, right: f64) -> Html {
    html! {
        @for rate in scale.ticks(4) {
            @let y = scale.place(rate);
            line class="grid" x1=(Px(LEFT)) x2=(Px(right)) y1=(Px(y)) y2=(Px(y)) {}
            text class="tick" x=(Px(LEFT - 6.0)) y=(Px(y + 4.0)) text-anchor="end" {
                (tick(rate)) "/s"
            }
        }
    }
}

/// Operations per second with this `ending`, in bins of equal length.
fn rates(end: u64, samples: &[Sample], ending: Ending) -> Vec<f64> {
    let bins = usize::try_from((end / BIN_MIN).clamp(1, BINS_MAX)).unwrap_or(1);
    let mut counts = vec![0u32; bins];
    for sample in samples.iter().filter(|sample| sample.ending == ending) {
        counts[bin(sample.returned as f64 / end as f64, bins)] += 1;
    }
    let seconds = end as f64 / 1e9 / bins as f64;
    counts
        .into_iter()
        .map(|count| f64::from(count) / seconds)
        .collect()
}

/// A line of steps through the bins.
fn steps(frame: &Frame, rates: &[f64], scale: &Linear) -> String {
    let width = (frame.sheet.right() - LEFT) / rates.len() as f64;
    let mut path = format!("M{} {}", Px(LEFT), Px(scale.place(0.0)));
    for (number, &rate) in rates.iter().enumerate() {
        let _ = write!(
            path,
            "V{}H{}",
            Px(scale.place(rate)),
            Px(LEFT + width * (number + 1) as f64)
        );
    }
    let _ = write!(path, "V{}", Px(scale.place(0.0)));
    path
}
