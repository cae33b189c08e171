//! Stored plans still run. Only new ones run in a lean box, and their programs see the same files.

use crate::example::{PYTHON, change, example_in_lab};
use crate::program::{file, has_lab, text_of, typed};

const PREALLOCATE: &str = "wal = os.open(options.data + '/wal', os.O_CREAT | os.O_RDWR)
    os.posix_fallocate(wal, 0, 1 << 20)
    os.pwrite(wal, b'x', 9000)
    os.posix_fallocate(wal, 0, 10)
    assert os.pread(wal, 2 << 20, 0) == (bytes(9000) + b'x').ljust(1 << 20, bytes(1))
    node = Node(options)";

#[test]
fn a_plan_of_an_earlier_release_runs_and_is_told_which_release_repeats_it() {
    if !has_lab("virtual") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    file(folder.path(), "plan.toml", include_str!("plan-0.1.5.toml"));
    typed(folder.path(), "run plan.toml")
        .exits_with(0)
        .says(&["1 planned, 1 verified, 1 healed"])
        .complains(&[
            "only the same release",
            "use Testimony 0.1.5",
            "ignores virtual.revision",
        ]);
    assert!(!text_of(folder.path(), "runs/latest/plan.toml").contains("revision"));
}

#[cfg(slow_tests)]
#[test]
fn a_new_plan_is_lean_and_a_stored_one_stays_as_it_was() {
    let Some(folder) = example_in_lab("your-system", "virtual") else {
        return;
    };
    let folder = folder.path();
    let plan = "runs/latest/plan.toml";
    change(folder, "scenario.toml", "python3", PYTHON);
    change(folder, "server.py", "node = Node(options)", PREALLOCATE);
    typed(
        folder,
        "run scenario.toml --lab virtual --nodes 1 --time 1s --nemesis none --keep-data",
    )
    .exits_with(0);
    let wal = text_of(folder, "runs/latest/nodes/n1/data/wal");
    assert_eq!((wal.len(), wal.find('x')), (1 << 20, Some(9000)));
    change(folder, plan, "lean = true\n", "");
    typed(folder, &format!("run {plan}")).exits_with(0);
    assert!(!text_of(folder, plan).contains("lean ="));
}
