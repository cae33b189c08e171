//! `testimony init`: a commented scenario to start from.

use std::fs;
use std::io::Write;
use std::path::Path;

use anyhow::{Context, anyhow};
use serde::Serialize;
use testimony_engine::plan::scenario_schema;
use testimony_lab::compose::{self, Suggestion};
use testimony_report::RunOutcome;

use crate::answer::{Answer, NextStep};
use crate::commands::args::{InitArguments, InitKind};
use crate::commands::terminal;
use crate::files::disk;
use crate::files::disk::output::{self, Kind};
use crate::shell::console;
use crate::shell::failure::Failure;

/// The template for the bundled Raft. Every line that is not a comment is the default.
const RAFT: &str = include_str!("init/raft.toml");
/// The template that starts a system of the user's own.
const OWN: &str = include_str!("init/own.toml");
/// The template for a cluster that already runs.
const EXTERNAL: &str = include_str!("init/external.toml");
/// The template that takes the nodes from a Compose file.
const CONTAINERS: &str = include_str!("init/compose.toml");
/// The port that is written if the compose file names none.
const SOME_PORT: u16 = 8080;
/// The most characters in a scenario's `name`.
const NAME_MAX: usize = 80;
/// The template for calls over HTTP.
const HTTP: &str = include_str!("init/http.toml");
/// The template for the HTTP check that a node is ready.
const READY: &str = include_str!("init/ready.toml");
/// The template for calls through a client program.
const CLIENT: &str = include_str!("init/client.toml");
/// The outline of a client program, and its file name.
const PROGRAM: &str = include_str!("init/client.py");
const PROGRAM_FILE: &str = "client.py";
/// The JSON schema is written beside the scenario, so that an editor needs no network for it.
const SCHEMA_FILE: &str = "scenario.schema.json";

/// These files are links into `clients/python`, which `cargo package` follows. A link to their
/// folder would also pack Python's caches.
macro_rules! package {
    ($($name:literal),*) => {
        &[$(($name, include_str!(concat!("init/testimony_client/", $name)))),*]
    };
}

/// The names and texts of the files of the package that the client program imports. The copy hides
/// an installed package, so it has to be complete.
const PACKAGE: &[(&str, &str)] = package![
    "__init__.py",
    "_updates.py",
    "_values.py",
    "checking.py",
    "client.py",
    "model.py",
    "py.typed",
    "pytest_plugin.py",
    "recorder.py"
];
const PACKAGE_FOLDER: &str = "testimony_client";

/// What `init` writes is there to be edited, and so is the user's from then on.
const TEMPLATE: Kind = Kind {
    name: "empty",
    is_ours: |_| false,
    remedy: output::NAME_ANOTHER,
};

#[derive(Serialize)]
struct InitJson {
    /// The files that were written for you to fill in, the scenario first.
    files: Vec<String>,
}

/// Writes the scenario and what it needs, and never overwrites a file.
pub(crate) fn run(arguments: &InitArguments) -> Result<RunOutcome, Failure> {
    let path = &arguments.file;
    output::check(path, TEMPLATE)?;

    let kind = arguments.target;
    let (text, advice) = match &arguments.from[..] {
        [] => (scenario(kind), first_step(kind).to_owned()),
        files => from_compose_files(files, kind)?,
    };
    create(path, &format!("#:schema ./{SCHEMA_FILE}\n{text}"))?;

    let mut files = vec![path.display().to_string()];
    if matches!(kind, InitKind::Client) {
        create_client_if_missing(&mut files)?;
    }
    create_schema_if_missing(path)?;

    console::tell(&format!("{}: {advice}", path.display()));
    let next = if matches!(kind, InitKind::Raft) {
        NextStep::on("run", path)
    } else {
        let task = format!("fill in {}", files.join(" and "));
        NextStep::on("run --dry-run", path).after(&task)
    };
    let answer = Answer::new(RunOutcome::Pass, InitJson { files }, Some(next));
    Ok(terminal::conclude(arguments.format, "", &answer))
}

