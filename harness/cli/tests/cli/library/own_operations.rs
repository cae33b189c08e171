//! A state machine of the user's own is hunted, judged by its model and shrunk.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};
use testimony::protocol::*;
use testimony::{Options, Outcome, hunt};
use testimony_consensus::Single;

/// The name `acquire` is also that of a bundled lock's call, and must not be treated as one.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Command {
    Acquire(u64),
}

/// With this value of `TICKETS`, every operation gets a new desk, so none can see a lost command.
const LONELY: u64 = 7;

/// Each desk gives out tickets in order, and begins again after `TICKETS`.
#[derive(Debug, Default, PartialEq)]
struct Desks<const TICKETS: u64> {
    last: BTreeMap<u64, u64>,
}

impl<const TICKETS: u64> StateMachine for Desks<TICKETS> {
    type Command = Command;
    type Query = u64;
    type Response = Option<u64>;

    fn apply(&mut self, Command::Acquire(desk): &Command) -> Option<u64> {
        let last = self.last.entry(*desk).or_default();
        *last = *last % TICKETS + 1;
        Some(*last)
    }

    fn query(&self, desk: &u64) -> Option<u64> {
        self.last.get(desk).copied()
    }

    fn snapshot(&self) -> Vec<u8> {
        serde_json::to_vec(&self.last).expect("numbers")
    }

    fn restore(bytes: &[u8]) -> Result<Self, MalformedSnapshot> {
        Ok(Desks {
            last: serde_json::from_slice(bytes).expect("a snapshot"),
        })
    }
}

impl<const TICKETS: u64> Operations for Desks<TICKETS> {
    type Model = Desk;

    fn generate(draw: &mut Draw<'_>, _: Option<Completed<Self>>) -> Operation<Command, u64> {
        if TICKETS == LONELY {
            draw.key = draw.unique;
        }
        if draw.below(2) == 0 {
            Operation::Query(draw.key)
        } else {
            Operation::Command(Command::Acquire(draw.key))
        }
    }
}

#[derive(Default)]
struct Desk;

impl Model for Desk {
    type Input = Operation<Command, u64>;
    type Output = Option<u64>;
    type State = Option<u64>;

    fn init(&self) -> Option<u64> {
        None
    }

    fn step(
        &self,
        last: &Option<u64>,
        input: &Self::Input,
        seen: Option<&Option<u64>>,
    ) -> Option<Option<u64>> {
        let next = match input {
            Operation::Command(_) => Some(last.unwrap_or(0) + 1),
            Operation::Query(_) => *last,
        };
        seen.is_none_or(|seen| *seen == next).then_some(next)
    }

    fn key(&self, input: &Self::Input) -> Option<Key> {
        let (Operation::Command(Command::Acquire(desk)) | Operation::Query(desk)) = input;
        Some(Key::Int(desk.cast_signed()))
    }
}

fn options(out: &Path) -> Options {
    super::options("none", out)
}

#[test]
fn a_correct_machine_passes() {
    let out = tempfile::tempdir().unwrap();
    hunt::<Single<Desks<1_000>>>(&options(out.path())).unwrap();
}

#[test]
fn a_wrong_response_is_shrunk_and_explained_in_the_words_of_the_model() {
    let out = tempfile::tempdir().unwrap();
    let red = hunt::<Single<Desks<2>>>(&options(out.path()));
    super::fails(
        red,
        Some(Outcome::Violation),
        &["to 3 operations", "calls acquire", "the state is Some(2)"],
    );
    let page = crate::program::text_of(out.path(), "latest/report.html");
    let states_at_start_and_end = r#""states":["None","Some(2)""#;
    assert!(
        page.contains(states_at_start_and_end),
        "its explorer has the model's states"
    );
}

#[test]
fn operations_that_cannot_show_a_lost_command_are_refused() {
    let out = tempfile::tempdir().unwrap();
    let refused = hunt::<Single<Desks<LONELY>>>(&options(out.path()));
    super::fails(refused, None, &["forgets every command"]);
}
