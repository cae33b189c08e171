//! Other words for what clients call.

use crate::events::event::Event;
use crate::models::function::Function;
use crate::value::Value;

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

/// An increment by 5 adds 5.
pub(super) fn add_steps(call: &mut Event, end: Option<&mut Event>) {
    let sum = match (&call.f, &call.value) {
        (Function::Increment, Some(Value::Int(by))) => Some(*by),
        (Function::Decrement, Some(Value::Int(by))) => by.checked_neg(),
        _ => None,
    };
    let Some(sum) = sum.map(Value::Int) else {
        return;
    };
    if let Some(end) = end {
        end.f = Function::Add;
        if end.value == call.value {
            end.value = Some(sum.clone());
        }
    }
    (call.f, call.value) = (Function::Add, Some(sum));
}

/// Whether a function only looks, so that without its answer nothing is known, and nothing changed.
pub(crate) fn is_read(f: &Function) -> bool {
    match f {
        Function::Read | Function::Contains => true,
        Function::Other(word) => matches!(
            &**word,
            "get"
                | "exists"
                | "has"
                | "size"
                | "len"
                | "length"
                | "count"
                | "list"
                | "peek"
                | "scan"
                | "range"
                | "lookup"
                | "find"
                | "load"
                | "fetch"
                | "query"
        ),
        _ => false,
    }
}

/// Whether a function is answered with a value, or with null if there is none.
pub(crate) fn finds(f: &Function) -> bool {
    match f {
        Function::Read | Function::Dequeue => true,
        Function::Other(word) => &**word == "get",
        _ => false,
    }
}

/// Whether "no such key" tells what a function found.
pub(crate) fn looks_up(f: &Function) -> bool {
    finds(f) || *f == Function::Cas
}
