//! The thread that lets the nodes' disk calls pass, delays them, or fails them.

mod holding;
mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rustix::event::{EventfdFlags, PollFd, PollFlags, Timespec, eventfd, poll};
use rustix::net::{
    AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SocketFlags, SocketType,
    recvmsg, socketpair,
};
use testimony_engine::NodeName;

use super::volatile::VolatileDisk;
use super::{SaveCounts, Saves};
use crate::os::kernel::{self, Decision, StoppedCall};
use crate::os::seccomp::{self, WantedCalls, is_plain_write, is_sync_call};
use holding::Holding;
use writes::WritePolicy;

/// The timeout of a poll while no delayed sync is waiting.
const IDLE: Duration = Duration::from_secs(1);

/// Passes, delays or fails the nodes' syncs. Dropping it ends its thread, and later syncs fail.
#[derive(Debug)]
pub struct Supervisor {
    shared: Arc<SupervisorState>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug)]
struct SupervisorState {
    orders: Mutex<Orders>,
    /// An eventfd that wakes the supervisor's thread after a change of its settings.
    waker: OwnedFd,
    disk: Option<VolatileDisk>,
}

#[derive(Debug, Default)]
struct Orders {
    /// Whether each node's syncs pass, are delayed or fail, and how often that has been set.
    saves: BTreeMap<NodeName, SyncPolicy>,
    counts: BTreeMap<NodeName, SaveCounts>,
    /// Processes that the supervisor does not listen to yet.
    newcomers: Vec<Process>,
    /// How many of the supervised programs still have a process.
    programs: usize,
    /// Whether a power loss is under way, during which intercepted system calls stay blocked.
    stalled: bool,
    ended: bool,
    watcher: Option<SyncWatcher>,
    holding: Holding,
    writes: WritePolicy,
    /// Whether a program has synced, or has written a data file.
    has_saved: bool,
    /// When a sync or a write was last failed or cut short.
    last_failed_call: Option<tokio::time::Instant>,
    /// The names of the system calls that were refused.
    refused_calls: BTreeSet<&'static str>,
}

#[derive(Clone, Copy, Debug, Default)]
struct SyncPolicy {
    saves: Saves,
    /// How often the node's policy has been set.
    generation: u64,
}

/// Is called before each sync of a node.
struct SyncWatcher(Box<dyn Fn(&NodeName) + Send>);

impl std::fmt::Debug for SyncWatcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SyncWatcher")
    }
}

/// A supervised program of a node. Its children share its seccomp listener.
#[derive(Debug)]
struct Process {
    node: NodeName,
    stage: ListenerStage,
}

#[derive(Debug)]
enum ListenerStage {
    /// The process has yet to send its seccomp listener over this socket.
    Expected(OwnedFd),
    /// The process's calls arrive on this seccomp listener.
    Listening(Arc<OwnedFd>),
}

/// An intercepted sync that stays blocked until it is due.
struct DelayedCall {
    due: Instant,
    node: NodeName,
    /// The generation of the node's policy when the sync arrived.
    generation: u64,
    listener: Arc<OwnedFd>,
    call: StoppedCall,
}

impl Supervisor {
    /// Starts the supervisor's thread.
    ///
    /// # Errors
    /// If the machine has no more threads or descriptors.
    pub fn start() -> io::Result<Supervisor> {
        Supervisor::with(None)
    }

    /// Begins to listen to the programs of one node, and reports their syncs to its disk.
    ///
    /// # Errors
    /// If the machine has no more threads or descriptors.
    pub fn of_disk(disk: VolatileDisk) -> io::Result<Supervisor> {
        Supervisor::with(Some(disk))
    }

    fn with(disk: Option<VolatileDisk>) -> io::Result<Supervisor> {
        let flags = EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK;
        let shared = Arc::new(SupervisorState {
            orders: Mutex::default(),
            waker: eventfd(0, flags)?,
            disk,
        });
        let work = SupervisorThread {
            shared: Arc::clone(&shared),
            processes: Vec::new(),
            waiting: Vec::new(),
            aged: now(),
        };
        let thread = thread::Builder::new().name("supervisor".to_owned());
        let thread = Some(thread.spawn(|| work.run())?);
        Ok(Supervisor { shared, thread })
    }

