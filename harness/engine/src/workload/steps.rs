//! A call of any transactional workload as the steps that a client runs, and their results as its
//! answer.

use testimony_core::{Answer, Call, Function, Micro, Transfer, Value, Verb};

/// One statement of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The access to the key.
    pub access: Access,
    /// The key; for `Select` and `Insert`, the value that the predicate asks for.
    pub key: String,
}

/// A step's access to its key. Later versions may add variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Returns a number, a list of numbers, or null for an absent key.
    Read,
    /// Replaces a number.
    Write(i64),
    /// Appends to a list; an absent key is empty.
    Append(i64),
    /// Adds to a balance; an absent key is 0.
    Add(i64),
    /// Returns the list of the rows with this value, or null if there is none.
    Select,
    /// Inserts the row of this number. A store without queries appends it to an index entry.
    Insert(i64),
    /// Makes a register absent.
    Delete,
}

impl Access {
    /// Whether the step returns a value and changes nothing.
    pub fn reads(self) -> bool {
        matches!(self, Access::Read | Access::Select)
    }

    /// The value of the key after the step, for a client that computes updates itself.
    ///
    /// # Errors
    /// If `old` is of another type.
    pub fn after(self, old: &Value) -> Result<Value, String> {
        use Access::{Add, Append, Delete, Insert, Read, Select, Write};
        Ok(match (self, old) {
            (Read | Select, _) => old.clone(),
            (Delete, _) => Value::Null,
            (Write(number), _) | (Add(number), Value::Null) => number.into(),
            (Add(amount), Value::Int(balance)) => balance.wrapping_add(amount).into(),
            (Append(last) | Insert(last), Value::Null) => Value::list([last.into()]),
            (Append(last) | Insert(last), Value::List(list)) => {
                Value::list(list.iter().cloned().chain([last.into()]))
            }
            _ => return Err(format!("the key holds {old}, a value of another type")),
        })
    }
}

impl Step {
    fn new(access: Access, key: &Value) -> Self {
        let key = match key {
            Value::Str(name) => name.to_string(),
            other => other.to_string(),
        };
        Step { access, key }
    }

    fn of(micro: &Micro) -> Option<Self> {
        let Micro { verb, key, value } = micro;
        Some(match (verb, key, value) {
            (Verb::Read, ..) => Step::new(Access::Read, key),
            (Verb::Delete, ..) => Step::new(Access::Delete, key),
            (Verb::Write, _, Value::Int(number)) => Step::new(Access::Write(*number), key),
            (Verb::Append, _, Value::Int(number)) => Step::new(Access::Append(*number), key),
            (Verb::Insert, Value::Int(row), _) => Step::new(Access::Insert(*row), value),
            (Verb::Select, ..) => Step::new(Access::Select, wanted(key)?),
            _ => return None,
        })
    }
}

pub(super) fn equal_to(value: &Value) -> Value {
    Value::list(["=".into(), value.clone()])
}

/// The value that a predicate of equality asks for.
fn wanted(predicate: &Value) -> Option<&Value> {
    match predicate {
        Value::List(parts) if parts.len() == 2 && parts[0] == "=".into() => Some(&parts[1]),
        _ => None,
    }
}

/// The steps of a `txn`, a `transfer` or a bank's `read`: at least one. `None` for any other call,
/// and for updates with other values than whole numbers.
pub fn of(call: &Call) -> Option<Vec<Step>> {
    let steps = match (&call.f, call.value.as_ref()?) {
        (Function::Txn, value) => Micro::decode(value)?.iter().map(Step::of).collect(),
        (Function::Transfer, value) => {
            let Transfer { from, to, amount } = Transfer::decode(value)?;
            let debit = Step::new(Access::Add(amount.checked_neg()?), &from);
            Some(vec![debit, Step::new(Access::Add(amount), &to)])
        }
        (Function::Read, Value::Map(accounts)) if call.key.is_none() => {
            let names = accounts.iter().map(|(name, _)| Value::str(name));
            Some(names.map(|name| Step::new(Access::Read, &name)).collect())
        }
        _ => None,
    };
    steps.filter(|steps: &Vec<Step>| !steps.is_empty())
}

/// Whether a call of any workload changes nothing, so that it has failed if it gets no answer.
pub fn only_reads(call: &Call) -> bool {
    match call.f {
        Function::Read | Function::Contains | Function::CommittedOffset => true,
        Function::Poll | Function::Watch => true,
        Function::Txn => of(call).is_some_and(|steps| steps.iter().all(|step| step.access.reads())),
        _ => false,
    }
}

/// The steps as the bundled servers take them: `[f, key, value]`, with rows in an index entry and
/// a delete as a write of null.
pub fn to_json(steps: &[Step]) -> serde_json::Value {
    let triple = |step: &Step| {
        let (f, value) = match step.access {
            Access::Read | Access::Select => ("r", None),
            Access::Write(value) => ("w", Some(value)),
            Access::Append(element) => ("append", Some(element)),
            Access::Insert(row) => ("insert", Some(row)),
            Access::Add(amount) => ("add", Some(amount)),
            Access::Delete => ("w", None),
        };
        serde_json::json!([f, step.key, value])
    };
    steps.iter().map(triple).collect()
}

/// The answer to a committed call, from one value for each of its reading steps.
///
/// # Errors
/// If `reads` does not fit the call.
pub fn answer(call: &Call, reads: &[Value]) -> Result<Answer, String> {
    let mut left = reads.iter();
    let value = filled(call, &mut left);
    if value.is_none() || left.len() > 0 {
        return Err(format!(
            "{} does not answer the reads",
            Value::List(reads.into())
        ));
    }
    Ok(Answer {
        value,
        ..Answer::default()
    })
}

fn filled(call: &Call, reads: &mut std::slice::Iter<'_, Value>) -> Option<Value> {
    match (&call.f, call.value.as_ref()?) {
        (Function::Txn, value) => {
            let mut micros = Micro::decode(value)?;
            for micro in micros.iter_mut().filter(|micro| micro.verb.reads()) {
                micro.value = match micro.verb {
                    Verb::Select => rows(reads.next()?, wanted(&micro.key)?)?,
                    _ => reads.next()?.clone(),
                };
            }
            Some(Micro::encode(&micros))
        }
        (Function::Read, Value::Map(accounts)) => {
            let balances = accounts.iter().map(|(name, _)| match reads.next()? {
                Value::Null => Some((name.clone(), Value::Int(0))),
                balance => Some((name.clone(), balance.clone())),
            });
            balances.collect::<Option<_>>().map(Value::Map)
        }
        (_, transfer) => Some(transfer.clone()),
    }
}

fn rows(found: &Value, value: &Value) -> Option<Value> {
    let row = |number: &Value| Value::list([number.clone(), value.clone()]);
    match found {
        Value::Null => Some(Value::list([])),
        Value::List(numbers) => Some(Value::list(numbers.iter().map(row))),
        _ => None,
    }
}
