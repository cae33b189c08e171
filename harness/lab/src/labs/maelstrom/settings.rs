//! The lab's `[settings]`: the latency of the network, and the topology that a broadcast is
//! offered. They are Maelstrom's options of the same names. The plan applies `first-node`.

use std::collections::BTreeMap;
use std::time::Duration;

use testimony_engine::plan::FIRST_NODE;
use testimony_engine::{Chance, Plan, WorkloadKind, span};

const DEFAULTS: [(&str, &str); 4] = [
    ("latency", "0ms"),
    ("latency-dist", "constant"),
    ("topology", "grid"),
    (FIRST_NODE, "n1"),
];

/// A longer latency is a mistake, such as seconds in the place of milliseconds.
const LATENCY_MAX: Duration = Duration::from_secs(3_600);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Distribution {
    #[default]
    Constant,
    /// From zero to twice the mean.
    Uniform,
    Exponential,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Topology {
    /// The nodes fill the smallest square grid that holds them, row by row.
    Grid,
    Total,
    /// A tree in which each node has at most this number of children. With 1, it is a line.
    Tree(usize),
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RouterSettings {
    latency: Duration,
    distribution: Distribution,
    /// The topology that the nodes are told. Only the broadcast workload has one.
    topology: Option<Topology>,
}

impl RouterSettings {
    pub(super) fn defaults() -> BTreeMap<String, String> {
        let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        DEFAULTS.map(owned).into()
    }

    /// Parses the plan's settings for Maelstrom's network, with defaults for those that it lacks.
    /// The error names an invalid value and the valid ones.
    pub(super) fn from_plan(plan: &Plan) -> Result<Self, String> {
        let [latency, distribution, topology, first_node] =
            DEFAULTS.map(|(name, default)| plan.settings.get(name).map_or(default, String::as_str));
        let topology = parse_topology(topology)?;

        // The plan applies this setting, so it is only checked here.
        if !matches!(first_node, "n0" | "n1") {
            return Err(unknown_value(FIRST_NODE, first_node, "n0 or n1"));
        }

        Ok(RouterSettings {
            latency: parse_latency(latency)?,
            distribution: parse_distribution(distribution)?,
            topology: (plan.workload.name == WorkloadKind::Broadcast).then_some(topology),
        })
    }

    /// How much longer than usual the next message between servers takes.
    pub(super) fn latency(&self, chance: &mut Chance) -> Duration {
        let mut share = || chance.between(1, 1_000_000) as f64 / 1e6;
        match self.distribution {
            Distribution::Constant => self.latency,
            Distribution::Uniform => self.latency.mul_f64(2.0 * share()),
            Distribution::Exponential => self.latency.mul_f64(share().ln().abs()),
        }
    }

    /// The neighbours of each node, if the workload offers them.
    pub(super) fn topology<'a>(
        &self,
        names: &[&'a str],
    ) -> Option<BTreeMap<&'a str, Vec<&'a str>>> {
        let topology = self.topology?;
        let count = names.len();
        let width = (1..=count).find(|width| width * width >= count)?;
        let are_neighbours = |node: usize, other: usize| {
            let low = node.min(other);
            let high = node.max(other);
            low != high
                && match topology {
                    Topology::Grid => {
                        high - low == width || (high - low == 1 && !high.is_multiple_of(width))
                    }
                    Topology::Total => true,
                    Topology::Tree(children) => (high - 1) / children == low,
                }
        };
        let neighbours = |node: usize| {
            let others = (0..count).filter(|&other| are_neighbours(node, other));
            (names[node], others.map(|other| names[other]).collect())
        };
        Some((0..count).map(neighbours).collect())
    }
}

/// Parses the setting `topology`.
fn parse_topology(text: &str) -> Result<Topology, String> {
    match text {
        "grid" => Ok(Topology::Grid),
        "total" => Ok(Topology::Total),
        "line" => Ok(Topology::Tree(1)),
        "tree" | "tree2" => Ok(Topology::Tree(2)),
        "tree3" => Ok(Topology::Tree(3)),
        "tree4" => Ok(Topology::Tree(4)),
        _ => {
            let known = "grid, line, total, tree2, tree3 or tree4";
            Err(unknown_value("topology", text, known))
        }
    }
}

/// Parses the setting `latency`, such as `100ms`.
fn parse_latency(text: &str) -> Result<Duration, String> {
    match span::parse(text) {
        Ok(mean) if mean <= LATENCY_MAX => Ok(mean),
        _ => Err(unknown_value("latency", text, "a duration up to 1h")),
    }
}

/// Parses the setting `latency-dist`.
fn parse_distribution(text: &str) -> Result<Distribution, String> {
    match text {
        "constant" => Ok(Distribution::Constant),
        "uniform" => Ok(Distribution::Uniform),
        "exponential" => Ok(Distribution::Exponential),
        _ => {
            let known = "constant, uniform or exponential";
            Err(unknown_value("latency-dist", text, known))
        }
    }
}

fn unknown_value(name: &str, value: &str, known: &str) -> String {
    format!("the {name} `{value}` is unknown: use {known}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn neighbours(topology: Topology, node: &str) -> String {
        let settings = RouterSettings {
            topology: Some(topology),
            ..RouterSettings::default()
        };
        settings.topology(&["a", "b", "c", "d", "e"]).unwrap()[node].concat()
    }

    #[test]
    fn topologies_have_the_neighbours_of_their_shapes() {
        let all = |topology| ["a", "b", "c", "d", "e"].map(|node| neighbours(topology, node));
        assert_eq!(all(Topology::Grid), ["bd", "ace", "b", "ae", "bd"]);
        assert_eq!(all(Topology::Tree(1)), ["b", "ac", "bd", "ce", "d"]);
        assert_eq!(all(Topology::Tree(2)), ["bc", "ade", "a", "b", "b"]);
        assert_eq!(neighbours(Topology::Total, "c"), "abde");
    }

    #[test]
    fn every_distribution_has_the_mean_that_was_asked_for() {
        use Distribution::{Constant, Exponential, Uniform};
        for distribution in [Constant, Uniform, Exponential] {
            let settings = RouterSettings {
                latency: Duration::from_millis(100),
                distribution,
                ..RouterSettings::default()
            };
            let mut chance = Chance::new(1, "latency");
            let sum: Duration = (0..4_000).map(|_| settings.latency(&mut chance)).sum();
            assert!(
                (380..420).contains(&sum.as_secs()),
                "{distribution:?}: {sum:?}"
            );
        }
    }
}
