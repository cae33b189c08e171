//! Works out, with the help of `/proc`, which files an intercepted system call syncs, resizes or
//! renames.

use std::ffi::OsStr;
use std::fs::{self, Metadata};
use std::io;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use super::caller::{AsyncOperation, Caller, WriteRequest, as_c_int};
use super::room::PAGE_BYTES;
use crate::os::kernel::StoppedCall;
use crate::os::seccomp::{SYS_RENAMEAT, is_native, is_rename};
use crate::os::shadow::{FileEffect, Scope, SyncedWrite};

/// `AT_FDCWD` as an argument.
const CWD: u64 = libc::AT_FDCWD.cast_unsigned() as u64;
/// The flag of `pwritev2` that overrules `O_APPEND`; from `linux/fs.h`.
const RWF_NOAPPEND: i32 = 0x20;

/// Describes how an intercepted system call affects the durability of files. The list is empty if
/// the call is about to fail, or its thread is gone.
pub(super) fn read(call: &StoppedCall) -> io::Result<Vec<FileEffect>> {
    if !is_native(call) {
        let text = "the node runs a 32-bit program, whose fsyncs the lab cannot see";
        return Err(io::Error::other(text));
    }
    let caller = Caller::of(call);
    match caller.file_effects(call) {
        Err(error) if is_bad_argument(&error) || !caller.is_alive() => Ok(Vec::new()),
        effects => effects,
    }
}

/// The real paths of the files that a sync or a rename names.
pub(super) fn files(call: &StoppedCall) -> Vec<PathBuf> {
    // The new name of a rename does not exist yet.
    let named = |path: PathBuf| Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
    let paths = read(call)
        .into_iter()
        .flatten()
        .flat_map(|notice| match notice {
            FileEffect::Sync(path, ..) | FileEffect::SyncMapped(Some(path), _) => {
                [path.canonicalize().ok(), None]
            }
            FileEffect::RenameOrLink { from, to, .. } => [named(from), named(to)],
            _ => [None, None],
        });
    paths.flatten().collect()
}

/// Whether the call has a bad descriptor or address.
fn is_bad_argument(error: &io::Error) -> bool {
    matches!(
        error.raw_os_error(),
        Some(libc::ENOENT | libc::EIO | libc::EINVAL)
    )
}

impl Caller {
    /// Translates an intercepted system call into its effects on files, so that a simulated power
    /// loss knows which data is durable. The arguments are in the order of the call's man page.
    fn file_effects(&self, call: &StoppedCall) -> io::Result<Vec<FileEffect>> {
        let args = call.arguments;
        Ok(match call.number.into() {
            // These calls flush data to disk. `sync_file_range` is absent, as it promises nothing.
            libc::SYS_fsync => self.decode_fsync(args, Scope::Inode)?,
            libc::SYS_fdatasync => self.decode_fsync(args, Scope::Data)?,
            libc::SYS_sync => vec![FileEffect::SyncAll],
            // Any file or folder will do, since outside the lab it may share the data's disk.
            libc::SYS_syncfs if self.syncable(args[0])?.is_some() => vec![FileEffect::SyncAll],
            libc::SYS_msync => self.decode_msync(args)?,
            libc::SYS_io_submit => self.decode_io_submit(call)?,

            // These calls flush their own data, if their flags or their descriptor's ask for that.
            libc::SYS_write
            | libc::SYS_pwrite64
            | libc::SYS_writev
            | libc::SYS_pwritev
            | libc::SYS_pwritev2
            | libc::SYS_sendfile => Vec::from_iter(self.decode_write(call, args[0])?),
            libc::SYS_splice | libc::SYS_copy_file_range => {
                Vec::from_iter(self.decode_write(call, args[2])?)
            }

            // Opening a file may empty it (`O_TRUNC`), or give such a descriptor (`O_SYNC`).
            libc::SYS_openat => effects_of_open(self.path(args[0], args[1])?, as_c_int(args[2])),
            libc::SYS_openat2 => self.decode_openat2(args)?,
            #[cfg(target_arch = "x86_64")]
            libc::SYS_open => effects_of_open(self.path(CWD, args[0])?, as_c_int(args[1])),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_creat => effects_of_open(self.path(CWD, args[0])?, libc::O_TRUNC),

            // These calls change the space that a file takes.
            libc::SYS_truncate => vec![FileEffect::Truncate(self.path(CWD, args[0])?, args[1])],
            libc::SYS_ftruncate => {
                vec![FileEffect::Truncate(self.descriptor_path(args[0]), args[1])]
            }
            libc::SYS_fallocate => {
                let mut effects = vec![self.decode_fallocate(args)];
                effects.extend(self.decode_write(call, args[0])?);
                effects
            }

            // These calls give a file another name. `libc` lacks `renameat` on some architectures.
            SYS_RENAMEAT | libc::SYS_renameat2 | libc::SYS_linkat => {
                vec![FileEffect::RenameOrLink {
                    from: self.path(args[0], args[1])?,
                    to: self.path(args[2], args[3])?,
                    may_replace: may_replace(call),
                }]
            }
            #[cfg(target_arch = "x86_64")]
            libc::SYS_rename | libc::SYS_link => vec![FileEffect::RenameOrLink {
                from: self.path(CWD, args[0])?,
                to: self.path(CWD, args[1])?,
                may_replace: may_replace(call),
            }],

            _ => Vec::new(),
        })
    }

