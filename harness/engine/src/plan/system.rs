//! Checks that the plan's `[system]` table fits its lab and workload.

use std::collections::BTreeSet;

use testimony_core::Model;

use super::Plan;
use super::PlanError;
use crate::labs::NodeSource;
use crate::scenario::Requests;
use crate::units::number::counted;
use crate::workload::Offer;

impl Plan {
    /// What the user's own system offers. `None` for any other system, and if a program of the
    /// user's makes the calls.
    pub(crate) fn offer(&self) -> Option<Offer> {
        let system = self.system.as_ref()?;
        let has_clients = self.workload_program().is_none();
        has_clients.then(|| system.offer(self.keys.offered.as_ref()))
    }

    /// The operations that the user's system offers, and that this plan does not call.
    pub fn uncalled_operations(&self) -> BTreeSet<String> {
        let Some(offer) = self.offer() else {
            return BTreeSet::new();
        };
        if let Some(declared) = self.declared_operations() {
            return &offer.names - &declared.keys().cloned().collect();
        }
        let mut left = offer.left_out_by(&[(self.workload.name, self.workload.mix)]);
        if self.workload.offsets == 0 {
            left.extend(offer.names.get("read_at").cloned());
        }
        left
    }

    /// Checks that the scenario has the tables that its lab and target need, and none that they
    /// would silently ignore.
    pub(super) fn check_own(&self) -> Result<(), PlanError> {
        if let Some(problem) = self.compose_problem() {
            return Err(PlanError::Own(problem));
        }
        if let Some(problem) = self.system_table_problem().or(self.node_source_problem()) {
            return Err(PlanError::Own(problem.to_owned()));
        }

        self.check_description()?;
        self.check_services()?;
        self.check_excuses()?;
        self.check_variables()?;
        self.check_external_nodes()
    }

    /// Returns an error message if `[system]` or `[system.start]` is missing or out of place.
    fn system_table_problem(&self) -> Option<&'static str> {
        let is_own_target = self.target == "own";
        let is_external = self.lab_kind().row().nodes == NodeSource::Running;
        let needs_start = is_own_target && !is_external && self.keys.compose.is_none();
        let system = self.system.as_ref();
        let has_start = system.is_some_and(|system| system.start.is_some());

        if is_own_target && system.is_none() {
            Some("target `own` needs [system]: `testimony init` writes one")
        } else if !is_own_target && system.is_some() {
            Some("[system] describes a system of your own: target = \"own\"")
        } else if needs_start && !has_start {
            Some("the nodes cannot be started without [system.start]")
        } else if is_external && has_start {
            Some("the external lab starts no nodes: remove [system.start]")
        } else {
            None
        }
    }

    /// Returns an error message if `[external]` or the nodes' program is missing or out of place.
    fn node_source_problem(&self) -> Option<&'static str> {
        let source = self.lab_kind().row().nodes;
        let problem = if source == NodeSource::Running && self.external.is_none() {
            "the external lab needs [external] with its nodes"
        } else if source != NodeSource::Running && self.external.is_some() {
            "[external] is for lab = \"external\""
        } else if source == NodeSource::Stdio && self.program.is_none() {
            "name the program that the nodes run: `testimony run --lab maelstrom -- ./node.py`"
        } else if source != NodeSource::Stdio && self.program.is_some() {
            "a program after `--` is for --lab maelstrom"
        } else {
            return None;
        };
        Some(problem)
    }

    /// Refuses an excuse for wrong answers if the rest of the history could not be judged. A hunt
    /// therefore draws no such workload.
    fn check_excuses(&self) -> Result<(), PlanError> {
        use Model::{CasRegister, Counter, Kv, Log, Queue, Register, Set};
        let excuses = self.keys.findings.excuses.iter();
        let mut excused = excuses.flat_map(|excuse| &excuse.findings);
        let is_judged = self.weaker_promise().is_none()
            && matches!(
                self.model(),
                Register | CasRegister | Kv | Counter | Set | Queue | Log
            );
        if is_judged || !excused.any(|finding| finding.is_of_history()) {
            return Ok(());
        }
        let why = "`findings.excuses` can have `lost-writes` and `stale-reads` only for linearizable \
                   registers, maps, counters, sets, queues and logs: choose such a workload";
        Err(PlanError::Own(why.to_owned()))
    }

    /// Checks that the tables of `[system]` fit each other, the nodes and the workload.
    fn check_description(&self) -> Result<(), PlanError> {
        let Some(system) = self.system.as_ref() else {
            return Ok(());
        };
        if let Some(problem) = system.problem(&self.node_names(), self.keys.compose.is_some()) {
            return Err(PlanError::Own(problem));
        }
        if system.uses_http() && self.has_external_tcp_node() {
            let problem = "HTTP requests need http:// or https:// in [external.nodes]";
            return Err(PlanError::Own(problem.to_owned()));
        }

        // A client program names its operations when it starts, and the user's own workload needs
        // no HTTP requests.
        if system.client.is_some() || self.keys.own_test.workload.is_some() {
            return Ok(());
        }
        self.check_http_suffices(&system.http)
    }

    /// Whether `[external.nodes]` has a `tcp://` address.
    fn has_external_tcp_node(&self) -> bool {
        self.external
            .iter()
            .flat_map(|external| external.nodes.values())
            .any(|endpoint| endpoint.scheme() == "tcp")
    }

    /// Checks that the workload can run on the requests of `[system.http]` alone.
    fn check_http_suffices(&self, requests: &Requests) -> Result<(), PlanError> {
        if requests.is_empty() {
            return Err(PlanError::Own(
                "the scenario does not say how to call the system: add [system.http] or \
                 [system.client], or a program in [system.workload]"
                    .into(),
            ));
        }
        if self.isolation.as_deref().is_some() {
            return Err(PlanError::Own(
                "only a client program receives the isolation: write it into [system.http.txn]"
                    .into(),
            ));
        }
        self.check_requests(requests)
    }

    /// Checks that `[system.http]` describes every operation that the workload calls.
    fn check_requests(&self, requests: &Requests) -> Result<(), PlanError> {
        let workload = self.workload.name.name();
        let is_set = self.model() == Model::Set;
        for function in self.operations() {
            let Some(request) = requests.get(&function) else {
                return Err(PlanError::Undescribed { workload, function });
            };
            // Without its element, a set's `remove` would delete the whole set.
            if matches!(&*function, "contains" | "remove") && request.carries("value") != is_set {
                let need = if is_set { "needs" } else { "has no" };
                return Err(PlanError::Own(format!(
                    "workload `{workload}` {need} {{value}} in [system.http.{function}]"
                )));
            }
        }
        Ok(())
    }

    fn check_external_nodes(&self) -> Result<(), PlanError> {
        let listed = self.external.as_ref().map(|external| external.nodes.len());
        match listed {
            Some(listed) if u32::try_from(listed) != Ok(self.nodes) => {
                Err(PlanError::Own(format!(
                    "[external] lists {}, and `nodes` is {}: leave `nodes` out",
                    counted(listed as u64, "node"),
                    self.nodes
                )))
            }
            _ => Ok(()),
        }
    }
}
