//! Keeps the values of a run's secrets out of its folder and its messages.

use std::env;
use std::path::Path;

use anyhow::Context;
use testimony_engine::RunSpec;
use testimony_engine::scenario::secrets::{LENGTH_MIN, Secrets};

use crate::files::run_folder::RunEnd;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::failure::stored::StoredFailure;

/// The plan's secrets. Fails with a hint if one of them has no value.
pub(crate) fn look_up(plan: &RunSpec) -> Result<Secrets, Failure> {
    let hint = "export each, or give it with --set NAME=VALUE";
    let secrets = plan.secrets(&|name| env::var(name).ok());
    secrets.map_err(|error| Failure::usage_with_hint(error, Some(hint)))
}

/// Completes the plan's secrets with the passwords in its addresses, and with the variables whose
/// values contain a secret. Warns of each secret that cannot be hidden.
pub(crate) fn settle(plan: &mut RunSpec) -> Result<Secrets, Failure> {
    plan.name_passwords();
    let declared = look_up(plan)?;
    if declared.values().is_empty() {
        return Ok(declared);
    }

    mark_variables_containing(&declared, plan);
    let secrets = look_up(plan)?;
    warn_of_exposed_secrets(plan, &secrets);
    Ok(secrets)
}

/// Marks as secret each variable, inherited or the plan's own, that contains one of `secrets`.
fn mark_variables_containing(secrets: &Secrets, plan: &mut RunSpec) {
    let inherited_names = plan.virtual_lab().inherit.clone();
    let inherited = inherited_names
        .into_iter()
        .filter_map(|name| Some((name.clone(), env::var(name).ok()?)));
    for (name, value) in inherited.chain(plan.variables()) {
        if !secrets.values().contains_key(&name) && secrets.occur_in(&value) {
            plan.add_secret(&name, &value);
        }
    }
}

/// Warns of each secret that is too short to redact, or that the plan spells out.
fn warn_of_exposed_secrets(plan: &RunSpec, secrets: &Secrets) {
    let plan_text = plan.to_toml();
    for (name, value) in secrets.values() {
        if value.trim().chars().count() < LENGTH_MIN {
            console::warn(&format!(
                "the secret {name} has fewer than {LENGTH_MIN} characters, so it cannot \
                 be told from other text and stays in logs"
            ));
        } else if plan_text.contains(value.trim()) {
            console::warn(&format!(
                "the scenario spells out the value of the secret {name}, so plan.toml \
                 holds it; write {{var.{name}}} there, or ${{{name}}} in a header"
            ));
        }
    }
}

/// Removes the secrets from the files that programs left in the folder of a run that is over.
#[cfg(feature = "cli")]
pub(crate) fn remove_from(folder: &Path, secrets: &Secrets) {
    let removed = testimony_lab::remove_secrets(folder, secrets);
    let removed = removed.context("a secret may be left in the run's folder");
    console::warn_on_error(removed.map_err(Failure::Broken));
}

/// Removes the secrets from what the lab says at the end of a run.
pub(crate) fn redact(ended: Result<RunEnd, Failure>, secrets: &Secrets) -> Result<RunEnd, Failure> {
    match ended {
        Ok(mut run_end) => {
            for reason in run_end.why_broken.iter_mut().chain(&mut run_end.shortage) {
                *reason = secrets.redact(reason).into_owned();
            }
            Ok(run_end)
        }
        Err(Failure::Broken(error)) if secrets.occur_in(&format!("{error:#}")) => {
            let mut stored = StoredFailure::of(&Failure::Broken(error));
            stored.why = secrets.redact(&stored.why).into_owned();
            Err(stored.into())
        }
        Err(failure) => Err(failure),
    }
}
