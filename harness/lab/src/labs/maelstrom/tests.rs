//! Tests Maelstrom nodes, their faults and the routing of their messages.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use testimony_engine::fault::links::Shape;
use testimony_engine::{Action, Fault, Flaws, Link, NodeName, Plan, Scenario};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::message::{MaelstromMessage, body};
use super::network::MessageRouter;
use super::*;
use crate::lab::{Lab, RunChannels};
use crate::os::process::Launcher;
use crate::recording::folder::Folder;
use crate::run::injections::Injections;
use crate::testing::{DEADLINE, eventually};

/// A node that answers `init` and nothing else.
const QUIET: &str = r#"exec sed -un 's/.*"node_id":"\(n[0-9]*\)".*/{"src":"\1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}/p'"#;

/// A launcher that only execs the node. The usual one is a test binary, which writes to stdout.
fn launcher() -> Launcher {
    let script = "shift 4; exec \"$@\"";
    Launcher {
        program: "/bin/sh".into(),
        args: ["-c", script, "launcher"].map(Into::into).into(),
    }
}

struct Scene {
    cluster: Arc<MaelstromLab>,
    faults: Injections,
    fatal_errors: mpsc::UnboundedReceiver<LabError>,
    _folder: tempfile::TempDir,
}

async fn scene(script: &str) -> Scene {
    let scenario = Scenario {
        seed: Some(1),
        nodes: Some(3),
        program: Some(vec!["sh".into(), "-c".into(), script.into()]),
        nemesis: Some(testimony_engine::NemesisDraft::only([])),
        ..Scenario::default()
    };
    let plan = Plan::resolve(scenario, &info()).unwrap();
    let files = tempfile::tempdir().unwrap();
    let folder = Folder::create(files.path(), &plan.node_names()).unwrap();
    let (deaths, _) = mpsc::unbounded_channel();
    let (sender, fatal_errors) = mpsc::unbounded_channel();
    let notes = RunChannels {
        clock: crate::os::clock::Clock::start(),
        deaths,
        sightings: mpsc::unbounded_channel().0,
        fatal_errors: sender,
    };
    let cluster = Arc::new(MaelstromLab::new(&plan, launcher(), &folder, notes).unwrap());
    cluster.start().await.unwrap();
    Scene {
        faults: Injections::new(Arc::clone(&cluster) as _, DEADLINE),
        cluster,
        fatal_errors,
        _folder: files,
    }
}

async fn quiet() -> Scene {
    let scene = scene(QUIET).await;
    eventually(|| scene.cluster.nodes.values().all(|node| node.serves())).await;
    scene
}

fn links(words: &str) -> BTreeSet<Link> {
    words.split(' ').map(|word| word.parse().unwrap()).collect()
}

fn nodes(words: &str) -> BTreeSet<NodeName> {
    words.split(' ').map(NodeName::new).collect()
}

#[tokio::test]
async fn every_fault_of_links_is_seen_in_effect_and_healed() {
    let scene = quiet().await;
    let both = || links("n1>n2 n2>n1");
    let flaws = Flaws {
        lost: 20,
        doubled: 20,
        late: 10,
        lateness: Duration::from_secs(1),
    };
    let faults = [
        Action::Cut { links: both() },
        Action::Cut {
            links: links("n1>n3"),
        },
        Action::Slow {
            links: both(),
            delay: Duration::from_millis(80),
            jitter: Duration::from_millis(20),
        },
        Action::Throttle {
            links: both(),
            bytes_per_second: 1_000,
        },
        Action::Lossy {
            links: both(),
            flaws,
        },
    ];
    for (number, fault) in (1..).zip(faults) {
        scene.faults.inject(number, &fault).await.unwrap();
        scene.faults.heal(number).await.unwrap();
    }
    let reset = Action::Reset { links: both() };
    scene.faults.inject(9, &reset).await.unwrap();
}

/// Two concurrent heals must not restore each other's faults.
#[tokio::test]
async fn faults_that_are_healed_together_leave_nothing() {
    let scene = quiet().await;
    let cluster = &scene.cluster;
    let slow = Action::Slow {
        links: links("n1>n2"),
        delay: Duration::from_millis(40),
        jitter: Duration::ZERO,
    };
    let cut = Action::Cut {
        links: links("n1>n2"),
    };
    scene.faults.inject(1, &slow).await.unwrap();
    scene.faults.inject(2, &cut).await.unwrap();
    let (cut, slow) = tokio::join!(scene.faults.heal(2), scene.faults.heal(1));
    assert!(cut.is_ok() && slow.is_ok(), "{cut:?} {slow:?}");
    let mut probe = cluster.network.probe(&"n1>n2".parse().unwrap(), 1);
    let arrival = timeout(DEADLINE, probe.arrival()).await.unwrap();
    assert!(arrival.is_some(), "the link is cut for good");
}

