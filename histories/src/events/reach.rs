//! How far a system was when it answered, by its own account.

use std::fmt;
use std::sync::Arc;

use crate::events::event::Event;
use crate::value::Value;

/// A number that grows with every change of the system, such as a revision, told with an answer. It
/// says which node was behind; no verdict depends on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reach {
    /// The system's name for the number.
    pub name: Arc<str>,
    /// The number as the system writes it, if not in decimal.
    written: Option<Arc<str>>,
    /// The number.
    pub number: u64,
    /// The name and identity of the number's scope, where a system can have several at once.
    /// Numbers of different scopes do not compare.
    pub within: Option<(Arc<str>, Arc<str>)>,
}

impl Reach {
    /// The key of completed events that carries it.
    pub const KEY: &str = "reach";
    const RELAYED: &str = "relayed";

    /// The field that marks a completed event whose node may have forwarded the call, so that the
    /// reach is another node's.
    pub fn relayed() -> (Arc<str>, Value) {
        (Self::RELAYED.into(), Value::Bool(true))
    }

    /// Whether an event carries that.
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

    /// The same, written in hexadecimal, as the system's own logs have it.
    pub fn in_hexadecimal(self) -> Self {
        Reach {
            written: Some(format!("{:#x}", self.number).into()),
            ..self
        }
    }

    /// The same, which counts in one of several things.
    pub fn within(self, name: &str, identity: &str) -> Self {
        Reach {
            within: Some((name.into(), identity.into())),
            ..self
        }
    }

    /// How a completed event carries it: a map with the number first, and then what it counts in.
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

    /// The reach of an event, if it has a readable one.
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

/// As a person says it: `revision 42`.
impl fmt::Display for Reach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.written {
            Some(written) => write!(f, "{} {written}", self.name)?,
            None => write!(f, "{} {}", self.name, self.number)?,
        }
        match &self.within {
            // As much as tells a few apart.
            Some((name, identity)) => write!(f, " of {name} {identity:.8}"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::events::event::{Kind, Process};

    fn told(json: &str) -> Option<Reach> {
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
            assert_eq!(told(&reach.to_entry().1.to_string()), Some(reach));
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
            assert_eq!(told(json), None, "{json}");
        }
    }

    #[test]
    fn only_numbers_of_one_thing_compare() {
        let (low, high) = (Reach::new("offset", 5), Reach::new("offset", 8));
        assert_eq!(low.behind(&high), Some(3));
        assert_eq!((high.behind(&low), low.behind(&low)), (None, None));
        let elsewhere = high.within("replid", "a");
        assert_eq!(low.behind(&elsewhere), None);
        assert_eq!(low.within("replid", "b").behind(&elsewhere), None);
    }
}