    /// Decodes `fsync` or `fdatasync`.
    fn decode_fsync(&self, args: [u64; 6], scope: Scope) -> io::Result<Vec<FileEffect>> {
        let [file, ..] = args;
        let Some(metadata) = self.syncable(file)? else {
            return Ok(Vec::new());
        };
        let path = self.descriptor_path(file);
        Ok(vec![FileEffect::Sync(path, metadata, scope)])
    }

    /// The regular file or folder that a sync of this descriptor would reach. A descriptor with
    /// `O_PATH` reaches none: see open(2).
    fn syncable(&self, descriptor: u64) -> io::Result<Option<Metadata>> {
        let link = self.descriptor_path(descriptor);
        let metadata = link.metadata()?;
        // The link's mode tells whether the descriptor can read or write: see proc_pid_fd(5).
        let is_open = link.symlink_metadata()?.mode() & 0o600 != 0;
        let is_on_disk = metadata.is_file() || metadata.is_dir();
        Ok((is_open && is_on_disk).then_some(metadata))
    }

    /// Decodes `msync`, which makes data durable only with `MS_SYNC`. The kernel refuses an address
    /// within a page, and any further flag but `MS_INVALIDATE`: see msync(2).
    fn decode_msync(&self, args: [u64; 6]) -> io::Result<Vec<FileEffect>> {
        let [start, length, flags, ..] = args;
        let is_at_page = start.is_multiple_of(PAGE_BYTES);
        if !is_at_page || as_c_int(flags) & !libc::MS_INVALIDATE != libc::MS_SYNC {
            return Ok(Vec::new());
        }
        self.syncs_of_mapped_files(start, start.saturating_add(length))
    }

    /// Decodes a call that writes through `descriptor`. `None` unless it syncs what it writes.
    fn decode_write(&self, call: &StoppedCall, descriptor: u64) -> io::Result<Option<FileEffect>> {
        if !self.descriptor_path(descriptor).metadata()?.is_file() {
            return Ok(None);
        }

        let args = call.arguments;
        let number = libc::c_long::from(call.number);
        let length = match number {
            libc::SYS_write | libc::SYS_pwrite64 => args[2],
            libc::SYS_sendfile => self.length_of_copy(args[1], args[2], args[3])?,
            libc::SYS_splice | libc::SYS_copy_file_range => {
                self.length_of_copy(args[0], args[1], args[4])?
            }
            // It syncs only the file's new layout.
            libc::SYS_fallocate => 0,
            _ => self.length_of_buffers(args[1], args[2])?,
        };
        if length == 0 && number != libc::SYS_fallocate {
            return Ok(None);
        }

        let offset = match number {
            // To `pwritev2`, the offset -1 means the descriptor's position.
            libc::SYS_pwrite64 | libc::SYS_pwritev | libc::SYS_pwritev2 if args[3] != u64::MAX => {
                Some(args[3])
            }
            libc::SYS_splice | libc::SYS_copy_file_range if args[3] != 0 => {
                self.read_words(args[3], 1)?.pop()
            }
            libc::SYS_fallocate => Some(0),
            _ => None,
        };
        let flags = match number {
            libc::SYS_pwritev2 => as_c_int(args[5]),
            _ => 0,
        };
        let request = WriteRequest {
            offset,
            length,
            flags,
        };
        self.effect_of_write(descriptor, request, Some(call.thread))
    }

