//! The services that nodes may call: `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso`. They behave like
//! Maelstrom's own (`src/maelstrom/service.clj`, described in `doc/services.md`).
//!
//! They are never cut off and lose nothing. `lin-kv` is linearizable; `seq-kv` is sequentially
//! consistent and no more: all see the changes in one order, but whatever changes nothing may have
//! happened in the past, up to what its client has seen or done itself; `lin-tso` gives numbers,
//! each larger than those before. `lww-kv` has replicas that lag, and the last write wins.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json, json};
use testimony_engine::Chance;

use super::codes::{MALFORMED, NO_SUCH_KEY, NOT_SUPPORTED, PRECONDITION_FAILED};
use super::message::{MaelstromMessage, body};

/// How many of its latest states `seq-kv` may answer from, as in `sequential` in `service.clj`.
const STATES: u64 = 32;

/// The names of the built-in services, which no node or client may have.
pub(crate) const NAMES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

/// The state of Maelstrom's built-in key-value and timestamp services.
pub(crate) struct Services {
    lin: Store,
    seq: Store,
    /// For each client of `seq-kv`, how many of the store's changes it has seen at least.
    seen: BTreeMap<String, u64>,
    lww: Store,
    /// How many of the changes of `lww-kv` each of its two replicas has applied.
    replicas: [u64; 2],
    /// How many numbers `lin-tso` has given: the first is 0.
    stamps: u64,
    chance: Chance,
}

/// A key-value map that keeps every past version.
#[derive(Default)]
struct Store {
    changes: u64,
    /// By key: the values, each with the number of the change that made it.
    versions: BTreeMap<String, Vec<(u64, Json)>>,
}

impl Services {
    pub(crate) fn new(seed: u64) -> Self {
        Services {
            lin: Store::default(),
            seq: Store::default(),
            seen: BTreeMap::new(),
            lww: Store::default(),
            replicas: [0; 2],
            stamps: 0,
            chance: Chance::new(seed, "services"),
        }
    }

    /// The answer to a message to one of the services.
    pub(crate) fn answer(&mut self, message: &MaelstromMessage) -> MaelstromMessage {
        let answer = match message.dest.as_str() {
            "lin-kv" => self.lin.answer(&message.body),
            "seq-kv" => self.answer_sequentially(message),
            "lww-kv" => self.answer_at_a_replica(&message.body),
            "lin-tso" if message.kind() == "ts" => {
                let stamp = self.stamps;
                self.stamps += 1;
                json!({ "type": "ts_ok", "ts": stamp })
            }
            other => {
                let text = format!("{other} is not a service, or does not support this request");
                error(NOT_SUPPORTED, &text)
            }
        };
        message.reply(body(answer))
    }

    /// Answers a request to `seq-kv`. A request that changes nothing, such as a read or a failed
    /// comparison, may see any recent state that is not older than the client's last. Every other
    /// request applies to the present state.
    fn answer_sequentially(&mut self, message: &MaelstromMessage) -> Json {
        let now = self.seq.changes;
        let seen = self.seen.entry(message.src.clone()).or_default();
        let oldest = (*seen).max((now + 1).saturating_sub(STATES));
        let moment = self.chance.between(oldest, now);
        let (answer, change) = self.seq.evaluate(&message.body, moment);
        if change.is_none() {
            *seen = moment;
            return answer;
        }
        let answer = self.seq.answer(&message.body);
        *seen = self.seq.changes;
        answer
    }

    /// Answers a request to `lww-kv` at a random replica. A replica catches up at random, and
    /// whenever it makes a change of its own.
    fn answer_at_a_replica(&mut self, request: &Map<String, Json>) -> Json {
        let replica = &mut self.replicas[self.chance.index(2)];
        if self.chance.percent(25) {
            *replica = self.lww.changes;
        }
        let (answer, change) = self.lww.evaluate(request, *replica);
        // A write of the value that a lagging replica already holds is applied too, so that it wins
        // over the newer writes that the replica lacks.
        let rewrite = || {
            if answer["type"] != "write_ok" {
                return None;
            }
            Some(KeyUpdate {
                key: request.get("key")?.to_string(),
                value: request.get("value")?.clone(),
            })
        };
        if let Some(change) = change.or_else(rewrite) {
            self.lww.apply(change);
            *replica = self.lww.changes;
        }
        answer
    }
}

