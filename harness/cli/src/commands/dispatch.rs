//! The `testimony` program: one arm for each command, one exit code for each outcome.

use crate::commands::terminal;
use crate::shell::console;
use crate::shell::program;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use crate::commands::args::SharedArguments;
use crate::commands::args::{grouped, shortened};
use crate::shell::program::Invocation;
use clap::error::ErrorKind;
use clap::{CommandFactory, FromArgMatches, Parser};
use testimony_box::paths;
use testimony_lab::Entrance;
use testimony_report::RunOutcome;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt;
use tracing_subscriber::prelude::*;

use crate::campaign::views::files::ResultFiles;
use crate::campaign::workers;
use crate::commands::args::Arguments;
use crate::commands::args::Command;
use crate::commands::args::ExecArguments;
use crate::commands::args::MaelstromCommand;
use crate::commands::args::MaelstromTest;
use crate::commands::args::ReplayArguments;
use crate::commands::args::RunArguments;
use crate::commands::campaigns::{merge, shard, submit};
use crate::commands::clusters::namespaces;
use crate::commands::clusters::{client, dry_run, hunt, node, replay, report, run};
use crate::commands::fixing::{self, bisect, confirm, keep};
use crate::commands::histories::{check, convert, follow, shrink};
use crate::commands::terminal::{Diagnostics, error_object};
use crate::commands::{doctor, init, maelstrom, manual, targets};
use crate::files::disk::output;
use crate::files::history_file::history_in;
use crate::files::run_folder::PAGE;
use crate::files::{browser, pack};
use crate::running::runner;
use crate::shell::failure::Failure;
use crate::shell::failure::stored::{self, StoredFailure};

/// Runs the command line of this process.
pub fn main() -> ExitCode {
    let path = std::env::current_exe().ok();
    let words: Vec<OsString> = std::env::args_os().skip(1).collect();
    let mut arguments = parse_or_exit(&words);
    program::install(Invocation {
        path,
        words: words.clone(),
        is_delegate: matches!(arguments.command, Command::Worker(_) | Command::Virtual),
    });
    terminal::adopt(arguments.global_args);
    subscribe(&arguments.command);

    let failure = match unpack_and_dispatch(&mut arguments) {
        Ok(0) if terminal::has_lost_answer() => {
            return ExitCode::from(RunOutcome::Broken.exit_code());
        }
        Ok(code) => return ExitCode::from(code),
        Err(failure) => failure,
    };

    // A parent process takes the failure as data, and prints it itself.
    let stored = StoredFailure::of(&failure);
    let is_handed_over = failure_file(&arguments).is_some_and(|file| stored.write(&file).is_ok());
    if !is_handed_over {
        console::tell(&failure.to_string());
        let typed = wrapped_words(&arguments.command).unwrap_or(&words);
        let what = failure.in_a_sentence();
        error_object::print(typed, &what, &failure.to_string(), failure.exit_code());
    }
    ExitCode::from(failure.exit_code())
}

/// Unpacks the packed runs that the command names, and runs it. With `--open`, a browser then shows
/// its page.
fn unpack_and_dispatch(arguments: &mut Arguments) -> Result<u8, Failure> {
    let mut inputs = arguments.command.other_inputs();
    let (runs, out) = arguments.command.runs_mut();
    for run in runs {
        inputs.push(history_in(run));
        pack::open(run, out)?;
    }
    output::protect(&inputs);

    let page = match &arguments.command {
        Command::Run(RunArguments {
            shared: SharedArguments { storage, .. },
            ..
        })
        | Command::Replay(ReplayArguments { storage, .. })
        | Command::Maelstrom(MaelstromCommand::Test(MaelstromTest { storage, .. }))
            if storage.open && !arguments.inside =>
        {
            storage.out.join("latest").join(PAGE)
        }
        Command::Hunt(hunt) if hunt.storage.open && !hunt.dry_run && !arguments.inside => {
            // The hunt may be another process, which claims the same files once these are dropped.
            let files = ResultFiles::claim_for_hunt(&hunt.storage.out, hunt.shard)?;
            files.page.unwrap_or_default()
        }
        _ => return dispatch(arguments),
    };
    browser::after(&page, || dispatch(arguments))
}

fn parse_or_exit(words: &[OsString]) -> Arguments {
    let matches = grouped(Arguments::command()).try_get_matches();
    let mut error = match matches.and_then(|matches| Arguments::from_arg_matches(&matches)) {
        Ok(arguments) => return arguments,
        Err(error) => error,
    };
    // The help and the version come as errors too.
    if error.use_stderr() {
        let message = error.to_string();
        let what = first_paragraph_in_one_line(&message);
        error_object::print(words, &what, &message, Failure::USAGE_CODE);
    }
    if error.kind() == ErrorKind::DisplayHelp
        && words.iter().any(|word| word == "-h")
        && let Err(help) = shortened(Arguments::command()).try_get_matches()
    {
        error = help;
    }
    if let Err(lost) = error.print()
        && !error.use_stderr()
        && lost.kind() != std::io::ErrorKind::BrokenPipe
    {
        console::tell(&format!("error: standard output cannot be written: {lost}"));
        std::process::exit(RunOutcome::Broken.exit_code().into());
    }
    std::process::exit(error.exit_code())
}

/// The start of an error of clap, which names the argument. Tips and the usage follow it.
fn first_paragraph_in_one_line(message: &str) -> String {
    let text = message.strip_prefix("error: ").unwrap_or(message);
    let lines = text.lines().take_while(|line| !line.is_empty());
    Vec::from_iter(lines.map(str::trim)).join(" ")
}

