//! Checks that this machine supports the packet switch, clock skews, intercepted syncs and small
//! disks.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use testimony_engine::{Chance, DiskRules, FaultKind, Link, NodeName};

use super::super::enter::shared_memory;
use super::super::{BridgeNetwork, enter};
use super::Support;
use crate::namespaces::clocks::{self, Skew};
use crate::namespaces::disks::{SmallDisk, Supervisor, VolatileDisk};
use crate::namespaces::packets::Treatment;
use crate::os::process::EXEC_SUBCOMMAND;
use crate::os::process::exec::stand_in::{self, StandIn};

/// The timeout of each wait while checking that a feature works. A busy machine must not look
/// like one that lacks the feature.
const TIMEOUT: Duration = Duration::from_secs(20);

pub(super) async fn treated_packets(names: &[NodeName; 2]) -> Support {
    let tried = async {
        let network = BridgeNetwork::build(names, Some(0)).await?;
        let there = Link::new(&names[0], &names[1]);
        let delay = Duration::from_millis(1);
        network.treat(
            &there,
            Treatment {
                delay,
                ..Treatment::default()
            },
        )?;
        let passes = network.passes(&there, TIMEOUT).await?;
        if passes && network.treated(&there)?.delayed > 0 {
            Ok(())
        } else {
            Err(io::Error::other("no packet passes the switch"))
        }
    };
    use FaultKind::{CorruptLinks, LossyLinks, SlowLinks, SlowService, Throttle};
    support(
        "single packets delayed, lost, duplicated, corrupted",
        [CorruptLinks, LossyLinks, SlowLinks, SlowService, Throttle].into(),
        tried.await,
        "the lab needs raw sockets (CONFIG_PACKET), which some containers forbid",
    )
}

pub(super) async fn clocks() -> Support {
    let tried = async {
        let mut child = sleeper()?;
        let process = child.id();
        let skewed = clocks::skew(process, Skew::from_now(1_000, 0)).await;
        let _ = child.kill();
        child.wait()?;
        skewed.map(drop).map_err(io::Error::other)
    };
    let faults = [FaultKind::ClockSkew].into();
    let needs = if cfg!(target_arch = "x86_64") {
        "the lab needs permission to trace its own processes: kernel.yama.ptrace_scope below 3, \
         and a container that allows ptrace"
    } else {
        "only the simulator has clock faults on this processor"
    };
    support(
        "clock faults for single processes",
        faults,
        tried.await,
        needs,
    )
}

/// Starts an idle process that has finished loading, and so has looked up the vDSO's clocks.
fn sleeper() -> io::Result<Child> {
    let mut command = start(StandIn::Echo, &[])?;
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn()?;
    // Once the process echoes a byte, it has finished loading.
    let mut answer = [0];
    if let (Some(stdin), Some(stdout)) = (&mut child.stdin, &mut child.stdout) {
        io::Write::write_all(stdin, b"?")?;
        io::Read::read_exact(stdout, &mut answer)?;
    }
    Ok(child)
}

pub(super) fn saves() -> Support {
    let tried = || -> io::Result<()> {
        let supervisor = Supervisor::start()?;
        let folder = scratch()?;
        let seen = supervise(&supervisor, &folder);
        std::fs::remove_dir_all(&folder).and(seen)
    };
    let faults = [
        FaultKind::SlowDisk,
        FaultKind::DiskFailure,
        FaultKind::FullDisk,
        FaultKind::ReadOnlyDisk,
        FaultKind::WriteFailure,
    ]
    .into();
    support(
        "slow and failing fsync, and failing writes",
        faults,
        tried(),
        "the lab needs Linux 5.5 with CONFIG_SECCOMP_FILTER",
    )
}

/// Runs a program that syncs, and verifies that the supervisor intercepts the sync.
fn supervise(supervisor: &Supervisor, folder: &Path) -> io::Result<()> {
    let node = NodeName::numbered(1);
    let mut command = start(StandIn::Sync, &["--announce-saves"])?;
    command.current_dir(folder);
    command.stdin(supervisor.expect(&node)?);
    command.stdout(Stdio::null()).stderr(Stdio::piped());
    let output = command.output()?;
    if supervisor.counts(&node).asked > 0 {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let said = said
        .lines()
        .next_back()
        .unwrap_or("the kernel does not intercept fsync");
    Err(io::Error::other(said.to_owned()))
}

pub(super) async fn power() -> Support {
    let tried = async {
        let folder = scratch()?;
        let lost = lose_power(&folder).await;
        std::fs::remove_dir_all(&folder).and(lost)
    };
    support(
        "power losses that drop unsynced data",
        FaultKind::of_power().collect(),
        tried.await,
        "the lab needs Linux 5.9 with CONFIG_SECCOMP_FILTER and inotify, and permission to trace \
         its own processes",
    )
}

async fn lose_power(folder: &Path) -> io::Result<()> {
    let supervisor = Supervisor::of_disk(VolatileDisk::new(folder, DiskRules::default())?)?;
    supervise(&supervisor, folder)?;
    let gone = async {
        while supervisor.has_processes() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let gone = tokio::time::timeout(TIMEOUT, gone).await;
    gone.map_err(|_| io::Error::other("the kernel does not report the end of a process"))?;
    if let Some(disk) = supervisor.disk() {
        disk.put_back(&disk.lose(0, &mut Chance::new(0, "trial"))?)?;
    }
    match std::fs::read_to_string(folder.join(stand_in::FILE))?.as_str() {
        stand_in::SYNCED => Ok(()),
        left => Err(io::Error::other(format!(
            "a trial left {left:?} in its file"
        ))),
    }
}

pub(super) fn disks() -> Support {
    let tried = || -> io::Result<()> {
        let folder = scratch()?;
        let disk = SmallDisk::mount(&folder, 1 << 20)?;
        let filled = disk.fill().map(drop);
        let away = disk.put_away(false);
        std::fs::remove_dir(&folder)?;
        filled.and(away)
    };
    let faults = [FaultKind::FullDisk, FaultKind::ReadOnlyDisk].into();
    support(
        "a small disk for each node",
        faults,
        tried(),
        "the lab needs permission to mount a tmpfs in its own namespace, which some containers \
         forbid",
    )
}

/// The command that starts a stand-in as a node is started.
fn start(stand_in: StandIn, options: &[&str]) -> io::Result<Command> {
    let mut command = enter::call(EXEC_SUBCOMMAND)?;
    command.arg("--parent").arg(std::process::id().to_string());
    command.args(options).args(["--", stand_in.name()]);
    Ok(command)
}

/// Makes an empty folder, if possible in the shared memory that ends with the namespaces.
fn scratch() -> io::Result<PathBuf> {
    new_folder_in(Path::new(shared_memory::PATH)).or_else(|_| new_folder_in(&std::env::temp_dir()))
}

/// The pid is no use as a name, since trials in different namespaces all have the same.
fn new_folder_in(parent: &Path) -> io::Result<PathBuf> {
    let mut number = 0_u64;
    loop {
        let folder = parent.join(format!("testimony-trial-{number}"));
        match std::fs::create_dir(&folder) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
            made => return made.map(|()| folder),
        }
    }
}

/// The result of a trial. A failure also names the requirement, since system errors seldom do.
fn support(what: &str, faults: BTreeSet<FaultKind>, tried: io::Result<()>, needs: &str) -> Support {
    Support {
        what: what.to_owned(),
        faults,
        missing: tried.err().map(|error| format!("{error}; {needs}")),
    }
}
