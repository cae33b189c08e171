//! What a person may type. Nothing is decided here: each command turns its arguments into a plan or
//! a question in a module of its own.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ColorChoice, Parser, Subcommand, ValueEnum};
use testimony_history::Model;

mod elle;
mod examples;
mod internal;
mod running;
mod values;

pub(crate) use elle::ElleOutput;
pub(crate) use internal::{EnterArguments, ExecArguments, FirstArguments, NodeArguments};
pub(crate) use running::{
    ClientArguments, MergeArguments, OutputArgs, Overrides, ReplayArguments, RunArguments, Shard,
    SimulateArguments,
};
use values::{parse_bytes, parse_column};

/// Tests replicated systems: clients call a cluster while a nemesis injects faults, and a
/// checker decides whether the recorded history is linearizable.
#[derive(Debug, Parser)]
#[command(name = "testimony", version, about, max_term_width = 100)]
#[command(after_help = examples::PROGRAM)]
pub(crate) struct Arguments {
    /// This process is in namespaces of its own already (for the lab's own use).
    #[arg(long, hide = true)]
    pub(crate) inside: bool,
    #[command(flatten)]
    pub(crate) global_args: GlobalArgs,
    #[command(subcommand)]
    pub(crate) command: Command,
}

// How the program talks.
#[derive(Clone, Copy, Debug, Default, Args)]
#[command(next_display_order = 100)]
pub(crate) struct GlobalArgs {
    /// When to colour the answer; `auto` is on a terminal, unless NO_COLOR is set.
    #[arg(long, global = true, value_name = "WHEN", default_value_t)]
    pub(crate) color: ColorChoice,
    /// Show no progress: only the answer, warnings and errors.
    #[arg(long, short, global = true)]
    pub(crate) quiet: bool,
    /// List every planned fault before a run.
    #[arg(long, short, global = true, conflicts_with = "quiet")]
    pub(crate) verbose: bool,
}

// Building the options of every command takes longer than checking a small history.
#[derive(Debug, Subcommand)]
#[command(defer = true)]
pub(crate) enum Command {
    /// Run a cluster under faults and check its history.
    #[command(after_help = examples::RUN)]
    Run(RunArguments),
    /// Simulate many seeds in virtual time, and keep the runs that fail.
    #[command(after_help = examples::SIMULATE)]
    Simulate(SimulateArguments),
    /// Merge the results of a campaign's shards.
    #[command(after_help = examples::MERGE)]
    Merge(MergeArguments),
    /// Check recorded histories for linearizability, or transactions for an isolation level.
    #[command(after_help = examples::CHECK)]
    Check(CheckArguments),
    /// Run a recorded run's plan again.
    #[command(after_help = examples::REPLAY)]
    Replay(ReplayArguments),
    /// Reduce an illegal history to the few operations that contradict each other.
    #[command(after_help = examples::SHRINK)]
    Shrink(ShrinkArguments),
    /// Explain a violation and the faults around it, or show an order that explains every answer.
    #[command(after_help = examples::EXPLAIN)]
    Explain(ExplainArguments),
    /// Write a run's report.html again from its recording.
    #[command(after_help = examples::REPORT)]
    Report(ReportArguments),
    /// Convert a history between formats.
    #[command(after_help = examples::CONVERT)]
    Convert(ConvertArguments),
    /// List the targets and their planted bugs.
    Targets(TargetsArguments),
    /// List the labs, faults and systems that work on this machine, and how to enable the rest.
    Doctor,
    /// Write a commented scenario file to start from.
    #[command(after_help = examples::INIT)]
    Init(InitArguments),
    /// Check that a client program reports outcomes truthfully.
    #[command(after_help = examples::CLIENT)]
    Client(ClientArguments),
    /// Print a page of the manual, or list them.
    #[command(after_help = examples::MANUAL)]
    Manual(ManualArguments),
    /// Print the script that completes these commands in a shell.
    #[command(after_help = examples::COMPLETIONS)]
    Completions(CompletionsArguments),
    /// Print the man page, or write those of all commands.
    #[command(after_help = examples::MAN)]
    Man(ManArguments),
    /// Run one server of a bundled cluster.
    Node(NodeArguments),
    /// Start a program that dies with its parent (for the lab's own use).
    #[command(name = "__exec", hide = true)]
    Exec(ExecArguments),
    /// Leave for namespaces of its own (for the lab's own use).
    #[command(name = "__enter", hide = true)]
    Enter(EnterArguments),
    /// Be process 1 of namespaces of its own (for the lab's own use).
    #[command(name = "__first", hide = true)]
    First(FirstArguments),
    /// Try what namespaces of its own allow (for the lab's own use).
    #[command(name = "__try", hide = true)]
    Try,
    /// Supervise the box of the virtual lab (for the lab's own use).
    #[command(name = "__box", hide = true)]
    Supervise,
    /// Be the harness in that box (for the lab's own use).
    #[command(name = "__boxed", hide = true)]
    Virtual,
}

