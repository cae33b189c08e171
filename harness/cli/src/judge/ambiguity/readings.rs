//! Whether a verdict is the same under every plausible reading of its file.

use testimony_checker::beginning::check_from_plausible;
use testimony_checker::{Reason, Standing, Verdict, decide_compact};
use testimony_history::account::{Concern, Doubt};
use testimony_history::compact::ValueId;
use testimony_history::{
    Clause, Entry, Level, Meaning, Model, Part, Precedence, Promise, Property, Warning,
};

use super::{combinations, converted, judge_as_read};
use crate::files::history_file::{HistoryFile, misspelt};
use crate::files::reading::Beginning;
use crate::files::reading::options::{Reading, YesOrNo};
use crate::judge::judged::Judged;
use crate::shell::limits::Limits;

pub(super) fn in_words(standing: Standing) -> &'static str {
    match standing {
        Standing::Holds => "the history passes",
        Standing::Broken => "the history is a violation",
        Standing::Undecided => "the history is undecided",
    }
}

/// What the other plausible readings of a file say about its verdict.
pub(super) enum Weighed {
    Stands,
    /// It stands, and these entries leave fewer contradictions.
    StandsBetter(Vec<Entry>),
    Doubted(Reason),
}

pub(super) fn weigh(file: &HistoryFile, judged: &Judged, limits: &Limits) -> Weighed {
    let trial = Rereading::of(file, judged, limits);
    let doubts = file.account.doubts.iter();
    let mut alone = doubts.filter(|it| !matches!(it.concern, Concern::Pass | Concern::Violation));
    if let Verdict::Undecided(why) = &judged.judgement.verdict {
        // Times in the wrong unit leave no quiet time.
        let lacks_reads = matches!(why.reason, Reason::Untested(_)) && file.promise().is_some();
        let mut units = alone.filter(|it| lacks_reads && it.concern == Concern::Durations);
        let doubted = units
            .find_map(|it| trial.tried(it))
            .map(Reason::NotUnderstood);
        return doubted.map_or(Weighed::Stands, Weighed::Doubted);
    }
    if let Some(why) = alone.find_map(|doubt| trial.doubt(doubt)) {
        return Weighed::Doubted(Reason::NotUnderstood(why));
    }
    let closest = match combinations::search(&trial, combinations::contradictions_of(judged, file))
    {
        Ok(closest) => closest,
        Err(changed) => return Weighed::Doubted(Reason::NotUnderstood(changed.why)),
    };
    let doubted = converted::weigh(&file.recording.header, &trial).map(Reason::NotUnderstood);
    match doubted
        .or_else(|| trial.misspelt_key())
        .or_else(|| trial.pairs_as_elements())
    {
        Some(reason) => Weighed::Doubted(reason),
        None => closest.map_or(Weighed::Stands, Weighed::StandsBetter),
    }
}

/// A verdict, and what it takes to try other readings.
pub(super) struct Rereading<'a> {
    pub(super) file: &'a HistoryFile,
    pub(super) limits: &'a Limits,
    pub(super) standing: Standing,
    level: Option<Level>,
}

impl<'a> Rereading<'a> {
    pub(super) fn of(file: &'a HistoryFile, judged: &Judged, limits: &'a Limits) -> Self {
        Rereading {
            file,
            limits,
            standing: judged.judgement.verdict.standing(),
            level: judged.detail.levels.as_ref().and_then(|it| it.asked),
        }
    }

    /// Whether a doubt of this kind may change the verdict.
    pub(super) fn is_concerned(&self, concern: Concern) -> bool {
        use Promise::{Causal, Lease, MonotonicReads, MonotonicWrites, ReadYourWrites};
        use Promise::{Sequential, Stale, WritesFollowReads};
        match (concern, self.file.promise()) {
            (Concern::Violation, _) => self.standing == Standing::Broken,
            (Concern::Durations, promise) => promise
                .is_some_and(|it| matches!(it, Stale(_) | Lease(_)) || it.quiet_time().is_some()),
            (Concern::Sessions, Some(Causal | MonotonicReads | MonotonicWrites)) => true,
            (Concern::Sessions, Some(ReadYourWrites | Sequential | WritesFollowReads)) => true,
            (Concern::Sessions, _) => {
                self.level.map(Level::precedence) == Some(Precedence::Session)
            }
            _ => self.standing == Standing::Holds,
        }
    }

