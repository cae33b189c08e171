//! Runs a workload program or a check, with the nodes' addresses in its environment.

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{fs, io};

use testimony_engine::finding::Exit;
use testimony_engine::finding::FindingKind;
use testimony_engine::scenario::own_test::TestProgram;

use super::context::TestContext;
use crate::os::process::{Child, Start};
use crate::run::host::command::Running;

/// Where the workload program writes its history, relative to the run's folder.
pub(super) const HISTORY: &str = "workload/history.jsonl";
pub(super) const STOP: &str = "workload/stop";
const SCRATCH: &str = "workload/scratch";

/// The most that a program may write in a run, in MiB.
const OUTPUT_MAX: u64 = 256;
/// The pause before a program is started again, so that one which ends at once does not spin.
const ROUND_PAUSE: Duration = Duration::from_millis(50);

impl TestContext {
    /// The file with both streams of the workload program or of the check.
    pub(super) fn output(&self, kind: FindingKind) -> PathBuf {
        self.folder.file(kind.name()).join("output")
    }

    /// Runs the program to its end. One that `repeats` runs until it fails or is told to finish.
    pub(super) async fn run_program(
        self: Arc<Self>,
        kind: FindingKind,
        program: TestProgram,
        repeats: bool,
    ) -> Result<Exit, String> {
        let mut seed = self.plan.seed;
        loop {
            let running = self.start_program(kind, &program, seed).await;
            let running = running.map_err(|error| format!("could not be started: {error}"))?;
            self.program_process
                .store(running.0.pid(), Ordering::Relaxed);
            let exit = running.ended_within(&self.output(kind), OUTPUT_MAX).await?;
            if !repeats || exit.code != Some(0) || self.folder.file(STOP).exists() {
                return Ok(exit);
            }
            seed = seed.wrapping_add(1);
            tokio::time::sleep(ROUND_PAUSE).await;
        }
    }

    async fn start_program(
        &self,
        kind: FindingKind,
        program: &TestProgram,
        seed: u64,
    ) -> io::Result<Running> {
        fs::create_dir_all(self.folder.file(SCRATCH))?;
        fs::create_dir_all(self.folder.file(kind.name()))?;
        // Start the program through a shell, whose exit codes 126 and 127 show that it could not be
        // run.
        let mut words = Vec::from(["-c", "exec \"$@\"", "sh"].map(str::to_owned));
        words.extend(program.command_with(&self.variables));
        let is_searched = kind == FindingKind::Workload && self.plan.searches_workload_output();
        let start = Start {
            env: self.environment(seed)?,
            unbuffered: is_searched,
            ..Start::with_log_file("/bin/sh", &words, self.output(kind))
        };
        Child::new(self.shell.spawner.start_asserting(start).await?).map(Running)
    }

    fn environment(&self, seed: u64) -> io::Result<Vec<(OsString, OsString)>> {
        let mut nodes = self.plan.node_names();
        nodes.retain(|node| {
            self.plan
                .system
                .as_ref()
                .is_none_or(|system| system.serves_clients(node))
        });
        let all = |word| Vec::from_iter(nodes.iter().filter_map(|node| self.word(node, word).ok()));
        let addresses = all("host")
            .into_iter()
            .zip(all("port"))
            .map(|(host, port)| format!("{host}:{port}"));
        let path = |name| std::path::absolute(self.folder.file(name)).map(OsString::from);
        let variables = [
            (
                "TESTIMONY_NODES",
                Vec::from_iter(addresses).join(",").into(),
            ),
            ("TESTIMONY_URLS", all("url").join(",").into()),
            ("TESTIMONY_SEED", seed.to_string().into()),
            ("TESTIMONY_STOP", path(STOP)?),
            ("TESTIMONY_HISTORY", path(HISTORY)?),
            ("TESTIMONY_SCRATCH", path(SCRATCH)?),
        ];
        Ok(variables.map(|(name, value)| (name.into(), value)).into())
    }
}
