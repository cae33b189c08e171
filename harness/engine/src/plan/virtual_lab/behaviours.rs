//! The table of what the virtual lab does for one plan and not for another.
//!
//! Stored plans name these behaviours with their keys, and all other code asks this table for them.
//!
//! The table is closed. Only the release that made a run promises to repeat it, so a further change
//! of the lab applies to every plan.

use serde::{Deserialize, Serialize};

use super::Virtual;

/// A set of behaviours of the virtual lab, which a stored plan keeps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
#[non_exhaustive]
pub enum Revision {
    /// The revision of a plan that names none. Every `connect` succeeds or fails at once.
    #[default]
    First = 1,
    /// Sockets, timers and signal descriptors give the answers of Linux, and threads can be held at
    /// breakpoints.
    Second = 2,
    /// The lab records excused symptoms, waits for a silent node before it restarts one, and fits
    /// its load to a slow cluster. A hold splits an unlocked read-modify-write.
    Third = 3,
}

impl Revision {
    /// The revision of new plans.
    pub const LATEST: Revision = Revision::Third;
}

impl From<Revision> for u32 {
    fn from(revision: Revision) -> u32 {
        revision as u32
    }
}

impl TryFrom<u32> for Revision {
    type Error = String;

    fn try_from(number: u32) -> Result<Self, String> {
        match number {
            1 => Ok(Revision::First),
            2 => Ok(Revision::Second),
            3 => Ok(Revision::Third),
            _ => Err(format!(
                "this version of Testimony has the revisions 1 to {} of the virtual lab, but not \
                 {number}",
                u32::from(Revision::LATEST)
            )),
        }
    }
}

/// The behaviours of one run.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Behaviours {
    /// Programs get a file for their assertions.
    pub reads_assertions: bool,
    /// The lab records the exits that declared faults cause.
    pub records_exits: bool,
    /// Programs whose output is searched are told to write line by line.
    pub unbuffers: bool,
    /// The lab writes `ending.json`, lowers its load on an overloaded cluster, and asks a node
    /// again whose final read has failed.
    pub has_whole_ending: bool,
    /// The box skips work that tests nothing, such as Go's idle polls.
    pub is_lean: bool,
    /// The revision that gives the behaviours below.
    pub revision: Revision,

    /// The lab reads the last assertions before it writes the conductor's files, and not after.
    pub closes_assertions_first: bool,
    /// The lab measures whether the machine lets the nodes run during the final reads.
    pub awaits_final_reads: bool,
    /// Threads can be held at breakpoints.
    pub holds_threads: bool,
    /// The box finds the loops in which threads wait, and remembers where a process spins.
    pub finds_loops: bool,
    /// A TCP socket goes through the states of a handshake. Otherwise `connect` succeeds or fails
    /// at once, also across a cut.
    pub has_tcp_states: bool,
    /// A UDP socket gets and loses its port when it does on Linux, and a refusal is its error.
    pub has_udp_states: bool,
    /// Wildcards and the two families of addresses follow the rules of Linux.
    pub has_address_rules: bool,
    /// `/proc/net/tcp` lists the listeners, and the kernel's own list of sockets is refused.
    pub lists_listeners: bool,
    /// The end of a stream has no address of a sender.
    pub clears_sender: bool,
    /// Timer and signal descriptors cannot be written to.
    pub has_read_only_descriptors: bool,
    /// The next period of `setitimer` starts when its signal is delivered.
    pub follows_itimer: bool,
    /// The `random_device` of libstdc++ draws from the seed.
    pub seeds_random_device: bool,
    /// JVMs keep their performance counters in memory.
    pub hides_jvm_counters: bool,
    /// A call that runs out of time between two nodes is recorded with the one that it asked last.
    pub names_asked_node: bool,
    /// ZooKeeper's client doubles its pause each time that a server refuses its session.
    pub backs_off_sessions: bool,

    /// The lab records the symptoms that are excused, the exits that its faults provoke, and all
    /// that it has adjusted.
    pub records_everything: bool,
    /// Before a restart, the lab waits for a node that has stopped serving. Before it reports a
    /// stall, it fits its load to the cluster and asks the services.
    pub examines_stalls: bool,
    /// At an unlocked read-modify-write, a thread is held between the load and the store.
    pub splits_updates: bool,
    /// While a backlog grows, most calls are the workload's cheapest update.
    pub fills_backlog_cheaply: bool,
}

