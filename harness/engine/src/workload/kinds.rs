//! The table of workloads: one row for each kind. A model needs no row; without one, Testimony
//! checks its histories but records none.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_core::Function::{
    Acquire, Add, Append, Batch, Cas, CommitOffset, CommittedOffset, Contains, Dequeue, Echo,
    Enqueue, Generate, Poll, Read, Release, Remove, Renew, Send, Transfer, Txn, Watch, Write,
};
use testimony_core::{Function, Header, Model, Promise, Verb};

use super::generator::Generator;
use super::generators::bank::Bank;
use super::generators::barrier::Barriers;
use super::generators::declared::DeclaredOperations;
use super::generators::objects::Objects;
use super::generators::objects::key::KeyKind;
use super::generators::objects::locks::{Holding, Locks};
use super::generators::single::{Argument, SingleObject};
use super::generators::streams::Streams;
use super::generators::transactions::Transactions;
use super::generators::transactions::TxnShape::{Mixed, UpdateOrRead};
use super::generators::watchers::Watchers;
use super::params::{Mix, WorkloadParams};
use crate::chance::Chance;

pub(crate) struct WorkloadRow {
    name: &'static str,
    /// The fields of [`Mix`] that the workload uses.
    pub(crate) weighted: &'static [&'static str],
    /// The workload's own names for weights, each with the field of [`Mix`] that stores the weight.
    pub(crate) weight_names: &'static [(&'static str, &'static str)],
    default_mix: fn() -> Mix,
    /// The model that its histories are checked against.
    model: Model,
    /// The promise that its histories are judged by, if that is not linearizability. A plan has to
    /// name the duration of a lease and the permits of a semaphore, which are examples here.
    pub(crate) promise: Option<Promise>,
    /// Whether a target must list the workload explicitly. Supporting its model is not enough if it
    /// calls more than a plain lock allows.
    pub(crate) must_be_listed: bool,
    /// Whether a client may keep a watch or a subscription open from one call to the next.
    pub(crate) has_subscribers: bool,
    /// The operations that the workload invokes.
    functions: &'static [Function],
    /// The operation that reveals the effects of the others.
    watch: &'static Function,
    /// The fewest keys that the workload needs.
    pub(crate) keys_min: u32,
    /// Adds what the checker must know to the header of a history.
    pub(crate) describe: fn(&mut Header),
    /// Changes the parameters that all workloads start from.
    defaults: fn(WorkloadParams) -> WorkloadParams,
    pub(super) generator: fn(u64, &WorkloadParams) -> Box<dyn Generator>,
}

impl WorkloadRow {
    /// The workload's own name for the weight in this field of [`Mix`], if it has one.
    fn own_name_of(&self, field: &str) -> Option<&'static str> {
        let (name, _) = self
            .weight_names
            .iter()
            .find(|(_, stored)| *stored == field)?;
        Some(name)
    }
}

/// The defaults of a workload's row. Each row of the table states only what differs.
const USUAL: WorkloadRow = WorkloadRow {
    name: "",
    weighted: &[],
    weight_names: &[],
    default_mix: Mix::default,
    model: Model::Kv,
    promise: None,
    must_be_listed: false,
    has_subscribers: false,
    functions: &[],
    watch: &Read,
    keys_min: 1,
    describe: |_| (),
    defaults: |usual| usual,
    generator: |seed, params| Box::new(Objects::new(seed, params, KeyKind::Plain)),
};