/// Writes the outline of a client program and the package that it imports. They go into the working
/// directory, where the scenario's commands run, and not beside the scenario.
fn create_client_if_missing(files_to_fill_in: &mut Vec<String>) -> Result<(), Failure> {
    if !Path::new(PROGRAM_FILE).exists() {
        create(PROGRAM_FILE.as_ref(), PROGRAM)?;
        files_to_fill_in.push(PROGRAM_FILE.to_owned());
        console::tell(&format!(
            "{PROGRAM_FILE}: fill in the calls of your system's library"
        ));
    }
    if !Path::new(PACKAGE_FOLDER).exists() {
        for (name, text) in PACKAGE {
            create(&Path::new(PACKAGE_FOLDER).join(name), text)?;
        }
    }
    Ok(())
}

/// Writes the JSON schema beside the scenario.
fn create_schema_if_missing(scenario_path: &Path) -> Result<(), Failure> {
    let schema = scenario_path.with_file_name(SCHEMA_FILE);
    if !schema.exists() {
        create(&schema, &scenario_schema())?;
        console::tell(&format!(
            "{}: lets your editor complete and explain the keys",
            schema.display()
        ));
    }
    Ok(())
}

fn create(path: &Path, text: &str) -> Result<(), Failure> {
    fs::create_dir_all(disk::folder_of(path))
        .with_context(|| format!("{} cannot be written", path.display()))
        .map_err(Failure::usage)?;
    output::write(path, TEMPLATE, |out| out.write_all(text.as_bytes()))
}

fn first_step(kind: InitKind) -> &'static str {
    match kind {
        InitKind::Raft => "ready to run",
        InitKind::Own | InitKind::Client => "fill in how to start and call your system",
        InitKind::External => "fill in where your cluster is and how to call it",
    }
}

/// Builds a scenario from Compose files. Returns its text, and advice on what to fill in.
fn from_compose_files(files: &[String], kind: InitKind) -> Result<(String, String), Failure> {
    let calls_section = match kind {
        InitKind::Own => HTTP,
        InitKind::Client => CLIENT,
        InitKind::External | InitKind::Raft => {
            let why = anyhow!("--from takes --target own or --target client");
            return Err(Failure::usage(why));
        }
    };
    let cluster = compose::suggest(files)?;
    let ports = ports_to_list(&cluster.ports);
    let template = containers(files, &cluster.nodes, ports, &cluster.other_groups);
    let text = fill_in_name(&template, &cluster.name) + calls_section;
    Ok((text, advice_on_cluster(&cluster)))
}

/// The ports that the scenario lists: one for each node if they differ, and otherwise just one.
fn ports_to_list(ports: &[u16]) -> &[u16] {
    match ports {
        [] => &[SOME_PORT],
        [first, rest @ ..] if rest.iter().all(|port| port == first) => &ports[..1],
        _ => ports,
    }
}

/// Replaces the template's sample name, and keeps the comment after it aligned.
fn fill_in_name(template: &str, name: &str) -> String {
    let name: String = name.chars().take(NAME_MAX).collect();
    let name_line = format!("{:28}", format!("name = {}", toml::Value::from(name)));
    template.replacen("# name = \"my-store\"         ", &name_line, 1)
}

/// Tells the user what was guessed from the Compose files, and what is left to fill in.
fn advice_on_cluster(cluster: &Suggestion) -> String {
    let mut advice = format!("the nodes are {}", cluster.nodes.join(", "));
    if !cluster.others.is_empty() {
        advice += &format!(", and beside them run {}", cluster.others.join(", "));
    }
    advice += if cluster.ports.is_empty() {
        ". Nothing names their port, so correct `port`; a run says where they listen. Fill in"
    } else {
        ". Check that and `port`, and fill in"
    };
    advice + " how to call your system"
}

fn containers(files: &[String], nodes: &[String], ports: &[u16], others: &[Vec<String>]) -> String {
    let list = |values: Vec<toml::Value>| match <[_; 1]>::try_from(values) {
        Ok([only]) => only,
        Err(values) => toml::Value::Array(values),
    };
    let file = list(files.iter().map(|file| file.as_str().into()).collect());
    let port = list(ports.iter().map(|port| i64::from(*port).into()).collect());
    let nodes = toml::Value::from(nodes.to_vec());
    let mut table = format!("[compose]\nfile = {file}\nnodes = {nodes}\nport = {port}\n");
    if !others.is_empty() {
        table += "# No fault hits these other groups. To change that, add one to `nodes`, and give its \
                  nodes a role\n# with `clients = false`.\n";
    }
    for group in others {
        table += &format!("#   {}\n", group.join(", "));
    }
    CONTAINERS.replacen("[compose]\n", &table, 1)
}

