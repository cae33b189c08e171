//! The grids: registers and counters, of whose calls a share times out.

use crate::load::timed::{TimedLoad, TimedStore};

struct Grid {
    name: &'static str,
    store: TimedStore,
    calls: &'static [usize],
    clients: &'static [u64],
    values: &'static [Option<i64>],
}

const GRIDS: [Grid; 3] = [
    Grid {
        name: "grid",
        store: TimedStore::Register,
        calls: &[2_000, 20_000],
        clients: &[5, 10, 30],
        values: &[Some(5), Some(20), Some(100), None],
    },
    Grid {
        name: "sequential",
        store: TimedStore::LaggingRegister,
        calls: &[1_000, 20_000],
        clients: &[5, 10, 30],
        values: &[Some(5), Some(100)],
    },
    Grid {
        name: "amounts",
        store: TimedStore::Counter,
        calls: &[5_000],
        clients: &[5, 10, 20, 30],
        values: &[Some(5), Some(100), Some(10_000)],
    },
];

/// One row of the table.
pub(crate) struct GridCell {
    grid: &'static str,
    pub(crate) store: TimedStore,
    pub(crate) load: TimedLoad,
}

/// Every cell, with the smaller history of a series first.
pub(crate) fn cells() -> Vec<GridCell> {
    GRIDS.iter().flat_map(Grid::cells).collect()
}

impl Grid {
    fn cells(&self) -> Vec<GridCell> {
        let mut cells = Vec::new();
        for timeouts in [0, 1, 5, 20] {
            for &values in self.values {
                for &clients in self.clients {
                    for stale in [false, true] {
                        cells.extend(self.calls.iter().map(|&calls| GridCell {
                            grid: self.name,
                            store: self.store,
                            load: TimedLoad {
                                calls,
                                clients,
                                timeouts,
                                values,
                                stale,
                                seed: 1,
                            },
                        }));
                    }
                }
            }
        }
        cells
    }
}

impl GridCell {
    /// Such as `grid/20000/10p/5%/20v/legal`: calls, clients, time-outs, values.
    pub(crate) fn name(&self) -> String {
        self.series()
            .replacen('/', &format!("/{}/", self.load.calls), 1)
    }

    /// The name without the number of calls.
    pub(crate) fn series(&self) -> String {
        let TimedLoad {
            clients, timeouts, ..
        } = self.load;
        let values = match self.load.values {
            Some(values) => format!("{values}v"),
            None => "unique".to_owned(),
        };
        let kind = if self.load.stale { "stale" } else { "legal" };
        format!("{}/{clients}p/{timeouts}%/{values}/{kind}", self.grid)
    }
}
