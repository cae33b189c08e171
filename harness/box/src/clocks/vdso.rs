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
    // The other tables refer to a name by its offset in the string table.
    let mut string_table = vec![0];
    let mut add_name = |name: &str| {
        let at = narrow::<u32>(string_table.len());
        string_table.extend(name.bytes().chain([0]));
        at
    };
    let library_name = add_name(LIBRARY);
    let version_name = add_name(VERSION);
    let symbols = FUNCTIONS.map(|(name, offset)| symbol(add_name(name), TEXT + offset));

    // Symbol 0 and its version are empty.
    let first_symbol = SYMBOLS + size_of::<Sym64<Le>>() as u64;
    let first_version = VERSIONS + size_of_val(&VERSION_INDEX) as u64;
    let definitions = [
        version_definition(1, LIBRARY, library_name),
        version_definition(VERSION_INDEX, VERSION, version_name),
    ];

    let mut image = Vec::new();
    write_at(&mut image, 0, &[header()]);
    write_at(&mut image, SEGMENTS, &segments());
    write_at(&mut image, DYNAMIC, &dynamic_section(library_name));
    write_at(&mut image, HASH, &hash_table(narrow::<u32>(symbols.len())));
    write_at(&mut image, first_symbol, &symbols);
    let versions = FUNCTIONS.map(|_| VERSION_INDEX.to_le_bytes());
    write_at(&mut image, first_version, versions.as_flattened());
    write_at(&mut image, DEFINITIONS, &definitions.concat());
    write_at(&mut image, NAMES, &string_table);
    write_at(&mut image, TEXT, &CODE);
    image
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

    /// Programs can read these bytes, so a stored run may depend on each of them.
    #[test]
    fn the_image_is_that_of_earlier_releases() {
        assert_eq!(xxh64(&image(), 0), 9_503_764_379_612_983_305);
    }
}
