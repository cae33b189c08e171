//! Fills in the commands of a service, for the place that a lab has given it.

use std::collections::BTreeMap;

use super::{ClusterNode, NodeSpec, Program};
use crate::scenario::{InService, ServiceDescription, Template};

impl ServiceDescription {
    /// The programs of this service at `place`. It listens on the place's address for peers.
    pub fn spec(&self, place: &ClusterNode, variables: &BTreeMap<String, String>) -> NodeSpec {
        let fill = |word: &str| value_of(word, place);
        let mut words = Template::filled_command(&self.command, variables, fill).into_iter();
        let mut env = BTreeMap::new();
        for (name, value) in &self.env {
            env.insert(name.clone(), value.filled_text(variables, fill));
        }
        let preparation = |script: &Template<InService>| Program {
            program: "sh".into(),
            args: vec!["-c".into(), script.filled_script(variables, fill)],
            env: env.clone(),
            unprivileged: self.unprivileged,
        };
        NodeSpec {
            files: Vec::new(),
            preparations: self.prepare.iter().map(preparation).collect(),
            programs: vec![Program {
                program: words.next().unwrap_or_default().into(),
                args: words.collect(),
                env,
                unprivileged: self.unprivileged,
            }],
        }
    }

    /// The shell command that has to succeed before the nodes start, if there is one.
    pub fn ready_command(
        &self,
        place: &ClusterNode,
        variables: &BTreeMap<String, String>,
    ) -> Option<String> {
        let script = self.ready.as_ref()?;
        Some(script.filled_script(variables, |word| value_of(word, place)))
    }
}

fn value_of(word: &str, place: &ClusterNode) -> String {
    match word {
        "ip" => place.peer_listen.ip().to_string(),
        "port" => place.peer_listen.port().to_string(),
        "extra-port" => place.client_listen.port().to_string(),
        "absolute-data" if let Ok(path) = std::path::absolute(&place.data) => {
            path.display().to_string()
        }
        _ => place.data.display().to_string(),
    }
}