#[tokio::test]
async fn a_fault_of_links_that_are_cut_cannot_be_seen() {
    let scene = quiet().await;
    let links = links("n1>n2");
    let cut = Action::Cut {
        links: links.clone(),
    };
    scene.faults.inject(1, &cut).await.unwrap();
    let delay = Duration::from_millis(10);
    let jitter = Duration::ZERO;
    let slow = Action::Slow {
        links: links.clone(),
        delay,
        jitter,
    };
    assert!(scene.faults.inject(2, &slow).await.is_err());
    let none = Action::Lossy {
        links,
        flaws: Flaws::default(),
    };
    assert!(scene.faults.inject(3, &none).await.is_err());
}

#[tokio::test]
async fn a_killed_node_is_gone_and_comes_back_and_a_paused_one_stands_still() {
    let scene = quiet().await;
    let cluster = &scene.cluster;
    let serves = |name: &str| cluster.nodes[&NodeName::new(name)].serves();
    let kill = Action::Kill {
        nodes: nodes("n1 n2"),
    };
    scene.faults.inject(1, &kill).await.unwrap();
    assert!(!serves("n1") && !serves("n2") && serves("n3"));
    scene.faults.heal(1).await.unwrap();
    assert!(serves("n1") && serves("n2"));
    let pause = Action::Pause { nodes: nodes("n3") };
    scene.faults.inject(2, &pause).await.unwrap();
    assert!(!serves("n3"));
    scene.faults.heal(2).await.unwrap();
    assert!(serves("n3"));
    assert!(cluster.stop().await.is_empty());
}

#[tokio::test]
async fn a_node_that_writes_no_message_is_named_with_its_line() {
    let said = [
        ("hello", "line 1"),
        (
            "{\"src\":\"n9\",\"dest\":\"n1\",\"body\":{\"type\":\"x\"}}",
            "the source n9",
        ),
        ("{\"src\":\"n1\",\"dest\":\"n1\",\"body\":7}", "on one line"),
        (
            "{\"src\":\"n1\",\"dest\":\"n8\",\"body\":{\"type\":\"x\"}}",
            "n8",
        ),
    ];
    for (line, problem) in said {
        let script = format!("read line; echo '{line}'; exec cat > /dev/null");
        let mut scene = scene(&script).await;
        let mut told = String::new();
        // The other nodes say the same under other names.
        while !told.contains(problem) {
            let error = timeout(DEADLINE, scene.fatal_errors.recv())
                .await
                .unwrap()
                .unwrap();
            told = error.to_string();
            assert!(told.contains("violates the protocol"), "{told}");
        }
    }
}

#[tokio::test]
async fn a_line_without_an_end_breaks_the_run_before_it_fills_the_memory() {
    let mut scene = scene("read line; exec cat /dev/zero").await;
    let error = timeout(DEADLINE, scene.fatal_errors.recv()).await.unwrap();
    let told = error.unwrap().to_string();
    assert!(told.contains("a line has at most 16 MiB"), "{told}");
}

#[test]
fn a_number_reaches_another_node_with_all_its_digits() {
    let line = r#"{"src":"n1","dest":"n2","body":{"id":1267650600228229401496703205377}}"#;
    let sent = MaelstromMessage::parse(line).unwrap().line();
    assert!(sent.contains(":1267650600228229401496703205377}"), "{sent}");
}

#[test]
fn null_is_the_empty_list_of_a_read_and_a_missing_list_is_no_answer() {
    use testimony_engine::WorkloadKind::{Broadcast, GSet};
    let call = testimony_history::Call {
        f: testimony_history::Function::Read,
        key: None,
        value: None,
    };
    for (workload, name) in [(Broadcast, "messages"), (GSet, "value")] {
        let answer = |json| super::workloads::answer(workload, &call, &body(json));
        assert!(answer(json!({ name: null })).is_some());
        assert_eq!(answer(json!({ name: null })), answer(json!({ name: [] })));
        assert_eq!(answer(json!({})), None);
    }
}

fn message(src: &str, dest: &str, number: u64) -> MaelstromMessage {
    MaelstromMessage {
        src: src.to_owned(),
        dest: dest.to_owned(),
        body: body(json!({ "type": "read", "key": 1, "msg_id": number })),
    }
}