/// A row is `Kind = "name" [weights] { fields }`. The weight `write as "transfer": 60` is called
/// `transfer`, is 60 by default, and is stored in [`Mix::write`], because `Mix` cannot gain fields.
macro_rules! workloads {
    ($(
        $(#[$attribute:meta])*
        $kind:ident = $name:literal [$($stored:ident $(as $own:literal)?: $weight:literal),*] {
            $($field:ident: $value:expr,)*
        }
    )*) => {
        /// The kind of workload, which fixes the operations and the model. Later versions may add
        /// variants.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
        #[derive(Serialize, Deserialize)]
        pub enum WorkloadKind {
            $($(#[$attribute])* #[serde(rename = $name)] $kind,)*
        }

        impl WorkloadKind {
            /// Every kind.
            pub fn all() -> impl Iterator<Item = Self> {
                [$(WorkloadKind::$kind),*].into_iter()
            }

            pub(crate) fn row(self) -> &'static WorkloadRow {
                match self {
                    $(WorkloadKind::$kind => const { &WorkloadRow {
                        name: $name,
                        weighted: &[$(stringify!($stored)),*],
                        weight_names: &[$($(($own, stringify!($stored)),)?)*],
                        default_mix: || Mix { $($stored: $weight,)* ..Mix::default() },
                        $($field: $value,)*
                        ..USUAL
                    } },)*
                }
            }
        }
    };
}

workloads! {
    /// A map: read, write, cas, contains, remove; append on keys of its own.
    #[default]
    Kv = "kv" [read: 50, write: 18, cas: 17, append: 9, contains: 4, remove: 2] {
        model: Model::Kv,
        functions: &[Read, Write, Cas, Contains, Remove, Append],
    }
    /// Registers: read, write.
    Register = "register" [read: 50, write: 50] {
        model: Model::Register,
        functions: &[Read, Write],
    }
    /// Registers: read, write, cas.
    #[serde(alias = "lin-kv")]
    CasRegister = "cas-register" [read: 45, write: 25, cas: 30] {
        model: Model::CasRegister,
        functions: &[Read, Write, Cas],
    }
    /// Counters: read, add.
    Counter = "counter" [read: 45, add: 55] {
        model: Model::Counter,
        functions: &[Read, Add],
        generator: |seed, params| Box::new(Objects::new(seed, params, KeyKind::Counter)),
    }
    /// A map of strings that are only appended to, read, looked for and removed.
    Append = "append" [read: 45, append: 50, contains: 3, remove: 2] {
        model: Model::Kv,
        functions: &[Read, Append, Contains, Remove],
        generator: |seed, params| Box::new(Objects::new(seed, params, KeyKind::Text)),
    }
    /// Keys that are set once: cas from null, which proposes, read and contains.
    Propose = "propose" [read: 45, cas: 50, contains: 5] {
        model: Model::Kv,
        functions: &[Read, Cas, Contains],
        // Keys retire after few operations, since each can be set only once.
        defaults: |usual| WorkloadParams { operations_per_key: 10, contention: 50, ..usual },
        generator: |seed, params| Box::new(Objects::new(seed, params, KeyKind::Plain).proposing()),
    }
    /// Sets: read, add, remove, contains.
    Set = "set" [read: 35, add: 40, contains: 15, remove: 10] {
        model: Model::Set,
        functions: &[Read, Add, Remove, Contains],
        generator: |seed, params| Box::new(Objects::new(seed, params, KeyKind::Set)),
    }
    /// Queues: enqueue, dequeue. At the end they are emptied.
    Queue = "queue" [enqueue: 50, dequeue: 50] {
        model: Model::Queue,
        functions: &[Enqueue, Dequeue],
        watch: &Dequeue,
        // Queues retire early to keep the check short: each dequeue with an unknown outcome may
        // have taken any value.
        defaults: |usual| WorkloadParams { operations_per_key: 150, unknowns_per_key: 4, ..usual },
        generator: |seed, params| Box::new(Objects::new(seed, params, KeyKind::Queue)),
    }
    /// Logs: append, and read of the whole log or of the element at an offset.
    Log = "log" [read: 50, append: 50] {
        model: Model::Log,
        functions: &[Append, Read],
        defaults: |usual| WorkloadParams { offsets: 40, ..usual },
        generator: |seed, params| Box::new(Objects::new(seed, params, KeyKind::Log)),
    }
    /// Locks: acquire and release. A process releases its lock before it acquires another.
    Lock = "lock" [acquire: 50, release: 50] {
        model: Model::Mutex,
        functions: &[Acquire, Release],
        watch: &Acquire,
        // A lock retires after one unknown outcome, since a process that holds it without knowing
        // never releases it.
        defaults: |usual| WorkloadParams { unknowns_per_key: 1, ..usual },
        generator: |seed, params| Box::new(Locks::new(seed, params, 0)),
    }
    /// Leader election: the elected process acquires a lock, and releases it when it resigns.
    Election = "election" [acquire: 50, release: 50] {
        model: Model::Mutex,
        functions: &[Acquire, Release],
        watch: &Acquire,
        // All processes compete for the same few locks.
        defaults: |usual| WorkloadParams { keys: 2, unknowns_per_key: 1, ..usual },
        generator: |seed, params| Box::new(Locks::new(seed, params, 80)),
    }
    /// Barriers: a process appends its name to a text, and reads it until enough have arrived.
    Barrier = "barrier" [read: 50, append: 50] {
        model: Model::Kv,
        functions: &[Append, Read],
        generator: |_, _| Box::new(Barriers::default()),
    }
    /// Transactions that read lists and append to them.
    #[serde(alias = "txn-list-append")]
    Txn = "txn" [read: 50, append: 50] {
        model: Model::Txn,
        functions: &[Txn],
        defaults: |usual| colliding(&usual, 8, 24),
        generator: |seed, params| Box::new(Transactions::new(seed, params, Verb::Append, Mixed)),
    }
    /// Transactions that read registers, write them and delete them.
    #[serde(alias = "txn-rw-register")]
    RwRegister = "rw-register" [
        read: 60, cas as "read-then-write": 40, write: 0, remove as "delete": 0
    ] {
        model: Model::Txn,
        functions: &[Txn],
        defaults: |usual| colliding(&usual, 8, 24),
        generator: |seed, params| Box::new(Transactions::new(seed, params, Verb::Write, Mixed)),
    }
    /// Transfers between accounts, and reads of all balances.
    Bank = "bank" [read: 40, write as "transfer": 60] {
        model: Model::Txn,
        functions: &[Read, Transfer],
        keys_min: 2,
        describe: Bank::describe,
        defaults: |usual| colliding(&usual, 8, 24),
        generator: |seed, params| Box::new(Bank::new(seed, params)),
    }
    /// Single writes to fresh keys, and transactions that read several keys.
    LongFork = "long-fork" [read: 55, write: 45] {
        model: Model::Txn,
        functions: &[Txn],
        keys_min: 2,
        defaults: |usual| colliding(&usual, 4, 1),
        generator: |seed, params| {
            Box::new(Transactions::new(seed, params, Verb::Write, UpdateOrRead))
        },
    }
    /// Transactions that select the rows with a value, then insert one.
    Predicate = "predicate" [read as "select": 20, write as "insert": 80] {
        model: Model::Txn,
        functions: &[Txn],
        defaults: |usual| colliding(&usual, 2, 2),
        generator: |seed, params| {
            Box::new(Transactions::new(seed, params, Verb::Insert, UpdateOrRead))
        },
    }
    /// One set that only grows, and has to converge.
    GSet = "g-set" [read: 50, add: 50] {
        model: Model::Set,
        promise: Some(Promise::Eventual(None)),
        functions: &[Read, Add],
        generator: |seed, params| Box::new(SingleObject::new(seed, params, Argument::Element)),
    }
    /// A set as in `g-set`, whose elements Maelstrom programs get as `broadcast` messages.
    Broadcast = "broadcast" [read: 50, add: 50] {
        model: Model::Set,
        promise: Some(Promise::Eventual(None)),
        functions: &[Read, Add],
        generator: |seed, params| Box::new(SingleObject::new(seed, params, Argument::Element)),
    }
    /// One counter that only grows, and has to converge.
    GCounter = "g-counter" [read: 50, add: 50] {
        model: Model::Counter,
        promise: Some(Promise::Eventual(None)),
        functions: &[Read, Add],
        generator: |seed, params| Box::new(SingleObject::new(seed, params, Argument::Increment)),
    }
    /// One counter that grows and shrinks, and has to converge.
    PnCounter = "pn-counter" [read: 50, add: 50] {
        model: Model::Counter,
        promise: Some(Promise::Eventual(None)),
        functions: &[Read, Add],
        generator: |seed, params| Box::new(SingleObject::new(seed, params, Argument::Amount)),
    }
    /// Requests for ids, which must all differ.
    UniqueIds = "unique-ids" [read as "generate": 100] {
        model: Model::UniqueIds,
        promise: Some(Promise::Unique),
        functions: &[Generate],
        generator: |seed, params| Box::new(SingleObject::new(seed, params, Argument::Nothing)),
    }
    /// Texts that the system has to send back.
    Echo = "echo" [read as "echo": 100] {
        model: Model::Echo,
        promise: Some(Promise::Echo),
        functions: &[Echo],
        generator: |seed, params| Box::new(SingleObject::new(seed, params, Argument::Text)),
    }
    /// Streams: sends, polls from an offset, and committed offsets.
    #[serde(alias = "kafka")]
    Stream = "stream" [
        append as "send": 45,
        read as "poll": 45,
        write as "commit-offset": 6,
        contains as "committed-offset": 4
    ] {
        model: Model::Stream,
        promise: Some(Promise::Stream(None)),
        has_subscribers: true,
        functions: &[Send, Poll, CommitOffset, CommittedOffset],
        defaults: |usual| WorkloadParams { keys: 4, operations_per_key: 100, ..usual },
        generator: |seed, params| Box::new(Streams::new(seed, params)),
    }
    /// Semaphores, of which a process holds one permit at a time.
    Semaphore = "semaphore" [acquire: 50, release: 50] {
        model: Model::Mutex,
        promise: Some(Promise::Semaphore(2)),
        must_be_listed: true,
        functions: &[Acquire, Release],
        watch: &Acquire,
        defaults: |usual| WorkloadParams { keys: 1, unknowns_per_key: 1, ..usual },
        generator: |seed, params| Box::new(Locks::new(seed, params, 0)),
    }
    /// Locks that their holder acquires again, and releases as often.
    ReentrantLock = "reentrant-lock" [acquire: 50, release: 50] {
        model: Model::Mutex,
        promise: Some(Promise::Reentrant),
        must_be_listed: true,
        functions: &[Acquire, Release],
        watch: &Acquire,
        defaults: |usual| WorkloadParams { keys: 2, unknowns_per_key: 1, ..usual },
        generator: |seed, params| Box::new(Locks::new(seed, params, 35).holding(Holding::Nests)),
    }
    /// Leases that their holder renews. The weight of `renew` counts against that of `release`.
    Lease = "lease" [acquire: 50, release: 5, write as "renew": 45] {
        model: Model::Mutex,
        promise: Some(Promise::Lease(Duration::from_secs(10))),
        must_be_listed: true,
        functions: &[Acquire, Release, Renew],
        watch: &Acquire,
        defaults: |usual| WorkloadParams { keys: 2, unknowns_per_key: 1, ..usual },
        generator: |seed, params| {
            Box::new(Locks::new(seed, params, renewals(params)).holding(Holding::Renews))
        },
    }
    /// Updates that get revisions, and watches of prefixes that resume where they stopped.
    Watch = "watch" [read as "watch": 45, write: 30, remove: 12, cas as "batch": 13] {
        model: Model::Watch,
        promise: Some(Promise::Watch(None)),
        has_subscribers: true,
        functions: &[Write, Remove, Batch, Watch],
        defaults: |usual| WorkloadParams { keys: 2, ..usual },
        generator: |seed, params| Box::new(Watchers::new(seed, params)),
    }
    /// The operations that `[system.workload]` declares for a model of the user's own.
    Own = "own" [read: 100] {
        model: Model::Own,
        // Keys retire early, since each new state costs the checker a request to the user's model
        // program.
        defaults: |usual| WorkloadParams { operations_per_key: 60, unknowns_per_key: 3, ..usual },
        generator: |seed, params| Box::new(DeclaredOperations::new(seed, params)),
    }
}

/// Maelstrom's names for workloads that have another one here.
const ALIASES: [(&str, WorkloadKind); 4] = [
    ("lin-kv", WorkloadKind::CasRegister),
    ("txn-list-append", WorkloadKind::Txn),
    ("txn-rw-register", WorkloadKind::RwRegister),
    ("kafka", WorkloadKind::Stream),
];

/// How often, in percent, the holder of a lease renews it instead of releasing it.
fn renewals(params: &WorkloadParams) -> u32 {
    let renew = u64::from(params.mix.write);
    let release = u64::from(params.mix.release);
    u32::try_from(100 * renew / (renew + release).max(1)).expect("a percentage")
}

/// Transactions on `keys` live keys, each retired after `updates`. Only concurrent transactions
/// test isolation, so they start in large bursts.
fn colliding(usual: &WorkloadParams, keys: u32, updates: u32) -> WorkloadParams {
    WorkloadParams {
        keys,
        operations_per_key: updates,
        burst: 8,
        ..*usual
    }
}

impl WorkloadKind {
    /// Whether its calls are transactions, which are judged at an isolation level.
    pub fn is_transactional(self) -> bool {
        self.model() == Model::Txn
    }

    /// The word in plans and on the command line.
    pub fn name(self) -> &'static str {
        self.row().name
    }

    /// The kind of that name, if there is one.
    pub fn from_name(word: &str) -> Option<Self> {
        let alias = ALIASES
            .iter()
            .find(|(name, _)| *name == word)
            .map(|(_, kind)| *kind);
        alias.or_else(|| WorkloadKind::all().find(|kind| kind.name() == word))
    }

    /// The operations that a mix of this kind has, by name, each with its weight.
    pub(crate) fn operations(self, mix: &Mix) -> Vec<(String, u32)> {
        let named = |(f, weight): (Function, u32)| {
            let own = self.row().own_name_of(f.name());
            (own.unwrap_or(f.name()).to_owned(), weight)
        };
        let weights = mix.weights().into_iter();
        weights
            .filter(|(_, weight)| *weight > 0)
            .map(named)
            .collect()
    }

    /// The name under which a system offers the operation whose weight is in this field of [`Mix`].
    pub(super) fn system_operation(self, field: &str) -> &str {
        match self.row().own_name_of(field) {
            Some(own) => own,
            None if self == WorkloadKind::Propose && field == "cas" => "create",
            None => field,
        }
    }

    /// The names of the operations that a mix of this kind needs of a system.
    pub fn system_operations(self, mix: &Mix) -> Vec<String> {
        if self.is_transactional() {
            return vec!["txn".to_owned()];
        }
        let weights = mix.weights().into_iter();
        weights
            .filter(|(_, weight)| *weight > 0)
            .map(|(f, _)| self.system_operation(f.name()).to_owned())
            .collect()
    }

    /// The model that its histories are checked against.
    pub fn model(self) -> Model {
        self.row().model
    }

    /// The operations that it can invoke.
    pub fn functions(self) -> &'static [Function] {
        self.row().functions
    }

    /// The operation that reveals the effects of the others.
    pub fn watch(self) -> Function {
        self.row().watch.clone()
    }

    /// The mix of a run that asks for no other. Close to half of it are reads: a lost write goes
    /// unnoticed unless a read comes before the next write.
    pub fn default_mix(self) -> Mix {
        (self.row().default_mix)()
    }
}