/// A key and the value that it is to have.
struct KeyUpdate {
    key: String,
    value: Json,
}

impl Store {
    /// Answers a request, and does what it asks for.
    fn answer(&mut self, request: &Map<String, Json>) -> Json {
        let (answer, change) = self.evaluate(request, self.changes);
        if let Some(change) = change {
            self.apply(change);
        }
        answer
    }

    fn apply(&mut self, change: KeyUpdate) {
        let KeyUpdate { key, value } = change;
        self.changes += 1;
        let version = (self.changes, value);
        self.versions.entry(key).or_default().push(version);
    }

    /// Evaluates a request on the store as it was after `as_of` changes. Returns the reply and the
    /// update to make, without applying it.
    fn evaluate(&self, request: &Map<String, Json>, as_of: u64) -> (Json, Option<KeyUpdate>) {
        let Some(key) = request.get("key").map(Json::to_string) else {
            return (error(MALFORMED, "the request needs a `key`"), None);
        };
        let current = self.read(&key, as_of);

        let (reply, new_value) = match request.get("type").and_then(Json::as_str) {
            Some("read") => (reply_to_read(current.as_ref()), None),
            Some("write") => evaluate_write(request),
            Some("cas") => evaluate_cas(request, current.as_ref()),
            _ => {
                let text = "the service supports only `read`, `write` and `cas`";
                (error(NOT_SUPPORTED, text), None)
            }
        };

        // A write of the value that the key already has is no change.
        if new_value == current.as_ref() {
            return (reply, None);
        }
        let update = new_value.cloned().map(|value| KeyUpdate { key, value });
        (reply, update)
    }

    fn read(&self, key: &str, as_of: u64) -> Option<Json> {
        let versions = self.versions.get(key)?;
        let later = versions.partition_point(|(change, _)| *change <= as_of);
        let (_, value) = versions.get(later.checked_sub(1)?)?;
        Some(value.clone())
    }
}

/// The reply to a read of a key that has the value `current`.
fn reply_to_read(current: Option<&Json>) -> Json {
    match current {
        Some(value) => json!({ "type": "read_ok", "value": value }),
        None => error(NO_SUCH_KEY, "there is no such key"),
    }
}

/// Returns the reply to a write, and the value to store if it succeeds.
fn evaluate_write(request: &Map<String, Json>) -> (Json, Option<&Json>) {
    match request.get("value") {
        Some(value) => (json!({ "type": "write_ok" }), Some(value)),
        None => (incomplete_request_error(), None),
    }
}

/// Returns the reply to a compare-and-set, and the value to store if it succeeds.
fn evaluate_cas<'a>(
    request: &'a Map<String, Json>,
    current: Option<&Json>,
) -> (Json, Option<&'a Json>) {
    let (Some(from), Some(to)) = (request.get("from"), request.get("to")) else {
        return (incomplete_request_error(), None);
    };
    let may_create = request.get("create_if_not_exists") == Some(&Json::Bool(true));
    match current {
        None if !may_create => (error(NO_SUCH_KEY, "there is no such key"), None),
        Some(current) if current != from => {
            let text = format!("expected {from}, but had {current}");
            (error(PRECONDITION_FAILED, &text), None)
        }
        _ => (json!({ "type": "cas_ok" }), Some(to)),
    }
}

fn incomplete_request_error() -> Json {
    error(MALFORMED, "a part of the request is missing")
}

