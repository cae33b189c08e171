//! Removes secrets from what a system answered, before it is recorded.

use std::sync::Arc;

use testimony_core::{Ending, Event, Reply, Value};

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
                    self.redact_judged(value);
                }
            }
        }
        for (_, value) in &mut reply.extra {
            self.redact_remark(value);
        }
    }

    /// Redacts an event of a workload program's history. Its fields are redacted one by one, since
    /// a value such as `read` or `1000000` also occurs in the syntax of the line.
    pub fn redact_event(&self, event: &mut Event) {
        if self.is_empty() {
            return;
        }
        let judged = [
            &mut event.key,
            &mut event.value,
            &mut event.actual,
            &mut event.result,
        ];
        for value in judged.into_iter().flatten() {
            self.redact_judged(value);
        }
        if let Some(node) = &mut event.node {
            *node = self.redact_value(node);
        }
        if let Some(error) = &mut event.error {
            self.redact_remark(error);
        }
        for (name, value) in event.extra.iter_mut().flatten() {
            *name = self.redact_value(name);
            self.redact_remark(value);
        }
    }

    /// Redacts a value on which a verdict rests.
    pub fn redact_judged(&self, value: &mut Value) {
        *value = self.with_texts(value, &|text| self.redact_value(text));
    }

    /// Redacts a value that only explains an operation, such as its error.
    pub(crate) fn redact_remark(&self, value: &mut Value) {
        *value = self.with_texts(value, &|text| self.redact(text).into());
    }

    /// Redacts a text in an answer, unless it looks like the workload's own values: numbers, each
    /// after at most one letter. A secret such as `1234` also occurs in `p3.1234,p1.7,`, and
    /// changing that would accuse a correct system. A word such as `append` may have a meaning for
    /// the model, and so stays too.
    fn redact_value(&self, text: &Arc<str>) -> Arc<str> {
        let is_number = |word: &str| {
            let digits = word.strip_prefix(char::is_lowercase).unwrap_or(word);
            digits.bytes().all(|byte| byte.is_ascii_digit())
        };
        if text.split([',', '.']).all(is_number) {
            Arc::clone(text)
        } else {
            self.without_words().redact(text).into()
        }
    }

    fn with_texts(&self, value: &Value, change: &dyn Fn(&Arc<str>) -> Arc<str>) -> Value {
        match value {
            Value::Str(text) => Value::Str(change(text)),
            Value::List(list) => Value::List(
                list.iter()
                    .map(|element| self.with_texts(element, change))
                    .collect(),
            ),
            Value::Map(map) => Value::Map(
                map.iter()
                    .map(|(key, value)| (self.redact_value(key), self.with_texts(value, change)))
                    .collect(),
            ),
            other => other.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use testimony_core::{Answer, Function, Kind, Process};

    use super::super::tests::undeclared;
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
    fn a_word_of_the_environment_leaves_an_error_and_stays_in_what_is_judged() {
        let mut event = Event::new(Process::Client(0), Kind::Fail, Function::Read);
        let steps = Value::list(["append".into(), 1.into()]);
        event.value = Some(steps.clone());
        event.error = Some("append is refused".into());
        undeclared("append").redact_event(&mut event);
        assert_eq!(event.value, Some(steps));
        assert_eq!(event.error, Some("${S} is refused".into()));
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
