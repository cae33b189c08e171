//! A file's bytes in memory. Copies share their pages, and pages of zeros take no room.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;
use testimony_engine::Chance;

const PAGE_LEN: usize = 4_096;
/// The unit in which a kernel writes back.
pub(super) const PAGE: u64 = PAGE_LEN as u64;
/// Pages in one read.
pub(super) const CHUNK: u64 = 8;
const CHUNK_LEN: usize = 8 * PAGE_LEN;
/// The most pages of one folder: 2 GiB.
const PAGES_MAX: usize = 1 << 19;
static ZEROS: [u8; PAGE_LEN] = [0; PAGE_LEN];

/// A page whose copy in memory differed from the file.
#[derive(Clone, Copy, Debug)]
pub(super) struct ChangedPage {
    pub(super) number: u64,
    pub(super) was_zeros: bool,
}

/// The bytes of a file. Its last page is padded with zeros.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Pages {
    size: u64,
    pages: BTreeMap<u64, Arc<[u8]>>,
}

impl Pages {
    pub(super) fn size(&self) -> u64 {
        self.size
    }

    /// The number of the first page past the end.
    pub(super) fn end(&self) -> u64 {
        self.size.div_ceil(PAGE)
    }

    /// How many pages are held in memory. Pages of zeros are not.
    pub(super) fn pages_in_memory(&self) -> usize {
        self.pages.len()
    }

    pub(super) fn resize(&mut self, size: u64) {
        let shrinks = size < self.size;
        self.size = size;
        if shrinks {
            self.pages.split_off(&self.end());
            let mut last = self.page(size / PAGE).to_vec();
            last[self.used(size / PAGE)..].fill(0);
            self.set(size / PAGE, &last);
        }
    }

    /// Takes these pages from `file`, and returns those that differed. It does not read holes:
    /// etcd preallocates 64 MB for each log.
    pub(super) fn read(&mut self, file: &File, range: Range<u64>) -> io::Result<Vec<ChangedPage>> {
        let mut at = range.start;
        let end = range.end.min(self.end());
        let find = |place| match seek(file, place) {
            Err(Errno::NXIO) => Ok(end * PAGE),
            found => found.map(|offset| offset.min(end * PAGE)),
        };
        let mut changed = Vec::new();
        while at < end {
            let data = find(SeekFrom::Data(at * PAGE))? / PAGE;
            let punched = self.pages.extract_if(at..data, |_, _| true);
            changed.extend(punched.map(|(number, _)| ChangedPage {
                number,
                was_zeros: false,
            }));
            let hole = find(SeekFrom::Hole(data * PAGE))?.div_ceil(PAGE);
            at = data;
            while at < hole.max(data + 1).min(end) {
                changed.extend(self.read_chunk(file, at..end)?);
                at += CHUNK;
            }
        }
        Ok(changed)
    }

    /// Updates this in-memory copy from `file`, for the first [`CHUNK`] of `page_numbers`. Returns
    /// the pages that have changed. This usually takes one system call.
    pub(super) fn read_chunk(
        &mut self,
        file: &File,
        page_numbers: Range<u64>,
    ) -> io::Result<Vec<ChangedPage>> {
        check_memory_limit(self.pages_in_memory())?;

        let mut buffer = [0; CHUNK_LEN];
        let wanted = self.bytes_from_page(page_numbers.start, CHUNK_LEN);
        let bytes_read = fill_buffer(file, page_numbers.start * PAGE, &mut buffer[..wanted])?;

        // Compare only what was read, because another thread may have truncated the file just now.
        let pages_read = buffer.chunks(PAGE_LEN).take(bytes_read.div_ceil(PAGE_LEN));
        let mut changed = Vec::new();
        for (number, page) in page_numbers.zip(pages_read) {
            if self.page(number) != page {
                let was_zeros = !self.pages.contains_key(&number);
                self.set(number, page);
                changed.push(ChangedPage { number, was_zeros });
            }
        }
        Ok(changed)
    }

