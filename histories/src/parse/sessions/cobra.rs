//! Cobra's logs: a file for each session, of records with a letter and big-endian numbers.

use testimony_core::{Micro, ReadError, ReadProblem, Value, Verb};

use super::collector::{Binary, SessionCollector, SessionTransaction};

// The tags with which records begin.
const START: u8 = b'S';
const WRITE: u8 = b'W';
const READ: u8 = b'R';
const COMMIT: u8 = b'C';
const ABORT: u8 = b'A';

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

/// Reads the transactions in the log of one session.
fn read_log(
    mut log: Binary<'_>,
    session: u64,
    into: &mut SessionCollector,
) -> Result<(), ReadError> {
    let mut is_open = false;
    while let Ok([tag]) = log.take() {
        if tag == START {
            let _transaction_id = number(&mut log)?;
            into.begin(session, None).is_committed = false;
            is_open = true;
        } else if is_open && let Some(transaction) = into.transactions.last_mut() {
            read_into_transaction(tag, &mut log, transaction)?;
            is_open = !matches!(tag, COMMIT | ABORT);
        } else {
            return Err(unexpected_tag(tag, &log));
        }
    }

    // If the log ends within a transaction, the client was killed, perhaps after its commit.
    if is_open && let Some(transaction) = into.transactions.last_mut() {
        transaction.is_cut_off = true;
    }
    Ok(())
}

/// Reads the record behind `tag`, which is a step or the end of an open transaction.
fn read_into_transaction(
    tag: u8,
    log: &mut Binary<'_>,
    transaction: &mut SessionTransaction,
) -> Result<(), ReadError> {
    match tag {
        WRITE => transaction.micros.push(parse_write(log)?),
        READ => transaction.micros.push(parse_read(log)?),
        COMMIT | ABORT => {
            let _transaction_id = number(log)?;
            transaction.is_committed = tag == COMMIT;
        }
        _ => return Err(unexpected_tag(tag, log)),
    }
    Ok(())
}

/// Parses a write, whose id stands for its value.
fn parse_write(log: &mut Binary<'_>) -> Result<Micro, ReadError> {
    let write_id = number(log)?;
    let key = number(log)?;
    let _value = number(log)?;
    Ok(Micro::new(Verb::Write, key.into(), write_id.into()))
}

/// Parses a read. The id of the write that it saw stands for its value.
fn parse_read(log: &mut Binary<'_>) -> Result<Micro, ReadError> {
    let writer_id = number(log)?;
    let write_id = number(log)?;
    let key = number(log)?;
    let _value = number(log)?;
    let is_initial = INITIAL.contains(&writer_id) || INITIAL.contains(&write_id);
    let value = if is_initial {
        Value::Null
    } else {
        write_id.into()
    };
    Ok(Micro::new(Verb::Read, key.into(), value))
}

/// The error for a record that is unknown, or stands outside a transaction.
fn unexpected_tag(tag: u8, log: &Binary<'_>) -> ReadError {
    let expected = "a record S, or within a transaction R, W or C";
    let found = format!("byte {tag}").into();
    log.error(ReadProblem::Expected { expected, found })
}

fn number(log: &mut Binary<'_>) -> Result<i64, ReadError> {
    log.take().map(i64::from_be_bytes)
}
