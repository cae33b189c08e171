//! Removes secrets from what a system answered, before it is recorded.

use std::sync::Arc;

use testimony_core::{Ending, Reply, Value};

use super::Secrets;

impl Secrets {
    /// Redacts a reply's error, its further fields, and the texts in its answer.
    pub fn redact_reply(&self, reply: &mut Reply) {
        if self.is_empty() {
            return;
        }
        match &mut reply.ending {
            Ending::Fail(error) | Ending::Info(error) => *error = self.redact(error).into(),
            Ending::Ok(answer) => {
                let values = [&mut answer.value, &mut answer.actual, &mut answer.result];
                for value in values.into_iter().flatten() {
                    *value = with_texts(value, &|text| self.redact_value(text));
                }
            }
        }
        for (_, value) in &mut reply.extra {
            *value = with_texts(value, &|text| self.redact(text).into());
        }
    }

    /// Redacts a text in an answer, unless it looks like the workload's own values: numbers, each
    /// after at most one letter. A secret such as `1234` also occurs in `p3.1234,p1.7,`, and
    /// changing that would accuse a correct system.
    fn redact_value(&self, text: &Arc<str>) -> Arc<str> {
        let is_number = |word: &str| {
            let digits = word.strip_prefix(char::is_lowercase).unwrap_or(word);
            digits.bytes().all(|byte| byte.is_ascii_digit())
        };
        if text.split([',', '.']).all(is_number) {
            Arc::clone(text)
        } else {
            self.redact(text).into()
        }
    }
}

fn with_texts(value: &Value, change: &dyn Fn(&Arc<str>) -> Arc<str>) -> Value {
    match value {
        Value::Str(text) => Value::Str(change(text)),
        Value::List(list) => Value::List(
            list.iter()
                .map(|element| with_texts(element, change))
                .collect(),
        ),
        Value::Map(map) => {
            let entry = |(key, value): &(_, _)| (change(key), with_texts(value, change));
            Value::Map(map.iter().map(entry).collect())
        }
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use testimony_core::Answer;

    use super::*;

    fn read(secret: &str, value: Value) -> Value {
        let mut reply = Reply {
            ending: Ending::Ok(Answer {
                value: Some(value),
                ..Answer::default()
            }),
            attempts: 1,
            node: None,
            extra: Vec::new(),
        };
        Secrets::new([("S".to_owned(), secret.to_owned())].into()).redact_reply(&mut reply);
        let Ending::Ok(answer) = reply.ending else {
            unreachable!()
        };
        answer.value.unwrap()
    }

    #[test]
    fn an_answer_loses_a_secret_but_never_what_a_workload_wrote() {
        for (secret, written) in [
            ("1234", "p1.2,p3.1234,"),
            ("p1.2", "p1.2,"),
            ("1,2,", "1,2,"),
        ] {
            assert_eq!(read(secret, written.into()), written.into());
        }
        assert_eq!(read("1234", 1234.into()), 1234.into());
        assert_eq!(read("1234", "pin 1234".into()), "pin ${S}".into());
        assert_eq!(read("a1b2c3d4", "a1b2c3d4".into()), "${S}".into());
        let listed = read("sesame", Value::list(["sesame".into()]));
        assert_eq!(listed, Value::list(["${S}".into()]));
    }
}
