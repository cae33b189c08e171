//! Keeps the values of a run's secrets out of its folder and its messages. A value that came from
//! the environment is a secret without being declared.

use std::collections::BTreeSet;
use std::path::Path;
use std::{env, fs};

use anyhow::Context;
use testimony_engine::Plan;
use testimony_engine::scenario::secrets::{LENGTH_MIN, Secrets};

use crate::files::run_folder::RunEnd;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::failure::stored::StoredFailure;

/// The plan's secrets. Fails with a hint if one of them has no value.
pub(crate) fn look_up(plan: &Plan) -> Result<Secrets, Failure> {
    let hint = "export each; --set NAME=VALUE gives one too, but the plan then records its value \
                unless `secrets` lists the name";
    let secrets = plan.secrets(&|name| env::var(name).ok());
    secrets.map_err(|error| Failure::usage_with_hint(error, Some(hint)))
}

/// Completes the plan's secrets, and warns of each that cannot be hidden.
pub(crate) fn settle(plan: &mut Plan) -> Result<Secrets, Failure> {
    let secrets = complete(plan)?;
    warn_of_exposed_secrets(plan, &secrets);
    Ok(secrets)
}

/// Completes the plan's secrets with the passwords in its addresses, with what its programs
/// inherit, and with the variables whose values contain a secret.
pub(crate) fn complete(plan: &mut Plan) -> Result<Secrets, Failure> {
    plan.name_passwords();
    take_inherited(plan);
    let named = look_up(plan)?;
    let revealing = revealing(&named);
    if revealing.is_empty() {
        return Ok(named);
    }

    for (name, value) in plan.variables() {
        if revealing.occur_in(&value) {
            plan.add_secret(&name, &value);
        }
    }
    look_up(plan)
}

/// The secrets that make a file, a variable or a job private by occurring in it. An undeclared word
/// such as `btree` does not, and neither does a path, which every program built there contains.
pub(crate) fn revealing(secrets: &Secrets) -> Secrets {
    secrets.without_harmless(is_path)
}

fn is_path(value: &str) -> bool {
    Path::new(value).exists()
}

/// Notes the variables that the plan's programs take from the environment, besides `[variables]`:
/// those in `virtual.inherit`, and those that a command or a compose file names.
pub(crate) fn take_inherited(plan: &mut Plan) {
    let lab = plan.lab_kind();
    let is_virtual_replay = plan.virtual_lab.folder.is_some();
    if lab.is_simulated() || is_virtual_replay {
        return;
    }
    for name in plan.virtual_lab.inherit.clone() {
        if let Ok(value) = env::var(&name) {
            plan.inherit(&name, &value);
        }
    }

    // Only the virtual lab withholds the rest of the environment.
    if lab.row().has_interleavings {
        return;
    }
    let mut names = BTreeSet::new();
    for text in plan.texts_of_system() {
        names.extend(expanded_names(&text));
    }
    for file in plan.keys.compose.iter().flat_map(|compose| &compose.file) {
        // The lab reports a file that cannot be read.
        let text = fs::read_to_string(file).unwrap_or_default();
        for line in text
            .lines()
            .filter(|line| !line.trim_start().starts_with('#'))
        {
            names.extend(expanded_names(line));
            names.extend(names_without_value(line));
        }
    }
    // These only say where the run is made, and another machine has its own.
    names.retain(|name| !["HOME", "PWD", "TMPDIR"].contains(&name.as_str()));
    for name in names {
        if let Ok(value) = env::var(&name) {
            plan.inherit(&name, &value);
        }
    }
}

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// The names of all `$NAME` and `${NAME…}` in a text, in which `$$` is no such beginning.
fn expanded_names(text: &str) -> Vec<String> {
    let mut names = Vec::new();
    for rest in text.replace("$$", " ").split('$').skip(1) {
        let letters = rest.trim_start_matches('{').chars();
        names.push(String::from_iter(
            letters.take_while(|letter| is_in_name(*letter)),
        ));
    }
    names.retain(|name| !name.is_empty());
    names
}

/// The names in a line of YAML such as `- NAME`, `NAME:` or `environment: [NAME, OTHER=1]`, for
/// which Compose passes on the value of its own environment.
fn names_without_value(line: &str) -> Vec<String> {
    let code = line.split(" #").next().unwrap_or_default();
    let listed = code.split_once(['[', '{']).map_or(code, |(_, rest)| rest);
    let entries = listed.split([',', '[', ']', '{', '}']);
    let names = entries.map(|entry| entry.trim_matches([' ', '-', ':', '"', '\'']));
    names
        .filter(|name| !name.is_empty() && name.chars().all(is_in_name))
        .map(str::to_owned)
        .collect()
}

/// Warns of each declared secret that is too short to redact, or that the plan spells out.
fn warn_of_exposed_secrets(plan: &Plan, secrets: &Secrets) {
    for name in plan.declared_secrets() {
        let value = &secrets.values()[&name];
        if value.trim().chars().count() < LENGTH_MIN {
            console::warn(&format!(
                "the secret {name} has fewer than {LENGTH_MIN} characters, so it cannot \
                 be told from other text and stays in logs"
            ));
        } else if plan.to_toml().contains(value.trim()) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_or_a_compose_file_names_the_variables_that_it_takes() {
        assert_eq!(expanded_names("a $A/${B_1:-0} $$C $(d) $"), ["A", "B_1"]);
        for line in [
            "  - A",
            "  - 'A' # passed on",
            "  A:",
            "x: [A, B=1]",
            "x: { A: , B: 1 }",
        ] {
            assert_eq!(names_without_value(line), ["A"], "{line}");
        }
        assert_eq!(names_without_value("  USER: root"), [""; 0]);
    }
}
