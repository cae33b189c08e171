//! Finds the dependency cycle in a shrunk history, and names its anomaly.

use std::collections::VecDeque;

use rustc_hash::FxHashSet;
use testimony_core::compact::transactions::Step;
use testimony_core::{Level, Rule, Verb};

use super::facts::{Fact, Facts};
use super::words::{ViolationText, transaction_name};
use crate::spec::explanation::Why;
use crate::transactions::assessment::Dependency;
use crate::transactions::decide::versions::Versions;

/// The most pairs of unordered writes that an explanation argues about.
const PAIRS_MAX: usize = 60;

/// Explains a violation by a cycle of dependencies that `level` forbids, for example: "T1 and T2
/// must each come before the other". Returns `None` if it finds no such cycle.
pub(super) fn describe_violation(versions: &Versions<'_>, level: Level) -> Option<ViolationText> {
    let facts = Facts::of(versions, level);
    let rule = level.rule();

    // The cycle may rely on an order of two writes that no read shows. Prove each such order first,
    // as a lemma: the other order would close a cycle too.
    let mut lemmas = forced_orders(&facts, rule)?;
    remove_unneeded_lemmas(&mut lemmas, &facts, rule);

    let (mut sentences, cycle) = derive_cycle(&facts, &lemmas, rule)?;
    sentences.extend(cycle.iter().map(describe_edge));

    let (name, anomaly) = anomaly_names(&cycle, rule);
    Some(ViolationText {
        name,
        anomalies: vec![anomaly],
        summary: summarize_cycle(&cycle),
        sentences,
        dependencies: to_dependencies(&cycle, versions),
    })
}

/// Removes each lemma without which a cycle can still be derived.
fn remove_unneeded_lemmas(lemmas: &mut Vec<[Step; 2]>, facts: &Facts<'_>, rule: Rule) {
    for index in (0..lemmas.len()).rev() {
        let lemma = lemmas.remove(index);
        if derive_cycle(facts, lemmas, rule).is_none() {
            lemmas.insert(index, lemma);
        }
    }
}

/// Says why one transaction of a cycle came before the next.
fn describe_edge(fact: &Fact) -> String {
    let earlier = transaction_name(fact.from);
    let later = transaction_name(fact.to);
    format!("{}; so {earlier} came before {later}.", fact.text)
}

/// Says in one clause which transactions form `cycle`.
fn summarize_cycle(cycle: &[Fact]) -> String {
    let names: Vec<String> = cycle
        .iter()
        .map(|fact| transaction_name(fact.from))
        .collect();
    match &names[..] {
        [one, other] => format!("{one} and {other} must each come before the other"),
        _ => format!(
            "each of {} must come before the next, and the last before the first",
            names.join(", ")
        ),
    }
}

/// Converts the edges of `cycle` to the form that reports use.
fn to_dependencies(cycle: &[Fact], versions: &Versions<'_>) -> Vec<Dependency> {
    let dependencies = cycle.iter().map(|fact| Dependency {
        from: fact.from,
        to: fact.to,
        why: fact.why,
        key: fact.step.map(|step| versions.history.name(step.key())),
    });
    dependencies.collect()
}

/// Settles pairs of writes whose other order is forbidden, the plainest first, until a cycle shows.
fn forced_orders(facts: &Facts<'_>, rule: Rule) -> Option<Vec<[Step; 2]>> {
    let mut known = facts.certain();
    let mut open = facts.open_pairs();
    let mut lemmas = Vec::new();
    while gravest_cycle(&known, rule).is_none() {
        let weighed = open
            .iter()
            .take(PAIRS_MAX)
            .enumerate()
            .filter_map(|(at, &pair)| {
                let cycle = cycle_if_reversed(facts, &known, pair, rule)?;
                Some((
                    count(&cycle, Why::Missed),
                    cycle.len(),
                    !has_one_key(&cycle),
                    at,
                ))
            });
        if lemmas.len() >= PAIRS_MAX {
            return None;
        }
        let (.., plainest) = weighed.min()?;
        let lemma = open.remove(plainest);
        known.extend(facts.assuming(lemma));
        lemmas.push(lemma);
    }
    Some(lemmas)
}

/// The cycle that the other order of two writes would close.
fn cycle_if_reversed(
    facts: &Facts<'_>,
    known: &[Fact],
    [a, b]: [Step; 2],
    rule: Rule,
) -> Option<Vec<Fact>> {
    let all = [&facts.assuming([b, a]), known].concat();
    gravest_cycle(&all, rule)
}

/// A sentence for each lemma, and the cycle that they lead to.
fn derive_cycle(
    facts: &Facts<'_>,
    lemmas: &[[Step; 2]],
    rule: Rule,
) -> Option<(Vec<String>, Vec<Fact>)> {
    let mut known = facts.certain();
    let mut sentences = Vec::new();
    for &lemma in lemmas {
        let cycle = cycle_if_reversed(facts, &known, lemma, rule)?;
        let follows = facts.assuming(lemma);
        let denied = facts.assuming([lemma[1], lemma[0]]);
        let reasons = cycle.iter().filter(|fact| fact.text != denied[0].text);
        let reasons: Vec<String> = reasons.map(within_a_sentence).collect();
        sentences.push(format!(
            "{}. The other order would close a cycle: {}.",
            follows[0].text,
            reasons.join("; ")
        ));
        known.extend(follows);
    }
    Some((sentences, gravest_cycle(&known, rule)?))
}