    /// How many of the `asked` bytes a call can copy from `source`, which may be a shorter file.
    /// It reads at the offset that `offset_address` holds, or else at the descriptor's position.
    fn length_of_copy(&self, source: u64, offset_address: u64, asked: u64) -> io::Result<u64> {
        let metadata = self.descriptor_path(source).metadata()?;
        if !metadata.is_file() {
            return Ok(asked);
        }
        let start = match offset_address {
            0 => self.open_state(source)?.position,
            address => self.read_words(address, 1)?[0],
        };
        Ok(asked.min(metadata.len().saturating_sub(start)))
    }

    /// The effect of a write that syncs itself, by its own flags or by those of its descriptor. The
    /// kernel tells the latter, so a duplicated or inherited descriptor has them too.
    fn effect_of_write(
        &self,
        descriptor: u64,
        request: WriteRequest,
        writer: Option<u32>,
    ) -> io::Result<Option<FileEffect>> {
        let open = self.open_state(descriptor)?;
        let asks_for = |of_open: i32, of_call: i32| {
            open.flags & of_open == of_open || request.flags & of_call != 0
        };
        let scope = if asks_for(libc::O_SYNC, libc::RWF_SYNC) {
            Scope::Inode
        } else if asks_for(libc::O_DSYNC, libc::RWF_DSYNC) {
            Scope::Data
        } else {
            return Ok(None);
        };

        let path = self.descriptor_path(descriptor);
        let start = request.offset.unwrap_or(open.position);
        let mut write = SyncedWrite {
            bytes: start..start.saturating_add(request.length),
            is_at_position: request.offset.is_none(),
            scope,
            writer,
        };
        // Other threads may append first.
        if asks_for(libc::O_APPEND, libc::RWF_APPEND) {
            let size = path.metadata()?.len();
            let is_overruled = request.flags & RWF_NOAPPEND != 0;
            write.bytes = if is_overruled { start } else { size }..u64::MAX;
            write.is_at_position = false;
        }
        Ok(Some(FileEffect::WriteThrough(path, write)))
    }

    /// Decodes `openat2`, whose flags are the first word of a `struct open_how`.
    fn decode_openat2(&self, args: [u64; 6]) -> io::Result<Vec<FileEffect>> {
        let [folder, name, open_how, ..] = args;
        let mut first_word = [0; 8];
        self.read(open_how, &mut first_word)?;
        let flags = as_c_int(u64::from_ne_bytes(first_word));
        Ok(effects_of_open(self.path(folder, name)?, flags))
    }

    /// Decodes `fallocate`, which reserves space or changes a range, depending on its mode.
    fn decode_fallocate(&self, args: [u64; 6]) -> FileEffect {
        let [file, mode, offset, length, ..] = args;
        let path = self.descriptor_path(file);
        match as_c_int(mode) {
            0 => FileEffect::Allocate(path, offset.saturating_add(length)),
            libc::FALLOC_FL_KEEP_SIZE => FileEffect::Allocate(path, 0),
            _ => FileEffect::Punch(path),
        }
    }

