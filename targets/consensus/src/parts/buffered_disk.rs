//! Ready-made storage for protocols that write and read their records within a step.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::replica::{Disk, Output, Replica};

/// A [`Disk`] that keeps every record, in the order of the saves.
pub type Records<T> = Vec<T>;

impl<T: Clone> Disk for Records<T> {
    type Record = T;

    fn save(&mut self, record: &T) {
        self.push(record.clone());
    }
}

/// A [`Disk`] as a running node sees it: a record can be read as soon as it is written, and becomes
/// durable after a [`flush`](Self::flush). All clones are the same storage, so the protocol can own
/// one while its adapter flushes another.
#[derive(Clone)]
pub struct BufferedDisk<D: Disk> {
    shared: Arc<Mutex<Buffered<D>>>,
}

struct Buffered<D: Disk> {
    contents: D,
    unsaved: Vec<D::Record>,
}

impl<D: Disk> BufferedDisk<D> {
    /// The storage of a node that starts with this disk.
    pub fn new(disk: &D) -> Self {
        let buffered = Buffered {
            contents: disk.clone(),
            unsaved: Vec::new(),
        };
        BufferedDisk {
            shared: Arc::new(Mutex::new(buffered)),
        }
    }

    /// Adds a record.
    pub fn write(&self, record: D::Record) {
        let mut buffered = self.lock();
        buffered.contents.save(&record);
        buffered.unsaved.push(record);
    }

    /// Calls `look` with everything that was written, flushed or not. `look` must not use this
    /// storage itself.
    pub fn read<T>(&self, look: impl FnOnce(&D) -> T) -> T {
        look(&self.lock().contents)
    }

    /// Adds a save for each record that was written since the last flush.
    pub fn flush<R: Replica<Record = D::Record>>(&self, outputs: &mut Vec<Output<R>>) {
        outputs.extend(self.lock().unsaved.drain(..).map(Output::Save));
    }

    fn lock(&self) -> MutexGuard<'_, Buffered<D>> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
