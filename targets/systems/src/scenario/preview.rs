//! Lists the commands and requests of a run, for `run --dry-run`. Pure.

use std::collections::BTreeMap;

use testimony_core::{Answer, Call, Ending};
use testimony_engine::{Cluster, ClusterNode, Nanos, Plan, ProcessId};

use super::address::Address;
use super::http::request::request;
use super::layout::{ExtraPorts, Layout};
use super::operator::{Membership, Step};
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
pub(crate) fn describe(layout: &Layout<'_>, plan: &Plan, prefix: &str) -> Vec<(String, String)> {
    let Some(sample_node) = layout.serving().next() else {
        return Vec::new();
    };
    let address = layout.address(sample_node);

    let mut lines = Vec::new();
    for (label, command) in admin_commands(layout, sample_node) {
        lines.push((label.to_owned(), command));
    }
    lines.extend(status_requests_and_headers(layout, &address.url));
    lines.extend(workload_requests(layout, plan, prefix, &address));
    lines
}

/// The labelled commands that set the cluster up and change its members through the node `via`.
fn admin_commands(layout: &Layout<'_>, via: &ClusterNode) -> Vec<Step> {
    let mut commands = Vec::new();
    if let Some(setup) = &layout.system.setup {
        commands.extend(layout.bootstrap_and_join_steps(setup));
        commands.extend(layout.final_setup_steps(setup, via));
    }

    // The last node serves as the sample of one that leaves.
    if let Some(members) = &layout.system.members
        && let Some(leaving_node) = layout.cluster.nodes.last()
    {
        let membership = Membership::of(layout, members, leaving_node, via);
        commands.push(("leave", membership.leave));
        commands.push(("rejoin", membership.join));
        commands.push(("verify", membership.verify));
    }
    commands
}

/// The labelled requests for the status of the node at `url`, and the connection's headers.
fn status_requests_and_headers(layout: &Layout<'_>, url: &str) -> Vec<(String, String)> {
    let mut lines = Vec::new();
    if let Some(ready) = &layout.system.ready {
        lines.push(("ready".to_owned(), format!("GET {url}{}", ready.path)));
    }
    if let Some(lookup) = &layout.system.leader {
        lines.push(("leader".to_owned(), format!("GET {url}{}", lookup.path)));
    }
    if let Some(connection) = &layout.system.connection {
        for (name, value) in &connection.headers {
            lines.push(("header".to_owned(), format!("{name}: {value}")));
        }
    }
    lines
}

/// One labelled sample request for each operation of the workload.
fn workload_requests(
    layout: &Layout<'_>,
    plan: &Plan,
    prefix: &str,
    address: &Address,
) -> Vec<(String, String)> {
    const INIT_ID: u64 = 0;

    let mut lines = Vec::new();
    if layout.system.client.is_some() {
        let init = protocol::numbered(protocol::init(plan), INIT_ID);
        lines.push(("init".to_owned(), init));
    }
    for (call, id) in sample_calls(plan).values().zip(INIT_ID + 1..) {
        let question = Question::in_workload(plan.workload.name, call, PROCESS, prefix);
        let text = describe_request(layout, &question, address, id);
        lines.push((question.name.to_owned(), text));
    }
    lines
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
fn sample_calls(plan: &Plan) -> BTreeMap<String, Call> {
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
