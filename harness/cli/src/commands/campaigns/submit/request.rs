//! Turns the arguments of `testimony campaign` into a job. A mistake is refused here, before a
//! hundred machines make it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context, anyhow};
use clap::Parser;
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::{NodeSource, Plan};
use testimony_report::counted;

use crate::campaign::cluster::folder::LOGS;
use crate::campaign::cluster::job::{EngineKind, Job, KubernetesOptions, SlurmOptions};
use crate::campaign::regressions;
use crate::commands::args::{Arguments, CampaignArguments, Command, HuntArguments, RunArguments};
use crate::commands::clusters::{hunt, run};
use crate::files::run_folder::utc_now;
use crate::running::secrets;
use crate::shell::failure::Failure;
use crate::shell::{chance, console, program};

/// The options that a campaign sets itself, or that mean nothing on another machine.
const NOT_FOR_SHARDS: [&str; 7] = [
    "--earlier",
    "--shard",
    "--out",
    "--json",
    "--junit",
    "--open",
    "--dry-run",
];
/// Linux limits a variable of the environment to 128 KiB.
const CARRIED_BYTES_MAX: usize = 120_000;

/// The parsed command that every shard will run.
struct ShardCommand {
    /// A sample plan of the command, for validating it before submission.
    plan: Plan,
    scenario: Option<PathBuf>,
    /// How many runs the command makes. `None` if only the time limits them.
    runs: Option<u64>,
    /// The values of `--set`.
    config_overrides: Vec<String>,
    tries_regressions: bool,
}

/// Builds a Kubernetes or Slurm job that splits a test command into parallel shards. Returns the
/// job, and the path of the folder for its results.
pub(super) fn job(arguments: &CampaignArguments) -> Result<(Job, PathBuf), Failure> {
    // `--on` names the engine that schedules the job: Kubernetes or Slurm.
    let (Some(engine), Some(shards)) = (arguments.on, arguments.shards) else {
        return refuse("--on and --shards are needed");
    };

    // Validate the command here, so that a mistake does not fail on every machine. This also adds
    // the options that all shards need, such as `--keep-going`, to `command_words`.
    let mut command_words = without_program_name(&arguments.command);
    let parsed_command = prepare_for_sharding(&mut command_words)?;
    check_shard_count(&parsed_command, shards)?;
    check_scheduler_options(arguments, &parsed_command.plan)?;

    let unique_id = timestamp_with_random_suffix();
    let results_folder = arguments.out.join(format!("campaign-{unique_id}"));

    // Embed the input files in the job, because the other machines may not have them.
    let scenario = match &parsed_command.scenario {
        Some(file) => Some(embed_scenario(file, &mut command_words)?),
        None => None,
    };
    // Slurm runs in this directory and finds the regression tests there, but a pod does not.
    let regressions = if engine == EngineKind::Kubernetes && parsed_command.tries_regressions {
        embed_regression_tests()?
    } else {
        None
    };

    let mut job = Job {
        name: format!("testimony-{unique_id}"),
        engine,
        shards,
        parallel: arguments.parallel.unwrap_or(shards).min(shards),
        cpus: arguments.cpus,
        scenario,
        words: command_words,
        regressions,
        variables: BTreeMap::new(),
        needs: BTreeSet::new(),
        kubernetes: kubernetes_options(arguments),
        slurm: slurm_options(arguments, &results_folder)?,
    };
    add_environment_variables(
        &mut job,
        parsed_command.plan,
        &parsed_command.config_overrides,
    )?;

    // Record kubectl's current context and namespace, since they may change while the job runs.
    let is_dry_run = arguments.print;
    if engine == EngineKind::Kubernetes && !is_dry_run {
        job.kubernetes.pin();
    }
    Ok((job, results_folder))
}

/// Makes an id that sorts by time, and differs between jobs of the same second.
fn timestamp_with_random_suffix() -> String {
    format!("{}-{}", utc_now().to_lowercase(), chance::seed())
}

/// The command line without its optional first word `testimony`.
fn without_program_name(words: &[String]) -> Vec<String> {
    match words {
        [first, rest @ ..] if first == "testimony" => rest.to_vec(),
        _ => words.to_vec(),
    }
}

fn kubernetes_options(arguments: &CampaignArguments) -> KubernetesOptions {
    KubernetesOptions {
        image: arguments.image.clone(),
        namespace: arguments.namespace.clone(),
        context: arguments.context.clone(),
        privileged: arguments.privileged,
        secrets: arguments.secrets.clone(),
    }
}

/// The options with which Slurm runs this program in this directory, and logs under `folder`.
fn slurm_options(arguments: &CampaignArguments, folder: &Path) -> Result<SlurmOptions, Failure> {
    Ok(SlurmOptions {
        sbatch: arguments.sbatch.clone(),
        program: program::path()?.display().to_string(),
        directory: env::current_dir()?.display().to_string(),
        logs: std::path::absolute(folder.join(LOGS))?
            .display()
            .to_string(),
    })
}

