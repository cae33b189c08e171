//! The rows of the keys in the tables that shape a run: its findings, faults, load and lab.

use super::drawn;
use super::limits::{CLIENTS_MAX, Limit};
use super::row::{KeyRow, extend, keys, replace};
use super::unused;
use crate::finding::FindingRules;
use crate::plan::NODES_MAX;
use crate::workload::WorkloadKind;

pub(super) const FINDINGS: &[KeyRow] = keys! {
    /// if false, such a [finding](../appendix/findings.md) makes the run broken instead of a
    /// violation
    "findings.crash" = "false", default "true" {
        overlay: replace!(findings.crash),
    }
    "findings.stall" = "false" {
        overlay: replace!(findings.stall),
    }
    /// if false, the run does not look for it
    "findings.divergence" = "false", default "true" {
        overlay: replace!(findings.divergence),
    }
    "findings.two_leaders" = "false" {
        overlay: replace!(findings.two_leaders),
    }
    /// how to treat a panic in the log of a node that keeps running: `finding`, `warning` or
    /// `ignore`
    "findings.panic" = r#""finding""#, default "`warning`" {
        overlay: replace!(findings.panic),
        ignored_by_lab: |spec, _| {
            !spec.starts_programs() && spec.keys.findings.panic != FindingRules::default().panic
        },
    }
    /// the least time that a real cluster gets to recover and to converge
    "findings.patience" = r#""2m""#, default "1m" {
        limit: Limit::Span(|spec| spec.keys.findings.patience),
        overlay: replace!(findings.patience),
        ignored_by_lab: |spec, _| {
            spec.lab_kind().is_simulated() && spec.keys.findings.patience.is_some()
        },
    }
    /// a list of exits that do not count as a crash, each with any of `code`, `signal` and `log`
    "findings.expected_exits" = "[{ code = 3 }]", default "none" {
        overlay: replace!(findings.expected_exits),
        ignored_by_lab: |spec, _| {
            !spec.starts_programs() && !spec.keys.findings.expected_exits.is_empty()
        },
    }
    /// a list of [findings that faults excuse](../appendix/findings.md#what-a-fault-excuses),
    /// each with `faults`, `findings` and `for`
    "findings.excuses" = r#"[{ faults = ["kill-all"], findings = ["crash"], for = "1s" }]"#,
        default "none" {
        overlay: replace!(findings.excuses),
    }
    /// the kinds of faults whose heal [restarts the nodes](../appendix/findings.md#stall) that they
    /// hit
    "findings.needs_restart" = r#"["disk-failure"]"#, default "none" {
        overlay: replace!(findings.needs_restart),
        ignored_by_lab: |spec, _| {
            !spec.starts_programs() && !spec.keys.findings.needs_restart.is_empty()
        },
    }
    /// whether a fault with an excuse is left out if it would come too soon after another
    "findings.spaced" = "true", default "false; true in a hunt" {
        overlay: replace!(findings.spaced),
    }
    /// whether programs get a file for [their assertions](../test/your-test.md). The compose lab
    /// mounts it, which needs an engine on this machine
    "findings.assertions" = "false", default "true" {
        overlay: replace!(findings.assertions),
    }
    /// whether a hunt has to meet every assertion
    "findings.require_assertions" = "true", default "false" {
        overlay: replace!(findings.require_assertions),
    }
    /// patterns for forbidden log lines, and the status fields on which nodes must agree
    "findings.log" = r#"["corrupt"]"#, default "none" {
        overlay: replace!(findings.log),
        ignored_by_lab: |spec, _| !spec.starts_programs() && !spec.keys.findings.log.is_empty(),
    }
    "findings.agree" = r#"["/members"]"# {
        overlay: replace!(findings.agree),
    }
    /// written by a hunt into the plan of a [repeat](../reproduce/hunt.md#when-a-hunt-passes): the
    /// proofs that the earlier run did not see. Missing one again is a finding
    "findings.recurred" = r#"["keys"]"#, default "none" {
        overlay: replace!(findings.recurred),
    }
};

