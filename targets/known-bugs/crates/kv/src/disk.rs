//! A durable log of entries, and named values beside it, in one journal.
//!
//! Each line of the journal is one list of changes, so a crash keeps all of them or none. A change
//! can be read as soon as it is written, and changes become durable in the order of their writing.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::ops::RangeBounds;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, mpsc};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{decode, encode};

/// The journal is rewritten once it has grown by this many bytes.
const GROWTH_MAX: usize = 1 << 20;
const FAILED: &str = "the disk has failed";

/// One change of the disk. Values and entries are JSON texts.
#[derive(Debug, Serialize, Deserialize)]
pub enum Change {
    Set(String, String),
    Put(u64, String),
    /// Removes the entries from the first index up to the second, which stays.
    Remove(u64, u64),
}

impl Change {
    pub fn set(name: &str, value: &impl Serialize) -> Change {
        Change::Set(name.to_owned(), encode(value))
    }

    pub fn put(index: u64, entry: &impl Serialize) -> Change {
        Change::Put(index, encode(entry))
    }
}

type Callback = Box<dyn FnOnce() + Send>;

/// The disk of one node. All clones are the same disk.
#[derive(Clone)]
pub struct Disk {
    journal: Arc<Mutex<Journal>>,
    waiting: mpsc::Sender<Callback>,
}

struct Journal {
    folder: PathBuf,
    file: Arc<File>,
    growth: usize,
    content: Content,
}

#[derive(Default)]
struct Content {
    values: BTreeMap<String, String>,
    entries: BTreeMap<u64, String>,
}

impl Disk {
    pub(crate) fn open(folder: &Path) -> Disk {
        let bytes = match fs::read(folder.join("journal")) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            bytes => bytes.expect(FAILED),
        };
        let mut content = Content::default();
        // A crash can tear what was not synced, and nothing after that place was synced either.
        let lines = bytes.split(|byte| *byte == b'\n');
        for changes in lines.map_while(|line| serde_json::from_slice(line).ok()) {
            content.change(changes);
        }
        let journal = Arc::new(Mutex::new(Journal {
            folder: folder.to_owned(),
            file: content.rewrite(folder),
            growth: 0,
            content,
        }));
        let (waiting, callbacks) = mpsc::channel::<Callback>();
        let disk = Disk { journal, waiting };
        let syncing = disk.clone();
        std::thread::spawn(move || {
            while let Ok(first) = callbacks.recv() {
                let group = Vec::from_iter([first].into_iter().chain(callbacks.try_iter()));
                syncing.sync();
                group.into_iter().for_each(|callback| callback());
            }
        });
        disk
    }

    pub fn get<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        self.journal()
            .content
            .values
            .get(name)
            .map(|value| decode(value))
    }

    /// The entries that the log has within a range of indexes.
    pub fn entries<T: DeserializeOwned>(&self, range: impl RangeBounds<u64>) -> Vec<T> {
        let journal = self.journal();
        let from = (range.start_bound().cloned(), std::ops::Bound::Unbounded);
        let entries = journal.content.entries.range(from);
        let within = entries.take_while(|(index, _)| range.contains(index));
        within.map(|(_, entry)| decode(entry)).collect()
    }

    pub fn first_entry<T: DeserializeOwned>(&self) -> Option<T> {
        let journal = self.journal();
        journal
            .content
            .entries
            .values()
            .next()
            .map(|entry| decode(entry))
    }

    pub fn last_entry<T: DeserializeOwned>(&self) -> Option<T> {
        let journal = self.journal();
        (journal.content.entries.values().next_back()).map(|entry| decode(entry))
    }

    /// Makes the changes, which are not durable yet.
    pub fn write(&self, changes: Vec<Change>) {
        let line = encode(&changes) + "\n";
        let mut journal = self.journal();
        or_exit((&*journal.file).write_all(line.as_bytes()));
        journal.content.change(changes);
        journal.growth += line.len();
        if journal.growth > GROWTH_MAX {
            journal.file = journal.content.rewrite(&journal.folder);
            journal.growth = 0;
        }
    }

    /// Blocks until everything that was written is durable.
    pub fn sync(&self) {
        let file = Arc::clone(&self.journal().file);
        or_exit(file.sync_data());
    }

    /// Calls back once everything that was written is durable, in the order of these requests.
    pub fn when_durable(&self, callback: impl FnOnce() + Send + 'static) {
        self.waiting.send(Box::new(callback)).expect(FAILED);
    }

    /// Makes the changes at once. The future is ready when they are durable.
    pub fn save(&self, changes: Vec<Change>) -> impl Future<Output = ()> + use<> {
        let (sender, durable) = tokio::sync::oneshot::channel();
        self.write(changes);
        self.when_durable(move || _ = sender.send(()));
        async { durable.await.expect(FAILED) }
    }

    fn journal(&self) -> MutexGuard<'_, Journal> {
        self.journal.lock().expect(FAILED)
    }
}

impl Content {
    fn change(&mut self, changes: Vec<Change>) {
        for change in changes {
            match change {
                Change::Set(name, value) => _ = self.values.insert(name, value),
                Change::Put(index, entry) => _ = self.entries.insert(index, entry),
                Change::Remove(from, to) => {
                    self.entries.retain(|index, _| !(from..to).contains(index))
                }
            }
        }
    }

    /// Replaces the journal by one durable line.
    fn rewrite(&self, folder: &Path) -> Arc<File> {
        let values = self.values.clone().into_iter();
        let entries = self.entries.clone().into_iter();
        let changes = (values.map(|(name, value)| Change::Set(name, value)))
            .chain(entries.map(|(index, entry)| Change::Put(index, entry)));
        let line = encode(&Vec::from_iter(changes)) + "\n";
        let mut file = or_exit(File::create(folder.join("next")));
        or_exit(file.write_all(line.as_bytes()));
        or_exit(file.sync_all());
        or_exit(fs::rename(folder.join("next"), folder.join("journal")));
        or_exit(File::open(folder).and_then(|folder| folder.sync_all()));
        Arc::new(file)
    }
}

/// Exits the process on a disk error, after which the file's content is unknown. A panic would end
/// only one task.
fn or_exit<T>(result: std::io::Result<T>) -> T {
    result.unwrap_or_else(|error| {
        eprintln!("{FAILED}: {error}");
        std::process::exit(1)
    })
}
