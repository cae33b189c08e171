//! Hears the signals that ask this program to end, so that it can heal its faults and say what it
//! has found: Ctrl-C, the SIGTERM of `timeout` or a cancelled job, and the SIGHUP of a closed
//! terminal.

use std::future::poll_fn;
use std::sync::Once;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::Poll;
use std::{fs, io};

use tokio::runtime::Builder;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// What a shell reports of a program that Ctrl-C has ended.
const INTERRUPTED: i32 = 130;

static COUNT: AtomicU32 = AtomicU32::new(0);

/// What the second interrupt does.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Second {
    /// It ends this process, which has nothing to clean up.
    Exits,
    IsCounted,
}

/// From now on an interrupt is counted, and no longer ends this process.
pub(crate) fn listen(second: Second) {
    static LISTENS: Once = Once::new();
    // If no handler can be installed, an interrupt ends the process as it did before.
    LISTENS.call_once(|| drop(start(second)));
}

/// How many interrupts have come.
pub(crate) fn count() -> u32 {
    COUNT.load(Ordering::Relaxed)
}

/// The signals, as a runtime receives them.
pub(crate) struct Signals(Vec<Signal>);

impl Signals {
    /// Listens in the present runtime.
    pub(crate) fn new(with_hangup: bool) -> io::Result<Self> {
        let hangup = with_hangup.then(SignalKind::hangup);
        let kinds = [SignalKind::interrupt(), SignalKind::terminate()];
        let signals = kinds.into_iter().chain(hangup).map(signal);
        Ok(Signals(signals.collect::<io::Result<_>>()?))
    }

    /// Waits for the next one.
    pub(crate) async fn next(&mut self) {
        poll_fn(|context| {
            let mut signals = self.0.iter_mut();
            match signals.any(|it| it.poll_recv(context).is_ready()) {
                true => Poll::Ready(()),
                false => Poll::Pending,
            }
        })
        .await;
    }
}

fn start(second: Second) -> io::Result<()> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let mut signals = {
        let _inside = runtime.enter();
        Signals::new(second == Second::IsCounted && !ignores_hangups())?
    };
    let counting = async move {
        loop {
            signals.next().await;
            if COUNT.fetch_add(1, Ordering::Relaxed) > 0 && second == Second::Exits {
                std::process::exit(INTERRUPTED);
            }
        }
    };
    std::thread::spawn(move || runtime.block_on(counting));
    Ok(())
}

/// Whether this process was started by `nohup`, as far as Linux tells. A handler would undo that.
fn ignores_hangups() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|it| it.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|it| u64::from_str_radix(it.trim(), 16).ok());
    // SIGHUP is signal 1, and so the lowest bit.
    mask.is_some_and(|it| it & 1 == 1)
}
