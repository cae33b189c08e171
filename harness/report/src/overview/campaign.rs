//! What the page of many runs shows: its findings, its coverage and its shards.

use crate::decision::outcome::RunOutcome;
use crate::words::phrase::{self, counted};

/// The combined results of a campaign's shards.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CampaignPage {
    /// The outcome of the whole campaign.
    pub outcome: RunOutcome,
    /// A description of the system under test.
    pub what: String,
    /// The runs that were not made, in sentences.
    pub missing: Vec<String>,
    /// Further remarks on shards, in sentences.
    pub notes: Vec<String>,
    /// Why runs did not pass, the worst first.
    pub causes: Vec<CauseEntry>,
    /// The shards whose results were found.
    pub shards: Vec<ShardEntry>,
    /// The counts of all shards, if they are not simply the sums.
    pub total: Option<ShardEntry>,
    /// What to read first, in sentences.
    pub sentences: Vec<String>,
    /// For how many percent of the time the cluster served.
    pub availability: Option<u64>,
    /// The findings of earlier hunts that this one lacks.
    pub earlier: PageTable,
    /// What the runs covered, and what they never did.
    pub tables: Vec<PageTable>,
}

/// A table of texts, whose first column names the rows. One without rows is not shown.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct PageTable {
    /// Its heading.
    pub title: String,
    /// The heads of its columns, if they have any.
    pub heads: Vec<String>,
    /// The cells of each row.
    pub rows: Vec<Vec<String>>,
    /// Whether the other columns hold counts, among which a zero stands out.
    pub has_counts: bool,
}

/// An entry of `hunt.known` that can be pasted.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct KnownEntry {
    /// The entry as a table of its own.
    pub table: String,
    /// The entry as an element of a list.
    pub inline: String,
    /// How many of the finding's runs it would cover.
    pub covers: u64,
    /// What to know before pasting it, in sentences.
    pub warnings: Vec<String>,
}

/// The runs that did not pass for one reason.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CauseEntry {
    /// The outcome of these runs.
    pub outcome: RunOutcome,
    /// Their kind, such as `linearizability` or `crash`.
    pub kind: String,
    /// The number of these runs.
    pub count: u64,
    /// The run with the fewest operations.
    pub smallest: RunEntry,
    /// Some of the other runs.
    pub others: Vec<RunEntry>,
    /// What the runs of a finding have in common.
    pub signature: Option<String>,
    /// Single words such as `new` or `open`.
    pub marks: Vec<String>,
    /// The rate of a finding, in a sentence.
    pub rate: Option<String>,
    /// The finding's rate over this hunt and earlier ones.
    pub history: Option<String>,
    /// The settings of the smallest run, in a sentence.
    pub drawn: Option<String>,
    /// What its runs have and passing runs lack.
    pub shared: PageTable,
    /// The command that leads on towards a fix.
    pub next: Option<String>,
    /// The entry of `hunt.known` that covers these runs.
    pub known_as: Option<String>,
    /// The link to the issue that the entry of `hunt.known` names.
    pub issue: Option<String>,
    /// An entry for `hunt.known` that would cover these runs.
    pub suggestion: Option<KnownEntry>,
}

/// A run that did not pass.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RunEntry {
    /// Its seed.
    pub seed: u64,
    /// The name of an extra run that precedes the campaign's seeds.
    pub name: Option<String>,
    /// How many operations it completed, if that is known.
    pub operations: Option<u64>,
    /// A description of the result.
    pub what: String,
    /// The command that repeats it.
    pub command: String,
    /// The path of its report, from the folder of the campaign's page.
    pub page: Option<String>,
    /// The path of the shrunk run's report, from the same folder.
    pub shrunk_page: Option<String>,
}

/// The counts of one shard.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ShardEntry {
    /// Which shard it is.
    pub name: String,
    /// Whether it made all of its runs.
    pub is_finished: bool,
    /// How many runs it made.
    pub runs: u64,
    /// How many runs passed, had a finding, were undecided and were broken.
    pub outcomes: [u64; 4],
    /// How many runs had a finding that the scenario knows.
    pub known: u64,
    /// How many operations they completed.
    pub operations: u64,
    /// How many faults took effect in them.
    pub faults: u64,
}

