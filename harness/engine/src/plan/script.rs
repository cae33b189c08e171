//! Operations that a plan lists one by one, in place of a workload that draws them.
//!
//! A run that has been shrunk is such a plan. Leaving one call out changes neither when the others
//! are made nor what they ask.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_core::{Call, Event, Function, Kind, Process, Promise, Value};

use super::{Plan, PlanError};
use crate::cluster::node::NodeName;
use crate::units::span;
use crate::workload::{WorkloadKind, steps};

/// The complete list of a run's operations. It takes the place of the workload and, as a rule, of
/// the final reads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Script {
    /// Whether every node is asked after the last heal until it serves, with operations of the
    /// workload.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub probes: bool,
    /// The calls. Those of one client are made one after the other, each when its time has come
    /// and the one before it has ended.
    #[serde(default)]
    pub calls: Vec<PlannedCall>,
}

/// One operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedCall {
    /// When the operation is called, counted from when the clients begin.
    #[serde(with = "span::text")]
    pub at: Duration,
    /// The client that calls, from 0. Its processes are numbered as in any run.
    pub client: u32,
    /// The node that is asked first.
    pub node: NodeName,
    /// The function to call: `read`, `write`.
    pub f: String,
    /// The key of the operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The argument, as JSON: TOML has no null.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
}

impl Script {
    /// The calls of a recording of `plan`, in their order. O(events).
    pub fn of_recording(plan: &Plan, events: &[Event]) -> Self {
        let mut calls = Vec::new();
        let mut first_call_at = None;
        for (at, event) in moments(events).zip(events) {
            if event.kind == Kind::Invoke
                && let Process::Client(number) = event.process
            {
                // The first operation is called when the clients begin.
                let start = *first_call_at.get_or_insert(at);
                calls.push(PlannedCall {
                    at: at.saturating_sub(start),
                    client: u32::try_from(number % u64::from(plan.clients)).unwrap_or(0),
                    node: event.node.as_deref().unwrap_or("n1").into(),
                    f: event.f.name().to_owned(),
                    key: event.key.as_ref().map(key_name),
                    value: event.value.as_ref().map(ToString::to_string),
                });
            }
        }
        Script {
            probes: false,
            calls,
        }
    }
}

/// When each event happened. The events of one moment are recorded one nanosecond apart; here they
/// are together again, since a call that is due just after the others waits for the next turn.
fn moments(events: &[Event]) -> impl Iterator<Item = Duration> {
    let mut last_time = 0;
    let mut moment = 0;
    events.iter().map(move |event| {
        let time = event.time.unwrap_or(last_time);
        if time != last_time + 1 {
            moment = time;
        }
        last_time = time;
        Duration::from_nanos(moment)
    })
}

fn key_name(key: &Value) -> String {
    match key {
        Value::Str(key) => key.to_string(),
        other => other.to_string(),
    }
}

impl PlannedCall {
    /// The call as a history carries it.
    pub fn call(&self) -> Call {
        let value = self.value.as_ref();
        Call {
            f: Function::from_name(&self.f),
            key: self.key.as_deref().map(Value::str),
            value: value.and_then(|json| Value::parse(json).ok()),
        }
    }
}

impl Plan {
    /// Whether the lab's clients read every key at the end. Listed calls take the place of those
    /// reads, except in a shrunk plan whose promise stays undecided without them.
    pub fn has_final_reads(&self) -> bool {
        let needs_them = |promise: Promise| {
            promise.quiet_time().is_some()
                || promise.is_of_delivery()
                || promise == Promise::SetFull
        };
        if self.script.is_some() {
            self.keys.shrunk && self.weaker_promise().is_some_and(needs_them)
        } else {
            self.workload_program().is_none()
        }
    }
}

impl Plan {
    /// The plan that lists the operations which a run of this plan made. Its clients do not work
    /// before the time of faults, so that all times are counted from one point.
    pub fn scripted(&self, events: &[Event]) -> Plan {
        let mut plan = match self.take_away() {
            Some(_) => self.without_take_away(),
            None => self.clone(),
        };
        plan.script = Some(Script::of_recording(self, events));
        plan.warm_up = Duration::ZERO;
        plan.time += self.warm_up;
        for injection in &mut plan.injections {
            injection.at += self.warm_up;
        }
        plan
    }

    /// Whether the listed operations, if there are any, can be called.
    pub(super) fn check_script(&self) -> Result<(), PlanError> {
        let calls = self.script.iter().flat_map(|script| &script.calls);
        for (call, number) in calls.zip(1..) {
            if let Some(problem) = self.problem_with(call) {
                return Err(PlanError::Call { number, problem });
            }
        }
        Ok(())
    }

    fn problem_with(&self, call: &PlannedCall) -> Option<String> {
        let known = self.workload.name.functions();
        if call.client >= self.clients {
            let clients = self.clients;
            return Some(format!(
                "client {} does not exist; the plan has {clients}",
                call.client
            ));
        }
        if !self.node_names().contains(&call.node) {
            return Some(format!("there is no node {}", call.node));
        }
        // The client program refuses an operation of its own that it does not offer.
        if self.workload.name != WorkloadKind::Own && !known.contains(&Function::from_name(&call.f))
        {
            return Some(format!("the workload has no operation `{}`", call.f));
        }
        if self.workload.name.is_transactional() && steps::of(&call.call()).is_none() {
            let example = r#"[["r","x",null],["append","y",1]]"#;
            return Some(format!("its value is not a transaction, such as {example}"));
        }
        let json = call.value.as_ref()?;
        let problem = |_| format!("its value is not JSON: {json}");
        Value::parse(json).err().map(problem)
    }
}
