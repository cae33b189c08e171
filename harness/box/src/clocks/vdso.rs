//! Builds the library from which programs read the time: the smallest ELF file that loaders accept.
//!
//! This library replaces the kernel's vDSO, whose functions differ from one kernel to the next. Go
//! crashes on a vDSO without a table of symbol versions.

use object::elf::{self, Dyn64, FileHeader64, ProgramHeader64, Sym64, Verdaux, Verdef};
use object::{LittleEndian as Le, Pod, U32, bytes_of_slice};

use crate::kernel::page::{CODE, FUNCTION_BYTES, FUNCTIONS};
use crate::kernel::{PAGE_BYTES, size};

// The offset of each part in the image.
const SEGMENTS: u64 = 0x40;
const DYNAMIC: u64 = 0xc0;
const HASH: u64 = 0x180;
const SYMBOLS: u64 = 0x200;
const VERSIONS: u64 = 0x280;
const DEFINITIONS: u64 = 0x2a0;
const NAMES: u64 = 0x300;
const TEXT: u64 = 0x400;
const END: u64 = 0x800;

/// The name of the library, which is also its base version.
const LIBRARY: &str = "linux-vdso.so.1";
/// The version that every function has, and its index. Index 1 is the base version.
const VERSION: &str = "LINUX_2.6";
const VERSION_INDEX: u16 = 2;

/// Builds the ELF library that replaces the kernel's vDSO, so that programs read the virtual clock.
/// Each of its tables is written at a fixed offset.
pub(super) fn image() -> Vec<u8> {
    // Build the string table first, because the other tables refer to names by their offsets in it.
    let mut strings = vec![0];
    let library_name = add_string(&mut strings, LIBRARY);
    let version_name = add_string(&mut strings, VERSION);
    let mut symbols = Vec::new();
    for (name, offset) in FUNCTIONS {
        symbols.push(symbol(add_string(&mut strings, name), TEXT + offset));
    }

    let mut image = Vec::new();
    write_at(&mut image, 0, &[header()]);
    write_at(&mut image, SEGMENTS, &segments());
    write_at(&mut image, DYNAMIC, &dynamic_section(library_name));
    write_symbol_tables(&mut image, &symbols);
    write_version_tables(&mut image, library_name, version_name);
    write_at(&mut image, NAMES, &strings);
    write_at(&mut image, TEXT, &CODE);
    image
}

/// Appends a NUL-terminated string to an ELF string table, and returns its offset.
fn add_string(table: &mut Vec<u8>, text: &str) -> u32 {
    let offset = narrow::<u32>(table.len());
    table.extend(text.bytes().chain([0]));
    offset
}

/// Writes the hash table and the symbol table, whose entry 0 stays empty.
fn write_symbol_tables(image: &mut Vec<u8>, symbols: &[Sym64<Le>]) {
    write_at(image, HASH, &hash_table(narrow::<u32>(symbols.len())));
    let first_symbol = SYMBOLS + size_of::<Sym64<Le>>() as u64;
    write_at(image, first_symbol, symbols);
}

/// Writes the version of each symbol but the empty symbol 0, and the definitions of the versions.
fn write_version_tables(image: &mut Vec<u8>, library_name: u32, version_name: u32) {
    let first_version = VERSIONS + size_of_val(&VERSION_INDEX) as u64;
    let versions = FUNCTIONS.map(|_| VERSION_INDEX.to_le_bytes());
    write_at(image, first_version, versions.as_flattened());

    let definitions = [
        version_definition(1, LIBRARY, library_name),
        version_definition(VERSION_INDEX, VERSION, version_name),
    ];
    write_at(image, DEFINITIONS, &definitions.concat());
}

/// Builds an ELF hash table with one bucket, whose chain leads from the last symbol to the first.
fn hash_table(last_symbol: u32) -> Vec<U32<Le>> {
    let bucket_count = 1;
    let chain_length = last_symbol + 1;
    // Symbol 0 ends the chain, and every other symbol leads to the one before it.
    let chain = [0].into_iter().chain(0..last_symbol);
    [bucket_count, chain_length, last_symbol]
        .into_iter()
        .chain(chain)
        .map(U32::<Le>::from)
        .collect()
}

/// Pads the image with zeros up to `offset`, and appends the values.
fn write_at<T: Pod>(image: &mut Vec<u8>, offset: u64, values: &[T]) {
    image.resize(size(offset), 0);
    image.extend(bytes_of_slice(values));
}

fn narrow<T: TryFrom<usize>>(number: usize) -> T {
    T::try_from(number).unwrap_or_else(|_| unreachable!("the image is smaller than a page"))
}

