//! How far behind stale answers were: a bar for each range of lags, which grow by 1, 2, 5, 10.

use maud::{Markup, html};
use testimony_checker::examination::{Bucket, Unit};

use crate::plot::canvas::axis::Linear;
use crate::plot::canvas::frame::{LEFT, duration_tick, tick};
use crate::plot::canvas::label::{self, Px};
use crate::plot::canvas::sheet::Sheet;
use crate::words::phrase;

const TOP: f64 = 10.0;
const BOTTOM: f64 = 150.0;
/// The greatest width of a bar.
const BAR_MAX: f64 = 160.0;

/// Draws the histogram of lags; `None` if no answer was stale.
pub(crate) fn staleness(sheet: Sheet, buckets: &[Bucket], unit: Unit) -> Option<Markup> {
    let highest = buckets.iter().map(|bucket| bucket.reads).max()?;
    let scale = Linear::new(0.0, highest as f64 * 1.05, BOTTOM, TOP);
    let width = ((sheet.right() - LEFT) / buckets.len() as f64).min(BAR_MAX);
    let right = LEFT + width * buckets.len() as f64;

    // Buckets grow by 1, 2, 5. If their labels do not all fit, label one for each power of ten.
    let label_every = if width < label::width("500 ms ", 11.0) {
        3
    } else {
        1
    };

    // Answers are counted in whole numbers, so a tick between two of them gets no line.
    let counts = scale.ticks(4);
    let content = html! {
        @for &count in counts.iter().filter(|count| count.fract() == 0.0) {
            @let y = scale.place(count);
            line class="grid" x1=(Px(LEFT)) x2=(Px(right)) y1=(Px(y)) y2=(Px(y)) {}
            text class="tick" x=(Px(LEFT - 6.0)) y=(Px(y + 4.0)) text-anchor="end" { (tick(count)) }
        }

        @for (number, bucket) in buckets.iter().enumerate() {
            @let x = LEFT + width * number as f64;
            @let y = scale.place(bucket.reads as f64);
            rect class="stale" x=(Px(x + 1.0)) y=(Px(y)) width=(Px(width - 2.0))
                height=(Px(BOTTOM - y)) {
                title { (in_words(bucket, unit)) }
            }
            @if (buckets.len() - number).is_multiple_of(label_every) {
                text class="tick" x=(Px(x)) y=(Px(BOTTOM + 16.0)) text-anchor="middle" {
                    (bound(bucket.from, unit))
                }
            }
        }
        @if let Some(last) = buckets.last() {
            text class="tick" x=(Px(right)) y=(Px(BOTTOM + 16.0)) text-anchor="middle" {
                (bound(last.below, unit))
            }
        }
    };

    let label = "Stale answers by how far behind they were";
    Some(sheet.drawing(label, BOTTOM + 26.0, &content))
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