pub(super) const NEMESIS: &[KeyRow] = keys! {
    /// the kinds of [faults](../test/faults.md). That page says which kinds `all` leaves out
    "nemesis.kinds" = r#"["kill-leader", "halves"]"#, default "`all`" {}
    /// a table of how often each kind is drawn
    "nemesis.weights" = "{ kill-one = 3 }", default "each kind's own" {}
    /// how long a fault lasts. If you set it, faults no longer [follow the
    /// failover](../appendix/timing.md#faults-follow-the-failover) by default
    "nemesis.duration" = r#""1s..3s""#, default "500ms..3s" {}
    /// a table of durations for single kinds
    "nemesis.durations" = r#"{ pause-one = "100ms..300ms" }"#, default "none" {}
    /// the pause between two faults
    "nemesis.gap" = r#""1s..2s""#, default "300ms..1.2s" {}
    /// the percentage of faults that begin while another is in effect
    "nemesis.overlap" = "30", default "30" {}
    /// whether each seed uses only a random subset of the kinds
    "nemesis.swarm" = "false", default "true unless `kinds` or `weights` is given" {}
};

pub(super) const TEMPO: &[KeyRow] = keys! {
    /// whether cuts, kills and pauses are made long enough for the system's failover
    "tempo.measured" = "true", default "false" {}
    /// a table of what the faults of a kind wait for: `new-leader`, `node-back` or `progress`
    "tempo.until" = r#"{ halves = "new-leader" }"#, default "none" {}
};

pub(super) const TRIGGERS: &[KeyRow] = keys! {
    /// the events that the trigger waits for
    "triggers.on" = r#""send""#, default "required" {}
    /// [a fault](../appendix/hunting.md#what-a-trigger-can-inject), or several with commas between
    /// them
    "triggers.strike" = r#""kill,pause""#, default "required" {}
    /// the declared faults that `command` draws from
    "triggers.faults" = r#"["flush"]"#, default "all" {}
    /// the percentage of matching events that trigger the fault. `rare` and `calm` weigh it by the
    /// event
    "triggers.percent" = "50", default "100" {}
    /// how long after its event a fault begins
    "triggers.after" = r#""0s..10ms""#, default "0s" {}
    /// how long a fault lasts
    "triggers.duration" = r#""200ms..1s""#, default "500ms..3s" {}
    /// the most faults in a run. If the plan has a trigger on `calm` with the same `chain`, each
    /// fault of that trigger restarts the count, and draws a new limit between 1 and this number
    "triggers.times" = "5", default "no limit" {}
    /// for a trigger on `calm`: for how long after its fault the other triggers may fire
    "triggers.episode" = r#""4s""#, default "no limit" {}
    /// for a trigger on `calm`: it also waits for an `update` to complete, or with `catch-up` until
    /// every node that reports its position has applied that update
    "triggers.awaits" = r#""update""#, default "nothing" {}
    /// `{ updates = N, rate = R }` ends a fault after so many updates, or at its `duration`.
    /// Meanwhile clients call another node at that optional rate, no trigger fires, and `time`
    /// stands still. It needs `times`, and hits another node in place of the leader
    "triggers.until" = "{ updates = 6000 }", default "none" {}
    /// the trigger ignores all events for this long after a triggered fault is healed
    "triggers.gap" = r#""1s""#, default "none" {}
    /// the largest percentage of triggered faults that may begin during another one. If `gap` or
    /// `overlap` holds a trigger back, that is not counted as a skipped fault
    "triggers.overlap" = "0", default "no limit" {}
    /// set by a hunt on the triggers that it adds to yours. `times`, `episode` and `moves` act only
    /// among triggers with the same value
    "triggers.chain" = "true", default "false" {}
    /// the percentage of kills, pauses and cuts of a node that also hit the receivers of its latest
    /// message
    "triggers.group" = "30", default "0" {}
    /// for a trigger on `send`: the percentage of faults that hit the receiver instead of the
    /// sender
    "triggers.peer" = "50", default "0" {}
    /// the percentage of faults that wait for one of the next events of the node or the receiver
    "triggers.defer" = "30", default "0" {}
    /// the percentage of faults that end the earlier faults, except kills and power losses
    "triggers.moves" = "100", default "0" {}
    /// the percentage of cuts that also reset the connections of their node, as `drop-connections`
    /// does. What was under way is then lost; TCP would otherwise deliver it after the heal
    "triggers.resets" = "50", default "0" {}
    /// a fault is skipped if more nodes than this would be dead or paused
    "triggers.max_down" = "1", default "no limit" {}
    /// a removal is skipped if more nodes than this would be outside the members
    "triggers.max_removed" = "2", default "1" {}
    /// in the simulator: the percentage of cuts, kills and pauses at whose end all of them stay,
    /// until a connected majority has served and caught up. It needs `sim.patience`
    "triggers.holds" = "30", default "0" {}
};

