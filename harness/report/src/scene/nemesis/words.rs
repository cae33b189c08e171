//! Classifies a nemesis's words by whether they begin a lasting fault or end one.

/// The verbs that begin a lasting fault of the network. The next lists have the other faults.
const OF_LINKS: [&str; 12] = [
    "start",
    "partition",
    "isolate",
    "split",
    "cut",
    "block",
    "drop",
    "disconnect",
    "slow",
    "delay",
    "corrupt",
    "flaky",
];
const OF_NODES: [&str; 2] = ["kill", "crash"];
const OF_SLEEP: [&str; 3] = ["pause", "suspend", "freeze"];
const OF_CLOCKS: [&str; 4] = ["bump", "strobe", "scramble", "skew"];
/// Words that only ever undo something.
const ENDS: [&str; 16] = [
    "stop",
    "end",
    "heal",
    "recover",
    "repair",
    "restore",
    "fix",
    "resume",
    "continue",
    "unpause",
    "thaw",
    "reset",
    "restart",
    "revive",
    "reconnect",
    "unblock",
];

/// Names for servers: starting one is a heal, and stopping one is a fault.
const SERVERS: [&str; 5] = ["node", "nodes", "server", "process", "db"];

/// A word such as `start-partition`: what is done, and what it is done to.
pub(super) struct Word {
    whole: String,
    verb: String,
    object: String,
}

impl Word {
    pub(super) fn of(word: &str) -> Self {
        let whole = word
            .trim_start_matches(':')
            .replace('_', "-")
            .to_lowercase();
        let (verb, object) = match (whole.split_once('-'), whole.rsplit_once('-')) {
            (Some((verb, object)), _) if verb == "start" || ENDS.contains(&verb) => (verb, object),
            // `partition-stop` says the same as `stop-partition`.
            (_, Some((object, verb @ ("start" | "stop" | "end" | "heal")))) => (verb, object),
            (_, Some((object, "begin"))) => ("start", object),
            (parts, _) => parts.unwrap_or((&whole, "")),
        };
        let verb = match verb {
            "stop" if SERVERS.contains(&object) => "kill",
            "start" if SERVERS.contains(&object) => "restart",
            _ => verb,
        };
        Word {
            verb: verb.to_owned(),
            object: object.to_owned(),
            whole: whole.clone(),
        }
    }

    /// The name of the fault, such as `partition` for `start-partition`; `None` for a bare `start`.
    pub(super) fn name(&self) -> Option<&str> {
        match (self.verb.as_str(), self.object.as_str()) {
            ("start", "") => None,
            ("start", object) => Some(object),
            _ => Some(&self.whole),
        }
    }

    /// Whether the word begins a fault that lasts until it is healed.
    pub(super) fn lasts(&self) -> bool {
        let all = [&OF_LINKS[..], &OF_NODES, &OF_SLEEP, &OF_CLOCKS];
        all.iter().any(|words| self.is(words))
    }

    /// Whether the word only heals, and never begins a fault.
    pub(super) fn is_end(&self) -> bool {
        self.is(&ENDS)
    }

    /// Whether this word heals the fault that `begun` started.
    pub(super) fn ends(&self, begun: &Word) -> bool {
        let undoes = self.is_end() || (self.verb == "start" && begun.is(&OF_NODES));
        if !self.object.is_empty() {
            let objects = [&begun.object, &begun.whole, &begun.verb];
            return undoes && objects.contains(&&self.object);
        }
        match self.verb.as_str() {
            "recover" => begun.lasts(),
            "start" | "restart" | "revive" => begun.is(&OF_NODES),
            "resume" | "continue" | "unpause" | "thaw" => begun.is(&OF_SLEEP),
            "reset" => begun.is(&OF_CLOCKS),
            _ => undoes && begun.is(&OF_LINKS),
        }
    }

    fn is(&self, verbs: &[&str]) -> bool {
        verbs.contains(&self.verb.as_str())
    }
}
