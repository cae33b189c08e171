//! Finds out, before anything starts, whether the machine and the compose file allow a run.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};

use serde_json::json;
use testimony_engine::Plan;
use testimony_engine::scenario::secrets::Secrets;

use super::engine::{ComposeProgram, Engine};
use super::images::{self, SidecarSource};
use super::project::Project;
use super::project::model::entries;
use super::project::suggestion::Suggestion;
use crate::os::process::secrets_of;

/// Why a compose file cannot run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PreflightError {
    /// The machine lacks a container engine, Compose, or a program for the sidecars.
    #[error("{0}")]
    Machine(String),
    /// The compose file or the scenario has to change.
    #[error("{0}")]
    File(String),
}

/// A compose file that is ready for one run.
#[derive(Clone)]
pub struct ResolvedFile {
    pub(super) compose: ComposeProgram,
    pub(super) sidecar_source: SidecarSource,
    pub(super) project: Project,
    pub(super) nodes: Vec<String>,
    /// The nodes and the services of `[compose]`, each of which has a sidecar.
    pub(super) services_with_sidecar: Vec<String>,
    /// The image of `[system.upgrade]`.
    pub(super) upgrade_image: Option<String>,
}

impl ResolvedFile {
    /// Loads the Docker Compose file that a test plan names, and prepares it for one isolated run.
    ///
    /// # Errors
    /// If the container engine or Compose is missing, or the project cannot be isolated from the
    /// machine's other containers and files.
    pub fn of(plan: &Plan) -> Result<Self, PreflightError> {
        let compose_section = plan.keys.compose.as_ref().ok_or_else(missing_section)?;
        let system_section = plan.system.as_ref().ok_or_else(missing_section)?;
        let secrets = secrets_of(plan).map_err(|error| PreflightError::File(error.to_string()))?;
        let variables = plan.variables_with(&secrets);

        let engine = Engine::find().map_err(PreflightError::Machine)?;
        let compose = ComposeProgram::find().map_err(PreflightError::Machine)?;

        // Let Compose substitute the variables. Redact errors, because they may quote a secret.
        let compose_json = compose
            .resolve(&compose_section.file, &variables)
            .map_err(|why| redacted_error(&why, &secrets))?;

        // Rewrite the file under a random name, so that it cannot clash with other containers.
        let nodes = plan.node_names();
        let serves_clients = |node_index: usize| match nodes.get(node_index) {
            Some(node) => system_section.serves_clients(node),
            None => false,
        };
        let project = Project::new(
            &random_project_name(),
            compose_json,
            compose_section,
            serves_clients,
        )
        .map_err(|problems| redacted_error(&refusal(&compose_section.file, &problems), &secrets))?;

        Ok(ResolvedFile {
            compose,
            // Sidecars are helper containers that inject network faults. They run either this
            // executable or a prebuilt image.
            sidecar_source: SidecarSource::choose(&engine).map_err(PreflightError::Machine)?,
            project,
            nodes: compose_section.nodes.clone(),
            services_with_sidecar: compose_section.linked(),
            upgrade_image: upgrade_image(plan, &variables),
        })
    }

    /// Sentences on which service is which node, and on what the run does to the file's settings.
    pub fn notes(&self) -> Vec<String> {
        let services = self.project.services.iter().zip(1..);
        let names = services.map(|(service, number)| {
            if self.nodes.contains(&service.name) {
                format!("{} (n{number})", service.name)
            } else {
                service.name.clone()
            }
        });
        let mut notes = vec![format!("services: {}", Vec::from_iter(names).join(", "))];
        for note in &self.project.notes {
            if !notes.contains(note) {
                notes.push(note.clone());
            }
        }
        if entries(&self.project.model["services"]).any(|(_, service)| !service["build"].is_null())
        {
            notes.push("each run first builds the images; its compose.log shows how far".into());
        }
        notes
    }
}

/// The error for a plan that lacks a section that this lab needs.
fn missing_section() -> PreflightError {
    PreflightError::File("the plan lacks [compose] or [system]".to_owned())
}

/// The image of `[system.upgrade]` with its variables substituted, if the plan has one.
fn upgrade_image(plan: &Plan, variables: &BTreeMap<String, String>) -> Option<String> {
    let system = plan.system.as_ref()?;
    let image = system.upgrade.as_ref()?.image.as_ref()?;
    Some(image.filled_text(variables, |_| String::new()))
}

/// An error about the compose file, whose text may quote the value of a secret.
fn redacted_error(why: &str, secrets: &Secrets) -> PreflightError {
    PreflightError::File(secrets.redact(why).into_owned())
}

fn refusal(files: &[String], problems: &[String]) -> String {
    format!(
        "{} cannot run as it is:\n  {}\n`testimony manual compose-rules` shows how a second file \
         overrides a setting",
        files.join(", "),
        problems.join("\n  ")
    )
}

/// Guesses the table `[compose]` for these files. It needs Compose, and asks an engine only for
/// the ports of an image that it has already.
///
/// # Errors
/// If Compose is missing, cannot read the files or finds no service in them, or if a run would
/// refuse them.
pub fn suggest(files: &[String]) -> Result<Suggestion, PreflightError> {
    let compose = ComposeProgram::find().map_err(PreflightError::Machine)?;
    let model = compose.resolve(files, &BTreeMap::new());
    let model = model.map_err(PreflightError::File)?;
    let empty = || PreflightError::File(format!("{} has no service", files.join(", ")));
    let suggestion = Suggestion::guess(&model, &images::exposed_ports).ok_or_else(empty)?;
    let table = json!({ "file": files, "nodes": suggestion.nodes, "port": 1 });
    let table = serde_json::from_value(table).map_err(|_| empty())?;
    match Project::new("testimony", model, &table, |_| true) {
        Ok(_) => Ok(suggestion),
        Err(problems) => Err(PreflightError::File(refusal(files, &problems))),
    }
}

/// Each thing that the lab needs of this machine, and what to do if it is missing.
pub fn requirements() -> Vec<(String, Option<String>)> {
    let row = |what: &str, found: Result<String, String>| match found {
        Ok(detail) => (format!("{what} ({detail})"), None),
        Err(advice) => (what.to_owned(), Some(advice)),
    };
    let engine = Engine::find();
    let compose = ComposeProgram::find();
    let sidecar = engine.as_ref().ok().map(|engine| {
        SidecarSource::choose(engine).map(|source| match source {
            SidecarSource::ThisProgram => "this one".to_owned(),
            SidecarSource::Image(image) => format!("from the image {image}"),
        })
    });
    let mut rows = vec![
        row("a container engine", engine.map(|engine| engine.version)),
        row("Compose 2 or later", compose.map(|compose| compose.version)),
    ];
    rows.extend(sidecar.map(|found| row("a program for the sidecars", found)));
    rows
}

/// Makes a name with 48 random bits. It cannot come from the seed, because separate processes may
/// start runs of one seed at the same moment.
fn random_project_name() -> String {
    let number = RandomState::new().hash_one(std::process::id()) >> 16;
    format!("testimony-{number:012x}")
}
