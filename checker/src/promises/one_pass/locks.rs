//! Semaphores and reentrant locks, judged by what is certainly held and by what may be held.
//!
//! A process certainly holds from the return of its acquire to the invocation of its release. It
//! may hold from the invocation of its acquire to the return of its release.
//!
//! With equal times or a clock error, a release's invocation may rank before the return of its
//! acquire. Such a hold is *brief*: it took place at some moment between the two.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::{Action, Fate, NEVER};
use testimony_core::{CompactHistory, Position, Promise, Value};

use super::census::EXCUSED;
use super::excerpt::Excerpt;
use super::inspection::{Inspection, operations, row};
use crate::spec::verdict::{Counterexample, Reason};

/// The rules of a lock. Of several broken ones, the first in this order is reported.
enum LockRule {
    WithinLimit,
    ReleasedByHolder,
    RefusedIfFull,
}

/// A headline names the holders of a semaphore that has at most this many permits.
const NAMED_MAX: usize = 5;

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
    /// How many permits the process holds, this one included.
    depth: usize,
    /// The first and the last of the process's operations that are needed to show this hold.
    first: u32,
    last: u32,
}

impl HeldSpan {
    /// Whether `until` comes before `from`, as with equal times. The hold is then only known to
    /// have existed at some moment between the two.
    fn is_brief(&self) -> bool {
        self.until < self.from
    }
}

/// The grants and releases of one lock by one process.
#[derive(Default)]
struct HolderState {
    /// The process's grants less its completed releases, and never below zero.
    granted: usize,
    unknown_releases: usize,
    /// The process's first operation since it last certainly held nothing.
    first: u32,
    /// The acquires whose permits the process certainly holds, and those whose permits it may hold.
    certain: Vec<u32>,
    possible: Vec<u32>,
    /// For each nesting depth, the position after the process's last possible hold. Under equal
    /// times, consecutive holds would otherwise overlap and count as two.
    free_from: Vec<Position>,
}

/// All that happened to one lock.
struct LockHolds<'a> {
    history: &'a CompactHistory,
    operations: &'a [u32],
    is_reentrant: bool,
    certain: Vec<HeldSpan>,
    possible: Vec<HeldSpan>,
    refusals: Vec<RefusedAcquire>,
}

/// An acquire that was answered with false.
#[derive(Clone, Copy)]
struct RefusedAcquire {
    op: u32,
    /// The permits that the refused process itself held at the time.
    own_permits: PermitCounts,
}

/// A number of held permits, or a change of it.
#[derive(Clone, Copy, Default)]
struct PermitCounts {
    /// The permits that may be held, counting acquires of unknown outcome.
    possible: isize,
    /// The permits that may be held by an acknowledged acquire.
    granted: isize,
}

impl PermitCounts {
    fn add(&mut self, change: PermitCounts) {
        self.possible += change.possible;
        self.granted += change.granted;
    }

    /// Whether `limit` permits may be held, counting acquires of unknown outcome.
    fn is_full_counting_unknown(self, limit: usize) -> bool {
        self.possible.cast_unsigned() >= limit
    }

    /// Whether `limit` permits may be held by acknowledged acquires alone.
    fn is_full_by_acknowledged(self, limit: usize) -> bool {
        self.granted.cast_unsigned() >= limit
    }
}

/// The beginning or the end of a [`HeldSpan`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SpanBoundary {
    position: Position,
    is_end: bool,
    /// The index of the span.
    span: usize,
}

/// Checks each semaphore or reentrant lock, and reports violations to `inspection`. Returns an
/// error if the check is inconclusive.
pub(super) fn inspect(inspection: &mut Inspection<'_>) -> Result<(), Reason> {
    if operations(inspection.history).any(|(_, row)| row.action == Action::Renew) {
        let why = "only a lease can be renewed: promise \"lease 10s\"";
        return Err(Reason::NotCovered(why.to_owned()));
    }

    let categories = [GRANTED, TOO_MANY, REFUSED, EXCUSED];
    inspection.census.begin("acquires", &categories);
    for lock_operations in inspection.operations_by_key() {
        inspection.check_stop()?;
        check_lock(&lock_operations, inspection)?;
    }

    if inspection.census.number(GRANTED) == 0 {
        return Err(Reason::Untested("no acquire was granted".to_owned()));
    }
    Ok(())
}