pub(super) const HUNT: &[KeyRow] = keys! {
    /// the time that the cluster takes to replace its leader
    "hunt.failover" = r#""1s""#, default "measured" {
        overlay: replace!(hunt.failover),
    }
    /// a list of the sizes of cluster to draw from, unless `nodes` fixes the size
    "hunt.nodes" = "[3, 5]", default "3 and the usual number" {
        overlay: replace!(hunt.nodes),
    }
    /// the updates that a node [misses](../appendix/hunting.md#backlogs) in some runs
    "hunt.backlog" = "6000", default "6000; 0 if `rate` or `time` is set" {
        overlay: replace!(hunt.backlog),
    }
    /// the findings to [look past](../reproduce/hunt.md#looking-past-a-known-bug)
    "hunt.known" = r#"["^crash"]"#, default "none" {
        overlay: replace!(hunt.known),
    }
    /// tables with the list of values that a [hunt](../appendix/hunting.md#what-a-seed-draws) may
    /// give to each
    "hunt.settings" = r#"{ snapshot-every = ["5..1000"] }"#, default "none; targets declare their own" {
        overlay: extend!(hunt.settings),
    }
    "hunt.variables" = r#"{ ENGINE = ["btree", "lsm"] }"# {
        overlay: extend!(hunt.variables),
    }
};

pub(super) const SIM: &[KeyRow] = keys! {
    /// whether the simulator checks invariants inside the nodes
    "sim.audit" = "false", default "true" {
        overlay: replace!(sim.audit),
    }
    /// whether a node that resumes gets one tick, and then reads its connections in a random order
    "sim.shuffle_after_pause" = "true", default "false; a hunt draws it" {
        overlay: replace!(sim.shuffle_after_pause),
        drawn: Some(drawn::SHUFFLE_AFTER_PAUSE),
    }
    /// after this many events a run is ended. Its history is judged, and without a finding it is
    /// broken. A hunt reports a loop of messages if a repeat reaches four times the limit, and a
    /// run without faults does not reach it
    "sim.events" = "1000000", default "none; a hunt sets it" {
        overlay: replace!(sim.events),
    }
    /// with `ordered`, no message between nodes is doubled or overtaken, and a node [is
    /// told](../test/your-protocol.md#what-your-node-has-to-do) of each loss
    "sim.links" = r#""ordered""#, default "`unordered`" {
        overlay: replace!(sim.links),
    }
    /// whether a late fault [postpones the later
    /// ones](../appendix/timing.md#slow-steps-delay-the-schedule), so that their gaps stay as
    /// planned
    "sim.stretch" = "true", default "false; a hunt may set it" {
        overlay: replace!(sim.stretch),
    }
    /// how long a connected majority may [fail to serve or to catch
    /// up](../appendix/simulation.md#progress-under-a-lasting-fault)
    "sim.patience" = r#""20s""#, default "not demanded; in a hunt 50 failovers, or `recovery`" {
        limit: Limit::PositiveSpan(|spec| spec.keys().sim.patience),
        overlay: replace!(sim.patience),
    }
    /// the longest time for which an idle node lets its inputs wait, so that it gets several at
    /// once
    "sim.busy" = r#""2ms""#, default "0s; a hunt draws it" {
        limit: Limit::Span(|spec| spec.keys().sim.busy),
        overlay: replace!(sim.busy),
        drawn: Some(drawn::BUSY),
    }
    /// whether each start of a node has another seed
    "sim.fresh_seeds" = "true", default "false; a Rust test sets it" {
        overlay: replace!(sim.fresh_seeds),
    }
};

