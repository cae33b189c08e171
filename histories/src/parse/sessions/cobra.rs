//! Cobra's logs: a file for each session, of records with a letter and big-endian numbers.

use testimony_core::{Micro, ReadError, ReadProblem, Value, Verb};

use super::collector::{Binary, SessionCollector};

/// The writer ids in a read of a key that had its initial value, or none.
const INITIAL: [i64; 2] = [0xbebe_ebee, 0xdead_beef];

/// Stands between two logs. Each is read alone, so that one which is cut off cannot take bytes
/// from the next.
const NEXT_SESSION: &[u8] = b"\n-- the next log of Cobra --\n";

/// The logs of a folder as one file of [`Format::Cobra`](crate::Format::Cobra).
pub fn join_cobra_logs(logs: &[Vec<u8>]) -> Vec<u8> {
    let logs: Vec<&[u8]> = logs
        .iter()
        .map(Vec::as_slice)
        .filter(|log| !log.is_empty())
        .collect();
    logs.join(NEXT_SESSION)
}

pub(super) fn is_log(bytes: &[u8]) -> bool {
    let is_binary = || bytes.iter().take(40).any(|byte| *byte < b'\t');
    matches!(bytes.get(..10), Some([b'S', .., b'R' | b'W' | b'C'])) && is_binary()
}

pub(super) fn read(bytes: &[u8]) -> Result<SessionCollector, ReadError> {
    let mut collector = SessionCollector::default();
    let mut at = 0;
    let ends = memchr::memmem::find_iter(bytes, NEXT_SESSION).chain([bytes.len()]);
    for (session, end) in (0..).zip(ends) {
        read_log(
            Binary {
                bytes: &bytes[..end],
                at,
            },
            session,
            &mut collector,
        )?;
        at = end + NEXT_SESSION.len();
    }
    Ok(collector)
}

/// Reads the log of one session. The id of a write stands for its value.
fn read_log(
    mut log: Binary<'_>,
    session: u64,
    into: &mut SessionCollector,
) -> Result<(), ReadError> {
    let mut is_open = false;
    while let Ok([letter]) = log.take() {
        match (letter, into.transactions.last_mut()) {
            // A transaction starts with S, and commits with C or aborts with A.
            (b'S', _) => {
                number(&mut log)?;
                into.begin(session, None).is_committed = false;
                is_open = true;
            }
            (b'C' | b'A', Some(open)) if is_open => {
                number(&mut log)?;
                open.is_committed = letter == b'C';
                is_open = false;
            }

            (b'W', Some(open)) if is_open => {
                let write = number(&mut log)?;
                let key = number(&mut log)?;
                let _value = number(&mut log)?;
                open.micros
                    .push(Micro::new(Verb::Write, key.into(), write.into()));
            }
            (b'R', Some(open)) if is_open => {
                let writer = number(&mut log)?;
                let write = number(&mut log)?;
                let key = number(&mut log)?;
                let _value = number(&mut log)?;
                let is_initial = INITIAL.contains(&writer) || INITIAL.contains(&write);
                let value = if is_initial {
                    Value::Null
                } else {
                    write.into()
                };
                open.micros.push(Micro::new(Verb::Read, key.into(), value));
            }

            _ => {
                let expected = "a record S, or within a transaction R, W or C";
                let found = format!("byte {letter}").into();
                return Err(log.error(ReadProblem::Expected { expected, found }));
            }
        }
    }

    // The client was killed, perhaps after its commit.
    if is_open && let Some(open) = into.transactions.last_mut() {
        open.is_cut_off = true;
    }
    Ok(())
}

fn number(log: &mut Binary<'_>) -> Result<i64, ReadError> {
    log.take().map(i64::from_be_bytes)
}
