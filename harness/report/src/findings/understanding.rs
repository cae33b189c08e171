//! Says in one line how `testimony check` interpreted a file, so that a misreading shows at once.

use serde::Serialize;
use serde_json::value::Value as Json;
use testimony_core::compact::{Action, Fate};
use testimony_core::{CompactHistory, Contents, Counted, Model, Recording, Transactions, Warning};

use crate::decision::outcome::RunOutcome;
use crate::findings::report::Report;
use crate::words::phrase;

/// The operations of a history, counted by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Tally {
    /// Operations that took effect.
    pub completed: u64,
    /// Operations that certainly took no effect, silent compare-and-sets among them.
    pub failed: u64,
    /// Operations that may or may not have taken effect.
    pub unknown: u64,
    /// Compare-and-sets that found another value.
    pub mismatched: u64,
    /// Compare-and-sets that failed without saying whether they found another value.
    pub silent: u64,
    /// Records of a foreign file that are not judged.
    #[serde(skip_serializing_if = "is_zero")]
    pub left_out: u64,
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl Tally {
    /// Counts the records that a file's warnings say were left out. A history has the reads
    /// without an answer among its failed operations.
    #[must_use]
    pub fn with_left_out(mut self, recording: &Recording) -> Self {
        for warning in &recording.warnings {
            let Warning::Records { counted, times, .. } = warning else {
                continue;
            };
            if *counted == Counted::Unanswered {
                self.failed = self.failed.saturating_sub(*times);
            }
            if matches!(counted, Counted::Unanswered | Counted::LeftOut) {
                self.left_out += times;
            }
        }
        self
    }

    /// Counts transactions. O(n).
    pub fn of_transactions(history: &Transactions) -> Self {
        Tally {
            completed: history.count(Fate::Completed),
            failed: history.count(Fate::Failed),
            unknown: history.count(Fate::Unknown),
            ..Tally::default()
        }
    }

    /// Counts the operations of a history. O(n).
    pub fn of(history: &CompactHistory) -> Self {
        let mut tally = Tally::default();
        for row in history.rows() {
            match row.fate {
                Fate::Completed | Fate::Swapped => tally.completed += 1,
                Fate::NotSwapped => {
                    tally.completed += 1;
                    tally.mismatched += 1;
                }
                Fate::Failed => {
                    tally.failed += 1;
                    tally.silent += u64::from(row.action == Action::Cas);
                }
                Fate::Unknown => tally.unknown += 1,
            }
        }
        tally
    }
}

/// The line "read as": the model, keys, initial value, meaning of a failed cas, and counts.
pub(crate) fn line(report: &Report<'_>, tally: &Tally) -> String {
    let mut parts = vec![object(report)];
    parts.extend(comparisons(report, tally));
    parts.extend(clients(report));
    parts.extend(unread(report));
    let shows_operations = report.outcome() == RunOutcome::Violation;
    if shows_operations && report.recording.warnings.contains(&Warning::NoClients) {
        parts.push(Warning::NoClients.to_string());
    }
    if shows_operations && let Some(zero) = time_zero(report.recording) {
        parts.push(Warning::TimesCountedFrom { zero }.to_string());
    }
    let error = std::time::Duration::from_nanos(report.recording.header.clock_error());
    parts.extend((!error.is_zero()).then(|| format!("clocks may be wrong by {error:?}")));
    let left_out = match tally.left_out {
        0 => String::new(),
        some => format!(", {} left out", phrase::count(some)),
    };
    parts.push(format!(
        "{} completed, {} failed, {} unknown{left_out}",
        phrase::count(tally.completed),
        phrase::count(tally.failed),
        phrase::count(tally.unknown)
    ));
    parts.extend(lacks_updates(report).then(|| Warning::NoUpdateCompleted.to_string()));
    parts.join("; ")
}

/// Whether a history holds although no update completed.
fn lacks_updates(report: &Report<'_>) -> bool {
    let warnings = &report.recording.warnings;
    report.outcome() != RunOutcome::Violation && warnings.contains(&Warning::NoUpdateCompleted)
}

/// The records that did not complete, by reason.
fn groups(recording: &Recording) -> impl Iterator<Item = &Warning> {
    let warnings = recording.warnings.iter();
    warnings.filter(|warning| matches!(warning, Warning::Records { .. }))
}

/// The lines of the row "records": what did not complete, and then the reader's other remarks.
pub(crate) fn records(recording: &Recording) -> Vec<String> {
    let remarks = recording
        .warnings
        .iter()
        .filter(|warning| is_remark(warning));
    groups(recording)
        .chain(remarks)
        .map(ToString::to_string)
        .collect()
}

/// Whether a warning only says how records were read, and leaves the user nothing to do. Where the
/// verdict depends on it, a doubt asks the question.
fn is_remark(warning: &Warning) -> bool {
    match warning {
        Warning::NamedCaller { name, .. } => &**name == "nemesis",
        Warning::NoFinalNewline { .. }
        | Warning::IndicesRepeat { .. }
        | Warning::FreshProcess { .. }
        | Warning::LinesSkipped { .. }
        | Warning::NoSuccess { .. }
        | Warning::SuccessUntold { .. }
        | Warning::Excerpt { .. }
        | Warning::TimesWithoutUnit { .. }
        | Warning::CallsOverlap { .. }
        | Warning::NotJudged(_)
        | Warning::IdleEntry(_) => true,
        _ => false,
    }
}

/// One record of each function as written and as understood, line by line.
pub(crate) fn examples(recording: &Recording) -> Vec<String> {
    let examples = recording
        .warnings
        .iter()
        .filter(|warning| matches!(warning, Warning::Example { .. }));
    examples
        .flat_map(|example| Vec::from_iter(example.to_string().lines().map(str::to_owned)))
        .collect()
}