// When the checker gives up, honestly.
#[derive(Clone, Debug, Args)]
pub(crate) struct Limits {
    /// Give up after this time: the verdict is then undecided.
    #[arg(long, default_value = "60s", value_parser = humantime::parse_duration)]
    pub(crate) time_limit: Duration,
    /// Give up at this much memory, such as 512MB or 4GB. [default: half of the free memory]
    #[arg(long, value_parser = parse_bytes)]
    pub(crate) memory_limit: Option<u64>,
    /// Give up after this many steps of the search: unlike time, the same on every machine.
    #[arg(long)]
    pub(crate) step_limit: Option<u64>,
    /// Threads that check partitions. [default: one per core]
    #[arg(long)]
    pub(crate) threads: Option<usize>,
    /// Whether the checker also spends time on a log of its shrinking.
    #[arg(skip)]
    pub(crate) logs_shrinking: bool,
}

#[derive(Clone, Debug, Default, Args)]
pub(crate) struct Reading {
    #[arg(long, short, help = format!(
        "The model to check against: {}; list-append, rw-register, bank and long-fork mean txn. \
         [default: from the header, or from the operations]",
        Model::choices()
    ))]
    pub(crate) model: Option<String>,
    /// Check against a model of your own: a shell command, such as "python3 model.py".
    #[arg(long, value_name = "COMMAND")]
    pub(crate) model_program: Option<String>,
    /// The isolation level that transactions must keep, such as read-committed,
    /// snapshot-isolation, serializable or strict-serializable. [default: the header's]
    #[arg(long, value_delimiter = ',')]
    pub(crate) level: Vec<String>,
    /// What the system promises: sequential, causal, read-your-writes, monotonic-reads,
    /// monotonic-writes, writes-follow-reads or "stale 5s"; at-least-once for queues; "lease 10s"
    /// for locks. [default: the header's, or linearizable]
    #[arg(long = "promise", value_name = "PROMISE")]
    pub(crate) promised: Option<testimony_history::Promise>,
    /// What the balances of a bank add up to. [default: the header's, or the first read's]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    pub(crate) total_amount: Option<i64>,
    /// Let the accounts of a bank go below zero.
    #[arg(long, short = 'n')]
    pub(crate) allow_negative_balances: bool,
    /// Whether the command was typed as elle-cli's.
    #[arg(skip)]
    pub(crate) is_elle_cli: bool,
    /// Whether transactions without a level must keep the strongest.
    #[arg(skip)]
    pub(crate) defaults_to_strict: bool,
    /// The initial value, as JSON; or `unknown`, for any value that explains the history.
    /// [default: the
    /// header's, or nothing]
    #[arg(long, value_name = "JSON")]
    pub(crate) initial: Option<String>,
    /// The file's format: jsonl, edn, jepsen-txt, jepsen-log, json-records, csv, porcupine-log,
    /// porcupine-kv, plume, awdit, dbcop, cobra. [default: from its content]
    #[arg(long, short)]
    pub(crate) format: Option<String>,
    /// The meaning of a failed cas in a foreign format.
    #[arg(long, value_enum, default_value_t = FailedCas::Detect)]
    pub(crate) failed_cas: FailedCas,
    /// Whether values are `[key value]` pairs in a foreign format. [default: detected]
    #[arg(long, value_enum)]
    pub(crate) keyed: Option<Answer>,
    /// Compare values as text: 523 and "523" are the same.
    #[arg(long)]
    pub(crate) as_text: bool,
    /// Count every operation that returned as successful, though the file does not say so.
    #[arg(long)]
    pub(crate) all_succeeded: bool,
    /// Do not treat this named process as a client; may be repeated.
    #[arg(long, value_name = "NAME")]
    pub(crate) not_client: Vec<String>,
    /// Name the columns of a table that are not recognised, such as
    /// `start=t0,end=t1`.
    #[arg(long, value_name = "PART=NAME", value_delimiter = ',', value_parser = parse_column)]
    pub(crate) columns: Vec<(String, String)>,
    /// How far the clocks of different clients may be apart, such as 2ms: each operation is taken
    /// to last that much longer at both ends.
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub(crate) clock_error: Option<Duration>,
    /// Read the file as this TOML says: which field is what, and what its words mean.
    /// `check --print-reading` writes one to correct.
    #[arg(long = "reading", value_name = "FILE")]
    pub(crate) reading_file: Option<PathBuf>,
    /// Rename operations, or leave them out, such as `store=write,ping=skip`.
    #[arg(long, value_name = "NAME=FUNCTION", value_delimiter = ',', value_parser = parse_column)]
    pub(crate) operations: Vec<(String, String)>,
    /// Say what words for outcomes mean (completed, failed, unknown, absent, refused), such as
    /// `rejected=failed`.
    #[arg(long, value_name = "WORD=MEANING", value_delimiter = ',', value_parser = parse_column)]
    pub(crate) outcomes: Vec<(String, String)>,
    /// What times count whose fields name no unit: ns, us, ms or s.
    #[arg(long, value_name = "UNIT")]
    pub(crate) time_unit: Option<String>,
    /// The entries of the reading's file, and of another reading that is being tried.
    #[arg(skip)]
    pub(crate) entries: Vec<testimony_history::Entry>,
    /// A key that is put into the header, to try what a misspelt one would change.
    #[arg(skip)]
    pub(crate) header_key: Option<(&'static str, testimony_history::Value)>,
    /// How many bytes reading may take.
    #[arg(skip)]
    pub(crate) memory: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
pub(crate) enum FailedCas {
    /// A mismatch if its error says so; otherwise silent.
    #[default]
    Detect,
    /// The cas did not happen, and says nothing about the value.
    Silent,
    /// The cas found another value.
    Mismatch,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Answer {
    Yes,
    No,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct CheckArguments {
    /// Histories: JSON, CSV, EDN or text of Jepsen's or of your own, or a run's folder;
    /// `-` is standard input.
    #[arg(required = true)]
    pub(crate) files: Vec<PathBuf>,
    /// Check one history in JSON lines while it is still being written, in little memory: a file
    /// until Ctrl-C, `-` until its end, and either until its first violation.
    #[arg(long)]
    pub(crate) follow: bool,
    /// With --follow: stop when the file has not grown for this long.
    #[arg(long, value_name = "DURATION", requires = "follow",
          value_parser = humantime::parse_duration)]
    pub(crate) until_quiet: Option<Duration>,
    /// Check only the operations on this key.
    #[arg(long, conflicts_with = "follow")]
    pub(crate) key: Option<String>,
    #[command(flatten)]
    pub(crate) reading: Reading,
    /// Judge nothing, and write how the file is read, as TOML to correct and give to --reading.
    #[arg(long, conflicts_with_all = ["follow", "json", "evidence", "html", "junit", "key"])]
    pub(crate) print_reading: bool,
    /// The share of the operations that has to complete for a pass, such as 5% or 0.05.
    /// [default: 10%, from 20 operations on]
    #[arg(long, value_name = "SHARE", value_parser = values::parse_share)]
    pub(crate) min_completed: Option<u32>,
    /// One JSON object on stdout (for several files, an array).
    #[arg(long)]
    pub(crate) json: bool,
    /// Write verdict.json and the witness or counterexample here.
    #[arg(long, value_name = "DIR", alias = "directory", short = 'd')]
    pub(crate) evidence: Option<PathBuf>,
    /// Write a self-contained HTML page here.
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
    /// Open that page in a browser.
    #[arg(long, requires = "html")]
    pub(crate) open: bool,
    /// Write a JUnit file.
    #[arg(long, value_name = "FILE")]
    pub(crate) junit: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) elle: elle::Elle,
    #[command(flatten)]
    pub(crate) limits: Limits,
}