impl Behaviours {
    /// Reads the six switches of a plan in the virtual lab.
    pub(crate) fn of_virtual_lab(switches: &Virtual) -> Self {
        let revision = switches.revision.unwrap_or_default();
        let of_box = Behaviours::of_box(revision, switches.lean.unwrap_or(false));
        Behaviours {
            reads_assertions: switches.assertions,
            records_exits: switches.exits,
            unbuffers: switches.unbuffered,
            has_whole_ending: switches.ending,
            // These came with the whole ending, which a scenario may ask for in any revision.
            closes_assertions_first: of_box.closes_assertions_first || switches.ending,
            awaits_final_reads: of_box.awaits_final_reads || switches.ending,
            ..of_box
        }
    }

    /// The other labs always behave in the latest way.
    pub(crate) fn latest() -> Self {
        Behaviours::of_box(Revision::LATEST, true)
    }

    /// Returns the feature flags of the deterministic sandbox (the "box") in a given `revision`. A
    /// feature is on from the revision that introduced it, and an older plan runs without it.
    ///
    /// With `is_lean`, the sandbox skips work that tests nothing, such as Go's idle polls.
    pub fn of_box(revision: Revision, is_lean: bool) -> Self {
        let since_second = revision >= Revision::Second;
        let since_third = revision >= Revision::Third;
        Behaviours {
            revision,
            is_lean,

            // What is recorded.
            reads_assertions: true,
            records_exits: true,
            unbuffers: true,                 // Programs flush each line of output.
            names_asked_node: since_third,   // A timeout names the node that was asked last.
            records_everything: since_third, // Even excused symptoms are recorded.

            // How a run is driven and ended.
            has_whole_ending: true, // Failed final reads are retried, and `ending.json` is written.
            closes_assertions_first: since_second,
            awaits_final_reads: since_second,
            examines_stalls: since_third,
            fills_backlog_cheaply: since_third,
            backs_off_sessions: since_third,

            // How threads are scheduled.
            holds_threads: since_second, // A thread can be paused at a breakpoint.
            finds_loops: since_second,   // Busy-wait loops are detected.
            splits_updates: since_third, // A thread can be held between a load and its store.

            // How closely sockets and timers imitate Linux.
            has_tcp_states: since_second,
            has_udp_states: since_second,
            has_address_rules: since_second,
            lists_listeners: since_second,
            clears_sender: since_second, // The end of a stream has no sender address.
            has_read_only_descriptors: since_second,
            follows_itimer: since_second,

            // Which sources of nondeterminism are removed.
            seeds_random_device: since_second,
            hides_jvm_counters: since_second,
        }
    }
}

impl Virtual {
    /// Gives a plan that was never stored the latest behaviours, unless its scenario names others.
    #[doc(hidden)]
    pub fn switch_on_for_new_plan(&mut self, has_faults_with_exits: bool) {
        self.lean.get_or_insert(true);
        self.revision.get_or_insert(Revision::LATEST);
        self.exits |= has_faults_with_exits;
    }

    /// Gives the plan of a user's system the behaviours that its first run decides.
    #[doc(hidden)]
    pub fn switch_on_for_first_run(&mut self, searches_output: bool) {
        self.ending = true;
        self.assertions = true;
        self.unbuffered = searches_output;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(table: &str) -> Behaviours {
        Behaviours::of_virtual_lab(&toml::from_str(table).unwrap())
    }

    #[test]
    fn the_table_has_not_grown() {
        assert_eq!(u32::from(Revision::LATEST), 3);
        assert_eq!(size_of::<Behaviours>(), 25);
    }

    #[test]
    fn each_switch_turns_on_its_own_behaviour_and_a_plan_without_it_has_none() {
        let switches = ["assertions", "exits", "unbuffered", "ending", "lean"];
        for switch in switches {
            let behaviours = read(&format!("{switch} = true"));
            let on = [
                behaviours.reads_assertions,
                behaviours.records_exits,
                behaviours.unbuffers,
                behaviours.has_whole_ending,
                behaviours.is_lean,
            ];
            assert_eq!(on, switches.map(|other| other == switch), "{switch}");
            assert!(!behaviours.has_tcp_states);
        }
        assert!(read("revision = 2").has_tcp_states);
    }

    #[test]
    fn a_new_plan_gets_the_latest_behaviours_unless_it_names_others() {
        let mut switches = Virtual::default();
        switches.switch_on_for_new_plan(true);
        switches.switch_on_for_first_run(true);
        assert_eq!(Behaviours::of_virtual_lab(&switches), Behaviours::latest());

        let mut older: Virtual = toml::from_str("revision = 1\nlean = false").unwrap();
        older.switch_on_for_new_plan(false);
        assert_eq!(Behaviours::of_virtual_lab(&older), read(""));
    }
}
