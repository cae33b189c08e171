//! The trait that pairs a fault with its heal.

use testimony_engine::BoxFuture;
use testimony_engine::fault::idleness::Idleness;
pub(crate) use testimony_engine::journal::UNSUPPORTED;

use super::verification::Seen;

/// The reason why a fault of links cannot be verified.
pub(crate) const ALL_CUT: &str = "cannot verify the fault: all its links are cut";

/// One occurrence of a fault that lasts, with everything that its heal must remember.
///
/// `inject` and `heal` may wait without a limit: the run drops their futures at the
/// `verify_timeout`.
pub(crate) trait Injection: Send {
    /// Applies the fault, and verifies that it took effect.
    fn inject(&mut self) -> BoxFuture<'_, Seen>;

    /// Undoes the fault, and verifies that. It is also called after `inject` has failed or timed
    /// out halfway, and again after it has failed itself.
    fn heal(&mut self) -> BoxFuture<'_, Seen>;

    /// After the heal: whether the fault has hit nothing.
    fn idleness(&self) -> Option<Idleness> {
        None
    }

    /// If the fault would outlive the run: what the user must do when its last heal fails.
    fn manual_heal(&self) -> Option<String> {
        None
    }
}

/// A fault that the lab has prepared but not yet injected.
pub(crate) enum Prepared {
    Lasting(Box<dyn Injection>),
    /// Work that needs no heal, for an action that [is
    /// instant](testimony_engine::Action::is_instant).
    Instant(BoxFuture<'static, Seen>),
}

impl Prepared {
    pub(crate) fn lasting(injection: impl Injection + 'static) -> Self {
        Prepared::Lasting(Box::new(injection))
    }

    pub(crate) fn instant(work: impl Future<Output = Seen> + Send + 'static) -> Self {
        Prepared::Instant(Box::pin(work))
    }
}