pub(super) const WORKLOAD: &[KeyRow] = keys! {
    /// the workload
    "workload.name" = r#""kv""#, default "`kv`, or what the system offers" {}
    /// keys in use at a time
    "workload.keys" = "5", default "5" {
        limit: Limit::Count {
            value: |spec| Some(spec.workload.keys),
            range: 1..=10_000,
            advice: "there must be 1 to 10000 keys",
        },
    }
    /// after about this many operations, a fresh key takes a key's place
    "workload.operations_per_key" = "300", default "300" {
        limit: Limit::Count {
            value: |spec| Some(spec.workload.operations_per_key),
            range: 1..=u32::MAX,
            advice: "a key must live for at least one operation",
        },
    }
    /// a key is also replaced after this many updates with unknown outcome. Long faults thus use up
    /// many keys, so raise it if new keys are costly
    "workload.unknowns_per_key" = "12", default "12" {
        limit: Limit::Count {
            value: |spec| Some(spec.workload.unknowns_per_key),
            range: 1..=u32::MAX,
            advice: "a key must live for at least one operation",
        },
    }
    /// the percentage of calls to another node than the client's own
    "workload.roam" = "25", default "25" {
        limit: Limit::percent(|spec| Some(spec.workload.roam)),
    }
    /// the percentage of calls to the key of the previous call
    "workload.contention" = "10", default "10" {
        limit: Limit::percent(|spec| Some(spec.workload.contention)),
    }
    /// the most calls that start at one moment
    "workload.burst" = "4", default "4" {
        limit: Limit::Count {
            value: |spec| Some(spec.workload.burst),
            range: 1..=CLIENTS_MAX,
            advice: "a burst has 1 to 1000 operations",
        },
    }
    /// reads of each recently updated key after a fault or a new leader
    "workload.read_back" = "2", default "2" {
        limit: Limit::Count {
            value: |spec| Some(spec.workload.read_back),
            range: 0..=100,
            advice: "a key can be read back at most 100 times",
        },
    }
    /// from how many nodes each key is read at the end
    "workload.final_reads" = "3", default "3" {
        limit: Limit::Count {
            value: |spec| Some(spec.workload.final_reads),
            range: 1..=NODES_MAX,
            advice: "each key must be read from 1 to 99 nodes",
        },
    }
    /// the percentage of reads of a log that ask for one offset
    "workload.offsets" = "10", default "0" {
        limit: Limit::percent(|spec| Some(spec.workload.offsets)),
        ignored_by_workload: |spec| {
            let is_set = spec.workload.offsets > 0;
            (is_set && spec.workload.name != WorkloadKind::Log).then(|| unused::workload(spec))
        },
    }
    /// a table of weights for the [workload's](../test/workloads.md) operations: `read`, `write`,
    /// `cas`, `contains`, `remove`, `append`, `add`, `enqueue`, `dequeue`, `acquire`, `release`,
    /// `renew`, `generate`, `echo`, `send`, `poll`, `commit-offset`, `committed-offset`, `watch`
    /// and `batch`. [Transactions](../test/workloads.md#transactions) have names of their own
    "workload.mix" = "{ read = 2, write = 1 }", default "the workload's" {}
};

