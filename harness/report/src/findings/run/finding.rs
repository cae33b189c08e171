//! What a run can find wrong beside its history.

/// A defect that the history need not show. It makes the run a violation.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Finding {
    /// Its kind.
    pub kind: FindingKind,
    /// What was found, in full sentences.
    pub sentence: String,
    /// The same in a few words, for a list of many runs.
    pub brief: String,
}

/// The kinds of [`Finding`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FindingKind {
    /// A simulation looked inside the nodes, and saw an invariant of their protocol broken.
    Invariant,
    /// The cluster did not serve again in time.
    Unavailable,
}

impl Finding {
    /// A finding whose sentence is short enough for a list.
    pub fn new(kind: FindingKind, sentence: String) -> Self {
        let brief = sentence.clone();
        Finding {
            kind,
            sentence,
            brief,
        }
    }
}

impl FindingKind {
    /// Its name in JSON and in lists of runs.
    pub fn name(self) -> &'static str {
        self.row().0
    }

    /// What the system did, to follow its name in a title.
    pub(crate) fn claim(self) -> &'static str {
        self.row().1
    }

    fn row(self) -> (&'static str, &'static str) {
        match self {
            FindingKind::Invariant => ("invariant", "broke an invariant of its own"),
            FindingKind::Unavailable => ("unavailable", "did not recover"),
        }
    }
}
