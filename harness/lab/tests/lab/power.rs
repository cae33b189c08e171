//! A power loss leaves of small programs exactly what a real ext4 leaves.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use prerequisites::skip_without;
use tempfile::TempDir;
use testimony_engine::{Chance, DiskRules};
use testimony_lab::disks::{Saves, Supervisor, VolatileDisk};

use crate::disks::{DEADLINE, Saver, command, node, now};

const PRELUDE: &str = "
from os import *
from mmap import ACCESS_COPY, mmap
from ctypes import CDLL, byref, c_char, c_char_p, c_long as long, c_void_p, cast, get_errno
from struct import pack
libc = CDLL(None, use_errno=True)
def put(name, data=b'', flags=0):
    file = open(name, O_CREAT | O_RDWR | flags)
    write(file, data)
    return file
def log(data=b'L', flags=0):
    file = put('log', data, flags)
    fsync(file)
    return file
def preallocated():
    file = put('log')
    posix_fallocate(file, 0, 1 << 17)
    write(file, b'L')
    fsync(file)
    return file
def wide(flags=0):
    pwrite(log(), b'L', 3_000_000)
    fsync(put('log'))
    return put('log', flags=flags)
def submit(*requests):
    # Each request of io_submit is a file, a code of linux/aio_abi.h, bytes and flags.
    setup, send, wait = (206, 209, 208) if uname().machine == 'x86_64' else (0, 2, 4)
    at = lambda data: cast(data, c_void_p).value or 0
    blocks = [
        pack('QIiHhIQQ24x', 0, 0, flags, code, 0, file, at(data), len(data or ''))
        for file, code, data, flags in requests
    ]
    queue, count = long(), long(len(blocks))
    assert libc.syscall(setup, 8, byref(queue)) == 0
    assert libc.syscall(send, queue, count, (c_char_p * len(blocks))(*blocks)) == len(blocks)
    assert libc.syscall(wait, queue, count, count, (long * 32)(), None) == len(blocks)
def tick():
    libc.usleep(20_000)
def commit():
    # Waits for the writes that ext4 has begun by itself, and begins none.
    for name in listdir(): libc.sync_file_range(open(name, O_RDONLY), long(0), long(0), 1)
    fsync(open('.', O_RDONLY))
";

/// Runs the program on an ext4 in a file, which the program copies as its last step. Mounting the
/// copy replays its journal. A long commit interval keeps a slow machine from changing the result.
const ON_EXT4: &str = "
mkdir mounted; truncate -s 8M disk; mkfs.ext4 -q -b 4096 disk
mount -o loop,commit=600 disk mounted; cp -r data mounted; sync -f mounted
(cd mounted/data; $0 -S ../../program.py)
umount mounted; mount -o loop copy mounted; cp -a mounted/data left; umount mounted
";

fn cases() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = include_str!("power/cases.txt").lines();
    let cases = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    cases
        .map(|line| line.split_once(" =>").unwrap())
        .map(|(program, left)| (program, left.trim()))
}

/// The interpreter itself: a version manager's wrapper takes longer than any case.
fn python() -> Option<String> {
    let asked = command("python3")
        .args(["-c", "import sys; print(sys.executable)"])
        .output();
    let asked = asked.inspect_err(|error| skip_without("python3", &error.to_string()));
    Some(
        String::from_utf8(asked.ok()?.stdout)
            .unwrap()
            .trim()
            .to_owned(),
    )
}

/// A folder with `program.py` and `data`.
fn prepared(program: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    fs::create_dir(&data).unwrap();
    fs::write(data.join("old"), "old").unwrap();
    fs::write(data.join("big"), "B".repeat(20_000)).unwrap();
    fs::write(
        folder.path().join("program.py"),
        format!("{PRELUDE}{program}"),
    )
    .unwrap();
    folder
}

/// Runs a program in a shadowed folder until `watch` returns, cuts the power, and lists the folder.
fn lose(python: &str, program: &str, saves: Saves, watch: fn(&Supervisor, &mut Saver)) -> String {
    let folder = prepared(&format!("{program}\nprint('\\ndone', flush=True)"));
    let data = folder.path().join("data");
    let supervisor =
        Supervisor::of_disk(VolatileDisk::new(&data, DiskRules::default()).unwrap()).unwrap();
    supervisor.decide(&node(), saves);
    let mut saver = Saver::start(
        &supervisor,
        &data,
        &format!("exec {python} -S ../program.py"),
    );
    watch(&supervisor, &mut saver);
    supervisor.stall(true);
    drop(saver);
    wait_until(|| !supervisor.has_processes());
    let disk = supervisor.disk().unwrap();
    disk.put_back(&disk.lose(0, &mut Chance::new(0, "loss")).unwrap())
        .unwrap();
    listed(&data, "").join(" ")
}

fn done(_: &Supervisor, saver: &mut Saver) {
    saver.says("done");
}

fn wait_until(is_so: impl Fn() -> bool) {
    let deadline = now() + DEADLINE;
    while !is_so() {
        assert!(now() < deadline, "the condition never held");
        std::thread::sleep(Duration::from_millis(1));
    }
}

