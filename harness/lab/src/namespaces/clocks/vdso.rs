//! Reads the kernel's vDSO: where its clock functions are, and where it has unused room.

use std::io;

use object::NativeEndian;
use object::elf::{FileHeader64, SHT_DYNSYM};
use object::read::elf::{FileHeader, Sym};

use super::memory::Memory;
use super::stub;

/// Code that is written into the image starts at a multiple of this.
const ALIGNMENT: u64 = 16;

/// A copy of the unpatched vDSO, with the offsets of its clock functions.
#[derive(Clone, Debug)]
pub(super) struct Vdso {
    image: Vec<u8>,
    functions: Vec<Function>,
}

/// A function that tells the time of day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Function {
    pub(super) name: stub::Name,
    /// Where the function begins in the image.
    pub(super) at: u64,
}

impl Vdso {
    /// Reads the unpatched vDSO of this process. All processes of one architecture get the same.
    pub(super) fn pristine() -> io::Result<Self> {
        let memory = Memory::open(std::process::id())?;
        let place = memory.vdso()?.ok_or_else(|| unknown("there is none"))?;
        Vdso::parse(memory.read(place.start, place.length)?)
    }

    fn parse(image: Vec<u8>) -> io::Result<Self> {
        let functions = functions(&image).ok_or_else(|| unknown("it cannot be read"))?;
        if functions.is_empty() {
            return Err(unknown("it has no clock function"));
        }
        Ok(Vdso { image, functions })
    }

    pub(super) fn length(&self) -> u64 {
        self.image.len() as u64
    }

    pub(super) fn functions(&self) -> &[Function] {
        &self.functions
    }

    /// The `count` bytes at offset `at` of the image.
    pub(super) fn bytes(&self, at: u64, count: usize) -> &[u8] {
        let at = usize::try_from(at).unwrap_or(usize::MAX);
        self.image
            .get(at..at.saturating_add(count))
            .unwrap_or_default()
    }

    /// The offset of `bytes` unused bytes at the end of the image, if it has that many.
    pub(super) fn room(&self, bytes: usize) -> Option<u64> {
        // The section headers come last, and may end with zeros.
        let header = header(&self.image)?;
        let sections = header.section_headers(NativeEndian, &*self.image).ok()?;
        let sections_end = header.e_shoff(NativeEndian) + size_of_val(sections) as u64;
        let last = self.image.iter().rposition(|byte| *byte != 0)? as u64 + 1;
        let end = last.max(sections_end).next_multiple_of(ALIGNMENT);
        (end + bytes as u64 <= self.length()).then_some(end)
    }

    /// The ranges in which no thread may be during the patch: each overwritten function entry,
    /// without its first byte.
    pub(super) fn patched_ranges(&self) -> Vec<std::ops::Range<u64>> {
        let overwritten =
            |function: &Function| function.at + 1..function.at + stub::JUMP_BYTES as u64;
        self.functions.iter().map(overwritten).collect()
    }
}

fn header(image: &[u8]) -> Option<&FileHeader64<NativeEndian>> {
    let header = FileHeader64::parse(image).ok()?;
    header.endian().is_ok().then_some(header)
}

/// Every function that tells the time of day; `None` if this is no ELF file for this machine.
fn functions(image: &[u8]) -> Option<Vec<Function>> {
    let sections = header(image)?.sections(NativeEndian, image).ok()?;
    let symbols = sections.symbols(NativeEndian, image, SHT_DYNSYM).ok()?;
    let found = symbols.iter().filter_map(|symbol| {
        Some(Function {
            name: stub::Name::of(symbols.symbol_name(NativeEndian, symbol).ok()?)?,
            at: symbol.st_value(NativeEndian),
        })
    });
    Some(found.collect())
}

fn unknown(why: &str) -> io::Error {
    io::Error::other(format!("cannot use the vDSO of this machine: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_no_vdso_is_refused_whatever_it_is() {
        if !cfg!(target_arch = "x86_64") {
            return prerequisites::skip_without("clocks", "clock faults need x86-64");
        }
        let image = Vdso::pristine().unwrap().image;
        assert!(Vdso::parse(Vec::new()).is_err());
        for length in 0..image.len().min(2_048) {
            let _ = Vdso::parse(image[..length].to_vec());
        }
        for at in 0..512 {
            let mut torn = image.clone();
            torn[at] ^= 0xff;
            let _ = Vdso::parse(torn);
        }
    }

    #[test]
    fn this_machine_tells_the_time_and_has_room() {
        if !cfg!(target_arch = "x86_64") {
            return prerequisites::skip_without("clocks", "clock faults need x86-64");
        }
        let vdso = Vdso::pristine().unwrap();
        let names: Vec<_> = vdso
            .functions()
            .iter()
            .map(|function| function.name)
            .collect();
        assert!(names.contains(&stub::Name::ClockGettime), "{names:?}");
        let room = vdso.room(stub::BYTES).unwrap();
        assert!(vdso.bytes(room, stub::BYTES).iter().all(|byte| *byte == 0));
        assert_eq!(vdso.room(vdso.image.len()), None);
    }
}
