//! Long runs of the random tests, which the default test run only samples.

use anyhow::{Context, Result};

use crate::toolbox::{cargo, say};

/// The cargo profile of a soak: optimised, but with the checks for overflows.
const PROFILE: &str = "--profile=soak";
/// How many histories are judged between two lines of progress.
const BATCH: u64 = 500_000;
/// Histories that the cross-check makes of one seed; see `checker/tests/claims/cross_check.rs`.
const HISTORIES_EACH: u64 = 16;

/// The settings of `cargo xtask soak`: how many random cases to run, and from which seed.
#[derive(clap::Args)]
pub(crate) struct Soak {
    /// Random small histories that every checker algorithm is compared with brute force on.
    #[arg(long, default_value_t = 10_000_000)]
    histories: u64,
    /// The seed of the first of those histories; a run that was stopped says where to go on.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Seeds of the randomly scheduled Raft cluster.
    #[arg(long, default_value_t = 20_000)]
    seeds: u64,
    /// Before those, all random tests draw this many times their default number of cases.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    times: u32,
}

impl Soak {
    /// Run every test of the libraries with more random cases. Then compare the checker with the
    /// oracle on random histories and their relaxations, batch by batch, and run randomly
    /// scheduled Raft clusters.
    pub(crate) fn run(&self) -> Result<()> {
        // Skip the libraries' tests when resuming with `--from`, since they have passed already.
        if self.from == 0 {
            let times = [("TESTIMONY_TIMES", self.times.to_string())];
            test(&["--tests"], &times)?;
        }
        self.checker()?;
        let seeds = [("TESTIMONY_SEEDS", self.seeds.to_string())];
        cargo(&["test", PROFILE, "-p", "testimony-consensus"], &seeds)
    }

    fn checker(&self) -> Result<()> {
        let mut done = 0;
        let mut seed = self.from;
        while done < self.histories {
            let batch = BATCH.min(self.histories - done);
            judge(batch, seed).with_context(|| {
                format!("among {batch} histories; again: `cargo xtask soak --from {seed}`")
            })?;
            done += batch;
            seed += batch.div_ceil(HISTORIES_EACH);
            let all = self.histories;
            say(&format!(
                "{done} of {all} histories agree with brute force; to continue: --from {seed}"
            ));
        }
        Ok(())
    }
}

/// Runs the checker's random tests on this many histories from `seed` on, with their output shown.
fn judge(histories: u64, seed: u64) -> Result<()> {
    let variables = [
        ("TESTIMONY_CROSS_CHECK", histories.to_string()),
        ("TESTIMONY_FIRST_SEED", seed.to_string()),
    ];
    let tests = ["cross_check::", "metamorphic::", "wide::", "streaming::"];
    let binary = ["--test=claims", "--", "--nocapture"];
    test(&[&binary[..], &tests].concat(), &variables)
}

/// Runs tests of the libraries. The packages are always the same, so that cargo builds each once.
fn test(selection: &[&str], variables: &[(&str, String)]) -> Result<()> {
    let libraries = [
        "test",
        "--quiet",
        PROFILE,
        "--workspace",
        "--exclude=testimony",
        "--exclude=xtask",
    ];
    cargo(&[&libraries, selection].concat(), variables)
}
