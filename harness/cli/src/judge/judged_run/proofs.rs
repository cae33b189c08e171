//! The part of a run's decision that a hunt needs to repeat the run, and the shrinker to keep it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use testimony_engine::proof::{Blame, Proof};
use testimony_report::{Decision, ProofState};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Proofs {
    pub(crate) seen: BTreeSet<Proof>,
    /// See [`Decision::missed`].
    #[serde(default)]
    pub(crate) missed: BTreeSet<Proof>,
    /// The first open proof. `None` if the run had no symptom, so that at worst it tested too
    /// little.
    pub(crate) open: Option<OpenProof>,
}

/// The proof that a run's first symptom has left open.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct OpenProof {
    pub(crate) proof: Proof,
    pub(crate) blame: Blame,
}

impl Proofs {
    pub(crate) fn of(decision: &Decision) -> Self {
        let mut seen = BTreeSet::new();
        for (proof, state) in &decision.proofs {
            if *state == ProofState::Seen {
                seen.insert(*proof);
            }
        }
        let open = decision.first_open();
        Proofs {
            seen,
            missed: decision.missed.clone(),
            open: open.map(|(proof, blame)| OpenProof { proof, blame }),
        }
    }

    /// The proofs of a run that broke off before there was anything to judge.
    pub(crate) fn of_lost_run() -> Self {
        let open = OpenProof {
            proof: Proof::Recording,
            blame: Blame::Test,
        };
        Proofs {
            seen: BTreeSet::new(),
            missed: BTreeSet::from([open.proof]),
            open: Some(open),
        }
    }
}
