//! Parsers for the values of options: ranges, sizes, shares and pairs.

pub(super) fn parse_column(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((part, name)) if !part.trim().is_empty() && !name.trim().is_empty() => {
            Ok((part.trim().to_owned(), name.trim().to_owned()))
        }
        _ => Err(format!("{text:?} is not of the form PART=NAME")),
    }
}

pub(super) fn parse_seeds(text: &str) -> Result<std::ops::Range<u64>, String> {
    let shape = || format!("{text:?} is neither a number of runs nor of the form A..B with A < B");
    let (first, last) = text.split_once("..").unwrap_or(("0", text));
    let range = first.parse().map_err(|_| shape())?..last.parse().map_err(|_| shape())?;
    if range.is_empty() {
        Err(shape())
    } else {
        Ok(range)
    }
}

/// Bytes, with an optional unit of 1000s (KB, MB, GB) or 1024s (KiB, MiB, GiB).
pub(super) fn parse_bytes(text: &str) -> Result<u64, String> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit: u64 = match &text[digits.len()..] {
        "" | "B" => 1,
        "KB" => 1_000,
        "MB" => 1_000_000,
        "GB" => 1_000_000_000,
        "KiB" => 1 << 10,
        "MiB" => 1 << 20,
        "GiB" => 1 << 30,
        unit => {
            return Err(format!(
                "{unit:?} is not a unit of memory; use B, KB, MB, GB, KiB, MiB or GiB"
            ));
        }
    };
    let number: u64 = digits
        .trim()
        .parse()
        .map_err(|_| format!("{digits:?} is not a number"))?;
    number
        .checked_mul(unit)
        .ok_or_else(|| format!("{text:?} is too large"))
}

/// A share such as `5%` or `0.05`, in millionths.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the share is between 0 and 1"
)]
pub(super) fn parse_share(text: &str) -> Result<u32, String> {
    let share = match text.trim().strip_suffix('%') {
        Some(percent) => percent.trim().parse::<f64>().map(|number| number / 100.0),
        None => text.trim().parse(),
    };
    match share {
        Ok(share) if (0.0..=1.0).contains(&share) => Ok((share * 1e6).round() as u32),
        _ => Err("give a share between 0 and 1, or with a percent sign, such as 5%".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_read_with_its_unit() {
        assert_eq!(parse_bytes("4GB"), Ok(4_000_000_000));
        assert_eq!(parse_bytes("1 KiB"), Ok(1024));
        assert_eq!(parse_bytes("7"), Ok(7));
        assert!(parse_bytes("7 parsecs").is_err());
        assert!(parse_bytes("99999999999GB").is_err());
    }

    #[test]
    fn seeds_are_a_half_open_range() {
        assert_eq!(parse_seeds("3..9"), Ok(3..9));
        assert!(parse_seeds("9..3").is_err());
        assert_eq!(parse_seeds("3"), Ok(0..3));
        assert!(parse_seeds("0").is_err());
    }
}
