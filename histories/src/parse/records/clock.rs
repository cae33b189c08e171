//! Times as people write them: numbers in one unit for the whole file, or dates.

use testimony_core::{Place, ReadError, ReadProblem, Value, Warning, billionths, excerpt};

use crate::account::ledger::Ledger;
use crate::account::{Concern, Doubt};
use crate::decode::date;
use crate::reading::definition::Entry;
use crate::reading::fields::Unit;
use crate::reading::outcomes::word_of;

/// A number in steps of a billionth.
type Billionths = i128;

const BILLION: Billionths = 1_000_000_000;

/// A time as it stands in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moment {
    /// In nanoseconds: a date, or a number whose name tells the unit.
    Known(i128),
    /// A bare number, in the unit that is inferred for the whole file.
    Counted(Billionths),
}

impl Moment {
    /// The time that a value says; `Ok(None)` if it says that there is none.
    #[inline(always)]
    pub(super) fn parse(value: &Value, unit: Option<Unit>) -> Result<Option<Self>, ReadProblem> {
        Ok(match (value, unit) {
            // Some programs write `i64::MAX` as the end of a call that never returned.
            (Value::Int(i64::MAX), _) => None,
            (Value::Int(number), Some(unit)) => {
                Some(Moment::Known(i128::from(*number) * unit.nanoseconds()))
            }
            (Value::Int(number), None) => {
                Some(Moment::Counted(Billionths::from(*number) * BILLION))
            }
            _ => return Moment::parse_other(value, unit),
        })
    }

    fn parse_other(value: &Value, unit: Option<Unit>) -> Result<Option<Self>, ReadProblem> {
        let number = match value {
            Value::Null => return Ok(None),
            Value::Number(digits) => billionths(digits),
            Value::Str(text) if text.trim().is_empty() => return Ok(None),
            Value::Str(text) => match billionths(text.trim()) {
                // Go writes an unset time as a date in the year 1.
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
            Some(unit) => Moment::Known(number.saturating_mul(unit.nanoseconds()) / BILLION),
            None => Moment::Counted(number),
        }))
    }

    /// Whether the time is a bare number, whose unit has to be inferred for the whole file.
    pub(super) fn lacks_unit(self) -> bool {
        matches!(self, Moment::Counted(_))
    }

    /// Whether the time's unit is known, because it is stated or the number fits a recent date.
    pub(super) fn is_date(self) -> bool {
        match self {
            Moment::Known(_) => true,
            Moment::Counted(number) => Unit::of_date(number / BILLION).is_some(),
        }
    }

    /// Adds a duration. Returns `None` if the two units cannot be reconciled.
    pub(super) fn after(self, duration: Moment) -> Option<Self> {
        match (self, duration) {
            (Moment::Known(start), Moment::Known(took)) => {
                Some(Moment::Known(start.saturating_add(took)))
            }
            (Moment::Counted(start), Moment::Counted(took)) => {
                Some(Moment::Counted(start.saturating_add(took)))
            }
            (Moment::Counted(start), Moment::Known(took)) => {
                let took =
                    took.saturating_mul(BILLION) / Unit::of_date(start / BILLION)?.nanoseconds();
                Some(Moment::Counted(start.saturating_add(took)))
            }
            _ => None,
        }
    }

    /// Subtracts a duration. Returns `None` if the two units cannot be reconciled.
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

    /// Whether the time is -1, in any unit.
    fn is_minus_one(self) -> bool {
        match self {
            Moment::Known(time) => {
                time < 0 && Unit::ALL.iter().any(|unit| time == -unit.nanoseconds())
            }
            Moment::Counted(number) => number == -BILLION,
        }
    }

    /// Whether this end time is a placeholder such as 0 or -1 for an operation that never ended.
    pub(super) fn is_never(self, start: Moment) -> bool {
        let end = self.number();
        let is_alike = self.lacks_unit() == start.lacks_unit();
        end <= 0 && end < start.number() && is_alike && (start.number() >= 0 || self.is_minus_one())
    }
}

fn no_time(found: &str) -> ReadProblem {
    ReadProblem::Expected {
        expected: "a time: a number, or a date such as 2026-01-31T12:00:00.000Z",
        found: excerpt(found),
    }
}

