//! Times as people write them: numbers in one unit for the whole file, or dates.

use crate::account::ledger::Ledger;
use crate::account::{Concern, Doubt};
use crate::events::place::{Place, excerpt};
use crate::events::recording::Warning;
use crate::reading::date;
use crate::reading::definition::Entry;
use crate::reading::errors::{ReadError, ReadProblem};
use crate::reading::fields::Unit;
use crate::reading::outcomes::word_of;
use crate::value::Value;
use crate::value::decimal::billionths;

/// A number in steps of a billionth.
type Fine = i128;

const FINE: Fine = 1_000_000_000;

/// A time as it stands in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moment {
    /// In nanoseconds: a date, or a number whose name tells the unit.
    Known(i128),
    /// In the unit of the file.
    Counted(Fine),
}

impl Moment {
    /// The time that a value says; `Ok(None)` if it says that there is none.
    #[inline(always)]
    pub(super) fn of(value: &Value, unit: Option<Unit>) -> Result<Option<Self>, ReadProblem> {
        Ok(match (value, unit) {
            // Some programs write this as the end of a call that never returned.
            (Value::Int(i64::MAX), _) => None,
            (Value::Int(number), Some(unit)) => {
                Some(Moment::Known(i128::from(*number) * unit.nanoseconds()))
            }
            (Value::Int(number), None) => Some(Moment::Counted(Fine::from(*number) * FINE)),
            _ => return Moment::of_other(value, unit),
        })
    }

    fn of_other(value: &Value, unit: Option<Unit>) -> Result<Option<Self>, ReadProblem> {
        let number = match value {
            Value::Null => return Ok(None),
            Value::Number(digits) => billionths(digits),
            Value::Str(text) if text.trim().is_empty() => return Ok(None),
            Value::Str(text) => match billionths(text.trim()) {
                // Go's year 1 is no time.
                None if text.starts_with("0001-01-01") => return Ok(None),
                None => {
                    let date = date::nanoseconds(text.trim()).ok_or_else(|| no_time(text));
                    return date.map(|date| Some(Moment::Known(date)));
                }
                number => number,
            },
            _ => None,
        };
        let number = number.ok_or_else(|| no_time(&value.to_string()))?;
        Ok(Some(match unit {
            Some(unit) => Moment::Known(number.saturating_mul(unit.nanoseconds()) / FINE),
            None => Moment::Counted(number),
        }))
    }

    /// Whether it is in the unit of the file, whatever that is.
    pub(super) fn is_counted(self) -> bool {
        matches!(self, Moment::Counted(_))
    }

    /// Whether it is a date of our days, so that its unit is known.
    pub(super) fn is_date(self) -> bool {
        match self {
            Moment::Known(_) => true,
            Moment::Counted(number) => Unit::of_date(number / FINE).is_some(),
        }
    }

    /// The time so much later.
    pub(super) fn after(self, duration: Moment) -> Option<Self> {
        match (self, duration) {
            (Moment::Known(start), Moment::Known(took)) => {
                Some(Moment::Known(start.saturating_add(took)))
            }
            (Moment::Counted(start), Moment::Counted(took)) => {
                Some(Moment::Counted(start.saturating_add(took)))
            }
            (Moment::Counted(start), Moment::Known(took)) => {
                let took = took.saturating_mul(FINE) / Unit::of_date(start / FINE)?.nanoseconds();
                Some(Moment::Counted(start.saturating_add(took)))
            }
            _ => None,
        }
    }

    /// The time so much earlier.
    pub(super) fn before(self, duration: Moment) -> Option<Self> {
        self.after(match duration {
            Moment::Known(took) => Moment::Known(took.saturating_neg()),
            Moment::Counted(took) => Moment::Counted(took.saturating_neg()),
        })
    }

    /// A number that orders the times of one field.
    pub(super) fn number(self) -> i128 {
        let (Moment::Known(number) | Moment::Counted(number)) = self;
        number
    }

    /// Whether it is -1, in any unit.
    fn is_minus_one(self) -> bool {
        match self {
            Moment::Known(time) => time < 0 && Unit::ALL.iter().any(|it| time == -it.nanoseconds()),
            Moment::Counted(number) => number == -FINE,
        }
    }

