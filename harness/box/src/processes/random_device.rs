//! Makes `std::random_device` of the shared libstdc++ ask the box for its numbers.
//!
//! That class uses the instruction `rdseed` or `rdrand`, which cannot be intercepted, and C++
//! servers commonly seed their election timers from it. So once the loader has mapped the library
//! and closes its file, the function that returns a number is replaced by a call of `getrandom`.

use std::fs;
use std::path::Path;

use object::LittleEndian as Le;
use object::elf::{FileHeader64, SHT_DYNSYM};
use object::read::elf::{FileHeader, SectionHeader, Sym};
use rustix::io::Result;
use testimony_engine::plan::virtual_lab::CodeAddress;

use crate::machine::Machine;
use crate::machine::call::Call;

/// The symbol of `std::random_device::_M_getval()`.
const GET_VALUE: &[u8] = b"_ZNSt13random_device9_M_getvalEv";
/// The machine code of a function that returns four bytes of `getrandom`.
#[rustfmt::skip]
const REPLACEMENT: [u8; 24] = [
    0xf3, 0x0f, 0x1e, 0xfa,       // endbr64
    0x50,                         // push rax
    0x48, 0x89, 0xe7,             // mov rdi, rsp
    0xbe, 0x04, 0x00, 0x00, 0x00, // mov esi, 4
    0x31, 0xd2,                   // xor edx, edx
    0xb8, 0x3e, 0x01, 0x00, 0x00, // mov eax, SYS_getrandom
    0x0f, 0x05,                   // syscall
    0x58,                         // pop rax
    0xc3,                         // ret
];

/// Replaces the function if this `close` is that of a libstdc++ which the process has mapped.
pub(crate) fn replace_at_close(machine: &mut Machine, call: &Call) -> Result<()> {
    let process = machine.process(call.process)?;
    let opened = process
        .cpp_library
        .take_if(|library| library.number == call.int(0));
    let Some(library) = opened else {
        return Ok(());
    };
    process.mappings = None;
    let Some(function) = find_function(&library.path) else {
        return Ok(());
    };
    let Some(start) = machine.mappings(call.thread)?.address_of(&function) else {
        return Ok(());
    };
    let (words, _) = REPLACEMENT.as_chunks();
    for (address, word) in (start..).step_by(8).zip(words) {
        call.thread.poke(address, u64::from_le_bytes(*word))?;
    }
    Ok(())
}

/// Where the library has the function. `None` if it has none that is long enough to be replaced.
fn find_function(library: &Path) -> Option<CodeAddress> {
    let path = fs::canonicalize(library).ok()?;
    let image = fs::read(&path).ok()?;
    let image = image.as_slice();
    let sections = FileHeader64::<Le>::parse(image)
        .ok()?
        .sections(Le, image)
        .ok()?;
    let symbols = sections.symbols(Le, image, SHT_DYNSYM).ok()?;
    let (index, symbol) = symbols
        .enumerate()
        .find(|(_, symbol)| symbols.symbol_name(Le, symbol) == Ok(GET_VALUE))?;
    if symbol.st_size(Le) < REPLACEMENT.len() as u64 {
        return None;
    }
    let section_index = symbols.symbol_section(Le, symbol, index).ok()??;
    let section = sections.section(section_index).ok()?;
    let inside = symbol.st_value(Le).checked_sub(section.sh_addr(Le))?;
    let offset = section.sh_offset(Le).checked_add(inside)?;
    Some(CodeAddress::new(path.to_str()?, offset))
}
