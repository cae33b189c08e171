//! `testimony manual`, `man` and `completions`. The binary contains the manual, because an
//! installed binary has no checkout beside it.

use std::cmp::Reverse;
use std::fs;

use anyhow::{Context, anyhow};
use clap::CommandFactory;
use clap_mangen::Man;
use serde::Serialize;
use testimony_report::RunOutcome;

use crate::answer::Answer;
use crate::commands::args::{
    Arguments, CompletionsArguments, FormatArgs, ManArguments, ManualArguments,
};
use crate::commands::terminal;
use crate::files::disk::output::{self, Kind};
use crate::shell::failure::Failure;

const MAN_PAGE: Kind = Kind {
    name: "a man page that Testimony wrote",
    is_ours: |file| output::start_of(file).contains("\n.TH testimony"),
    remedy: output::NAME_ANOTHER_FOLDER,
};

/// `manual/` is a link to `docs/`, and `pages/` has a link to each folder of pages that stands
/// beside its code. `cargo package` follows these links, so the package holds every page.
macro_rules! pages {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("../../", $name, ".md")))),*]
    };
}

/// The path and the text of a page.
type Page = (&'static str, &'static str);

/// The parts of the manual with their pages, in reading order.
const PARTS: &[(&str, &[Page])] = &[
    (
        "Start",
        pages![
            "manual/start/install",
            "manual/start/tutorial",
            "manual/start/tutorial-2",
            "manual/start/concepts",
            "manual/start/report",
            "manual/start/other-tools"
        ],
    ),
    (
        "Guides",
        pages![
            "manual/guides/your-system",
            "manual/guides/http",
            "manual/guides/clients",
            "manual/guides/compose",
            "manual/guides/external",
            "manual/guides/services",
            "manual/guides/whose-bug",
            "manual/guides/hunt",
            "manual/guides/triggers",
            "manual/guides/fixing",
            "manual/guides/virtual",
            "manual/guides/ci",
            "manual/guides/nightly",
            "manual/guides/campaigns",
            "manual/guides/your-test",
            "manual/guides/your-faults",
            "manual/guides/your-workload",
            "manual/guides/your-model",
            "manual/guides/histories",
            "manual/guides/recording",
            "manual/guides/your-protocol",
            "manual/guides/async-protocol",
            "manual/guides/audit",
            "manual/guides/maelstrom"
        ],
    ),
    (
        "Reference",
        pages![
            "manual/reference/commands",
            "manual/reference/scenario-keys",
            "manual/reference/clusters",
            "manual/reference/substitution",
            "manual/reference/labs",
            "manual/reference/compose-rules",
            "manual/reference/faults",
            "manual/reference/workloads",
            "manual/reference/program-protocols",
            "manual/reference/properties",
            "manual/reference/promises",
            "manual/reference/convergence",
            "manual/reference/streams",
            "manual/reference/watches",
            "manual/reference/transactions",
            "manual/reference/isolation-levels",
            "manual/reference/history-format",
            "manual/reference/explorer",
            "manual/reference/staleness",
            "manual/reference/runs",
            "manual/reference/json",
            "manual/reference/limits",
            "manual/reference/systems",
            "pages/systems/etcd",
            "pages/systems/nats",
            "pages/systems/openraft",
            "pages/systems/postgres",
            "pages/systems/redis",
            "pages/systems/zookeeper",
            "pages/consensus/protocols",
            "pages/consensus/bugs",
            "manual/reference/glossary"
        ],
    ),
    (
        "How it works",
        pages![
            "manual/how-it-works/findings",
            "manual/how-it-works/timing",
            "manual/how-it-works/hunting",
            "manual/how-it-works/hunt-results",
            "manual/how-it-works/fixing-rules",
            "manual/how-it-works/virtual-rules",
            "manual/how-it-works/netns",
            "manual/how-it-works/power-loss",
            "manual/how-it-works/simulation",
            "manual/how-it-works/checker",
            "pages/checker/algorithms"
        ],
    ),
    (
        "Evidence",
        pages![
            "manual/evidence/results",
            "pages/checker/benchmarks",
            "pages/consensus/costs",
            "pages/harness/maelstrom-results",
            "pages/known-bugs/known-bugs",
            "pages/known-bugs/library-hunts",
            "pages/known-bugs/etcd-snapshot-rename",
            "pages/known-bugs/etcd-failed-write",
            "pages/known-bugs/garage-hang-up",
            "pages/known-bugs/libraft-failed-append",
            "pages/known-bugs/nats-refused-publish",
            "pages/known-bugs/omnipaxos-delta-snapshot",
            "pages/known-bugs/omnipaxos-withdrawn-promise",
            "pages/known-bugs/omnipaxos-repeated-delta",
            "pages/known-bugs/omnipaxos-lagging-replica",
            "pages/known-bugs/openraft-commit-without-quorum",
            "pages/known-bugs/openraft-forgotten-lease",
            "pages/known-bugs/openraft-reused-log-id",
            "pages/known-bugs/openraft-deaf-leader",
            "pages/known-bugs/raft-io-stale-read",
            "pages/known-bugs/raft-io-changes-of-members",
            "pages/known-bugs/raft-io-stalls",
            "pages/known-bugs/tikv-raft-batch-append",
            "pages/known-bugs/tikv-raft-doubled-read",
            "pages/known-bugs/tikv-raft-ignored-terms",
            "pages/known-bugs/postgres-commit-race",
            "pages/known-bugs/pysyncobj-snapshot-commit",
            "pages/known-bugs/pysyncobj-journal-cleared",
            "pages/known-bugs/zookeeper-accepted-epoch"
        ],
    ),
    (
        "Contributing",
        pages![
            "pages/ci/building",
            "pages/checker/add-a-model",
            "pages/systems/add-a-system",
            "pages/harness/add-a-fault",
            "pages/harness/add-a-lab",
            "pages/harness/add-a-workload",
            "pages/harness/extend-a-hunt"
        ],
    ),
];

