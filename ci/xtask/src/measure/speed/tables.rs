//! Tables whose transactions run one after the other. Each reads a row or by a predicate, and then
//! writes a row.

use std::collections::BTreeMap;

use rand::RngExt;

use super::clients::{Exchange, Generated, Load, Turn};

/// The parameters of a simulated database table and its transactions.
#[derive(Clone, Copy, Default)]
struct TableShape {
    rows: usize,
    /// Whether each row has a value from the start.
    is_filled: bool,
    /// Whether the header omits the rows' initial values, and marks the history as an excerpt.
    is_excerpt: bool,
    has_deletes: bool,
    /// Whether one transaction in ten reads by a predicate that about ten rows match.
    has_queries: bool,
}

pub(super) fn with_first_values(calls: usize) -> Generated {
    let table = TableShape {
        rows: calls / 2,
        is_filled: true,
        ..TableShape::default()
    };
    table.history(calls)
}

pub(super) fn excerpt(calls: usize) -> Generated {
    let table = TableShape {
        rows: 1_000,
        is_filled: true,
        is_excerpt: true,
        ..TableShape::default()
    };
    table.history(calls)
}

pub(super) fn with_deletes(calls: usize) -> Generated {
    let table = TableShape {
        rows: 100,
        has_deletes: true,
        ..TableShape::default()
    };
    table.history(calls)
}

pub(super) fn with_queries(rows: usize, calls: usize) -> Generated {
    let table = TableShape {
        rows,
        has_deletes: true,
        has_queries: true,
        ..TableShape::default()
    };
    table.history(calls)
}

fn to_json_object(rows: &mut dyn Iterator<Item = (&usize, &usize)>) -> String {
    let rows = rows.map(|(key, value)| format!(r#""k{key}":{value}"#));
    format!("{{{}}}", Vec::from_iter(rows).join(","))
}

impl TableShape {
    /// Generates a history of `calls` random transactions on this table.
    fn history(self, calls: usize) -> Generated {
        let mut values: BTreeMap<usize, usize> = BTreeMap::new();
        if self.is_filled {
            values.extend((0..self.rows).map(|key| (key, 0)));
        }
        let initial_state = if self.is_excerpt {
            r#""excerpt":true"#.to_owned()
        } else {
            format!(r#""initial-by-key":{}"#, to_json_object(&mut values.iter()))
        };
        let header = format!(r#""model":"txn","level":"strict-serializable",{initial_state}"#);

        // With one client, the transactions run one after the other.
        let load = Load {
            clients: 1,
            calls,
            unknown: 0.0,
        };
        Generated::record(&header, load, &mut |mut turn| {
            self.random_transaction(&mut values, &mut turn)
        })
    }

    /// Reads one row or queries by a predicate, and then writes or deletes one row.
    fn random_transaction(
        self,
        values: &mut BTreeMap<usize, usize>,
        turn: &mut Turn<'_>,
    ) -> Exchange {
        let read_key = turn.rng.random_range(0..self.rows);
        let written_key = turn.rng.random_range(0..self.rows);

        let (read, answer) = if self.has_queries && turn.now.is_multiple_of(10) {
            self.query_about_ten_rows(values)
        } else {
            read_row(values, read_key)
        };

        let write = if self.has_deletes && turn.rng.random_bool(0.2) {
            values.remove(&written_key);
            format!(r#"["delete","k{written_key}"]"#)
        } else {
            values.insert(written_key, turn.now);
            format!(r#"["w","k{written_key}",{}]"#, turn.now)
        };

        Exchange {
            call: format!(r#""f":"txn","value":[[{read},null],{write}]"#),
            answer: format!(r#""f":"txn","value":[[{read},{answer}],{write}]"#),
        }
    }

    /// Returns the JSON of a query by a predicate, and that of the rows which match it.
    fn query_about_ten_rows(self, values: &BTreeMap<usize, usize>) -> (String, String) {
        let divisor = self.rows / 10;
        let query = format!(r#""rp",["mod",{divisor},1]"#);
        let mut found = values.iter().filter(|&(_, value)| value % divisor == 1);
        (query, to_json_object(&mut found))
    }
}

/// Returns the JSON of a read of `key`, and that of its answer.
fn read_row(values: &BTreeMap<usize, usize>, key: usize) -> (String, String) {
    let found = values.get(&key).map(usize::to_string);
    (format!(r#""r","k{key}""#), found.unwrap_or("null".into()))
}
