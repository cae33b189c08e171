//! The layouts of a drawing. A page has no script, and one drawing scaled to half its width cannot
//! be read: so each is made for a wide window and for a narrow one, and the style sheet shows one
//! of them, scaled to its box.

use maud::{Html, html};

use crate::plot::canvas::label::{Extent, Px, width};

/// The kind of window that a drawing is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sheet {
    Wide,
    Narrow,
}

impl Sheet {
    /// Draws a plot twice, for a wide and for a narrow window; `None` if there is nothing to draw.
    pub(crate) fn both(draw: impl Fn(Sheet) -> Option<Html>) -> Option<Html> {
        Some(html! { (draw(Sheet::Wide)?) (draw(Sheet::Narrow)?) })
    }

    /// The width of the drawing in pixels.
    pub(crate) fn width(self) -> f64 {
        match self {
            Sheet::Wide => 1120.0,
            Sheet::Narrow => 652.0,
        }
    }

    /// Where a plot ends: half of the last tick's label stands behind it.
    pub(crate) fn right(self) -> f64 {
        self.width() - 24.0
    }

    /// Scales a number of ticks or columns that suits the wide sheet to this sheet.
    pub(crate) fn share(self, wide: u32) -> u32 {
        match self {
            Sheet::Wide => wide,
            Sheet::Narrow => wide / 2,
        }
    }

    /// The layout's CSS class. It is also part of every SVG `id`, because a gradient or a marker
    /// that is defined in the hidden drawing paints nothing.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Sheet::Wide => "wide",
            Sheet::Narrow => "narrow",
        }
    }

    /// The horizontal extent of a small label that starts at `x`, moved left if it would not fit.
    pub(crate) fn extent(self, x: f64, label: &str) -> Extent {
        let width = width(label, 11.0);
        let from = x.min(self.width() - width - 2.0).max(0.0);
        Extent {
            from,
            to: from + width,
        }
    }

    /// The finished drawing.
    pub(crate) fn drawing(self, label: &str, height: f64, content: &Html) -> Html {
        html! {
            div class={ "drawing " (self.name()) } {
                svg xmlns="http://www.w3.org/2000/svg" role="img" aria-label=(label)
                    viewBox={ "0 0 " (Px(self.width())) " " (Px(height)) } {
                    (content)
                }
            }
        }
    }
}
