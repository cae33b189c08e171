//! Node processes: started so that they cannot outlive the harness, signalled, watched, reaped.

pub(crate) mod assertion_files;
mod child;
pub(crate) mod exec;
pub(crate) mod family;
mod guard;
mod output;
mod port;
mod spawner;
pub(crate) mod starvation;
mod system;

pub(crate) use child::Child;
pub(crate) use child::orphans::Orphans;
#[cfg(any(target_os = "linux", test))]
pub(crate) use exec::EXEC_SUBCOMMAND;
pub(crate) use exec::{has_become_its_program, path_of_host};
pub(crate) use output::catch_up;
pub(crate) use port::ReservedPort;
pub use spawner::Launcher;
pub(crate) use spawner::{Pipes, Spawner, Start, secrets_of};
pub use system::interface::Entrance;
#[cfg(target_os = "linux")]
pub(crate) use system::linux::{bind_to_parent, enter_network, read_thread_files};
pub use system::{ProcessorLoad, is_linux, sees_processes};

/// The error for a feature that only Linux has.
pub(crate) fn needs_linux() -> std::io::Error {
    let text = "the netns lab needs Linux; `--lab process` works here, with the systems for which \
                `testimony targets` names that lab";
    std::io::Error::new(std::io::ErrorKind::Unsupported, text)
}

#[cfg(test)]
mod tests;
