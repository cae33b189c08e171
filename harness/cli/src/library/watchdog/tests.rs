//! A protocol that stops in a step, and work that is only slow.

use testimony_consensus::NodeId;
use testimony_consensus::Single;
use testimony_consensus::machine::store::Store;
use testimony_consensus::replica::{Input, NoAudit, Output, Replica, Setup, StartError, View};
use testimony_engine::{Nanos, Plan};

use super::*;
use crate::files::run_folder::RunFolder;
use crate::library::options::Options;
use crate::library::protocol::Protocol;

const SHORT_PATIENCE: Duration = Duration::from_millis(300);

/// The second node of this protocol never returns from a step.
struct Stuck {
    id: NodeId,
}

impl Replica for Stuck {
    type Machine = Store;
    type Message = ();
    type Record = <Single<Store> as Replica>::Record;
    type Disk = <Single<Store> as Replica>::Disk;
    type Audit = NoAudit;
    const SESSIONS: bool = false;

    fn start(setup: &Setup, _: &Self::Disk) -> Result<Self, StartError> {
        Ok(Stuck { id: setup.id })
    }

    fn step(&mut self, _: Duration, _: Input<Self>, _: &mut Vec<Output<Self>>) {
        if self.id == NodeId(2) {
            loop {
                thread::park();
            }
        }
    }

    fn view(&self) -> View {
        View::default()
    }
}

#[test]
fn a_step_that_never_returns_fails_the_test_with_its_seed_its_node_and_its_plan() {
    let out = tempfile::tempdir().unwrap();
    let failed = guard(
        SHORT_PATIENCE,
        Simulator::of::<Stuck>(),
        out.path(),
        |watchdog| {
            let protocol = Protocol::of::<Stuck>(watchdog);
            let (draft, target) =
                protocol.target(&Options::new("stuck").scenario("seed = 77\nlab = 'sim'"))?;
            crate::running::simulation::repeats(protocol.simulator, &Plan::resolve(draft, &target)?)
        },
    );
    let text = failed.unwrap_err().to_string();
    assert!(
        text.contains("seed 77") && text.contains("n2 gets a tick"),
        "{text}"
    );
    let kept = RunFolder::open(&out.path().join("latest")).unwrap();
    assert_eq!(kept.plan().unwrap().seed, 77);
}

#[test]
fn a_call_that_computes_for_ever_fails_the_test() {
    static IS_OVER: AtomicBool = AtomicBool::new(false);
    let failed = guard(
        SHORT_PATIENCE,
        Simulator::BUNDLED,
        Path::new("unused"),
        |watchdog| {
            let _before_call = watchdog.follow(None);
            while !IS_OVER.load(Relaxed) {
                std::hint::spin_loop();
            }
            Ok(())
        },
    );
    IS_OVER.store(true, Relaxed);
    let text = failed.unwrap_err().to_string();
    assert!(text.contains("the first start of n1"), "{text}");
}

#[test]
fn each_call_gets_the_whole_patience_and_a_run_that_has_ended_is_not_stuck() {
    let watchdog = Watchdog::default();
    let before_call = watchdog.follow(None);
    for _ in 0..3 {
        watchdog.runs()[0].stuck_for = PATIENCE;
        before_call(&NodeActivity {
            place: 0,
            name: "n1",
            time: Nanos::ZERO,
            kind: Activity::Input,
            words: format_args!("starts"),
        });
        assert_eq!(watchdog.look().unwrap().halt, Halt::Stuck(Duration::ZERO));
    }
    drop(before_call);
    watchdog.runs()[0].stuck_for = PATIENCE;
    assert_eq!(watchdog.look().unwrap().halt, Halt::Stuck(Duration::ZERO));
}

#[test]
fn a_panic_of_the_model_after_a_run_names_the_seed_and_the_operation() {
    let out = tempfile::tempdir().unwrap();
    let failed = guard::<()>(PATIENCE, Simulator::BUNDLED, out.path(), |watchdog| {
        let options = Options::new("bank").scenario("seed = 77\nlab = 'sim'");
        let (draft, target) = Protocol::of::<Stuck>(watchdog).target(&options)?;
        drop(watchdog.follow(Some(&Plan::resolve(draft, &target)?)));
        let call = testimony_history::Call {
            f: "pay".into(),
            key: None,
            value: None,
        };
        during(OwnCall::Model(call), || panic!("a broken model"))
    });
    let text = failed.unwrap_err().to_string();
    assert!(
        text.contains("seed 77 has panicked in the model, at pay"),
        "{text}"
    );
}

#[cfg(feature = "async")]
#[test]
fn a_task_of_spawn_blocking_that_waits_for_another_task_is_refused_by_name() {
    use testimony_consensus::Records;
    use testimony_consensus::replica::{Reply, Request};
    use testimony_sim::{Async, AsyncNode, Host, StartResult};

    struct Waiting {
        _sender: tokio::sync::mpsc::Sender<()>,
    }

    impl AsyncNode for Waiting {
        type Machine = Store;
        type Message = ();
        type Disk = Records<()>;

        async fn start(setup: Setup, _: Host<Self>) -> StartResult<Self> {
            let (sender, mut receiver) = tokio::sync::mpsc::channel(1);
            if setup.id == NodeId(2) {
                tokio::task::spawn_blocking(move || receiver.blocking_recv());
            }
            Ok(Waiting { _sender: sender })
        }

        async fn receive(&self, _: NodeId, _message: ()) -> Option<()> {
            None
        }

        async fn serve(&self, _: Request<Store>) -> Reply<Store> {
            Reply::Uncertain
        }

        fn view(&self) -> View {
            View::default()
        }
    }

    let out = tempfile::tempdir().unwrap();
    let simulator = Simulator::of::<Async<Waiting>>();
    let failed = guard(SHORT_PATIENCE, simulator, out.path(), |watchdog| {
        let protocol = Protocol::of::<Async<Waiting>>(watchdog);
        let (draft, target) =
            protocol.target(&Options::new("waiting").scenario("seed = 1\nlab = 'sim'"))?;
        let plan = Plan::resolve(draft, &target)?;
        crate::running::simulation::repeats(protocol.simulator, &plan)
    });
    let text = failed.unwrap_err().to_string();
    assert!(text.contains("Make such a task async"), "{text}");
    assert!(
        text.contains("n2 runs its tasks of `spawn_blocking`"),
        "{text}"
    );
}
