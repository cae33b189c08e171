//! Serialises the crate's data as protobuf in hexadecimal digits.

use protobuf::Message;
use serde::{Deserializer, Serializer, de, ser};

use crate::parts::hex;

pub(super) fn serialize<T: Message, S: Serializer>(data: &T, out: S) -> Result<S::Ok, S::Error> {
    let bytes = data.write_to_bytes().map_err(ser::Error::custom)?;
    hex::serialize(&bytes, out)
}

pub(super) fn deserialize<'de, T: Message, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    T::parse_from_bytes(&hex::deserialize(from)?).map_err(de::Error::custom)
}

/// Serialises a list of protobuf messages.
pub(super) mod each {
    use protobuf::Message;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    #[derive(Serialize, Deserialize)]
    #[serde(transparent, bound = "T: Message")]
    struct Written<T>(#[serde(with = "super")] T);

    pub(in super::super) fn serialize<T: Message + Clone, S: Serializer>(
        all: &[T],
        out: S,
    ) -> Result<S::Ok, S::Error> {
        out.collect_seq(all.iter().cloned().map(Written))
    }

    pub(in super::super) fn deserialize<'de, T: Message, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Vec<T>, D::Error> {
        let all = Vec::<Written<T>>::deserialize(from)?;
        Ok(all.into_iter().map(|Written(data)| data).collect())
    }
}
