//! One run: the cluster set up, the conductor's commands carried out in real time, all written
//! down.

pub(crate) mod host;
pub(crate) mod injections;
mod logs;
mod node_watch;
mod observer;
mod options;
pub(crate) mod own_test;
mod processes;
mod progress;
mod replicas;
mod run_loop;

use futures_util::future::LocalBoxFuture;
use testimony_engine::Plan;

use crate::lab::error::LabError;

pub(crate) use options::{BuildLab, BuiltLab};
pub use options::{Ended, LabOptions};
pub use progress::Progress;
use run_loop::RunLoop;

/// Carries a plan out in a lab. The future is boxed here so that it is compiled
/// here, and not with the program that awaits it.
pub(crate) fn perform(
    plan: &Plan,
    build: BuildLab,
    options: LabOptions,
) -> LocalBoxFuture<'_, Result<Ended, LabError>> {
    Box::pin(async move {
        RunLoop::start(plan, build, options)
            .await?
            .run_to_completion()
            .await
    })
}

#[cfg(test)]
pub(crate) mod tests;
