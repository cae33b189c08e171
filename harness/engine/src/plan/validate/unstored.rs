//! The mistakes that only a scenario is refused for. A stored plan may have one, and has to open
//! and to replay all the same.

use super::invalid_injection;
use crate::fault::Fault;
use crate::plan::Plan;
use crate::plan::PlanError;
use crate::scenario::ServiceWord;

impl Plan {
    pub(in crate::plan) fn check_unstored(&self) -> Result<(), PlanError> {
        self.check_percentages()?;
        self.check_spelling()?;
        self.check_places_of_services()
    }

    fn check_percentages(&self) -> Result<(), PlanError> {
        for injection in &self.injections {
            let problem = match injection.fault {
                Fault::Corrupt { percent: 101.., .. } => "gives a percentage above 100",
                Fault::Starve { percent: 100.., .. } => {
                    "lets its nodes run all the time: give a `percent` below 100"
                }
                _ => continue,
            };
            return Err(invalid_injection(injection, problem));
        }
        Ok(())
    }

    /// Refuses a word such as `{services.db.ip}`, which would reach the system as it stands.
    fn check_spelling(&self) -> Result<(), PlanError> {
        let mut texts = self.texts_of_own_test();
        if let Some(system) = self.system.as_ref() {
            texts.push(system.to_toml());
        }
        for word in texts.iter().flat_map(|text| words_in_braces(text)) {
            if let Some(meant) = self.placeholder_like(word)
                && meant != word
            {
                return Err(PlanError::Own(format!(
                    "{{{word}}} is not a placeholder: write {{{meant}}}, or {{{{ for a brace"
                )));
            }
        }
        Ok(())
    }

    /// The placeholder that a word seems to mean. It has to name a service or a variable of the
    /// scenario, since a server's own configuration may have words such as `{env.HOME}`.
    fn placeholder_like(&self, word: &str) -> Option<String> {
        let parts = Vec::from_iter(word.trim().split('.'));
        if let [.., name, part @ ("ip" | "port")] = parts[..]
            && self.system.as_ref()?.services.contains_key(name)
        {
            return Some(format!("service.{name}.{part}"));
        }

        let (table, name) = word.trim().split_once('.')?;
        let is_declared = self.variables().contains_key(name) || self.secret_names().contains(name);
        (is_declared && table.to_lowercase().starts_with("var")).then(|| format!("var.{name}"))
    }

    /// Refuses the placeholder of a service where no lab fills it in.
    fn check_places_of_services(&self) -> Result<(), PlanError> {
        let Some(system) = self.system.as_ref() else {
            return Ok(());
        };
        let mut texts = self.texts_of_own_test();
        texts.push(system.without_commands_of_nodes().to_toml());
        for word in texts.iter().flat_map(|text| words_in_braces(text)) {
            if let Some(parsed) = ServiceWord::parse(word)
                && system.services.contains_key(parsed.service)
            {
                return Err(PlanError::Own(format!(
                    "{{{word}}} is a placeholder only where a node starts, and in the commands of \
                     `setup` and `members`"
                )));
            }
        }
        Ok(())
    }
}

/// What stands between two braces, except after `{{` and in a shell's `${...}`.
fn words_in_braces(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    for (at, _) in text.match_indices('{') {
        if !text[..at].ends_with(['{', '$'])
            && let Some((word, _)) = text[at + 1..].split_once('}')
            && !word.trim().contains(['{', ' '])
        {
            words.push(word);
        }
    }
    words
}