    /// Whether a doubt may change the verdict, and what a person typed leaves it open.
    pub(super) fn is_open(&self, doubt: &Doubt) -> bool {
        self.is_concerned(doubt.concern)
            && match &doubt.otherwise {
                // A stated first value says how an untouched key reads.
                Entry::Absent(value) => {
                    self.file.beginning != Beginning::Known
                        || self.file.initial.as_ref() == Some(value)
                }
                Entry::Updates(Clause::Expiry, _) => {
                    !matches!(self.file.promise(), Some(Promise::Lease(_)))
                }
                _ => true,
            }
    }

    /// What to tell a person, if a doubt by itself changes the verdict.
    pub(super) fn doubt(&self, doubt: &Doubt) -> Option<String> {
        match self.is_open(doubt).then_some(doubt.concern)? {
            Concern::Sessions => self.sessions(doubt),
            Concern::Untested => Some(told(doubt, "So this is no pass")),
            _ => self.tried(doubt),
        }
    }

    fn tried(&self, doubt: &Doubt) -> Option<String> {
        let other = self.changed_by(|reading| reading.entries.push(doubt.otherwise.clone()))?;
        Some(self.changes(doubt, other))
    }

    /// What to tell a person about a doubt under which the verdict is `other`.
    pub(super) fn changes(&self, doubt: &Doubt, other: Standing) -> String {
        let narrower = doubt.narrower.iter().find_map(|it| self.doubt(it));
        narrower.unwrap_or_else(|| {
            let (now, other) = (in_words(self.standing), in_words(other));
            let lease = match (&doubt.otherwise, self.file.model()) {
                (Entry::Updates(Clause::Expiry, _), Model::Mutex) => {
                    ". A lock that expires is judged with `--promise \"lease DURATION\"`"
                }
                _ => "",
            };
            told(
                doubt,
                &format!(
                    "As it was read, {now}; with `{}`, {other}{lease}",
                    doubt.otherwise
                ),
            )
        })
    }

    /// Without clients, a violation stands if it needs no session, and a pass if it keeps real
    /// time, and with that every session.
    fn sessions(&self, doubt: &Doubt) -> Option<String> {
        let by_level = self.level.is_some();
        self.changed_by(|reading| match self.standing {
            Standing::Holds if by_level => {
                reading.level = vec![Level::StrictSerializable.to_string()];
            }
            Standing::Holds => reading.promised = Some(Promise::Linearizable),
            _ => reading.entries.push(doubt.otherwise.clone()),
        })?;
        let field = self
            .file
            .account
            .unread
            .first()
            .map_or("FIELD", |name| name);
        let entry = Entry::Fields(Part::Process, vec![field.into()], None);
        Some(format!(
            "line {}: {}, and the verdict depends on which client made each call. Name the field, \
             as in `{entry}`{}, or say `{}` if each operation has a client of its own",
            doubt.line,
            doubt.question,
            short_form(&entry),
            doubt.otherwise
        ))
    }

    fn misspelt_key(&self) -> Option<Reason> {
        let header = &self.file.recording.header;
        self.file.recording.warnings.iter().find_map(|warning| {
            let Warning::MisspeltKey { found, known } = warning else {
                return None;
            };
            misspelt::correct(header, found, known, &mut Reading::default()).then_some(())?;
            let other = self.changed_by(|reading| {
                misspelt::correct(header, found, known, reading);
            })?;
            let (now, other) = (in_words(self.standing), in_words(other));
            Some(Reason::NotUnderstood(format!(
                "line 1: the header's key {found:?} means nothing. Without it, {now}; if it is \
                 meant to be {known:?}, {other}. Correct the key or remove it"
            )))
        })
    }

    /// elle-cli's `set-full` knows no keys, and takes `[0 7]` for an element. Pairs that all begin
    /// alike may be meant so.
    fn pairs_as_elements(&self) -> Option<Reason> {
        let rows = self.file.history.rows();
        let key = rows.first()?.key;
        let is_concerned = self.file.promise() == Some(Promise::SetFull)
            && self.standing == Standing::Holds
            && key != ValueId::ABSENT
            && rows.iter().all(|row| row.key == key);
        is_concerned.then_some(())?;
        let other = self.changed_by(|reading| {
            reading.keyed = reading.keyed.or(Some(YesOrNo::No));
        })?;
        Some(Reason::NotUnderstood(format!(
            "the history passes if each pair is a key and an element (`--keyed yes`). If the pairs \
             are the elements, as elle-cli takes them (`--keyed no`), {}",
            in_words(other)
        )))
    }

    /// The verdict under another reading, if that is another one. A reading under which the file
    /// makes no history is not plausible.
    fn changed_by(&self, say: impl FnOnce(&mut Reading)) -> Option<Standing> {
        self.standing_of(&mut self.reread(say)?)
            .filter(|other| *other != self.standing)
    }

