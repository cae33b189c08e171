//! Blind writes whose order nothing forces, so that the search has to guess and to backtrack.

use prerequisites::history_seeds;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_checker::transactions::check_recording;
use testimony_checker::{Budget, Verdict};
use testimony_history::{Level, ReadOptions, read};

/// Key `k` has the versions `2k` and `2k + 1`, each with a writer and a reader of its own.
const KEYS: usize = 6;

/// Whether some choice of each key's first version leaves no cycle. A link says that the reader of
/// one version saw the writer of another; it orders two keys if it leads from a second version to a
/// first.
fn is_solvable(links: &[(usize, usize)]) -> bool {
    (0..1_usize << KEYS).any(|choice| {
        let is_first = |version: usize| choice >> (version / 2) & 1 == version % 2;
        let mut left = links.to_vec();
        left.retain(|&(writer, reader)| !is_first(writer) && is_first(reader));
        for _ in 0..KEYS {
            let entered: Vec<usize> = left.iter().map(|&(_, reader)| reader / 2).collect();
            left.retain(|&(writer, _)| entered.contains(&(writer / 2)));
        }
        left.is_empty()
    })
}

#[test]
fn the_search_agrees_with_trying_every_order_of_writes() {
    let mut outcomes = [0, 0];
    for seed in history_seeds(3, 1_000) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let pairs = (0..2 * KEYS).flat_map(|a| (0..2 * KEYS).map(move |b| (a, b)));
        let links: Vec<_> = pairs
            .filter(|(a, b)| a / 2 != b / 2 && rng.random_bool(0.42))
            .collect();
        let sessions = (0..2 * KEYS).map(|version| {
            let seen = links.iter().filter(|&&(_, reader)| reader == version);
            let seen = String::from_iter(seen.map(|(writer, _)| format!(" mark{writer}==1")));
            let key = version / 2;
            let value = version + 1;
            format!("[k{key}:={value} mark{version}:=1]\n---\n[k{key}=={value}{seen}]\n---\n")
        });
        let text = String::from_iter(sessions);
        let mut recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        let levels = [Level::Serializable, Level::SnapshotIsolation];
        recording
            .header
            .set_level(levels[usize::from(seed % 2 == 0)]);
        let holds = match check_recording(&recording, &Budget::for_tests())
            .unwrap()
            .verdict
        {
            Verdict::Undecided(why) => panic!("{}\n{text}", why.reason),
            verdict => matches!(verdict, Verdict::Linearizable(_)),
        };
        assert_eq!(holds, is_solvable(&links), "{text}");
        outcomes[usize::from(holds)] += 1;
    }
    assert!(outcomes.iter().all(|&count| count > 0), "{outcomes:?}");
}