/// A shared object for x86-64 with two segments and no sections.
fn header() -> FileHeader64<Le> {
    FileHeader64 {
        e_ident: elf::Ident {
            magic: elf::ELFMAG,
            class: elf::ELFCLASS64,
            data: elf::ELFDATA2LSB,
            version: elf::EV_CURRENT,
            os_abi: elf::ELFOSABI_SYSV,
            abi_version: 0,
            padding: Default::default(),
        },
        e_type: elf::ET_DYN.into(),
        e_machine: elf::EM_X86_64.into(),
        e_version: u32::from(elf::EV_CURRENT.0).into(),
        e_entry: Default::default(),
        e_phoff: SEGMENTS.into(),
        e_shoff: Default::default(),
        e_flags: Default::default(),
        e_ehsize: narrow::<u16>(size_of::<FileHeader64<Le>>()).into(),
        e_phentsize: narrow::<u16>(size_of::<ProgramHeader64<Le>>()).into(),
        e_phnum: narrow::<u16>(segments().len()).into(),
        e_shentsize: narrow::<u16>(size_of::<elf::SectionHeader64<Le>>()).into(),
        e_shnum: Default::default(),
        e_shstrndx: Default::default(),
    }
}

fn segments() -> [ProgramHeader64<Le>; 2] {
    let dynamic_bytes = size_of_val(&dynamic_section(0)) as u64;
    let word = size_of::<u64>() as u64;
    [
        (elf::PT_LOAD, elf::PF_R | elf::PF_X, 0, END, PAGE_BYTES),
        (elf::PT_DYNAMIC, elf::PF_R, DYNAMIC, dynamic_bytes, word),
    ]
    .map(|(kind, flags, at, bytes, alignment)| ProgramHeader64 {
        p_type: kind.into(),
        p_flags: flags.into(),
        p_offset: at.into(),
        p_vaddr: at.into(),
        p_paddr: at.into(),
        p_filesz: bytes.into(),
        p_memsz: bytes.into(),
        p_align: alignment.into(),
    })
}

fn dynamic_section(library: u32) -> [Dyn64<Le>; 10] {
    [
        (elf::DT_HASH, HASH),
        (elf::DT_STRTAB, NAMES),
        (elf::DT_SYMTAB, SYMBOLS),
        (elf::DT_STRSZ, TEXT - NAMES),
        (elf::DT_SYMENT, size_of::<Sym64<Le>>() as u64),
        (elf::DT_SONAME, library.into()),
        (elf::DT_VERSYM, VERSIONS),
        (elf::DT_VERDEF, DEFINITIONS),
        (elf::DT_VERDEFNUM, VERSION_INDEX.into()),
        (elf::DT_NULL, 0),
    ]
    .map(|(tag, value)| Dyn64 {
        d_tag: tag.into(),
        d_val: value.into(),
    })
}

fn symbol(name: u32, address: u64) -> Sym64<Le> {
    Sym64 {
        st_name: name.into(),
        st_info: elf::SymbolInfo::new(elf::STB_GLOBAL, elf::STT_FUNC),
        st_other: Default::default(),
        // Any section will do, but 0 would mean that the symbol is undefined.
        st_shndx: elf::SymbolSection(1).into(),
        st_value: address.into(),
        st_size: FUNCTION_BYTES.into(),
    }
}

/// Defines a version. The base version comes first and links to the other.
fn version_definition(index: u16, name: &str, name_at: u32) -> Vec<u8> {
    let head = narrow::<u32>(size_of::<Verdef<Le>>());
    let whole = head + narrow::<u32>(size_of::<Verdaux<Le>>());
    let (flags, next) = match index {
        VERSION_INDEX => (Default::default(), 0),
        _ => (elf::VER_FLG_BASE, whole),
    };
    let definition = Verdef::<Le> {
        vd_version: elf::VER_DEF_CURRENT.into(),
        vd_flags: flags.into(),
        vd_ndx: elf::VersionIndex(index).into(),
        vd_cnt: 1.into(),
        vd_hash: elf::hash(name.as_bytes()).into(),
        vd_aux: head.into(),
        vd_next: next.into(),
    };
    let name = Verdaux::<Le> {
        vda_name: name_at.into(),
        vda_next: Default::default(),
    };
    [object::bytes_of(&definition), object::bytes_of(&name)].concat()
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh64::xxh64;

    use super::*;

    /// Programs can read these bytes, so every build has to make the same ones.
    #[test]
    fn every_build_makes_the_same_image() {
        assert_eq!(xxh64(&image(), 0), 9_503_764_379_612_983_305);
    }
}
