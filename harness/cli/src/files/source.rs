//! Where a history is read from: a file, which can be opened again, or standard input, which is
//! kept.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read, Seek, SeekFrom};
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use testimony_history::{
    Event, Format, Order, Origin, ReadOptions, Recording, decoded, join_cobra_logs, read,
    read_etcd_report, read_events, with_polled_messages,
};

use crate::files::compression;

/// How many bytes are read at a time.
pub(crate) const CHUNK: usize = 1 << 16;

/// The bytes of a history, which can be read any number of times.
#[derive(Clone, Debug)]
pub(crate) enum Source {
    File(PathBuf),
    /// Bytes in memory, such as all of standard input.
    Kept(Kept),
    /// A copy of what standard input gave while it was followed.
    Copied(DiskCopy),
    /// The first `lines` of another source, which may be growing, and how that is decoded.
    Start {
        whole: Box<Source>,
        lines: u64,
        options: Box<ReadOptions>,
    },
}

/// A compressed temporary file. Each clone has its own read position.
#[derive(Clone, Debug)]
pub(crate) struct DiskCopy {
    file: Arc<Mutex<File>>,
    at: u64,
}

impl DiskCopy {
    pub(crate) fn of(file: File) -> Self {
        DiskCopy {
            file: Arc::new(Mutex::new(file)),
            at: 0,
        }
    }
}

impl Read for DiskCopy {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        file.seek(SeekFrom::Start(self.at))?;
        let read = file.read(buffer)?;
        self.at += read as u64;
        Ok(read)
    }
}

/// A reader of text that ends after `left` more lines.
struct FirstLines<R> {
    whole: R,
    left: u64,
}

impl<R: Read> Read for FirstLines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.left == 0 {
            return Ok(0);
        }
        let read = self.whole.read(buffer)?;
        for place in memchr::memchr_iter(b'\n', &buffer[..read]) {
            self.left -= 1;
            if self.left == 0 {
                return Ok(place + 1);
            }
        }
        Ok(read)
    }
}

/// Bytes that readers share without copying, since they may be gigabytes.
#[derive(Clone, Debug)]
pub(crate) struct Kept(Arc<Vec<u8>>);

impl AsRef<[u8]> for Kept {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

/// The files `T0.log`, `T1.log`, ... of a folder, in which Cobra records its sessions.
pub(crate) fn cobra_logs(folder: &Path) -> Vec<PathBuf> {
    let numbered = |entry: std::fs::DirEntry| {
        let name = entry.file_name();
        let number = name.to_str()?.strip_prefix('T')?.strip_suffix(".log")?;
        Some((number.parse::<u64>().ok()?, entry.path()))
    };
    let entries = folder.read_dir().into_iter().flatten().flatten();
    let logs: BTreeSet<(u64, PathBuf)> = entries.filter_map(numbered).collect();
    logs.into_iter().map(|(_, path)| path).collect()
}

/// The files of the clients in the report of one of etcd's robustness tests, by their names in it.
pub(crate) fn etcd_clients(folder: &Path) -> BTreeSet<String> {
    let entries = folder.read_dir().into_iter().flatten().flatten();
    let clients = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let clients = clients.filter(|name| name.starts_with("client-"));
    let files = |client| ["operations", "watch"].map(|name| format!("{client}/{name}.json"));
    let files = clients.flat_map(files);
    files.filter(|name| folder.join(name).exists()).collect()
}

/// Converts the report of one of etcd's robustness tests to JSON lines.
fn etcd_report(folder: &Path, names: BTreeSet<String>) -> io::Result<Vec<u8>> {
    let with_text = |name: String| match std::fs::read_to_string(folder.join(&name)) {
        Ok(text) => Ok((name, text)),
        Err(error) => Err(io::Error::other(format!("{name}: {error}"))),
    };
    let files: Vec<_> = names
        .into_iter()
        .map(with_text)
        .collect::<io::Result<_>>()?;
    let report = read_etcd_report(&files);
    let mut lines = Vec::new();
    testimony_history::write(
        &report.map_err(io::Error::other)?,
        Format::JsonLines,
        &mut lines,
    )?;
    Ok(lines)
}

/// The `history.edn` of a `kafka` run, with the answers that only `history.txt` beside it has.
fn with_final_polls(path: &Path) -> Option<String> {
    let beside = path.with_file_name("history.txt");
    if path.file_name()? != "history.edn" || !path.is_file() {
        return None;
    }
    let mut start = Vec::new();
    File::open(&beside)
        .ok()?
        .take(CHUNK as u64)
        .read_to_end(&mut start)
        .ok()?;
    memchr::memmem::find(&start, b"[[:poll")
        .or_else(|| memchr::memmem::find(&start, b"[[:send"))?;
    let [history, text] = [path, &beside].map(std::fs::read_to_string);
    with_polled_messages(&history.ok()?, &text.ok()?)
}

impl Source {
    /// The source of that name; `-` is standard input, which is read to its end.
    pub(crate) fn load(path: &Path) -> io::Result<Self> {
        if let logs @ [_, ..] = &cobra_logs(path)[..] {
            let logs: Vec<Vec<u8>> = logs.iter().map(std::fs::read).collect::<io::Result<_>>()?;
            return Ok(Source::of_bytes(join_cobra_logs(&logs)));
        }
        let names = etcd_clients(path);
        if !names.is_empty() {
            return etcd_report(path, names).map(Source::of_bytes);
        }
        if let Some(history) = with_final_polls(path) {
            return Ok(Source::of_bytes(history.into_bytes()));
        }
        let mut bytes = Vec::new();
        if path.as_os_str() == "-" {
            io::stdin().lock().read_to_end(&mut bytes)?;
        } else if path.metadata().is_ok_and(|file| file.file_type().is_fifo()) {
            // Keep a named pipe's bytes in memory: it can be read only once, and the history may
            // have to be parsed again.
            File::open(path)?.read_to_end(&mut bytes)?;
        } else {
            return Ok(Source::File(path.to_path_buf()));
        }
        Ok(Source::of_bytes(bytes))
    }

