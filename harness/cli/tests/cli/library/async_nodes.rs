//! Nodes that are tokio code call each other, wait for their disks and keep their time.

use std::time::Duration;

use testimony::protocol::*;
use testimony::{Error, Options, Outcome, Report, simulate};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

use super::fails;

#[derive(Clone, Debug)]
enum Message {
    Forward(Request<Store>),
    Result(Reply<Store>),
}

/// The first node has the store, and every node forwards to it, also the first itself.
struct Proxy {
    mode: String,
    id: NodeId,
    host: Host<Self>,
    store: Mutex<Store>,
}

impl AsyncNode for Proxy {
    type Machine = Store;
    type Message = Message;
    type Disk = Records<Option<store::Command>>;

    async fn start(setup: Setup, host: Host<Self>) -> StartResult<Self> {
        let mode = setup.mode.ok_or("it needs a mode")?;
        host.save(None).await;
        let mut store = Store::default();
        for command in host.read(Clone::clone).iter().flatten() {
            store.apply(command);
        }
        if mode == "timer" {
            tokio::spawn(async {
                let begun = Instant::now();
                sleep(Duration::from_millis(500)).await;
                panic!("{} tenths have passed", begun.elapsed().as_millis() / 100);
            });
        }
        if mode == "blocking" {
            let begun = Instant::now();
            assert_eq!(spawn_blocking(|| 7).await?, 7);
            assert!(begun.elapsed() > Duration::ZERO, "the task takes time");
        }
        if mode == "blocking-panic" {
            spawn_blocking(|| panic!("a broken task"));
        }
        Ok(Proxy {
            mode,
            id: setup.id,
            host,
            store: Mutex::new(store),
        })
    }

    async fn receive(&self, _: NodeId, message: Message) -> Option<Message> {
        let mut store = self.store.lock().await;
        Some(Message::Result(match message {
            Message::Forward(Request::Query(query)) => Reply::Answer(store.query(&query)),
            Message::Forward(Request::Apply { command, .. }) => {
                let durable = self.host.save(Some(command.clone()));
                if self.mode != "hasty" {
                    durable.await;
                }
                if self.mode == "blocking" {
                    let mut copy = store.clone();
                    let applied = spawn_blocking(move || (copy.apply(&command), copy));
                    let response;
                    (response, *store) = applied.await.ok()?;
                    return Some(Message::Result(Reply::Applied(response)));
                }
                Reply::Applied(store.apply(&command))
            }
            _ => return None,
        }))
    }

    async fn serve(&self, request: Request<Store>) -> Reply<Store> {
        let call = self.host.call(NodeId(1), Message::Forward(request));
        match timeout(Duration::from_millis(300), call).await {
            Ok(Message::Result(reply)) => reply,
            _ => Reply::Uncertain,
        }
    }

    fn view(&self) -> View {
        View::default()
    }

    fn digest(&self) -> Option<Digest> {
        (self.mode == "diverging").then(|| Digest::new(0, &self.id))
    }
}

fn simulated(keys: &str) -> Result<Report, Error> {
    let out = tempfile::tempdir().expect("a folder");
    let scenario = format!("nodes = 3\nrate = 60\ntime = '5s'\n{keys}");
    simulate::<Async<Proxy>>(
        &Options::new("proxy")
            .scenario(&scenario)
            .seeds(0..2)
            .out(out.path()),
    )
}

#[test]
fn a_node_that_answers_before_its_save_is_durable_loses_data_in_a_crash() {
    let faults = "sim.links = 'ordered'
        [[injections]]
        id = 1
        at = '500ms'
        duration = '2s'
        kind = 'slow-disk'
        fault = { do = 'slow-disk', nodes = ['n1'], delay = '100ms' }
        [[injections]]
        id = 2
        at = '1500ms'
        duration = '200ms'
        kind = 'kill-one'
        fault = { do = 'kill', nodes = ['n1'] }";
    simulated(&format!("mode = 'patient'\n{faults}")).unwrap();
    let hasty = simulated(&format!("mode = 'hasty'\n{faults}"));
    fails(hasty, Some(Outcome::Violation), &["not linearizable"]);
}

#[cfg(slow_tests)]
#[test]
fn a_node_that_relies_on_tcp_passes_only_with_ordered_links() {
    let keys = "mode = 'patient'
        workload.name = 'counter'
        [[injections]]
        id = 1
        at = '500ms'
        duration = '2s'
        kind = 'lossy-links'
        fault = { do = 'lossy', nodes = ['n2'], lost = 0, doubled = 50, late = 0, lateness = '1ms' }";
    simulated(&format!("sim.links = 'ordered'\n{keys}")).unwrap();
    fails(
        simulated(keys),
        Some(Outcome::Violation),
        &["not linearizable"],
    );
}

#[test]
fn a_panic_in_a_task_is_a_crash_at_the_time_of_its_timer() {
    let words = [
        "5 tenths have passed",
        "async_nodes.rs:",
        "the input of the panic: 0.5",
    ];
    fails(
        simulated("mode = 'timer'"),
        Some(Outcome::Violation),
        &words,
    );
}

#[cfg(slow_tests)]
#[test]
fn digests_are_compared_and_a_refused_start_says_why() {
    let diverging = simulated("mode = 'diverging'\nnemesis = 'none'");
    fails(
        diverging,
        Some(Outcome::Violation),
        &["have applied 0 entries and differ"],
    );
    fails(simulated(""), None, &["n1 cannot start: it needs a mode"]);
}

#[test]
fn tasks_of_spawn_blocking_repeat_and_end_with_their_node() {
    let faults = "sim.links = 'ordered'\nnemesis = 'kill'";
    simulated(&format!("mode = 'blocking'\n{faults}")).unwrap();
}

#[test]
fn a_panic_in_a_task_of_spawn_blocking_is_a_crash() {
    fails(
        simulated("mode = 'blocking-panic'"),
        Some(Outcome::Violation),
        &["a broken task", "runs its tasks of `spawn_blocking`"],
    );
}
