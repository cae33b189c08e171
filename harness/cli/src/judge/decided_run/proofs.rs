//! Which conditions for a pass ("proofs") a run met. A hunt decides by them whether to repeat the
//! run, and the shrinker whether to keep it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use testimony_engine::proof::{Blame, Proof};
use testimony_report::{Decision, ProofState, RunProperties};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Proofs {
    pub(crate) seen: BTreeSet<Proof>,
    /// The conditions for a pass that the run would miss even without its violations. See
    /// [`Decision::missed`].
    #[serde(default)]
    pub(crate) missed: BTreeSet<Proof>,
    /// The first condition for a pass that a symptom left unmet. `None` if the run had no symptom,
    /// so that at worst it tested too little.
    pub(crate) open: Option<OpenProof>,
    /// What the run has checked, if it has passed.
    #[serde(default)]
    pub(crate) properties: RunProperties,
}

/// The condition for a pass that a run's first symptom left unmet, and the suspected cause.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct OpenProof {
    pub(crate) proof: Proof,
    pub(crate) blame: Blame,
}

impl Proofs {
    /// Extracts from a run's decision which conditions for a pass (proofs) were met, which were
    /// missed, and the first that a symptom left open.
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
            properties: decision.properties.clone(),
        }
    }

    /// The conditions for a pass of a run that aborted before it could be judged: none is met, and
    /// its recording is missing.
    pub(crate) fn of_lost_run() -> Self {
        let open = OpenProof {
            proof: Proof::Recording,
            blame: Blame::Test,
        };
        Proofs {
            missed: BTreeSet::from([open.proof]),
            open: Some(open),
            ..Proofs::default()
        }
    }
}
