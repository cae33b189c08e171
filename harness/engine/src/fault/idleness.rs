//! The ways in which a fault that was carried out may have hit nothing.

/// Why a fault has neither tested nor failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Idleness {
    /// A cut has held nothing back, and the nodes used other links meanwhile, as when a cut parts
    /// two followers.
    Missed,
    /// A cut has held nothing back, and the nodes used no link at all meanwhile.
    Silent,
    /// A power loss has hit no folder that its node had changed while it served.
    Unwritten,
}

impl Idleness {
    /// Judges a cut by how much of the nodes' traffic it has `held` back, and by how much they have
    /// `sent` over all links while it lasted. Any unit serves.
    pub fn of_cut(held: u64, sent: u64) -> Option<Idleness> {
        match (held, sent) {
            (0, 0) => Some(Idleness::Silent),
            (0, _) => Some(Idleness::Missed),
            _ => None,
        }
    }
}
