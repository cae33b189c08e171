//! Injects, verifies and heals the faults that a scenario declares.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use testimony_engine::scenario::own_test::{BuiltIn, DeclaredFault, FaultStep};
use testimony_engine::{Action, BoxFuture, DeclaredExit, NodeName, Role};
use tokio::time::{sleep, timeout};

use super::context::TestContext;
use crate::lab::error::LabError;
use crate::lab::injection::{Injection, Prepared};
use crate::lab::verification::{Seen, too_late};
use crate::recording::folder::Folder;

/// How long to wait before a step is tried again.
pub(in crate::run) const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The most that a command may write, in MiB.
const OUTPUT_MAX: u64 = 16;

/// Prepares the declared fault that carries out the action, if there is one. Its injection and its
/// heal may each take `limit`.
pub(in crate::run) fn prepare(
    context: &Arc<TestContext>,
    action: &Action,
    limit: Duration,
) -> Option<Prepared> {
    let declared = context.plan.declared_faults();
    let (_, fault, node) = declared.of(action)?;
    let mut injection = DeclaredInjection {
        context: Arc::clone(context),
        fault: fault.clone(),
        node: node.clone(),
        processes: context.lab.processes(node).unwrap_or_default(),
        limit,
        timeout_reason: String::new(),
        exit_note: None,
    };
    Some(if action.is_instant() {
        Prepared::instant(async move { injection.inject().await })
    } else {
        Prepared::lasting(injection)
    })
}

/// Writes the exits that declared faults have caused. A run without any has no file.
pub(in crate::run) fn record_exits(
    folder: &Folder,
    exits: &[DeclaredExit],
) -> Result<(), LabError> {
    if exits.is_empty() {
        return Ok(());
    }
    let mut lines = String::new();
    for exit in exits {
        lines += &serde_json::to_string(exit).expect("an exit is words and numbers");
        lines.push('\n');
    }
    let path = folder.file(DeclaredExit::FILE);
    std::fs::write(&path, lines).map_err(LabError::write(&path))
}

struct DeclaredInjection {
    context: Arc<TestContext>,
    fault: DeclaredFault,
    node: NodeName,
    /// The node's processes before the fault.
    processes: Vec<u32>,
    limit: Duration,
    /// Why the fault or its heal has not been verified yet.
    timeout_reason: String,
    /// The note that the node has exited, which verified the fault. It is set while the injection
    /// waits for the restart.
    exit_note: Option<String>,
}