    /// Prepares to supervise a process of a node. The returned socket must be the standard input of
    /// that process, which must call [`announce_saves`](crate::os::seccomp::announce_saves).
    ///
    /// # Errors
    /// If the machine has no more descriptors.
    pub fn expect(&self, node: &NodeName) -> io::Result<OwnedFd> {
        let flags = SocketFlags::CLOEXEC;
        let (ours, theirs) = socketpair(AddressFamily::UNIX, SocketType::STREAM, flags, None)?;
        rustix::io::write(&ours, &[self.shared.wanted_calls().to_byte()])?;
        let stage = ListenerStage::Expected(ours);
        self.shared.orders().programs += 1;
        self.shared.orders().newcomers.push(Process {
            node: node.clone(),
            stage,
        });
        self.shared.wake();
        Ok(theirs)
    }

    /// Sets how a node's syncs are treated from now on, also after restarts. Delayed syncs are
    /// released.
    pub fn decide(&self, node: &NodeName, saves: Saves) {
        let mut orders = self.shared.orders();
        let decided = orders.saves.entry(node.clone()).or_default();
        decided.saves = saves;
        decided.generation += 1;
        drop(orders);
        self.shared.wake();
    }

    /// The disk to which the supervisor reports syncs, if it has one.
    pub fn disk(&self) -> Option<&VolatileDisk> {
        self.shared.disk.as_ref()
    }

    /// From now on calls `watcher` before each sync of a node.
    pub(crate) fn watch(&self, watcher: impl Fn(&NodeName) + Send + 'static) {
        self.shared.orders().watcher = Some(SyncWatcher(Box::new(watcher)));
    }

    /// Blocks all intercepted system calls, or lets them proceed again. Nothing becomes durable in
    /// between.
    pub fn stall(&self, stalled: bool) {
        self.shared.orders().stalled = stalled;
        self.shared.wake();
    }

    /// Whether any process of the expected programs is left, even one that has detached itself.
    pub fn has_processes(&self) -> bool {
        self.shared.orders().programs > 0
    }

