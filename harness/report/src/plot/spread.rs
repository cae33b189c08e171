//! How long the elements of a set took to be everywhere, over time: a point for each element.

use maud::{Html, html};
use testimony_checker::promises::one_pass::Spread;

use crate::plot::canvas::axis::Linear;
use crate::plot::canvas::frame::{Frame, LEFT, duration_tick};
use crate::plot::canvas::label::Px;

const TOP: f64 = 10.0;
const BOTTOM: f64 = 170.0;

/// Draws how long each element took to spread; `None` if no read missed an element.
pub(crate) fn spread(frame: &Frame, spread: &Spread) -> Option<Html> {
    let longest = spread.points.iter().map(|&(_, latency)| latency).max()?;
    if longest == 0 {
        return None;
    }
    let scale = Linear::new(0.0, longest as f64 / 1e9 * 1.05, BOTTOM, TOP);
    let point = |&(known, latency): &(u64, u64)| {
        let y = scale.place(latency as f64 / 1e9);
        format!("M{} {}h0", Px(frame.x(known)), Px(y))
    };
    let content = html! {
        (frame.seconds(TOP, BOTTOM))
        (frame.shades(TOP, BOTTOM))
        @for tick in scale.ticks(4) {
            @let y = scale.place(tick);
            line class="grid" x1=(Px(LEFT)) x2=(Px(frame.sheet.right())) y1=(Px(y)) y2=(Px(y)) {}
            text class="tick" x=(Px(LEFT - 6.0)) y=(Px(y + 4.0)) text-anchor="end" {
                @if tick > 0.0 { (duration_tick(tick)) } @else { "0" }
            }
        }
        path class="point completed s1" d=(String::from_iter(spread.points.iter().map(point))) {}
    };
    let label = "How long the elements that stayed took to be everywhere, over time";
    Some(frame.sheet.drawing(label, BOTTOM + 26.0, &content))
}
