//! Clients observe each planted bug of the core in some run, and the same run passes without it.

use testimony_consensus::bug::{Bug, Layer};

use crate::nemesis::{Profile, Run};

/// This many seeds are tried for each bug at most.
const SEEDS: u64 = 2000;

/// The seed to try first. Only one seed in a thousand shows `CommitEarlierTerm`, and searching for
/// it takes minutes. If a change of the core spoils it, the other seeds are tried as well.
fn first_seed(bug: Bug) -> u64 {
    match bug {
        Bug::CommitEarlierTerm => 847,
        _ => 0,
    }
}

/// Draws a profile, and makes the faults more likely that expose `bug`.
fn profile_for(seed: u64, bug: Bug) -> Profile {
    let mut profile = Profile::draw(seed);
    match bug {
        Bug::VoteNotPersisted => {
            profile = with_unstable_leaders(profile);
            profile.crashes = 40;
            profile.disorder = 3;
            profile.config.pre_vote = true;
            profile.config.election_ticks = 10..12;
        }
        Bug::CommitEarlierTerm => {
            profile = with_unstable_leaders(profile);
            profile.clients = 2;
            profile.isolate_leader_within = 100;
        }
        Bug::TermNotPersisted => profile.crashes = profile.crashes.max(2),
        Bug::StaleAppendTruncates => profile.partitions = profile.partitions.max(2),
        Bug::UnsafeMembership => {
            profile.partitions = profile.partitions.max(2);
            profile.changes = 20;
            profile.config.check_quorum = true;
        }
        _ => {}
    }
    profile
}

/// Three nodes whose leaders change often, and nothing else that happens.
fn with_unstable_leaders(mut profile: Profile) -> Profile {
    profile.voters = 3;
    profile.crashes = 0;
    profile.partitions = 0;
    profile.changes = 0;
    profile.transfers = 0;
    profile.leases = false;
    profile.config.lease_reads = false;
    profile.config.check_quorum = false;
    profile.config.pre_vote = false;
    profile
}

/// The violation that clients observe in one run with a bug.
fn observed_violation(seed: u64, bug: Option<Bug>, profile: Profile) -> Option<String> {
    let mut run = Run::new(profile, bug);
    let has_recovered = run.run();
    assert!(
        has_recovered || bug.is_some(),
        "seed {seed} comes to no rest"
    );
    run.clients.violation
}

/// Asserts that some seed shows the bug, and that the same seed passes without it.
fn shows(bug: Bug) {
    assert_eq!(bug.layer(), Layer::Core);
    let mut seeds = (first_seed(bug)..SEEDS).chain(0..first_seed(bug));
    let shown =
        seeds.find(|seed| observed_violation(*seed, Some(bug), profile_for(*seed, bug)).is_some());
    let Some(seed) = shown else {
        panic!("{bug} shows in none of {SEEDS} seeds")
    };
    assert_eq!(
        observed_violation(seed, None, profile_for(seed, bug)),
        None,
        "seed {seed} without {bug}"
    );
}

macro_rules! every_bug_shows {
    ($($name:ident: $bug:ident,)*) => {
        $(#[test]
        fn $name() {
            shows(Bug::$bug);
        })*

        #[test]
        fn no_bug_of_the_core_is_left_out() {
            let tested = [$(Bug::$bug),*];
            let core = Bug::of("raft").filter(|bug| bug.layer() == Layer::Core);
            assert!(core.eq(tested));
        }
    };
}

every_bug_shows! {
    clients_see_local_reads: LocalReads,
    clients_see_reads_of_a_deposed_leader: StaleLeaderRead,
    clients_see_forgotten_votes: VoteNotPersisted,
    clients_see_forgotten_terms: TermNotPersisted,
    clients_see_acknowledgements_before_a_majority: AckBeforeMajority,
    clients_see_entries_of_earlier_terms_committed_by_counting: CommitEarlierTerm,
    clients_see_retries_applied_twice: RetryAppliedTwice,
    clients_see_torn_compare_and_set: TornCas,
    clients_see_snapshots_that_miss_entries: SnapshotMissesLast,
    clients_see_half_quorums: HalfQuorum,
    clients_see_truncation_by_stale_leaders: StaleAppendTruncates,
    clients_see_unsafe_membership_changes: UnsafeMembership,
}