#[derive(Serialize)]
struct DocumentJson<'a> {
    /// The page, the list of pages or the script. It is empty if `man --out` wrote files instead.
    text: &'a str,
}

fn print(format: FormatArgs, text: &str) -> Result<RunOutcome, Failure> {
    if format.json {
        terminal::answer(&Answer::new(RunOutcome::Pass, DocumentJson { text }, None).to_line())?;
    } else {
        terminal::verbatim(|out| out.write_all(text.as_bytes()))?;
    }
    Ok(RunOutcome::Pass)
}

/// Prints the page with the given name or link, or else the pages that have that word. Without an
/// argument it lists all pages.
pub(crate) fn page(arguments: &ManualArguments) -> Result<RunOutcome, Failure> {
    let Some(typed) = &arguments.page else {
        return print(arguments.format, &contents());
    };
    if let Some((_, text)) = all_pages().find(|(path, _)| stem(path) == stem(typed)) {
        return print(arguments.format, text);
    }

    let pages = pages_with(typed);
    if pages.is_empty() {
        return Err(Failure::usage(anyhow!(
            "no page is called {typed:?} or has that word; `testimony manual` lists all pages"
        )));
    }
    let mut lines = vec![format!(
        "No page is called {typed:?}. These pages have that word, the most often first:"
    )];
    lines.extend(pages.into_iter().map(line_of_contents));
    print(arguments.format, &(lines.join("\n") + "\n"))
}

/// The pages on which a word begins with `word`, so that `stall` also finds `stalls` but not
/// `install`. Those that have it most often come first.
fn pages_with(word: &str) -> Vec<&'static Page> {
    let word = word.trim().to_lowercase();
    let mut found = Vec::new();
    for page in all_pages() {
        let text = page.1.to_lowercase();
        let count = text
            .match_indices(&word)
            .filter(|(at, _)| !text[..*at].ends_with(char::is_alphanumeric))
            .count();
        if count > 0 && !word.is_empty() {
            found.push((count, page));
        }
    }
    found.sort_by_key(|(count, _)| Reverse(*count));
    found.into_iter().map(|(_, page)| page).collect()
}

