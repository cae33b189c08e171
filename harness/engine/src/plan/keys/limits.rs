//! The values that a key may have.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::rows;
use crate::fault::FaultKind;
use crate::plan::Plan;
use crate::plan::PlanError;
use crate::units::span;

/// The most client processes at a time.
pub(super) const CLIENTS_MAX: u32 = 1_000;
/// The longest of any span in a plan.
const SPAN_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Gives the value of a key in a plan, if it has one.
type ValueIn<T> = fn(&Plan) -> Option<T>;

/// The limit on a key's value, beyond that of its type.
pub(super) enum Limit {
    None,
    Count {
        value: ValueIn<u32>,
        range: RangeInclusive<u32>,
        advice: &'static str,
    },
    /// A number from 0 to 1.
    Share(ValueIn<f64>),
    /// A duration of up to a week.
    Span(ValueIn<Duration>),
    /// A duration above zero, of up to a week.
    PositiveSpan(ValueIn<Duration>),
    Other(fn(&Plan) -> Option<Excess>),
}

/// A value beyond its key's limit.
pub(super) struct Excess {
    value: String,
    advice: &'static str,
}

impl Plan {
    /// Refuses the first key whose value is beyond its limit.
    pub(in crate::plan) fn check_limits(&self) -> Result<(), PlanError> {
        for row in rows() {
            if let Some(excess) = row.limit.excess_in(self) {
                return Err(PlanError::Size {
                    field: row.name,
                    value: excess.value,
                    problem: excess.advice,
                });
            }
        }
        Ok(())
    }
}

impl Limit {
    pub(super) const fn percent(value: ValueIn<u32>) -> Limit {
        Limit::Count {
            value,
            range: 0..=100,
            advice: "a percentage is 0 to 100",
        }
    }

    /// Checks a value of the plan against this limit. Returns the value and advice if it is out of
    /// range, and `None` if it is valid or not set.
    fn excess_in(&self, plan: &Plan) -> Option<Excess> {
        match self {
            Limit::None => None,
            Limit::Count {
                value,
                range,
                advice,
            } => out_of_range(value(plan)?, range, advice),
            Limit::Share(value) => {
                out_of_range(value(plan)?, &(0.0..=1.0), "give a share from 0 to 1")
            }
            Limit::PositiveSpan(value) if value(plan)?.is_zero() => Some(Excess {
                value: "0s".to_owned(),
                advice: "give a duration above zero, for example 1s",
            }),
            Limit::Span(value) | Limit::PositiveSpan(value) => too_long(value(plan)?),
            Limit::Other(excess_in) => excess_in(plan),
        }
    }
}

/// Refuses a number outside `range`.
fn out_of_range<T: Copy + PartialOrd + ToString>(
    number: T,
    range: &RangeInclusive<T>,
    advice: &'static str,
) -> Option<Excess> {
    if range.contains(&number) {
        return None;
    }
    Some(Excess {
        value: number.to_string(),
        advice,
    })
}

/// Refuses a duration of more than a week.
fn too_long(duration: Duration) -> Option<Excess> {
    if duration <= SPAN_MAX {
        return None;
    }
    Some(Excess {
        value: span::format(duration),
        advice: "a duration in a plan is at most one week",
    })
}

/// Refuses the key `disk` in a lab without power losses, where a run would pass without testing it.
pub(super) fn disk(plan: &Plan) -> Option<Excess> {
    if plan.keys.disk.is_empty() || FaultKind::PowerLoss.is_possible_in(&plan.lab) {
        return None;
    }
    Some(Excess {
        value: plan.keys.disk.clone().into(),
        advice: "only a lab with power losses has such a disk; set `lab` to \"netns\" or \"virtual\"",
    })
}
