//! How bad an illegal history is and what still holds, on a page.

use maud::{Html, html};
use testimony_checker::Standing;
use testimony_checker::examination::Examination;

use crate::findings::consistency::{
    PromiseRow, delta, delta_tells_more, not_examined, promises, staleness,
};
use crate::findings::property::in_a_word;
use crate::formats::html::page::{prose, section};
use crate::plot::canvas::sheet::Sheet;
use crate::plot::staleness::staleness as drawn;
use crate::words::phrase;

const TITLE: &str = "How bad it is, and what still holds";

/// The section on staleness and weaker promises; empty if no examination was requested.
pub(crate) fn consistency(examination: Option<&Result<Examination, String>>) -> Html {
    match examination {
        None => html! {},
        Some(Err(why)) => section(TITLE, &html! { p { (prose(&not_examined(why))) } }),
        Some(Ok(examination)) => examined(examination),
    }
}

fn examined(examination: &Examination) -> Html {
    section(
        TITLE,
        &html! {
            p { @for sentence in staleness(examination) { (sentence) " " } @if delta_tells_more(examination) { (delta(examination)) } }
            @let draw = |sheet| drawn(sheet, &examination.staleness.histogram, examination.unit);
            @if let Some(drawing) = Sheet::both(draw) {
                figure {
                    (drawing)
                    figcaption {
                        "Stale answers by how long their value had been replaced when they were \
                         asked for. Each age is a lower bound."
                    }
                }
            }
            (table(examination))
            p.note { (asked(examination)) }
        },
    )
}

fn table(examination: &Examination) -> Html {
    let rows = promises(&examination.guarantees);
    html! {
        div.scroll tabindex="0" role="group" aria-label="What still holds" {
            table {
                thead { tr { th { "Promise" } th { "Kept?" } th { "Because" } } }
                tbody {
                    @for PromiseRow { name, standing, because } in rows {
                        tr {
                            th scope="row" { (name) }
                            @if standing == Standing::Violated {
                                td { span.bad { (in_a_word(standing)) } }
                            } @else { td { (in_a_word(standing)) } }
                            td.words { (prose(&because)) }
                        }
                    }
                }
            }
        }
    }
}

/// Says how many answers could be checked, and why the others could not.
fn asked(examination: &Examination) -> String {
    let answers = &examination.answers;
    format!(
        "Of {} about a value, {} could be checked, because the update that wrote the value is \
         known. {} returned a value that several updates wrote; {} showed only that a value \
         exists or differs.",
        phrase::counted(answers.all, "answer"),
        phrase::count(answers.asked),
        phrase::count(answers.ambiguous),
        phrase::count(answers.partial),
    )
}