    /// Whether an operation that starts then has not ended at this time: 0 and -1 stand for
    /// "never".
    pub(super) fn is_never(self, start: Moment) -> bool {
        let (end, is_alike) = (self.number(), self.is_counted() == start.is_counted());
        end <= 0 && end < start.number() && is_alike && (start.number() >= 0 || self.is_minus_one())
    }
}

fn no_time(found: &str) -> ReadProblem {
    ReadProblem::Expected {
        expected: "a time: a number, or a date such as 2026-01-31T12:00:00.000Z",
        found: excerpt(found),
    }
}

/// A time with all its digits.
pub(super) struct WrittenTime<'a> {
    pub(super) value: &'a Value,
    pub(super) unit: Option<Unit>,
    pub(super) place: Place,
}

/// A time in nanoseconds, with the fraction that a history cannot keep.
struct ExactTime {
    whole: i128,
    rest: f64,
    /// The error that floating-point arithmetic may have left in it, as in 0.30000000000000004.
    noise: f64,
    place: Place,
}

impl ExactTime {
    fn of(time: &WrittenTime<'_>, unit: Unit) -> Option<Self> {
        let text = word_of(time.value);
        let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((&text, "0"));
        let exponent =
            i64::from(exponent.parse::<i32>().ok()?) + i64::from(unit.nanoseconds().ilog10());
        let nanoseconds = format!("{digits}e{exponent}");
        let fine = billionths(&nanoseconds)?;
        let rounded: f64 = nanoseconds.parse().ok()?;
        let significant = digits.trim_matches(['-', '0', '.']).replace('.', "").len();
        // A floating-point number is printed with at most 17 digits.
        let error = if significant <= 17 { 1e-14 } else { 0.0 };
        Some(ExactTime {
            whole: fine / FINE,
            rest: if fine == 0 {
                rounded
            } else {
                (fine % FINE) as f64 / 1e9
            },
            noise: rounded.abs() * error,
            place: time.place,
        })
    }
}

/// The range and the unit of a file's times.
#[derive(Default)]
pub(super) struct Clock {
    /// The least and the greatest number without a unit, and where they stand.
    counted: Option<[(Fine, Place); 2]>,
    /// The earliest time whose unit is known.
    known: Option<(i128, Place)>,
    has_fractions: bool,
    /// Whether times go below zero, as Java's `nanoTime` may.
    is_below_zero: bool,
    /// The unit of numbers that are not dates, where the format suggests one.
    pub(super) usual: Option<Unit>,
    /// The unit of numbers, once the first records have shown it.
    unit: Option<Unit>,
}

impl Clock {
    /// Takes note of a time.
    pub(super) fn see(&mut self, moment: Moment, place: Place) {
        self.is_below_zero |= moment.number() < 0;
        match moment {
            Moment::Known(time) => {
                let earliest = self.known.get_or_insert((time, place));
                earliest.0 = earliest.0.min(time);
            }
            Moment::Counted(number) => {
                let [least, most] = self.counted.get_or_insert([(number, place); 2]);
                if number < least.0 {
                    *least = (number, place);
                }
                if number > most.0 {
                    *most = (number, place);
                }
                self.has_fractions |= number % FINE != 0;
            }
        }
    }

    /// Whether the time of an event is one. Jepsen writes -1 for "unknown", unless other times
    /// have shown that the clock goes below zero.
    pub(super) fn knows(&self, moment: Moment) -> bool {
        self.is_below_zero || !moment.is_minus_one()
    }

    /// Whether the numbers so far may count the usual nanoseconds. No test is over within a
    /// millisecond.
    fn has_usual_span(&self) -> bool {
        self.counted
            .is_some_and(|[(least, _), (most, _)]| most.saturating_sub(least) >= 1_000_000 * FINE)
    }