    /// Decodes `io_submit`. Its syncs count from now on, although the kernel completes them later:
    /// a power loss may keep more than was promised, but not less.
    fn decode_io_submit(&self, call: &StoppedCall) -> io::Result<Vec<FileEffect>> {
        let requests = self.async_requests(call)?;
        let has_sync = requests
            .iter()
            .any(|request| !matches!(request.operation, AsyncOperation::Write(_)));

        let mut effects = Vec::new();
        for request in requests {
            let path = self.descriptor_path(request.descriptor);
            let Ok(metadata) = path.metadata() else {
                // The kernel stops at a bad descriptor too.
                break;
            };
            if !metadata.is_file() && !metadata.is_dir() {
                continue;
            }
            effects.extend(match request.operation {
                AsyncOperation::Fsync => Some(FileEffect::Sync(path, metadata, Scope::Inode)),
                AsyncOperation::Fdatasync => Some(FileEffect::Sync(path, metadata, Scope::Data)),
                AsyncOperation::Write(mut write) => {
                    // A sync among the same requests may cover a write that has yet to be made.
                    if has_sync {
                        write.flags |= libc::RWF_SYNC;
                    }
                    self.effect_of_write(request.descriptor, write, None)?
                }
            });
        }
        Ok(effects)
    }

    /// A sync of the part of each file that is mapped between two addresses.
    fn syncs_of_mapped_files(&self, from: u64, to: u64) -> io::Result<Vec<FileEffect>> {
        let maps = fs::read(self.file("maps"))?;
        let mut effects = Vec::new();
        for mapping in maps
            .split(|byte| *byte == b'\n')
            .filter_map(SharedMapping::parse)
        {
            let Range { start, end } = mapping.addresses;
            if to <= start || end <= from {
                continue;
            }

            // Linux syncs no mapping of a file that was opened only for reading (`VM_SHARED` in
            // mm/msync.c). The mode of this link tells how the file was opened.
            let link = self.file(&format!("map_files/{start:x}-{end:x}"));
            let mode = link.symlink_metadata().map(|link| link.permissions());
            if mode.is_ok_and(|mode| mode.readonly()) {
                continue;
            }

            let place_of = |address: u64| mapping.offset + address.clamp(start, end) - start;
            let bytes = place_of(from)..place_of(to);
            let path = self.file("root").join(mapping.path);
            effects.push(match path.metadata() {
                Ok(seen) if bytes.start == 0 && bytes.end >= seen.len() => {
                    FileEffect::Sync(path, seen, Scope::Data)
                }
                Ok(_) => FileEffect::SyncMapped(Some(path), bytes),
                Err(_) => FileEffect::SyncMapped(None, bytes),
            });
        }
        Ok(effects)
    }
}

/// A line of `/proc/PID/maps` for a file whose changes reach the disk.
struct SharedMapping<'a> {
    addresses: Range<u64>,
    /// The place in the file at which the mapping begins.
    offset: u64,
    /// The file's path below the process's root.
    path: &'a OsStr,
}

impl<'a> SharedMapping<'a> {
    fn parse(line: &'a [u8]) -> Option<Self> {
        let fields = Vec::from_iter(line.splitn(6, |byte| *byte == b' '));
        let [addresses, [.., b's'], offset, _, _, path] = fields[..] else {
            return None;
        };
        let number = |hex: &str| u64::from_str_radix(hex, 16).ok();
        let (start, end) = str::from_utf8(addresses).ok()?.split_once('-')?;
        Some(SharedMapping {
            addresses: number(start)?..number(end)?,
            offset: number(str::from_utf8(offset).ok()?)?,
            path: OsStr::from_bytes(path.trim_ascii_start().strip_prefix(b"/")?),
        })
    }
}

/// Whether a rename or a link would replace a file that has its new name.
fn may_replace(call: &StoppedCall) -> bool {
    let keeps_file = u64::from(libc::RENAME_NOREPLACE | libc::RENAME_EXCHANGE);
    let has_flags = libc::c_long::from(call.number) == libc::SYS_renameat2;
    is_rename(call) && !(has_flags && call.arguments[4] & keeps_file != 0)
}

fn effects_of_open(path: PathBuf, flags: i32) -> Vec<FileEffect> {
    let emptied = (flags & libc::O_TRUNC != 0).then_some(FileEffect::Truncate(path, 0));
    let synced = (flags & libc::O_DSYNC != 0).then_some(FileEffect::OpenSynced);
    emptied.into_iter().chain(synced).collect()
}