/// A time exactly as the file spells it, before rounding.
pub(super) struct WrittenTime<'a> {
    pub(super) value: &'a Value,
    pub(super) unit: Option<Unit>,
    pub(super) place: Place,
}

/// A time in nanoseconds, with the fraction that a history cannot keep.
struct ExactTime {
    whole: i128,
    rest: f64,
    /// The rounding error that floating-point arithmetic may have left in the time, as in
    /// 0.30000000000000004.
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
            whole: fine / BILLION,
            rest: if fine == 0 {
                rounded
            } else {
                (fine % BILLION) as f64 / 1e9
            },
            noise: rounded.abs() * error,
            place: time.place,
        })
    }
}

/// The earliest or the latest time of a file, and the place that an error about it names.
#[derive(Clone, Copy)]
struct TimeBound {
    number: i128,
    place: Place,
}

/// The range and the unit of a file's times.
#[derive(Default)]
pub(super) struct Clock {
    /// The least and the greatest number without a unit, and where they stand.
    bare_range: Option<[TimeBound; 2]>,
    /// The earliest time whose unit is known.
    earliest_with_unit: Option<TimeBound>,
    has_fractions: bool,
    /// Whether times go below zero, as Java's `nanoTime` may.
    is_below_zero: bool,
    /// The unit of numbers that are not dates, where the format suggests one.
    pub(super) format_unit: Option<Unit>,
    /// The unit of numbers, once the first records have shown it.
    unit: Option<Unit>,
}

impl Clock {
    /// Takes note of a time.
    pub(super) fn observe(&mut self, moment: Moment, place: Place) {
        self.is_below_zero |= moment.number() < 0;
        match moment {
            Moment::Known(time) => {
                let earliest = self.earliest_with_unit.get_or_insert(TimeBound {
                    number: time,
                    place,
                });
                earliest.number = earliest.number.min(time);
            }
            Moment::Counted(number) => {
                let [least, most] = self
                    .bare_range
                    .get_or_insert([TimeBound { number, place }; 2]);
                if number < least.number {
                    *least = TimeBound { number, place };
                }
                if number > most.number {
                    *most = TimeBound { number, place };
                }
                self.has_fractions |= number % BILLION != 0;
            }
        }
    }

    /// Whether an event's time is a real time. Jepsen writes -1 for "unknown", so -1 counts only
    /// after other times have shown that the clock goes below zero.
    pub(super) fn is_real_time(&self, moment: Moment) -> bool {
        self.is_below_zero || !moment.is_minus_one()
    }

    /// Whether the times so far, read as nanoseconds, span at least a millisecond, as any test
    /// does.
    fn has_plausible_span(&self) -> bool {
        self.bare_range.is_some_and(|[least, most]| {
            most.number.saturating_sub(least.number) >= 1_000_000 * BILLION
        })
    }