/// The user's command line, if this process only takes it into new namespaces.
fn wrapped_words(command: &Command) -> Option<&[OsString]> {
    match command {
        Command::Enter(wrapper) => Some(&wrapper.words),
        Command::First(wrapper) => Some(&wrapper.words),
        _ => None,
    }
}

/// The file in which the parent process expects this one's failure, if it expects one.
fn failure_file(arguments: &Arguments) -> Option<PathBuf> {
    // The harness inside the virtual lab uses a fixed path, since an extra argument would change
    // how stored plans replay.
    if matches!(arguments.command, Command::Virtual) {
        return Some(Path::new(paths::FOLDER).join(stored::FILE));
    }
    let Some(words) = wrapped_words(&arguments.command) else {
        return arguments.failure_file.clone();
    };
    let name = OsString::from("testimony");
    Arguments::try_parse_from([&name].into_iter().chain(words))
        .ok()?
        .failure_file
}

/// Runs the command, in new namespaces if its lab needs them, and returns the exit code.
fn dispatch(arguments: &Arguments) -> Result<u8, Failure> {
    match &arguments.command {
        Command::Exec(arguments) => exec(arguments),
        Command::Enter(arguments) => namespaces::cross(arguments),
        Command::First(arguments) => namespaces::be_first(arguments),
        Command::Supervise => {
            testimony_box::supervise();
            Ok(0)
        }
        Command::Sidecar => {
            testimony_lab::compose::serve_as_sidecar(std::io::stdin().lock(), std::io::stdout())?;
            Ok(0)
        }
        Command::Virtual => runner::real::run_in_the_box().map(|()| 0),
        Command::Worker(worker) => workers::work(&worker.folder, arguments.inside),
        Command::Shard(arguments) => shard::run(arguments),
        Command::Try if arguments.inside => doctor::try_out(),
        Command::Hunt(hunt) => hunt::run(hunt, arguments.inside),
        command if !arguments.inside && namespaces::needs_namespaces(command) => {
            namespaces::enter(&namespaces::folders_of(command))
        }
        command => carry_out(command).map(RunOutcome::exit_code),
    }
}

/// Calls the handler of a subcommand.
fn carry_out(command: &Command) -> Result<RunOutcome, Failure> {
    match command {
        Command::Run(arguments) if arguments.dry_run => dry_run::run(arguments),
        Command::Run(arguments) => run::run(arguments),
        Command::Maelstrom(MaelstromCommand::Test(arguments)) => maelstrom::test(arguments),
        Command::Campaign(arguments) => submit::run(arguments),
        Command::Merge(arguments) => merge::run(arguments),
        Command::Check(arguments) if arguments.follow => follow::run(arguments),
        Command::Check(arguments) => check::run(arguments),
        Command::Replay(arguments) => replay::run(arguments),
        Command::Shrink(arguments) => shrink::run(arguments),
        Command::Confirm(arguments) => confirm::run(arguments),
        Command::Bisect(arguments) => bisect::run(arguments),
        Command::Keep(arguments) => keep::run(arguments),
        Command::Pack(arguments) => fixing::pack::run(arguments),
        Command::Report(arguments) => report::run(arguments),
        Command::Convert(arguments) => convert::run(arguments),
        Command::Targets(arguments) => targets::run(arguments),
        Command::Doctor(format) => doctor::run(*format),
        Command::Init(arguments) => init::run(arguments),
        Command::Client(arguments) => client::run(arguments),
        Command::Manual(arguments) => manual::page(arguments),
        Command::Completions(arguments) => manual::completions(arguments),
        Command::Man(arguments) => manual::man(arguments),
        Command::Node(arguments) => node::run(arguments),
        // The caller, `dispatch`, handles these itself, so there is nothing left to do.
        Command::Hunt(_)
        | Command::Worker(_)
        | Command::Shard(_)
        | Command::Exec(_)
        | Command::Enter(_)
        | Command::First(_)
        | Command::Try
        | Command::Supervise
        | Command::Sidecar
        | Command::Virtual => Ok(RunOutcome::Pass),
    }
}

/// Becomes another program that dies with its parent; returns only if that failed.
fn exec(arguments: &ExecArguments) -> Result<u8, Failure> {
    let [program, rest @ ..] = arguments.program.as_slice() else {
        return Err(Failure::usage(anyhow::anyhow!("nothing to start")));
    };
    let entrance = Entrance {
        parent: arguments.parent,
        net: arguments.net.clone(),
        unprivileged: arguments.unprivileged.clone(),
        announce_saves: arguments.announce_saves,
    };
    let error = entrance.become_node(program.as_ref(), rest);
    Err(Failure::Broken(error.into()))
}

/// Sends `tracing` events to stderr. They appear as plain warnings, or as full log lines if
/// `RUST_LOG` is set or this process is a node.
fn subscribe(command: &Command) {
    let chosen: Option<Targets> = std::env::var("RUST_LOG")
        .ok()
        .filter(|text| !text.is_empty())
        .and_then(|text| text.parse().ok());
    let is_log = chosen.is_some() || matches!(command, Command::Node(_));
    let log = fmt::layer()
        .with_writer(|| Diagnostics::Log)
        .with_ansi(terminal::is_coloured(&std::io::stderr()));
    let warnings = fmt::layer()
        .with_writer(|| Diagnostics::Warnings)
        .with_ansi(false)
        .without_time()
        .with_level(false)
        .with_target(false);
    tracing_subscriber::registry()
        .with(is_log.then_some(log))
        .with((!is_log).then_some(warnings))
        .with(chosen.unwrap_or_else(|| Targets::new().with_default(LevelFilter::WARN)))
        .init();
}
