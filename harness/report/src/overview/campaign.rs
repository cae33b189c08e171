//! What the page of many runs shows: its findings, its coverage and its shards.

use crate::decision::outcome::RunOutcome;
use crate::words::phrase::{self, counted};

/// The combined results of a campaign's shards.
#[derive(Clone, Debug)]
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
    /// The sentences that sum up the campaign at the top of the page.
    pub sentences: Vec<String>,
    /// For how many percent of the time the cluster served.
    pub availability: Option<u64>,
    /// The findings of earlier hunts that this one lacks.
    pub earlier: PageTable,
    /// The tables of the campaign's coverage, including what no run exercised.
    pub tables: Vec<PageTable>,
}

/// A table of texts, whose first column names the rows. One without rows is not shown.
#[derive(Clone, Debug, Default)]
pub struct PageTable {
    /// The table's heading.
    pub title: String,
    /// The heads of the table's columns; empty if it has none.
    pub heads: Vec<String>,
    /// The cells of each row.
    pub rows: Vec<Vec<String>>,
    /// Whether the columns after the first hold counts, so that a zero is highlighted.
    pub has_counts: bool,
}

/// An entry of `hunt.known` that can be pasted.
#[derive(Clone, Debug, Default)]
pub struct KnownEntry {
    /// The `hunt.known` entry as a TOML table, to append to a scenario.
    pub table: String,
    /// The `hunt.known` entry in inline form, to add to an existing `known = [...]` list.
    pub inline: String,
    /// How many of the finding's runs the suggested entry would match.
    pub covers: u64,
    /// Warnings for the user to read before pasting the entry into a scenario.
    pub warnings: Vec<String>,
}

/// The runs that did not pass for one reason.
#[derive(Clone, Debug)]
pub struct CauseEntry {
    /// The outcome of the runs that have this cause.
    pub outcome: RunOutcome,
    /// The kind of cause, such as `linearizability` or `crash`.
    pub kind: String,
    /// How many runs did not pass for this cause.
    pub count: u64,
    /// Of the runs with this cause, the one with the fewest operations.
    pub smallest: RunEntry,
    /// Some further runs with this cause, besides the smallest.
    pub others: Vec<RunEntry>,
    /// The text by which runs are grouped into this finding.
    pub signature: Option<String>,
    /// What the clients of the smallest run lost, in a sentence.
    pub harm: Option<String>,
    /// The faults that the finding needs, in a sentence.
    pub faults: Option<String>,
    /// The lab of the smallest run.
    pub lab: Option<String>,
    /// The signatures of the findings that came before this one in each of its runs.
    pub preceded_by: Vec<String>,
    /// One-word labels of the finding, such as `new` or `open`.
    pub marks: Vec<String>,
    /// The rate of a finding, in a sentence.
    pub rate: Option<String>,
    /// The finding's rate over this hunt and earlier ones.
    pub history: Option<String>,
    /// The settings of the smallest run, in a sentence.
    pub drawn: Option<String>,
    /// The circumstances that the runs with this cause share and passing runs lack.
    pub shared: PageTable,
    /// The command that the user should run next to investigate the finding.
    pub next: Option<String>,
    /// The entry of `hunt.known` that marks this finding as a known bug.
    pub known_as: Option<String>,
    /// The link to the issue that the entry of `hunt.known` names.
    pub issue: Option<String>,
    /// A suggested entry for `hunt.known`, which would mark this finding as a known bug.
    pub suggestion: Option<KnownEntry>,
}

/// A run that did not pass.
#[derive(Clone, Debug, Default)]
pub struct RunEntry {
    /// The run's seed.
    pub seed: u64,
    /// The name of an extra run that precedes the campaign's seeds.
    pub name: Option<String>,
    /// How many operations the run completed, if that is known.
    pub operations: Option<u64>,
    /// A description of the result.
    pub what: String,
    /// The command that repeats the run.
    pub command: String,
    /// The path of the run's report, relative to the campaign's page.
    pub page: Option<String>,
    /// The path of the shrunk run's report, relative to the campaign's page.
    pub shrunk_page: Option<String>,
}

/// The counts of one shard.
#[derive(Clone, Debug, Default)]
pub struct ShardEntry {
    /// The shard's name.
    pub name: String,
    /// Whether the shard made all of its runs.
    pub is_finished: bool,
    /// How many runs the shard made.
    pub runs: u64,
    /// How many runs passed, had a finding, were undecided and were broken.
    pub outcomes: [u64; 4],
    /// How many runs had a finding that the scenario lists as known.
    pub known: u64,
    /// How many operations the shard's runs completed.
    pub operations: u64,
    /// How many faults took effect in the shard's runs.
    pub faults: u64,
}

impl ShardEntry {
    /// The outcome that each element of [`outcomes`](Self::outcomes) counts.
    pub const OUTCOMES: [RunOutcome; 4] = [
        RunOutcome::Pass,
        RunOutcome::Violation,
        RunOutcome::Undecided,
        RunOutcome::Broken,
    ];

    /// The words that follow each of those counts.
    pub const OUTCOME_WORDS: [&'static str; 4] =
        ["passed", "with a finding", "undecided", "broken"];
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
            harm: None,
            faults: None,
            lab: None,
            preceded_by: Vec::new(),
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

    /// Whether this cause is a violation that the scenario does not list as known.
    pub(crate) fn is_red(&self) -> bool {
        self.outcome == RunOutcome::Violation && self.known_as.is_none()
    }

    pub(crate) fn name(&self) -> &str {
        self.signature.as_ref().unwrap_or(&self.kind)
    }

    /// The harm, or else the first line of what went wrong.
    pub(crate) fn heading(&self) -> &str {
        let what = self.smallest.what.lines().next();
        self.harm.as_deref().or(what).unwrap_or(self.name())
    }

    /// The position among `findings` of the one under which this one stands.
    pub(crate) fn parent_among(&self, findings: &[&CauseEntry]) -> Option<usize> {
        findings.iter().position(|other| {
            other.preceded_by.is_empty() && self.preceded_by.iter().any(|name| name == other.name())
        })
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
