//! Semaphores and reentrant locks, judged by what is certainly held and by what may be held.
//!
//! A process certainly holds from the return of its acquire to the invocation of its release. It
//! may hold from the invocation of its acquire to the return of its release.
//!
//! With equal times or a clock error, the position of that invocation may lie before the position
//! of that return. Such a hold is *brief*: it took place at some moment between the two.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_history::compact::{Action, Fate, NEVER};
use testimony_history::{CompactHistory, Position, Promise, Value};

use super::census::EXCUSED;
use super::excerpt::Excerpt;
use super::inspection::{Inspection, operations, row};
use crate::spec::verdict::{Counterexample, Reason};

const GRANTED: &str = "granted";
const TOO_MANY: &str = "granted beyond the limit";
const REFUSED: &str = "refused";

/// A stretch in which a process holds one permit, or a reentrant lock at any depth.
#[derive(Clone, Copy)]
struct HeldSpan {
    from: Position,
    until: Position,
    /// The operation that shows the grant.
    acquire: u32,
    /// How many permits its process holds with it.
    depth: usize,
    /// The first and the last operation of the process that the stretch rests on.
    first: u32,
    last: u32,
}

/// The grants and releases of one lock by one process.
#[derive(Default)]
struct HolderState {
    /// Its grants less its completed releases, and never below zero.
    granted: usize,
    unknown_releases: usize,
    /// Its first operation since it last certainly held nothing.
    first: u32,
    /// The acquires that it certainly holds, and those that it may hold.
    certain: Vec<u32>,
    possible: Vec<u32>,
    /// By depth: the position behind its last possible hold. Holds that follow each other overlap
    /// under equal times, and would count as two.
    free_from: Vec<Position>,
}

/// All that happened to one lock.
struct LockHolds<'a> {
    history: &'a CompactHistory,
    operations: &'a [u32],
    is_reentrant: bool,
    certain: Vec<HeldSpan>,
    possible: Vec<HeldSpan>,
    /// Each refusal, how many permits its own process may have held, and how many it was granted.
    refusals: Vec<(u32, [usize; 2])>,
}

pub(super) fn inspect(inspection: &mut Inspection<'_>) -> Result<(), Reason> {
    let history = inspection.history;
    if operations(history).any(|it| it.1.action == Action::Renew) {
        let why = "only a lease can be renewed: promise \"lease 10s\"";
        return Err(Reason::NotCovered(why.to_owned()));
    }
    let names = [GRANTED, TOO_MANY, REFUSED, EXCUSED];
    inspection.census.begin("acquires", &names);
    let permits = match inspection.promise {
        Promise::Semaphore(permits) => permits as usize,
        _ => 1,
    };
    for operations in inspection.operations_by_key() {
        inspection.go_on()?;
        let mut lock = LockHolds {
            history,
            operations: &operations,
            is_reentrant: inspection.promise == Promise::Reentrant,
            certain: Vec::new(),
            possible: Vec::new(),
            refusals: Vec::new(),
        };
        lock.pair(inspection);
        lock.count_holders(permits, inspection)?;
        lock.explain_refusals(permits, inspection)?;
    }
    match inspection.census.number(GRANTED) {
        0 => Err(Reason::Untested("no acquire was granted".to_owned())),
        _ => Ok(()),
    }
}

/// Where stretches begin and end, in order: the position, whether one ends there, and which. A
/// brief hold ends before it begins.
fn edges(spans: &[HeldSpan]) -> Vec<(Position, bool, usize)> {
    let both = |(at, it): (usize, &HeldSpan)| [(it.from, false, at), (it.until, true, at)];
    let mut edges: Vec<_> = spans.iter().enumerate().flat_map(both).collect();
    edges.sort_unstable();
    edges
}