/// Checks one lock: only a holder releases it, it never has more holders than permits, and it
/// refuses an acquire only if it may be full.
fn check_lock(operations: &[u32], inspection: &mut Inspection<'_>) -> Result<(), Reason> {
    let permits = match inspection.promise {
        Promise::Semaphore(permits) => permits as usize,
        _ => 1,
    };
    let mut lock = LockHolds {
        history: inspection.history,
        operations,
        is_reentrant: inspection.promise == Promise::Reentrant,
        certain: Vec::new(),
        possible: Vec::new(),
        refusals: Vec::new(),
    };
    lock.pair_acquires_with_releases(inspection);
    lock.check_permit_limit(permits, inspection)?;
    lock.check_refusals(permits, inspection)
}

/// The beginnings and ends of some spans, in order. A brief hold ends before it begins.
fn sorted_boundaries(spans: &[HeldSpan]) -> Vec<SpanBoundary> {
    let both = |(span, held): (usize, &HeldSpan)| {
        [
            SpanBoundary {
                position: held.from,
                is_end: false,
                span,
            },
            SpanBoundary {
                position: held.until,
                is_end: true,
                span,
            },
        ]
    };
    let mut boundaries: Vec<_> = spans.iter().enumerate().flat_map(both).collect();
    boundaries.sort_unstable();
    boundaries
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
    ///
    /// Unknown outcomes leave open how many permits a process has, so this makes two lists. The
    /// `certain` holds can prove that too many were granted, and the `possible` ones can explain a
    /// refusal.
    fn pair_acquires_with_releases(&mut self, inspection: &mut Inspection<'_>) {
        let history = self.history;
        let false_id = history.values().find(&Value::Bool(false));
        let mut holders: FxHashMap<u64, HolderState> = FxHashMap::default();

        for &op in self.operations {
            let operation = row(history, op);
            let holder = holders.entry(history.client(op)).or_default();
            // If the process holds nothing, a counterexample needs none of its earlier calls.
            if holder.possible.is_empty() && holder.unknown_releases == 0 {
                holder.first = op;
            }

            let is_refused = Some(operation.answer) == false_id;
            let is_unknown = operation.fate == Fate::Unknown;
            match operation.action {
                Action::Acquire if is_refused => self.record_refusal(holder, op, inspection),
                Action::Acquire if is_unknown => holder.possible.push(op),
                Action::Acquire => self.record_grant(holder, op, inspection),
                // All other operations are releases.
                _ if is_unknown => holder.unknown_releases += 1,
                _ if is_refused => {}
                _ => self.release(holder, op, inspection),
            }
            self.update_certain_holds(holder, op);
        }

        self.end_unreleased_holds(holders);
    }

    /// Records a successful acquire.
    fn record_grant(&mut self, holder: &mut HolderState, op: u32, inspection: &mut Inspection<'_>) {
        inspection.census.count(GRANTED, &|| None);
        holder.granted += 1;
        holder.possible.push(op);
        // An earlier release of unknown outcome may free this permit at once.
        if holder.granted <= holder.unknown_releases {
            self.hold_briefly(holder, op, op);
        }
    }

    /// Begins or ends a hold if `op` has changed how many permits its process certainly has.
    fn update_certain_holds(&mut self, holder: &mut HolderState, op: u32) {
        // A release of unknown outcome may still free a permit that is granted later.
        let certainly_held = holder.granted.saturating_sub(holder.unknown_releases);
        if certainly_held > holder.certain.len() {
            holder.certain.push(op);
        } else if certainly_held < holder.certain.len() {
            self.end_certain_hold(holder, Some(op));
        }
    }

    /// Records each permit that was never released as held for ever.
    fn end_unreleased_holds(&mut self, holders: FxHashMap<u64, HolderState>) {
        let mut holders: Vec<HolderState> = holders.into_values().collect();
        holders.sort_unstable_by_key(|holder| holder.first);
        for holder in &mut holders {
            while !holder.certain.is_empty() {
                self.end_certain_hold(holder, None);
            }
            while !holder.possible.is_empty() {
                self.end_possible_hold(holder, None);
            }
        }
    }

    /// Records a refused acquire with the permits that its own process held. Accuses a reentrant
    /// lock that refuses its holder.
    fn record_refusal(&mut self, holder: &HolderState, op: u32, inspection: &mut Inspection<'_>) {
        let mut own_permits = PermitCounts::default();
        if !self.is_reentrant {
            own_permits.possible = holder.possible.len().cast_signed();
            own_permits.granted = holder.granted.cast_signed();
        }
        self.refusals.push(RefusedAcquire { op, own_permits });
        if self.is_reentrant && !holder.certain.is_empty() {
            inspection.accuse(LockRule::RefusedIfFull as u8, &|| {
                self.refused_holder(holder.first, op)
            });
        }
    }

    /// Notes a successful release, and accuses it if its process can have held nothing.
    fn release(&mut self, holder: &mut HolderState, op: u32, inspection: &mut Inspection<'_>) {
        let Some(&acquire) = holder.possible.first() else {
            inspection.accuse(LockRule::ReleasedByHolder as u8, &|| {
                self.stray_release(holder.first, op)
            });
            return;
        };

        if holder.granted == 0 {
            self.hold_briefly(holder, acquire, op);
        }
        holder.granted = holder.granted.saturating_sub(1);
        self.end_possible_hold(holder, Some(op));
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

    /// Ends the holder's innermost certain hold at the call of `release`, or never if it is `None`.
    fn end_certain_hold(&mut self, holder: &mut HolderState, release: Option<u32>) {
        let acquire = holder.certain.pop();
        let is_outermost = !self.is_reentrant || holder.certain.is_empty();
        if !is_outermost {
            return;
        }
        let span = acquire.map(|acquire| HeldSpan {
            from: row(self.history, acquire).returned,
            until: release.map_or(NEVER, |release| row(self.history, release).called),
            acquire,
            depth: holder.certain.len() + 1,
            first: holder.first,
            last: release.unwrap_or(acquire),
        });
        self.certain.extend(span);
    }

    /// Ends the holder's innermost possible hold at the return of `release`, or never if it is
    /// `None`.
    fn end_possible_hold(&mut self, holder: &mut HolderState, release: Option<u32>) {
        let acquire = holder.possible.pop();
        let is_outermost = !self.is_reentrant || holder.possible.is_empty();
        let until = release.map_or(NEVER, |release| row(self.history, release).returned);
        let depth = holder.possible.len() + 1;
        let free_from = &mut holder.free_from;
        free_from.resize(free_from.len().max(depth), 0);
        let free_from = std::mem::replace(&mut free_from[depth - 1], until.saturating_add(1));
        if !is_outermost {
            return;
        }
        let span = acquire.map(|acquire| HeldSpan {
            from: row(self.history, acquire).called.max(free_from).min(until),
            until,
            acquire,
            depth,
            first: holder.first,
            last: release.unwrap_or(acquire),
        });
        self.possible.extend(span);
    }

    /// Reports each permit that was granted while all `permits` were certainly taken.
    fn check_permit_limit(
        &self,
        permits: usize,
        inspection: &mut Inspection<'_>,
    ) -> Result<(), Reason> {
        let mut ongoing: FxHashSet<usize> = FxHashSet::default();
        for boundary in sorted_boundaries(&self.certain) {
            inspection.check_stop()?;
            let hold = self.certain[boundary.span];

            if hold.is_brief() {
                // Such a hold is certain at no single moment, so it never counts as ongoing. Judge
                // it once, at its end, which sorts first.
                if boundary.is_end && self.brief_hold_exceeds_limit(hold, &ongoing, permits) {
                    self.report_excess_hold(hold, &ongoing, permits, inspection);
                }
            } else if boundary.is_end {
                ongoing.remove(&boundary.span);
            } else {
                if ongoing.len() >= permits {
                    self.report_excess_hold(hold, &ongoing, permits, inspection);
                }
                ongoing.insert(boundary.span);
            }
        }
        Ok(())
    }

    /// Whether the `ongoing` holds leave too few permits for the process of a brief `hold`.
    fn brief_hold_exceeds_limit(
        &self,
        hold: HeldSpan,
        ongoing: &FxHashSet<usize>,
        permits: usize,
    ) -> bool {
        let own_permits = hold.depth;
        // Try the upper bound first, because it needs no pass over the holds.
        ongoing.len() + own_permits > permits
            && self.conflicting_holds(hold, ongoing).count() + own_permits > permits
    }

    /// Lists the `ongoing` holds of other processes that certainly overlap `hold`. If that is
    /// brief, they must last through all its possible moments.
    fn conflicting_holds(
        &self,
        hold: HeldSpan,
        ongoing: &FxHashSet<usize>,
    ) -> impl Iterator<Item = HeldSpan> {
        let client = self.history.client(hold.acquire);
        ongoing
            .iter()
            .map(move |&index| self.certain[index])
            .filter(move |other| self.history.client(other.acquire) != client)
            .filter(move |other| !hold.is_brief() || other.until > hold.from)
    }

    /// Reports that `hold` began while the `ongoing` holds left no permit for it.
    fn report_excess_hold(
        &self,
        hold: HeldSpan,
        ongoing: &FxHashSet<usize>,
        permits: usize,
        inspection: &mut Inspection<'_>,
    ) {
        inspection.census.count(TOO_MANY, &|| None);
        inspection.accuse(LockRule::WithinLimit as u8, &|| {
            let others = self.conflicting_holds(hold, ongoing).collect();
            self.too_many_holders(hold, others, permits)
        });
    }

    /// Reports each acquire that was refused although a permit was free throughout the call.
    fn check_refusals(
        &self,
        permits: usize,
        inspection: &mut Inspection<'_>,
    ) -> Result<(), Reason> {
        let boundaries = sorted_boundaries(&self.possible);
        let mut sweep = PermitSweep {
            remaining: &boundaries,
            ..PermitSweep::default()
        };

        for &refusal in &self.refusals {
            inspection.check_stop()?;
            inspection.census.count(REFUSED, &|| None);
            sweep.advance_to(row(self.history, refusal.op).called, self);
            match self.occupancy_during(refusal, &sweep, permits) {
                LockOccupancy::Full => {}
                LockOccupancy::FullWithUnknownAcquires => {
                    inspection.census.count(EXCUSED, &|| None);
                }
                LockOccupancy::NeverFull => {
                    let counterexample = || self.needless_refusal(refusal.op);
                    inspection.accuse(LockRule::RefusedIfFull as u8, &counterexample);
                }
            }
        }
        Ok(())
    }

    /// Finds out whether a semaphore can have been full during a refused acquire, which would
    /// justify the refusal. `at_call` has the permits held when the acquire was called.
    fn occupancy_during(
        &self,
        refusal: RefusedAcquire,
        at_call: &PermitSweep<'_>,
        capacity: usize,
    ) -> LockOccupancy {
        let client = self.history.client(refusal.op);
        let returned = row(self.history, refusal.op).returned;

        // Count the client's own permits separately, because the order of its own calls is known
        // exactly, even at equal timestamps.
        let mut held = at_call.held_by_others_than(client);
        held.add(refusal.own_permits);

        // One full moment justifies the refusal, so replay the other clients' acquires and releases
        // during the call.
        let mut was_ever_full = held.is_full_counting_unknown(capacity);
        let later_events = at_call.remaining.iter();
        for event in later_events.take_while(|event| event.position <= returned) {
            // No later moment can justify it better, so let `held` stay at this one.
            if held.is_full_by_acknowledged(capacity) {
                break;
            }

            let (holder, change) = self.change_at(event);
            if holder != client {
                held.add(change);
                was_ever_full |= held.is_full_counting_unknown(capacity);
            }
        }

        if !was_ever_full {
            LockOccupancy::NeverFull
        } else if held.is_full_by_acknowledged(capacity) {
            LockOccupancy::Full
        } else {
            LockOccupancy::FullWithUnknownAcquires
        }
    }

    /// The client at a boundary of a possible hold, and how the boundary changes the held permits.
    fn change_at(&self, boundary: &SpanBoundary) -> (u64, PermitCounts) {
        let acquire = self.possible[boundary.span].acquire;
        let sign = if boundary.is_end { -1 } else { 1 };
        let is_granted = row(self.history, acquire).fate != Fate::Unknown;
        let by = PermitCounts {
            possible: sign,
            granted: if is_granted { sign } else { 0 },
        };
        (self.history.client(acquire), by)
    }

    /// An excerpt of `op` and of some `spans`, each given by the first and the last operation of
    /// one process. Other refusals are left out.
    fn excerpt(&self, spans: &[(u32, u32)], op: u32) -> Excerpt {
        let process = |op: u32| self.history.client(op);
        let mut shown = vec![op];
        for &(first, last) in spans {
            let later = &self.operations[self.operations.partition_point(|&other| other < first)..];
            let within = later.iter().copied().take_while(|&other| other <= last);
            shown.extend(within.filter(|&other| process(other) == process(last)));
        }
        let is_refusal = |op: u32| {
            self.refusals
                .binary_search_by_key(&op, |refusal| refusal.op)
                .is_ok()
        };
        shown.retain(|&other| other == op || !is_refusal(other));
        Excerpt::of(self.history, self.noun(), &shown)
    }

    /// The counterexample for a hold, `excess`, that began while all permits were held. `others`
    /// are the holds of other processes at that time.
    fn too_many_holders(
        &self,
        excess: HeldSpan,
        mut others: Vec<HeldSpan>,
        permits: usize,
    ) -> Counterexample {
        others.sort_unstable_by_key(|hold| hold.acquire);
        let all_holds = others.iter().chain([&excess]);
        let spans: Vec<_> = all_holds.map(|hold| (hold.first, hold.last)).collect();
        let excerpt = self.excerpt(&spans, excess.acquire);

        // If the acquire has an unknown outcome, it is the release that shows the grant.
        let verb = match row(self.history, excess.acquire).action {
            Action::Acquire => "acquired",
            _ => "acquired and released",
        };
        let process = excerpt.process(excess.acquire);
        let lock = excerpt.object(excess.acquire);
        let when = excerpt.returned(excess.acquire);
        let still_held = self.describe_holders(&excerpt, excess, &others, permits);
        excerpt.into_counterexample(format!("{process} {verb} {lock} {when}, but {still_held}"))
    }

    /// Says which processes held the lock when `excess` began, as in "p1 still held it".
    fn describe_holders(
        &self,
        excerpt: &Excerpt,
        excess: HeldSpan,
        others: &[HeldSpan],
        permits: usize,
    ) -> String {
        // The accused process itself holds the permits that the others do not.
        let holders: Vec<_> = others
            .iter()
            .chain(std::iter::repeat(&excess))
            .take(permits.min(NAMED_MAX))
            .map(|hold| excerpt.process(hold.acquire))
            .collect();

        if self.is_reentrant {
            format!("{} still held it", holders[0])
        } else if permits == 1 {
            format!("{} still held its only permit", holders[0])
        } else if permits <= NAMED_MAX {
            let names = holders.join(", ");
            format!("all its {permits} permits were still held, by {names}")
        } else {
            format!("all its {permits} permits were still held")
        }
    }

    fn stray_release(&self, first: u32, op: u32) -> Counterexample {
        let excerpt = self.excerpt(&[(first, op)], op);
        let process = excerpt.process(op);
        let lock = excerpt.object(op);
        let when = excerpt.call_time_text(op);
        let why = if self.is_reentrant {
            "did not hold it"
        } else {
            "held none of its permits"
        };
        excerpt.into_counterexample(format!("{process} released {lock} at {when}, but {why}"))
    }

    fn refused_holder(&self, first: u32, op: u32) -> Counterexample {
        let excerpt = self.excerpt(&[(first, op)], op);
        let process = excerpt.process(op);
        let lock = excerpt.object(op);
        let when = excerpt.call_time_text(op);
        excerpt.into_counterexample(format!(
            "{process} was refused {lock} at {when}, but held it itself"
        ))
    }

    fn needless_refusal(&self, op: u32) -> Counterexample {
        let refusal = row(self.history, op);
        let overlaps =
            |span: &&HeldSpan| span.from <= refusal.returned && refusal.called <= span.until;
        let spans = self.possible.iter().filter(overlaps);
        let excerpt = self.excerpt(
            &spans
                .map(|span| (span.first, span.last))
                .collect::<Vec<_>>(),
            op,
        );
        let why = if self.is_reentrant {
            "no other process can have held it then"
        } else {
            "it had a free permit all the while"
        };
        let process = excerpt.process(op);
        let lock = excerpt.object(op);
        let when = excerpt.call_time_text(op);
        excerpt.into_counterexample(format!("{process} was refused {lock} at {when}, but {why}"))
    }
}

/// Whether all permits of a lock can have been taken at some moment of a call.
enum LockOccupancy {
    NeverFull,
    /// The lock was full only if acquires of unknown outcome succeeded.
    FullWithUnknownAcquires,
    Full,
}

/// Counts the permits that may be held, while it moves forwards through a history.
#[derive(Default)]
struct PermitSweep<'a> {
    /// The boundaries of the possible holds that are still ahead.
    remaining: &'a [SpanBoundary],
    total: PermitCounts,
    by_client: FxHashMap<u64, PermitCounts>,
}

impl PermitSweep<'_> {
    /// Applies all boundaries before `position`.
    fn advance_to(&mut self, position: Position, lock: &LockHolds<'_>) {
        while let [boundary, later @ ..] = self.remaining
            && boundary.position < position
        {
            let (holder, change) = lock.change_at(boundary);
            self.total.add(change);
            self.by_client.entry(holder).or_default().add(change);
            self.remaining = later;
        }
    }

    /// The permits of all clients but this one.
    fn held_by_others_than(&self, client: u64) -> PermitCounts {
        let own = self.by_client.get(&client).copied().unwrap_or_default();
        PermitCounts {
            possible: self.total.possible - own.possible,
            granted: self.total.granted - own.granted,
        }
    }
}
