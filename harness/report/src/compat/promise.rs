//! The released way to show other promises: they travel in the header of the recording.

use std::borrow::Cow;

use testimony_checker::Standing;
use testimony_checker::examination::Examination;
use testimony_core::{Header, Promise, Value};

use crate::findings::report::Detail;

const STANDINGS: &str = "promises";

/// Makes a `CheckReport` or `RunReport` on this header show [`Detail::other_promises`].
pub fn show_beside(header: &mut Header, others: &[(Promise, Standing)]) {
    let words = |(promise, standing): &(Promise, Standing)| {
        [
            Value::str(&promise.to_string()),
            Value::str(standing.name()),
        ]
    };
    header.set(
        STANDINGS,
        Value::List(others.iter().flat_map(words).collect()),
    );
}

/// The promise that a header's history is judged by, unless that is linearizability.
pub fn of(header: &Header) -> Option<Promise> {
    header.promise().ok().flatten()
}

/// Builds the `Detail` of a `CheckReport` or `RunReport`, with the promises stored in its header.
pub(super) fn detail<'a>(
    header: &Header,
    examination: Option<Result<&Examination, &str>>,
) -> Cow<'a, Detail> {
    let words = match of(header).and(header.get(STANDINGS)) {
        Some(Value::List(words)) => &words[..],
        _ => &[],
    };
    let standings = [Standing::Holds, Standing::VIOLATED, Standing::Undecided];
    let other = |pair: &[Value]| match pair {
        [Value::Str(promise), Value::Str(word)] => promise.parse().ok().zip(
            standings
                .into_iter()
                .find(|standing| standing.name() == &**word),
        ),
        _ => None,
    };
    Cow::Owned(Detail {
        examination: examination.map(|result| result.cloned().map_err(str::to_owned)),
        other_promises: words.chunks(2).filter_map(other).collect(),
        ..Detail::default()
    })
}
