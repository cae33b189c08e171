//! The formats, and the options for reading them.

/// A way to write a history down. Later versions may know more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Format {
    /// History format version 1: a header and events, one JSON object a line.
    JsonLines,
    /// Jepsen's and Knossos' EDN: maps, bare or in a vector or list.
    Edn,
    /// Lines such as `INFO  jepsen.util - 3 :invoke :write 2`, from Porcupine's test data.
    PorcupineLog,
    /// Lines such as `{:process 0, :type :invoke, :f :append, :key "0", :value "x"}`, from
    /// Porcupine's test data; each key starts as the empty string.
    PorcupineKv,
    /// Jepsen's `history.txt`: process, type, function, value and error, with tabs between them.
    JepsenText,
    /// Jepsen's `jepsen.log`, which has such events among other lines.
    JepsenLog,
    /// JSON as own recorders write it: an object for each event, or for each operation with its
    /// start and its end, in a list or one after the other.
    Records,
    /// CSV, with a row for each event or operation.
    Table,
    /// Transactions as Plume, PolySI and IsoVista write them: `w(key,value,session,transaction)`.
    Plume,
    /// Transactions as AWDIT's tests have them: `w key value`.
    Awdit,
    /// dbcop's transactions, in bincode, JSON or text.
    Dbcop,
    /// Cobra's binary logs of transactions.
    Cobra,
}

/// The meaning of a failed compare-and-set in a recording of a foreign format. May gain variants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum FailedCas {
    /// The failure means only that the operation had no effect.
    Silent,
    /// The failure means that the comparison did not match.
    Mismatch,
    /// The failure is a mismatch if it reports the value that was found, or if its error is one of
    /// [`NAMES_THE_VALUE`](crate::edn::NAMES_THE_VALUE). Otherwise it only had no effect.
    #[default]
    Detect,
}

/// Whether the values in EDN are pairs of a key and a value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Keyed {
    /// Values are pairs if reads ask for `[k nil]`. Without reads, they are pairs if one is tagged
    /// as a tuple, or if every call's value is a pair and that of every cas `[k [old new]]`.
    #[default]
    Detect,
    /// Every value is a `[key value]` pair; anything else is an error.
    Yes,
    /// Values are never split into a key and a value.
    No,
}

/// How to read a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadOptions {
    /// The format; `None` looks at the content.
    pub format: Option<Format>,
    /// The meaning of a failed compare-and-set in EDN.
    pub failed_cas: FailedCas,
    /// Whether values in EDN are pairs of a key and a value.
    pub keyed: Keyed,
    /// Sort events by time instead of refusing times that go backwards.
    pub sort_by_time: bool,
}

impl Format {
    /// The first four formats. Its length is part of its type, so later ones are only in
    /// [`Format::all`].
    pub const ALL: [Format; 4] = [
        Format::JsonLines,
        Format::Edn,
        Format::PorcupineLog,
        Format::PorcupineKv,
    ];

    /// Every format, in the order of the documentation.
    pub fn all() -> impl Iterator<Item = Format> {
        [
            Format::JsonLines,
            Format::Edn,
            Format::PorcupineLog,
            Format::PorcupineKv,
            Format::JepsenText,
            Format::JepsenLog,
            Format::Records,
            Format::Table,
            Format::Plume,
            Format::Awdit,
            Format::Dbcop,
            Format::Cobra,
        ]
        .into_iter()
    }

    /// The word on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Format::JsonLines => "jsonl",
            Format::Edn => "edn",
            Format::PorcupineLog => "porcupine-log",
            Format::PorcupineKv => "porcupine-kv",
            Format::JepsenText => "jepsen-txt",
            Format::JepsenLog => "jepsen-log",
            Format::Records => "json-records",
            Format::Table => "csv",
            Format::Plume => "plume",
            Format::Awdit => "awdit",
            Format::Dbcop => "dbcop",
            Format::Cobra => "cobra",
        }
    }

    /// The format of that name, or of the program that writes it, if there is one.
    pub fn from_name(word: &str) -> Option<Self> {
        match word {
            "json" | "json-lines" | "testimony" => Some(Format::JsonLines),
            "jepsen" | "knossos" => Some(Format::Edn),
            "polysi" => Some(Format::Plume),
            "porcupine-etcd" => Some(Format::PorcupineLog),
            _ => Format::all().find(|format| format.name() == word),
        }
    }
}