impl ShardEntry {
    /// The order of its [`outcomes`](Self::outcomes).
    pub const OUTCOMES: [RunOutcome; 4] = [
        RunOutcome::Pass,
        RunOutcome::Violation,
        RunOutcome::Undecided,
        RunOutcome::Broken,
    ];
}

impl PageTable {
    /// A table without rows.
    pub fn new(title: &str, heads: &[&str]) -> Self {
        PageTable {
            title: title.to_owned(),
            heads: heads.iter().map(ToString::to_string).collect(),
            ..PageTable::default()
        }
    }
}

impl CauseEntry {
    /// A cause that lists only its smallest run so far.
    pub fn new(outcome: RunOutcome, kind: String, count: u64, smallest: RunEntry) -> Self {
        CauseEntry {
            outcome,
            kind,
            count,
            smallest,
            others: Vec::new(),
            signature: None,
            marks: Vec::new(),
            rate: None,
            history: None,
            drawn: None,
            shared: PageTable::default(),
            next: None,
            known_as: None,
            issue: None,
            suggestion: None,
        }
    }

    /// Whether it is a finding that the scenario does not know.
    pub(crate) fn is_red(&self) -> bool {
        self.outcome == RunOutcome::Violation && self.known_as.is_none()
    }

    pub(crate) fn name(&self) -> &str {
        self.signature.as_ref().unwrap_or(&self.kind)
    }

    /// The link to the issue, but only if it is HTTP or HTTPS, since results may be untrusted.
    pub(crate) fn issue_link(&self) -> Option<&str> {
        let is_web = |link: &&str| link.starts_with("https://") || link.starts_with("http://");
        self.issue.as_deref().filter(is_web)
    }
}

impl CampaignPage {
    /// A page without shards.
    pub fn new(outcome: RunOutcome, what: String) -> Self {
        CampaignPage {
            outcome,
            what,
            missing: Vec::new(),
            notes: Vec::new(),
            causes: Vec::new(),
            shards: Vec::new(),
            total: None,
            sentences: Vec::new(),
            availability: None,
            earlier: PageTable::default(),
            tables: Vec::new(),
        }
    }

    /// The counts of all shards.
    pub(crate) fn counts(&self) -> ShardEntry {
        if let Some(total) = &self.total {
            return total.clone();
        }
        let sum = |of: &dyn Fn(&ShardEntry) -> u64| {
            self.shards.iter().map(of).fold(0, u64::saturating_add)
        };
        ShardEntry {
            runs: sum(&|shard| shard.runs),
            outcomes: std::array::from_fn(|place| sum(&|shard| shard.outcomes[place])),
            known: sum(&|shard| shard.known),
            operations: sum(&|shard| shard.operations),
            faults: sum(&|shard| shard.faults),
            ..ShardEntry::default()
        }
    }

    /// The outcome in a few words.
    pub(crate) fn title(&self) -> String {
        let counts = self.counts();
        let runs = counted(counts.runs, "run");
        let [_, red, ..] = counts.outcomes;
        let red = phrase::count(red);
        match self.outcome {
            RunOutcome::Pass if counts.known > 0 => format!("Only known findings in {runs}"),
            RunOutcome::Pass => format!("Nothing found in {runs}"),
            RunOutcome::Violation => {
                let findings = self.causes.iter().filter(|cause| cause.is_red()).count();
                format!(
                    "{}, in {red} of {runs}",
                    counted(findings as u64, "finding")
                )
            }
            RunOutcome::Undecided => "No pass: some runs are undecided".to_owned(),
            RunOutcome::Broken if self.missing.is_empty() => "No pass: runs were broken".to_owned(),
            RunOutcome::Broken => "No pass: runs are missing".to_owned(),
        }
    }
}
