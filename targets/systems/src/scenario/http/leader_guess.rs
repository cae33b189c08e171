//! Proposes `[system.leader]`, from the one field of a status in which exactly one node differs.

use std::time::Duration;

use serde_json::Value as Json;
use testimony_engine::scenario::Description;
use tokio::time::{sleep, timeout};

use super::status::{PATIENCE, get};

/// The path that is asked besides that of `[system.ready]`.
const USUAL_PATH: &str = "/status";
/// The nodes are asked so often, with this pause, since they may not have elected a leader yet.
const LOOKS: u32 = 10;
const PAUSE: Duration = Duration::from_secs(1);
/// Among two nodes, neither is the one that differs.
const NODES_MIN: usize = 3;

/// The lines for the scenario, if the nodes at these addresses show a leader.
pub(crate) async fn of(
    http: &reqwest::Client,
    system: &Description,
    urls: &[String],
) -> Option<String> {
    let ready = system.ready.as_ref().map(|it| it.path.as_str());
    let mut paths = Vec::from_iter(ready.into_iter().chain([USUAL_PATH]));
    for _ in 0..LOOKS {
        for path in std::mem::take(&mut paths) {
            let mut answers = Vec::new();
            for url in urls {
                let heard = timeout(PATIENCE, get(http, url, path)).await.ok()?.ok()??;
                answers.push(heard.json.unwrap_or_default());
            }
            if let Some((role, leads)) = telling_field(&answers) {
                let (path, role) = (Json::from(path), Json::from(role));
                return Some(format!(
                    "[system.leader]\npath = {path}\nrole = {role}\nleads = {leads}"
                ));
            }
            paths.extend(answers.iter().all(Json::is_object).then_some(path));
        }
        sleep(PAUSE).await;
    }
    None
}

/// The pointer to a word or a truth that all nodes but one agree on, and what that one says there.
fn telling_field(answers: &[Json]) -> Option<(String, &Json)> {
    let mut found = Vec::new();
    let first = answers.first().filter(|_| answers.len() >= NODES_MIN)?;
    for pointer in pointers(first, String::new()) {
        let values = Vec::from_iter(answers.iter().filter_map(|it| it.pointer(&pointer)));
        let count = |value: &Json| values.iter().filter(|it| **it == value).count();
        let is_shared = values.iter().any(|it| count(it) == answers.len() - 1);
        let odd = values.iter().find(|it| count(it) == 1 && is_shared);
        found.extend(odd.filter(|it| ***it != false).map(|it| (pointer, *it)));
    }
    let names_a_leader = |(pointer, value): &(String, &Json)| {
        let text = format!("{pointer}{value}").to_lowercase();
        ["lead", "primary", "master"]
            .iter()
            .any(|it| text.contains(it))
    };
    // During an election, the one node that differs is a candidate.
    found.retain(|it| !it.1.to_string().to_lowercase().contains("candidate"));
    if found.len() > 1 {
        found.retain(names_a_leader);
    }
    found.into_iter().next()
}

/// The pointers to all texts and truths. A number may differ because one node lags.
fn pointers(json: &Json, path: String) -> Vec<String> {
    match json {
        Json::String(_) | Json::Bool(_) => vec![path],
        Json::Object(fields) => {
            let below =
                |name: &str| format!("{path}/{}", name.replace('~', "~0").replace('/', "~1"));
            fields
                .iter()
                .flat_map(|(name, it)| pointers(it, below(name)))
                .collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_field_is_the_one_in_which_exactly_one_node_differs() {
        let status = |id, applied, state| json!({ "id": id, "applied": applied, "raft": { "state": state } });
        let mut answers = [
            status("a", 7, "F"),
            status("b", 9, "L"),
            status("c", 9, "F"),
        ];
        assert_eq!(
            telling_field(&answers),
            Some(("/raft/state".to_owned(), &json!("L")))
        );
        assert_eq!(telling_field(&answers[..2]), None);
        answers[1] = status("b", 9, "F");
        assert_eq!(telling_field(&answers), None);
    }
}