#[derive(Debug, Args)]
pub(crate) struct ShrinkArguments {
    /// A run's folder, or a history.
    pub(crate) input: PathBuf,
    /// Check only the operations on this key.
    #[arg(long)]
    pub(crate) key: Option<String>,
    /// Where to write the smaller history. [default: stdout]
    #[arg(long, short)]
    pub(crate) output: Option<PathBuf>,
    /// For a run in the sim or virtual lab: try at most this many smaller plans.
    #[arg(long, value_name = "N", default_value_t = 20_000)]
    pub(crate) tries: u64,
    /// For such a run: look for smaller plans for this long. [default: 2m; virtual lab: 10m]
    #[arg(long, value_parser = humantime::parse_duration)]
    pub(crate) within: Option<Duration>,
    /// For such a run: create the smaller run's folder here.
    #[arg(long, default_value = "runs")]
    pub(crate) out: PathBuf,
    #[command(flatten)]
    pub(crate) reading: Reading,
    #[command(flatten)]
    pub(crate) limits: Limits,
}

#[derive(Debug, Args)]
pub(crate) struct ExplainArguments {
    /// A run's folder, or a history.
    pub(crate) input: PathBuf,
    /// Check only the operations on this key.
    #[arg(long)]
    pub(crate) key: Option<String>,
    /// Also show what each pass of the shrinker tried, and why each operation stays.
    #[arg(long)]
    pub(crate) shrinking: bool,
    /// One JSON object on stdout, as from `check --json` or `run --json`.
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) reading: Reading,
    #[command(flatten)]
    pub(crate) limits: Limits,
}

