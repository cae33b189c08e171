//! Whether a verdict is the same under every plausible reading of its file.

use testimony_checker::beginning::check_from_plausible;
use testimony_checker::{Reason, Verdict, decide_compact};
use testimony_history::account::{Concern, Doubt};
use testimony_history::compact::ValueId;
use testimony_history::{Entry, Level, Part, Precedence, Promise, Property, Warning};

use super::judge_as_read;
use crate::files::history_file::{HistoryFile, misspelt};
use crate::files::reading::Beginning;
use crate::judge::judged::Judged;
use crate::shell::args::{Limits, Reading};

/// A verdict without its evidence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answer {
    Pass,
    Violation,
    Undecided,
}

impl Answer {
    fn of(verdict: &Verdict) -> Self {
        match verdict {
            Verdict::Linearizable(_) => Answer::Pass,
            Verdict::Illegal(_) => Answer::Violation,
            Verdict::Undecided(_) => Answer::Undecided,
        }
    }

    fn in_words(self) -> &'static str {
        match self {
            Answer::Pass => "the history passes",
            Answer::Violation => "the history is a violation",
            Answer::Undecided => "the history is undecided",
        }
    }
}

/// Why the verdict does not stand, if another plausible reading changes it.
pub(super) fn weigh(file: &HistoryFile, judged: &Judged, limits: &Limits) -> Option<Reason> {
    let answer = Answer::of(&judged.judgement.verdict);
    if answer == Answer::Undecided {
        return None;
    }
    let trial = Trial {
        file,
        limits,
        answer,
        level: judged
            .detail
            .levels
            .as_ref()
            .and_then(|levels| levels.asked),
    };
    let mut doubts = file.account.doubts.iter();
    let doubted = doubts.find_map(|doubt| trial.doubt(doubt));
    doubted
        .map(Reason::NotUnderstood)
        .or_else(|| trial.misspelt_key())
}

/// A verdict, and what it takes to try other readings.
struct Trial<'a> {
    file: &'a HistoryFile,
    limits: &'a Limits,
    answer: Answer,
    level: Option<Level>,
}

impl Trial<'_> {
    /// What to tell a person, if a doubt changes the verdict.
    fn doubt(&self, doubt: &Doubt) -> Option<String> {
        let promise = self.file.promise();
        let is_pass = self.answer == Answer::Pass;
        let matters = match doubt.concern {
            Concern::Pass => is_pass,
            // A stated first value says how an untouched key reads.
            Concern::Violation if matches!(doubt.otherwise, Entry::Absent(_)) => {
                !is_pass && self.file.beginning != Beginning::Known
            }
            Concern::Violation => !is_pass,
            Concern::Durations => matches!(promise, Some(Promise::Stale(_) | Promise::Lease(_))),
            Concern::Sessions => return self.sessions(doubt),
            _ => {
                return is_pass
                    .then(|| told(doubt, "Such reads were left out, so this is no pass"));
            }
        };
        let entry = doubt.otherwise.clone();
        let other = matters.then(|| self.changed_by(|reading| reading.entries.push(entry)))??;
        let narrower = doubt.narrower.iter().find_map(|it| self.doubt(it));
        narrower.or_else(|| {
            let (now, otherwise) = (self.answer.in_words(), &doubt.otherwise);
            let other = other.in_words();
            Some(told(
                doubt,
                &format!("As it was read, {now}; with `{otherwise}`, {other}"),
            ))
        })
    }

    /// Without clients, a violation stands if it needs no session, and a pass if it keeps real
    /// time, and with that every session.
    fn sessions(&self, doubt: &Doubt) -> Option<String> {
        use Promise::{Causal, MonotonicReads, MonotonicWrites, ReadYourWrites};
        let of_sessions = [Causal, MonotonicReads, MonotonicWrites, ReadYourWrites];
        let of_sessions = of_sessions
            .into_iter()
            .chain([Promise::Sequential, Promise::WritesFollowReads]);
        let by_promise = of_sessions.map(Some).any(|it| it == self.file.promise());
        let by_level = self
            .level
            .is_some_and(|it| it.precedence() == Precedence::Session);
        if !by_promise && !by_level {
            return None;
        }
        self.changed_by(|reading| match self.answer {
            Answer::Pass if by_level => reading.level = vec![Level::StrictSerializable.to_string()],
            Answer::Pass => reading.promised = Some(Promise::Linearizable),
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
            let (now, other) = (self.answer.in_words(), other.in_words());
            Some(Reason::NotUnderstood(format!(
                "line 1: the header's key {found:?} means nothing. Without it, {now}; if it is \
                 meant to be {known:?}, {other}. Correct the key or remove it"
            )))
        })
    }

    /// The verdict under another reading, if that is another one. A reading under which the file
    /// makes no history is not plausible.
    fn changed_by(&self, say: impl FnOnce(&mut Reading)) -> Option<Answer> {
        let mut other = self.file.read_otherwise(say).ok()?;
        if other.is_too_large {
            return Some(Answer::Undecided);
        }
        // Any further part of a key explains a stale read, if its key may start as that value.
        let keys = |file: &HistoryFile| file.history.rows().first().map(|row| row.key);
        let is_keyed = keys(self.file) != Some(ValueId::ABSENT);
        let key_of =
            |file: &HistoryFile| (!file.history.is_empty()).then(|| file.history.call(0).key);
        if is_keyed && key_of(self.file) != key_of(&other) && other.beginning == Beginning::Unstated
        {
            other.beginning = Beginning::Known;
        }
        Some(self.answer_of(&mut other)?).filter(|other| *other != self.answer)
    }

    fn answer_of(&self, file: &mut HistoryFile) -> Option<Answer> {
        if file.property() != Property::Linearizable || file.beginning == Beginning::Any {
            let judged = judge_as_read(file, self.limits).ok()?;
            return Some(Answer::of(&judged.judgement.verdict));
        }
        // The evidence of another reading is never shown, so none is made.
        let (budget, _deadline) = self.limits.start();
        let decision = decide_compact(file.initial.as_ref(), &file.history, &budget);
        Some(match (decision.is_illegal(), decision.is_undecided()) {
            (true, _) if self.answer == Answer::Violation && file.beginning != Beginning::Known => {
                let any = check_from_plausible(file.model(), &file.history.expand(), &budget);
                match Answer::of(&any.judgement.verdict) {
                    Answer::Violation => Answer::Violation,
                    Answer::Pass | Answer::Undecided => Answer::Undecided,
                }
            }
            (true, _) => Answer::Violation,
            (false, true) => Answer::Undecided,
            (false, false) => Answer::Pass,
        })
    }
}

/// The line, what is open there, what follows from it, and the entries that settle it.
fn told(doubt: &Doubt, consequence: &str) -> String {
    let entries = [Some(&doubt.otherwise), doubt.as_read.as_ref()]
        .into_iter()
        .flatten();
    let entries: Vec<String> = entries
        .map(|it| format!("`{it}`{}", short_form(it)))
        .collect();
    format!(
        "line {}: {}. {consequence}. A reading settles it with {}",
        doubt.line,
        doubt.question,
        entries.join(" or ")
    )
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
        Entry::Unit(unit) => ("time-unit", unit.symbol().to_owned()),
        _ => return String::new(),
    };
    format!(" (`--{option} {}`)", testimony_lab::quoted(&value))
}
