//! Synonyms for the names of functions, and classes of functions such as reads and writes.

use testimony_core::{Event, Function, Value};

/// The models' function for a synonym.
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

/// A write that takes effect only if its key is absent.
pub(crate) const PUT_IF_ABSENT: &str = "put-if-absent";
/// Redis's form of [`PUT_IF_ABSENT`]. It answers 1 or 0, and never the value that it found
/// (<https://redis.io/docs/latest/commands/setnx/>).
pub(crate) const SET_NX: &str = "setnx";
/// A write that answers with the value that it replaced.
pub(crate) const GET_AND_SET: &str = "get-and-set";

/// The bundled models' function for a store's command. A user's own model gets commands unchanged.
pub(crate) fn store_command_function(word: &str) -> Option<Function> {
    const COMMANDS: [(&str, &str); 13] = [
        ("del", "delete"),
        ("erase", "delete"),
        ("unlink", "delete"),
        ("incrby", "increment"),
        ("decrby", "decrement"),
        ("setnx", SET_NX),
        ("putnx", SET_NX),
        ("putifabsent", PUT_IF_ABSENT),
        ("setifabsent", PUT_IF_ABSENT),
        ("putifnotexists", PUT_IF_ABSENT),
        ("getset", GET_AND_SET),
        ("getandset", GET_AND_SET),
        ("getandput", GET_AND_SET),
    ];
    let letters = word
        .bytes()
        .filter(u8::is_ascii_alphanumeric)
        .map(|letter| letter.to_ascii_lowercase());
    let command = COMMANDS
        .iter()
        .find(|(command, _)| letters.clone().eq(command.bytes()));
    command.map(|(_, function)| Function::from_name(function))
}

/// Whether a function gives a key a value.
#[inline]
pub(crate) fn writes(f: &Function) -> bool {
    match f {
        Function::Write => true,
        Function::Other(word) => matches!(
            &**word,
            "put" | "set" | PUT_IF_ABSENT | SET_NX | GET_AND_SET
        ),
        _ => false,
    }
}

/// Whether a function takes a key or an element away.
#[inline]
pub(crate) fn removes(f: &Function) -> bool {
    matches!(f, Function::Remove) || matches!(f, Function::Other(word) if &**word == "delete")
}

/// Whether a function adds to a number, or to a set.
pub(crate) fn adds(f: &Function) -> bool {
    matches!(f, Function::Add | Function::Increment | Function::Decrement)
}

/// Rewrites an increment or a decrement by an amount as an `add`.
pub(super) fn rewrite_as_add(call: &mut Event, end: Option<&mut Event>) {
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
    call.f = Function::Add;
    call.value = Some(sum);
}

/// Whether a function is read-only, so that a call without an answer can be left out.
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
pub(crate) fn returns_value_or_null(f: &Function) -> bool {
    match f {
        Function::Read | Function::Dequeue => true,
        Function::Other(word) => &**word == "get",
        _ => false,
    }
}

/// Whether "no such key" is an answer to this function, and not a failure.
pub(crate) fn looks_up(f: &Function) -> bool {
    returns_value_or_null(f) || removes(f) || matches!(f, Function::Cas | Function::Contains)
}

/// Whether every answer of a function is its `result`, whatever that looks like.
pub(crate) fn has_result(f: &Function) -> bool {
    use Function::{Batch, CommittedOffset, Echo, Poll, Renew, Send, Watch};
    matches!(
        f,
        Send | Poll | CommittedOffset | Echo | Renew | Watch | Batch
    )
}
