//! A node's folder that forgets unsynced data at a power loss.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use testimony_engine::{Chance, DiskRule, DiskRules};
use tokio::time::Instant;

use super::caller::Caller;
use super::notices;
use crate::os::kernel::{Decision, StoppedCall};
use crate::os::open_files;
use crate::os::shadow::{FileEffect, FolderActivity, Loss, Shadow};

/// A data folder, with a model of the part that would survive a power loss. A
/// [`Supervisor`](super::Supervisor) reports the syncs.
#[derive(Debug)]
pub struct VolatileDisk {
    folder: PathBuf,
    state: Mutex<State>,
    /// It has a lock of its own, so that the node's calls do not wait while its folder is read.
    activity: Mutex<FolderActivity>,
}

#[derive(Debug)]
struct State {
    /// The model of the folder's durable state. An error replaces it, because the model may then
    /// lack synced data.
    shadow: Result<Shadow, String>,
    last_sync: Option<Instant>,
}

impl VolatileDisk {
    /// Begins to follow a folder, whose present state counts as synced. The `rules` may be stricter
    /// than ext4's.
    ///
    /// # Errors
    /// If the folder cannot be read or watched.
    pub fn new(folder: &Path, rules: DiskRules) -> io::Result<Self> {
        open_files::raise_limit()?;
        let shadow = Ok(Shadow::read(folder, rules)?);
        Ok(VolatileDisk {
            folder: folder.to_owned(),
            state: Mutex::new(State {
                shadow,
                last_sync: None,
            }),
            activity: Mutex::default(),
        })
    }

    /// Counts the folder's present state as synced.
    ///
    /// # Errors
    /// If the shadow has failed, now or earlier.
    pub fn settle(&self) -> io::Result<()> {
        self.state().with(Shadow::settle)
    }

    /// Computes the result of a power loss in which `written_back` percent of the unsynced pages
    /// survive. The node's processes must be gone.
    ///
    /// # Errors
    /// If the shadow has failed, now or earlier. The folder is intact.
    pub fn lose(&self, written_back: u32, chance: &mut Chance) -> io::Result<Loss> {
        self.state()
            .with(|shadow| shadow.lose(written_back, chance))
    }

    /// Gives the folder its state after the loss, and verifies it.
    ///
    /// # Errors
    /// If the folder cannot be written. No node may start from it then.
    pub fn put_back(&self, loss: &Loss) -> io::Result<()> {
        self.state().with(|shadow| shadow.put_back(loss))
    }

    /// Notes that the node answers, so that its changes to the folder count from now on.
    pub(crate) fn note_serving(&self) -> io::Result<()> {
        self.activity().note_serving(&self.folder)
    }

    /// Notes that the node's processes have ended, so that its next start does not count.
    pub(crate) fn note_ended(&self) -> io::Result<()> {
        self.activity().note_ended(&self.folder)
    }

    /// Whether the node has changed the folder while it served, since this was last asked. Its
    /// processes must be gone.
    pub(crate) fn take_written(&self) -> io::Result<bool> {
        self.note_ended()?;
        let activity = std::mem::take(&mut *self.activity());
        Ok(matches!(activity, FolderActivity::Written))
    }

    pub(crate) fn last_sync(&self) -> Option<Instant> {
        self.state().last_sync
    }

    /// For each disk rule that is stricter than ext4, the paths that it has changed so far.
    pub(crate) fn effects(&self) -> io::Result<BTreeMap<DiskRule, BTreeSet<PathBuf>>> {
        self.state().with(|shadow| Ok(shadow.effects().clone()))
    }

    /// Tells the model of durable data that an intercepted sync is about to fail.
    pub(super) fn fail(&self, call: &StoppedCall) {
        // An error stays in the state, and the next power loss reports it.
        let _ = self.state().with(|shadow| {
            finish_writes_before(call, shadow)?;
            notices::read(call)?
                .iter()
                .try_for_each(|notice| match notice {
                    FileEffect::Sync(path, seen, _) => shadow.fail_sync(path, seen),
                    _ => Ok(()),
                })
        });
    }

    /// Applies an intercepted call to the model of durable data. A sync then succeeds without
    /// reaching the real disk; the kernel executes other calls.
    pub(super) fn follow(&self, call: &StoppedCall) -> Decision {
        let effects = self.state().note(call);
        let is_sync = matches!(
            effects[..],
            [
                FileEffect::Sync(..) | FileEffect::SyncMapped(..) | FileEffect::SyncAll,
                ..
            ]
        );
        // Only the kernel can complete an asynchronous request.
        if is_sync && libc::c_long::from(call.number) != libc::SYS_io_submit {
            Decision::Succeed
        } else {
            Decision::Proceed
        }
    }

    /// Applies a plain write to the model of durable data. Returns whether it syncs itself.
    pub(super) fn follow_write(&self, call: &StoppedCall) -> bool {
        let mut state = self.state();
        // Most programs never open such a descriptor, and their writes need no look into `/proc`.
        let may_sync = libc::c_long::from(call.number) == libc::SYS_pwritev2
            || state
                .shadow
                .as_ref()
                .is_ok_and(Shadow::expects_synced_writes);
        may_sync && !state.note(call).is_empty()
    }

    /// Lets `time` pass in the model of durable data, which commits and writes back periodically.
    pub(super) fn age(&self, time: Duration) {
        // An error stays in the state, and the next power loss reports it.
        let _ = self.state().with(|shadow| shadow.age(time));
    }

    fn activity(&self) -> MutexGuard<'_, FolderActivity> {
        self.activity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(|poisoned| {
            let mut state = poisoned.into_inner();
            state.shadow = Err("the tracking of unsynced data has panicked".to_owned());
            state
        })
    }
}

impl State {
    /// Applies an intercepted call to the shadow, and returns its effects.
    fn note(&mut self, call: &StoppedCall) -> Vec<FileEffect> {
        let effects = self.with(|shadow| {
            finish_writes_before(call, shadow)?;
            let effects = notices::read(call)?;
            effects.iter().try_for_each(|effect| shadow.note(effect))?;
            Ok(effects)
        });
        // An error stays in the state, and the next power loss reports it.
        let effects = effects.unwrap_or_default();

        let is_sync = |effect: &FileEffect| {
            matches!(
                effect,
                FileEffect::Sync(..)
                    | FileEffect::SyncMapped(..)
                    | FileEffect::SyncAll
                    | FileEffect::WriteThrough(..)
            )
        };
        if effects.iter().any(is_sync) {
            self.last_sync = Some(Instant::now());
        }
        effects
    }

    /// Runs `work` on the shadow. After one error, every later call returns that error.
    fn with<T>(&mut self, work: impl FnOnce(&mut Shadow) -> io::Result<T>) -> io::Result<T> {
        let shadow = self
            .shadow
            .as_mut()
            .map_err(|error| io::Error::other(error.clone()))?;
        work(shadow).inspect_err(|error| self.shadow = Err(error.to_string()))
    }
}

/// Tells the shadow that the earlier writes of the calling thread, and of idle or ended ones, are
/// over.
fn finish_writes_before(call: &StoppedCall, shadow: &mut Shadow) -> io::Result<()> {
    shadow.finish_writes(|thread| {
        thread == call.thread || Caller::of_thread(thread).is_outside_writes()
    })
}
