//! Finds the majority that has to serve under the present faults, and how hard those make it.

use std::collections::BTreeSet;

use testimony_consensus::audit::Cuts;
use testimony_consensus::replica::{Role, View};

/// The cluster at one moment. Nodes are named by their places in the plan.
pub(crate) struct Situation {
    /// The view of each node that runs. A paused node has none.
    pub(crate) views: Vec<Option<View>>,
    /// The directed links that are cut.
    pub(crate) cuts: BTreeSet<(usize, usize)>,
    /// The voters as each running node counts them.
    pub(crate) voters: Vec<Option<VoterSets>>,
}

/// The sets of which a quorum needs a majority each. `None` stands for a node that was replaced.
pub(crate) type VoterSets = Vec<Vec<Option<usize>>>;

/// Voters that run, all reach each other, and are a quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Majority {
    pub(crate) nodes: Vec<usize>,
    /// What a protocol has to survive for this majority to serve.
    pub(crate) required_tolerance: Cuts,
}

impl Situation {
    /// The running node that leads in the highest term.
    pub(crate) fn leader(&self) -> Option<usize> {
        let leaders = self
            .running()
            .filter(|place| self.view(*place).role == Role::Leader);
        leaders.max_by_key(|place| self.view(*place).term)
    }

    /// Whether every node runs, and no link is cut.
    pub(crate) fn is_fault_free(&self) -> bool {
        self.cuts.is_empty() && self.views.iter().all(Option::is_some)
    }

    pub(crate) fn are_connected(&self, first: usize, second: usize) -> bool {
        self.reaches(first, second) && self.reaches(second, first)
    }

    /// The voters as the leader counts them, or else the node that has committed most.
    pub(crate) fn present_voters(&self) -> Option<&VoterSets> {
        let foremost = self.running().max_by_key(|place| self.view(*place).commit);
        self.voters[self.leader().or(foremost)?].as_ref()
    }

    /// Finds a quorum of running voters that all reach each other, preferring the one that needs
    /// the least fault tolerance. The search is greedy, so it may miss one, which hides a stall but
    /// never invents one.
    pub(crate) fn majority(&self) -> Option<Majority> {
        let sets = self.present_voters()?;
        let is_voter = |place: &usize| sets.iter().any(|set| set.contains(&Some(*place)));
        let voters: Vec<usize> = self.running().filter(is_voter).collect();

        voters
            .iter()
            .map(|&voter| self.connected_group_around(voter, &voters))
            .filter(|group| is_quorum(group, sets))
            .map(|quorum| self.majority_of(quorum))
            .min_by_key(|majority| majority.required_tolerance)
    }

    /// Grows a group from `first`, adding each voter that is connected to all members so far.
    fn connected_group_around(&self, first: usize, voters: &[usize]) -> Vec<usize> {
        let mut group = vec![first];
        for &other in voters {
            if other != first && group.iter().all(|node| self.are_connected(*node, other)) {
                group.push(other);
            }
        }
        group
    }

    /// Sorts the nodes of a connected quorum, and adds the fault tolerance that they need.
    fn majority_of(&self, mut nodes: Vec<usize>) -> Majority {
        nodes.sort_unstable();
        Majority {
            required_tolerance: self.required_tolerance(&nodes),
            nodes,
        }
    }

    /// Whether the majority has to serve now. A change of the members that is still spreading
    /// excuses it, unless the cluster has no fault at all.
    pub(crate) fn must_serve(&self, majority: &Majority) -> bool {
        majority.required_tolerance == Cuts::None || self.agrees_on_voters(majority)
    }

    /// Whether the majority's nodes count the same voters. While a change spreads, a node that the
    /// others need for an election may not know that it is a voter.
    fn agrees_on_voters(&self, majority: &Majority) -> bool {
        let present = self.present_voters();
        let mut counted = majority
            .nodes
            .iter()
            .map(|node| self.voters[*node].as_ref());
        counted.all(|voters| voters == present)
    }

    fn required_tolerance(&self, majority: &[usize]) -> Cuts {
        if self.is_fault_free() && majority.len() == self.views.len() {
            return Cuts::None;
        }

        let mut others = self.running().filter(|place| !majority.contains(place));
        if !others.any(|other| majority.iter().any(|node| self.reaches(other, *node))) {
            return Cuts::Clean;
        }

        let is_one_way =
            |&(from, to): &(usize, usize)| self.reaches(to, from) && !self.reaches(from, to);
        if self.cuts.iter().any(is_one_way) {
            Cuts::All
        } else {
            Cuts::TwoWay
        }
    }

    fn reaches(&self, from: usize, to: usize) -> bool {
        self.views[from].is_some() && self.views[to].is_some() && !self.cuts.contains(&(from, to))
    }

    fn running(&self) -> impl Iterator<Item = usize> {
        (0..self.views.len()).filter(|place| self.views[*place].is_some())
    }

    pub(crate) fn view(&self, place: usize) -> View {
        self.views[place].unwrap_or_default()
    }
}

fn is_quorum(nodes: &[usize], sets: &VoterSets) -> bool {
    sets.iter().all(|set| {
        let present = set.iter().flatten().filter(|voter| nodes.contains(voter));
        2 * present.count() > set.len()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three running nodes, which all count these voters.
    fn situation(voters: &[usize], cuts: &[(usize, usize)]) -> Situation {
        let sets = vec![voters.iter().copied().map(Some).collect()];
        Situation {
            views: vec![Some(View::default()); 3],
            cuts: cuts.iter().copied().collect(),
            voters: vec![Some(sets); 3],
        }
    }

    fn required_tolerance(situation: &Situation) -> Option<Cuts> {
        situation
            .majority()
            .map(|majority| majority.required_tolerance)
    }

    #[test]
    fn a_cut_is_clean_if_nothing_from_outside_reaches_the_majority() {
        let mute = [(0, 1), (0, 2)];
        let deaf = [(1, 0), (2, 0)];
        for (cuts, expected) in [
            (&[][..], Some(Cuts::None)),
            (&[mute, deaf].concat(), Some(Cuts::Clean)),
            (&mute, Some(Cuts::Clean)),
            (&[(0, 1), (1, 0)], Some(Cuts::TwoWay)),
            (&deaf, Some(Cuts::All)),
            (&[(0, 1), (1, 2), (2, 0)], None),
        ] {
            assert_eq!(
                required_tolerance(&situation(&[0, 1, 2], cuts)),
                expected,
                "{cuts:?}"
            );
        }
    }

    #[test]
    fn only_voters_make_a_majority_and_a_removed_node_may_disturb_it() {
        let mut removed = situation(&[0, 1], &[]);
        assert_eq!(required_tolerance(&removed), Some(Cuts::TwoWay));
        removed.views[1] = None;
        assert_eq!(required_tolerance(&removed), None);
    }
}
