//! A thread in a node's network namespace, which runs the clients that are placed beside that node.
//!
//! A socket belongs to the namespace of the thread that opens it. Tasks that are spawned here open
//! theirs here, since the runtime has no other thread.

use std::io;
use std::path::PathBuf;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};

use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

use crate::os::process::enter_network;

/// The thread; it ends, and its tasks with it, when this is dropped.
#[derive(Debug)]
pub(crate) struct ClientThread {
    tasks: Handle,
    /// Dropped to end the thread.
    open: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl ClientThread {
    /// Starts a thread with its own runtime in the network namespace at the path `space`.
    pub(crate) fn open(space: PathBuf) -> io::Result<Self> {
        let (open, closed) = oneshot::channel::<()>();
        let (answer, answered) = mpsc::channel();
        let builder = thread::Builder::new().name("clients".to_owned());
        let thread = builder.spawn(move || {
            let ready = enter_network(&space)
                .and_then(|()| Builder::new_current_thread().enable_all().build());
            match ready {
                Ok(runtime) => {
                    let _ = answer.send(Ok(runtime.handle().clone()));
                    // This returns when the `ClientThread` drops the sender.
                    let _ = runtime.block_on(closed);
                }
                Err(error) => {
                    let _ = answer.send(Err(error));
                }
            }
        })?;

        let tasks = answered
            .recv()
            .map_err(|_| io::Error::other("the thread of a node's clients panicked"))??;
        Ok(ClientThread {
            tasks,
            open: Some(open),
            thread: Some(thread),
        })
    }

    /// The runtime handle that spawns tasks on this thread.
    pub(crate) fn tasks(&self) -> &Handle {
        &self.tasks
    }
}

impl Drop for ClientThread {
    fn drop(&mut self) {
        self.open = None;
        if let Some(thread) = self.thread.take() {
            // A task's panic was already reported to the code that awaited the task.
            let _ = thread.join();
        }
    }
}