fn line_of_contents(page: &Page) -> String {
    let (path, text) = page;
    let title = text.lines().next().unwrap_or_default();
    format!("  {:18} {}", stem(path), title.trim_start_matches("# "))
}

/// The name of a page: `etcd` for `targets/systems/docs/etcd.md#errors`.
fn stem(link: &str) -> &str {
    let file = link.rsplit('/').next().unwrap_or(link);
    file.split(['.', '#']).next().unwrap_or(file)
}

fn all_pages() -> impl Iterator<Item = &'static Page> {
    PARTS.iter().flat_map(|(_, pages)| *pages)
}

fn contents() -> String {
    let mut lines = vec!["`testimony manual PAGE` prints one of these pages.".to_owned()];
    for (part, pages) in PARTS {
        lines.push(format!("\n{part}"));
        lines.extend(pages.iter().map(line_of_contents));
    }
    lines.join("\n") + "\n"
}

/// Prints the script for a shell.
pub(crate) fn completions(arguments: &CompletionsArguments) -> Result<RunOutcome, Failure> {
    // Leave out hidden commands and options, which the generator would otherwise offer.
    let all = Arguments::command();
    let mut shown = clap::Command::new("testimony")
        .version(env!("CARGO_PKG_VERSION"))
        .args(all.get_arguments().filter(|option| !option.is_hide_set()))
        .subcommands(
            all.get_subcommands()
                .filter(|command| !command.is_hide_set()),
        );
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut shown, "testimony", &mut script);
    print(arguments.format, &String::from_utf8_lossy(&script))
}