/// Validates the shards' command, and adds the options that all shards need: `--keep-going`, and a
/// common first seed for a hunt.
fn prepare_for_sharding(words: &mut Vec<String>) -> Result<ShardCommand, Failure> {
    const WRONG_SUBCOMMAND: &str = "what follows `--` must begin with run or hunt";

    if let Some(option) = option_names(words).find(|name| NOT_FOR_SHARDS.contains(name)) {
        return refuse(&format!(
            "the command of a campaign's shards cannot have {option}"
        ));
    }
    let subcommand = words.first().map(String::as_str);
    if !matches!(subcommand, Some("run" | "hunt")) {
        return refuse(WRONG_SUBCOMMAND);
    }

    let command = match parse_command_line(words)?.command {
        Command::Run(arguments) => sharded_run(&arguments)?,
        Command::Hunt(arguments) => sharded_hunt(&arguments, words)?,
        _ => return refuse(WRONG_SUBCOMMAND),
    };

    // A shard that stopped at its first finding would leave seeds that no other shard has.
    if !option_names(words).any(|name| name == "--keep-going") {
        words.insert(1, "--keep-going".to_owned());
    }
    Ok(command)
}

/// The words before `--`, each without its `=value`.
fn option_names(words: &[String]) -> impl Iterator<Item = &str> {
    words
        .iter()
        .take_while(|word| *word != "--")
        .filter_map(|word| word.split('=').next())
}

/// Parses the words that follow `testimony`.
fn parse_command_line(words: &[String]) -> Result<Arguments, Failure> {
    Arguments::try_parse_from(["testimony".to_owned()].iter().chain(words))
        .or_else(|error| refuse(error.to_string().trim_start_matches("error: ").trim()))
}

/// Validates a `run` command, which needs a range that the shards can divide.
fn sharded_run(arguments: &RunArguments) -> Result<ShardCommand, Failure> {
    if arguments.seeds.is_none() && arguments.interleavings.is_none() {
        return refuse("one run cannot be shared; give `run` --seeds or --interleavings");
    }
    let ranges = arguments.seeds.iter().chain(&arguments.interleavings);
    Ok(ShardCommand {
        plan: run::sample(arguments)?,
        scenario: arguments.chosen_scenario(),
        runs: ranges
            .map(|range| range.end - range.start)
            .reduce(u64::saturating_mul),
        config_overrides: arguments.overrides.variables.clone(),
        tries_regressions: !arguments.no_regressions,
    })
}

/// Validates a `hunt` command. Adds a first seed to `words` if needed, so that all shards agree.
fn sharded_hunt(
    arguments: &HuntArguments,
    words: &mut Vec<String>,
) -> Result<ShardCommand, Failure> {
    let (plan, scenario) = hunt::sample(arguments)?;
    let seeds = arguments.seed_range();
    if seeds.first.is_none() {
        words.insert(1, format!("--seed={}", plan.seed));
    }
    Ok(ShardCommand {
        plan,
        scenario,
        runs: seeds.count,
        config_overrides: arguments.overrides.variables.clone(),
        tries_regressions: !arguments.no_regressions,
    })
}

fn refuse<T>(why: &str) -> Result<T, Failure> {
    Err(Failure::usage(anyhow!("{why}")))
}

/// Refuses a number of shards that does not suit the command.
fn check_shard_count(command: &ShardCommand, shards: u64) -> Result<(), Failure> {
    if let Some(count) = command.runs
        && count < shards
    {
        let runs = counted(count, "run");
        return refuse(&format!("{runs} are too few for {shards} shards"));
    }
    let lab = command.plan.lab_kind();
    if lab.row().nodes == NodeSource::Running && shards > 1 {
        return refuse(&format!(
            "the {lab} lab has one cluster, which shards side by side would disturb"
        ));
    }
    Ok(())
}

/// Refuses the options of the other scheduler, and warns if pods lack privileges for the plan.
fn check_scheduler_options(arguments: &CampaignArguments, plan: &Plan) -> Result<(), Failure> {
    let is_on_kubernetes = arguments.on == Some(EngineKind::Kubernetes);
    let has_pod_options = arguments.privileged
        || !arguments.secrets.is_empty()
        || arguments.namespace.is_some()
        || arguments.context.is_some();
    if is_on_kubernetes && !arguments.sbatch.is_empty() {
        return refuse("--sbatch is an option for Slurm");
    }
    if !is_on_kubernetes && has_pod_options {
        return refuse(
            "--namespace, --context, --privileged and --secret are options for Kubernetes",
        );
    }

    let lab = plan.lab_kind();
    let needs_namespaces = lab.row().has_addresses || lab.row().has_interleavings;
    if is_on_kubernetes && needs_namespaces && !arguments.privileged {
        console::warn(&format!(
            "without --privileged, pods cannot use the {lab} lab; a hunt that names \
             no lab takes a weaker one"
        ));
    }
    Ok(())
}