    /// The file under another reading, if it makes a history then.
    pub(super) fn reread(&self, say: impl FnOnce(&mut Reading)) -> Option<HistoryFile> {
        let mut other = self.file.read_otherwise(say).ok()?;
        // Any further part of a key explains a stale read, if its key may start as that value.
        let keys = |file: &HistoryFile| file.history.rows().first().map(|row| row.key);
        let is_keyed = keys(self.file) != Some(ValueId::ABSENT);
        let key_of =
            |file: &HistoryFile| (!file.history.is_empty()).then(|| file.history.call(0).key);
        if is_keyed && key_of(self.file) != key_of(&other) && other.beginning == Beginning::Unstated
        {
            other.beginning = Beginning::Known;
        }
        Some(other)
    }

    pub(super) fn standing_of(&self, file: &mut HistoryFile) -> Option<Standing> {
        if file.is_too_large {
            return Some(Standing::Undecided);
        }
        let may_be_text = self.standing == Standing::Broken
            && !file.compares_text
            && file.history.values().spells_alike();
        if file.property() != Property::Linearizable
            || file.beginning == Beginning::Any
            || may_be_text
        {
            let judged = judge_as_read(file, self.limits).ok()?;
            return Some(judged.judgement.verdict.standing());
        }
        // The evidence of another reading is never shown, so none is made.
        let (budget, _deadline) = self.limits.start();
        let decision = decide_compact(file.initial.as_ref(), &file.history, &budget);
        Some(match (decision.is_illegal(), decision.is_undecided()) {
            (true, _)
                if self.standing == Standing::Broken && file.beginning != Beginning::Known =>
            {
                let any = check_from_plausible(file.model(), &file.history.expand(), &budget);
                match any.judgement.verdict.standing() {
                    Standing::Broken => Standing::Broken,
                    Standing::Holds | Standing::Undecided => Standing::Undecided,
                }
            }
            (true, _) => Standing::Broken,
            (false, true) => Standing::Undecided,
            (false, false) => Standing::Holds,
        })
    }
}

/// The line, what is open there, what follows from it, and the entries that settle it.
pub(super) fn told(doubt: &Doubt, consequence: &str) -> String {
    let entries = [&doubt.otherwise]
        .into_iter()
        .chain(&doubt.further)
        .chain(&doubt.as_read);
    let is_of_pass = matches!(doubt.concern, Concern::Pass | Concern::Untested);
    let offer = |entry: &Entry| match entry {
        Entry::Ignore(_) if is_of_pass => {
            format!("`{entry}`, which checks less: that field is not judged,")
        }
        _ => offered(entry),
    };
    let entries: Vec<String> = entries.map(offer).collect();
    format!(
        "line {}: {}. {consequence}. A reading settles it with {}",
        doubt.line,
        doubt.question,
        entries.join(" or ").trim_end_matches(',')
    )
}

/// An entry as it is offered: with its option, and with a warning if it checks less.
pub(super) fn offered(entry: &Entry) -> String {
    let weaker = match entry {
        Entry::Outcome(_, Meaning::Unknown) => ", which checks less: any effect is then allowed",
        Entry::Updates(Clause::Expiry, fields) if !fields.is_empty() => {
            ", which checks less: whatever may have met an expired key is left out"
        }
        Entry::MissingAnswerIsNull(false) => ", which checks less: such reads are left out",
        _ => "",
    };
    match weaker {
        "" => format!("`{entry}`{}", short_form(entry)),
        _ => format!("`{entry}`{}{weaker},", short_form(entry)),
    }
}

/// The option that says the same as an entry, in brackets, if there is one.
fn short_form(entry: &Entry) -> String {
    let is_plain = |text: &str| !text.is_empty() && !text.contains([',', '=']);
    let (option, value) = match entry {
        Entry::Fields(part, names, None)
            if !names.is_empty() && names.iter().all(|it| is_plain(it)) =>
        {
            let columns: Vec<String> = names
                .iter()
                .map(|it| format!("{}={it}", part.name()))
                .collect();
            ("columns", columns.join(","))
        }
        Entry::Outcome(word, meaning) if is_plain(word) => {
            ("outcomes", format!("{word}={}", meaning.name()))
        }
        Entry::Outcome(word, Meaning::Completed) if word.is_empty() => {
            return " (`--all-succeeded`)".to_owned();
        }
        Entry::Unit(unit) => ("time-unit", unit.symbol().to_owned()),
        _ => return String::new(),
    };
    format!(" (`--{option} {}`)", testimony_engine::quoted(&value))
}
