//! The nodes' output in a run's folder, found by the time at which it was written.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use testimony_engine::finding::{is_request_line, without_numbers};
use testimony_engine::{Happening, Moment, Nanos, OutputSizes, Plan};
use testimony_report::{LogFile, LogLine};

/// The most bytes that are read of a node's output between two samples of its size.
const CHUNK_MAX: u64 = 64 * 1024;
/// A log line is rare if it occurs at most this often, ignoring its numbers.
const RARE: usize = 20;
/// The most rare log lines of one node that the run's story includes.
const REMARKS_MAX: usize = 2_000;

/// The size of an output file at one time of the run.
struct SizeSample {
    time: u64,
    size: u64,
}

/// The nodes' stdout and stderr files that are not empty.
pub(crate) fn files(folder: &Path, plan: &Plan) -> Vec<LogFile> {
    let nodes = plan.node_names();
    let of_node = |node: &str| OutputSizes::STREAMS.map(|stream| LogFile::new(node, stream));
    let all = nodes.iter().flat_map(|node| of_node(node.as_str()));
    // Ignore symlinks, or a run folder from a stranger could make the report quote any local file.
    let is_output = |file: &LogFile| {
        let path = folder.join(&file.path);
        let mut parts = path.ancestors().take(3);
        !parts.any(Path::is_symlink) && fs::metadata(&path).is_ok_and(|metadata| metadata.len() > 0)
    };
    all.filter(is_output).collect()
}

/// The lines that a node wrote between two times, without those that only log a request, or a
/// probe of ours. There are none unless the lab has noted when the logs grew.
pub(super) fn lines(
    folder: &Path,
    files: &[LogFile],
    plan: &Plan,
    node: &str,
    from: u64,
    to: u64,
) -> Vec<LogLine> {
    let index = fs::read_to_string(folder.join(OutputSizes::FILE)).unwrap_or_default();
    let index = index
        .lines()
        .map_while(|line| serde_json::from_str(line).ok());
    let is_wanted = |sizes: &OutputSizes| sizes.node.as_str() == node && sizes.time.0 <= to;
    let index: Vec<OutputSizes> = index.filter(is_wanted).collect();
    let mut lines = Vec::new();
    for (number, stream) in OutputSizes::STREAMS.into_iter().enumerate() {
        let path = LogFile::new(node, stream).path;
        if files.iter().any(|file| file.path == path) {
            let sizes = index.iter().map(|sizes| SizeSample {
                time: sizes.time.0,
                size: sizes.bytes[number],
            });
            lines.extend(lines_since(&folder.join(path), sizes, from).unwrap_or_default());
        }
    }
    lines.retain(|line| !is_request_line(&line.text));
    let probes = probe_paths(plan);
    lines.retain(|line| !probes.iter().any(|path| names_path(&line.text, path)));
    lines
}

/// The paths at which a run asks the nodes about themselves. A placeholder stays in its braces.
fn probe_paths(plan: &Plan) -> Vec<String> {
    let Some(system) = &plan.system else {
        return Vec::new();
    };
    let mut paths = Vec::new();
    paths.extend(system.ready.iter().map(|ready| ready.path.clone()));
    paths.extend(system.leader.iter().map(|leader| leader.path.clone()));
    if let Some(replica) = &system.replica {
        paths.extend(replica.digest.iter().map(|digest| digest.path.clone()));
        paths.extend(replica.read.iter().map(|read| read.path.to_string()));
    }
    paths
}

/// Whether a word of a log line is this path of a request, or an address with that path. Anything
/// may stand for the placeholders of the path.
fn names_path(line: &str, path: &str) -> bool {
    let is_separator = |letter: char| letter.is_whitespace() || "\"',;()[]".contains(letter);
    line.split(is_separator).any(|word| {
        let word = word.split_once("://").map_or(word, |(_, rest)| rest);
        let Some(start) = word.find('/') else {
            return false;
        };
        let word = &word[start..];
        match (path.split_once('{'), path.rsplit_once('}')) {
            (Some((before, _)), Some((_, after))) => {
                // A path that is only a placeholder would also fit the name of any file.
                before.len() + after.len() > 1 && word.starts_with(before) && word.ends_with(after)
            }
            _ => word == path,
        }
    })
}

