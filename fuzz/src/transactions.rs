//! What is claimed of any bytes as transactions: the scanner agrees with the general readers, and
//! every level with brute force.

use testimony_checker::transactions::{Question, Survey, oracle};
use testimony_checker::{Budget, Reason, Standing, Verdict};
use testimony_history::{
    FirstValues, Format, ReadOptions, Recording, Transaction, Transactions, read, scan_transactions,
};

/// The most transactions that brute force is asked about.
const ORACLE_MOST: usize = 6;

/// Reads bytes in the format that they look like and in those of sessions, and judges them.
pub fn reads_and_judges(bytes: &[u8]) {
    let formats = [Format::Plume, Format::Awdit, Format::Dbcop, Format::Cobra];
    for format in formats.map(Some).into_iter().chain([None]) {
        match read(
            bytes,
            &ReadOptions {
                format,
                ..ReadOptions::default()
            },
        ) {
            Ok(recording) => judge(&recording),
            Err(error) => assert!(error.place.line > 0 && error.place.column > 0, "{error}"),
        }
    }
    let options = ReadOptions {
        block: 64,
        ..ReadOptions::default()
    };
    if let Some(columns) = scan_transactions(&mut &*bytes, &options) {
        let scanned = columns
            .transactions
            .expect("the scanner gives transactions");
        let recording = read(bytes, &ReadOptions::default()).expect("the scanner read it");
        let expected = Transactions::of_recording(&recording).expect("the scanner paired it");
        assert_eq!(all(&scanned), all(&expected));
    }
}

fn all(history: &Transactions) -> Vec<Transaction> {
    history
        .numbers()
        .map(|number| history.transaction(number))
        .collect()
}

fn judge(recording: &Recording) {
    let question = Question::new(&recording.header, &[]);
    let (Ok(history), Ok(question)) = (Transactions::of_recording(recording), question) else {
        return;
    };

    // The checker may run out of steps, but its evidence must never fail.
    let budget = Budget {
        steps: 100_000,
        ..Budget::for_tests()
    };
    let (judgement, assessment) =
        Survey::of(&history, &question, &budget).conclude(&budget, &|explain| explain(&budget));
    if let Verdict::Undecided(why) = judgement.verdict {
        assert!(
            !matches!(why.reason, Reason::EvidenceFailed(_)),
            "{}",
            why.reason
        );
    }

    // Brute force can only judge a few transactions.
    let transactions = all(&history);
    if transactions.len() > ORACLE_MOST || history.audits().is_some() {
        return;
    }
    for (level, standing) in assessment.levels {
        let holds = oracle::holds(&FirstValues::new(), &transactions, level).expect("they are few");
        let expected = if holds {
            Standing::Holds
        } else {
            Standing::Violated
        };
        assert_eq!(standing, expected, "{level}");
    }
}
