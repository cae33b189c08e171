//! The skeleton of a page: one file that needs nothing from anywhere else.

use maud::{DOCTYPE, Html, html};

use crate::decision::outcome::RunOutcome;
use crate::overview::harm::Harm;

/// The content security policy: a browser may load nothing from outside the page.
const POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:";

/// The banner at the top of a page, which states the outcome.
pub(crate) struct Banner {
    /// The outcome, which also gives the colour.
    pub(crate) outcome: RunOutcome,
    /// The subject of the test.
    pub(crate) what: String,
    /// The outcome in a few words.
    pub(crate) title: String,
    /// One or two sentences that explain the outcome.
    pub(crate) meaning: Vec<String>,
    /// The caveats of a pass.
    pub(crate) warnings: Vec<String>,
}

impl Banner {
    /// Makes the harm, if there is any, the banner's title, and the old title its first sentence.
    pub(crate) fn leading_with(mut self, harm: Option<Harm>) -> Self {
        if let Some(harm) = harm {
            self.meaning.insert(0, format!("{}.", self.title));
            self.title = harm.headline;
        }
        self
    }
}

/// Wraps `content` in a self-contained HTML document, below a banner that states the outcome.
pub(crate) fn page(banner: &Banner, content: &Html) -> String {
    let document = html! {
        (DOCTYPE)
        html lang="en" {
            (render_head(banner))
            body {
                (render_banner(banner))
                main { (content) }
                footer {
                    "Written by Testimony " (env!("CARGO_PKG_VERSION"))
                    ". This file is self-contained and loads nothing from the network."
                }
            }
        }
    };

    // Maud escapes markup, but not the control characters that could disguise text.
    sanitized(&document.into_string())
}

/// Renders the `<head>` element, with the style sheet inlined.
fn render_head(banner: &Banner) -> Html {
    let style = Html::from_already_escaped_const(include_str!("style.css"));
    html! {
        head {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width, initial-scale=1";
            meta http-equiv="Content-Security-Policy" content=(POLICY);
            meta name="color-scheme" content="light dark";
            title { (banner.title) " · " (banner.what) " · Testimony" }
            style { (style) }
        }
    }
}

/// Renders the banner in the colour of its outcome.
fn render_banner(banner: &Banner) -> Html {
    html! {
        div class={ "banner " (banner.outcome.name()) } {
            header {
                p.what { (banner.what) }
                h1 { (banner.title) }
                @for sentence in &banner.meaning { p { (prose(sentence)) } }
                @for warning in &banner.warnings { p.warning { "Warning: " (prose(warning)) } }
            }
        }
    }
}

/// Replaces control characters and bidirectional marks in the whole page, wherever they came from.
/// They could disguise text.
fn sanitized(page: &str) -> String {
    page.split('\n')
        .map(crate::words::phrase::printable)
        .collect::<Vec<_>>()
        .join("\n")
}

/// Sentences in which backticks mark code. A value in double quotes keeps its backticks.
pub(crate) fn prose(text: &str) -> Html {
    let mut parts = Vec::new();
    let mut rest = text;
    while let Some(start) = start_of_code(rest)
        && let Some((code, after)) = rest[start + 1..].split_once('`')
    {
        parts.push(html! { (rest[..start]) code { (code) } });
        rest = after;
    }
    html! { @for part in parts { (part) } (rest) }
}

/// The place of the first backtick that begins a word outside of double quotes.
fn start_of_code(text: &str) -> Option<usize> {
    let mut is_quoted = false;
    let mut letters = text.char_indices();
    while let Some((place, letter)) = letters.next() {
        let begins_word = place == 0 || text[..place].ends_with([' ', '(']);
        match letter {
            '`' if begins_word && !is_quoted => return Some(place),
            '"' => is_quoted = !is_quoted,
            '\\' => {
                letters.next();
            }
            _ => {}
        }
    }
    None
}

/// A section with a heading.
pub(crate) fn section(title: &str, content: &Html) -> Html {
    html! { section { h2 { (title) } (content) } }
}

/// A swatch and what it stands for, for each pair of class and words.
pub(crate) fn legend(entries: &[(&str, &str)]) -> Html {
    html! {
        ul.legend {
            @for (class, words) in entries { li { i class=(class) {} (words) } }
        }
    }
}

/// A number or a word in large letters, with what it counts under it.
pub(crate) fn tiles(tiles: &[(String, String)]) -> Html {
    html! {
        ul.tiles {
            @for (value, words) in tiles { li { b { (value) } span { (words) } } }
        }
    }
}

/// A command to copy.
pub(crate) fn command(command: &str) -> Html {
    html! { pre.command { code { (command) } } }
}

#[cfg(test)]
mod tests {
    use super::prose;

    #[test]
    fn backticks_mark_code_except_in_a_value() {
        let page = |text| prose(text).into_string();
        assert_eq!(
            page("Set `a<b` (`c`)."),
            "Set <code>a&lt;b</code> (<code>c</code>)."
        );
        assert_eq!(page(r#"x="\" `y`""#), r"x=&quot;\&quot; `y`&quot;");
        assert_eq!(page("Assertion `x' failed."), "Assertion `x' failed.");
    }
}
