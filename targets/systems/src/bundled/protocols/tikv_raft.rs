//! TikV's Raft: the crate `raft`, which others wrote, with a disk and a map around it.

use testimony_engine::TargetInfo;

use crate::bundled::with_elections;

/// The target's name on the command line.
pub(crate) const NAME: &str = "tikv-raft";

pub(crate) fn info() -> TargetInfo {
    let summary = "a replicated log built on TiKV's crate `raft`";
    TargetInfo {
        modes: ["follower-reads", "lease-reads"].map(str::to_owned).into(),
        ..with_elections(NAME, summary)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_build_without_it_says_how_to_get_it() {
        let said = crate::registry::unknown(NAME).to_string();
        assert!(said.contains("--features tikv-raft"), "{said}");
    }
}
