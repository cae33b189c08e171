//! The table of models. One row adds a model to every reader, report and message.

use crate::models::function::Function::{
    self, Acquire, Add, Append, Assign, Batch, Cas, CommitOffset, CommittedOffset, Contains,
    Decrement, Dequeue, Echo, Enqueue, Generate, Increment, Poll, Read, Release, Remove, Renew,
    Send, Subscribe, Transfer, Txn, Watch, Write,
};
use crate::models::row::Shape::{Any, Int, List, Offset, Pair, Text, Truth};
use crate::models::row::{Contents, Guess, ModelRow, Takes, Tells};

/// Makes the enum and its rows from one list, so that they cannot disagree.
macro_rules! models {
    ($($(#[$doc:meta])* $variant:ident = $name:literal { $($column:tt)* })*) => {
        /// The objects that a history can be checked against.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum Model {
            $($(#[$doc])* $variant,)*
        }

        pub(super) const MODELS: &[Model] = &[$(Model::$variant),*];
        pub(super) const NAMES: &[&str] = &[$($name),*];
        pub(super) const ROWS: &[ModelRow] = &[$(ModelRow { $($column)* ..DEFAULTS }),*];
    };
}

/// The default for each field that a model's row leaves out.
const DEFAULTS: ModelRow = ModelRow {
    contents: Contents::Value,
    functions: &[],
    synonyms: &[],
    needs_key: false,
    drains: false,
    guess: Guess::Never,
};

const STORE_WORDS: &[(&str, Function)] = &[
    ("get", Read),
    ("set", Write),
    ("put", Write),
    ("delete", Remove),
];

// New rows go last, since `Model::BASIC` is the first eight.
models! {
    /// Read and write.
    Register = "register" {
        contents: Contents::Value,
        functions: &[
            (Read, Takes::Nothing, Tells::Value(Any)),
            (Write, Takes::Needed(Any), Tells::Nothing),
        ],
        synonyms: STORE_WORDS,
        guess: Guess::OnlyItsFunctions,
    }
    /// Read, write, compare-and-set.
    CasRegister = "cas-register" {
        contents: Contents::Value,
        functions: &[
            (Read, Takes::Nothing, Tells::Value(Any)),
            (Write, Takes::Needed(Any), Tells::Nothing),
            (Cas, Takes::Needed(Pair), Tells::Comparison),
        ],
        synonyms: STORE_WORDS,
        guess: Guess::OnlyItsFunctions,
    }
    /// A map from keys to values.
    Kv = "kv" {
        contents: Contents::Value,
        functions: &[
            (Read, Takes::Nothing, Tells::Value(Any)),
            (Write, Takes::Needed(Any), Tells::Nothing),
            (Cas, Takes::Needed(Pair), Tells::Comparison),
            (Contains, Takes::Nothing, Tells::Result(Truth)),
            (Remove, Takes::Nothing, Tells::Result(Truth)),
            (Append, Takes::Needed(Text), Tells::Nothing),
            (Increment, Takes::Steps(1), Tells::Result(Int)),
            (Decrement, Takes::Steps(-1), Tells::Result(Int)),
            (Add, Takes::Needed(Int), Tells::Result(Int)),
        ],
        synonyms: STORE_WORDS,
        needs_key: true,
        guess: Guess::OneOfEach(&[
            &["increment", "decrement"],
            &["write", "set", "put", "cas", "remove", "delete"],
        ]),
    }
    /// A number that is added to.
    Counter = "counter" {
        contents: Contents::Number,
        functions: &[
            (Read, Takes::Nothing, Tells::Value(Int)),
            (Add, Takes::Needed(Int), Tells::Result(Int)),
            (Increment, Takes::Step(1), Tells::Result(Int)),
            (Decrement, Takes::Step(-1), Tells::Result(Int)),
        ],
        synonyms: &[("get", Read)],
        guess: Guess::OneOfEach(&[&["increment", "decrement"]]),
    }
    /// A set of elements.
    Set = "set" {
        contents: Contents::Set,
        functions: &[
            (Read, Takes::Nothing, Tells::Value(List)),
            (Add, Takes::Needed(Any), Tells::Result(Truth)),
            (Remove, Takes::Needed(Any), Tells::Result(Truth)),
            (Contains, Takes::Needed(Any), Tells::Result(Truth)),
        ],
        synonyms: &[("broadcast", Add)],
        guess: Guess::OneOfEach(&[&["broadcast"]]),
    }
    /// First in, first out.
    Queue = "queue" {
        contents: Contents::Sequence,
        functions: &[
            (Enqueue, Takes::Needed(Any), Tells::Nothing),
            (Dequeue, Takes::Nothing, Tells::Value(Any)),
        ],
        drains: true,
        guess: Guess::OnlyItsFunctions,
    }
    /// A lock with an owner.
    Mutex = "mutex" {
        contents: Contents::Holder,
        functions: &[
            (Acquire, Takes::Nothing, Tells::Result(Any)),
            (Release, Takes::Nothing, Tells::Nothing),
            (Renew, Takes::Nothing, Tells::Result(Truth)),
        ],
        guess: Guess::OnlyItsFunctions,
    }
    /// An append-only list.
    Log = "log" {
        contents: Contents::Sequence,
        functions: &[
            (Append, Takes::Needed(Any), Tells::Result(Offset)),
            (Read, Takes::Optional(Offset), Tells::Value(List)),
        ],
    }
    /// Whole numbers, of which the least leaves first.
    PriorityQueue = "priority-queue" {
        contents: Contents::Bag,
        functions: &[
            (Enqueue, Takes::Needed(Int), Tells::Nothing),
            (Dequeue, Takes::Nothing, Tells::Value(Any)),
        ],
    }
    /// Transactions over many keys, each a list or a register; or a bank.
    Txn = "txn" {
        functions: &[
            (Txn, Takes::Needed(List), Tells::Value(List)),
            (Read, Takes::Nothing, Tells::Value(Any)),
            (Write, Takes::Needed(Any), Tells::Nothing),
            (Append, Takes::Needed(Any), Tells::Nothing),
            (Remove, Takes::Nothing, Tells::Nothing),
            (Transfer, Takes::Needed(Any), Tells::Nothing),
        ],
        synonyms: &[("get", Read), ("set", Write), ("put", Write), ("delete", Remove)],
        guess: Guess::OneOfEach(&[&["txn", "transfer"]]),
    }
    /// Any functions, whose meaning a program of the user's own gives.
    Own = "own" {}
    /// A source of ids, each of which is given out once.
    UniqueIds = "unique-ids" {
        contents: Contents::Set,
        functions: &[(Generate, Takes::Nothing, Tells::Value(Any))],
        guess: Guess::OnlyItsFunctions,
    }
    /// A service that answers each call with its argument.
    Echo = "echo" {
        functions: &[(Echo, Takes::Needed(Any), Tells::Result(Any))],
        guess: Guess::OnlyItsFunctions,
    }
    /// Messages at offsets, which consumers poll in order.
    Stream = "stream" {
        contents: Contents::Sequence,
        functions: &[
            (Send, Takes::Needed(Any), Tells::Result(Offset)),
            (Poll, Takes::Optional(Offset), Tells::Result(Any)),
            (Assign, Takes::Optional(List), Tells::Nothing),
            (Subscribe, Takes::Nothing, Tells::Nothing),
            (CommitOffset, Takes::Needed(Offset), Tells::Nothing),
            (CommittedOffset, Takes::Nothing, Tells::Result(Int)),
        ],
        guess: Guess::OneOfEach(&[&["send"], &["poll"]]),
    }
    /// Keys whose changes have revisions, and watches that deliver those changes as events.
    Watch = "watch" {
        functions: &[
            (Write, Takes::Needed(Any), Tells::Result(Offset)),
            (Remove, Takes::Nothing, Tells::Result(Any)),
            (Batch, Takes::Needed(Any), Tells::Result(Offset)),
            (Watch, Takes::Optional(Offset), Tells::Result(Any)),
            (Read, Takes::Optional(Offset), Tells::Value(List)),
        ],
        synonyms: STORE_WORDS,
    }
}
