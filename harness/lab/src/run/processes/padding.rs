//! Pads values to a plan's `value_size` on their way to a server, and unpads them on the way back.
//!
//! The history keeps the small numbers. Only the exact text that was sent turns back into its
//! number, so the checker sees a damaged value as one that no client wrote.

use testimony_engine::workload::PADDING_MARK;
use testimony_engine::{BoxFuture, Client, NodeName, Plan};
use testimony_history::{Call, Ending, Function, Reply, Value};

/// Pads numbers to texts of this many bytes.
#[derive(Clone, Copy)]
pub(in crate::run) struct Padding(usize);

impl Padding {
    pub(in crate::run) fn of(plan: &Plan) -> Option<Self> {
        let bytes = plan.keys.value_size.filter(|bytes| *bytes > 0)?;
        plan.takes_large_values().then_some(Padding(bytes as usize))
    }

    pub(in crate::run) fn bytes(self) -> usize {
        self.0
    }

    pub(in crate::run) fn around(self, inner: Box<dyn Client>) -> Box<dyn Client> {
        Box::new(PaddingClient {
            padding: self,
            inner,
        })
    }

    /// The padded text of a number. Its letters are pseudo-random and depend on the number, so that
    /// a mix of two values is noticed, and a server cannot compress them away.
    fn text(self, number: i64) -> String {
        let mut text = format!("{PADDING_MARK}{number}-");
        let mut state = number.cast_unsigned();
        while text.len() < self.0 {
            // The multiplier of Knuth's MMIX.
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            text.push(char::from(b'a' + state.to_be_bytes()[0] % 26));
        }
        text
    }

    fn pad(self, value: &Value) -> Value {
        match value {
            Value::Int(number) => Value::str(&self.text(*number)),
            other => other.clone(),
        }
    }

    fn unpad(self, value: &Value) -> Value {
        let number_in = |text: &str| {
            let (number, _) = text.strip_prefix(PADDING_MARK)?.rsplit_once('-')?;
            number.parse().ok()
        };
        match value {
            Value::Int(number) => Value::str(&format!("{number} without padding")),
            Value::Str(text) if let Some(number) = number_in(text) => {
                let sent = self.text(number);
                if **text == sent {
                    return Value::Int(number);
                }
                let pairs = text.bytes().zip(sent.bytes());
                let intact = pairs.take_while(|(got, sent)| got == sent).count();
                Value::str(&format!(
                    "{number} with its padding damaged at byte {intact}"
                ))
            }
            other => other.clone(),
        }
    }
}

struct PaddingClient {
    padding: Padding,
    inner: Box<dyn Client>,
}

impl Client for PaddingClient {
    fn invoke<'a>(&'a mut self, node: &'a NodeName, call: &'a Call) -> BoxFuture<'a, Reply> {
        Box::pin(async move {
            let padding = self.padding;
            let mut call = call.clone();
            call.value = call.value.map(|value| match (&call.f, &value) {
                (Function::Write, _) => padding.pad(&value),
                (Function::Cas, Value::List(pair)) => {
                    Value::list(pair.iter().map(|value| padding.pad(value)))
                }
                _ => value,
            });
            let mut reply = self.inner.invoke(node, &call).await;
            if let Ending::Ok(answer) = &mut reply.ending {
                for value in answer.value.iter_mut().chain(&mut answer.actual) {
                    *value = padding.unpad(value);
                }
            }
            reply
        })
    }

    fn has_misread(&self) -> bool {
        self.inner.has_misread()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_text_that_was_sent_turns_back_into_its_number() {
        let padding = Padding(32);
        for number in [0, 17, -3, i64::MIN] {
            let text = padding.text(number);
            let value = Value::Int(number);
            assert_eq!(text.len(), 32);
            assert_eq!(padding.unpad(&padding.pad(&value)), value);
            assert_ne!(padding.unpad(&value), value);
            for at in 0..text.len() {
                let head = &text[..at];
                let tail = &text[at + 1..];
                for damaged in [head, &format!("{head}\0{tail}"), &format!("{text}a")] {
                    assert!(matches!(padding.unpad(&Value::str(damaged)), Value::Str(_)));
                }
            }
        }
        for other in [Value::Null, Value::str("1,2,")] {
            assert_eq!(padding.unpad(&padding.pad(&other)), other);
        }
    }
}
