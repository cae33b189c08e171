//! Talks to a model program: one line of JSON for each question and each answer.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use testimony_checker::own::{Program, Transition};
use testimony_history::{ReadProblem, Value};

use super::process::Process;

/// The timeout for the program's first line. It is long, since `go run` compiles first.
const START_TIMEOUT: Duration = Duration::from_secs(120);
const LINE_TIMEOUT: Duration = Duration::from_secs(10);
const LINE_MAX: u64 = 16 << 20;

/// A running program. Its standard streams are a socket, which has timeouts where a pipe has none.
pub(super) struct ModelProgram {
    _process: Process,
    socket: BufReader<UnixStream>,
    asked: i64,
}

/// The first line that a model program prints: its initial state, and which operations only read or
/// overwrite the state.
pub(super) struct Greeting {
    pub(super) initial: Value,
    pub(super) reads: Vec<String>,
    pub(super) overwrites: Vec<String>,
}

impl ModelProgram {
    pub(super) fn start(command: &str, folder: Option<&Path>) -> Result<(Self, Greeting), String> {
        let unstarted = |error| format!("it cannot be started: {error}");
        let mut program = ModelProgram::spawn(command, folder).map_err(unstarted)?;
        let line = program.read_value()?;
        let greeting = greeting(&line).ok_or_else(|| {
            unexpected_line(
                &line.to_string(),
                r#"{"initial": STATE, "reads": [NAME], "overwrites": [NAME]}"#,
            )
        })?;
        program
            .socket
            .get_ref()
            .set_read_timeout(Some(LINE_TIMEOUT))
            .map_err(unstarted)?;
        Ok((program, greeting))
    }

    fn spawn(command: &str, folder: Option<&Path>) -> io::Result<Self> {
        let (ours, theirs) = UnixStream::pair()?;
        ours.set_read_timeout(Some(START_TIMEOUT))?;
        ours.set_write_timeout(Some(LINE_TIMEOUT))?;
        Ok(ModelProgram {
            _process: Process::start(command, folder, &BTreeMap::new(), theirs.into())?,
            socket: BufReader::new(ours),
            asked: 0,
        })
    }

    fn read_value(&mut self) -> Result<Value, String> {
        let mut line = String::new();
        let length = (&mut self.socket)
            .take(LINE_MAX)
            .read_line(&mut line)
            .map_err(|error| describe_io_error(error.kind()))?;
        match length as u64 {
            0 => Err(describe_io_error(io::ErrorKind::UnexpectedEof)),
            LINE_MAX => Err("its line is longer than 16 MB".to_owned()),
            _ => Value::parse(line.trim()).map_err(|error| match error.problem {
                ReadProblem::TooDeep => format!("its line has {}; flatten it", error.problem),
                problem => unexpected_line(
                    &line,
                    &format!("JSON ({problem}); print logs to standard error"),
                ),
            }),
        }
    }
}

impl Program for ModelProgram {
    fn transitions(
        &mut self,
        state: &Value,
        f: &str,
        argument: &Value,
    ) -> Result<Vec<Transition>, String> {
        self.asked += 1;
        let id = self.asked;
        let f = Value::str(f);
        let question =
            format!("{{\"id\":{id},\"state\":{state},\"f\":{f},\"value\":{argument}}}\n");
        self.socket
            .get_mut()
            .write_all(question.as_bytes())
            .map_err(|error| describe_io_error(error.kind()))?;
        let line = self.read_value()?;
        // Without the id, one stray line would shift every later answer to another question.
        if field(&line, "id") == Some(&Value::Int(id))
            && let Some(transitions) = outcomes(&line)
        {
            return Ok(transitions);
        }
        let expected = format!(r#"{{"id": {id}, "outcomes": [[ANSWER, STATE]]}}"#);
        Err(unexpected_line(&line.to_string(), &expected))
    }
}

fn greeting(line: &Value) -> Option<Greeting> {
    let names = |list| match field(line, list) {
        None | Some(Value::Null) => Some(Vec::new()),
        Some(names) => serde_json::from_str(&names.to_string()).ok(),
    };
    Some(Greeting {
        initial: field(line, "initial")?.clone(),
        reads: names("reads")?,
        overwrites: names("overwrites")?,
    })
}

fn outcomes(line: &Value) -> Option<Vec<Transition>> {
    let Value::List(outcomes) = field(line, "outcomes")? else {
        return None;
    };
    let transition = |outcome: &Value| match outcome {
        Value::List(pair) if pair.len() == 2 => Some((pair[0].clone(), pair[1].clone())),
        _ => None,
    };
    outcomes.iter().map(transition).collect()
}

fn field<'a>(line: &'a Value, name: &str) -> Option<&'a Value> {
    let Value::Map(fields) = line else {
        return None;
    };
    fields
        .iter()
        .find_map(|(key, value)| (**key == *name).then_some(value))
}

fn unexpected_line(line: &str, expected: &str) -> String {
    let line: String = line
        .chars()
        .filter(|character| !character.is_control())
        .take(200)
        .collect();
    format!("it wrote `{line}`, which is not {expected}")
}

fn describe_io_error(kind: io::ErrorKind) -> String {
    match kind {
        io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => {
            "it is silent; does it flush each line?"
        }
        io::ErrorKind::InvalidData => "its line is not UTF-8",
        _ => "it has ended",
    }
    .to_owned()
}