fn on_ext4(python: &str, program: &str) -> Result<String, String> {
    let folder = prepared(&format!("{program}\nsystem('cp ../../disk ../../copy')"));
    let mut shell = command("unshare");
    shell.args(["--mount", "sh", "-euc", ON_EXT4, python]);
    let output = shell
        .current_dir(&folder)
        .output()
        .map_err(|error| error.to_string())?;
    if output.status.success() {
        Ok(listed(&folder.path().join("left"), "").join(" "))
    } else {
        Err(String::from_utf8_lossy(&output.stderr).into_owned())
    }
}

fn listed(folder: &Path, prefix: &str) -> Vec<String> {
    let mut words = Vec::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let path = entry.path();
        let metadata = entry.metadata().unwrap();
        let name = format!("{prefix}{}", entry.file_name().display());
        if metadata.is_dir() {
            words.push(format!("{name}/"));
            words.extend(listed(&path, &format!("{name}/")));
        } else if let Ok(target) = fs::read_link(&path) {
            words.push(format!("{name}->{}", target.display()));
        } else {
            let links = (metadata.nlink() > 1).then(|| format!("({})", metadata.nlink()));
            words.push(format!(
                "{name}={}{}",
                runs(&fs::read(path).unwrap()),
                links.unwrap_or_default()
            ));
        }
    }
    words.retain(|word| word != "big=Bx20000");
    words.sort();
    words
}

fn runs(bytes: &[u8]) -> String {
    let run = |run: &[u8]| match (
        char::from(if run[0] == 0 { b'0' } else { run[0] }),
        run.len(),
    ) {
        (letter, 1) => letter.to_string(),
        (letter, count) => format!("{letter}x{count},"),
    };
    let text: String = bytes.chunk_by(u8::eq).map(run).collect();
    text.trim_end_matches(',').to_owned()
}

/// The cases that leave something else, at a second attempt too: the journal commits by itself
/// during a slow start, and any `sync` on the machine reaches a real ext4.
fn mismatches(run: impl Fn(&str) -> String) -> Vec<String> {
    let wrong = cases().filter(|(program, left)| (0..2).all(|_| run(program) != *left));
    wrong
        .map(|(program, _)| format!("{program} => {}", run(program)))
        .collect()
}

#[test]
fn the_lab_leaves_the_listed_files() {
    let Some(python) = python() else { return };
    let wrong = mismatches(|program| lose(&python, program, Saves::AsUsual, done));
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[cfg(slow_tests)]
#[test]
fn a_real_ext4_leaves_the_listed_files() {
    let Some(python) = python() else { return };
    if let Err(reason) = on_ext4(&python, "") {
        return skip_without("ext4", &format!("only root mounts one: {reason}"));
    }
    let wrong = mismatches(|program| on_ext4(&python, program).unwrap());
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_sync_that_failed_or_still_waits_keeps_nothing() {
    let Some(python) = python() else { return };
    let program = "libc.fsync(put('old', b'new'))";
    assert_eq!(lose(&python, program, Saves::Fail, done), "old=old");
    let waits = |supervisor: &Supervisor, _: &mut Saver| {
        wait_until(|| supervisor.counts(&node()).delayed > 0);
    };
    assert_eq!(
        lose(&python, program, Saves::Late(DEADLINE), waits),
        "old=old"
    );
    let brief = Saves::Late(Duration::from_millis(1));
    assert_eq!(lose(&python, program, brief, done), "old=new");
}

/// A disk with a cache may lose these, although the ext4 in a file of the other test keeps them.
#[test]
fn writes_that_have_only_been_sent_to_the_disk_are_lost() {
    let Some(python) = python() else { return };
    for program in [
        "libc.sync_file_range(put('big', b'X'), long(0), long(0), 7)",
        "m = mmap(-1, 4096); m[0] = 88; write(open('big', O_WRONLY | O_DIRECT), m)",
    ] {
        assert_eq!(lose(&python, program, Saves::AsUsual, done), "old=old");
    }
}

#[test]
fn a_queue_that_would_hide_a_sync_is_refused_and_bad_calls_fail_as_usual() {
    let Some(python) = python() else { return };
    let calls = [
        (
            format!("syscall({}, 1, 0)", libc::SYS_io_uring_setup),
            libc::ENOSYS,
        ),
        (
            format!("syscall({}, 0, 1, 8)", libc::SYS_io_submit),
            libc::EINVAL,
        ),
        ("fsync(999)".to_owned(), libc::EBADF),
        ("fsync(pipe()[0])".to_owned(), libc::EINVAL),
        ("truncate(None, long(0))".to_owned(), libc::EFAULT),
        ("ftruncate(put('old'), long(-1))".to_owned(), libc::EINVAL),
        ("rename(b'none', b'old')".to_owned(), libc::ENOENT),
    ];
    let checks =
        calls.map(|(call, error)| format!("assert libc.{call} < 0 and get_errno() == {error}\n"));
    let program = checks.concat() + "commit()";
    assert_eq!(lose(&python, &program, Saves::AsUsual, done), "old=old");
}