/// Only a fact about a session begins with a word. The others begin with a transaction's name.
fn within_a_sentence(fact: &Fact) -> String {
    let mut text = fact.text.clone();
    if fact.why == Why::Session
        && let Some(initial) = text.get_mut(..1)
    {
        initial.make_ascii_lowercase();
    }
    text
}

/// The shortest cycle that the weakest rule forbids, with sessions and real time only if needed.
fn gravest_cycle(facts: &[Fact], rule: Rule) -> Option<Vec<Fact>> {
    let weaker = [
        Rule::ReadUncommitted,
        Rule::ReadCommitted,
        Rule::ConsistentView,
        Rule::Snapshot,
    ];
    let weaker = weaker
        .into_iter()
        .filter(|weaker| rule.implies(*weaker) || rule == Rule::RepeatableRead);
    let unwanted: [&[Why]; 3] = [&[Why::Session, Why::RealTime], &[Why::RealTime], &[]];
    unwanted.into_iter().find_map(|unwanted| {
        let facts: Vec<&Fact> = facts
            .iter()
            .filter(|fact| !unwanted.contains(&fact.why))
            .collect();
        weaker.clone().chain([rule]).find_map(|rule| {
            let firsts = facts.iter().filter(|fact| fact.step.is_some());
            firsts
                .filter_map(|first| close(first, &facts, rule))
                .min_by_key(Vec::len)
        })
    })
}

/// The shortest forbidden cycle that begins with a fact.
fn close(first: &Fact, facts: &[&Fact], rule: Rule) -> Option<Vec<Fact>> {
    // The search is breadth-first, so the first path that closes is the shortest.
    let mut paths = VecDeque::from([vec![first]]);
    let mut met = FxHashSet::default();
    while let Some(path) = paths.pop_front() {
        let last = path[path.len() - 1];
        if last.to == first.from && may_follow(rule, first, last, first) {
            return Some(path.into_iter().cloned().collect());
        }

        for &next in facts {
            if next.from != last.to || !may_follow(rule, first, last, next) {
                continue;
            }
            // The rules restrict what follows an anti-dependency, so a transaction is visited once
            // through such an edge, and once through any other.
            if met.insert((next.to, next.why == Why::Missed)) {
                paths.push_back([&path[..], &[next]].concat());
            }
        }
    }
    None
}

/// Whether `next` may follow `last` in a cycle that begins with `first`, and that `rule` forbids.
fn may_follow(rule: Rule, first: &Fact, last: &Fact, next: &Fact) -> bool {
    let is_after_anti = last.why == Why::Missed;
    let is_anti = next.why == Why::Missed;
    let is_read = next.why == Why::ReadsFrom;
    let is_seen = is_read || next.why == Why::Session;
    let closes = std::ptr::eq(next, first);

    match rule {
        Rule::ReadUncommitted => !is_anti && !is_read,
        Rule::ReadCommitted => !is_anti,
        Rule::Snapshot => !(is_after_anti && is_anti),
        Rule::RepeatableRead | Rule::Serializable => true,
        Rule::ConsistentView => closes || !is_anti,
        Rule::Causal => closes || is_seen,
        Rule::ReadAtomic => closes || (is_after_anti && is_seen),
        Rule::MonotonicView => {
            closes || (is_after_anti && is_read && next.read_index < last.read_index)
        }
    }
}

fn has_one_key(cycle: &[Fact]) -> bool {
    let keys = || cycle.iter().filter_map(|fact| Some(fact.step?.key()));
    keys().min() == keys().max()
}

fn count(cycle: &[Fact], why: Why) -> usize {
    cycle.iter().filter(|fact| fact.why == why).count()
}

/// The common name of a cycle's anomaly, and Adya's name for it with Elle's suffix.
fn anomaly_names(cycle: &[Fact], rule: Rule) -> (&'static str, String) {
    let has = |why| count(cycle, why) > 0;
    let is_anti = |at: usize| cycle[at % cycle.len()].why == Why::Missed;
    let steps = || cycle.iter().filter_map(|fact| fact.step);
    let has_one_key = has_one_key(cycle);
    let suffix = match (has(Why::RealTime), has(Why::Session)) {
        (true, _) => "-realtime",
        (false, true) => "-process",
        (false, false) => "",
    };
    let (name, class) = match count(cycle, Why::Missed) {
        0 if has(Why::ReadsFrom) => ("circular information flow", "G1c"),
        0 if suffix.is_empty() => ("dirty write", "G0"),
        0 => ("writes out of order", "G0"),
        1 if has(Why::RealTime) => ("stale read", "G-single"),
        1 if has(Why::Session) && cycle.len() == 2 => ("read-your-writes violation", "G-single"),
        1 if has(Why::Session) && has_one_key => ("non-monotonic read", "G-single"),
        1 if has(Why::Session) || rule == Rule::Causal => ("causality violation", "G-single"),
        1 if has_one_key && !has(Why::ReadsFrom) => ("lost update", "G-single"),
        1 => ("read skew", "G-single"),
        _ if !(0..cycle.len()).any(|at| is_anti(at) && is_anti(at + 1)) => {
            ("long fork", "G-nonadjacent")
        }
        _ if steps().any(|step| step.verb() == Verb::Select) => ("write skew on a predicate", "G2"),
        _ => ("write skew", "G2-item"),
    };
    (name, format!("{class}{suffix}"))
}
