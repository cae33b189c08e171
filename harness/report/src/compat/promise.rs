//! The released way to show other promises: they travel in the header of the recording.

use std::borrow::Cow;

use testimony_checker::Standing;
use testimony_checker::examination::Examination;
use testimony_history::{Header, Promise, Value};

use crate::findings::report::Detail;

const STANDINGS: &str = "promises";

/// Makes a `CheckReport` or `RunReport` on this header show [`Detail::other_promises`].
pub fn show_beside(header: &mut Header, others: &[(Promise, Standing)]) {
    let words = |it: &(Promise, Standing)| [Value::str(&it.0.to_string()), Value::str(it.1.name())];
    header.set(
        STANDINGS,
        Value::List(others.iter().flat_map(words).collect()),
    );
}

/// The promise that a header's history is judged by, unless that is linearizability.
pub fn of(header: &Header) -> Option<Promise> {
    header.promise().ok().flatten()
}

/// The detail of a released report.
pub(super) fn detail<'a>(
    header: &Header,
    examination: Option<Result<&Examination, &str>>,
) -> Cow<'a, Detail> {
    let words = match of(header).and(header.get(STANDINGS)) {
        Some(Value::List(words)) => &words[..],
        _ => &[],
    };
    let standings = [Standing::Holds, Standing::Broken, Standing::Undecided];
    let other = |pair: &[Value]| match pair {
        [Value::Str(promise), Value::Str(word)] => promise
            .parse()
            .ok()
            .zip(standings.into_iter().find(|it| it.name() == &**word)),
        _ => None,
    };
    Cow::Owned(Detail {
        examination: examination.map(|it| it.cloned().map_err(str::to_owned)),
        other_promises: words.chunks(2).filter_map(other).collect(),
        ..Detail::default()
    })
}
