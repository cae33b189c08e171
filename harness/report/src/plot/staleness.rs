//! How far behind stale answers were: a bar for each range of lags, which grow by 1, 2, 5, 10.

use maud::{Html, html};
use testimony_checker::examination::{Bucket, Unit};

use crate::plot::canvas::axis::Linear;
use crate::plot::canvas::frame::{LEFT, duration_tick, tick};
use crate::plot::canvas::label::{self, Px};
use crate::plot::canvas::sheet::Sheet;
use crate::words::phrase;

const TOP: f64 = 10.0;
const BOTTOM: f64 = 150.0;
/// The height of the drawing, with the labels below the plot.
const HEIGHT: f64 = BOTTOM + 26.0;
/// The factor by which the y axis exceeds the highest value.
const HEADROOM: f64 = 1.05;
/// The greatest width of a bar.
const BAR_MAX: f64 = 160.0;

/// Draws an SVG histogram of how far behind the stale answers were; `None` if there were none.
pub(crate) fn staleness(sheet: Sheet, buckets: &[Bucket], unit: Unit) -> Option<Html> {
    let highest_count = buckets.iter().map(|bucket| bucket.reads).max()?;
    let y_scale = Linear::new(0.0, highest_count as f64 * HEADROOM, BOTTOM, TOP);
    let bar_width = ((sheet.right() - LEFT) / buckets.len() as f64).min(BAR_MAX);
    let right = LEFT + bar_width * buckets.len() as f64;
    let label_interval = bars_per_label(bar_width);

    let content = html! {
        (draw_y_axis(&y_scale, right))
        @for (index, bucket) in buckets.iter().enumerate() {
            @let x = LEFT + bar_width * index as f64;
            @let top = y_scale.place(bucket.reads as f64);
            (draw_bar(x, top, bar_width, &in_words(bucket, unit)))

            // Count from the right edge, because that always has a label.
            @if (buckets.len() - index).is_multiple_of(label_interval) {
                (draw_x_label(x, bucket.from, unit))
            }
        }
        @if let Some(last) = buckets.last() { (draw_x_label(right, last.below, unit)) }
    };

    let label = "Stale answers by how far behind they were";
    Some(sheet.drawing(label, HEIGHT, &content))
}

/// How many bars apart the labels of the x axis are.
fn bars_per_label(bar_width: f64) -> usize {
    // Buckets grow by 1, 2, 5. If their labels do not all fit, label one for each power of ten.
    if bar_width < label::width("500 ms ", 11.0) {
        3
    } else {
        1
    }
}

/// Draws labelled horizontal grid lines, but only at whole numbers, since they count answers.
fn draw_y_axis(scale: &Linear, right: f64) -> Html {
    let counts = scale.ticks(4);
    html! {
        @for &count in counts.iter().filter(|count| count.fract() == 0.0) {
            @let y = scale.place(count);
            line class="grid" x1=(Px(LEFT)) x2=(Px(right)) y1=(Px(y)) y2=(Px(y)) {}
            text class="tick" x=(Px(LEFT - 6.0)) y=(Px(y + 4.0)) text-anchor="end" { (tick(count)) }
        }
    }
}

/// Draws one bar of the histogram, with a pixel of space on each side.
fn draw_bar(x: f64, top: f64, width: f64, tooltip: &str) -> Html {
    html! {
        rect class="stale" x=(Px(x + 1.0)) y=(Px(top)) width=(Px(width - 2.0))
            height=(Px(BOTTOM - top)) {
            title { (tooltip) }
        }
    }
}

/// Writes a lag below the x axis.
fn draw_x_label(x: f64, lag: u64, unit: Unit) -> Html {
    html! {
        text class="tick" x=(Px(x)) y=(Px(BOTTOM + 16.0)) text-anchor="middle" {
            (bound(lag, unit))
        }
    }
}

fn bound(lag: u64, unit: Unit) -> String {
    match unit {
        Unit::Nanoseconds => duration_tick(lag as f64 / 1e9),
        Unit::Events => phrase::count(lag),
    }
}

fn in_words(bucket: &Bucket, unit: Unit) -> String {
    let from = bound(bucket.from, unit);
    let below = bound(bucket.below, unit);
    let answers = phrase::counted(bucket.reads, "stale answer");
    format!("{answers}, {from} to {below} behind")
}
