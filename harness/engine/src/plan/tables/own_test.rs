//! Fits the user's own faults, workload and check into a plan, and refuses those that cannot run.

use std::collections::BTreeMap;

use crate::fault::{DeclaredFaults, Fault, FaultKind};
use crate::labs::NodeSource;
use crate::plan::Plan;
use crate::plan::draft::NemesisDraft;
use crate::plan::{PlanError, TargetInfo};
use crate::scenario::Aim;
use crate::scenario::own_test::{DeclaredFault, OwnWorkload};
use crate::trigger::{EventPattern, Strike};
use crate::workload::{DeclaredOperation, Workload, WorkloadKind};

const NAME_MAX: usize = 60;

impl Plan {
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
        let is_virtual = self.lab_kind().row().has_interleavings;
        self.keys.findings.assertions && (!is_virtual || self.virtual_lab.assertions)
    }

    /// Whether the plan names a text to look for in the nodes' output. A line that stays in a
    /// node's buffer then changes the run or its verdict.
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
    pub fn searches_workload_output(&self) -> bool {
        self.workload_program()
            .is_some_and(|workload| workload.completed.is_some())
    }

    /// The generator of the clients' operations.
    pub fn generator(&self) -> Workload {
        match self.declared_operations() {
            Some(operations) => Workload::declared(self.seed, &self.workload, operations),
            None => Workload::new(self.seed, &self.workload)
                .limited(self.keys.max_txn_length)
                .watching_ahead(self.keys.future_watches == Some(true))
                .expecting_values(!self.can_expect_absence()),
        }
    }

    /// Whether a compare-and-set can expect that its key does not exist. Maelstrom's fails on such
    /// a key whatever it expects, and a user's system needs `create` for it.
    fn can_expect_absence(&self) -> bool {
        if self.lab_kind().row().nodes == NodeSource::Stdio {
            return false;
        }
        // Nothing is known of a client program that has announced nothing.
        let offer = self.offer();
        offer.is_none_or(|offer| offer.names.is_empty() || offer.names.contains("create"))
    }

    /// The names of the operations that the clients need of a system.
    pub fn operations(&self) -> Vec<String> {
        match &self.keys.own_test.workload {
            Some(workload) => workload.operations.keys().cloned().collect(),
            None => self.workload.name.system_operations(&self.workload.mix),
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
            if let Some(problem) = mismatch_with_declaration(&injection.fault, &declared) {
                return Err(PlanError::Injection {
                    id: injection.id,
                    kind: injection.kind,
                    problem,
                });
            }
        }

        for (number, trigger) in (1..).zip(&self.keys.triggers) {
            for name in &trigger.faults {
                if !is_usable_in_trigger(name, &declared) {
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
        let placeholders: Vec<_> = fault.steps().flat_map(|(_, step)| step.words()).collect();
        let needs_leader = fault.node != Aim::Any
            || fault.kind() == FaultKind::TransferLeader
            || placeholders.iter().any(|word| word.starts_with("leader-"));

        let problem = if let Some(problem) = self.fault_name_problem(name, fault) {
            problem
        } else if needs_leader && is_leaderless {
            "it needs a leader, but no node says that it leads: describe [system.leader]"
        } else if fault.requests().next().is_some() && self.system.as_ref().is_none() {
            "requests are for a system of your own: give a command, such as curl with {url}"
        } else if fault.exits && self.lab_kind().row().nodes == NodeSource::Running {
            "this lab sees no exits and restarts no node: use `verify` and `heal`, not `exits`"
        } else if let Some(word) = placeholders.iter().find(|word| !self.has_placeholder(word)) {
            return Some(self.describe_unknown_placeholder(word));
        } else {
            fault.problem()?
        };
        Some(problem.to_owned())
    }

    /// Returns an error message if a declared fault's name is malformed, or it or `as` is taken.
    fn fault_name_problem(&self, name: &str, fault: &DeclaredFault) -> Option<&'static str> {
        let is_built_in_name =
            NemesisDraft::from_words(name).is_ok() || Strike::from_name(name).is_some();
        let supplies_that_built_in = fault.built_in.is_some() && fault.kind().name() == name;
        let external = self.external.as_ref();

        if !is_valid_fault_name(name) {
            Some("a name has 1 to 60 letters, digits, hyphens and underscores")
        } else if is_built_in_name && !supplies_that_built_in {
            Some("a built-in fault has this name: choose another, or supply that fault with `as`")
        } else if external.is_some_and(|external| external.faults.contains_key(name)) {
            Some("[external.faults] has a fault of this name too: remove one")
        } else if self.is_built_in_supplied_twice(fault) {
            Some("another fault has the same `as`: remove one")
        } else {
            None
        }
    }

    /// Whether another declared fault supplies the same built-in one as `fault`.
    fn is_built_in_supplied_twice(&self, fault: &DeclaredFault) -> bool {
        let faults = self.keys.own_test.faults.values();
        let suppliers = faults.filter(|other| other.built_in == fault.built_in);
        fault.built_in.is_some() && suppliers.count() > 1
    }

    /// The error message for a placeholder that has no value in this plan's lab.
    fn describe_unknown_placeholder(&self, word: &str) -> String {
        format!(
            "{{{word}}} has no value for {} in the {} lab",
            self.system_name(),
            self.lab
        )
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
                    nodes == Started && self.system.as_ref().is_some()
                }
                _ => nodes != Stdio,
            }
    }

    /// Checks that `[system.workload]` fits the lab and the rest of the scenario, and returns the
    /// first mistake as a message.
    fn workload_problem(&self, workload: &OwnWorkload) -> Option<&'static str> {
        let nodes = self.lab_kind().row().nodes;
        // A workload either lists operations for a client program, or is a program itself.
        let is_program = workload.operations.is_empty();
        let client = self
            .system
            .as_ref()
            .and_then(|system| system.client.as_ref());
        let needs_history =
            self.weaker_promise().is_some() || self.keys.require_availability.is_some();

        let problem = if matches!(nodes, NodeSource::Simulated | NodeSource::Stdio) {
            "the nodes of this lab have no addresses that a program could call"
        } else if workload.kind().unwrap_or_default().model() != self.model() {
            "it replaces the bundled workloads: leave out --workload and `workload.name`"
        } else if !is_program && client.is_none() {
            "`operations` need a client program: add [system.client]"
        } else if is_program && self.needs_to_see_calls() {
            "the run does not see a program's calls as they happen: remove [script], \
             `require_progress`, `require_recovery` and `system.replica.read`"
        } else if needs_history && !self.has_history() {
            "`promise` and `require_availability` need a history: name its `model`"
        } else {
            return None;
        };
        Some(problem)
    }

    /// Whether the scenario has a key that works only if the run sees each call as it happens.
    fn needs_to_see_calls(&self) -> bool {
        let replica = self
            .system
            .as_ref()
            .and_then(|system| system.replica.as_ref());
        self.script.is_some()
            || self.keys.require_progress.is_some()
            || self.keys.require_recovery.is_some()
            || replica.is_some_and(|replica| replica.read.is_some())
    }

    fn findings_problem(&self) -> Option<&'static str> {
        let rules = &self.keys.findings;
        let has_status = self.system.as_ref().is_some_and(|system| {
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

/// Returns an error message if a fault of the user's is not declared, or is declared otherwise.
fn mismatch_with_declaration(fault: &Fault, declared: &DeclaredFaults) -> Option<String> {
    let (Fault::Command { name, node } | Fault::Once { name, node }) = fault else {
        return None;
    };
    if declared.get(name).is_none() {
        Some(format!("has no command: describe [system.faults.{name}]"))
    } else if declared.planned(name.clone(), node.clone()) != *fault {
        Some(r#"needs `do = "command"` if its fault has a heal, and else `do = "once"`"#.to_owned())
    } else {
        None
    }
}

/// Whether a trigger may name this declared fault. One with `as` goes by its built-in name there.
fn is_usable_in_trigger(name: &str, declared: &DeclaredFaults) -> bool {
    declared
        .get(name)
        .is_some_and(|fault| fault.built_in.is_none())
}

/// Whether the name has an allowed length, and only letters, digits, hyphens and underscores.
fn is_valid_fault_name(name: &str) -> bool {
    let is_allowed = |letter: char| letter.is_alphanumeric() || "-_".contains(letter);
    name.chars().all(is_allowed) && (1..=NAME_MAX).contains(&name.len())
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
