//! Proposes `[system.leader]`, from the one field of a status in which exactly one node differs.

use std::time::Duration;

use serde_json::Value as Json;
use testimony_engine::scenario::Description;
use tokio::time::{sleep, timeout};

use super::status::{PATIENCE, get};

/// The path that is asked besides that of `[system.ready]`.
const USUAL_PATH: &str = "/status";
/// How often the nodes are asked, since they may not have elected a leader yet.
const ATTEMPTS: u32 = 10;
const PAUSE: Duration = Duration::from_secs(1);
/// The guess needs three nodes, because of two that differ either could be the leader.
const NODES_MIN: usize = 3;

/// Guesses how to recognise the cluster's leader, by comparing the nodes' status pages. Returns
/// the guess as TOML that the user can paste into a scenario.
pub(crate) async fn propose(
    http: &reqwest::Client,
    system: &Description,
    urls: &[String],
) -> Option<String> {
    let readiness_path = system.ready.as_ref().map(|ready| ready.path.as_str());
    let mut paths: Vec<&str> = readiness_path.into_iter().chain([USUAL_PATH]).collect();

    // Ask several times, because the nodes may not have elected a leader yet.
    for _ in 0..ATTEMPTS {
        let mut paths_to_retry = Vec::new();
        for path in paths {
            let statuses = fetch_from_all(http, urls, path).await?;
            if let Some((pointer, leader_value)) = leader_field(&statuses) {
                return Some(leader_table(path, &pointer, leader_value));
            }

            // Only a path that answers with objects is worth asking again.
            if statuses.iter().all(Json::is_object) {
                paths_to_retry.push(path);
            }
        }
        paths = paths_to_retry;
        sleep(PAUSE).await;
    }
    None
}

/// Writes a `[system.leader]` table in TOML.
fn leader_table(path: &str, pointer: &str, leader_value: &Json) -> String {
    // As JSON strings, the texts are printed with quotes and escapes.
    let path = Json::from(path);
    let pointer = Json::from(pointer);
    format!("[system.leader]\npath = {path}\nrole = {pointer}\nleads = {leader_value}")
}

/// Fetches the JSON at `path` from each node, with null for any other body. Returns `None` if a
/// node gives no readable response in time.
async fn fetch_from_all(http: &reqwest::Client, urls: &[String], path: &str) -> Option<Vec<Json>> {
    let mut answers = Vec::new();
    for url in urls {
        let Ok(Ok(Some(response))) = timeout(PATIENCE, get(http, url, path)).await else {
            return None;
        };
        answers.push(response.json.unwrap_or_default());
    }
    Some(answers)
}

/// Finds a status field in which exactly one node differs, which is presumably the leader. Returns
/// the field's JSON pointer and that node's value, such as `/role` and `"primary"`.
fn leader_field(statuses: &[Json]) -> Option<(String, &Json)> {
    if statuses.len() < NODES_MIN {
        return None;
    }

    let mut fields = Vec::new();
    for pointer in pointers(statuses.first()?, String::new()) {
        if let Some(value) = odd_one_out(statuses, &pointer)
            && may_mark_leader(value)
        {
            fields.push((pointer, value));
        }
    }

    // If several fields qualify, let their wording decide.
    if fields.len() > 1 {
        fields.retain(|(pointer, value)| mentions_leadership(pointer, value));
    }
    fields.into_iter().next()
}

/// Whether a value that only one node reports may mean that this node leads.
fn may_mark_leader(value: &Json) -> bool {
    // A flag that only one node has turned off does not mark a leader.
    if value.as_bool() == Some(false) {
        return false;
    }
    // During an election, the one node that differs is a candidate.
    !value.to_string().to_lowercase().contains("candidate")
}

/// Whether a field's name or value contains a usual word for a leader.
fn mentions_leadership(pointer: &str, value: &Json) -> bool {
    let text = format!("{pointer}{value}").to_lowercase();
    ["lead", "primary", "master"]
        .iter()
        .any(|word| text.contains(word))
}

/// Returns the value at `pointer` that only one answer has, if all other answers agree on another.
fn odd_one_out<'a>(answers: &'a [Json], pointer: &str) -> Option<&'a Json> {
    let values: Vec<&Json> = answers
        .iter()
        .filter_map(|answer| answer.pointer(pointer))
        .collect();
    let count = |value: &Json| values.iter().filter(|other| **other == value).count();
    let others_agree = values.iter().any(|value| count(value) == answers.len() - 1);
    if !others_agree {
        return None;
    }
    values.iter().find(|value| count(value) == 1).copied()
}

/// The JSON pointers to all strings and booleans. Numbers are left out, since they also differ when
/// a node lags.
fn pointers(json: &Json, path: String) -> Vec<String> {
    match json {
        Json::String(_) | Json::Bool(_) => vec![path],
        Json::Object(fields) => {
            let below =
                |name: &str| format!("{path}/{}", name.replace('~', "~0").replace('/', "~1"));
            fields
                .iter()
                .flat_map(|(name, field)| pointers(field, below(name)))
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
            leader_field(&answers),
            Some(("/raft/state".to_owned(), &json!("L")))
        );
        assert_eq!(leader_field(&answers[..2]), None);
        answers[1] = status("b", 9, "F");
        assert_eq!(leader_field(&answers), None);
    }
}
