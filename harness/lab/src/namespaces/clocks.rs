//! Makes the clock of one process jump or drift, and leaves the machine's alone.
//!
//! A program learns the time of day from the vDSO, a small library that the kernel maps into every
//! process. A write to that image makes a private copy of it, so in one process the three functions
//! that tell the time of day can be redirected to code that adds an offset ([`stub`]). That works
//! whatever the program was written in, also if it was linked statically; other processes, and the
//! monotonic clock by which programs measure spans, are not touched. Children inherit it; a program
//! that is started anew begins with the right time.

mod hold;
mod memory;
mod skew;
mod stub;
mod vdso;

use std::collections::BTreeSet;
use std::io;

use hold::StoppedProcesses;
use memory::Memory;
pub use skew::{ClockError, Skew};
use vdso::Vdso;

use crate::os::process::family;

/// Changes the clock of a process and of all its descendants, and reads back that it is changed.
/// Returns how many processes that were. All of them are stopped for some milliseconds, so nothing
/// else may stop or continue them meanwhile.
///
/// # Errors
/// If one of the processes does not ask the vDSO for the time, or the vDSO of this machine has no
/// room for the code, or the processes may not be touched. Some may have been changed already.
pub async fn skew(process: u32, skew: Skew) -> Result<usize, ClockError> {
    change(process, Some(skew)).await
}

/// Sets the clock of a process and of all its descendants right, and reads back that it is.
/// Returns how many processes that were.
///
/// # Errors
/// As for [`skew`].
pub async fn restore(process: u32) -> Result<usize, ClockError> {
    change(process, None).await
}

/// Whether a process's clock functions are unpatched, so that it sees the true time.
///
/// # Errors
/// If the process is gone, or may not be touched.
pub fn is_right(process: u32) -> Result<bool, ClockError> {
    let at = |source| ClockError::Process { process, source };
    let pristine = Vdso::pristine().map_err(at)?;
    let memory = Memory::open(process).map_err(at)?;
    let Some(place) = memory.vdso().map_err(at)? else {
        return Ok(true);
    };
    let image = memory.read(place.start, place.length).map_err(at)?;
    let begins = |image: &[u8], at: u64| {
        let at = usize::try_from(at).unwrap_or(usize::MAX);
        image
            .get(at..at.saturating_add(stub::JUMP_BYTES))
            .map(<[u8]>::to_vec)
    };
    let original = |at| Some(pristine.bytes(at, stub::JUMP_BYTES).to_vec());
    let mut places = pristine.functions().iter().map(|function| function.at);
    Ok(places.all(|at| begins(&image, at) == original(at)))
}

/// Skews the clock of a process and its descendants, or sets it right if `skew` is `None`. It
/// patches their copies of the vDSO, the kernel's library from which programs read the time.
/// Returns the number of processes.
async fn change(process: u32, skew: Option<Skew>) -> Result<usize, ClockError> {
    if !cfg!(target_arch = "x86_64") {
        return Err(impossible(process, "clock faults need x86-64"));
    }

    // A skew affects only users of the vDSO. Finding them is slow, so do it while they still run.
    let original_vdso = Vdso::pristine().map_err(error_in(process))?;
    let known_users = match skew {
        Some(_) => vdso_users(process, &original_vdso)
            .await
            .map_err(error_in(process))?,
        None => BTreeSet::new(),
    };

    // Stop the processes, so that no thread executes the code while it is patched.
    let stopped = StoppedProcesses::stop_outside_ranges(process, &original_vdso.patched_ranges())
        .await
        .map_err(error_in(process))?;
    for pid in stopped.members() {
        patch_process(pid, skew, &original_vdso, &known_users)?;
    }
    Ok(stopped.members().count())
}

/// Patches the vDSO of one stopped process to apply `skew`, or undoes the patch if that is `None`.
/// `known_users` are the processes that were already found to use the vDSO.
fn patch_process(
    pid: u32,
    skew: Option<Skew>,
    original_vdso: &Vdso,
    known_users: &BTreeSet<u32>,
) -> Result<(), ClockError> {
    let memory = Memory::open(pid).map_err(error_in(pid))?;
    let vdso = match memory.vdso().map_err(error_in(pid))? {
        Some(vdso) if vdso.length == original_vdso.length() => vdso,
        _ => return Err(impossible(pid, "its vDSO differs from Testimony's")),
    };

    let io_result = if let Some(skew) = skew {
        // A process that has only just started is not known yet, so search its memory now.
        let is_user = known_users.contains(&pid)
            || uses_vdso(&memory, original_vdso).map_err(error_in(pid))?;
        if !is_user {
            return Err(impossible(pid, "it does not ask the vDSO for the time"));
        }
        install_stub(&memory, vdso.start, original_vdso, skew)
    } else {
        restore_functions(&memory, vdso.start, original_vdso)
    };
    let patch_result = io_result.map_err(error_in(pid))?;
    patch_result.map_err(|why| impossible(pid, why))
}

fn error_in(process: u32) -> impl FnOnce(io::Error) -> ClockError {
    move |source| ClockError::Process { process, source }
}

/// Finds which of a process and its descendants ask the vDSO for the time. A blocking thread
/// searches their memory while they keep running, because it may be many megabytes.
async fn vdso_users(process: u32, pristine: &Vdso) -> io::Result<BTreeSet<u32>> {
    let pristine = pristine.clone();
    let search = move || {
        let family = [process].into_iter().chain(family::descendants(process));
        let ask = |member: &u32| {
            let memory = Memory::open(*member);
            memory.is_ok_and(|memory| uses_vdso(&memory, &pristine).unwrap_or(false))
        };
        family.filter(ask).collect()
    };
    tokio::task::spawn_blocking(search)
        .await
        .map_err(io::Error::other)
}

/// Whether a program has looked up one of the functions that tell the time of day.
fn uses_vdso(memory: &Memory, pristine: &Vdso) -> io::Result<bool> {
    let Some(own) = memory.vdso()? else {
        return Ok(false);
    };
    let functions = pristine.functions().iter();
    let addresses: Vec<u64> = functions.map(|function| own.start + function.at).collect();
    memory.mentions(&addresses)
}

/// The result of changing one process. The inner error says why the change is impossible.
type Done = io::Result<Result<(), &'static str>>;

fn install_stub(memory: &Memory, base: u64, pristine: &Vdso, skew: Skew) -> Done {
    let Some(room) = pristine.room(stub::BYTES) else {
        return Ok(Err("there is no room left in the vDSO"));
    };
    memory.write(base + room, &stub::code(skew))?;
    for function in pristine.functions() {
        let target = room + stub::entry(function.name);
        memory.write(base + function.at, &stub::jump(function.at, target))?;
    }
    Ok(Ok(()))
}

fn restore_functions(memory: &Memory, base: u64, pristine: &Vdso) -> Done {
    // Restore only the function entries. The injected code stays, because a thread may still be
    // executing it.
    for function in pristine.functions() {
        let original = pristine.bytes(function.at, stub::JUMP_BYTES);
        memory.write(base + function.at, original)?;
    }
    Ok(Ok(()))
}

fn impossible(process: u32, why: &str) -> ClockError {
    let why = why.to_owned();
    ClockError::Impossible { process, why }
}
