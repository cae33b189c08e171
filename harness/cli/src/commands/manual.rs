//! `testimony manual`, `man` and `completions`: an installed binary has no checkout beside it, so
//! it carries what explains it.

use std::fs;

use anyhow::{Context, anyhow};
use clap::CommandFactory;
use testimony_report::RunOutcome;

use crate::shell::args::{Arguments, CompletionsArguments, ManArguments, ManualArguments};
use crate::shell::failure::Failure;
use crate::shell::terminal;

/// `manual/` is a link to `docs/`, which `cargo package` follows.
macro_rules! pages {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("../../manual/", $name, ".md")))),*]
    };
}

/// Names and texts, in the order in which a newcomer needs them.
const PAGES: &[(&str, &str)] = pages![
    "install",
    "runs",
    "your-system",
    "scenario-keys",
    "http",
    "clients",
    "clusters",
    "external",
    "maelstrom",
    "recording",
    "your-model",
    "ci",
    "limits",
    "history-format",
    "transactions",
    "isolation-levels",
    "consistency",
    "workloads",
    "timing",
    "virtual",
    "netns",
    "power-loss",
    "simulation",
    "protocols",
    "bugs",
    "campaigns",
    "costs",
    "systems",
    "systems/etcd",
    "systems/nats",
    "systems/openraft",
    "systems/postgres",
    "systems/redis",
    "systems/zookeeper",
    "add-a-model",
    "add-a-system",
    "algorithms",
    "benchmarks",
    "building"
];

/// Prints a page, which may be named as a link on another names it; or the list of all.
pub(crate) fn page(arguments: &ManualArguments) -> Result<RunOutcome, Failure> {
    let Some(typed) = &arguments.page else {
        terminal::answer(&contents())?;
        return Ok(RunOutcome::Pass);
    };
    let found = PAGES.iter().find(|(name, _)| stem(name) == stem(typed));
    let unknown = || anyhow!("no page is called {typed:?}\n{}", contents().trim_end());
    let (_, text) = found.ok_or_else(unknown).map_err(Failure::usage)?;
    terminal::verbatim(|out| out.write_all(text.as_bytes()))?;
    Ok(RunOutcome::Pass)
}

/// `etcd` of `docs/systems/etcd.md#locks`.
fn stem(link: &str) -> &str {
    let file = link.rsplit('/').next().unwrap_or(link);
    file.split(['.', '#']).next().unwrap_or(file)
}

fn contents() -> String {
    let lines = PAGES.iter().map(|(name, text)| {
        let title = text.lines().next().unwrap_or_default();
        format!("  {name:18} {}\n", title.trim_start_matches("# "))
    });
    format!(
        "`testimony manual PAGE` prints one of these:\n{}",
        String::from_iter(lines)
    )
}

/// Prints the script for a shell.
pub(crate) fn completions(arguments: &CompletionsArguments) -> Result<RunOutcome, Failure> {
    // The generator would offer what is hidden, too.
    let all = Arguments::command();
    let mut shown = clap::Command::new("testimony")
        .version(env!("CARGO_PKG_VERSION"))
        .args(all.get_arguments().filter(|it| !it.is_hide_set()))
        .subcommands(all.get_subcommands().filter(|it| !it.is_hide_set()));
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut shown, "testimony", &mut script);
    terminal::verbatim(|out| out.write_all(&script))?;
    Ok(RunOutcome::Pass)
}

/// Prints the man page, or writes all of them.
pub(crate) fn man(arguments: &ManArguments) -> Result<RunOutcome, Failure> {
    let program = Arguments::command().disable_help_subcommand(true);
    match &arguments.out {
        None => terminal::verbatim(|out| clap_mangen::Man::new(program).render(out))?,
        Some(folder) => fs::create_dir_all(folder)
            .and_then(|()| clap_mangen::generate_to(program, folder))
            .with_context(|| format!("the man pages cannot be written to {}", folder.display()))
            .map_err(Failure::usage)?,
    }
    Ok(RunOutcome::Pass)
}