fn network() -> (Arc<MessageRouter>, mpsc::UnboundedReceiver<String>) {
    let names = vec!["n1".into(), "n2".into()];
    let network = MessageRouter::new(1, names, super::settings::RouterSettings::default());
    let (lines, inbox) = mpsc::unbounded_channel();
    network.set_inbox(0, Some(lines));
    tokio::spawn(Arc::clone(&network).deliver());
    (network, inbox)
}

#[tokio::test]
async fn a_message_is_for_a_node_a_client_or_a_service() {
    let (network, mut inbox) = network();
    let mut client = network.register("c1");
    network.send(1, message("n2", "n1", 1)).unwrap();
    let line = timeout(DEADLINE, inbox.recv()).await.unwrap().unwrap();
    assert_eq!(
        MaelstromMessage::parse(&line).unwrap(),
        message("n2", "n1", 1)
    );
    network.send(0, message("n1", "lin-kv", 2)).unwrap();
    let answer = timeout(DEADLINE, inbox.recv()).await.unwrap().unwrap();
    assert_eq!(
        MaelstromMessage::parse(&answer).unwrap().in_reply_to(),
        Some(2)
    );
    network.send(0, message("n1", "c1", 3)).unwrap();
    assert_eq!(client.recv().await.unwrap(), message("n1", "c1", 3));
    network.forget("c1");
    network.send(0, message("n1", "c1", 4)).unwrap();
    assert!(network.send(0, message("n1", "nobody", 5)).is_err());
}

/// Maelstrom's own Raft in Python hands a client's request on to the leader as it is.
#[tokio::test]
async fn a_message_in_a_clients_name_takes_the_link_of_the_forwarding_node() {
    let (network, mut inbox) = network();
    let mut client = network.register("c1");
    network.send(1, message("c1", "n1", 1)).unwrap();
    let line = timeout(DEADLINE, inbox.recv()).await.unwrap().unwrap();
    assert_eq!(
        MaelstromMessage::parse(&line).unwrap(),
        message("c1", "n1", 1)
    );
    let cut = Shape {
        cut: true,
        ..Shape::default()
    };
    network.shape(&"n2>n1".parse().unwrap(), cut, Flaws::default());
    network.send(1, message("c1", "n1", 2)).unwrap();
    // A service answers the named sender, later than the message would have arrived.
    for number in 3..6 {
        network.send(1, message("c1", "lin-kv", number)).unwrap();
        let answer = timeout(DEADLINE, client.recv()).await.unwrap().unwrap();
        assert_eq!(answer.in_reply_to(), Some(number));
    }
    assert!(inbox.try_recv().is_err(), "it has crossed a cut link");
    assert!(network.send(1, message("n7", "n1", 6)).is_err());
}

/// A program that is correct under Maelstrom may execute a duplicate message twice.
#[test]
fn messages_are_doubled_only_if_that_is_asked_for() {
    let doubled = |nemesis: &str| {
        let flaws = (0..40).flat_map(|seed| {
            let text = format!("seed = {seed}\nprogram = [\"./node\"]\n{nemesis}");
            let plan = Plan::resolve(Scenario::from_toml(&text).unwrap(), &info()).unwrap();
            let faults = plan.injections.into_iter().map(|planned| planned.fault);
            faults.filter_map(|fault| match fault {
                Fault::Lossy { flaws, .. } => Some(flaws),
                _ => None,
            })
        });
        let flaws: Vec<Flaws> = flaws.collect();
        assert!(flaws.len() > 20, "{nemesis}");
        assert!(flaws.iter().all(|f| f.lost + f.late + f.doubled > 0));
        flaws.iter().filter(|flaws| flaws.doubled > 0).count()
    };
    assert_eq!(doubled(""), 0);
    assert_eq!(doubled("nemesis = { overlap = 50 }"), 0);
    assert!(doubled("nemesis = { kinds = [\"halves\", \"lossy-links\"] }") > 20);
    let listed = "[[injections]]\nkind = \"lossy-links\"\nat = \"1s\"\nduration = \"1s\"\n\
                  fault = { do = \"lossy\", nodes = [\"n1\"], lost = 0, doubled = 9, late = 0, \
                  lateness = \"0s\" }\n";
    assert_eq!(doubled(listed), 40);
}

#[tokio::test]
async fn a_node_that_is_not_there_hears_nothing() {
    let (network, mut inbox) = network();
    assert!(network.call(&message("c1", "n1", 1)));
    assert!(inbox.recv().await.is_some());
    assert!(!network.call(&message("c1", "n2", 1)));
    network.set_inbox(0, None);
    assert!(!network.call(&message("c1", "n1", 2)));
    assert!(inbox.recv().await.is_none());
}
