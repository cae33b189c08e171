//! Chooses and words the messages of a story that crossed a restart or a term.

use std::collections::BTreeSet;

use testimony_engine::{Happening, Moment};

use crate::words::phrase::Instants;

/// The most messages to tell that were in flight during a restart. They say more than those in
/// flight during a change of term, which every election has.
const ACROSS_RESTARTS_MAX: usize = 6;
const ACROSS_TERMS_MAX: usize = 3;

/// The last late messages before the `end`, with one of each kind for each receiver.
pub(super) fn relevant(story: &[Moment], end: u64) -> Vec<Moment> {
    let mut told = BTreeSet::new();
    let mut across_restarts = Vec::new();
    let mut across_terms = Vec::new();
    for moment in story.iter().rev().filter(|moment| moment.time.0 <= end) {
        if let Happening::Late { to, term, kind, .. } = &moment.what
            && told.insert((to, kind, term.is_some()))
        {
            match term {
                None => across_restarts.push(moment.clone()),
                Some(_) => across_terms.push(moment.clone()),
            }
        }
    }
    across_restarts.truncate(ACROSS_RESTARTS_MAX);
    across_terms.truncate(ACROSS_TERMS_MAX);
    [across_restarts, across_terms].concat()
}

pub(super) fn in_words(moment: &Moment) -> Option<String> {
    let Happening::Late {
        from,
        to,
        sent,
        node,
        term,
        contents,
        ..
    } = &moment.what
    else {
        return None;
    };
    let change = term.map_or("restarted".to_owned(), |term| {
        format!("entered term {term}")
    });
    let sent = Instants::telling_apart([]).say(sent.0);
    Some(format!(
        "{to} gets what {from} sent at {sent} s, before {node} {change}: {contents}"
    ))
}

#[cfg(test)]
mod tests {
    use testimony_engine::Nanos;

    use super::*;

    #[test]
    fn later_messages_across_a_term_do_not_hide_one_across_a_restart() {
        let late = |number: u64| Moment {
            time: Nanos::from_secs(2 + number),
            what: Happening::Late {
                from: "n1".to_owned(),
                to: "n2".to_owned(),
                sent: Nanos::from_secs(1),
                node: "n1".to_owned(),
                term: (number > 0).then_some(number),
                kind: number.to_string(),
                contents: "Probe(5)".to_owned(),
            },
        };
        let told = relevant(&Vec::from_iter((0..20).map(late)), u64::MAX);
        assert_eq!(told, [0, 19, 18, 17].map(late));
        let words = "n2 gets what n1 sent at 1.000 s, before n1 restarted: Probe(5)";
        assert_eq!(in_words(&told[0]).unwrap(), words);
    }
}