impl LockHolds<'_> {
    fn noun(&self) -> &'static str {
        if self.is_reentrant {
            "lock"
        } else {
            "semaphore"
        }
    }

    /// Pairs acquires with releases in each process's own order, which the clock may not show.
    fn pair(&mut self, inspection: &mut Inspection<'_>) {
        let history = self.history;
        let no = history.values().find(&Value::Bool(false));
        let mut holders: FxHashMap<u64, HolderState> = FxHashMap::default();
        for &op in self.operations {
            let it = row(history, op);
            let holder = holders.entry(history.client(op)).or_default();
            if holder.possible.is_empty() && holder.unknown_releases == 0 {
                holder.first = op;
            }
            match (it.action, it.fate) {
                (Action::Acquire, _) if Some(it.answer) == no => {
                    let own = [holder.possible.len(), holder.granted];
                    let own = if self.is_reentrant { [0, 0] } else { own };
                    self.refusals.push((op, own));
                    if self.is_reentrant && !holder.certain.is_empty() {
                        inspection.accuse(2, &|| self.refused_holder(holder.first, op));
                    }
                }
                (Action::Acquire, Fate::Unknown) => holder.possible.push(op),
                (Action::Acquire, _) => {
                    inspection.census.count(GRANTED, &|| None);
                    holder.granted += 1;
                    holder.possible.push(op);
                    if holder.granted <= holder.unknown_releases {
                        self.hold_briefly(holder, op, op);
                    }
                }
                (_, Fate::Unknown) => holder.unknown_releases += 1,
                _ if Some(it.answer) == no => {}
                _ if holder.possible.is_empty() => {
                    inspection.accuse(1, &|| self.stray_release(holder.first, op));
                }
                _ => {
                    if holder.granted == 0 {
                        self.hold_briefly(holder, holder.possible[0], op);
                    }
                    holder.granted = holder.granted.saturating_sub(1);
                    self.end_possible(holder, Some(op));
                }
            }
            // A release of unknown outcome may still free a permit that is granted later.
            let least = holder.granted.saturating_sub(holder.unknown_releases);
            if least > holder.certain.len() {
                holder.certain.push(op);
            } else if least < holder.certain.len() {
                self.end_certain(holder, Some(op));
            }
        }
        let mut holders: Vec<HolderState> = holders.into_values().collect();
        holders.sort_unstable_by_key(|it| it.first);
        for holder in &mut holders {
            (0..holder.certain.len()).for_each(|_| self.end_certain(holder, None));
            (0..holder.possible.len()).for_each(|_| self.end_possible(holder, None));
        }
    }

    /// Notes a hold at some moment between the call of an acquire and the return of its `proof`.
    /// That is a grant which an unknown release may have freed at once, or the release of a permit
    /// which only an unknown acquire can have taken.
    fn hold_briefly(&mut self, holder: &HolderState, acquire: u32, proof: u32) {
        self.certain.push(HeldSpan {
            from: row(self.history, proof).returned,
            until: row(self.history, acquire).called,
            acquire: proof,
            depth: 1,
            first: holder.first,
            last: proof,
        });
    }

    fn end_certain(&mut self, holder: &mut HolderState, release: Option<u32>) {
        let acquire = holder.certain.pop();
        let is_outermost = !self.is_reentrant || holder.certain.is_empty();
        let span = acquire.filter(|_| is_outermost).map(|acquire| HeldSpan {
            from: row(self.history, acquire).returned,
            until: release.map_or(NEVER, |it| row(self.history, it).called),
            acquire,
            depth: holder.certain.len() + 1,
            first: holder.first,
            last: release.unwrap_or(acquire),
        });
        self.certain.extend(span);
    }

    fn end_possible(&mut self, holder: &mut HolderState, release: Option<u32>) {
        let acquire = holder.possible.pop();
        let is_outermost = !self.is_reentrant || holder.possible.is_empty();
        let until = release.map_or(NEVER, |it| row(self.history, it).returned);
        let (depth, free_from) = (holder.possible.len() + 1, &mut holder.free_from);
        free_from.resize(free_from.len().max(depth), 0);
        let free_from = std::mem::replace(&mut free_from[depth - 1], until.saturating_add(1));
        let span = acquire.filter(|_| is_outermost).map(|acquire| HeldSpan {
            from: row(self.history, acquire).called.max(free_from).min(until),
            until,
            acquire,
            depth,
            first: holder.first,
            last: release.unwrap_or(acquire),
        });
        self.possible.extend(span);
    }

    fn count_holders(&self, permits: usize, inspection: &mut Inspection<'_>) -> Result<(), Reason> {
        let client = |span: &HeldSpan| self.history.client(span.acquire);
        let mut held: FxHashSet<usize> = FxHashSet::default();
        for (_, ends, at) in edges(&self.certain) {
            inspection.go_on()?;
            let new = self.certain[at];
            let is_brief = new.until < new.from;
            // A brief hold meets the holds of other processes that last through all its moments.
            let meets =
                |it: &HeldSpan| client(it) != client(&new) && (!is_brief || it.until > new.from);
            let others = || held.iter().map(|&at| self.certain[at]).filter(meets);
            let is_excess = match is_brief {
                true => held.len() + new.depth > permits && others().count() + new.depth > permits,
                false => held.len() >= permits,
            };
            if ends == is_brief && is_excess {
                inspection.census.count(TOO_MANY, &|| None);
                inspection.accuse(0, &|| self.too_many(new, others().collect(), permits));
            }
            match (is_brief, ends) {
                (true, _) => {}
                (false, true) => drop(held.remove(&at)),
                (false, false) => drop(held.insert(at)),
            }
        }
        Ok(())
    }

    /// A refusal needs a moment at which other processes may hold all that its own does not.
    fn explain_refusals(
        &self,
        permits: usize,
        inspection: &mut Inspection<'_>,
    ) -> Result<(), Reason> {
        let history = self.history;
        let edges = edges(&self.possible);
        // The client of an edge, and how it changes the holds and the granted ones.
        let change = |&(_, ends, at): &(Position, bool, usize)| {
            let (acquire, sign) = (self.possible[at].acquire, if ends { -1 } else { 1 });
            let is_granted = row(history, acquire).fate != Fate::Unknown;
            (
                history.client(acquire),
                [sign, sign * isize::from(is_granted)],
            )
        };
        let add =
            |sums: &mut [isize; 2], by: [isize; 2]| *sums = [sums[0] + by[0], sums[1] + by[1]];
        let (mut all, mut by_client, mut past) = ([0; 2], FxHashMap::default(), 0);
        for &(op, own) in &self.refusals {
            inspection.go_on()?;
            let (it, client) = (row(history, op), history.client(op));
            while let Some(edge) = edges.get(past).filter(|edge| edge.0 < it.called) {
                let (holder, by) = change(edge);
                add(&mut all, by);
                add(by_client.entry(holder).or_default(), by);
                past += 1;
            }
            let by_position = by_client.get(&client).copied().unwrap_or_default();
            let mut held = [0, 1].map(|at| all[at] - by_position[at] + own[at].cast_signed());
            let is_full = |held: isize| held.cast_unsigned() >= permits;
            let mut was_full = held.map(is_full);
            let meanwhile = edges[past..]
                .iter()
                .take_while(|edge| edge.0 <= it.returned);
            let mut meanwhile = meanwhile.map(change).filter(|it| it.0 != client);
            while !was_full[1]
                && let Some((_, by)) = meanwhile.next()
            {
                add(&mut held, by);
                was_full = [0, 1].map(|at| was_full[at] || is_full(held[at]));
            }
            inspection.census.count(REFUSED, &|| None);
            if !was_full[0] {
                inspection.accuse(2, &|| self.needless_refusal(op));
            } else if !was_full[1] {
                inspection.census.count(EXCUSED, &|| None);
            }
        }
        Ok(())
    }

    /// The operations that some stretches rest on, and one more.
    fn excerpt(&self, spans: &[(u32, u32)], op: u32) -> Excerpt {
        let process = |op: u32| self.history.client(op);
        let mut shown = vec![op];
        for &(first, last) in spans {
            let later = &self.operations[self.operations.partition_point(|&it| it < first)..];
            let within = later.iter().copied().take_while(|&it| it <= last);
            shown.extend(within.filter(|&it| process(it) == process(last)));
        }
        let is_refusal = |op: u32| self.refusals.binary_search_by_key(&op, |it| it.0).is_ok();
        shown.retain(|&it| it == op || !is_refusal(it));
        Excerpt::of(self.history, self.noun(), &shown)
    }

    fn too_many(&self, new: HeldSpan, mut others: Vec<HeldSpan>, permits: usize) -> Counterexample {
        others.sort_unstable_by_key(|it| it.acquire);
        let spans = others.iter().chain([&new]).map(|it| (it.first, it.last));
        let it = self.excerpt(&spans.collect::<Vec<_>>(), new.acquire);
        let holders = others.iter().chain(std::iter::repeat(&new));
        let names = Vec::from_iter(
            holders
                .take(permits.min(5))
                .map(|at| it.process(at.acquire)),
        );
        let what = match permits {
            _ if self.is_reentrant => format!("{} still held it", names[0]),
            1 => format!("{} still held its only permit", names[0]),
            all @ ..=5 => format!(
                "all its {all} permits were still held, by {}",
                names.join(", ")
            ),
            all => format!("all its {all} permits were still held"),
        };
        let (process, lock) = (it.process(new.acquire), it.it(new.acquire));
        let deed = match row(self.history, new.acquire).action {
            Action::Acquire => "acquired",
            _ => "acquired and released",
        };
        let headline = format!(
            "{process} {deed} {lock} {}, but {what}",
            it.returned(new.acquire)
        );
        it.told(headline)
    }

    fn stray_release(&self, first: u32, op: u32) -> Counterexample {
        let it = self.excerpt(&[(first, op)], op);
        let (process, lock, when) = (it.process(op), it.it(op), it.began(op));
        let why = match self.is_reentrant {
            true => "did not hold it",
            false => "held none of its permits",
        };
        it.told(format!("{process} released {lock} at {when}, but {why}"))
    }

    fn refused_holder(&self, first: u32, op: u32) -> Counterexample {
        let it = self.excerpt(&[(first, op)], op);
        let (process, lock, when) = (it.process(op), it.it(op), it.began(op));
        it.told(format!(
            "{process} was refused {lock} at {when}, but held it itself"
        ))
    }

    fn needless_refusal(&self, op: u32) -> Counterexample {
        let refusal = row(self.history, op);
        let overlaps = |it: &&HeldSpan| it.from <= refusal.returned && refusal.called <= it.until;
        let spans = self.possible.iter().filter(overlaps);
        let it = self.excerpt(&spans.map(|it| (it.first, it.last)).collect::<Vec<_>>(), op);
        let why = match self.is_reentrant {
            true => "no other process can have held it then",
            false => "it had a free permit all the while",
        };
        let (process, lock, when) = (it.process(op), it.it(op), it.began(op));
        it.told(format!("{process} was refused {lock} at {when}, but {why}"))
    }
}
