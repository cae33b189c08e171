//! Fits the user's own faults, workload and check into a plan, and refuses those that cannot run.

use std::collections::BTreeMap;

use super::RunSpec;
use crate::fault::{DeclaredFaults, Fault, FaultKind};
use crate::labs::NodeSource;
use crate::plan::draft::NemesisDraft;
use crate::plan::{PlanError, TargetInfo};
use crate::scenario::Aim;
use crate::scenario::own_test::{DeclaredFault, OwnWorkload};
use crate::trigger::{EventPattern, Strike};
use crate::workload::{DeclaredOperation, Workload, WorkloadKind};

const NAME_MAX: usize = 60;

impl RunSpec {
    /// The faults that the scenario declares.
    pub fn declared_faults(&self) -> DeclaredFaults {
        DeclaredFaults::new(&self.keys.own_test, self.external.as_ref())
            .with_services(self.service_names())
    }

    /// The workload, if a program of the user's makes all calls in place of the clients.
    pub fn workload_program(&self) -> Option<&OwnWorkload> {
        self.keys
            .own_test
            .workload
            .as_ref()
            .filter(|workload| workload.operations.is_empty())
    }

    /// Whether the run records operations. A workload program need not.
    pub fn has_history(&self) -> bool {
        self.workload_program()
            .is_none_or(|workload| workload.kind().is_some())
    }

    /// The command of the user's own model, if the scenario names one.
    pub fn model_program(&self) -> Option<&str> {
        self.keys
            .own_test
            .workload
            .as_ref()?
            .model_program
            .as_deref()
    }

    /// Whether the run's programs get a file for their assertions, which the lab reads.
    pub fn reads_assertions(&self) -> bool {
        self.keys.findings.assertions && self.behaviours().reads_assertions
    }

    /// Whether the plan names a text to look for in the nodes' output. A line that stays in a
    /// node's buffer then changes the run or its verdict.
    #[doc(hidden)]
    pub fn searches_node_output(&self) -> bool {
        let keys = &self.keys;
        let exits = &keys.findings.expected_exits;
        let mut faults = keys.own_test.faults.values();
        let mut triggers = keys.triggers.iter();
        !keys.findings.log.is_empty()
            || exits.iter().any(|exit| exit.log.is_some())
            || faults.any(|fault| fault.exit_log.is_some())
            || triggers.any(|trigger| matches!(trigger.on, EventPattern::Log(_)))
    }

    /// Whether the lines of the workload program tell that it has completed operations.
    #[doc(hidden)]
    pub fn searches_workload_output(&self) -> bool {
        self.workload_program()
            .is_some_and(|workload| workload.completed.is_some())
    }

    /// Whether the lab may have programs write line by line, where their output is searched.
    #[doc(hidden)]
    pub fn may_unbuffer(&self) -> bool {
        self.behaviours().unbuffers
    }

    /// The generator of the clients' operations.
    pub fn generator(&self) -> Workload {
        match self.declared_operations() {
            Some(operations) => Workload::declared(self.seed, &self.workload, operations),
            None => Workload::new(self.seed, &self.workload).limited(self.keys.max_txn_length),
        }
    }

    /// The names of the operations that the clients need of a system.
    pub fn operations(&self) -> Vec<String> {
        match &self.keys.own_test.workload {
            Some(workload) => workload.operations.keys().cloned().collect(),
            None => self.plan.operations(),
        }
    }

    pub(crate) fn declared_operations(&self) -> Option<&BTreeMap<String, DeclaredOperation>> {
        Some(&self.keys.own_test.workload.as_ref()?.operations)
            .filter(|operations| !operations.is_empty())
    }

