//! The state up to some entry, in place of the entries.

use serde::{Deserialize, Serialize};

use super::entry::{Index, Term};

/// The result of applying a prefix of the log: the machine's state, the sessions and the members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The index of the last entry that the snapshot covers.
    pub index: Index,
    /// The term of the last entry that the snapshot covers.
    pub term: Term,
    /// The contents; only the core reads them. As text in hexadecimal digits.
    #[serde(with = "crate::parts::hex")]
    pub data: Vec<u8>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_survives_being_written() {
        let snapshot = Snapshot {
            index: 3,
            term: 2,
            data: (0..=255).collect(),
        };
        let json = serde_json::to_string(&snapshot).unwrap();
        assert_eq!(serde_json::from_str::<Snapshot>(&json).unwrap(), snapshot);
    }

    #[test]
    fn other_texts_are_refused() {
        for data in ["0", "0g", "0A", "é"] {
            let json = format!(r#"{{"index":3,"term":2,"data":"{data}"}}"#);
            assert!(serde_json::from_str::<Snapshot>(&json).is_err(), "{data}");
        }
    }
}
