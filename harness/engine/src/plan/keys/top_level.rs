//! The rows of the keys at the top of a scenario.

use super::drawn::{self, VALUE_SIZE_MAX};
use super::limits::{self, CLIENTS_MAX, Limit};
use super::row::{BY_ITS_KEYS, KeyRow, extend, keys, replace};
use super::unused;
use crate::plan::NODES_MAX;
use crate::plan::spec::hunt_keys::SimKeys;

#[expect(
    clippy::needless_update,
    reason = "the row of `value_size` states every field"
)]
pub(super) const TOP_LEVEL: &[KeyRow] = keys! {
    /// what reports call the system; one line of up to 80 characters
    "name" = r#""my store""#, default "the target" {
        overlay: replace!(name),
    }
    /// the system under test, as `NAME` or `NAME:MODE`
    "target" = r#""raft""#, default "`own` with `[system]`, else `raft`" {}
    /// the target's mode
    "mode" = r#""volatile""#, default "none" {}
    /// a [planted bug](../../targets/consensus/docs/bugs.md)
    "bug" = r#""local-reads""#, default "none" {}
    /// the [lab](../test/labs.md): `process`, `virtual`, `netns`, `compose`, `sim`, `external` or
    /// `maelstrom`
    "lab" = r#""process""#, default "the first that `testimony targets` lists for the target; `netns` for power losses" {}
    /// fixes the schedule and the workload
    "seed" = "42", default "random, and printed" {}
    /// how many nodes
    "nodes" = "3", default "5" {
        limit: Limit::Count {
            value: |spec| Some(spec.nodes),
            range: 1..=NODES_MAX,
            advice: "a cluster has 1 to 99 nodes",
        },
    }
    /// client processes at a time
    "clients" = "10", default "10" {
        limit: Limit::Count {
            value: |spec| Some(spec.clients),
            range: 1..=CLIENTS_MAX,
            advice: "a run has 1 to 1000 clients",
        },
    }
    /// in the [netns lab](../appendix/netns.md): `beside` puts each client next to a node. In the
    /// virtual lab, either value also gives your nodes
    /// [addresses](../appendix/virtual-rules.md#the-network)
    "clients_at" = r#""beside""#, default "`outside`" {}
    /// operations a second, over all clients
    "rate" = "200", default "200" {
        limit: Limit::Count {
            value: |spec| Some(spec.rate),
            range: 1..=1_000_000,
            advice: "a run makes 1 to 1000000 operations a second",
        },
    }
    /// a weaker [promise](../appendix/promises.md#promises)
    "promise" = r#""sequential""#, default "linearizable" {
        limit: Limit::Span(|spec| spec.quiet_time()),
    }
    /// how long clients work before the first fault
    "warm_up" = r#""2s""#, default "2s" {
        limit: Limit::Span(|spec| Some(spec.warm_up)),
    }
    /// the time under faults
    "time" = r#""30s""#, default "30s" {
        limit: Limit::PositiveSpan(|spec| Some(spec.time)),
    }
    /// the time under faults after which the clients [only
    /// read](../appendix/timing.md#the-end-of-a-run); the workload must have the operation `read`
    "updates_until" = r#""20s""#, default "none" {
        overlay: replace!(updates_until),
    }
    /// after this, the outcome of a call is unknown
    "call_timeout" = r#""1s""#, default "1s" {
        limit: Limit::PositiveSpan(|spec| Some(spec.call_timeout)),
    }
    /// how long it may take to verify a fault or its heal, including a restart
    "verify_timeout" = r#""5s""#, default "5s" {
        limit: Limit::PositiveSpan(|spec| Some(spec.verify_timeout)),
    }
    /// how long a fault waits for a leader or for another fault's heal
    "start_wait" = r#""1s""#, default "1s" {
        limit: Limit::Span(|spec| Some(spec.start_wait)),
    }
    /// how long the last heals may take, and how long it may then take until every node serves
    "recovery" = r#""15s""#, default "15s" {
        limit: Limit::PositiveSpan(|spec| Some(spec.recovery)),
    }
    /// the time after the last heal within which every node has to serve, or the run has a
    /// [stall](../appendix/findings.md#stall); `--require-recovery` sets it
    "require_recovery" = r#""10s""#, default "none" {
        overlay: replace!(require_recovery),
    }
    /// the longest time for which a connected majority may complete no update, even during a fault
    "require_progress" = r#""5s""#, default "none" {
        limit: Limit::PositiveSpan(|spec| spec.keys.require_progress),
        overlay: replace!(require_progress),
    }
    /// the share of all calls that has to complete, from 0 to 1
    "require_availability" = "0.9", default "none" {
        limit: Limit::Share(|spec| spec.keys.require_availability),
        overlay: replace!(require_availability),
    }
    /// the most accesses to keys in any transaction of `txn` or `rw-register`. Without it, drawn
    /// transactions have up to 4, and those that read keys back up to 8
    "max_txn_length" = "4", default "none" {
        limit: Limit::Count {
            value: |spec| spec.keys.max_txn_length,
            range: 1..=1_000,
            advice: "a transaction has 1 to 1000 steps",
        },
        overlay: replace!(max_txn_length),
        ignored_by_workload: |spec| {
            let is_set = spec.keys.max_txn_length.is_some();
            (is_set && !spec.workload.name.is_transactional()).then(|| unused::workload(spec))
        },
    }
    /// written by `shrink`: the run [needs its faults, but only one completed
    /// call](../appendix/fixing-rules.md#a-shrunk-plan-passes-once-the-bug-is-fixed)
    "shrunk" = "true", default "false" {
        overlay: replace!(shrunk),
    }
    /// written by `run` and `hunt`: the faults that the machine could not inject
    "left_out" = r#"["clock-skew"]"#, default "none" {
        overlay: replace!(left_out),
    }
    /// the bytes, 32 to 60000, to which `write` and `cas` pad a value of a map or register on real
    /// servers. The history keeps the number. A run is broken if your server does not store such a
    /// text. With 0, a hunt pads no value either
    "value_size" = "1000", default "none" {
        limit: Limit::Count {
            value: |spec| spec.keys.value_size.filter(|bytes| *bytes > 0),
            range: 32..=VALUE_SIZE_MAX,
            advice: "a padded value has 32 to 60000 bytes",
        },
        overlay: replace!(value_size),
        ignored_by_lab: |spec, _| spec.keys.value_size > Some(0) && !spec.calls_servers(),
        ignored_by_workload: unused::value_size,
        drawn: Some(drawn::VALUE_SIZE),
    }
    /// if false, a kill in the process, netns or virtual lab hits only the server's main process
    /// and wrappers such as `sh`. Child processes survive, unless they serve clients. The restart
    /// waits 1s for them, and then kills them
    "kill_children" = "false", default "true; a hunt may draw it" {
        overlay: replace!(kill_children),
        ignored_by_lab: |spec, _| {
            spec.keys.kill_children == Some(false) && !spec.can_spare_children()
        },
        drawn: Some(drawn::KILL_CHILDREN),
    }
    /// `posix`, or some of its rules, for a [stricter
    /// disk](../appendix/power-loss.md#a-stricter-disk) in the netns and the virtual lab
    "disk" = r#""posix""#, default "`ext4`" {
        limit: Limit::Other(limits::disk),
        overlay: replace!(disk),
        drawn: Some(drawn::DISK),
    }
    /// a table of [what counts as a finding](#findings)
    "findings" = r#"{ panic = "finding" }"#, default "every kind counts" {
        overlay: BY_ITS_KEYS,
    }
    /// how long the final reads may take
    "final_reads" = r#""10s""#, default "10s" {
        limit: Limit::PositiveSpan(|spec| Some(spec.final_reads)),
    }
    /// a table of [variables](../test/your-system.md#variables) and their defaults
    "variables" = r#"{ ENGINE = "btree" }"#, default "none" {
        overlay: extend!(variables),
    }
    /// a list of variables that are [never written to a file](../test/your-system.md#secrets)
    "secrets" = r#"["TOKEN"]"#, default "none" {
        overlay: extend!(secrets),
    }
    /// a table of the settings that `testimony targets` lists, and of `isolation` and `level` for
    /// [transactions](../appendix/transactions.md). `"option.NAME"`, in quotes, sets [any
    /// option](../appendix/systems.md#choosing-the-program) of a third-party server
    "settings" = "{ snapshot-every = 100 }", default "the target's" {}
    /// a table whose `program` is a third-party target's
    /// [server](../appendix/systems.md#choosing-the-program). A run adds `ran`, with the path and
    /// version that it used
    "server" = r#"{ program = "./etcd" }"#, default "from `PATH`, else the distribution's" {
        overlay: replace!(server),
    }
    /// the command of every node in the [Maelstrom lab](../test/maelstrom.md)
    "program" = r#"["./node.py"]"#, default "none" {}
    /// in [simulation](../appendix/simulation.md): a table with the one-way delays `a-b`, `a-c` and
    /// `b-c`
    "site_delays" = r#"{ a-b = "10ms", a-c = "40ms", b-c = "30ms" }"#, default "none" {
        limit: Limit::Span(|spec| spec.site_delays.map(|delays| delays.max())),
    }
    /// a fixed list of faults in place of `nemesis`, each with `at`, `kind`, `fault`, and
    /// optionally `duration` and `id`
    "injections" = r#"[{ at = "1s", duration = "2s", kind = "kill-one", fault = { do = "kill", nodes = ["n1"] } }]"#, default "drawn from the seed" {}
    /// a table whose list `calls` replaces the workload. If `probes` is true (default: false), the
    /// run also checks that the cluster recovers
    "script" = r#"{ calls = [{ at = "1s", client = 0, node = "n1", f = "read", key = "1" }] }"#, default "none" {}
    /// written by a run: the path of its `scenario` and `hashes` of that file's values, by which [a
    /// fix in the scenario](../appendix/fixing-rules.md#todays-scenario) is noticed
    "origin" = r#"{ scenario = "scenario.toml" }"#, default "none" {
        overlay: replace!(origin),
    }
    /// the version of the file's format
    "version" = "1", default "1" {}
};

