//! A system that applies one call of unknown outcome twice, and clients that can tell.

use testimony_history::{Model, Promise};

use super::history::{FINAL, Operation, Outcome};
use super::system::System;
use super::trial::{NAMES, Row, STRANGER, Trial, append};

/// In a script, the moment at which the unknown call takes effect.
const EFFECT: &str = "effect";

/// The function of the unknown call, and what follows it. `None` if the row has no update, or lets
/// an old value come back without one.
fn script(row: Row) -> Option<(&'static str, &'static [&'static str])> {
    use Promise::{Causal, MonotonicReads, Sequential};
    let is_monotonic = matches!(
        row.promise,
        None | Some(Sequential | Causal | MonotonicReads)
    );
    match row.model {
        Model::Register | Model::CasRegister | Model::Kv | Model::Own => {
            is_monotonic.then_some(("write", &[EFFECT, "read", "write", "read", EFFECT]))
        }
        Model::Set => is_monotonic.then_some(("add", &[EFFECT, "read", "remove", "read", EFFECT])),
        Model::Queue | Model::PriorityQueue => Some((
            "dequeue",
            &["enqueue", "enqueue", "enqueue", "dequeue", EFFECT, EFFECT],
        )),
        Model::Mutex => Some(("acquire", &[EFFECT, "release", EFFECT, "release"])),
        Model::Counter => Some(("add", &[EFFECT, EFFECT, "add"])),
        Model::Log => Some(("append", &[EFFECT, EFFECT, "append"])),
        Model::Stream => Some(("send", &[EFFECT, EFFECT, "send"])),
        Model::Watch => Some(("write", &[EFFECT, EFFECT, "write"])),
        Model::Txn => Some(("txn", &[EFFECT, EFFECT, "txn"])),
        Model::UniqueIds | Model::Echo => None,
    }
}

/// The history of the row's script, which begins with the unknown call.
pub(super) fn applied(trial: &Trial<'_>) -> Option<Vec<Operation>> {
    let row = trial.row;
    let key = NAMES.keys[0];
    let chance = &mut trial.chance("twice");
    let (f, script) = script(row)?;
    let mut system = System::new(row.model, row.promise, NAMES);
    let mut operations = Vec::new();
    let unknown = system.call(f, key, chance);
    let process = NAMES.processes[0];
    // Only its holder can release a lock.
    let caller = if row.model == Model::Mutex {
        process
    } else {
        STRANGER
    };
    append(&mut operations, caller, unknown.clone(), Outcome::Unknown);
    for &f in script {
        if f == EFFECT {
            system.apply(caller, &unknown);
            continue;
        }
        let mut call = system.call(f, key, chance);
        if f == "remove" {
            call.value = unknown.value.clone();
        }
        let answer = system.apply(process, &call);
        append(&mut operations, process, call, Outcome::Completed(answer));
    }
    let scripted = operations.len();
    for call in system.final_calls(key) {
        let answer = system.apply(process, &call);
        append(&mut operations, process, call, Outcome::Completed(answer));
    }
    for operation in &mut operations[scripted..] {
        operation.invoked += FINAL;
        operation.returned += FINAL;
    }
    Some(operations)
}
