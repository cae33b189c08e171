//! Translates between the addresses of a process's code and the offsets in its files, which stay
//! the same wherever a file is loaded. It reads `/proc/PID/maps`; see proc_pid_maps(5).

use std::ops::Range;

use testimony_engine::plan::virtual_lab::CodeAddress;

/// The executable parts of the files that a process has mapped.
pub(crate) struct Mappings(Vec<Mapping>);

struct Mapping {
    addresses: Range<u64>,
    offset: u64,
    file: String,
}

impl Mappings {
    pub(crate) fn parse(maps: &str) -> Self {
        Mappings(maps.lines().filter_map(Mapping::parse).collect())
    }

    /// The instruction at this address. Its file is empty if the code was compiled at run time.
    pub(crate) fn instruction_at(&self, address: u64) -> CodeAddress {
        let mut mappings = self.0.iter();
        match mappings.find(|mapping| mapping.addresses.contains(&address)) {
            Some(mapping) => {
                let offset = mapping.offset + address - mapping.addresses.start;
                CodeAddress::new(&mapping.file, offset)
            }
            None => CodeAddress::new("", address),
        }
    }

    /// Where the process has this instruction, if it has loaded its file.
    pub(crate) fn address_of(&self, instruction: &CodeAddress) -> Option<u64> {
        if instruction.file.is_empty() {
            return Some(instruction.offset);
        }
        self.0.iter().find_map(|mapping| {
            let inside = instruction.offset.checked_sub(mapping.offset)?;
            let address = mapping.addresses.start.checked_add(inside)?;
            let is_here = mapping.addresses.contains(&address) && mapping.file == instruction.file;
            is_here.then_some(address)
        })
    }
}

impl Mapping {
    fn parse(line: &str) -> Option<Self> {
        let hex = |digits| u64::from_str_radix(digits, 16).ok();
        let mut fields = line.split(' ');
        let (start, end) = fields.next()?.split_once('-')?;
        let is_executable = fields.next()?.contains('x');
        let offset = hex(fields.next()?)?;
        let file = &line[line.find(" /")? + 1..];
        // Shared memory and memfds have the name of a deleted file.
        if !is_executable || file.ends_with(" (deleted)") {
            return None;
        }
        Some(Mapping {
            addresses: hex(start)?..hex(end)?,
            offset,
            file: file.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instruction_is_found_wherever_its_file_is_loaded() {
        let first = Mappings::parse(
            "1000-2000 r--p 00000000 00:01 7   /a b\n2000-4000 r-xp 00001000 00:01 7   /a b\n\
             5000-6000 rwxp 00000000 00:00 0\n7000-8000 r-xs 00000000 00:01 9   /SYSV0 (deleted)",
        );
        let second = Mappings::parse("a000-c000 r-xp 00001000 00:01 7   /a b");
        let instruction = first.instruction_at(0x3010);
        assert_eq!(instruction.to_string(), "/a b+0x2010");
        assert_eq!(second.address_of(&instruction), Some(0xb010));
        for outside in [0x10, 0x3000, u64::MAX] {
            assert_eq!(second.address_of(&CodeAddress::new("/a b", outside)), None);
        }
        for generated in [0x5010, 0x7010] {
            assert_eq!(
                first.instruction_at(generated),
                CodeAddress::new("", generated)
            );
        }
    }
}