#[derive(Debug, Args)]
pub(crate) struct ReportArguments {
    /// A run's folder.
    pub(crate) run: PathBuf,
    /// Open the page in a browser.
    #[arg(long)]
    pub(crate) open: bool,
    #[command(flatten)]
    pub(crate) limits: Limits,
}

#[derive(Debug, Args)]
pub(crate) struct ConvertArguments {
    /// The history to read.
    pub(crate) input: PathBuf,
    /// The file to write; `-` is stdout. Its extension gives the format; a further `.zst`
    /// compresses it.
    pub(crate) output: PathBuf,
    /// The format to write: jsonl, edn or csv (a table).
    #[arg(long)]
    pub(crate) to: Option<String>,
    /// Sort the events by time.
    #[arg(long)]
    pub(crate) sort_by_time: bool,
    #[command(flatten)]
    pub(crate) reading: Reading,
}

#[derive(Debug, Args)]
pub(crate) struct TargetsArguments {
    /// One JSON array on stdout.
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct InitArguments {
    /// The scenario file to write.
    #[arg(default_value = "scenario.toml")]
    pub(crate) file: PathBuf,
    /// The kind of system that the scenario tests.
    #[arg(long, value_enum, default_value_t = InitKind::Own)]
    pub(crate) target: InitKind,
}

/// What a scenario to start from is for.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum InitKind {
    /// A system of your own, whose nodes are started for the run.
    Own,
    /// The same, called through a program of yours instead of HTTP.
    Client,
    /// A cluster of your own that already runs.
    External,
    /// The bundled Raft cluster.
    Raft,
}

#[derive(Debug, Args)]
pub(crate) struct ManualArguments {
    /// Its name, such as `your-system`.
    pub(crate) page: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct CompletionsArguments {
    /// The shell.
    pub(crate) shell: clap_complete::Shell,
}

#[derive(Debug, Args)]
pub(crate) struct ManArguments {
    /// Write testimony.1, and a page for each command, into this folder.
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn no_doc_comment_on_a_struct_of_options_replaces_the_summary_of_a_command() {
        for command in Arguments::command().get_subcommands_mut() {
            let summary = command.get_about().cloned();
            command.build();
            assert_eq!(command.get_about(), summary.as_ref());
        }
    }

    #[test]
    fn every_example_of_the_help_can_be_typed() {
        let program = Arguments::command();
        let commands = program.get_subcommands().chain([&program]);
        let help: String = commands
            .filter_map(|it| Some(format!("{}\n", it.get_after_help()?)))
            .collect();
        let examples: Vec<&str> = help.lines().filter(|line| line.starts_with("  ")).collect();
        assert!(examples.len() > 20, "{help}");
        for example in examples {
            let words = example
                .split_whitespace()
                .take_while(|word| !["#", "|", ">"].contains(word));
            Arguments::try_parse_from(words).expect(example);
        }
    }
}
