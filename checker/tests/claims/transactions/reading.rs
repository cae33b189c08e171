//! JSON lines, handed to the checker at once or event by event.

use std::io::Read;

use testimony_checker::StreamVerdict;
use testimony_checker::transactions::Follower;
use testimony_history::{
    EventReader, Model, OnlinePairing, ReadOptions, Transactions, scan_transactions,
};

pub(crate) fn scanned(mut source: impl Read + Send, threads: usize) -> Transactions {
    let options = ReadOptions {
        threads,
        ..ReadOptions::default()
    };
    let recording = scan_transactions(&mut source, &options).expect("the usual lines");
    recording.transactions.expect("they are scanned")
}

pub(crate) struct Followed {
    pub(crate) verdict: StreamVerdict,
    /// The most transactions that the follower held at once.
    pub(crate) window: usize,
}

/// Feeds JSON lines to a follower, event by event.
pub(crate) fn followed(mut source: impl Read, mut follower: Follower) -> Followed {
    let mut reader = EventReader::default();
    let mut pairing = OnlinePairing::new(Model::Txn);
    let mut block = vec![0; 1 << 16];
    let mut paired = Vec::new();
    let mut most = 0;
    while let length @ 1.. = source.read(&mut block).expect("it is in memory") {
        reader.feed(&block[..length]);
        while let Some(event) = reader.next_event().expect("well-formed") {
            pairing.push(event, &mut paired).expect("in pairs");
            follower.tell(&mut paired);
            most = most.max(follower.window());
        }
    }
    pairing.flush(&mut paired).expect("in pairs");
    follower.tell(&mut paired);
    Followed {
        verdict: follower.finish(),
        window: most,
    }
}