    /// Checks that the injections and triggers name only declared faults.
    pub(in crate::plan) fn check_commands(&self) -> Result<(), PlanError> {
        let declared = self.declared_faults();

        for injection in &self.injections {
            let (Fault::Command { name, node } | Fault::Once { name, node }) = &injection.fault
            else {
                continue;
            };
            let problem = if declared.get(name).is_none() {
                format!("has no command: describe [system.faults.{name}]")
            } else if declared.planned(name.clone(), node.clone()) != injection.fault {
                r#"needs `do = "command"` if its fault has a heal, and else `do = "once"`"#
                    .to_owned()
            } else {
                continue;
            };
            return Err(PlanError::Injection {
                id: injection.id,
                kind: injection.kind,
                problem,
            });
        }

        for (number, trigger) in (1..).zip(&self.keys.triggers) {
            for name in &trigger.faults {
                // A fault with `as` goes by its built-in name in a trigger.
                if declared
                    .get(name)
                    .is_none_or(|fault| fault.built_in.is_some())
                {
                    let problem = format!("there is no [system.faults.{name}] without `as`");
                    return Err(PlanError::Trigger { number, problem });
                }
            }
        }
        Ok(())
    }

    pub(in crate::plan) fn check_own_test(&self, is_leaderless: bool) -> Result<(), PlanError> {
        let test = &self.keys.own_test;
        let at = |table: &str, problem: &str| format!("[{table}]: {problem}");
        let fault = test.faults.iter().find_map(|(name, fault)| {
            let problem = self.fault_problem(name, fault, is_leaderless)?;
            Some(at(
                &format!("system.faults.{}", name.escape_debug()),
                &problem,
            ))
        });
        let workload = test.workload.as_ref().and_then(|workload| {
            workload
                .problem()
                .or(self.workload_problem(workload).map(str::to_owned))
        });
        let check = test.check.as_ref().and_then(|check| {
            let is_simulated = self.lab_kind().is_simulated();
            let in_lab = is_simulated.then_some("the simulator runs no programs");
            check.problem().or(in_lab)
        });
        let findings = self.findings_problem();
        let problem = fault
            .or(workload.map(|problem| at("system.workload", &problem)))
            .or(check.map(|problem| at("system.check", problem)))
            .or(findings.map(|problem| at("findings", problem)));
        problem.map(PlanError::Own).map_or(Ok(()), Err)
    }

    /// Validates the fault `[system.faults.NAME]`, and returns its first mistake as a message.
    fn fault_problem(
        &self,
        name: &str,
        fault: &DeclaredFault,
        is_leaderless: bool,
    ) -> Option<String> {
        let node_source = self.lab_kind().row().nodes;
        let placeholders: Vec<_> = fault.steps().flat_map(|(_, step)| step.words()).collect();
        let needs_leader = fault.node != Aim::Any
            || fault.kind() == FaultKind::TransferLeader
            || placeholders.iter().any(|word| word.starts_with("leader-"));

        let is_word = name
            .chars()
            .all(|letter| letter.is_alphanumeric() || "-_".contains(letter));
        let is_taken = NemesisDraft::from_words(name).is_ok() || Strike::from_name(name).is_some();
        let is_external_too = self
            .external
            .iter()
            .any(|external| external.faults.contains_key(name));
        // This count includes the fault itself.
        let with_same_built_in = self
            .keys
            .own_test
            .faults
            .values()
            .filter(|other| other.built_in.is_some() && other.built_in == fault.built_in)
            .count();

        let problem = if !is_word || !(1..=NAME_MAX).contains(&name.len()) {
            "a name has 1 to 60 letters, digits, hyphens and underscores"
        } else if is_taken && (fault.built_in.is_none() || fault.kind().name() != name) {
            "a built-in fault has this name: choose another, or supply that fault with `as`"
        } else if is_external_too {
            "[external.faults] has a fault of this name too: remove one"
        } else if with_same_built_in > 1 {
            "another fault has the same `as`: remove one"
        } else if needs_leader && is_leaderless {
            "it needs a leader, but no node says that it leads: describe [system.leader]"
        } else if fault.requests().next().is_some() && self.description().is_none() {
            "requests are for a system of your own: give a command, such as curl with {url}"
        } else if fault.exits && node_source == NodeSource::Running {
            "this lab sees no exits and restarts no node: use `verify` and `heal`, not `exits`"
        } else if let Some(word) = placeholders.iter().find(|word| !self.has_placeholder(word)) {
            return Some(format!(
                "{{{word}}} has no value for {} in the {} lab",
                self.system_name(),
                self.lab
            ));
        } else {
            fault.problem()?
        };
        Some(problem.to_owned())
    }