/// Prints the man page, or writes all of them.
pub(crate) fn man(arguments: &ManArguments) -> Result<RunOutcome, Failure> {
    let mut program = Arguments::command().disable_help_subcommand(true);
    let Some(folder) = &arguments.out else {
        let page = terminal::text_of(|out| Man::new(program).render(out))?;
        return print(arguments.format, &page);
    };

    program.build();
    let mut pages = Vec::new();
    let mut commands = vec![&program];
    while let Some(command) = commands.pop() {
        let page = Man::new(command.clone());
        let path = folder.join(page.get_filename());
        output::check(&path, MAN_PAGE)?;
        pages.push((path, page));
        commands.extend(command.get_subcommands().filter(|sub| !sub.is_hide_set()));
    }

    fs::create_dir_all(folder)
        .with_context(|| format!("the man pages cannot be written to {}", folder.display()))
        .map_err(Failure::usage)?;
    for (path, page) in pages {
        output::write(&path, MAN_PAGE, |out| page.render(out))?;
    }
    print(arguments.format, "")
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use testimony_engine::Scenario;

    use super::*;

    fn readme() -> String {
        fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../README.md")).unwrap()
    }

    fn text_of(name: &str) -> &'static str {
        let (_, text) = all_pages()
            .find(|(path, _)| stem(path) == name)
            .expect(name);
        text
    }

    /// The words of a line from `testimony` on, as a shell would pass them.
    fn command_in(line: &str) -> Option<Vec<&str>> {
        let mut words = Vec::new();
        let quote = line.chars().find(|letter| ['"', '\''].contains(letter));
        for (index, piece) in line.split(quote.unwrap_or('"')).enumerate() {
            match index % 2 {
                0 => words.extend(piece.split_whitespace()),
                _ => words.push(piece),
            }
        }
        let mut commands = words.split(|word| ["$", "|", "&&", "#", ">", "<"].contains(word));
        let ours = commands.find(
            |words| matches!(words, ["testimony", next, ..] if next.starts_with(char::is_lowercase)),
        );
        ours.map(<[_]>::to_vec)
    }

    #[test]
    fn every_command_can_be_typed() {
        let readme = readme();
        let mut parsed = 0;
        let mut refused = Vec::new();
        for text in all_pages().map(|(_, text)| *text).chain([readme.as_str()]) {
            let blocks = text.split("```").skip(1).step_by(2).flat_map(str::lines);
            let prose = text.split("```").step_by(2);
            let inline = prose.flat_map(|part| part.split('`').skip(1).step_by(2));
            // A sentence may name a command without its arguments.
            let inline = inline
                .filter_map(command_in)
                .filter(|words| words.len() > 3);
            for words in blocks.filter_map(command_in).chain(inline) {
                let error = Arguments::try_parse_from(&words).err();
                refused.extend(error.map(|error| format!("{}: {error}", words.join(" "))));
                parsed += 1;
            }
        }
        assert!(parsed > 100 && refused.is_empty(), "{parsed} {refused:#?}");
    }

    #[test]
    fn no_page_teaches_a_hidden_command() {
        let program = Arguments::command();
        for name in program.get_subcommands().map(clap::Command::get_name) {
            // The table of commands has exactly those of the help, as another test shows.
            if text_of("commands").contains(&format!("`{name}`")) {
                continue;
            }
            let command = format!("testimony {name}");
            for (path, text) in all_pages() {
                assert!(!text.contains(&command), "{path} teaches `{command}`");
            }
        }
    }

    #[test]
    fn each_page_of_docs_is_in_the_folder_of_its_part() {
        for (part, pages) in PARTS {
            let folder = format!("manual/{}/", part.to_lowercase().replace(' ', "-"));
            for (path, _) in *pages {
                let is_beside_code = path.starts_with("pages/");
                assert!(is_beside_code || path.starts_with(&folder), "{path}");
            }
        }
    }

    #[test]
    fn every_fragment_of_a_scenario_can_be_read() {
        // These have a reading, a Cargo.toml, and fragments that the tests of `init` complete.
        let others = ["histories", "recording", "async-protocol", "http"];
        for (path, text) in all_pages().filter(|(path, _)| !others.contains(&stem(path))) {
            for rest in text.split("```toml\n").skip(1) {
                let (sample, _) = rest.split_once("```").unwrap();
                Scenario::from_toml(sample).unwrap_or_else(|error| panic!("{path}: {error}"));
            }
        }
    }

    #[test]
    fn every_guide_shows_an_output_and_every_explanation_a_case() {
        for (path, text) in all_pages() {
            if path.starts_with("manual/guides/") {
                let has_output = text.contains("```console") || text.contains("```text printed");
                assert!(has_output, "{path} shows no output");
            }
            if path.starts_with("manual/how-it-works/") {
                assert!(text.contains("```"), "{path} shows no case");
            }
        }
    }

    #[test]
    fn the_table_of_commands_has_those_of_the_help() {
        let help = crate::commands::args::grouped(Arguments::command())
            .render_help()
            .to_string();
        let (_, more) = help.split_once("More:").unwrap();
        let more = more.lines().next().unwrap();
        for name in Arguments::command()
            .get_subcommands()
            .map(clap::Command::get_name)
        {
            let is_listed = help.contains(&format!("\n  {name} ")) || more.contains(name);
            let has_row = text_of("commands").contains(&format!("`{name}`"));
            assert_eq!(is_listed, has_row, "{name}");
        }
    }

    #[test]
    fn every_page_is_in_a_table_of_contents() {
        let readme = readme();
        let lists = [readme.as_str(), text_of("results"), text_of("systems")].concat();
        let for_users = PARTS.iter().filter(|(part, _)| *part != "Contributing");
        for (path, _) in for_users.flat_map(|(_, pages)| *pages) {
            let link = format!("/{}.md)", stem(path));
            assert!(lists.contains(&link), "list {path} in the README");
        }
    }
}
