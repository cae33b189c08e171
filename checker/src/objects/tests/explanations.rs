//! Tests on random histories that every contradiction which an explanation names is a real one.

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::arbitrary::{KINDS, history, initial};
use super::lines::{known, wording};
use crate::entry::oracle::judge_recorded;
use crate::explain::words::Words;

#[test]
fn what_is_explained_is_illegal() {
    for kind in KINDS {
        let mut explained = 0;
        let mut illegal = 0;
        for seed in prerequisites::seeds(2_000) {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let history = history(kind, &mut rng);
            let words = Words::new(wording(kind), &history);
            let initial = initial(kind, &mut rng);
            let judged = judge_recorded(kind, Some(&initial), &history).unwrap();
            let found = known(kind, &initial, &history, &words);
            illegal += u32::from(judged == Some(false));
            explained += u32::from(found.is_some());
            if let Some(found) = found {
                let headline = found.headline;
                assert_eq!(
                    judged,
                    Some(false),
                    "{kind:?} {seed}: {headline} {history:#?}"
                );
            }
        }
        let share = f64::from(explained) / f64::from(illegal);
        assert!(share > 0.5, "{kind:?}: {explained} of {illegal}");
    }
}