impl FromStr for WorkloadKind {
    type Err = String;

    /// Like [`from_name`](Self::from_name), with an error that says what to choose instead.
    fn from_str(word: &str) -> Result<Self, String> {
        Self::from_name(word).ok_or_else(|| refusal(word, &Self::all().collect::<Vec<_>>()))
    }
}

fn refusal(word: &str, kinds: &[WorkloadKind]) -> String {
    let model = Model::from_name(word);
    let fitting = kinds
        .iter()
        .filter(|kind| model.is_none_or(|model| kind.model() == model));
    let names = fitting
        .map(|kind| kind.name())
        .collect::<Vec<_>>()
        .join(", ");
    match model {
        None => format!("unknown workload `{word}`; choose from {names}"),
        Some(_) if names.is_empty() => format!(
            "model `{word}` has no workload; record a history with your own client and run \
             `testimony check --model {word}` on it"
        ),
        Some(_) => format!("`{word}` is a model, not a workload; choose from {names}"),
    }
}

impl fmt::Display for WorkloadKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl WorkloadParams {
    /// The workload of a run that asks for nothing else.
    pub fn of(name: WorkloadKind) -> Self {
        (name.row().defaults)(WorkloadParams {
            name,
            keys: 5,
            operations_per_key: 300,
            unknowns_per_key: 12,
            roam: 25,
            contention: 10,
            burst: 4,
            read_back: 2,
            final_reads: 3,
            offsets: 0,
            mix: name.default_mix(),
        })
    }

    /// Draws one of the row's weights, and returns its name.
    pub(super) fn draw(&self, chance: &mut Chance) -> &'static str {
        let row = self.name.row();
        let drawn = self.mix.draw(chance).unwrap_or(Read);
        let plain = || {
            row.weighted
                .iter()
                .copied()
                .find(|field| *field == drawn.name())
        };
        row.own_name_of(drawn.name())
            .or_else(plain)
            .unwrap_or("read")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_tells_a_misspelling_from_a_model() {
        let error = |word: &str| word.parse::<WorkloadKind>().unwrap_err();
        assert_eq!("lock".parse(), Ok(WorkloadKind::Lock));
        assert!(error("lokc").starts_with("unknown workload `lokc`; choose from kv, "));
        assert!(error("mutex").contains("not a workload; choose from lock, election, semaphore"));
        assert!(refusal("queue", &[WorkloadKind::Kv]).starts_with("model `queue` has no workload"));
    }
}