    /// The system calls that were refused, because the disk could not follow them.
    pub(crate) fn refused_calls(&self) -> BTreeSet<&'static str> {
        self.shared.orders().refused_calls.clone()
    }

    pub(crate) fn forget_saves(&self) {
        self.shared.orders().has_saved = false;
    }

    /// Whether a program has synced or written a data file since [`Self::forget_saves`].
    pub(crate) fn has_saved(&self) -> bool {
        self.shared.orders().has_saved
    }

    pub(crate) fn last_failed_call(&self) -> Option<tokio::time::Instant> {
        self.shared.orders().last_failed_call
    }

    /// How many syncs the node has made since the start, and how many were delayed or failed.
    pub fn counts(&self, node: &NodeName) -> SaveCounts {
        self.shared
            .orders()
            .counts
            .get(node)
            .copied()
            .unwrap_or_default()
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.shared.orders().ended = true;
        self.shared.wake();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl Orders {
    /// Notes whether a call saves anything. Returns the answer to a write that is to be spoilt.
    fn spoil(&mut self, call: &StoppedCall) -> Option<Decision> {
        self.has_saved = self.has_saved || is_sync_call(call) || self.writes.is_to_data(call);
        let decision = self.writes.spoil(call)?;
        self.last_failed_call = Some(now().into());
        Some(decision)
    }

    /// Reports a sync of the node to the watcher, and counts it by its treatment.
    fn record_sync(&mut self, node: &NodeName, treatment: Saves) {
        if let Some(SyncWatcher(watcher)) = &self.watcher {
            watcher(node);
        }
        let counts = self.counts.entry(node.clone()).or_default();
        counts.asked += 1;
        match treatment {
            Saves::AsUsual => {}
            Saves::Late(_) => counts.delayed += 1,
            Saves::Fail => counts.failed += 1,
        }
    }
}

impl SupervisorState {
    fn orders(&self) -> MutexGuard<'_, Orders> {
        self.orders.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wanted_calls(&self) -> WantedCalls {
        let orders = self.orders();
        WantedCalls {
            shadowed: self.disk.is_some(),
            renames: orders.holding.stops_renames,
            writes: orders.writes.is_on(),
        }
    }

    /// Wakes the thread. The write fails only if the eventfd is full, and so already readable.
    fn wake(&self) {
        let _ = rustix::io::write(&self.waker, &1_u64.to_ne_bytes());
    }
}

struct SupervisorThread {
    shared: Arc<SupervisorState>,
    processes: Vec<Process>,
    waiting: Vec<DelayedCall>,
    /// When the elapsed time was last reported to the disk model, for its periodic write-back.
    aged: Instant,
}

impl SupervisorThread {
    fn run(mut self) {
        while !self.shared.orders().ended {
            self.processes.append(&mut self.shared.orders().newcomers);
            let events = match self.wait_for_events() {
                Ok(events) => events,
                Err(error) => {
                    tracing::error!(%error, "the disk supervisor has stopped");
                    return;
                }
            };
            if events.last().is_some_and(|waker| !waker.is_empty()) {
                let _ = rustix::io::read(&self.shared.waker, &mut [0_u8; 8]);
            }
            self.age();
            self.handle_events(&events);
            self.end_holds();
            self.release_due();
        }
    }

    /// Reports the elapsed time to the disk model, for its periodic write-back. Time during a power
    /// loss does not count.
    fn age(&mut self) {
        let before = std::mem::replace(&mut self.aged, now());
        let stalled = self.shared.orders().stalled;
        if !stalled && let Some(disk) = &self.shared.disk {
            disk.age(self.aged - before);
        }
    }

    /// Waits until a node syncs, an order changes, or a delayed sync is due. Returns the poll
    /// events of each process, and last those of the eventfd.
    fn wait_for_events(&self) -> io::Result<Vec<PollFlags>> {
        let next = self.waiting.iter().map(|waiting| waiting.due).min();
        let until = match next {
            Some(due) if !self.shared.orders().stalled => due.saturating_duration_since(now()),
            _ => IDLE,
        };
        let limit = Timespec {
            tv_sec: i64::try_from(until.as_secs()).unwrap_or(i64::MAX),
            tv_nsec: until.subsec_nanos().into(),
        };
        let processes = self.processes.iter().map(Process::as_fd);
        let all = processes.chain([self.shared.waker.as_fd()]);
        let mut events: Vec<_> = all
            .map(|fd| PollFd::from_borrowed_fd(fd, PollFlags::IN))
            .collect();
        match poll(&mut events, Some(&limit)) {
            Err(error) if error != rustix::io::Errno::INTR => Err(error.into()),
            _ => Ok(events.iter().map(PollFd::revents).collect()),
        }
    }

    fn handle_events(&mut self, events: &[PollFlags]) {
        let processes = std::mem::take(&mut self.processes);
        for (process, flags) in processes.into_iter().zip(events) {
            let next = if flags.is_empty() {
                Some(process)
            } else {
                self.listen(process, *flags)
            };
            match next {
                Some(process) => self.processes.push(process),
                None => self.shared.orders().programs -= 1,
            }
        }
    }

    /// Handles a poll event of a process: receives its seccomp listener, or its next intercepted
    /// call. Returns the process to keep polling, or `None` if it has ended.
    fn listen(&mut self, process: Process, flags: PollFlags) -> Option<Process> {
        let Process { node, stage } = process;
        let listener = match stage {
            ListenerStage::Expected(socket) => self.accept_listener(&socket)?,
            ListenerStage::Listening(listener) => {
                let has_ended = flags.intersects(PollFlags::HUP | PollFlags::NVAL);
                if has_ended {
                    self.discard_blocked_calls(&listener);
                    return None;
                }

                // Ignore an error flag, because a signal to this thread raises it once.
                if flags.contains(PollFlags::IN) {
                    self.receive_call(&node, &listener);
                }
                listener
            }
        };

        Some(Process {
            node,
            stage: ListenerStage::Listening(listener),
        })
    }

    /// Receives and configures the seccomp listener that a new process sends over `socket`.
    fn accept_listener(&self, socket: &OwnedFd) -> Option<Arc<OwnedFd>> {
        let listener = receive_listener(socket)?;
        let wanted = self.shared.wanted_calls();
        if wanted.shadowed || wanted.writes {
            kernel::wake_in_turns(&listener);
        }
        Some(Arc::new(listener))
    }

    /// Discards the calls of a dead process, so that none reaches the disk after the power is back.
    fn discard_blocked_calls(&mut self, listener: &Arc<OwnedFd>) {
        self.waiting
            .retain(|waiting| !Arc::ptr_eq(&waiting.listener, listener));
        self.shared.orders().holding.forget(listener);
    }

    /// Receives the next intercepted call of a node, and handles it.
    fn receive_call(&mut self, node: &NodeName, listener: &Arc<OwnedFd>) {
        match seccomp::next_stopped_call(listener) {
            Ok(Some(call)) if let Some(name) = seccomp::name_if_refused(&call) => {
                self.shared.orders().refused_calls.insert(name);
                decide(listener, call.id, Decision::Fail(libc::ENOSYS));
            }
            Ok(Some(call)) => {
                let mut may_wait = true;
                if is_plain_write(&call) {
                    // The disk comes first, since the part of a short write syncs itself too.
                    let disk = self.shared.disk.as_ref();
                    let is_synced = disk.is_some_and(|disk| disk.follow_write(&call));
                    // A power loss must not hold the others up: a node answers by such a write.
                    may_wait = is_synced && self.shared.orders().stalled;
                }

                let spoilt = self.shared.orders().spoil(&call);
                match spoilt {
                    Some(decision) => decide(listener, call.id, decision),
                    None if may_wait => self.admit(node, listener, call),
                    None => decide(listener, call.id, Decision::Proceed),
                }
            }
            Ok(None) => {}
            Err(error) => tracing::warn!(%node, %error, "cannot receive an intercepted disk call"),
        }
    }

    /// Lets an intercepted disk call proceed, delays it or fails it, as its node's policy for syncs
    /// says. Other calls, such as renames, proceed unless a power loss is under way.
    fn apply_sync_policy(&mut self, node: &NodeName, listener: &Arc<OwnedFd>, call: StoppedCall) {
        let mut orders = self.shared.orders();
        let SyncPolicy { saves, generation } = orders.saves.get(node).copied().unwrap_or_default();
        let saves = if is_sync_call(&call) {
            orders.record_sync(node, saves);
            saves
        } else {
            Saves::AsUsual
        };
        let stalled = orders.stalled;
        drop(orders);

        let delay = match saves {
            // During a power loss the call stays blocked, and is due as soon as the stall ends.
            Saves::AsUsual if stalled => Duration::ZERO,
            Saves::AsUsual => return self.carry_out(listener, &call),
            Saves::Fail => return self.fail(listener, &call),
            Saves::Late(delay) => delay,
        };
        self.waiting.push(DelayedCall {
            due: now() + delay,
            node: node.clone(),
            generation,
            listener: Arc::clone(listener),
            call,
        });
    }

    fn fail(&self, listener: &OwnedFd, call: &StoppedCall) {
        self.shared.disk.iter().for_each(|disk| disk.fail(call));
        self.shared.orders().last_failed_call = Some(now().into());
        decide(listener, call.id, Decision::Fail(libc::EIO));
    }

    /// Records an intercepted call in the disk model, if there is one, and lets the call complete.
    fn carry_out(&self, listener: &OwnedFd, call: &StoppedCall) {
        let disk = self.shared.disk.as_ref();
        decide(
            listener,
            call.id,
            disk.map_or(Decision::Proceed, |disk| disk.follow(call)),
        );
    }

    /// Releases the delayed syncs that are due, or whose node's policy has changed since.
    fn release_due(&mut self) {
        let orders = self.shared.orders();
        if orders.stalled {
            return;
        }
        let generation =
            |node: &NodeName| orders.saves.get(node).map_or(0, |policy| policy.generation);
        let now = now();
        let is_due = |waiting: &mut DelayedCall| {
            waiting.due <= now || generation(&waiting.node) > waiting.generation
        };
        let due: Vec<DelayedCall> = self.waiting.extract_if(.., is_due).collect();
        drop(orders);
        for waiting in due {
            self.carry_out(&waiting.listener, &waiting.call);
        }
    }
}

impl AsFd for Process {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match &self.stage {
            ListenerStage::Expected(socket) => socket.as_fd(),
            ListenerStage::Listening(listener) => listener.as_fd(),
        }
    }
}

fn decide(listener: &OwnedFd, id: u64, decision: Decision) {
    if let Err(error) = seccomp::decide(listener, id, decision) {
        tracing::warn!(%error, "cannot answer an intercepted disk call");
    }
}

/// Receives the listener that a process sends before it becomes a node; `None` if it has ended
/// instead.
fn receive_listener(socket: &OwnedFd) -> Option<OwnedFd> {
    let mut byte = [0];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut rights = RecvAncillaryBuffer::new(&mut space);
    let buffers = &mut [IoSliceMut::new(&mut byte)];
    recvmsg(socket, buffers, &mut rights, RecvFlags::CMSG_CLOEXEC).ok()?;
    rights.drain().find_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut fds) => fds.next(),
        _ => None,
    })
}

#[expect(clippy::disallowed_methods, reason = "saves are late in real time")]
fn now() -> Instant {
    Instant::now()
}
