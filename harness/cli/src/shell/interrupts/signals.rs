//! Receives the signals of the operating system.

use std::future::poll_fn;
use std::sync::Once;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::Poll;
use std::{io, mem, ptr};

use tokio::runtime::Builder;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::shell::program;

/// The exit code of a program that Ctrl-C has ended.
const INTERRUPTED: i32 = 130;

/// Counts the signals from now on. If `exits` is set, the second signal ends this process.
pub(super) fn count_in(count: &'static AtomicU32, exits: bool) {
    static LISTENS: Once = Once::new();
    if program::is_running() {
        // If no handler can be installed, an interrupt ends the process as it did before.
        LISTENS.call_once(|| drop(start(count, exits)));
    }
}

/// The listeners for SIGINT, SIGTERM and perhaps SIGHUP in a tokio runtime.
pub(crate) struct Signals(Vec<Signal>);

impl Signals {
    /// Listens in the present runtime.
    pub(crate) fn new(with_hangup: bool) -> io::Result<Self> {
        let hangup = with_hangup.then(SignalKind::hangup);
        let kinds = [SignalKind::interrupt(), SignalKind::terminate()];
        let signals = kinds.into_iter().chain(hangup).map(signal);
        Ok(Signals(signals.collect::<io::Result<_>>()?))
    }

    /// Waits for the next of these signals.
    pub(crate) async fn next(&mut self) {
        poll_fn(|context| {
            let mut signals = self.0.iter_mut();
            if signals.any(|signal| signal.poll_recv(context).is_ready()) {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
    }
}

fn start(count: &'static AtomicU32, exits: bool) -> io::Result<()> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let mut signals = {
        let _inside = runtime.enter();
        Signals::new(!exits && !ignores_hangups())?
    };
    let counting = async move {
        loop {
            signals.next().await;
            if count.fetch_add(1, Ordering::Relaxed) > 0 && exits {
                std::process::exit(INTERRUPTED);
            }
        }
    };
    std::thread::spawn(move || runtime.block_on(counting));
    Ok(())
}

/// Whether this process was started by `nohup`. A handler would undo that.
#[expect(unsafe_code, reason = "sigaction has no safe wrapper")]
fn ignores_hangups() -> bool {
    // SAFETY: zeros are a valid `sigaction`. Without a new action, the call only fills it in.
    unsafe {
        let mut action: libc::sigaction = mem::zeroed();
        libc::sigaction(libc::SIGHUP, ptr::null(), &raw mut action) == 0
            && action.sa_sigaction == libc::SIG_IGN
    }
}
