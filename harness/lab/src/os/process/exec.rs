//! Binds a new node process to the harness's life, and moves it into its namespaces.
//!
//! A node is not started directly but by way of this program itself: `PROGRAM __exec --parent PID
//! -- NODE ARGS`. That process goes where the node is to be, asks the kernel to be killed when its
//! parent goes, and then becomes the node. The request survives the exec, so `kill -9` of the
//! harness leaves no node behind. Only Linux is asked for that. What a node has started, and
//! elsewhere the nodes too, are killed by a [guard](super::guard) then.

pub(crate) mod stand_in;

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use testimony_box::inside::Host;

use super::system;
use super::system::interface::Entrance;
use stand_in::StandIn;

/// The hidden subcommand that the lab calls on its launcher, and that must call
/// [`Entrance::become_node`].
pub(crate) const EXEC_SUBCOMMAND: &str = "__exec";

impl Entrance {
    /// Becomes `program`. The process must have one thread. Returns only if that did not work:
    /// because the harness is gone already, because the kernel does not let it in, or because the
    /// program cannot be executed.
    #[must_use]
    pub fn become_node(&self, program: &OsStr, args: &[OsString]) -> io::Error {
        if let Err(error) = system::current().enter(self) {
            return error;
        }

        if let Some(stand_in) = StandIn::from_name(program) {
            match stand_in.run() {
                Ok(()) => std::process::exit(0),
                Err(error) => return error,
            }
        }

        #[expect(
            clippy::disallowed_methods,
            reason = "this is the lab starting a process"
        )]
        let error = Command::new(program).args(args).exec();
        io::Error::new(
            error.kind(),
            format!("cannot execute {}: {error}", program.display()),
        )
    }
}

/// Encodes a host number of the virtual lab as a path, to pass it where a network namespace's path
/// is expected.
pub(crate) fn path_of_host(host: Host) -> PathBuf {
    host.0.to_string().into()
}

/// Whether the launcher has executed the node's program. Changes to its memory before that are
/// lost.
pub(crate) fn has_become_its_program(process: u32) -> io::Result<bool> {
    let line = fs::read(format!("/proc/{process}/cmdline"))?;
    let mut words = line.split(|byte| *byte == 0);
    // The command line is empty during an exec, which may still be that of the launcher.
    Ok(!line.is_empty() && !words.any(|word| word == EXEC_SUBCOMMAND.as_bytes()))
}
