//! A file may hold more than one history, or only a part of one.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use testimony_history::account::{Account, Concern};
use testimony_history::{
    Answer, Call, Function, Micro, Model, Operation, Outcome, RecordedHistory, Value, Warning,
};
use testimony_report::evidence;

use super::alternative::{Advice, Alternative, BaselineVerdict, Change, NoRewrite};
use super::outsiders::matters;
use super::values::{parts, values_of};
use crate::files::history_file::{HistoryFile, Unpaired};
use crate::files::source::Source;

/// The interpretation in which the file holds several runs in a row, each with its own objects.
/// Judging them as one history may cause a false violation or hide a real one.
pub(super) fn several_runs(baseline: &BaselineVerdict<'_>) -> Option<Alternative> {
    let advice = Advice::undecided(question_of_runs(&baseline.file.account)?);
    if baseline.file.database.is_some() {
        return Some(Alternative::new(baseline.either(), Change::Unknown, advice));
    }
    Some(Alternative {
        name_in_report: Some("each run's number before its keys".to_owned()),
        ..Alternative::new(baseline.either(), Change::to(with_runs_apart), advice)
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

/// Checks whether a violation may be a false alarm because each client logged to a file of its own.
/// A read can then seem impossible only because the matching write is in another input file.
///
/// If there is such a write, returns this alternative explanation, with advice to join the files.
pub(super) fn advise_if_split_across_files(baseline: &BaselineVerdict<'_>) -> Option<Alternative> {
    let file = baseline.file;
    let counterexample = counterexample_operations(baseline)?;

    // Do a cheap test first, to avoid reading whole files.
    if !may_share_run_with_other_files(file, counterexample) {
        return None;
    }

    let this_file = TimedFile::read_with_options_of(file, &file.name, file.source())?;
    let keys_and_values = CounterexampleFootprint::collect(counterexample, &this_file)?;
    // Without timestamps, nothing could show that two files overlap.
    let period = this_file.period_of_run()?;

    // Search the other files for a write from the same period that may explain the violation.
    for name in file.others() {
        let Some(other) = TimedFile::read_with_options_of(file, name, Source::File(name.into()))
        else {
            continue;
        };
        if this_file.shares_a_client(&other) {
            // The files are not split by client, so they are separate runs.
            return None;
        }
        for operation in other.possible_operations_during(&period) {
            if keys_and_values.may_be_explained_by(&operation.input, file.model()) {
                return Some(advise_joining_files(operation, &other.name));
            }
        }
    }
    None
}

/// The operations that show the violation, if there is one.
fn counterexample_operations<'a>(
    baseline: &'a BaselineVerdict<'_>,
) -> Option<&'a [Operation<Call, Answer>]> {
    let verdict = &baseline.detailed?.judgement.verdict;
    Some(verdict.counterexample()?.operations.operations())
}

/// Whether other input files may belong to the same run. Only timestamps can show that two files
/// cover the same period, and files that share a client are separate runs. The file of a
/// counterexample has all that its answers rest on.
fn may_share_run_with_other_files(
    file: &HistoryFile,
    counterexample: &[Operation<Call, Answer>],
) -> bool {
    let has_times = counterexample
        .first()
        .is_some_and(|operation| operation.call.time.is_some());
    has_times
        && !evidence::is_counterexample(&file.recording.header)
        && file
            .others()
            .next()
            .is_some_and(|other| !first_lines_share_a_client(file, other))
}

/// Makes a violation undecided, because `update` in the file `file_name` may explain it.
fn advise_joining_files(update: &Operation<Call, Answer>, file_name: &str) -> Alternative {
    let line = update.call.line;
    Alternative::untestable(Advice::undecided(format!(
        "another client's update on line {line} of {file_name} may explain this history. If the \
         files belong to one run, judge them together: join them with `cat`, under one header and \
         in the order of their times. If not, check this file alone"
    )))
}

/// Whether the beginnings of two files name the same client. That saves reading them whole.
fn first_lines_share_a_client(file: &HistoryFile, other_name: &str) -> bool {
    let Some(this_file) = TimedFile::read_head(&file.name, file.source(), file) else {
        return false;
    };
    TimedFile::read_head(other_name, Source::File(other_name.into()), file)
        .is_some_and(|other| this_file.shares_a_client(&other))
}

/// The keys and the values of a counterexample, also those in the steps of its transactions.
struct CounterexampleFootprint {
    keys: Vec<Option<Value>>,
    values: BTreeSet<Value>,
}

impl CounterexampleFootprint {
    /// Collects the keys and values of the counterexample's operations. Returns `None` if no value
    /// is left that another file could explain.
    fn collect(counterexample: &[Operation<Call, Answer>], this_file: &TimedFile) -> Option<Self> {
        let mut values = values_of(counterexample);
        let steps: Vec<_> = values.iter().filter_map(Micro::of).collect();
        values.extend(steps.iter().flat_map(|step| parts(&step.value)).cloned());
        if this_file.clients.is_empty() {
            // Without client names, only a value that this file never wrote suggests that the run
            // has more files.
            let calls = this_file
                .operations
                .iter()
                .flat_map(|operation| updates(&operation.input));
            for value in calls.filter_map(|call| call.value) {
                values.remove(&value);
            }
            values.remove(&Value::Null);
            if values.is_empty() {
                return None;
            }
        }

        let mut keys: Vec<_> = counterexample
            .iter()
            .map(|operation| operation.input.key.clone())
            .collect();
        keys.extend(steps.into_iter().map(|step| Some(step.key)));
        Some(CounterexampleFootprint { keys, values })
    }

    /// Whether the call updates one of the keys in a way that may explain the counterexample.
    fn may_be_explained_by(&self, call: &Call, model: Model) -> bool {
        updates(call).iter().any(|update| {
            self.keys.contains(&update.key)
                && matters(model, &update.f, update.value.as_ref(), &self.values)
        })
    }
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
    fn read_with_options_of(like: &HistoryFile, name: &str, source: Source) -> Option<Self> {
        let file = like.read_alike(name, source)?;
        // One client need not call every function, so its file may suggest a smaller model.
        let mut models = [like.model(), Model::CasRegister, Model::Kv].into_iter();
        let (history, _) = models.find_map(|model| file.recording.history(model).ok())?;

        let clients = client_names(&file, &history);

        Some(TimedFile {
            name: file.name,
            operations: history.into_operations(),
            zero: file.account.zero,
            clients,
        })
    }

    fn read_head(name: &str, source: Source, like: &HistoryFile) -> Option<Self> {
        TimedFile::read_with_options_of(
            like,
            name,
            source.first_lines(HEAD_LINES, like.read_options()),
        )
    }

    fn shares_a_client(&self, other: &TimedFile) -> bool {
        !self.clients.is_disjoint(&other.clients)
    }

    /// The operations that began or ended within `period`, except those that failed.
    fn possible_operations_during(
        &self,
        period: &RangeInclusive<u64>,
    ) -> impl Iterator<Item = &Operation<Call, Answer>> {
        self.operations.iter().filter(move |operation| {
            operation.outcome != Outcome::Failed
                && self
                    .event_times(operation)
                    .any(|time| period.contains(&time))
        })
    }

    /// The absolute times at which another client of the same run may have acted. `None` if the
    /// file has no times.
    fn period_of_run(&self) -> Option<RangeInclusive<u64>> {
        let times: BTreeSet<u64> = self
            .operations
            .iter()
            .flat_map(|operation| self.event_times(operation))
            .collect();
        Some(times.first()?.saturating_sub(HEAD_START)..=*times.last()?)
    }

    /// The absolute times of an operation's call and end, where they were recorded.
    fn event_times(&self, operation: &Operation<Call, Answer>) -> impl Iterator<Item = u64> {
        let ends = [Some(operation.call), operation.end].into_iter();
        ends.filter_map(|end| Some(end?.time?.wrapping_add(self.zero)))
    }
}

/// Returns the names that the file itself gives its clients, since only those can be compared
/// across files. The set is empty if it is unclear which field names the client.
fn client_names(file: &Unpaired, history: &RecordedHistory) -> BTreeSet<String> {
    let doubts = &file.account.doubts;
    if doubts
        .iter()
        .any(|doubt| doubt.concern == Concern::Sessions)
    {
        return BTreeSet::new();
    }

    // If the reader has numbered the clients, a warning has their original names.
    for warning in file.recording.warnings.iter().rev() {
        if let Warning::NamedClients { clients } = warning {
            return clients.iter().map(|(name, _)| name.to_string()).collect();
        }
    }
    history
        .operations()
        .iter()
        .map(|operation| history.client(operation.process).to_string())
        .collect()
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
