//! A file may hold more than one history, or only a part of one.

use std::collections::BTreeSet;

use testimony_history::account::{Account, Concern};
use testimony_history::{
    Answer, Call, Function, Micro, Model, Operation, Outcome, RecordedHistory, Value, Warning,
};

use super::alternative::{Advice, Alternative, Change, Doubted, NoRewrite};
use super::outsiders::matters;
use super::values::{parts, values_of};
use crate::files::history_file::HistoryFile;
use crate::files::source::Source;

/// The interpretation in which the file holds several runs in a row, each with its own objects.
/// Judging them as one history may cause a false violation or hide a real one.
pub(super) fn several_runs(subject: &Doubted<'_>) -> Option<Alternative> {
    let advice = Advice::undecided(question_of_runs(&subject.file.account)?);
    if subject.file.database.is_some() {
        return Some(Alternative::new(subject.either(), Change::Unknown, advice));
    }
    Some(Alternative {
        shown_as: Some("each run's number before its keys".to_owned()),
        ..Alternative::new(subject.either(), Change::to(with_runs_apart), advice)
    })
}

pub(super) fn question_of_runs(account: &Account) -> Option<String> {
    let line = account.restarts.first()?;
    Some(format!(
        "line {line}: the recording begins anew. If another run begins there, give each run a file \
         of its own; if not, a reading says what orders the file, with `order = \"time\"` or \
         `order = \"lines\"`"
    ))
}

/// Prefixes each key with the number of its run, unless the blocks of the file are no runs.
fn with_runs_apart(file: &HistoryFile) -> Result<HistoryFile, NoRewrite> {
    let restarts = &file.account.restarts;
    let mut operations = file.history.expand().into_operations();
    let mut updating = BTreeSet::new();
    let mut reading = BTreeSet::new();
    for Operation { input, call, .. } in &mut operations {
        let run = 1 + restarts.partition_point(|line| *line <= call.line) as u64;
        input.key = Some(Value::list(
            [run.into()].into_iter().chain(input.key.take()),
        ));
        if matches!(input.f, Function::Read | Function::Dequeue) {
            reading.insert(run);
        } else {
            updating.insert(run);
        }
    }
    // If no block has both reads and updates, the file is just sorted by operation, and the blocks
    // are not runs.
    if !reading.is_empty() && reading.is_disjoint(&updating) {
        return Err(NoRewrite::Irrelevant);
    }
    Ok(file.with_history(&RecordedHistory::from_operations(operations)))
}

/// Doubts a violation if another file on the command line may hold other clients of the same run.
/// That file must have an update, from the same period and on the same key, that may explain the
/// counterexample.
pub(super) fn other_files(subject: &Doubted<'_>) -> Option<Alternative> {
    let file = subject.file;
    let verdict = &subject.detailed?.judgement.verdict;
    let accused = verdict.counterexample()?.operations.operations();
    // Only timestamps can show that two files cover the same period.
    accused.first()?.call.time?;

    // Files that share a client are separate runs, and their first lines usually show that.
    let other_name = file.others().next()?;
    if let Some(own) = TimedFile::read_head(&file.name, file.source(), file)
        && let Some(other) = TimedFile::read_head(other_name, Source::File(other_name.into()), file)
        && !own.clients.is_disjoint(&other.clients)
    {
        return None;
    }

    let own = TimedFile::read(&file.name, file.source(), file)?;
    let own_times: BTreeSet<u64> = own
        .operations
        .iter()
        .flat_map(|operation| own.span(operation))
        .collect();

    // Collect the counterexample's values and keys, also those in the steps of transactions.
    let mut accused_values = values_of(accused);
    let steps: Vec<_> = accused_values.iter().filter_map(Micro::of).collect();
    accused_values.extend(steps.iter().flat_map(|step| parts(&step.value)).cloned());
    if own.clients.is_empty() {
        // Without client names, only a value that this file never wrote suggests that the run has
        // more files.
        let calls = own
            .operations
            .iter()
            .flat_map(|operation| updates(&operation.input));
        for value in calls.filter_map(|call| call.value) {
            accused_values.remove(&value);
        }
        accused_values.remove(&Value::Null);
        if accused_values.is_empty() {
            return None;
        }
    }

    let mut accused_keys: Vec<_> = accused
        .iter()
        .map(|operation| operation.input.key.clone())
        .collect();
    accused_keys.extend(steps.into_iter().map(|step| Some(step.key)));

    for name in file.others() {
        let Some(other) = TimedFile::read(name, Source::File(name.into()), file) else {
            continue;
        };
        if !own.clients.is_disjoint(&other.clients) {
            return None;
        }

        let earliest = own_times.first()?.saturating_sub(HEAD_START);
        let period = earliest..=*own_times.last()?;
        let update = other.operations.iter().find(|operation| {
            operation.outcome != Outcome::Failed
                && other.span(operation).any(|time| period.contains(&time))
                && updates(&operation.input).iter().any(|call| {
                    accused_keys.contains(&call.key)
                        && matters(file.model(), &call.f, call.value.as_ref(), &accused_values)
                })
        });
        if let Some(update) = update {
            let why = format!(
                "another client's update on line {} of {} may explain this history. If the files \
                 belong to one run, judge them together: join them with `cat`, under one header \
                 and in the order of their times. If not, check this file alone",
                update.call.line, other.name
            );
            return Some(Alternative::untestable(Advice::undecided(why)));
        }
    }
    None
}