fn keys(report: &Report<'_>) -> usize {
    report.judgement.map_or(0, |judgement| judgement.partitions)
}

/// Such as "kv with 3 keys, each starting as null".
fn object(report: &Report<'_>) -> String {
    match (report.model, report.recording.header.has_real_time()) {
        (Model::Txn, true) => return "transactions in real time".to_owned(),
        (Model::UniqueIds | Model::Echo, _) => return report.model.to_string(),
        (Model::Txn, false) => return "transactions in sessions, without real time".to_owned(),
        _ => {}
    }
    let warned = |warning: &Warning| report.recording.warnings.contains(warning);
    let keys = match keys(report) as u64 {
        0 | 1 if !warned(&Warning::KeyedValues) => String::new(),
        keys => format!(" with {}", phrase::counted(keys, "key")),
    };
    let pairs = if warned(&Warning::KeyedValues) {
        " from pairs [key value]"
    } else {
        ""
    };
    let beginning = match (report.initial, report.model.contents()) {
        _ if report.is_initial_unknown => "with an unknown start".to_owned(),
        (_, Contents::Holder) => "free at first".to_owned(),
        (Some(value), _) => format!("starting as {}", phrase::value(value, 40)),
        (None, Contents::Number) => "starting at 0".to_owned(),
        (None, contents) if contents.has_elements() => "starting empty".to_owned(),
        (None, _) => "starting as null".to_owned(),
    };
    format!("{}{keys}{pairs}, {beginning}", report.model)
}

/// Describes how failed compare-and-sets were interpreted.
fn comparisons(report: &Report<'_>, tally: &Tally) -> Option<String> {
    let found = tally.mismatched;
    let silent = tally.silent;
    if found + silent == 0 {
        return None;
    }
    let another = format!("{} found another value", phrase::count(found));
    let say = if silent == 1 { "says" } else { "say" };
    let nothing = format!("{} {say} nothing", phrase::count(silent));
    let said = match (found, silent) {
        (_, 0) => another,
        (0, _) => nothing,
        _ => format!("{another}, {nothing}"),
    };
    let may_be_wrong = |warning: &Warning| matches!(warning, Warning::SilentCas { .. });
    let hint = if report.recording.warnings.iter().any(may_be_wrong) {
        " (if their errors mean that the value was another one: --failed-cas mismatch)"
    } else {
        ""
    };
    Some(format!("failed cas: {said}{hint}"))
}

/// The names of clients, where they have names: the first few, and those of the counterexample.
fn clients(report: &Report<'_>) -> Option<String> {
    const MOST: usize = 8;
    let mut named = report
        .recording
        .warnings
        .iter()
        .filter_map(|warning| match warning {
            Warning::NamedClients { clients } => Some(clients),
            _ => None,
        });
    let clients = named.next()?;

    let shown = report.scene().unwrap_or_default().processes();
    let mut names = Vec::new();
    for (place, (name, process)) in clients.iter().enumerate() {
        if place < MOST || shown.contains(process) {
            names.push(format!("{} is p{process}", phrase::printable(name)));
        }
    }
    if clients.len() > names.len() {
        names.push("...".to_owned());
    }
    Some(format!(
        "clients: {} (--not-client NAME leaves one out)",
        names.join(", ")
    ))
}

/// Names the unread fields, which may be a key or an answer under another name.
fn unread(report: &Report<'_>) -> Option<String> {
    report
        .recording
        .warnings
        .iter()
        .find_map(|warning| match warning {
            Warning::NamesUnread { names } => {
                let names = names.iter().map(|name| phrase::printable(name));
                Some(format!(
                    "not read: {}",
                    names.collect::<Vec<_>>().join(", ")
                ))
            }
            _ => None,
        })
}

/// The offset subtracted from the times of a recording, if any.
pub(crate) fn time_zero(recording: &Recording) -> Option<u64> {
    recording.warnings.iter().find_map(|warning| match warning {
        Warning::TimesCountedFrom { zero } => Some(*zero),
        _ => None,
    })
}

/// Whether the report's own lines already cover this warning, so that it need not be printed.
/// Every other warning asks the user for an action.
pub fn is_said(warning: &Warning) -> bool {
    is_remark(warning)
        || matches!(
            warning,
            Warning::KeyedValues
                | Warning::StartsAsEmptyString
                | Warning::NamedClients { .. }
                | Warning::SilentCas { .. }
                | Warning::NamesUnread { .. }
                | Warning::NoClients
                | Warning::NothingTold
                | Warning::NoUpdateCompleted
                | Warning::Undrained { .. }
                | Warning::Records { .. }
                | Warning::TimesCountedFrom { .. }
                | Warning::Example { .. }
        )
}

/// The JSON object `understood`, which says how a file was read.
#[derive(Debug, Serialize)]
pub(crate) struct Understood<'a> {
    model: &'static str,
    keys: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    initial: Option<Json>,
    #[serde(flatten)]
    tally: &'a Tally,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    records: Vec<Json>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    examples: Vec<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    no_update_completed: bool,
}

fn group(warning: &Warning) -> Option<Json> {
    let Warning::Records {
        counted,
        reason,
        line,
        times,
    } = warning
    else {
        return None;
    };
    Some(serde_json::json!({
        "counted_as": counted.name(), "reason": reason, "first_line": line, "count": times,
    }))
}

impl<'a> Understood<'a> {
    pub(crate) fn new(report: &Report<'_>, tally: &'a Tally) -> Self {
        Understood {
            model: report.model.name(),
            keys: keys(report),
            initial: report.initial.map(phrase::json),
            tally,
            records: groups(report.recording).filter_map(group).collect(),
            examples: examples(report.recording),
            no_update_completed: lacks_updates(report),
        }
    }
}