/// Returns the scenario's name and text for the job, and adds the name to the command if it is
/// missing. All shards then get the same scenario, and no image has to contain it.
fn embed_scenario(path: &Path, words: &mut Vec<String>) -> Result<(String, String), Failure> {
    let name = path.display().to_string();
    let text = fs::read_to_string(path).with_context(|| format!("{name} cannot be read"));
    // `sbatch` refuses a script with CRLF line endings.
    let text = text.map_err(Failure::usage)?.replace("\r\n", "\n");
    if text.len() > CARRIED_BYTES_MAX {
        let why =
            anyhow!("{name} has more than the {CARRIED_BYTES_MAX} bytes that a job can carry");
        return Err(Failure::usage(why));
    }
    if !words[1..]
        .iter()
        .take_while(|word| *word != "--")
        .any(|word| *word == name)
    {
        words.insert(1, name.clone());
    }
    Ok((name, text))
}

/// Encodes the regression plans as JSON, to ship them with the job. A shard whose image lacked them
/// would pass without trying them.
fn embed_regression_tests() -> Result<Option<String>, Failure> {
    let mut files = BTreeMap::new();
    for path in regressions::files() {
        let name = path.display().to_string();
        let text = fs::read_to_string(&path).with_context(|| format!("{name} cannot be read"));
        files.insert(name, text.map_err(Failure::usage)?);
    }
    let text = serde_json::to_string(&files).map_err(std::io::Error::from)?;
    if text.len() > CARRIED_BYTES_MAX {
        let folder = regressions::FOLDER;
        let why =
            anyhow!("{folder} has more than the {CARRIED_BYTES_MAX} bytes that a job carries");
        let hint = "try them here with `testimony run`, and give the shards --no-regressions";
        return Err(Failure::usage_with_hint(why, Some(hint)));
    }
    Ok((!files.is_empty()).then_some(text))
}

/// Puts into the job the variables that this process's environment sets: by name alone, unless a
/// plan records the value too. Refuses a job that contains a secret, since it is written to files
/// and stored by the scheduler.
fn add_environment_variables(
    job: &mut Job,
    mut plan: Plan,
    assignments: &[String],
) -> Result<(), Failure> {
    plan.name_passwords();
    secrets::take_inherited(&mut plan);
    let secret_names = plan.secret_names();
    let secrets = secrets::revealing(&local_secrets(&plan)?);

    job.needs = plan.names_from_environment();
    job.variables = plan.without_secrets().variables();
    job.variables.retain(|name, _| env::var_os(name).is_some());

    if assigns_any(assignments, &secret_names) || contains_secret(job, &secrets) {
        let why = anyhow!(
            "the command, the scenario or a variable holds a secret, and a job is not secret"
        );
        let hint = "Slurm passes on what you export; on Kubernetes, name a Secret with --secret";
        return Err(Failure::usage_with_hint(why, Some(hint)));
    }

    warn_if_pods_lack_secrets(job, secret_names);
    Ok(())
}

/// The values that the plan's secrets have on this machine. A secret that is not set here cannot
/// be in the job, so it gets a value that occurs in no text.
fn local_secrets(plan: &Plan) -> Result<Secrets, Failure> {
    plan.secrets(&|name| match env::var(name) {
        Ok(value) if !value.is_empty() => Some(value),
        _ => Some("\0".repeat(8)),
    })
    .map_err(Failure::usage)
}

/// Whether one of the `NAME=value` assignments has one of the `names`.
fn assigns_any(assignments: &[String], names: &BTreeSet<String>) -> bool {
    assignments
        .iter()
        .filter_map(|assignment| assignment.split('=').next())
        .any(|name| names.contains(name))
}

/// Whether a secret occurs in the job's command, `sbatch` options or environment.
fn contains_secret(job: &Job, secrets: &Secrets) -> bool {
    let environment = job.environment();
    job.words
        .iter()
        .chain(&job.slurm.sbatch)
        .chain(environment.values())
        .any(|text| secrets.occur_in(text))
}

/// Warns if a Kubernetes job needs secrets, and has no Secret to take them from.
fn warn_if_pods_lack_secrets(job: &Job, needed: BTreeSet<String>) {
    let pods_need_secrets = job.engine == EngineKind::Kubernetes && !needed.is_empty();
    if pods_need_secrets && job.kubernetes.secrets.is_empty() {
        let names = Vec::from_iter(needed).join(", ");
        console::warn(&format!(
            "the pods need {names}; --secret names a Secret that has them, and --set puts a value \
             that is no secret into the job"
        ));
    }
}
