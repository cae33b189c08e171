//! Turns the arguments of `testimony campaign` into a job. A mistake is refused here, before a
//! hundred machines make it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context, anyhow};
use clap::Parser;
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::{NodeSource, RunSpec};
use testimony_report::counted;

use crate::campaign::cluster::folder::LOGS;
use crate::campaign::cluster::job::{EngineKind, Job, KubernetesOptions, SlurmOptions};
use crate::campaign::regressions;
use crate::commands::args::{Arguments, CampaignArguments, Command};
use crate::commands::clusters::{hunt, run, simulate};
use crate::files::run_folder::utc_now;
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
    plan: RunSpec,
    scenario: Option<PathBuf>,
    /// How many runs the command makes. `None` if only the time limits them.
    runs: Option<u64>,
    /// The values of `--set`.
    pairs: Vec<String>,
    tries_regressions: bool,
}

/// Builds a campaign's job from the arguments, and chooses the path of the campaign's folder.
pub(super) fn job(arguments: &CampaignArguments) -> Result<(Job, PathBuf), Failure> {
    let (Some(engine), Some(shards)) = (arguments.on, arguments.shards) else {
        return Err(Failure::usage(anyhow!("--on and --shards are needed")));
    };

    let mut words = arguments.command.clone();
    if words.first().is_some_and(|word| word == "testimony") {
        words.remove(0);
    }
    let command = complete(&mut words)?;
    check_fit(arguments, &command.plan, command.runs, shards)?;

    let stamp = format!("{}-{}", utc_now().to_lowercase(), chance::seed());
    let path = arguments.out.join(format!("campaign-{stamp}"));
    let scenario = match &command.scenario {
        Some(file) => Some(carried(file, &mut words)?),
        None => None,
    };
    // A pod whose image lacked the regressions would pass without trying them.
    let regressions = if engine == EngineKind::Kubernetes && command.tries_regressions {
        carried_regressions()?
    } else {
        None
    };

    let mut job = Job {
        name: format!("testimony-{stamp}"),
        engine,
        shards,
        parallel: arguments.parallel.unwrap_or(shards).min(shards),
        cpus: arguments.cpus,
        scenario,
        words,
        regressions,
        variables: BTreeMap::new(),
        kubernetes: KubernetesOptions {
            image: arguments.image.clone(),
            namespace: arguments.namespace.clone(),
            context: arguments.context.clone(),
            privileged: arguments.privileged,
            secrets: arguments.secrets.clone(),
        },
        slurm: SlurmOptions {
            sbatch: arguments.sbatch.clone(),
            program: program::path()?.display().to_string(),
            directory: env::current_dir()?.display().to_string(),
            logs: std::path::absolute(path.join(LOGS))?.display().to_string(),
        },
    };

    settle_variables(&mut job, command.plan, &command.pairs)?;
    if engine == EngineKind::Kubernetes && !arguments.print {
        job.kubernetes.pin();
    }
    Ok((job, path))
}

