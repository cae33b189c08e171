//! The revision or offset that a node reports with its answer.

use std::fmt;
use std::sync::Arc;

use crate::events::event::Event;
use crate::value::Value;

/// A number that grows with every change of the system, such as a revision, told with an answer. It
/// says which node was behind; no verdict depends on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reach {
    /// The system's name for the number, such as `revision`.
    pub name: Arc<str>,
    /// The number as the system writes it, if not in decimal.
    written: Option<Arc<str>>,
    /// The revision or offset that the node reported.
    pub number: u64,
    /// The name and identity of the number's scope, where a system can have several at once.
    /// Numbers of different scopes do not compare.
    pub within: Option<(Arc<str>, Arc<str>)>,
}

impl Reach {
    /// The name of the field in which a completion records its node's revision or offset.
    pub const KEY: &str = "reach";
    const RELAYED: &str = "relayed";

    /// The field that marks a completed event whose node may have forwarded the call, so that the
    /// reach is another node's.
    pub fn relayed() -> (Arc<str>, Value) {
        (Self::RELAYED.into(), Value::Bool(true))
    }

    /// Whether an event has the mark [`Reach::relayed`].
    pub fn is_relayed(event: &Event) -> bool {
        let mut extra = event.extra.iter().flat_map(|extra| extra.iter());
        extra.any(|(key, value)| **key == *Self::RELAYED && *value == Value::Bool(true))
    }

    /// A number under the name that the system has for it.
    pub fn new(name: &str, number: u64) -> Self {
        Reach {
            name: name.into(),
            written: None,
            number,
            within: None,
        }
    }

    /// Writes the number in hexadecimal, to match the system's own logs.
    pub fn in_hexadecimal(self) -> Self {
        Reach {
            written: Some(format!("{:#x}", self.number).into()),
            ..self
        }
    }

    /// Sets the scope in which the number counts, such as a replication id.
    pub fn within(self, name: &str, identity: &str) -> Self {
        Reach {
            within: Some((name.into(), identity.into())),
            ..self
        }
    }

    /// The reach as a field of an event: a map with the number first, and then its scope.
    pub fn to_entry(&self) -> (Arc<str>, Value) {
        let number = match &self.written {
            Some(written) => Value::Str(Arc::clone(written)),
            None => self.number.into(),
        };
        let within = self.within.iter();
        let within = within.map(|(name, id)| (Arc::clone(name), Value::Str(Arc::clone(id))));
        let entries = [(Arc::clone(&self.name), number)].into_iter().chain(within);
        (Self::KEY.into(), Value::Map(entries.collect()))
    }

    /// The revision or offset that a node reported with this event, if there is a readable one.
    pub fn of(event: &Event) -> Option<Self> {
        let extra = event.extra.as_deref()?;
        let (_, told) = extra.iter().find(|(key, _)| **key == *Self::KEY)?;
        let Value::Map(entries) = told else {
            return None;
        };
        let (name, number) = entries.first()?;
        let reach = match number {
            Value::Str(text) => {
                let digits = text.strip_prefix("0x")?;
                Reach::new(name, u64::from_str_radix(digits, 16).ok()?).in_hexadecimal()
            }
            number => Reach::new(name, number.to_u64()?),
        };
        match &entries[1..] {
            [] => Some(reach),
            [(name, Value::Str(identity))] => Some(reach.within(name, identity)),
            _ => None,
        }
    }

    /// How far this is behind another; `None` if it is not, or if the two do not compare.
    pub fn behind(&self, other: &Reach) -> Option<u64> {
        let compare = self.name == other.name && self.within == other.within;
        let lag = other.number.checked_sub(self.number)?;
        (compare && lag > 0).then_some(lag)
    }
}

/// As the user says it: `revision 42`.
impl fmt::Display for Reach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.written {
            Some(written) => write!(f, "{} {written}", self.name)?,
            None => write!(f, "{} {}", self.name, self.number)?,
        }
        match &self.within {
            // Eight characters are enough to distinguish a few identities.
            Some((name, identity)) => write!(f, " of {name} {identity:.8}"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::events::event::{Kind, Process};

    fn reach_of(json: &str) -> Option<Reach> {
        let mut event = Event::new(Process::Client(0), Kind::Ok, "read".into());
        event.extra = Some([("reach".into(), Value::parse(json).unwrap())].into());
        Reach::of(&event)
    }

    #[test]
    fn what_is_written_is_read() {
        let reaches = [
            Reach::new("revision", 42),
            Reach::new("zxid", 0x2_0000_001b).in_hexadecimal(),
            Reach::new("offset", 900).within("replid", "3f2a"),
        ];
        for reach in reaches {
            let (_, value) = reach.to_entry();
            assert_eq!(reach_of(&value.to_string()), Some(reach));
        }
    }

    #[test]
    fn what_is_no_reach_is_passed_over() {
        for json in [
            "7",
            "{}",
            r#"{"at":"7"}"#,
            r#"{"at":-1}"#,
            r#"{"at":1,"in":2}"#,
        ] {
            assert_eq!(reach_of(json), None, "{json}");
        }
    }

    #[test]
    fn only_numbers_of_one_thing_compare() {
        let low = Reach::new("offset", 5);
        let high = Reach::new("offset", 8);
        assert_eq!(low.behind(&high), Some(3));
        assert_eq!((high.behind(&low), low.behind(&low)), (None, None));
        let elsewhere = high.within("replid", "a");
        assert_eq!(low.behind(&elsewhere), None);
        assert_eq!(low.within("replid", "b").behind(&elsewhere), None);
    }
}
