//! The library from which programs learn the time: the smallest ELF file that loaders accept.
//!
//! It takes the place of the kernel's vDSO, whose functions differ from one kernel to the next.
//! Go crashes on one without a table of versions.

use crate::kernel::page::{CODE, FUNCTIONS};

/// Where the parts lie.
const HEADERS: u64 = 0x40;
const DYNAMIC: u64 = 0xc0;
const HASH: u64 = 0x180;
const SYMBOLS: u64 = 0x200;
const VERSIONS: u64 = 0x280;
const DEFINITIONS: u64 = 0x2a0;
const NAMES: u64 = 0x300;
const TEXT: u64 = 0x400;
const END: u64 = 0x800;

/// Fields of so many bytes each.
struct Image(Vec<u8>);

impl Image {
    fn at(&mut self, offset: u64) -> &mut Self {
        self.0.resize(crate::kernel::size(offset), 0);
        self
    }

    fn fields(&mut self, width: usize, values: &[u64]) -> &mut Self {
        for value in values {
            self.0.extend(&value.to_le_bytes()[..width]);
        }
        self
    }
}

pub(super) fn image() -> Vec<u8> {
    let mut image = Image(b"\x7fELF\x02\x01\x01".to_vec());
    // A shared object for x86-64 with two program headers and no sections.
    image.at(16).fields(2, &[3, 62]).fields(4, &[1]);
    image.fields(8, &[0, HEADERS, 0]).fields(4, &[0]);
    image.fields(2, &[64, 56, 2, 64, 0, 0]);
    // PT_LOAD, readable and executable; PT_DYNAMIC, readable.
    image.fields(4, &[1, 5]);
    image.fields(8, &[0, 0, 0, END, END, 0x1000]);
    image.fields(4, &[2, 4]);
    image.fields(8, &[DYNAMIC, DYNAMIC, DYNAMIC, 0xa0, 0xa0, 8]);
    // DT_HASH, DT_STRTAB, DT_SYMTAB, DT_STRSZ, DT_SYMENT, DT_SONAME.
    let dynamic = [4, HASH, 5, NAMES, 6, SYMBOLS, 10, 0x100, 11, 24, 14, 1];
    image.at(DYNAMIC).fields(8, &dynamic);
    // DT_VERSYM, DT_VERDEF, DT_VERDEFNUM.
    image.fields(
        8,
        &[
            0x6fff_fff0,
            VERSIONS,
            0x6fff_fffc,
            DEFINITIONS,
            0x6fff_fffd,
            2,
        ],
    );
    // One bucket, whose chain leads from the last symbol to the first.
    let count = FUNCTIONS.len() as u64;
    image.at(HASH).fields(4, &[1, count + 1, count, 0]);
    image.fields(4, &Vec::from_iter(0..count));
    let mut names = b"\0linux-vdso.so.1\0LINUX_2.6\0".to_vec();
    image.at(SYMBOLS + 24);
    for (name, offset) in FUNCTIONS {
        // A global function in some section.
        image.fields(4, &[names.len() as u64]).fields(1, &[0x12, 0]);
        image.fields(2, &[1]).fields(8, &[TEXT + offset, 32]);
        names.extend(name.bytes().chain([0]));
    }
    // Every function has version 2. The definitions are the library's own and then that one, each
    // with the ELF hash of its name, and where that name is.
    image
        .at(VERSIONS)
        .fields(2, &[0])
        .fields(2, &FUNCTIONS.map(|_| 2));
    image.at(DEFINITIONS).fields(2, &[1, 1, 1, 1]);
    image
        .fields(4, &[0x0dee_bfa1, 20, 28, 1, 0])
        .fields(2, &[1, 0, 2, 1]);
    image.fields(4, &[0x03ae_75f6, 20, 0, 17, 0]);
    image.at(NAMES).0.extend(names);
    image.at(TEXT).0.extend(CODE);
    image.0
}