    pub(crate) fn of_bytes(bytes: Vec<u8>) -> Self {
        Source::Kept(Kept(Arc::new(bytes)))
    }

    /// The bytes from the beginning, unpacked.
    pub(crate) fn open(&self) -> io::Result<Box<dyn Read + Send>> {
        match self {
            Source::File(path) => compression::unpacked(File::open(path)?),
            Source::Kept(bytes) => compression::unpacked(Cursor::new(bytes.clone())),
            Source::Copied(copy) => compression::unpacked(copy.clone()),
            // Lines can be counted only in decoded text. The byte order mark of UTF-8 keeps the
            // reader from decoding it again.
            Source::Start {
                whole,
                lines,
                options,
            } => {
                let text = FirstLines {
                    whole: whole.text(options)?,
                    left: *lines,
                };
                Ok(Box::new("\u{feff}".as_bytes().chain(text)))
            }
        }
    }

    /// The text from the beginning, as the parsers see it.
    pub(crate) fn text(&self, options: &ReadOptions) -> io::Result<Box<dyn Read + Send>> {
        decoded(self.open()?, options)
    }

    /// The first `lines` of this source.
    pub(crate) fn first_lines(self, lines: u64, options: &ReadOptions) -> Self {
        Source::Start {
            whole: Box::new(self),
            lines,
            options: Box::new(options.clone()),
        }
    }

    /// All bytes, unpacked.
    pub(crate) fn bytes(&self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.open()?.read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// The format that `--format` names, or else the one detected from the first bytes.
    pub(crate) fn format(&self, options: &ReadOptions) -> io::Result<Format> {
        let mut start = Vec::new();
        self.open()?.take(4096).read_to_end(&mut start)?;
        Ok(Format::detect(&start, options))
    }

    /// Reads some events again, each with its line. If each line holds one event, as in JSON lines
    /// or with `is_by_lines`, only the wanted lines are parsed.
    pub(crate) fn events(
        &self,
        mut origins: Vec<Origin>,
        options: &ReadOptions,
        is_by_lines: bool,
    ) -> io::Result<Vec<(Event, u32)>> {
        origins.sort_by_key(|origin| (origin.line, origin.index));
        let indices: BTreeSet<u64> = origins.iter().map(|origin| origin.index).collect();
        // Read each line once. A drain of a queue yields several dequeues on one line, and only the
        // first has the drain's index.
        origins.dedup_by_key(|origin| origin.line);
        let lines: BTreeSet<u32> = origins.iter().map(|origin| origin.line).collect();
        let format = self.format(options)?;
        if (format == Format::JsonLines || is_by_lines)
            && !options.rereads()
            && let Ok(events) = self.parse_lines(&origins, format, options)
            && events.len() == origins.len()
        {
            return Ok(events.into_iter().zip(lines).collect());
        }
        let wanted = |event: &Event, line: u32| {
            indices.contains(&event.index) || (event.f.is_drain() && lines.contains(&line))
        };
        read_events(|| self.open(), options, &wanted).map_err(io::Error::other)
    }

    /// Parses the events on the lines that `origins` name, and skips the rest of the file. The
    /// lines must be in ascending order.
    fn parse_lines(
        &self,
        origins: &[Origin],
        format: Format,
        options: &ReadOptions,
    ) -> io::Result<Vec<Event>> {
        const BUFFER_BYTES: usize = 1 << 20;
        let mut file = BufReader::with_capacity(BUFFER_BYTES, self.text(options)?);

        // The parser expects a whole file, so put a header in front of the selected lines.
        let mut excerpt = format_header(format)?;
        copy_lines(&mut file, origins, &mut excerpt)?;
        let of_excerpt = ReadOptions {
            format: Some(format),
            ..ReadOptions::default()
        };
        let mut events = read(&excerpt, &of_excerpt)
            .map_err(io::Error::other)?
            .events;

        // The parser numbers events and shifts negative times relative to the excerpt, so restore
        // the values that they have in the whole file.
        for (event, origin) in events.iter_mut().zip(origins) {
            event.index = origin.index;
            event.time = event.time.map(|time| origin.time.unwrap_or(time));
        }
        Ok(events)
    }
}

/// Returns the bytes with which a history in `format` begins.
fn format_header(format: Format) -> io::Result<Vec<u8>> {
    let empty = Recording {
        order: Order::Lines,
        ..Recording::default()
    };
    let mut header = Vec::new();
    testimony_history::write(&empty, format, &mut header)?;
    Ok(header)
}

/// Appends to `out` the lines of `file` that `origins` name in ascending order.
fn copy_lines(file: &mut impl BufRead, origins: &[Origin], out: &mut Vec<u8>) -> io::Result<()> {
    let mut lines_read = 0;
    for origin in origins {
        let lines_before = origin.line.saturating_sub(1);
        while lines_read < lines_before {
            file.skip_until(b'\n')?;
            lines_read += 1;
        }
        file.read_until(b'\n', out)?;
        lines_read += 1;
    }
    Ok(())
}
