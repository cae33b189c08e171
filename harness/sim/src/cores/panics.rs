//! Catches the panic of a core, which is the crash of one node and not of the simulation.

use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    static IS_IN_A_CORE: Cell<bool> = const { Cell::new(false) };
    /// The file and line of the last panic in a core.
    static PLACE: Cell<Option<String>> = const { Cell::new(None) };
}

/// From now on the panic of a simulated node is not printed, and its finding names its file and
/// line instead. Shrinking would print it thousands of times. Other panics are printed as before.
pub fn keep_panics_quiet() {
    static HOOKED: Once = Once::new();
    HOOKED.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| match IS_IN_A_CORE.get() {
            true => PLACE.set(panic.location().map(ToString::to_string)),
            false => print(panic),
        }));
    });
}

/// The result of a call into a core, or the message of its panic.
pub(crate) fn caught<T>(call: impl FnOnce() -> T) -> Result<T, String> {
    IS_IN_A_CORE.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(call));
    IS_IN_A_CORE.set(false);
    result.map_err(|cause| {
        let text = cause.downcast_ref::<&str>().copied();
        let text = text.or_else(|| cause.downcast_ref::<String>().map(String::as_str));
        let text = text.unwrap_or("without a reason");
        match PLACE.take() {
            Some(place) => format!("{place}: {text}"),
            None => text.to_owned(),
        }
    })
}
