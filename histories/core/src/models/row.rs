//! The columns of the table of models.

use crate::models::function::Function;
use crate::value::Value;

/// Everything that readers and reports need to know about a model.
pub struct ModelRow {
    pub(crate) contents: Contents,
    /// Each function with its argument and its answer, in the order in which errors list them.
    pub(crate) functions: &'static [(Function, Takes, Tells)],
    /// Other words for functions; the scanner must know each as a `Word`.
    pub(crate) synonyms: &'static [(&'static str, Function)],
    /// Whether every call must name a key.
    pub needs_key: bool,
    /// Whether clients may call `drain`, which pairing unfolds into dequeues.
    pub(crate) drains: bool,
    pub(crate) guess: Guess,
}

/// The kind of contents that an object of a model holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Contents {
    /// One value, which updates replace; null at first.
    Value,
    /// A sum; 0 at first.
    Number,
    /// Distinct elements.
    Set,
    /// Elements in the order of their arrival.
    Sequence,
    /// Elements that may repeat; the model chooses which one leaves next.
    Bag,
    /// The process that holds a lock.
    Holder,
}

impl Contents {
    /// Whether the object is a collection, which starts empty.
    pub fn has_elements(self) -> bool {
        matches!(self, Contents::Set | Contents::Sequence | Contents::Bag)
    }
}

/// When a file that names no model is read as this one. The first row that fits wins.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Guess {
    /// The model is never inferred; a header or `--model` must name it.
    Never,
    /// The model is inferred if clients call only its functions, without synonyms.
    OnlyItsFunctions,
    /// The model is inferred if clients call at least one function of each list.
    OneOfEach(&'static [&'static [&'static str]]),
}

/// The argument that a function takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Takes {
    /// The function takes no argument. A value that is given anyway is ignored.
    Nothing,
    /// The function requires an argument of this shape.
    Needed(Shape),
    /// The function takes an argument of this shape, which may be null or absent.
    Optional(Shape),
    /// No argument, null or 1. The call adds this number.
    Step(i64),
    /// A count, which is 1 if it is absent or null. The call adds the count times this number.
    Steps(i64),
}

/// The answer that a completed function returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tells {
    /// The function has no answer that is judged.
    Nothing,
    /// An answer of this shape in the field `value`.
    Value(Shape),
    /// The element at the call's offset, in the field `result`; null past the end.
    Element,
    /// An optional answer of this shape in the field `result`.
    Result(Shape),
    /// Whether a compare-and-set matched, and otherwise the value that it found.
    Comparison,
}

/// The required type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// Anything.
    Any,
    /// An integer of 64 bits.
    Int,
    /// An integer from 0 on.
    Offset,
    /// A list of two.
    Pair,
    /// A list.
    List,
    /// A string.
    Text,
    /// True or false.
    Truth,
}

impl Shape {
    /// Whether a value has this shape.
    pub fn admits(self, value: &Value) -> bool {
        match self {
            Shape::Any => true,
            Shape::Int => matches!(value, Value::Int(_)),
            Shape::Offset => matches!(value, Value::Int(0..)),
            Shape::Pair => matches!(value, Value::List(items) if items.len() == 2),
            Shape::List => matches!(value, Value::List(_)),
            Shape::Text => matches!(value, Value::Str(_)),
            Shape::Truth => matches!(value, Value::Bool(_)),
        }
    }

    pub(crate) fn expected(self) -> &'static str {
        match self {
            Shape::Any => "a number, a string or any other JSON",
            Shape::Int => "a whole number that fits 64 bits",
            Shape::Offset => "an offset (0, 1, ...)",
            Shape::Pair => "a pair [old, new]",
            Shape::List => "a list",
            Shape::Text => "a string",
            Shape::Truth => "true or false",
        }
    }

    /// Returns the value if it has this shape, and otherwise an example that does.
    pub fn like(self, value: Value) -> Value {
        match self {
            _ if self.admits(&value) => value,
            Shape::Truth => Value::Bool(true),
            Shape::Int | Shape::Offset => Value::Int(0),
            Shape::Pair => Value::list([Value::Int(0), Value::Int(1)]),
            Shape::List => Value::list([value]),
            Shape::Any | Shape::Text => Value::str(""),
        }
    }
}
