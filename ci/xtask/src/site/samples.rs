//! The site's sample report and sample hunt, which the simulator makes anew for each build.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

use crate::launcher::{Launch, VIOLATION};

pub(super) const PAGE: &str = "samples.md";
const RUN: &str = "run --lab sim --bug stale-leader-read --time 5s --seed 1";
const HUNT: &str =
    "hunt --lab sim --bug stale-leader-read --no-audit --no-shrink --jobs 1 --seed 1";

/// Writes both samples with the files that they link to, and the page that presents them.
pub(super) fn write(program: &Path, source: &Path) -> Result<()> {
    let samples = source.join("samples");
    fs::create_dir(&samples)?;
    let runs = samples.join("runs");

    // The name of a run's folder holds the time of day, and the sample's address should stay.
    find_violation(program, RUN, &samples)?;
    fs::rename(runs.join("latest").canonicalize()?, samples.join("run"))?;
    fs::remove_dir_all(&runs)?;

    find_violation(program, HUNT, &samples)?;
    fs::rename(runs, samples.join("hunt"))?;

    Ok(fs::write(source.join(PAGE), overview_page())?)
}

/// The Markdown page that links to both samples, and shows the commands that made them.
fn overview_page() -> String {
    format!(
        "# Sample pages

The simulator made both pages. It ran the bundled Raft with a planted bug: a leader that is cut off
keeps answering reads.

**[The report of a run](samples/run/report.html)** shows the wrong answer, and what led to it.

```text
testimony {RUN}
```

**[The page of a hunt](samples/hunt/index.html)** has a card for each finding.

```text
testimony {HUNT}
```
"
    )
}

/// Runs in `folder` without `--out`, so that the pages name no path of this machine.
fn find_violation(program: &Path, words: &str, folder: &Path) -> Result<()> {
    let mut launch = Launch::new(program)?;
    launch.command.current_dir(folder).args(words.split(' '));
    let ended = launch.run()?;
    ensure!(
        ended.code == Some(VIOLATION),
        "`testimony {words}` found no violation:\n{}",
        ended.log
    );
    Ok(())
}