    /// The first records have been seen. Refuses their times if whole nanoseconds cannot tell them
    /// apart.
    pub(super) fn settle(&mut self, times: &[WrittenTime<'_>]) -> Result<(), ReadError> {
        if self.has_fractions && !self.has_usual_span() {
            self.usual = None;
        }
        let mut exact = Vec::new();
        for time in times {
            let unit = time.unit.unwrap_or_else(|| self.suggested());
            exact.extend(ExactTime::of(time, unit));
        }
        exact.sort_by(|one, other| {
            one.whole
                .cmp(&other.whole)
                .then(one.rest.total_cmp(&other.rest))
        });
        for pair in exact.windows(2) {
            if let [earlier, later] = pair
                && earlier.whole == later.whole
                && later.rest - earlier.rest > later.noise.min(earlier.noise)
            {
                let place = later.place;
                let why = "this time differs from another by less than a nanosecond, so their \
                           order would be lost; name a larger unit (--time-unit), or multiply \
                           the times";
                let problem = ReadProblem::CannotObey(why.into());
                return Err(ReadError { place, problem });
            }
        }
        Ok(())
    }

    /// The unit that the numbers so far suggest.
    fn suggested(&self) -> Unit {
        let date = self
            .counted
            .and_then(|[least, _]| Unit::of_date(least.0 / FINE));
        date.or(self.usual).unwrap_or(match self.has_fractions {
            true => Unit::Seconds,
            false => Unit::Nanoseconds,
        })
    }

    /// Takes note of a time, and returns it in nanoseconds. The times seen before the first call
    /// decide the unit.
    pub(super) fn nanoseconds(&mut self, moment: Moment, place: Place) -> i128 {
        self.see(moment, place);
        match moment {
            Moment::Known(time) => time,
            Moment::Counted(number) => {
                let unit = self.unit.unwrap_or_else(|| self.suggested());
                self.unit = Some(unit);
                number.saturating_mul(unit.nanoseconds()) / FINE
            }
        }
    }

    /// A time in 64 bits. One below zero wraps around, until [`Clock::zero`] is taken off.
    pub(super) fn wrapped(&self, time: i128) -> u64 {
        let signed = || time.clamp(i64::MIN.into(), i64::MAX.into());
        match self.is_below_zero {
            true => i64::try_from(signed()).unwrap_or(0).cast_unsigned(),
            false => u64::try_from(time).unwrap_or(u64::MAX),
        }
    }

    /// Takes note of the time of an event, and returns it if it is one.
    #[inline]
    pub(super) fn of_event(&mut self, moment: Moment, place: Place) -> Option<u64> {
        let time = self
            .knows(moment)
            .then(|| self.nanoseconds(moment, place))?;
        Some(self.wrapped(time))
    }

    /// Checks that all times have one unit, and returns the first if they are dates or go below
    /// zero, else 0.
    pub(super) fn zero(&self) -> Result<u64, ReadError> {
        let start = match self.counted {
            None => {
                let start = self.known.map_or(0, |(earliest, _)| earliest);
                Unit::of_date(start).map_or(start.min(0), |_| start)
            }
            Some([least, most]) => {
                let units = [least, most].map(|(number, _)| Unit::of_date(number / FINE));
                // Nanoseconds since a start pass through the range of dates in seconds.
                let are_counted = units[0].is_none() && self.usual.is_some();
                if (units[0] != units[1] && !are_counted) || self.known.is_some() {
                    let line = self.known.map_or(least.1, |(_, place)| place).line;
                    let (place, problem) = (most.1, ReadProblem::TimesOfTwoUnits { line });
                    return Err(ReadError { place, problem });
                }
                let latest = most.0.saturating_mul(self.suggested().nanoseconds()) / FINE;
                let is_cut = self.usual.is_some() && units[0].is_none() && !self.has_usual_span();
                let loses_digits = self.has_fractions && (is_cut || latest > u64::MAX.into());
                if loses_digits || self.unit.is_some_and(|unit| unit != self.suggested()) {
                    let (place, problem) = (most.1, ReadProblem::TimesWithoutUnit);
                    return Err(ReadError { place, problem });
                }
                let start = least.0.saturating_mul(self.suggested().nanoseconds()) / FINE;
                units[0].map_or(start.min(0), |_| start)
            }
        };
        // All such times would become one instant.
        if let Some((earliest, place)) = self.known
            && !(i64::MIN.into()..u64::MAX.into()).contains(&earliest)
        {
            let expected = "times within 292 years of zero (is their unit right?)";
            let found = format!("{earliest} ns").into();
            return Err(ReadError {
                place,
                problem: ReadProblem::Expected { expected, found },
            });
        }
        Ok(self.wrapped(start))
    }

    /// Doubts a unit that nothing tells, and returns the warning about it. Only a promise that
    /// names a duration depends on the unit, and an error of the clocks.
    pub(super) fn doubt(
        &self,
        first: Place,
        clock_error: u64,
        ledger: &mut Ledger,
    ) -> Result<Option<Warning>, ReadError> {
        let Some([least, most]) = self.counted else {
            return Ok(None);
        };
        let (unit, line) = (self.suggested(), first.line);
        let span = most.0.saturating_sub(least.0) / FINE;
        let is_usual = self.usual.is_some() && self.has_usual_span();
        if Unit::of_date(least.0 / FINE).is_some() || is_usual {
            return Ok(None);
        }
        if clock_error > 0 && self.usual.is_none() {
            let (place, problem) = (first, ReadProblem::TimesWithoutUnit);
            return Err(ReadError { place, problem });
        }
        let month = 30 * 86_400 * 1_000_000_000;
        let is_plausible = |other: &Unit| {
            let is_whole = *other == Unit::Nanoseconds && self.has_fractions;
            *other != unit && !is_whole && span.saturating_mul(other.nanoseconds()) < month
        };
        use Unit::{Microseconds, Milliseconds, Nanoseconds, Seconds};
        let others = [Milliseconds, Seconds, Microseconds, Nanoseconds];
        for other in others.into_iter().filter(is_plausible) {
            let question = format!("the times have no unit, and were read as {}", unit.name());
            let doubt = Doubt::new(Concern::Durations, line, question, Entry::Unit(other));
            let doubt = doubt.confirmed_by(Entry::Unit(unit));
            // In too small a unit, an error of the clocks makes all calls concurrent.
            if clock_error > 0 {
                ledger.doubt(Doubt {
                    concern: Concern::Pass,
                    ..doubt.clone()
                });
            }
            ledger.doubt(doubt);
        }
        let unit = unit.name();
        Ok(self
            .usual
            .is_none()
            .then_some(Warning::TimesWithoutUnit { line, unit }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_stands_for_no_time_is_none() {
        for text in [
            "null",
            "\"\"",
            "9223372036854775807",
            "\"0001-01-01T00:00:00Z\"",
        ] {
            assert_eq!(
                Moment::of(&Value::parse(text).unwrap(), None),
                Ok(None),
                "{text}"
            );
        }
        for text in ["\"01/02/2026\"", "true", "\"soon\""] {
            assert!(
                Moment::of(&Value::parse(text).unwrap(), None).is_err(),
                "{text}"
            );
        }
    }

    fn scaled(numbers: &[&str]) -> Result<Vec<u64>, ()> {
        let moments = numbers.iter().map(|number| {
            let number = Value::parse(number).unwrap();
            Moment::of(&number, None).unwrap().unwrap()
        });
        let moments: Vec<Moment> = moments.collect();
        let mut clock = Clock::default();
        moments
            .iter()
            .for_each(|moment| clock.see(*moment, Place::default()));
        let zero = clock.zero().map_err(|_| ())?;
        let time = |moment| {
            let time = clock.nanoseconds(moment, Place::default());
            clock.wrapped(time).wrapping_sub(zero)
        };
        Ok(moments.into_iter().map(time).collect())
    }

    #[test]
    fn dates_in_every_unit_are_told_by_their_magnitude() {
        let half = Ok(vec![0, 500_000_000]);
        assert_eq!(scaled(&["1769860800", "1769860800.5"]), half);
        assert_eq!(scaled(&["1769860800000", "1769860800500"]), half);
        assert_eq!(scaled(&["1769860800000000", "1769860800500000"]), half);
        assert_eq!(
            scaled(&["1769860800000000000", "1769860800500000000"]),
            half
        );
        assert_eq!(scaled(&["1.7698608e9", "17698608005e-1"]), half);
        assert_eq!(scaled(&["1769860800", "1769860800500"]), Err(()));
        assert_eq!(scaled(&["10", "20"]), Ok(vec![10, 20]));
        assert_eq!(scaled(&["-30", "-1", "20"]), Ok(vec![0, 29, 50]));
        assert_eq!(scaled(&["0.5", "1"]), Ok(vec![500_000_000, 1_000_000_000]));
    }
}
