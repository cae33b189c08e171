//! The frame that all drawings over a run's time share: one time axis, so that they line up, and
//! the faults shaded behind.

use maud::{Html, html};

use crate::plot::canvas::axis::Linear;
use crate::plot::canvas::label::Px;
use crate::plot::canvas::sheet::Sheet;
use crate::scene::fault_span::FaultSpan;
use crate::words::phrase;

/// Where the plot begins: room for the labels of the other axis.
pub(crate) const LEFT: f64 = 76.0;

/// The time axis of a run, with its faults.
#[derive(Clone, Debug)]
pub(crate) struct Frame {
    pub(crate) sheet: Sheet,
    /// Nanoseconds to pixels.
    pub(crate) time: Linear,
    /// When the run ended, in nanoseconds.
    pub(crate) end: u64,
    /// The faults.
    pub(crate) bands: Vec<FaultSpan>,
}

impl Frame {
    /// A frame from 0 to `end` nanoseconds.
    pub(crate) fn new(sheet: Sheet, end: u64, bands: Vec<FaultSpan>) -> Self {
        let end = bands.iter().map(|band| band.to).fold(end, u64::max).max(1);
        Frame {
            sheet,
            time: Linear::new(0.0, end as f64, LEFT, sheet.right()),
            end,
            bands,
        }
    }

    /// The pixel of a point in time.
    pub(crate) fn x(&self, nanos: u64) -> f64 {
        self.time.place(nanos as f64)
    }

    /// The faults as shades from `top` to `bottom`.
    pub(crate) fn shades(&self, top: f64, bottom: f64) -> Html {
        html! {
            @for band in &self.bands {
                rect class="shade" x=(Px(self.x(band.from))) y=(Px(top)) height=(Px(bottom - top))
                    width=(Px((self.x(band.to) - self.x(band.from)).max(1.5))) {
                    title { (band.title) }
                }
            }
        }
    }

    /// Seconds along the bottom, with a thin line up to `top` for each.
    pub(crate) fn seconds(&self, top: f64, bottom: f64) -> Html {
        let ticks = Linear::new(0.0, self.end as f64 / 1e9, LEFT, self.sheet.right())
            .ticks(self.sheet.share(12));
        html! {
            @for seconds in ticks {
                @let x = Px(self.time.place(seconds * 1e9));
                line class="grid" x1=(x) x2=(x) y1=(Px(top)) y2=(Px(bottom)) {}
                text class="tick" x=(x) y=(Px(bottom + 16.0)) text-anchor="middle" {
                    (tick(seconds)) " s"
                }
            }
        }
    }
}

/// A round number without needless decimals.
pub(crate) fn tick(value: f64) -> String {
    let text = format!("{:.6}", value + 0.0);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// A length of time in seconds as an axis says it: `1 ms`.
pub(crate) fn duration_tick(seconds: f64) -> String {
    let (value, unit) = match seconds {
        s if s < 0.999_9e-6 => (s * 1e9, "ns"),
        s if s < 0.999_9e-3 => (s * 1e6, "µs"),
        s if s < 0.999_9 => (s * 1e3, "ms"),
        s => (s, "s"),
    };
    format!("{} {unit}", phrase::shorten(&tick(value), 6))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_carry_no_needless_zeros() {
        assert_eq!([0.0, 10.0, 0.5, 2.5].map(tick), ["0", "10", "0.5", "2.5"]);
        let said = [1e-6, 1e-4, 1e-3, 0.1, 1.0, 10.0].map(duration_tick);
        assert_eq!(said, ["1 µs", "100 µs", "1 ms", "100 ms", "1 s", "10 s"]);
    }

    #[test]
    fn a_run_without_a_length_has_a_frame() {
        let frame = Frame::new(Sheet::Wide, 0, Vec::new());
        assert!((LEFT..=frame.sheet.right()).contains(&frame.x(0)));
        assert!(frame.seconds(0.0, 10.0).into_string().contains("0 s"));
    }
}
