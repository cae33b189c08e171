//! Catches a panic in a node's protocol code, so that it crashes that node and not the simulation.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    static IS_IN_A_CORE: Cell<bool> = const { Cell::new(false) };
    static IS_PRINTED: Cell<bool> = const { Cell::new(false) };
    /// The panics of the current call into protocol code, each with its file and line.
    static PANICS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// From now on the panic of a simulated node is not printed, and its finding names its file and
/// line instead. Shrinking would print it thousands of times. Other panics are printed as before.
pub fn keep_panics_quiet() {
    static HOOKED: Once = Once::new();
    HOOKED.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            if IS_IN_A_CORE.get()
                && let Some(place) = panic.location()
            {
                let text = format!("{place}: {}", message(panic.payload()));
                PANICS.with_borrow_mut(|panics| panics.push(text));
            }
            // Print only the first panic of a node, and only on request. Later ones mostly repeat
            // it.
            if !IS_IN_A_CORE.get() || IS_PRINTED.replace(false) {
                print(panic);
            }
        }));
    });
}

/// Runs `work`, and prints the first panic of a node with its backtrace, despite
/// [`keep_panics_quiet`].
pub fn with_panics_printed<T>(work: impl FnOnce() -> T) -> T {
    IS_PRINTED.set(true);
    let result = work();
    IS_PRINTED.set(false);
    result
}

/// The result of a call into a core, or the message of its panic.
pub(crate) fn caught<T>(call: impl FnOnce() -> T) -> Result<T, String> {
    IS_IN_A_CORE.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(call));
    IS_IN_A_CORE.set(false);

    match result {
        Ok(value) => {
            PANICS.with_borrow_mut(Vec::clear);
            Ok(value)
        }
        Err(cause) => {
            let last = PANICS.take().pop();
            Err(last.unwrap_or_else(|| message(&*cause).to_owned()))
        }
    }
}

/// Rethrows the first of the `panics` that tokio caught in a node's tasks, so that it crashes the
/// node.
#[cfg(feature = "async")]
pub(crate) fn resume_panic_of_task(panics: Vec<String>) {
    if let Some(first) = panics.into_iter().next() {
        panic::resume_unwind(Box::new(first));
    }
}

/// Has this thread, on which only a node's tasks run, keep their panics for [`take_panics`].
#[cfg(feature = "async")]
pub(crate) fn keep_panics_of_this_thread() {
    IS_IN_A_CORE.set(true);
}

#[cfg(feature = "async")]
pub(crate) fn take_panics() -> Vec<String> {
    PANICS.take()
}

fn message(cause: &(dyn Any + Send)) -> &str {
    let text = cause.downcast_ref::<&str>().copied();
    let text = text.or_else(|| cause.downcast_ref::<String>().map(String::as_str));
    text.unwrap_or("without a reason")
}