pub(super) const COMPOSE: &[KeyRow] = keys! {
    /// the [compose file](../test/compose.md), relative to the current folder, or a list of files
    /// that Compose merges
    "compose.file" = r#""compose.yaml""#, default "required" {}
    /// the services that are `n1`, `n2` and so on
    "compose.nodes" = r#"["db1", "db2", "db3"]"#, default "required" {}
    /// the port that clients call inside the containers, or a list with one for each node
    "compose.port" = "8080", default "required" {}
    /// the [services](../appendix/services.md) that faults may cut off, slow or pause
    "compose.services" = r#"["store"]"#, default "none" {}
};

pub(super) const EXTERNAL: &[KeyRow] = keys! {
    /// a table with the address of each node of a [running
    /// cluster](../test/labs.md#testing-a-running-cluster)
    "external.nodes" = r#"{ n1 = "http://10.0.0.1:8080" }"#, default "required" {}
    /// like `[system.faults]`, with the commands `inject`, `verify` and `heal`, and optionally
    /// `verify_heal` and `node`
    "external.faults" = r#"{ stop = { inject = "./stop {node}", verify = "./is-down {node}", heal = "./start {node}" } }"#, default "none" {}
};

pub(super) const VIRTUAL: &[KeyRow] = keys! {
    /// decides the order of threads in the [virtual lab](../reproduce/virtual.md)
    "virtual.interleaving" = "1", default "0" {}
    /// a list of environment variables that the first run copies from your shell
    "virtual.inherit" = r#"["JAVA_HOME"]"#, default "none" {}
    /// the programs' environment
    "virtual.environment" = r#"{ TZ = "UTC" }"#, default "the search paths" {}
    /// the working directory of commands, relative to the top of the project
    "virtual.folder" = r#""server""#, default "set by the first run" {}
    /// whether assertions are read; a stored plan without it replays unchanged
    "virtual.assertions" = "true", default "set by the first run" {}
    /// whether those exits are recorded; a stored plan without it replays unchanged
    "virtual.exits" = "true", default "true if a fault has `exits`, unless the file has a `version`" {}
    /// whether [searched output](../appendix/limits.md#buffered-output) is written line by line;
    /// likewise
    "virtual.unbuffered" = "true", default "set by the first run" {}
    /// whether `ending.json` is written, and a node whose final read fails is asked again; likewise
    "virtual.ending" = "true", default "set by the first run" {}
    /// whether the lab saves time: `fallocate` leaves holes unless a disk can fill, and Go's
    /// runtime is stopped and woken less often
    "virtual.lean" = "false", default "true, unless the file has a `version`" {}
    /// which [answers](../appendix/virtual-rules.md#differences-from-linux) system calls get
    "virtual.revision" = "3", default "3, or 1 if the file has a `version`" {}
    /// the instructions at which [threads are held](../appendix/virtual-rules.md#breakpoints);
    /// `[]` keeps a hunt from drawing any
    "virtual.breakpoints" = r#"["/box/work/server+0x1a2b"]"#, default "none" {}
    /// which hit of a breakpoint holds its thread, counted from 1 on each node; `shrink` sets it
    "virtual.hit" = "3", default "the hits are drawn" {}
    /// how many instructions are single-stepped to list places for breakpoints in `sample.json`
    "virtual.sample" = "400000", default "none" {}
    /// the real time that the steps of `sample` may take; a hunt sets it from `--for`
    "virtual.sample_time" = r#""10s""#, default "no limit" {}
    /// the [loops](../appendix/virtual-rules.md#repeatability) in which threads wait
    "virtual.loops" = r#"["/box/work/server+0x1a2b"]"#, default "set by the first run" {}
    /// what the run depended on
    "virtual.ran" = r#"{ digest = "0123456789abcdef" }"#, default "written by a run" {}
};
