//! Other words for what clients call.

use super::calls::Calls;
use crate::events::event::Kind;
use crate::events::recording::Recording;
use crate::models::function::Function;
use crate::value::Value;

/// Calls everything by the name that the models know. O(n).
pub(super) fn resolve(recording: &mut Recording) {
    for event in &mut recording.events {
        if let Function::Other(word) = &event.f
            && let Some(known) = known(word)
        {
            event.f = known;
        }
    }
}

/// What the models call that.
pub(crate) fn known(word: &str) -> Option<Function> {
    Some(match word {
        "lock" | "try-lock" | "trylock" | "try_lock" => Function::Acquire,
        "unlock" => Function::Release,
        "inc" | "incr" => Function::Increment,
        "dec" | "decr" => Function::Decrement,
        "compare-and-set" | "compare-and-swap" => Function::Cas,
        _ => return None,
    })
}

/// An increment by 5 adds 5. O(n).
pub(super) fn add_steps(recording: &mut Recording, calls: &Calls) {
    for index in 0..recording.events.len() {
        let event = &recording.events[index];
        let sign = match event.f {
            Function::Increment => 1,
            Function::Decrement => -1,
            _ => continue,
        };
        let Some(Value::Int(by)) = event.value else {
            continue;
        };
        let Some(sum) = by.checked_mul(sign) else {
            continue;
        };
        if event.kind != Kind::Invoke {
            continue;
        }
        let value = event.value.clone();
        let call = &mut recording.events[index];
        (call.f, call.value) = (Function::Add, Some(Value::Int(sum)));
        if let Some(end) = calls.partner(index) {
            let end = &mut recording.events[end];
            end.f = Function::Add;
            if end.value == value {
                end.value = Some(Value::Int(sum));
            }
        }
    }
}