    /// The first records have been seen. Refuses their times if whole nanoseconds cannot tell them
    /// apart.
    pub(super) fn settle(&mut self, times: &[WrittenTime<'_>]) -> Result<(), ReadError> {
        if self.has_fractions && !self.has_plausible_span() {
            self.format_unit = None;
        }
        let mut exact = Vec::new();
        for time in times {
            let unit = time.unit.unwrap_or_else(|| self.guessed_unit());
            exact.extend(ExactTime::of(time, unit));
        }
        exact.sort_by(|left, right| {
            left.whole
                .cmp(&right.whole)
                .then(left.rest.total_cmp(&right.rest))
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
    fn guessed_unit(&self) -> Unit {
        let date = self
            .bare_range
            .and_then(|[least, _]| Unit::of_date(least.number / BILLION));
        date.or(self.format_unit).unwrap_or(if self.has_fractions {
            Unit::Seconds
        } else {
            Unit::Nanoseconds
        })
    }

    /// Takes note of a time, and returns it in nanoseconds. The times seen before the first call
    /// decide the unit.
    pub(super) fn nanoseconds(&mut self, moment: Moment, place: Place) -> i128 {
        self.observe(moment, place);
        match moment {
            Moment::Known(time) => time,
            Moment::Counted(number) => {
                let unit = self.unit.unwrap_or_else(|| self.guessed_unit());
                self.unit = Some(unit);
                number.saturating_mul(unit.nanoseconds()) / BILLION
            }
        }
    }

    /// A time in 64 bits. One below zero wraps around, until [`Clock::origin`] is taken off.
    pub(super) fn wrapped(&self, time: i128) -> u64 {
        let signed = || time.clamp(i64::MIN.into(), i64::MAX.into());
        if self.is_below_zero {
            i64::try_from(signed()).unwrap_or(0).cast_unsigned()
        } else {
            u64::try_from(time).unwrap_or(u64::MAX)
        }
    }

    /// Notes an event's time, and returns it in nanoseconds unless it stands for "unknown".
    #[inline]
    pub(super) fn of_event(&mut self, moment: Moment, place: Place) -> Option<u64> {
        if !self.is_real_time(moment) {
            return None;
        }
        let time = self.nanoseconds(moment, place);
        Some(self.wrapped(time))
    }

    /// Returns the nanoseconds to subtract from every time: the earliest time if the times are
    /// dates or go below zero, and otherwise 0. Fails unless one unit fits all times.
    pub(super) fn origin(&self) -> Result<u64, ReadError> {
        let mut earliest = 0;
        let mut is_date = false;
        if let Some([least, most]) = self.bare_range {
            self.check_single_unit(least, most)?;
            earliest = self.guessed_nanoseconds(least.number);
            is_date = unit_if_date(least.number).is_some();
        } else if let Some(time) = self.earliest_with_unit {
            check_fits_64_bits(time)?;
            earliest = time.number;
            is_date = Unit::of_date(earliest).is_some();
        }

        let origin = if is_date { earliest } else { earliest.min(0) };
        Ok(self.wrapped(origin))
    }

    /// Converts a number without a unit to nanoseconds, by the unit that was guessed.
    fn guessed_nanoseconds(&self, number: Billionths) -> i128 {
        number.saturating_mul(self.guessed_unit().nanoseconds()) / BILLION
    }

    /// Fails unless one unit fits all the times without a unit, which range from `least` to `most`.
    fn check_single_unit(&self, least: TimeBound, most: TimeBound) -> Result<(), ReadError> {
        let place = most.place;
        if self.mixes_units(least.number, most.number) {
            let line = self.earliest_with_unit.unwrap_or(least).place.line;
            let problem = ReadProblem::TimesOfTwoUnits { line };
            return Err(ReadError { place, problem });
        }

        // The unit was guessed from the first records, so check that it fits the whole file.
        let guess_has_changed = self.unit.is_some_and(|unit| unit != self.guessed_unit());
        if guess_has_changed || self.loses_digits(least.number, most.number) {
            let problem = ReadProblem::TimesWithoutUnit;
            return Err(ReadError { place, problem });
        }
        Ok(())
    }

    /// Whether the numbers from `least` to `most` differ in their unit, or other times state one.
    fn mixes_units(&self, least: Billionths, most: Billionths) -> bool {
        if self.earliest_with_unit.is_some() {
            return true;
        }
        // Exempt nanoseconds since a start, since they pass through the range of dates in seconds.
        !self.counts_from_start(least) && unit_if_date(least) != unit_if_date(most)
    }

    /// Whether times that begin at `least` are no dates, and so have the format's own unit.
    fn counts_from_start(&self, least: Billionths) -> bool {
        unit_if_date(least).is_none() && self.format_unit.is_some()
    }

    /// Whether times with fractions are too close together or too large for the guessed unit.
    fn loses_digits(&self, least: Billionths, most: Billionths) -> bool {
        let is_span_too_short = self.counts_from_start(least) && !self.has_plausible_span();
        let overflows = self.guessed_nanoseconds(most) > i128::from(u64::MAX);
        self.has_fractions && (is_span_too_short || overflows)
    }

    /// Tells the user if the unit of the file's timestamps had to be guessed: records a question in
    /// `ledger` for each other plausible unit, and returns the warning to print, if any.
    pub(super) fn doubt(
        &self,
        first_place: Place,
        clock_error: u64,
        ledger: &mut Ledger,
    ) -> Result<Option<Warning>, ReadError> {
        let Some(span) = self.span_if_unit_is_guessed() else {
            return Ok(None);
        };

        // The allowed clock error is a real duration, so it cannot be applied on a blind guess.
        let is_blind_guess = self.format_unit.is_none();
        if is_blind_guess && clock_error > 0 {
            return Err(ReadError {
                place: first_place,
                problem: ReadProblem::TimesWithoutUnit,
            });
        }

        let line = first_place.line;
        for alternative in self.other_plausible_units(span) {
            self.ask_about_unit(alternative, line, clock_error, ledger);
        }

        let unit = self.guessed_unit().name();
        Ok(is_blind_guess.then_some(Warning::TimesWithoutUnit { line, unit }))
    }

    /// The difference between the last and the first time as written, unless their unit is evident.
    fn span_if_unit_is_guessed(&self) -> Option<i128> {
        let [least, most] = self.bare_range?;

        // The size of a date shows its unit, and a plausible span confirms the format's own.
        let fits_format_unit = self.format_unit.is_some() && self.has_plausible_span();
        if unit_if_date(least.number).is_some() || fits_format_unit {
            return None;
        }
        Some(most.number.saturating_sub(least.number) / BILLION)
    }

    /// The units besides the guessed one in which a test of length `span` lasts less than a month.
    fn other_plausible_units(&self, span: i128) -> impl Iterator<Item = Unit> {
        const MONTH_IN_NANOSECONDS: i128 = 30 * 86_400 * 1_000_000_000;

        let units = [
            Unit::Milliseconds,
            Unit::Seconds,
            Unit::Microseconds,
            Unit::Nanoseconds,
        ];
        units.into_iter().filter(move |&unit| {
            let splits_nanoseconds = unit == Unit::Nanoseconds && self.has_fractions;
            let is_short_enough = span.saturating_mul(unit.nanoseconds()) < MONTH_IN_NANOSECONDS;
            unit != self.guessed_unit() && is_short_enough && !splits_nanoseconds
        })
    }

    /// Raises the doubt that the times are in the unit `alternative`. Only promises with a
    /// duration, and a clock error, depend on the unit.
    fn ask_about_unit(&self, alternative: Unit, line: u32, clock_error: u64, ledger: &mut Ledger) {
        let unit = self.guessed_unit();
        let question = format!("the times have no unit, and were read as {}", unit.name());
        let doubt = Doubt::new(Concern::Durations, line, question, Entry::Unit(alternative))
            .confirmed_by(Entry::Unit(unit));

        // Doubt a pass too: if the guessed unit is too small, the clock error makes all calls
        // concurrent, and anything passes.
        if clock_error > 0 {
            ledger.doubt(Doubt {
                concern: Concern::Pass,
                ..doubt.clone()
            });
        }
        ledger.doubt(doubt);
    }
}

/// The unit in which a number is a plausible date, if its size suggests one.
fn unit_if_date(number: Billionths) -> Option<Unit> {
    Unit::of_date(number / BILLION)
}

/// Rejects nanoseconds beyond 64 bits, since such times would all be clamped to one instant.
fn check_fits_64_bits(time: TimeBound) -> Result<(), ReadError> {
    if (i128::from(i64::MIN)..i128::from(u64::MAX)).contains(&time.number) {
        return Ok(());
    }
    let expected = "times within 292 years of zero (is their unit right?)";
    let found = format!("{} ns", time.number).into();
    Err(ReadError {
        place: time.place,
        problem: ReadProblem::Expected { expected, found },
    })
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
                Moment::parse(&Value::parse(text).unwrap(), None),
                Ok(None),
                "{text}"
            );
        }
        for text in ["\"01/02/2026\"", "true", "\"soon\""] {
            assert!(
                Moment::parse(&Value::parse(text).unwrap(), None).is_err(),
                "{text}"
            );
        }
    }

    fn scaled(numbers: &[&str]) -> Result<Vec<u64>, ()> {
        let moments = numbers.iter().map(|number| {
            let number = Value::parse(number).unwrap();
            Moment::parse(&number, None).unwrap().unwrap()
        });
        let moments: Vec<Moment> = moments.collect();
        let mut clock = Clock::default();
        moments
            .iter()
            .for_each(|moment| clock.observe(*moment, Place::default()));
        let zero = clock.origin().map_err(|_| ())?;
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
