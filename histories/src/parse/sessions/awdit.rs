//! AWDIT's text: `w key value` on each line, `---` between transactions, `===` between sessions.
//!
//! Keys have no initial value here: 0 is written like any other.

use testimony_core::{Micro, ReadError, Verb};

use super::collector::{SessionCollector, expected, lines, token};

pub(super) fn step(line: &str) -> Option<Micro> {
    let mut words = line.split_whitespace();
    let verb = words.next().filter(|word| ["r", "w"].contains(word))?;
    let micro = Micro::new(
        Verb::from_name(verb)?,
        token(words.next()?)?,
        token(words.next()?)?,
    );
    words.next().is_none().then_some(micro)
}

pub(super) fn read(text: &str) -> Result<SessionCollector, ReadError> {
    let mut collector = SessionCollector::default();
    let mut session = 0;
    let mut is_open = false;
    for (number, line) in lines(text) {
        if line.trim_matches(['-', '=']).is_empty() {
            session += u64::from(line.contains('='));
            is_open = false;
            continue;
        }
        let wrong = || expected("`r key value`, `w key value`, --- or ===", number, line);
        let micro = step(line).ok_or_else(wrong)?;
        match collector.transactions.last_mut() {
            Some(open) if is_open => open.micros.push(micro),
            _ => collector.begin(session, Some(number)).micros.push(micro),
        }
        is_open = true;
    }
    Ok(collector)
}