/// The number of lines that are read to find the clients of a long file.
const HEAD_LINES: u64 = 1_000;

/// How much earlier than another a client of the same run may begin, in nanoseconds.
const HEAD_START: u64 = 60_000_000_000;

/// The operations of a file, with the times and clients needed to compare it with other files.
struct TimedFile {
    name: String,
    operations: Vec<Operation<Call, Answer>>,
    /// The absolute time from which the times of the operations count.
    zero: u64,
    /// The names of the clients. Empty if no field of the file names them.
    clients: BTreeSet<String>,
}

impl TimedFile {
    /// Reads a file with the same options as the file `like`. `None` if that gives no history.
    fn read(name: &str, source: Source, like: &HistoryFile) -> Option<Self> {
        let read = like.read_alike(name, source)?;
        // One client need not call every function, so its file may suggest a smaller model.
        let mut models = [like.model(), Model::CasRegister, Model::Kv].into_iter();
        let (history, _) = models.find_map(|model| read.recording.history(model).ok())?;

        // Clients are compared across files, so only the names that the file itself gives them
        // count.
        let mut clients: BTreeSet<String> = history
            .operations()
            .iter()
            .map(|operation| history.client(operation.process).to_string())
            .collect();
        for warning in &read.recording.warnings {
            if let Warning::NamedClients { clients: named } = warning {
                clients = named.iter().map(|(name, _)| name.to_string()).collect();
            }
        }
        let doubts = &read.account.doubts;
        if doubts
            .iter()
            .any(|doubt| doubt.concern == Concern::Sessions)
        {
            clients.clear();
        }

        Some(TimedFile {
            name: read.name,
            operations: history.into_operations(),
            zero: read.account.zero,
            clients,
        })
    }

    fn read_head(name: &str, source: Source, like: &HistoryFile) -> Option<Self> {
        TimedFile::read(name, Source::Start(Box::new(source), HEAD_LINES), like)
    }

    /// The absolute times of an operation's call and end, where they were recorded.
    fn span(&self, operation: &Operation<Call, Answer>) -> impl Iterator<Item = u64> {
        let ends = [Some(operation.call), operation.end].into_iter();
        ends.filter_map(|end| Some(end?.time?.wrapping_add(self.zero)))
    }
}

/// A call, or each write of a transaction as a call of its own.
fn updates(call: &Call) -> Vec<Call> {
    let (Function::Txn, Some(steps)) = (&call.f, call.value.as_ref().and_then(Micro::decode))
    else {
        return vec![call.clone()];
    };
    let writes = steps.into_iter().filter(|step| !step.verb.reads());
    writes
        .map(|step| Call {
            f: Function::Write,
            key: Some(step.key),
            value: Some(step.value),
        })
        .collect()
}