    /// Simulates write-back: takes a random `percent` percent of the changed pages from `newer`. A
    /// file grows by a prefix of its new pages only, since ext4 writes data before the size that
    /// covers them.
    pub(super) fn write_back(&mut self, newer: &Pages, percent: u32, chance: &mut Chance) {
        let mut grown_from = u64::MAX;
        if newer.size > self.size && chance.percent(percent) {
            grown_from = self.size / PAGE;
            self.size = newer
                .size
                .min(chance.between(grown_from + 1, newer.end()) * PAGE);
        }
        let mut newer = newer.clone();
        newer.resize(self.size.min(newer.size));
        for number in self.differing(&newer) {
            if number < newer.end() && (number >= grown_from || chance.percent(percent)) {
                self.set(number, newer.page(number));
            }
        }
    }

    /// How many of these bytes `older` lacks, or has with another value. Preallocated pages do not
    /// count.
    pub(super) fn lost_in(&self, older: &Pages) -> u64 {
        let changed = self.differing(older).into_iter().map(|number| {
            let pairs = self.page(number).iter().zip(older.page(number));
            let shared = pairs.take(self.used(number).min(older.used(number)));
            let cut_off = self.used(number).saturating_sub(older.used(number));
            (shared.filter(|(new, old)| new != old).count() + cut_off) as u64
        });
        changed.sum()
    }

    /// Changes a file that holds `present` so that it holds these pages.
    pub(super) fn write_over(&self, present: &Pages, file: &File) -> io::Result<()> {
        file.set_len(self.size)?;
        self.write_pages(present, file)
    }

    /// Writes the pages that differ from `present`. It does not set the size, which would cut off
    /// what a program appends meanwhile.
    pub(super) fn write_pages(&self, present: &Pages, file: &File) -> io::Result<()> {
        for number in self.differing(present) {
            file.write_all_at(&self.page(number)[..self.used(number)], number * PAGE)?;
        }
        Ok(())
    }

    /// The numbers of the pages that differ from those of `other`.
    fn differing(&self, other: &Pages) -> Vec<u64> {
        let theirs = other
            .pages
            .keys()
            .filter(|number| !self.pages.contains_key(number));
        let ours = self.pages.iter().filter(|(number, page)| {
            let theirs = other.page(**number);
            !std::ptr::eq(theirs, &***page) && *theirs != ***page
        });
        ours.map(|(number, _)| number)
            .chain(theirs)
            .copied()
            .collect()
    }

    fn page(&self, number: u64) -> &[u8] {
        self.pages.get(&number).map_or(&ZEROS, |page| page)
    }

    fn set(&mut self, number: u64, page: &[u8]) {
        if page == ZEROS {
            self.pages.remove(&number);
        } else {
            self.pages.insert(number, page.into());
        }
    }

    /// How many bytes of a page lie within the file.
    fn used(&self, number: u64) -> usize {
        self.bytes_from_page(number, PAGE_LEN)
    }

    /// How many bytes the file has from the start of a page on, up to `most`.
    fn bytes_from_page(&self, number: u64, most: usize) -> usize {
        let left = self.size.saturating_sub(number * PAGE);
        usize::try_from(left).map_or(most, |left| left.min(most))
    }
}

/// Reads from `offset` until `buffer` is full or the file ends. Returns the number of bytes read.
fn fill_buffer(file: &File, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        match file.read_at(&mut buffer[filled..], offset + filled as u64)? {
            0 => break,
            count => filled += count,
        }
    }
    Ok(filled)
}

/// Fails if a folder has more pages than the lab keeps in memory.
pub(super) fn check_memory_limit(pages: usize) -> io::Result<()> {
    if pages <= PAGES_MAX {
        Ok(())
    } else {
        Err(io::Error::other(
            "the folder holds more than 2 GiB; test with less data",
        ))
    }
}
