//! The rules by which a node's disk is stricter than ext4: the scenario's key `disk`.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// A way to lose data or to fail that some file systems have, but not the usual disk of a lab.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskRule {
    /// Creating, renaming or deleting a file is durable only after a sync of the file's own folder.
    FolderSyncs,
    /// Replacing a file, by a rename or by emptying and rewriting it, saves no content.
    BareRenames,
    /// A sync that fails drops the pages that it was to save.
    FailedSyncs,
    /// A write that makes its file longer may be cut short at any byte, and not only at a page.
    TornAppends,
    /// A write into reserved space, or over older content, may find no room.
    CopyOnWrite,
}

impl DiskRule {
    /// The rules that POSIX allows. It promises room in reserved space: see `posix_fallocate`.
    const POSIX: [DiskRule; 4] = [
        Self::FolderSyncs,
        Self::BareRenames,
        Self::FailedSyncs,
        Self::TornAppends,
    ];

    fn all() -> impl Iterator<Item = DiskRule> {
        DiskRule::POSIX.into_iter().chain([DiskRule::CopyOnWrite])
    }

    /// The rule's word in a scenario.
    pub fn name(self) -> &'static str {
        match self {
            DiskRule::FolderSyncs => "folder-syncs",
            DiskRule::BareRenames => "bare-renames",
            DiskRule::FailedSyncs => "failed-syncs",
            DiskRule::TornAppends => "torn-appends",
            DiskRule::CopyOnWrite => "copy-on-write",
        }
    }
}

/// The rules of a disk: `ext4` for none, `posix` for all that POSIX allows, or some with commas
/// between them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct DiskRules(BTreeSet<DiskRule>);

impl DiskRules {
    pub(crate) fn posix() -> Self {
        DiskRules(DiskRule::POSIX.into())
    }

    /// Whether the disk follows this rule.
    pub fn has(&self, rule: DiskRule) -> bool {
        self.0.contains(&rule)
    }

    /// Whether the disk has no additional rule, and so behaves like ext4.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Each rule that the disk follows.
    pub fn iter(&self) -> impl Iterator<Item = DiskRule> {
        self.0.iter().copied()
    }
}

impl TryFrom<String> for DiskRules {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let rule = |word: &str| {
            let found = DiskRule::all().find(|rule| rule.name() == word.trim());
            found.ok_or_else(|| {
                let names = Vec::from_iter(DiskRule::all().map(DiskRule::name)).join(", ");
                format!(
                    "`{word}` is not a kind of disk; write ext4, posix, or some of the rules \
                     {names}"
                )
            })
        };
        match text.as_str() {
            "ext4" => Ok(DiskRules::default()),
            "posix" => Ok(DiskRules::posix()),
            _ => Ok(DiskRules(Result::from_iter(text.split(',').map(rule))?)),
        }
    }
}

impl From<DiskRules> for String {
    fn from(rules: DiskRules) -> String {
        match rules.0.len() {
            0 => "ext4".to_owned(),
            _ if rules == DiskRules::posix() => "posix".to_owned(),
            _ => Vec::from_iter(rules.iter().map(DiskRule::name)).join(","),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_written_as_they_are_read_and_an_unknown_word_is_refused() {
        for text in [
            "ext4",
            "posix",
            "bare-renames",
            "folder-syncs,copy-on-write",
        ] {
            let rules = DiskRules::try_from(text.to_owned()).unwrap();
            assert_eq!(String::from(rules), text);
        }
        let error = DiskRules::try_from("xfs".to_owned()).unwrap_err();
        assert!(
            error.starts_with("`xfs` is not a kind of disk; write ext4"),
            "{error}"
        );
    }
}
