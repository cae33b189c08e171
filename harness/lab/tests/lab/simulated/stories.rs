//! Tests that the runs which the documentation describes go as it says.

use testimony_engine::{Happening, Moment, Nanos};

use super::*;

fn story_of(run: &SimRun) -> Vec<Moment> {
    let lines = run.story.split(|byte| *byte == b'\n');
    let lines = lines.filter(|line| !line.is_empty());
    lines
        .map(|line| serde_json::from_slice(line).expect("a moment"))
        .collect()
}

fn time_of(story: &[Moment], is_wanted: impl Fn(&Happening) -> bool) -> Nanos {
    let found = story.iter().find(|moment| is_wanted(&moment.what));
    found.expect("it happened").time
}

/// The outcomes of the clients' calls, in order.
fn endings(story: &[Moment]) -> Vec<String> {
    let ended = story.iter().filter_map(|moment| match &moment.what {
        Happening::Ended { call, ending, .. } => Some(format!("{call}: {ending}")),
        _ => None,
    });
    ended.collect()
}

#[test]
fn of_two_leaders_the_old_one_loses_what_it_has_not_committed() {
    let scenario = include_str!("../../../../../examples/two-leaders.toml");
    let draft = Scenario::from_toml(scenario).expect("a scenario");
    let plan =
        Plan::resolve(draft, &testimony_systems::bundled::raft::info()).expect("it is possible");
    let story = story_of(&run(&plan));
    let other_leads = time_of(
        &story,
        |what| matches!(what, Happening::Leads { node, term } if node != "n1" && *term > 1),
    );
    let old_resigns = time_of(
        &story,
        |what| matches!(what, Happening::StepsDown { node } if node == "n1"),
    );
    assert!(other_leads < old_resigns, "{other_leads}, {old_resigns}");
    assert_eq!(
        endings(&story),
        [
            "write \"x\" 1: ok",
            "write \"x\" 2: info: timeout",
            "read \"x\": ok 1",
            "write \"x\" 3: ok",
            "read \"x\": ok 3",
        ]
    );
}
