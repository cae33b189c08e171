//! Runs both checkers on a history and measures them.

use std::collections::BTreeSet;
use std::hint::black_box;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use testimony_checker::promises::Inquiry;
use testimony_checker::{Algorithm, Budget, Decision, Standing, decide_compact};
use testimony_history::{CompactHistory, Model, Promise, Value};

use crate::case::Case;
use crate::grid::GridCell;
use crate::load::timed::TimedStore;
use crate::memory;
#[cfg(feature = "porcupine")]
use crate::peer::{self, Prepared};
use crate::recorded::Set;

/// The result of one checker on the histories of one row.
#[derive(Clone, Debug)]
pub(crate) enum Measured {
    /// The checker decided every history.
    Decided {
        /// The median time of a run.
        time: Duration,
        /// The most memory beyond the history itself, in bytes.
        peak: usize,
    },
    /// The checker gave up after this time.
    OutOfTime(Duration),
    /// The checker was not run, for this reason.
    Skipped(&'static str),
}

/// A row of the table.
pub(crate) struct Row {
    pub(crate) operations: usize,
    /// `linearizable`, `illegal`, or both for several histories.
    pub(crate) verdict: String,
    pub(crate) steps: u64,
    /// The names of the algorithms that decided.
    pub(crate) algorithms: Vec<&'static str>,
    pub(crate) ours: Measured,
    /// The time for shrinking and explaining, which the peer does not do.
    pub(crate) concluding: Option<Duration>,
    pub(crate) peer: Measured,
}

/// Judges rows, and remembers which series had become too much.
pub(crate) struct Judge {
    /// Counterexamples of longer histories are not looked for.
    concluded_most: usize,
    time: Duration,
    peer_bytes: usize,
    given_up: BTreeSet<(String, &'static str)>,
}

/// One history and how to judge it.
pub(crate) struct Item {
    pub(crate) history: CompactHistory,
    pub(crate) initial: Option<Value>,
    /// `None` for linearizability.
    pub(crate) promise: Option<Promise>,
    /// Its verdict, known from elsewhere.
    pub(crate) legal: bool,
}

impl Item {
    fn decide(&self, budget: &Budget) -> Decision<'_> {
        decide_compact(self.initial.as_ref(), &self.history, budget)
    }

    /// Whether there is a verdict; it must be the right one. Adds the work to `row`.
    fn is_decided(&self, budget: &Budget, row: &mut Row) -> bool {
        let is_illegal = if let Some(promise) = self.promise {
            let inquiry = Inquiry::of_columns(self.initial.as_ref(), &self.history, budget, 0);
            let judgement = inquiry.judge(promise);
            row.steps += judgement.steps;
            if judgement.verdict.standing() == Standing::Undecided {
                return false;
            }
            row.note(&judgement.algorithms);
            !judgement.verdict.holds()
        } else {
            let decision = self.decide(budget);
            row.steps += decision.steps();
            if decision.is_undecided() {
                return false;
            }
            row.note(decision.algorithms());
            decision.is_illegal()
        };

        assert!(
            is_illegal != self.legal,
            "a wrong verdict on a {}",
            self.history.model()
        );
        true
    }
}

impl Row {
    fn new(items: &[Item]) -> Self {
        Row {
            operations: items.iter().map(|item| item.history.len()).sum(),
            verdict: verdict(items),
            steps: 0,
            algorithms: Vec::new(),
            ours: Measured::Skipped(SMALLER),
            concluding: None,
            peer: Measured::Skipped(SMALLER),
        }
    }

    fn note(&mut self, algorithms: &[Algorithm]) {
        for algorithm in algorithms {
            if !self.algorithms.contains(&algorithm.name()) {
                self.algorithms.push(algorithm.name());
            }
        }
    }
}

const SMALLER: &str = "gave up on a smaller one";
const MEMORY: &str = "would need too much memory";
const MODEL: &str = "has no model for it";

impl Judge {
    pub(crate) fn new(full: bool) -> Self {
        Judge {
            concluded_most: if full { usize::MAX } else { 10_000 },
            time: Duration::from_secs(if full { 60 } else { 2 }),
            peer_bytes: if full { 4 << 30 } else { 1 << 29 },
            given_up: BTreeSet::new(),
        }
    }

    pub(crate) fn case(&mut self, case: &Case) -> Row {
        let item = |seed| Item {
            history: case.history(seed),
            initial: case.initial(),
            promise: None,
            legal: !case.load.stale,
        };
        // The processor learns the branches of one short history that is judged again and again.
        let count = 5_000_u64.div_ceil(case.load.operations as u64);
        self.row(&case.series(), &(1..=count).map(item).collect::<Vec<_>>())
    }

    pub(crate) fn cell(&mut self, cell: &GridCell) -> Row {
        let load = cell.load;
        let history = match cell.store {
            TimedStore::Register => CompactHistory::of(Model::CasRegister, &load.history()),
            TimedStore::LaggingRegister => {
                CompactHistory::of(Model::CasRegister, &load.history_on(cell.store))
            }
            TimedStore::Counter => CompactHistory::of(Model::Counter, &load.history_on(cell.store)),
        };
        let item = Item {
            history,
            initial: None,
            promise: (cell.store == TimedStore::LaggingRegister).then_some(Promise::Sequential),
            legal: !cell.load.stale,
        };

        if item.promise.is_some() {
            return self.alone(item);
        }
        self.row(&cell.series(), &[item])
    }