/// Validates the shards' command, and adds the options that all shards need: `--keep-going`, and a
/// common first seed for a hunt.
fn complete(words: &mut Vec<String>) -> Result<ShardCommand, Failure> {
    let options: Vec<String> = words
        .iter()
        .take_while(|word| *word != "--")
        .filter_map(|word| word.split('=').next().map(str::to_owned))
        .collect();
    if let Some(option) = options
        .iter()
        .find(|option| NOT_FOR_SHARDS.contains(&option.as_str()))
    {
        return refuse(&format!(
            "the command of a campaign's shards cannot have {option}"
        ));
    }

    let wrong = "what follows `--` must begin with run, hunt or simulate";
    if !words
        .first()
        .is_some_and(|word| ["run", "hunt", "simulate"].contains(&word.as_str()))
    {
        return refuse(wrong);
    }

    let parsed = Arguments::try_parse_from(["testimony".to_owned()].iter().chain(&*words))
        .or_else(|error| refuse(error.to_string().trim_start_matches("error: ").trim()))?;
    let command = match parsed.command {
        Command::Run(arguments)
            if arguments.seeds.is_none() && arguments.interleavings.is_none() =>
        {
            return refuse("one run cannot be shared; give `run` --seeds or --interleavings");
        }
        Command::Run(arguments) => ShardCommand {
            plan: run::sample(&arguments)?,
            scenario: arguments.choice().scenario(),
            runs: arguments
                .seeds
                .iter()
                .chain(&arguments.interleavings)
                .map(|range| range.end - range.start)
                .reduce(u64::saturating_mul),
            pairs: arguments.overrides.variables.clone(),
            tries_regressions: !arguments.no_regressions,
        },
        Command::Hunt(arguments) => {
            let (plan, scenario) = hunt::sample(&arguments)?;
            let seeds = arguments.seed_range();
            if seeds.first.is_none() {
                words.insert(1, format!("--seed={}", plan.seed));
            }
            ShardCommand {
                plan,
                scenario,
                runs: seeds.count,
                pairs: arguments.overrides.variables.clone(),
                tries_regressions: !arguments.no_regressions,
            }
        }
        Command::Simulate(arguments) => ShardCommand {
            plan: simulate::sample(&arguments)?,
            runs: Some(arguments.seeds.end - arguments.seeds.start),
            scenario: arguments.choice().scenario(),
            pairs: Vec::new(),
            tries_regressions: false,
        },
        _ => return refuse(wrong),
    };

    // A shard that stopped at its first finding would leave seeds that no other shard has.
    if !options.iter().any(|option| option == "--keep-going") {
        words.insert(1, "--keep-going".to_owned());
    }
    Ok(command)
}

fn refuse<T>(why: &str) -> Result<T, Failure> {
    Err(Failure::usage(anyhow!("{why}")))
}

/// Refuses a number of shards that does not suit the command, and the options of another engine.
fn check_fit(
    arguments: &CampaignArguments,
    plan: &RunSpec,
    runs: Option<u64>,
    shards: u64,
) -> Result<(), Failure> {
    let lab = plan.lab_kind();
    if let Some(runs) = runs
        && runs < shards
    {
        let runs = counted(runs, "run");
        return refuse(&format!("{runs} are too few for {shards} shards"));
    }
    if lab.row().nodes == NodeSource::Running && shards > 1 {
        return refuse(&format!(
            "the {lab} lab has one cluster, which shards side by side would disturb"
        ));
    }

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
fn carried(path: &Path, words: &mut Vec<String>) -> Result<(String, String), Failure> {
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
fn carried_regressions() -> Result<Option<String>, Failure> {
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

/// Copies into the job the scenario's variables that this process's environment sets. Refuses a job
/// that contains a secret, since it is written to files and stored by the scheduler.
fn settle_variables(job: &mut Job, mut plan: RunSpec, pairs: &[String]) -> Result<(), Failure> {
    plan.name_passwords();
    let names = plan.secret_names();
    // A secret that is not set here cannot be in the job, so it gets a value that occurs in no
    // text.
    let secrets: Secrets = plan
        .secrets(&|name| match env::var(name) {
            Ok(value) if !value.is_empty() => Some(value),
            _ => Some("\0".repeat(8)),
        })
        .map_err(Failure::usage)?;

    job.variables = plan
        .without_secrets()
        .variables()
        .into_iter()
        .filter(|(name, _)| env::var_os(name).is_some())
        .collect();

    let sets_secret = pairs
        .iter()
        .filter_map(|pair| pair.split('=').next())
        .any(|name| names.contains(name));
    let environment = job.environment();
    let mut texts = job
        .words
        .iter()
        .chain(&job.slurm.sbatch)
        .chain(environment.values());
    if sets_secret || texts.any(|text| secrets.occur_in(text)) {
        let why = anyhow!(
            "the command, the scenario or a variable holds a secret, and a job is not secret"
        );
        let hint = "Slurm passes on what you export; on Kubernetes, name a Secret with --secret";
        return Err(Failure::usage_with_hint(why, Some(hint)));
    }

    if job.engine == EngineKind::Kubernetes
        && !names.is_empty()
        && job.kubernetes.secrets.is_empty()
    {
        let names = names.into_iter().collect::<Vec<_>>().join(", ");
        console::warn(&format!(
            "the pods need {names}; --secret names a Secret that has them"
        ));
    }
    Ok(())
}
