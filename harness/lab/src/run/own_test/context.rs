//! The shell of the user's faults and programs, and the values of their placeholders.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU32;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use testimony_engine::{NodeName, Plan};

use crate::lab::Lab;
use crate::lab::error::LabError;
use crate::os::process::{Launcher, Spawner};
use crate::recording::folder::Folder;
use crate::run::host::command::Shell;

pub(crate) struct TestContext {
    pub(super) plan: Plan,
    pub(super) lab: Arc<dyn Lab>,
    pub(in crate::run) shell: Arc<Shell>,
    pub(super) folder: Folder,
    /// The plan's variables, including the values of its secrets.
    pub(super) variables: BTreeMap<String, String>,
    leader: Mutex<Option<NodeName>>,
    /// The process of the latest start of the workload program or the check.
    pub(super) program_process: AtomicU32,
}

impl TestContext {
    /// Builds the context for the user's own faults and programs, or returns `None` if the plan has
    /// none. Reuses the target's `shell`, if there is one.
    pub(crate) fn from_plan(
        plan: &Plan,
        lab: &Arc<dyn Lab>,
        folder: &Folder,
        shell: Option<Arc<Shell>>,
        launcher: Launcher,
    ) -> Result<Option<Arc<Self>>, LabError> {
        let has_program = plan.workload_program().is_some() || plan.keys.own_test.check.is_some();
        if !has_program && plan.declared_faults().iter().next().is_none() {
            return Ok(None);
        }
        let shell = match shell {
            Some(shell) => shell,
            None => Shell::new(
                Spawner::for_plan(launcher, plan).map_err(LabError::Network)?,
                folder,
            ),
        };
        Ok(Some(Arc::new(TestContext {
            plan: plan.clone(),
            lab: Arc::clone(lab),
            folder: folder.clone(),
            variables: plan.variables_with(shell.spawner.secrets()),
            shell,
            leader: Mutex::default(),
            program_process: AtomicU32::default(),
        })))
    }

    /// Whether a declared fault may end its node, which may happen long after its injection.
    pub(in crate::run) fn expects_exits(&self) -> bool {
        self.plan
            .declared_faults()
            .iter()
            .any(|(_, fault)| fault.exits)
    }

    /// The leader by the latest status.
    pub(super) fn leader(&self) -> MutexGuard<'_, Option<NodeName>> {
        self.leader.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The present value of a placeholder in a fault of `node`.
    pub(super) fn word(&self, node: &NodeName, word: &str) -> Result<String, String> {
        if let Some(word) = word.strip_prefix("leader-") {
            let leader = self.leader().clone().ok_or("no leader is known")?;
            return self.word(&leader, word);
        }
        let value = match word {
            "node" => Some(node.to_string()),
            "id" => Some(node.as_str().trim_start_matches('n').to_owned()),
            "data" => Some(self.folder.data(node).display().to_string()),
            "pid" => self
                .lab
                .processes(node)
                .and_then(|processes| processes.first().map(u32::to_string)),
            _ => self.part_of_address(node, word),
        };
        value.ok_or_else(|| format!("{node} has no {{{word}}} at present"))
    }

    fn part_of_address(&self, node: &NodeName, word: &str) -> Option<String> {
        if let Some(endpoint) = self
            .plan
            .external
            .as_ref()
            .and_then(|external| external.nodes.get(node))
        {
            return Some(match word {
                "url" => endpoint.url_with(self.shell.spawner.secrets()),
                "port" => endpoint.port().to_string(),
                _ => endpoint.host().to_owned(),
            });
        }
        let (target, cluster) = self.lab.target()?;
        let member = cluster.node(node)?;
        target.placeholder(cluster, node, word).or(match word {
            "url" => Some(format!("http://{}", member.client_listen)),
            "host" | "ip" => Some(member.client_listen.ip().to_string()),
            "port" => Some(member.client_listen.port().to_string()),
            "peer-port" => Some(member.peer_listen.port().to_string()),
            _ => None,
        })
    }
}
