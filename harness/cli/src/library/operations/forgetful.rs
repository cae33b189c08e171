//! Checks that a test's operations and model would catch a state machine that forgets every
//! command.

use std::collections::HashMap;

use testimony_checker::Model;
use testimony_engine::Chance;
use testimony_engine::workload::Draw;
use testimony_sim::Completed;

use super::Operations;

const CALLS: u64 = 2_000;
/// How many calls a client makes before the next client takes its turn.
const CALLS_IN_A_ROW: u64 = 5;
const CLIENTS: u64 = 3;

/// Whether the test's generator and model catch a state machine that is reset before each call.
pub(super) fn is_exposed<M: Operations>() -> bool {
    let model = M::Model::default();
    let mut chance = Chance::new(0, "forgetful");
    let mut states = HashMap::new();
    let mut last_calls = HashMap::new();
    for number in 1..=CALLS {
        let client = number / CALLS_IN_A_ROW % CLIENTS;
        let mut draw = Draw::sample(1, number, &mut chance);
        draw.client = client;
        let operation = M::generate(&mut draw, last_calls.remove(&client));
        let state = states
            .entry(model.key(&operation))
            .or_insert_with(|| model.init());
        let completed = Completed::on(&mut M::default(), operation);
        if !model.advance(state, &completed.operation, Some(&completed.response)) {
            return true;
        }
        last_calls.insert(client, completed);
    }
    false
}
