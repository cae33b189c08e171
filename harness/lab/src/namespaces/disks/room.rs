//! Which bytes of a file have their room on the disk, so that a full disk still takes them.

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::path::Path;

use rustix::fs::{SeekFrom, seek};

/// Linux writes a file page by page, and a full disk counts its room in pages.
pub(super) const PAGE_BYTES: u64 = 4_096;

/// The space that a node has reserved, by inode. To `SEEK_DATA` it is a hole until it is written,
/// so only the calls of `fallocate` tell the two apart.
#[derive(Debug, Default)]
pub(super) struct Reservations(BTreeMap<u64, Vec<Range<u64>>>);

impl Reservations {
    pub(super) fn add(&mut self, inode: u64, bytes: Range<u64>) {
        let ranges = self.0.entry(inode).or_default();
        // A log reserves one piece after the other.
        match ranges.last_mut() {
            Some(last) if (last.start..=last.end).contains(&bytes.start) => {
                last.end = last.end.max(bytes.end);
            }
            _ => ranges.push(bytes),
        }
    }

    /// Notes that a file is cut to `size`, which frees the space beyond.
    pub(super) fn truncate(&mut self, inode: u64, size: u64) {
        if let Some(ranges) = self.0.get_mut(&inode) {
            ranges.retain(|range| range.start < size);
            for range in ranges {
                range.end = range.end.min(size);
            }
        }
    }

    pub(super) fn has(&self, inode: u64, byte: u64) -> bool {
        let mut ranges = self.0.get(&inode).into_iter().flatten();
        ranges.any(|range| range.contains(&byte))
    }
}

/// Whether the page with this byte of a file has been written, unlike a hole or a page past the
/// end. In doubt it has.
pub(super) fn is_page_written(path: &Path, byte: u64) -> bool {
    let page = byte - byte % PAGE_BYTES;
    // The caller's own descriptor must keep its position.
    File::open(path).map_or(true, |file| seek(file, SeekFrom::Data(page)) == Ok(page))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;

    use super::*;

    #[test]
    fn a_hole_has_no_room_and_the_rest_of_the_last_page_has() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().write_all_at(b"x", 1 << 22).unwrap();
        let pages = [0, 1 << 22, (1 << 22) + 9, (1 << 22) + PAGE_BYTES];
        let written = pages.map(|byte| is_page_written(file.path(), byte));
        assert_eq!(written, [false, true, true, false]);
    }

    #[test]
    fn reserved_space_lasts_until_its_file_is_cut() {
        let mut reserved = Reservations::default();
        for bytes in [0..10, 10..20, 50..60] {
            reserved.add(7, bytes);
        }
        assert!(reserved.has(7, 19) && reserved.has(7, 50));
        assert!(!reserved.has(7, 20) && !reserved.has(8, 0));
        reserved.truncate(7, 15);
        assert!(reserved.has(7, 14) && !reserved.has(7, 15) && !reserved.has(7, 50));
    }
}