fn error(code: u64, text: &str) -> Json {
    json!({ "type": "error", "code": code, "text": text })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(services: &mut Services, from: &str, to: &str, request: Json) -> Json {
        let message = MaelstromMessage {
            src: from.to_owned(),
            dest: to.to_owned(),
            body: body(request),
        };
        Json::Object(services.answer(&message).body)
    }

    fn write(services: &mut Services, to: &str, value: u64) {
        let request = json!({ "type": "write", "key": "x", "value": value });
        let answer = ask(services, "n1", to, request);
        assert_eq!(answer, json!({ "type": "write_ok" }));
    }

    fn read(services: &mut Services, from: &str, to: &str) -> u64 {
        let answer = ask(services, from, to, json!({ "type": "read", "key": "x" }));
        answer["value"].as_u64().unwrap_or(0)
    }

    #[test]
    fn lin_kv_answers_the_last_write_and_compares() {
        let mut services = Services::new(1);
        let absent = json!({ "type": "read", "key": "x", "msg_id": 7 });
        let absent = ask(&mut services, "n1", "lin-kv", absent);
        assert_eq!(
            (&absent["code"], &absent["in_reply_to"]),
            (&20.into(), &7.into())
        );
        write(&mut services, "lin-kv", 3);
        assert_eq!(read(&mut services, "n2", "lin-kv"), 3);
        let cas = |from: u64| json!({ "type": "cas", "key": "x", "from": from, "to": 9 });
        assert_eq!(ask(&mut services, "n1", "lin-kv", cas(4))["code"], 22);
        assert_eq!(ask(&mut services, "n1", "lin-kv", cas(3))["type"], "cas_ok");
        assert_eq!(read(&mut services, "n2", "lin-kv"), 9);
        let create = json!({
            "type": "cas", "key": "y", "from": 0, "to": 1, "create_if_not_exists": true
        });
        assert_eq!(ask(&mut services, "n1", "lin-kv", create)["type"], "cas_ok");
    }

    #[test]
    fn a_reader_of_seq_kv_may_be_behind_but_never_goes_back() {
        let mut services = Services::new(1);
        let mut last = 0;
        let mut behind = 0;
        for value in 1..200 {
            write(&mut services, "seq-kv", value);
            assert_eq!(
                read(&mut services, "n1", "seq-kv"),
                value,
                "the writer saw its write"
            );
            let seen = read(&mut services, "n2", "seq-kv");
            assert!(seen >= last && seen <= value && value - seen < STATES);
            behind += u64::from(seen < value);
            last = seen;
        }
        assert!(behind > 50, "{behind}");
    }

    /// As in the history of `doc/services.md`, whose last read does not see the write before it.
    #[test]
    fn what_changes_nothing_in_seq_kv_may_have_happened_in_the_past() {
        let cas = |from: u64, to: u64| json!({ "type": "cas", "key": "x", "from": from, "to": to });
        let mut unseen = 0;
        let mut absent = 0;
        for seed in 0..100 {
            let mut services = Services::new(seed);
            write(&mut services, "seq-kv", 1);
            // Until it sees that the key is there.
            while ask(&mut services, "n2", "seq-kv", cas(1, 2))["type"] != "cas_ok" {}
            write(&mut services, "seq-kv", 1);
            unseen += u64::from(read(&mut services, "n2", "seq-kv") == 2);
            let refused = ask(&mut services, "n3", "seq-kv", cas(7, 8));
            absent += u64::from(refused["code"] == 20);
        }
        assert!(unseen > 10 && absent > 10, "{unseen} {absent}");
    }

    #[test]
    fn stamps_begin_at_0_and_what_is_not_offered_says_so() {
        let mut services = Services::new(1);
        let stamp = || json!({ "type": "ts" });
        let first = ask(&mut services, "n1", "lin-tso", stamp());
        let second = ask(&mut services, "n2", "lin-tso", stamp());
        assert_eq!((&first["ts"], &second["ts"]), (&0.into(), &1.into()));
        let read = json!({ "type": "read", "key": "x" });
        assert_eq!(ask(&mut services, "n1", "lin-tso", read)["code"], 10);
    }
}
