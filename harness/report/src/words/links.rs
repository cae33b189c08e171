//! Faults on links as a person would say them: by their sides, and not link by link.

use std::collections::BTreeSet;

use super::phrase;

/// The most characters that the nodes take in the label of a fault.
const PLACE_MAX: usize = 36;

/// Links that lead from each of some nodes to each of some others.
struct Sides<'a> {
    these: BTreeSet<&'a str>,
    others: BTreeSet<&'a str>,
    both_ways: bool,
}

/// An action on a cluster of `nodes` nodes, for tables and pictures: `cut n1>n2 n2>n1 n2>n3 n3>n2`
/// is `n2 cut off`. Any other text, and links of no simple shape, stay as they are.
pub(crate) fn action(action: &str, nodes: usize) -> String {
    let Some((verb, links)) = split(action) else {
        return action.to_owned();
    };
    let Some(mut sides) = Sides::of(&links) else {
        return pairs(&links).map_or_else(|| action.to_owned(), |pairs| format!("{verb} {pairs}"));
    };
    if sides.both_ways && sides.these.len() > sides.others.len() {
        std::mem::swap(&mut sides.these, &mut sides.others);
    }
    let is_all = sides.these.len() + sides.others.len() == nodes;
    let these = listed(&sides.these);
    let others = listed(&sides.others);
    match (verb, sides.both_ways) {
        ("cut", true) if is_all && sides.these.len() < sides.others.len() => {
            format!("{these} cut off")
        }
        ("cut", true) => format!("{these} cut off from {others}"),
        (_, true) => format!("{verb} the links between {these} and {others}"),
        (_, false) => format!("{verb} the links from {these} to {others}"),
    }
}

/// The name of a fault with its targets, which are nodes or links such as `n1>n2`, in a cluster of
/// `nodes` nodes: `kill-one n2`, `isolate-leader n1`, `one-way n1 → n2, n3`.
pub(crate) fn label(name: &str, targets: &[String], nodes: usize) -> String {
    let links = Links::from_iter(targets.iter().filter_map(|link| link.split_once('>')));
    let place = match Sides::of(&links) {
        Some(sides) => sides.in_short(nodes),
        None => listed(
            &targets
                .iter()
                .flat_map(|target| target.split('>'))
                .collect(),
        ),
    };
    let place = phrase::shorten(&phrase::printable(&place), PLACE_MAX);
    format!("{name} {place}").trim_end().to_owned()
}

/// A cut as a step of a simulation's story: `cut n1 from n2, n3`.
pub(crate) fn command(action: &str) -> String {
    let cut = split(action).filter(|(verb, _)| *verb == "cut");
    let Some(sides) = cut.and_then(|(_, links)| Sides::of(&links)) else {
        return action.to_owned();
    };
    let these = listed(&sides.these);
    let others = listed(&sides.others);
    if sides.both_ways {
        format!("cut {these} from {others}")
    } else {
        format!("cut the link from {these} to {others}")
    }
}

type Links<'a> = BTreeSet<(&'a str, &'a str)>;

/// Splits an action's text into its verb and the links at its end.
fn split(action: &str) -> Option<(&str, Links<'_>)> {
    let (verb, links) = action.split_at(action[..action.find('>')?].rfind(' ')?);
    let links = links.split_whitespace().map(|word| word.split_once('>'));
    Some((verb, links.collect::<Option<_>>()?))
}

impl<'a> Sides<'a> {
    /// Both sides, or the smaller one if the other is the rest of the cluster.
    fn in_short(&self, nodes: usize) -> String {
        let these = listed(&self.these);
        let others = listed(&self.others);
        if !self.both_ways {
            format!("{these} → {others}")
        } else if self.these.len() + self.others.len() != nodes {
            format!("{these} ↔ {others}")
        } else if self.these.len() <= self.others.len() {
            these
        } else {
            others
        }
    }

    /// The two sides, if the links are exactly those between them, in one direction or both.
    fn of(links: &Links<'a>) -> Option<Self> {
        // Any one link determines both sides: all that its source reaches, and all that reach its
        // destination.
        let (source, destination) = *links.first()?;
        let mut these = BTreeSet::new();
        let mut others = BTreeSet::new();
        for &(from, to) in links {
            if from == source {
                others.insert(to);
            }
            if to == destination {
                these.insert(from);
            }
        }
        let there = these
            .iter()
            .flat_map(|from| others.iter().map(move |to| (*from, *to)));
        let there = Links::from_iter(there);
        let back = there.iter().map(|&(from, to)| (to, from)).collect();
        let both_ways = &there | &back == *links;
        (both_ways || there == *links).then_some(Sides {
            these,
            others,
            both_ways,
        })
    }
}

/// Lists each pair of nodes once, as in `the links a–b, c–d`; `None` unless all links go both ways.
fn pairs(links: &Links<'_>) -> Option<String> {
    let is_mutual = links.iter().all(|&(from, to)| links.contains(&(to, from)));
    let once = links.iter().filter(|(from, to)| from < to);
    let pairs = Vec::from_iter(once.map(|(from, to)| format!("{from}–{to}")));
    is_mutual.then(|| format!("the links {}", pairs.join(", ")))
}

fn listed(names: &BTreeSet<&str>) -> String {
    Vec::from_iter(names.iter().copied()).join(", ")
}

#[cfg(test)]
mod tests {
    use super::{action, command, label};

    #[test]
    fn a_label_names_the_nodes_of_its_fault() {
        let cases = [
            ("n2", "f n2"),
            ("n1>n3 n2>n3 n3>n1 n3>n2", "f n3"),
            ("n1>n2 n2>n1", "f n1 ↔ n2"),
            ("n1>n2 n1>n3", "f n1 → n2, n3"),
            ("n1>n2 n2>n3", "f n1, n2, n3"),
            ("", "f"),
        ];
        for (targets, expected) in cases {
            let targets = Vec::from_iter(targets.split_whitespace().map(str::to_owned));
            assert_eq!(label("f", &targets, 3), expected);
        }
    }

    #[test]
    fn cuts_are_said_by_their_sides() {
        let cases = [
            ("cut n1>n2 n1>n3 n2>n1 n3>n1", "cut n1 from n2, n3"),
            ("cut n1>n3 n2>n3 n3>n1 n3>n2", "cut n1, n2 from n3"),
            ("cut n1>n2 n1>n3", "cut the link from n1 to n2, n3"),
            ("cut n1>n2 n2>n3", "cut n1>n2 n2>n3"),
            ("kill n1", "kill n1"),
        ];
        for (action, expected) in cases {
            assert_eq!(command(action), expected);
        }
    }

    #[test]
    fn only_a_minority_that_reaches_no_other_node_is_cut_off() {
        let third = "cut n1>n3 n2>n3 n3>n1 n3>n2";
        assert_eq!(action(third, 3), "n3 cut off");
        assert_eq!(action(third, 4), "n3 cut off from n1, n2");
        assert_eq!(action("cut n3>n1", 3), "cut the links from n3 to n1");
        assert_eq!(
            action("reset a>b b>a", 3),
            "reset the links between a and b"
        );
        assert_eq!(action("cut a>b b>a c>d d>c", 4), "cut the links a–b, c–d");
    }
}