    pub(crate) fn recorded(&mut self, set: &Set) -> Row {
        self.row(&set.name, &set.items)
    }

    /// A row without the peer, whose models know neither these calls nor weaker promises.
    pub(crate) fn alone(&self, item: Item) -> Row {
        let items = &[item];
        let mut row = Row::new(items);
        row.ours = self.ours(items, &mut row);
        row.peer = Measured::Skipped(MODEL);
        row
    }

    fn row(&mut self, series: &str, items: &[Item]) -> Row {
        let mut row = Row::new(items);
        if !self.given_up.contains(&(series.to_owned(), "ours")) {
            row.ours = self.ours(items, &mut row);
        }
        if matches!(row.ours, Measured::Decided { .. }) && items.iter().any(|item| !item.legal) {
            row.concluding = self.concluding(items);
        }
        if !self.given_up.contains(&(series.to_owned(), "peer")) {
            row.peer = self.peer(items);
        }
        for (checker, measured) in [("ours", &row.ours), ("peer", &row.peer)] {
            if !matches!(
                measured,
                Measured::Decided { .. } | Measured::Skipped(MODEL)
            ) {
                self.given_up.insert((series.to_owned(), checker));
            }
        }
        row
    }

    /// Our time to decide. The steps and the algorithms go into `row`.
    fn ours(&self, items: &[Item], row: &mut Row) -> Measured {
        // To start the watchdog's thread takes as long as to decide a thousand operations.
        let watchdog = Watchdog::start(self.time);
        let budget = budget(&watchdog);
        self.measure(|| {
            row.steps = 0;
            items.iter().all(|item| item.is_decided(&budget, row))
        })
    }

    /// Our time to shrink and explain.
    fn concluding(&self, items: &[Item]) -> Option<Duration> {
        let illegal = items.iter().filter(|item| !item.legal);
        let times = illegal.map(|item| {
            let watchdog = Watchdog::start(self.time);
            let decision = item.decide(&budget(&watchdog));
            let (_, time) = timed(|| decision.conclude());
            time
        });
        let short = |item: &Item| item.history.len() <= self.concluded_most;
        items.iter().all(short).then(|| times.sum())
    }

    #[cfg(not(feature = "porcupine"))]
    fn peer(&self, _: &[Item]) -> Measured {
        Measured::Skipped("--features porcupine")
    }

    #[cfg(feature = "porcupine")]
    fn peer(&self, items: &[Item]) -> Measured {
        if items
            .iter()
            .any(|item| peer::bytes_expected(&item.history) > self.peer_bytes)
        {
            return Measured::Skipped(MEMORY);
        }

        let mut prepared: Vec<(Prepared, bool)> = Vec::new();
        for item in items {
            let model = item.history.model();
            let history = item.history.expand();
            let Some(translated) = peer::prepared(model, &history, item.initial.as_ref()) else {
                return Measured::Skipped(MODEL);
            };
            prepared.push((translated, item.legal));
        }

        // Only the first run needs the peer's timer.
        let mut limit = Some(self.time);
        self.measure(|| {
            let limit = limit.take();
            prepared.iter().all(|(history, legal)| {
                let verdict = history.judge(limit);
                assert!(
                    verdict.is_none_or(|verdict| verdict == *legal),
                    "the peer's verdict is another"
                );
                verdict.is_some()
            })
        })
    }

    /// Takes the median time of up to seven calls of `run`, which returns whether it decided.
    fn measure(&self, mut run: impl FnMut() -> bool) -> Measured {
        let ((decided, first), peak) = memory::peak(|| timed(&mut run));
        if !decided {
            return Measured::OutOfTime(first);
        }
        let mut times = vec![first];
        while times.len() < 7 && times.iter().sum::<Duration>() < Duration::from_millis(200) {
            let (decided, time) = timed(&mut run);
            if !black_box(decided) {
                return Measured::OutOfTime(time);
            }
            times.push(time);
        }
        times.sort();
        let time = times[times.len() / 2];
        Measured::Decided { time, peak }
    }
}

fn verdict(items: &[Item]) -> String {
    let legal = items.iter().filter(|item| item.legal).count();
    match (legal, items.len()) {
        (1, 1) if items[0].promise.is_some() => "legal".to_owned(),
        (legal, all) if legal == all => "linearizable".to_owned(),
        (0, _) => "illegal".to_owned(),
        (legal, all) => format!("{legal} linearizable, {} illegal", all - legal),
    }
}

#[expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]
fn timed<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let start = Instant::now();
    let result = work();
    (result, start.elapsed())
}

fn budget(watchdog: &Watchdog) -> Budget {
    Budget {
        threads: thread::available_parallelism().map_or(1, Into::into),
        bytes: 8 << 30,
        steps: u64::MAX,
        stop: Some(Arc::clone(&watchdog.stop)),
    }
}

/// Raises a stop flag after a time, unless it is dropped before.
struct Watchdog {
    stop: Arc<AtomicBool>,
    _called_off: mpsc::Sender<()>,
}

impl Watchdog {
    fn start(time: Duration) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let (called_off, waiting) = mpsc::channel();
        let raised = Arc::clone(&stop);
        thread::spawn(move || {
            if waiting.recv_timeout(time) == Err(mpsc::RecvTimeoutError::Timeout) {
                raised.store(true, Ordering::Relaxed);
            }
        });
        Watchdog {
            stop,
            _called_off: called_off,
        }
    }
}
