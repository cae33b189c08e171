//! The grid: registers with compare-and-set, of whose calls a share times out.

use crate::load::timed::TimedLoad;

/// Every cell, with the smaller history of a series first.
pub(crate) fn cells() -> Vec<TimedLoad> {
    let mut cells = Vec::new();
    for timeouts in [0, 1, 5, 20] {
        for values in [Some(5), Some(20), Some(100), None] {
            for clients in [5, 10, 30] {
                for stale in [false, true] {
                    let cell = |calls| TimedLoad {
                        calls,
                        clients,
                        timeouts,
                        values,
                        stale,
                        seed: 1,
                    };
                    cells.extend([2_000, 20_000].map(cell));
                }
            }
        }
    }
    cells
}

/// Such as `grid/20000/10p/5%/20v/legal`: calls, clients, time-outs, values.
pub(crate) fn name(cell: &TimedLoad) -> String {
    format!("grid/{}/{}", cell.calls, series(cell))
}

/// The part of a name that does not depend on the number of calls.
pub(crate) fn series(cell: &TimedLoad) -> String {
    let values = match cell.values {
        Some(values) => format!("{values}v"),
        None => "unique".to_owned(),
    };
    let kind = if cell.stale { "stale" } else { "legal" };
    format!("{}p/{}%/{values}/{kind}", cell.clients, cell.timeouts)
}