/// The rare log lines of each node, as moments of the run's story.
pub(super) fn remarks(folder: &Path, files: &[LogFile], plan: &Plan) -> Vec<Moment> {
    let mut remarks = Vec::new();
    for node in plan.node_names() {
        let mut all = lines(folder, files, plan, node.as_str(), 0, u64::MAX);
        all.retain(|line| !is_stack_frame(&line.text));
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for line in &all {
            *counts.entry(without_numbers(&line.text)).or_default() += 1;
        }
        counts.retain(|kind, count| !kind.is_empty() && *count <= RARE);
        let is_rare = |line: &LogLine| counts.contains_key(&without_numbers(&line.text));
        let mut rare = Vec::from_iter(all.into_iter().filter(is_rare));
        rare.sort_by_key(|line| line.time_ns);
        let remark = |line: LogLine| Moment {
            time: Nanos(line.time_ns),
            what: Happening::Says {
                node: node.to_string(),
                says: format!("logs: {}", line.text),
            },
        };
        remarks.extend(rare.into_iter().rev().take(REMARKS_MAX).rev().map(remark));
    }
    remarks
}

/// Whether a line belongs to a stack trace of Go, Java, Node or Python. Such lines are rare, but
/// one of them alone tells nothing.
fn is_stack_frame(line: &str) -> bool {
    const BEGINNINGS: [&str; 4] = ["at ", "File \"", "goroutine ", "created by "];
    let first_word = line.split(' ').next().unwrap_or_default();
    let is_go_source = first_word.starts_with('/') && first_word.contains(".go:");
    let is_go_call = first_word.contains('.') && first_word.contains('(') && line.ends_with(')');
    is_go_source || is_go_call || BEGINNINGS.iter().any(|words| line.starts_with(words))
}

/// Reads the lines written from the time `from` on. Each line gets the time of the first sample
/// that includes its end.
fn lines_since(
    path: &Path,
    sizes: impl Iterator<Item = SizeSample>,
    from: u64,
) -> io::Result<Vec<LogLine>> {
    let mut file = File::open(path)?;
    let mut lines = Vec::new();
    let mut before = 0;
    for SizeSample { time, size } in sizes {
        let known = std::mem::replace(&mut before, size);
        if time < from || size <= known {
            continue;
        }
        let start = size.saturating_sub(CHUNK_MAX);
        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(start))?;
        (&file).take(size - start).read_to_end(&mut bytes)?;
        let mut end = start;
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            let is_cut = end == start && start > 0;
            end += line.len() as u64;
            if end > known && !is_cut && line.ends_with(b"\n") {
                lines.push(LogLine::new(time, &String::from_utf8_lossy(line)));
            }
        }
    }
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_a_remark_and_its_stack_trace_is_not() {
        let frames = [
            "goroutine 7 [running]:",
            "main.(*Server).persist(0xc0000d4200, {0x7fffd09fb500?})",
            "/src/store/raft.go:408 +0x1a5",
            "at Store.write(Store.java:18)",
        ];
        assert!(frames.into_iter().all(is_stack_frame));
        let remarks = ["panic: EOF", "raft.go:12: became leader (term 3)"];
        assert!(!remarks.into_iter().any(is_stack_frame));
    }

    #[test]
    fn a_line_names_a_probe_only_by_its_whole_path() {
        let cases = [
            (
                r#"127.0.0.1 - - "GET /health HTTP/1.1" 200"#,
                "/health",
                true,
            ),
            (
                r#"{"url":"http://n1:80/health","status":200}"#,
                "/health",
                true,
            ),
            ("method=GET path=/health", "/health", true),
            ("GET /k3?local=1 200", "/{key}?local=1", true),
            ("GET /k3 200", "/{key}?local=1", false),
            ("cannot open /data/health", "/health", false),
            ("cannot open /data/log", "/{key}", false),
            ("health is poor", "/health", false),
        ];
        for (line, path, expected) in cases {
            assert_eq!(names_path(line, path), expected, "{path} in {line}");
        }
    }

    #[test]
    fn a_line_that_is_written_in_parts_is_quoted_whole_and_once() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "old\n\u{1b}[1mhalf\u{1b}[0m done\nlate\n").unwrap();
        let sizes =
            [(1, 8), (2, 22), (3, 24), (4, 900)].map(|(time, size)| SizeSample { time, size });
        let lines = lines_since(file.path(), sizes.into_iter(), 2).unwrap();
        let said = Vec::from_iter(lines.iter().map(|line| (line.time_ns, line.text.as_str())));
        assert_eq!(said, [(2, "half done"), (4, "late")]);
    }
}
