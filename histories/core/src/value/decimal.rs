//! Numbers by what they are worth, not by how they are written: a register that was given `1.0` and
//! answers `1` answers right. Systems print numbers anew, each in its own way, and to take that for
//! another value would be a false violation.
//!
//! Nothing is rounded: numbers that differ in their last digit of a hundred stay different.

use std::fmt;
use std::sync::Arc;

use crate::value::Value;

/// A number with more digits than this before or behind its point is written with an exponent.
const DIGITS_WRITTEN_OUT: i64 = 40;

/// The canonical form of a JSON number: an integer if it is one that fits, else the shortest text.
/// A number whose exponent overflows is left as it is.
pub(crate) fn canonical(number: &str) -> Value {
    Decimal::parse(number).map_or_else(
        || Value::Number(Arc::from(number)),
        |decimal| decimal.value(),
    )
}

/// A number as `digits * 10^exponent`, the digits without zeros at either end; none for zero.
struct Decimal {
    negative: bool,
    digits: String,
    exponent: i64,
}

impl Decimal {
    fn parse(number: &str) -> Option<Self> {
        let (mantissa, exponent) = match number.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa, exponent.parse().ok()?),
            None => (number, 0_i64),
        };
        let unsigned = mantissa.strip_prefix('-').unwrap_or(mantissa);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let written = format!("{whole}{fraction}");
        let kept = written.trim_end_matches('0');
        let zeros = i64::try_from(written.len() - kept.len()).ok()?;
        let shift = zeros.checked_sub(i64::try_from(fraction.len()).ok()?)?;
        let digits = kept.trim_start_matches('0');
        Some(Decimal {
            negative: mantissa.len() > unsigned.len() && !digits.is_empty(),
            digits: digits.to_owned(),
            exponent: if digits.is_empty() {
                0
            } else {
                exponent.checked_add(shift)?
            },
        })
    }

    fn value(&self) -> Value {
        let text = self.to_string();
        text.parse()
            .map_or_else(|_| Value::Number(Arc::from(text)), Value::Int)
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Decimal {
            digits, exponent, ..
        } = self;
        if digits.is_empty() {
            return out.write_str("0");
        }
        out.write_str(if self.negative { "-" } else { "" })?;
        let length = i64::try_from(digits.len()).unwrap_or(i64::MAX);
        let point = length.saturating_add(*exponent);
        if *exponent < 0 && point > 0 {
            let (whole, fraction) = digits.split_at(usize::try_from(point).unwrap_or_default());
            write!(out, "{whole}.{fraction}")
        } else if point.abs() > DIGITS_WRITTEN_OUT {
            write!(out, "{digits}e{exponent}")
        } else if *exponent < 0 {
            let zeros = usize::try_from(-point).unwrap_or_default();
            write!(out, "0.{:0<zeros$}{digits}", "")
        } else {
            let zeros = usize::try_from(*exponent).unwrap_or_default();
            write!(out, "{digits}{:0<zeros$}", "")
        }
    }
}

/// A decimal number in billionths; more than nine digits behind the point are cut off.
pub fn billionths(text: &str) -> Option<i128> {
    if let Some(text) = text.strip_prefix('-') {
        return billionths_from_0(text).map(|number| -number);
    }
    billionths_from_0(text)
}

fn billionths_from_0(text: &str) -> Option<i128> {
    let (digits, exponent) = match text.split_once(['e', 'E']) {
        None => (text, 0),
        Some((digits, exponent)) => (digits, exponent.parse::<i32>().ok()?),
    };
    let (whole, part) = digits.split_once('.').unwrap_or((digits, ""));
    if whole.is_empty()
        || ![whole, part]
            .iter()
            .all(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()))
    {
        return None;
    }
    let number: i128 = format!("{whole}{part}").parse().ok()?;
    let shift = i64::from(exponent) - i64::try_from(part.len()).ok()? + 9;
    let power = u32::try_from(shift.unsigned_abs()).ok();
    let power = power.and_then(|shift| 10_i128.checked_pow(shift));
    match shift {
        0.. => number.checked_mul(power?),
        _ => Some(power.map_or(0, |power| number / power)),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn numbers_that_are_equal_become_one_value() {
        for (number, value) in [
            ("1.0", "1"),
            ("10e-1", "1"),
            ("-0.0", "0"),
            ("1E3", "1000"),
            ("1.50", "1.5"),
            ("0.050", "0.05"),
            ("-12.5e-1", "-1.25"),
            (
                "123456789012345678901234567890.00",
                "123456789012345678901234567890",
            ),
            ("100e300", "1e302"),
            ("0.1e-300", "1e-301"),
        ] {
            assert_eq!(canonical(number).to_string(), value, "{number}");
        }
        assert_eq!(canonical("1.0"), Value::Int(1));
        assert_eq!(canonical("-9223372036854775808.0"), Value::Int(i64::MIN));
    }

    #[test]
    fn nothing_is_rounded() {
        assert_ne!(
            canonical("18446744073709551616"),
            canonical("18446744073709551617")
        );
        assert_ne!(canonical("0.1"), canonical("0.10000000000000000001"));
    }

    #[test]
    fn an_exponent_without_end_is_left_alone() {
        let number = "1e99999999999999999999999999";
        assert_eq!(canonical(number), Value::Number(Arc::from(number)));
        let number = "10e9223372036854775807";
        assert_eq!(canonical(number), Value::Number(Arc::from(number)));
    }

    proptest! {
        /// The point may move and the exponent with it, and zeros may follow.
        #[test]
        fn how_a_number_is_written_does_not_matter(
            digits in "[1-9][0-9]{0,30}",
            shift in 0_usize..30,
            zeros in 0_usize..5,
        ) {
            let at = digits.len().saturating_sub(shift).max(1);
            let (whole, fraction) = digits.split_at(at);
            let moved = format!("{whole}.{fraction}{:0<zeros$}0e{}", "", digits.len() - at);
            prop_assert_eq!(canonical(&moved), canonical(&digits));
            let again = canonical(&moved).to_string();
            prop_assert_eq!(canonical(&again), canonical(&digits));
        }
    }
}
