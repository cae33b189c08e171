//! The time limits of a run on real processes, and how much longer than planned its faults took.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::plan::Plan;
use crate::units::span;

/// Each limit is at least this many times the first start. A restart replays a log and competes
/// with the clients, so it can take longer than the first start did.
const FIRST_STARTS: u32 = 3;

/// How a run adapted to the speed of its machine and its nodes: the content of `stretch.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stretch {
    /// How long the cluster took to serve for the first time.
    #[serde(with = "span::text")]
    pub first_start: Duration,
    /// How long the first leader that a fault deposed took to be replaced. It is measured only in a
    /// plan with a [`Tempo`](crate::plan::Tempo).
    #[serde(
        default,
        with = "span::text_option",
        skip_serializing_if = "Option::is_none"
    )]
    pub first_failover: Option<Duration>,
    /// How long after the final reads the replicas were seen to be equal, if they were compared.
    #[serde(
        default,
        with = "span::text_option",
        skip_serializing_if = "Option::is_none"
    )]
    pub replicas_equal_after: Option<Duration>,
    /// How much longer than [`Plan::time`] the faults took.
    #[serde(with = "span::text")]
    pub stretched_by: Duration,
    /// How far the schedule may fall behind. A fault that has not begun by then breaks the run.
    #[serde(with = "span::text")]
    pub limit: Duration,
    /// The limit that applied in place of [`Plan::verify_timeout`].
    #[serde(with = "span::text")]
    pub verify_timeout: Duration,
    /// The limit that applied in place of [`Plan::recovery`].
    #[serde(with = "span::text")]
    pub recovery: Duration,
    /// The limit that applied in place of [`Plan::final_reads`].
    #[serde(with = "span::text")]
    pub final_reads: Duration,
    /// The limit that applied in place of [`Plan::start_wait`].
    #[serde(with = "span::text")]
    pub start_wait: Duration,
}

impl Stretch {
    /// The name of the file in a run's folder.
    pub const FILE: &'static str = "stretch.json";

    /// The limits of a run of `plan` whose cluster first served after `first_start`.
    pub fn new(plan: &Plan, first_start: Duration) -> Self {
        let least = least_limit(first_start);
        let verify_timeout = plan.verify_timeout.max(least);
        let recovery = plan.recovery.max(least);
        let faults = u32::try_from(plan.injections.len()).unwrap_or(u32::MAX);
        Stretch {
            first_start,
            first_failover: None,
            replicas_equal_after: None,
            stretched_by: Duration::ZERO,
            limit: (plan.time + recovery).saturating_add(verify_timeout.saturating_mul(faults)),
            verify_timeout,
            recovery,
            final_reads: plan.final_reads.max(least),
            start_wait: plan.start_wait.max(least),
        }
    }
}

/// The shortest limit that suits a cluster with this first start. Messages quote it, so it is
/// rounded up to a tenth of a second.
pub(crate) fn least_limit(first_start: Duration) -> Duration {
    let tenths = first_start
        .saturating_mul(FIRST_STARTS)
        .as_millis()
        .div_ceil(100);
    Duration::from_millis(u64::try_from(tenths * 100).unwrap_or(u64::MAX))
}