/// The tables for which the manual has no line, because it lists their keys.
pub(super) const TABLES: &[KeyRow] = keys! {
    "nemesis" = r#""kill-leader,halves""# {}
    "tempo" = "{ measured = true }" {
        overlay: replace!(tempo),
    }
    "triggers" = r#"[{ on = "send", strike = "kill" }]"# {
        overlay: replace!(triggers),
    }
    "hunt" = r#"{ failover = "1s" }"# {
        overlay: BY_ITS_KEYS,
    }
    "sim" = "{ audit = false }" {
        overlay: BY_ITS_KEYS,
        ignored_by_lab: |spec, _| {
            !spec.lab_kind().is_simulated() && spec.keys.sim != SimKeys::default()
        },
    }
    "workload" = r#"{ name = "kv" }"# {}
    "system" = r#"{ start = { command = ["./server", "{port}"] } }"# {}
    "system.faults" = r#"{ flush = { inject = "./admin flush {node}" } }"# {
        overlay: extend!(own_test.faults),
        ignored_by_lab: |spec, _| {
            spec.lab_kind().is_simulated() && !spec.keys.own_test.faults.is_empty()
        },
    }
    "system.workload" = r#"{ command = "python3 load.py" }"# {
        overlay: replace!(own_test.workload),
    }
    "system.check" = r#"{ command = "python3 check.py" }"# {
        overlay: replace!(own_test.check),
    }
    "compose" = r#"{ file = "compose.yaml", nodes = ["db1"], port = 8080 }"# {
        overlay: replace!(compose),
    }
    "external" = r#"{ nodes = { n1 = "http://10.0.0.1:8080" } }"# {}
    "virtual" = "{ interleaving = 1 }" {
        ignored_by_lab: |spec, written| {
            !spec.lab_kind().row().has_interleavings && *written != spec.virtual_lab
        },
    }
};
