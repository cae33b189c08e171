//! `testimony manual`, `man` and `completions`. The binary contains the manual, because an
//! installed binary has no checkout beside it.

use std::fs;

use anyhow::{Context, anyhow};
use clap::CommandFactory;
use testimony_report::RunOutcome;

use crate::commands::args::{Arguments, CompletionsArguments, ManArguments, ManualArguments};
use crate::commands::terminal;
use crate::shell::failure::Failure;

/// `manual/` is a link to `docs/`, which `cargo package` follows.
macro_rules! pages {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("../../manual/", $name, ".md")))),*]
    };
}

/// The path and the text of each page, in reading order. A page's first folder is its part.
const PAGES: &[(&str, &str)] = pages![
    "start/install",
    "start/tutorial",
    "concepts/labs",
    "concepts/faults",
    "concepts/workloads",
    "concepts/findings",
    "concepts/properties",
    "guides/your-system",
    "guides/http",
    "guides/clients",
    "guides/compose",
    "guides/maelstrom",
    "guides/recording",
    "guides/your-protocol",
    "guides/ci",
    "guides/hunt",
    "guides/fixing",
    "guides/campaigns",
    "guides/virtual",
    "guides/netns",
    "guides/power-loss",
    "guides/simulation",
    "reference/scenario-keys",
    "reference/runs",
    "reference/history-format",
    "reference/transactions",
    "reference/isolation-levels",
    "reference/promises",
    "reference/convergence",
    "reference/streams",
    "reference/watches",
    "reference/staleness",
    "reference/commands",
    "reference/workload-rules",
    "reference/compose-rules",
    "reference/virtual-rules",
    "reference/timing",
    "reference/limits",
    "results/systems",
    "results/systems/etcd",
    "results/systems/nats",
    "results/systems/openraft",
    "results/systems/postgres",
    "results/systems/redis",
    "results/systems/zookeeper",
    "results/protocols",
    "results/bugs",
    "results/known-bugs",
    "results/benchmarks",
    "results/costs",
    "results/maelstrom-results",
    "findings/omnipaxos-delta-snapshot",
    "findings/omnipaxos-withdrawn-promise",
    "findings/omnipaxos-repeated-delta",
    "findings/pysyncobj-snapshot-commit",
    "findings/pysyncobj-journal-cleared",
    "findings/rabbitmq-boot-hang",
    "internals/algorithms",
    "internals/hunting",
    "internals/add-a-model",
    "internals/add-a-system",
    "internals/add-a-fault",
    "internals/add-a-lab",
    "internals/add-a-workload",
    "internals/building",
];

/// The names that pages had in earlier releases, and their names now.
const ALIASES: &[(&str, &str)] = &[
    ("clusters", "your-system"),
    ("consistency", "promises"),
    ("exit-codes", "commands"),
    ("external", "labs"),
    ("your-model", "recording"),
];

/// Prints the page with the given name or link, or else the list of pages.
pub(crate) fn page(arguments: &ManualArguments) -> Result<RunOutcome, Failure> {
    let Some(typed) = &arguments.page else {
        terminal::answer(&contents())?;
        return Ok(RunOutcome::Pass);
    };
    let alias = ALIASES.iter().find(|(old, _)| *old == stem(typed));
    let name = alias.map_or(stem(typed), |(_, new)| new);
    let found = PAGES.iter().find(|(path, _)| stem(path) == name);
    let unknown = || anyhow!("no page is called {typed:?}\n{}", contents().trim_end());
    let (_, text) = found.ok_or_else(unknown).map_err(Failure::usage)?;
    terminal::verbatim(|out| out.write_all(text.as_bytes()))?;
    Ok(RunOutcome::Pass)
}

/// The name of a page: `etcd` for `../results/systems/etcd.md#locks`.
fn stem(link: &str) -> &str {
    let file = link.rsplit('/').next().unwrap_or(link);
    file.split(['.', '#']).next().unwrap_or(file)
}

fn part(path: &str) -> &str {
    path.split('/').next().unwrap_or(path)
}

fn contents() -> String {
    let mut lines = vec!["`testimony manual PAGE` prints one of these pages.".to_owned()];
    for pages in PAGES.chunk_by(|(a, _), (b, _)| part(a) == part(b)) {
        lines.push(format!("\n{}", part(pages[0].0)));
        lines.extend(pages.iter().map(|(path, text)| {
            let title = text.lines().next().unwrap_or_default();
            format!("  {:18} {}", stem(path), title.trim_start_matches("# "))
        }));
    }
    lines.join("\n") + "\n"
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
