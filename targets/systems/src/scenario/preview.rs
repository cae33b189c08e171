//! Lists the commands and requests of a run, for `run --dry-run`. Pure.

use std::collections::BTreeMap;

use testimony_core::{Answer, Call, Ending};
use testimony_engine::{Cluster, ClusterNode, Nanos, ProcessId, RunSpec};

use super::address::Address;
use super::http::request::request;
use super::layout::{ExtraPorts, Layout};
use super::operator::Membership;
use super::program::protocol;
use super::question::Question;

/// How many calls are generated to find a sample of each operation, even the rarest of a usual mix.
const CALLS: usize = 2_000;
const PROCESS: ProcessId = ProcessId(0);

/// Sample extra ports for a preview. Only nodes on loopback need different ones.
pub(crate) fn ports(cluster: &Cluster) -> ExtraPorts {
    let ports = |(node, port): (&ClusterNode, u16)| {
        if node.ip.is_loopback() {
            (node.name.clone(), [port, port + 100, port + 200])
        } else {
            (node.name.clone(), [9_000, 9_001, 9_002])
        }
    };
    cluster.nodes.iter().zip(9_001..).map(ports).collect()
}

/// Previews a run without starting it: returns a label and a text for each command and each kind of
/// request that the run would send. Every key gets the `prefix`.
pub(crate) fn describe(layout: &Layout<'_>, plan: &RunSpec, prefix: &str) -> Vec<(String, String)> {
    let system = layout.system;
    let (Some(first), Some(last)) = (layout.serving().next(), layout.cluster.nodes.last()) else {
        return Vec::new();
    };
    let address = layout.address(first);

    // The operator's commands. The last node serves as the sample of one that leaves.
    let mut lines = Vec::new();
    if let Some(setup) = &system.setup {
        lines.extend(layout.bootstrap_and_join_steps(setup));
        lines.extend(layout.final_setup_steps(setup, first));
    }
    if let Some(members) = &system.members {
        let Membership {
            leave,
            join,
            verify,
        } = Membership::of(layout, members, last, first);
        lines.extend([("leave", leave), ("rejoin", join), ("verify", verify)]);
    }

    // The requests for a node's status, and the connection's headers.
    if let Some(ready) = &system.ready {
        lines.push(("ready", format!("GET {}{}", address.url, ready.path)));
    }
    if let Some(lookup) = &system.leader {
        lines.push(("leader", format!("GET {}{}", address.url, lookup.path)));
    }
    if let Some(connection) = &system.connection {
        for (name, value) in &connection.headers {
            lines.push(("header", format!("{name}: {value}")));
        }
    }

    // One call of each operation. The id 0 belongs to a client program's `init`.
    if system.client.is_some() {
        lines.push(("init", protocol::numbered(protocol::init(plan), 0)));
    }
    let samples = sample_calls(plan);
    for (call, id) in samples.values().zip(1..) {
        let question = Question::in_workload(plan.workload.name, call, PROCESS, prefix);
        lines.push((
            question.name,
            describe_request(layout, &question, &address, id),
        ));
    }

    lines
        .into_iter()
        .map(|(label, text)| (label.to_owned(), text))
        .collect()
}

fn describe_request(layout: &Layout<'_>, question: &Question<'_>, to: &Address, id: u64) -> String {
    let system = layout.system;
    if system.client.is_some() {
        return protocol::numbered(protocol::call(question, PROCESS, to), id);
    }
    let question = super::http::encoding::encode_arguments(question.clone(), system);
    match request(&system.http, &question, &layout.variables.all) {
        Ok(request) => {
            let method = request.operation.method;
            let body = request.body.unwrap_or_default();
            format!("{method} {}{} {body}", to.url, request.path)
        }
        Err(why) => format!("not sent: {why}"),
    }
}

/// The workload's first call of each operation.
fn sample_calls(plan: &RunSpec) -> BTreeMap<String, Call> {
    let mut workload = plan.generator();
    let mut samples = BTreeMap::new();
    if plan.workload_program().is_some() {
        return samples;
    }
    for _ in 0..CALLS {
        let call = workload.next(PROCESS, Nanos::ZERO);
        workload.observe(PROCESS, &call, &Ending::Ok(Answer::default()));
        let name = Question::from_call(&call, PROCESS, "").name.to_owned();
        samples.entry(name).or_insert(call);
    }
    samples
}
