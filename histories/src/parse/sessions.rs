//! The formats of research checkers: sessions of transactions on registers, without times.

mod awdit;
pub(crate) mod cobra;
mod collector;
mod dbcop;
mod plume;

use testimony_core::{ReadError, Recording};

use crate::decode::lines::validated;
use crate::reading::options::Format;

/// How many bytes [`detect_binary`] needs.
pub(crate) const BINARY_START_BYTES: u64 = 48;

/// The binary format that a file begins like.
pub(crate) fn detect_binary(bytes: &[u8]) -> Option<Format> {
    let dbcop = dbcop::is_bincode(bytes).then_some(Format::Dbcop);
    dbcop.or_else(|| cobra::is_log(bytes).then_some(Format::Cobra))
}

/// The text format that a file begins like.
pub(crate) fn detect(start: &str) -> Option<Format> {
    let (_, line) = collector::lines(start).find(|(_, line)| !line.starts_with(['-', '=']))?;
    let looks = [
        (
            line.starts_with("r(") || line.starts_with("w("),
            Format::Plume,
        ),
        (awdit::step(line).is_some(), Format::Awdit),
        (dbcop::is_text(line) || dbcop::is_json(start), Format::Dbcop),
    ];
    looks
        .into_iter()
        .find_map(|(fits, format)| fits.then_some(format))
}

/// Reads a file in one of these formats. O(n) in its length.
pub(crate) fn read(format: Format, bytes: &[u8]) -> Result<Recording, ReadError> {
    let collector = match format {
        Format::Plume => plume::read(validated(bytes)?),
        Format::Awdit => awdit::read(validated(bytes)?),
        Format::Cobra => cobra::read(bytes),
        _ if dbcop::is_bincode(bytes) => dbcop::read_bincode(bytes),
        _ => dbcop::read(validated(bytes)?),
    };
    Ok(collector?.into_recording(format))
}
