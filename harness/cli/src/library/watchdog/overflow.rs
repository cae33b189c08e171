//! Holds a thread that has overflowed its stack until the watchdog has said in which run.
//!
//! After the report the process aborts as usual. It cannot go on, because the thread may hold the
//! allocator's lock.

#![expect(unsafe_code, reason = "only a signal handler learns of an overflow")]

use std::cell::Cell;
use std::marker::PhantomData;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Once, OnceLock};
use std::{mem, ptr};

use libc::{c_int, c_void, siginfo_t};

/// The signals of a stack overflow. Linux sends the first, and macOS either.
const SIGNALS: [c_int; 2] = [libc::SIGSEGV, libc::SIGBUS];
/// The longest that a faulting thread is held, since the watchdog may be waiting for one of its
/// locks.
const HELD_SECONDS_MAX: u32 = 70;

static EARLIER_HANDLERS: OnceLock<[libc::sigaction; 2]> = OnceLock::new();

thread_local! {
    /// The fault flags of this thread's run. It has no destructor and no lazy initialiser, so a
    /// signal handler may read it.
    static FAULT: Cell<*const MemoryFault> = const { Cell::new(ptr::null()) };
}

/// The flags by which the signal handler reports a memory fault, and the watchdog confirms that it
/// has printed it.
#[derive(Debug, Default)]
pub(super) struct MemoryFault {
    pub(super) has_happened: AtomicBool,
    pub(super) is_reported: AtomicBool,
}

/// While this guard lives, a memory fault blocks its thread until the watchdog has reported it.
pub(super) struct FaultGuard {
    _fault: Arc<MemoryFault>,
    _of_this_thread: PhantomData<*const ()>,
}

impl FaultGuard {
    pub(super) fn new(fault: Arc<MemoryFault>) -> Self {
        static INSTALLED: Once = Once::new();
        INSTALLED.call_once(install);
        FAULT.set(Arc::as_ptr(&fault));
        FaultGuard {
            _fault: fault,
            _of_this_thread: PhantomData,
        }
    }
}

impl Drop for FaultGuard {
    fn drop(&mut self) {
        FAULT.set(ptr::null());
    }
}

fn install() {
    let earlier = SIGNALS.map(|signal| {
        // SAFETY: zeros are a valid `sigaction`, and the handler has the form of SA_SIGINFO.
        unsafe {
            let mut ours: libc::sigaction = mem::zeroed();
            let mut earlier: libc::sigaction = mem::zeroed();
            ours.sa_sigaction = hold as *const () as usize;
            // Run the handler on the alternate signal stack, which the standard library gives each
            // of its threads.
            ours.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
            libc::sigaction(signal, &ours, &mut earlier);
            earlier
        }
    });
    EARLIER_HANDLERS.get_or_init(|| earlier);
}

extern "C" fn hold(_signal: c_int, _info: *mut siginfo_t, _context: *mut c_void) {
    // SAFETY: the pointer is null unless a guard of this thread keeps its target alive.
    if let Some(fault) = unsafe { FAULT.get().as_ref() } {
        fault.has_happened.store(true, SeqCst);
        for _ in 0..HELD_SECONDS_MAX {
            if fault.is_reported.load(SeqCst) {
                break;
            }
            // SAFETY: `sleep` may be called in a signal handler.
            unsafe { libc::sleep(1) };
        }
    }
    // Restore the earlier handlers. When this one returns, the fault happens again and goes to
    // them.
    for (signal, earlier) in SIGNALS
        .iter()
        .zip(EARLIER_HANDLERS.get().into_iter().flatten())
    {
        // SAFETY: the kernel has given us this action, and a signal handler may set one.
        unsafe { libc::sigaction(*signal, earlier, ptr::null_mut()) };
    }
}
