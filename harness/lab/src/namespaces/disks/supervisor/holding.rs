//! Blocks single syncs and renames until a trigger releases them or makes them fail.

use std::fmt;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::sync::Arc;

use testimony_engine::NodeName;
use testimony_engine::trigger::DiskCall;

use super::{Supervisor, SupervisorThread};
use crate::namespaces::disks::notices;
use crate::os::kernel::StoppedCall;
use crate::os::seccomp::{is_rename, is_sync_call};

/// Is given a call's id, kind and files, and returns whether to hold it.
type Holder = Box<dyn Fn(u64, DiskCall, Vec<PathBuf>) -> bool + Send>;

#[derive(Default)]
pub(super) struct Holding {
    pub(super) stops_renames: bool,
    holder: Option<Holder>,
    /// The system calls that are blocked for triggers, the oldest first.
    calls: Vec<HeldCall>,
    fails_next_sync: bool,
}

struct HeldCall {
    node: NodeName,
    listener: Arc<OwnedFd>,
    call: StoppedCall,
    fate: CallFate,
}

#[derive(Clone, Copy, PartialEq)]
enum CallFate {
    Waits,
    GoesOn,
    Fails,
}

impl fmt::Debug for Holding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} held calls", self.calls.len())
    }
}

impl Holding {
    /// Drops the calls of a program that has ended.
    pub(super) fn forget(&mut self, listener: &Arc<OwnedFd>) {
        self.calls
            .retain(|held| !Arc::ptr_eq(&held.listener, listener));
    }

    fn waiting(&mut self) -> impl Iterator<Item = &mut HeldCall> {
        self.calls
            .iter_mut()
            .filter(|held| held.fate == CallFate::Waits)
    }
}

impl Supervisor {
    /// Also intercepts the renames of the programs that start from now on.
    pub(crate) fn intercept_renames(&self) {
        self.shared.orders().holding.stops_renames = true;
    }

    /// From now on holds the calls that `holder` chooses.
    pub(crate) fn hold(
        &self,
        holder: impl Fn(u64, DiskCall, Vec<PathBuf>) -> bool + Send + 'static,
    ) {
        self.shared.orders().holding.holder = Some(Box::new(holder));
    }

    /// Lets all calls go on, and holds no more.
    pub(crate) fn stop_holding(&self) {
        self.change_holding(|holding| {
            holding.holder = None;
            holding
                .waiting()
                .for_each(|held| held.fate = CallFate::GoesOn);
        });
    }

    /// Lets one call go on, unless it has failed or its program has ended.
    pub(crate) fn release(&self, id: u64) {
        self.change_holding(|holding| {
            if let Some(held) = holding.waiting().find(|held| held.call.id == id) {
                held.fate = CallFate::GoesOn;
            }
        });
    }

    /// Fails the oldest held call, or else the next sync. The run decides on calls in their order,
    /// so the oldest is the one that triggered the fault.
    pub(crate) fn fail_one(&self) {
        self.change_holding(|holding| {
            let failed = holding
                .waiting()
                .next()
                .map(|held| held.fate = CallFate::Fails);
            holding.fails_next_sync = failed.is_none();
        });
    }

    /// Cancels a [pending failure](Self::fail_one) of the next sync.
    pub(crate) fn fail_none(&self) {
        self.shared.orders().holding.fails_next_sync = false;
    }

    pub(crate) fn is_holding(&self) -> bool {
        !self.shared.orders().holding.calls.is_empty()
    }

    fn change_holding(&self, change: impl FnOnce(&mut Holding)) {
        change(&mut self.shared.orders().holding);
        self.shared.wake();
    }
}

impl SupervisorThread {
    /// Handles a newly intercepted system call: marks it to fail, holds it for a trigger, or
    /// applies the node's usual policy.
    pub(super) fn admit(&mut self, node: &NodeName, listener: &Arc<OwnedFd>, call: StoppedCall) {
        let kind = match (is_sync_call(&call), is_rename(&call)) {
            (true, _) => DiskCall::Sync,
            (_, true) => DiskCall::Rename,
            _ => return self.apply_sync_policy(node, listener, call),
        };
        // The lock keeps a release from coming before the call is listed.
        let mut orders = self.shared.orders();
        let holding = &mut orders.holding;
        let holds = |holder: &Holder| holder(call.id, kind, notices::files(&call));
        let fate = if kind == DiskCall::Sync && std::mem::take(&mut holding.fails_next_sync) {
            CallFate::Fails
        } else if holding.holder.as_ref().is_some_and(holds) {
            CallFate::Waits
        } else {
            drop(orders);
            return self.apply_sync_policy(node, listener, call);
        };
        holding.calls.push(HeldCall {
            node: node.clone(),
            listener: Arc::clone(listener),
            call,
            fate,
        });
    }

    /// Fails or passes on each held system call that has been released or marked to fail.
    pub(super) fn end_holds(&mut self) {
        let is_decided = |held: &mut HeldCall| held.fate != CallFate::Waits;
        let decided = Vec::from_iter(
            self.shared
                .orders()
                .holding
                .calls
                .extract_if(.., is_decided),
        );
        for held in decided {
            if held.fate == CallFate::Fails {
                self.fail(&held.listener, &held.call);
                self.shared
                    .orders()
                    .counts
                    .entry(held.node)
                    .or_default()
                    .failed += 1;
            } else {
                self.apply_sync_policy(&held.node, &held.listener, held.call);
            }
        }
    }
}