fn scenario(kind: InitKind) -> String {
    match kind {
        InitKind::Raft => RAFT.to_owned(),
        InitKind::Own => [OWN, READY, HTTP].concat(),
        InitKind::Client => [OWN, CLIENT].concat(),
        InitKind::External => [EXTERNAL, HTTP].concat(),
    }
}

#[cfg(test)]
mod tests {
    use testimony_engine::{Plan, Scenario, TargetInfo};
    use testimony_systems::scenario;

    use super::*;

    fn seeded(text: &str) -> Scenario {
        Scenario {
            seed: Some(7),
            ..Scenario::from_toml(text).unwrap()
        }
    }

    fn own_info(scenario: &Scenario) -> TargetInfo {
        scenario::info_in(
            scenario.system.as_ref().unwrap(),
            scenario.external.as_ref(),
            None,
        )
    }

    /// The template with its commented-out settings enabled.
    fn uncommented(text: &str) -> String {
        let setting = |line: &str| {
            let rest = line.strip_prefix("# ")?;
            let is_key = |key: &str| key.chars().all(|c| c.is_ascii_lowercase() || c == '_');
            let assigns = rest.split_once(" = ").is_some_and(|(key, _)| is_key(key));
            (rest.starts_with('[') || assigns).then(|| rest.to_owned())
        };
        let lines = text.lines();
        lines
            .map(|line| setting(line).unwrap_or_else(|| line.to_owned()) + "\n")
            .collect()
    }

    #[test]
    fn the_scenario_of_the_bundled_target_says_the_defaults() {
        let plan =
            |text: &str| Plan::resolve(seeded(text), &testimony_systems::bundled::raft::info());
        assert_eq!(plan(RAFT).unwrap(), plan("").unwrap());
    }

    #[test]
    fn a_scenario_can_be_run_once_the_program_is_there() {
        for kind in [InitKind::Own, InitKind::Client, InitKind::External] {
            let draft = seeded(&scenario(kind));
            let info = own_info(&draft);
            Plan::resolve(draft, &info).unwrap();
        }
    }

    #[test]
    fn what_is_commented_out_can_be_used() {
        Scenario::from_toml(&uncommented(RAFT)).unwrap();
        let own = uncommented(&scenario(InitKind::Own));
        let external = uncommented(&scenario(InitKind::External));
        for text in [own, external, uncommented(&scenario(InitKind::Client))] {
            let draft = seeded(&text);
            let info = own_info(&draft);
            let plan = Plan::resolve(draft, &info).unwrap();
            assert!(!plan.injections.is_empty(), "{text}");
        }
    }

    #[test]
    fn the_scenario_of_a_compose_file_can_be_run_with_all_its_options() {
        let files = ["my \"app\".yaml".to_owned()];
        let nodes = ["a", "b"].map(str::to_owned);
        for text in [HTTP, CLIENT]
            .map(|calls| containers(&files, &nodes, &[80, 81], &[nodes.to_vec()]) + calls)
        {
            for draft in [seeded(&text), seeded(&uncommented(&text))] {
                let info = crate::running::planning::targets::info(&draft).unwrap();
                assert_eq!(Plan::resolve(draft, &info).unwrap().nodes, 2);
            }
        }
    }

    /// A sample must work as it is copied from the manual.
    #[test]
    fn every_sample_of_the_manual_can_be_read() {
        let docs = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/guides");
        let pages = ["your-system", "http", "clients"];
        let page = pages
            .map(|name| fs::read_to_string(format!("{docs}/{name}.md")).unwrap())
            .concat();
        let cas = "[system.http.cas]\npath = \"/{key}\"\nbody = \"[{old}, {new}]\"\n";
        let samples = page.split("```toml\n").skip(1);
        for rest in samples {
            let (sample, _) = rest.split_once("```").unwrap();
            // Some samples are fragments, which are completed here.
            let before = if sample.starts_with("ok = ") { cas } else { "" };
            let lacks_status = sample.contains("[system.http.") && !sample.contains("\nok = ");
            let after = if lacks_status {
                "ok = 200\nno_match = 409"
            } else {
                ""
            };
            let whole = [before, sample, after].concat();
            Scenario::from_toml(&whole).unwrap_or_else(|error| panic!("{error}\n{whole}"));
        }
    }
}