impl DeclaredInjection {
    fn words(&self, step: &FaultStep) -> Result<BTreeMap<&'static str, String>, String> {
        step.words()
            .into_iter()
            .map(|word| Ok((word, self.context.word(&self.node, word)?)))
            .collect()
    }

    async fn run(&self, step: &FaultStep) -> Seen {
        let context = &self.context;
        let words = self.words(step)?;
        match step {
            FaultStep::Command(command) => {
                let script = command.filled_script(&context.variables, |word| words[word].clone());
                context.shell.run(&script, Some(OUTPUT_MAX)).await
            }
            FaultStep::Request(request) => {
                let url = context.word(
                    &self.node,
                    if request.to_leader {
                        "leader-url"
                    } else {
                        "url"
                    },
                )?;
                let (target, _) = context.lab.target().ok_or("this lab sends no requests")?;
                target.request(&url, request, &words).await.map(|()| None)
            }
        }
    }

    /// Whether the node has ended as the fault says it may.
    fn has_exited(&self) -> bool {
        let running = self.context.lab.processes(&self.node).unwrap_or_default();
        self.fault.exits
            && self
                .processes
                .iter()
                .any(|process| !running.contains(process))
    }

    async fn verify(&self) -> Seen {
        let node = &self.node;
        match &self.fault.verify {
            Some(step) => self.run(step).await,
            None if self.fault.exits => Err(format!("{node} has not exited")),
            None if self.fault.built_in == Some(BuiltIn::TransferLeader) => {
                let role = self
                    .context
                    .lab
                    .status(node)
                    .await
                    .and_then(|status| status.role);
                if role == Some(Role::Leader) {
                    Ok(None)
                } else {
                    Err(format!("{node} does not lead"))
                }
            }
            None => Ok(None),
        }
    }

    /// Runs the `inject` step of a user's fault, and waits until `verify` succeeds or the node has
    /// exited. The caller cancels this at its time limit, and then reports `self.timeout_reason`.
    async fn apply(&mut self) -> Seen {
        self.timeout_reason = "`inject` did not end".to_owned();
        let injected = self.run(&self.fault.inject).await;
        // Tolerate an error only if the fault may end the node, which then cannot answer.
        if injected.is_err() && !self.fault.exits {
            return injected;
        }

        self.timeout_reason = "`verify` did not end".to_owned();
        while !self.has_exited() {
            let verified = match &injected {
                Ok(_) => self.verify().await,
                Err(why) => Err(why.clone()),
            };
            match verified {
                Ok(note) => return Ok(note),
                Err(why) => self.timeout_reason = why,
            }
            sleep(RETRY_INTERVAL).await;
        }
        self.await_restart().await
    }

    /// Waits until the exited node has restarted, so that the next fault does not find it down.
    async fn await_restart(&mut self) -> Seen {
        // Store the note first, so that the fault counts as injected even if the wait times out.
        self.exit_note = Some(format!("{} exited", self.node));
        while !self.is_node_alive().await {
            sleep(RETRY_INTERVAL).await;
        }
        Ok(self.exit_note.take())
    }

    /// Asks the node for its status, and returns whether it is alive.
    async fn is_node_alive(&self) -> bool {
        let status = self.context.lab.status(&self.node).await;
        status.is_some_and(|status| status.alive)
    }

    /// Runs the `heal` step of a user's fault, and waits until the fault is gone. The caller
    /// cancels this at its time limit, and then reports `self.timeout_reason`.
    async fn undo(&mut self) -> Seen {
        self.timeout_reason = "`heal` did not end".to_owned();
        while let Some(heal) = &self.fault.heal
            && let Err(why) = self.run(heal).await
        {
            // Retry the heal, because a fault may have taken the node down for the moment. The lab
            // stops no node of an external cluster, so there the error is final.
            if self.context.plan.external.is_some() {
                return Err(why);
            }
            self.timeout_reason = why;
            sleep(RETRY_INTERVAL).await;
        }

        self.timeout_reason = "its verification did not end".to_owned();
        while let Err(why) = self.verify_healed().await {
            self.timeout_reason = why;
            sleep(RETRY_INTERVAL).await;
        }
        Ok(None)
    }

    /// Checks that the fault is gone: `verify_heal` succeeds or, without that step, `verify` fails.
    async fn verify_healed(&self) -> Result<(), String> {
        if let Some(step) = &self.fault.verify_heal {
            return self.run(step).await.map(drop);
        }
        if let Some(step) = &self.fault.verify
            && self.run(step).await.is_ok()
        {
            return Err("`verify` still succeeds".to_owned());
        }
        Ok(())
    }

    /// The timeout of an injection or a heal. It is a little below the run's limit, whose message
    /// could not name the failing step. A transfer gets only half, because the limit allows for a
    /// restart, and a transfer to a cut-off node must not hold up the schedule that long.
    fn patience(&self) -> Duration {
        match self.fault.built_in {
            Some(BuiltIn::TransferLeader) => self.limit / 2,
            _ => self.limit - self.limit / 20,
        }
    }

    fn give_up(&self, what: &str) -> Seen {
        Err(format!(
            "{}: {}",
            too_late(what, self.patience()),
            self.timeout_reason
        ))
    }
}

impl Injection for DeclaredInjection {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let seen = timeout(self.patience(), self.apply()).await;
            seen.unwrap_or_else(|_| {
                self.exit_note
                    .take()
                    .map_or(self.give_up("fault"), |note| Ok(Some(note)))
            })
        })
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let seen = timeout(self.patience(), self.undo()).await;
            seen.unwrap_or_else(|_| self.give_up("heal"))
        })
    }

    /// Tells the user which step heals the fault, if its effect may outlive the run: that of a
    /// command, or of a request to an external cluster.
    fn manual_heal(&self) -> Option<String> {
        let context = &self.context;
        let heal = self.fault.heal.as_ref()?;
        let words = self.words(heal).ok()?;
        let step = match heal {
            FaultStep::Command(command) => {
                command.filled_script(&context.variables, |word| words[word].clone())
            }
            FaultStep::Request(_) => context.plan.external.as_ref().map(|_| heal.to_string())?,
        };
        let step = context.shell.spawner.secrets().redact(&step);
        Some(format!("run `{step}` by hand: {} is not healed", self.node))
    }
}
