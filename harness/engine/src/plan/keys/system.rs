//! The rows of the keys in `[system]`.

use super::row::{KeyRow, keys};

pub(super) const SYSTEM: &[KeyRow] = keys! {
    /// whether nodes must not run as root
    "system.unprivileged" = "true", default "false" {
        ignored_by_lab: |spec, _| {
            !spec.starts_programs() && spec.description().is_some_and(|system| system.unprivileged)
        },
    }
    /// the [damage to data](../test/faults.md#damaged-data) that joins the default faults
    "system.survives" = r#"["delete-data"]"#, default "none" {}
    /// a node's program and arguments
    "system.start.command" = r#"["./server", "{port}"]"#, default "required" {}
    /// its environment variables
    "system.start.env" = r#"{ PORT = "{port}" }"#, default "none" {}
    /// a list of files, each with `path` and `text`
    "system.start.files" = r#"[{ path = "node.conf", text = "port {port}" }]"#, default "none" {}
    /// the format of `{peers}` and `{members}`
    "system.start.peer" = r#"{ each = "{ip}:{port}" }"#, default "`each` is `{node}={ip}:{port}`, `separator` is `,`" {}
    /// the request that shows that a node serves
    "system.ready.path" = r#""/health""#, default "required; 200" {}
    "system.ready.status" = "200" {}
    /// how to [find the leader](../test/http.md#finding-the-leader)
    "system.leader.path" = r#""/status""#, default "required; `term` is optional" {}
    "system.leader.role" = r#""/role""# {}
    "system.leader.leads" = r#""leader""# {}
    "system.leader.term" = r#""/term""# {}
    /// how to [read a node's own replica](../appendix/findings.md#divergence): a table with `path`,
    /// `value` (default: `body`) and optionally `applied`
    "system.replica.digest" = r#"{ path = "/digest" }"#, default "none" {}
    /// instead of `digest`: a request like `http.read` that the node answers alone, or the client
    /// program's `digest`
    "system.replica.read" = r#"{ path = "/local/{key}", value = "body", ok = 200 }"#, default "none; false" {}
    "system.replica.client" = "true" {}
    /// whether every replica catches up without further calls
    "system.replica.converges" = "false", default "true" {}
    /// the [client program](../test/clients.md), and whether its `status` names the leader
    "system.client.command" = r#""python3 client.py""#, default "required; false" {}
    "system.client.leader" = "true" {}
    /// [tokens and HTTPS](../test/http.md#tokens-and-https)
    "system.connection.headers" = r#"{ Authorization = "Bearer ${TOKEN}" }"#, default "none, or false" {}
    "system.connection.https" = "true" {}
    "system.connection.ca" = r#""ca.pem""# {}
    "system.connection.identity" = r#""client.pem""# {}
    "system.connection.insecure" = "true" {}
    /// whether keys and values are [encoded in Base64](../test/http.md#tokens-and-https)
    "system.connection.base64" = "true", default "false" {}
    /// shell commands that run before the clients
    "system.setup.prepare" = r#""./init {data}""#, default "none" {}
    "system.setup.bootstrap" = r#""./admin init {port}""# {}
    "system.setup.join" = r#""./admin join {port}""# {}
    "system.setup.command" = r#""./admin create-table {port}""# {}
    /// the time limit for each of `bootstrap`, `join` and `command`, and for the cluster to become
    /// ready
    "system.setup.timeout" = r#""2m""#, default "2m; 30s for a running cluster to become ready" {}
    /// shell commands that change the members
    "system.members.leave" = r#""./admin remove {node}""#, default "required" {}
    "system.members.join" = r#""./admin add {node}""# {}
    "system.members.verify" = r#""./admin has {node}""# {}
    /// a [service](../appendix/services.md): its program, and shell commands before its
    /// start and until it is ready
    "system.services.command" = r#"["./store", "{port}"]"#, default "`command` is required" {}
    "system.services.env" = r#"{ DIR = "{data}" }"# {}
    "system.services.unprivileged" = "true" {}
    "system.services.prepare" = r#""./store init {data}""# {}
    "system.services.ready" = r#""./store ping {port}""# {}
    /// the steps of [a fault](../test/your-test.md#faults): a command, or a table with `path` and
    /// any of `method` (GET), `body`, `to_leader`, `ok` (a status) and `contains`
    "system.faults.inject" = r#""./admin drain {node}""#, default "`inject` is required" {}
    "system.faults.verify" = r#""./admin is-drained {node}""# {}
    "system.faults.heal" = r#""./admin resume {node}""# {}
    "system.faults.verify_heal" = r#""./admin serves {node}""# {}
    /// the node that it hits, whether that node may exit, what it must have logged then, and the
    /// built-in fault that it supplies
    "system.faults.node" = r#""leader""#, default "`any`; false; none; none" {}
    "system.faults.exits" = "true" {}
    "system.faults.exit_log" = r#""shutting down""# {}
    "system.faults.as" = r#""snapshot-now""# {}
    /// [a program](../test/your-test.md#a-workload-program-and-a-check), the exit codes of a
    /// finding, and its time after the last heal
    "system.workload|check.command" = r#""python3 test.py""#, default "none; `[10]`; 1m" {}
    "system.workload|check.finding_codes" = "[10]" {}
    "system.workload|check.timeout" = r#""1m""# {}
    /// whether it runs again, the lines that count as operations, and the model of its history
    "system.workload.repeat" = "true", default "false; none" {}
    "system.workload.completed" = r#""^done""# {}
    "system.workload.model" = r#""kv""# {}
    "system.workload.model_program" = r#""python3 model.py""# {}
    /// a table for each operation, with `weight` (1), `values` and `read`
    "system.workload.operations" = "{ next = { weight = 1 } }", default "none" {}
    /// [overrides](../test/your-system.md#nodes-that-differ) for the first start of `n1`, for an
    /// upgraded node, and for the nodes of a role
    "system.first|upgrade|roles.command" = r#"["./server", "{port}"]"#, default "as in `start`" {}
    "system.first|upgrade|roles.program" = r#""./server""# {}
    "system.first|upgrade|roles.args" = r#"["--bootstrap"]"# {}
    "system.first|upgrade|roles.env" = r#"{ MODE = "new" }"# {}
    /// in the compose lab: the [image of an upgraded node](../test/compose.md#faults)
    "system.upgrade.image" = r#""store:2""#, default "none" {}
    /// a role's nodes, and whether clients call them
    "system.roles.nodes" = r#"["n1"]"#, default "the remaining nodes; true" {}
    "system.roles.clients" = "false" {}
};

/// The keys of each request in `[system.http]`.
pub(super) const HTTP: &[KeyRow] = keys! {
    /// the request
    "system.http.method" = r#""PUT""#, default "GET; required; none; none" {}
    "system.http.path" = r#""/kv/{key}""# {}
    "system.http.body" = r#""{value}""# {}
    "system.http.headers" = r#"{ Accept = "text/plain" }"# {}
    /// where the answer holds the value, and what a failed comparison found
    "system.http.value" = r#""body""#, default "none" {}
    "system.http.actual" = r#""/actual""# {}
    /// the answers that mean success
    "system.http.ok" = "200", default "required" {}
    /// the other answers; one that is not listed is unknown
    "system.http.no_match" = "409", default "none" {}
    "system.http.absent" = "404" {}
    "system.http.failed" = "503" {}
    "system.http.elsewhere" = "421" {}
    "system.http.redirect" = "307" {}
    "system.http.unknown" = "504" {}
};
