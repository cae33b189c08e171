//! The handle through which other threads reach the core.

use std::collections::BTreeSet;
use std::sync::mpsc::{SyncSender, TrySendError};

use futures_util::future::BoxFuture;
use testimony_consensus::NodeId;
use testimony_consensus::machine::store::Store;
use testimony_consensus::replica::{Request, View};
use tokio::sync::{oneshot, watch};

use super::{CoreStatus, Work};
use crate::peers::Counters;
use crate::service::{Asked, Service, Silence, Traffic};

/// Hands requests to a core that runs, and reports its role and progress.
pub(crate) struct Handle {
    pub(crate) work: SyncSender<Work>,
    pub(crate) status: watch::Receiver<CoreStatus>,
    pub(crate) counters: Counters,
    pub(crate) has_sessions: bool,
}

impl Service for Handle {
    fn has_sessions(&self) -> bool {
        self.has_sessions
    }

    fn ask(&self, request: Request<Store>) -> Asked<'_> {
        Box::pin(async move {
            let (sender, reply) = oneshot::channel();
            match self.work.try_send(Work::Request(request, sender)) {
                Ok(()) => reply.await.map_err(|_| Silence::Stopped),
                Err(TrySendError::Full(_)) => Err(Silence::Overloaded),
                Err(TrySendError::Disconnected(_)) => Err(Silence::Stopping),
            }
        })
    }

    fn view(&self) -> View {
        self.status.borrow().view
    }

    fn members(&self) -> BTreeSet<NodeId> {
        self.status.borrow().members.clone()
    }

    fn applied(&self) -> Option<u64> {
        self.status.borrow().applied
    }

    fn state(&self) -> BoxFuture<'_, Option<(u64, Vec<u8>)>> {
        Box::pin(async move {
            let (sender, state) = oneshot::channel();
            self.work.try_send(Work::State(sender)).ok()?;
            state.await.ok()
        })
    }

    fn traffic(&self) -> Traffic {
        self.counters.read()
    }
}