    /// Whether a placeholder of a fault has a value in this plan's lab.
    fn has_placeholder(&self, word: &str) -> bool {
        use NodeSource::{Containers, Simulated, Started, Stdio};
        let nodes = self.lab_kind().row().nodes;
        nodes == Simulated
            || match word.trim_start_matches("leader-") {
                "node" | "id" => true,
                "data" | "pid" => matches!(nodes, Started | Stdio),
                "service" => nodes == Containers,
                "peer-port" => nodes == Started,
                word if word.starts_with("extra-port") => {
                    nodes == Started && self.description().is_some()
                }
                _ => nodes != Stdio,
            }
    }

    /// Checks that `[system.workload]` fits the lab and the rest of the scenario, and returns the
    /// first mistake as a message.
    fn workload_problem(&self, workload: &OwnWorkload) -> Option<&'static str> {
        let keys = &self.keys;
        let nodes = self.lab_kind().row().nodes;
        if matches!(nodes, NodeSource::Simulated | NodeSource::Stdio) {
            return Some("the nodes of this lab have no addresses that a program could call");
        }
        if workload.kind().unwrap_or_default().model() != self.model() {
            return Some(
                "it replaces the bundled workloads: leave out --workload and `workload.name`",
            );
        }

        // A workload either lists operations for a client program, or is a program itself.
        let is_program = workload.operations.is_empty();
        let system = self.description();
        if !is_program && system.is_none_or(|system| system.client.is_none()) {
            return Some("`operations` need a client program: add [system.client]");
        }

        let needs_calls = self.script.is_some()
            || keys.require_progress.is_some()
            || keys.require_recovery.is_some();
        let reads_keys = system
            .and_then(|system| system.replica.as_ref())
            .is_some_and(|replica| replica.read.is_some());
        if is_program && (needs_calls || reads_keys) {
            return Some(
                "the run does not see a program's calls as they happen: remove [script], \
                 `require_progress`, `require_recovery` and `system.replica.read`",
            );
        }

        let needs_history = self.promise().is_some() || keys.require_availability.is_some();
        if needs_history && !self.has_history() {
            return Some("`promise` and `require_availability` need a history: name its `model`");
        }
        None
    }

    fn findings_problem(&self) -> Option<&'static str> {
        let rules = &self.keys.findings;
        let has_status = self.description().is_some_and(|system| {
            system.leader.is_some() || system.ready.is_some() || system.client.is_some()
        });
        let problem = if rules.agree.iter().any(|pointer| !pointer.starts_with('/')) {
            r#"`agree` lists JSON pointers into a node's status, such as "/members""#
        } else if !rules.agree.is_empty() && !has_status {
            "`agree` needs a status: describe [system.leader], [system.ready] or [system.client]"
        } else if rules.require_assertions && (!rules.assertions || self.lab_kind().is_simulated())
        {
            "`require_assertions` needs `assertions = true` and a lab that runs programs"
        } else {
            return None;
        };
        Some(problem)
    }
}

/// Refuses the workload `own` where the scenario declares nothing for it.
pub(in crate::plan) fn check_declared(
    kind: WorkloadKind,
    target: &TargetInfo,
) -> Result<(), PlanError> {
    if kind != WorkloadKind::Own || target.models.contains(&kind.model()) {
        return Ok(());
    }
    let problem = "the workload `own` needs [system.workload]; see `testimony manual your-model`";
    Err(PlanError::Own(problem.to_owned()))
}
