//! Reads the events that nearly all lines are, in one pass over their bytes: the usual keys, with
//! whole numbers, plain strings and pairs of those. Any other map goes to the general parser.

use super::events::{Draft, Offsets};
use crate::conventions::Pairs;
use crate::events::event::{Event, Kind, Process};
use crate::models::function::Function;
use crate::reading::strings::Strings;
use crate::value::Value;

/// The event whose map starts at `at`, and where that ends; `None` unless it is certainly plain.
pub(super) fn event(text: &str, at: usize, strings: &mut Strings) -> Option<(Draft, usize)> {
    let mut cursor = Cursor { text, at };
    let mut event = Event::new(Process::Client(0), Kind::Info, Function::Read);
    let (mut offsets, mut seen) = (Offsets::default(), 0_u8);
    offsets.event = at;
    cursor.take(b'{')?;
    while cursor.take(b'}').is_none() {
        let key = cursor.keyword()?;
        cursor.peek()?;
        let at = cursor.at;
        let bit = match key {
            "process" => {
                (event.process, offsets.process) = (Process::Client(cursor.natural()?), at);
                PROCESS
            }
            "type" => {
                event.kind = Kind::from_name(cursor.keyword()?)?;
                TYPE
            }
            "f" => {
                (event.f, offsets.f) = (Function::from_name(cursor.keyword()?), at);
                F
            }
            "index" => {
                event.index = cursor.natural()?;
                INDEX
            }
            "time" => {
                event.time = Some(cursor.natural()?);
                16
            }
            "value" => {
                (event.value, offsets.value) = (Some(cursor.value(strings, 2)?), at);
                32
            }
            "key" => {
                (event.key, offsets.key) = (Some(cursor.value(strings, 0)?), at);
                64
            }
            _ => return None,
        };
        seen = (seen & bit == 0).then_some(seen | bit)?;
    }
    let draft = Draft {
        event,
        indexed: seen & INDEX != 0,
        pairs: Pairs::Possible,
        told_swapped: false,
        no_match: false,
        offsets,
    };
    (seen & (PROCESS | TYPE | F) == PROCESS | TYPE | F).then_some((draft, cursor.at))
}

const PROCESS: u8 = 1;
const TYPE: u8 = 2;
const F: u8 = 4;
const INDEX: u8 = 8;

struct Cursor<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Cursor<'a> {
    /// The next byte that is no space or comma.
    #[inline]
    fn peek(&mut self) -> Option<u8> {
        loop {
            match *self.text.as_bytes().get(self.at)? {
                b' ' | b',' => self.at += 1,
                next => return Some(next),
            }
        }
    }

    #[inline]
    fn take(&mut self, byte: u8) -> Option<()> {
        (self.peek()? == byte).then(|| self.at += 1)
    }

    /// Small letters, digits and hyphens, if a token ends behind them.
    #[inline]
    fn token(&mut self) -> Option<&'a str> {
        let rest = &self.text[self.at..];
        let ends = |next: u8| !matches!(next, b'a'..=b'z' | b'0'..=b'9' | b'-');
        let length = rest.bytes().position(ends).filter(|length| *length > 0)?;
        self.at += length;
        matches!(rest.as_bytes()[length], b' ' | b',' | b']' | b'}').then(|| &rest[..length])
    }

    #[inline]
    fn keyword(&mut self) -> Option<&'a str> {
        self.take(b':')?;
        self.token()
    }

    /// A number without a leading zero.
    #[inline]
    fn natural(&mut self) -> Option<u64> {
        let token = self
            .token()
            .filter(|it| it.len() == 1 || !it.starts_with('0'))?;
        token.parse().ok()
    }

    /// A value in which vectors nest at most so deep.
    fn value(&mut self, strings: &mut Strings, depth: u8) -> Option<Value> {
        match self.peek()? {
            b'0'..=b'9' => i64::try_from(self.natural()?).ok().map(Value::Int),
            b'n' => (self.token()? == "nil").then_some(Value::Null),
            b'"' => {
                let rest = &self.text[self.at + 1..];
                let length = memchr::memchr2(b'"', b'\\', rest.as_bytes())?;
                self.at += length + 2;
                (rest.as_bytes()[length] == b'"')
                    .then(|| Value::Str(strings.shared(&rest[..length])))
            }
            b'[' => {
                self.at += 1;
                let depth = depth.checked_sub(1)?;
                let pair = [self.value(strings, depth)?, self.value(strings, depth)?];
                self.take(b']').map(|()| Value::List(pair.into()))
            }
            _ => None,
        }
    }
}
