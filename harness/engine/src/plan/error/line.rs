//! Finds the line of a scenario for an error that arose only when its plan was resolved.

use toml::de::{DeTable, DeValue};

use super::PlanError;

impl PlanError {
    /// The line of `scenario`, from 1, that has caused this error. Returns `None` if the value is
    /// not in the scenario, as when the command line has overridden it.
    pub fn line_in(&self, scenario: &str) -> Option<usize> {
        let (key, value) = self.key_and_value()?;
        let table = DeTable::parse(scenario).ok()?;
        let place = find(table.get_ref(), key, value)?;
        Some(scenario[..place].matches('\n').count() + 1)
    }

    /// The key that the error is about, and its value if the error names one.
    fn key_and_value(&self) -> Option<(&str, Option<&str>)> {
        match self {
            PlanError::Size { field, value, .. } => Some((field, Some(value))),
            PlanError::Unknown { what, word, .. } => Some((what, Some(word))),
            PlanError::Undescribed { .. } => Some(("system.http", None)),
            _ => None,
        }
    }
}

/// The byte offset of a dotted key, or that of its table if the key is missing there.
fn find(table: &DeTable<'_>, key: &str, value: Option<&str>) -> Option<usize> {
    let (first, rest) = key.split_once('.').unwrap_or((key, ""));
    let (name, found) = table.iter().find(|(name, _)| name.get_ref() == first)?;
    let here = name.span().start;
    let written = match found.get_ref() {
        DeValue::Table(inner) => return find(inner, rest, value).or(Some(here)),
        DeValue::Integer(number) => number.as_str(),
        DeValue::String(text) => text,
        _ => return None,
    };
    value.is_none_or(|value| value == written).then_some(here)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCENARIO: &str = "\
seed = 1
nodes = 0
time = \"0s\"

[workload.mix]
write = 1

[system.http.read]
path = \"/{key}\"
";

    fn size(field: &'static str, value: &str) -> PlanError {
        PlanError::Size {
            field,
            value: value.to_owned(),
            problem: "",
        }
    }

    #[test]
    fn a_mistake_is_where_it_stands_or_would_stand() {
        let line = |error: &PlanError| error.line_in(SCENARIO);
        assert_eq!(line(&size("nodes", "0")), Some(2));
        assert_eq!(line(&size("time", "0s")), Some(3));
        assert_eq!(line(&size("workload.mix.read", "0")), Some(5));
        let undescribed = PlanError::Undescribed {
            workload: "kv",
            function: "cas".to_owned(),
        };
        assert_eq!(line(&undescribed), Some(8));
    }

    #[test]
    fn what_was_typed_is_not_blamed_on_the_scenario() {
        assert_eq!(size("nodes", "100").line_in(SCENARIO), None);
        assert_eq!(size("clients", "0").line_in(SCENARIO), None);
    }
}
