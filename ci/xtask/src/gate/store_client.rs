//! A client program for the gate's store. It offers a `cas`, which no scenario mentions.

use std::io::{self, Write};
use std::thread;

use anyhow::{Result, bail};
use serde_json::{Value, json};

use super::store::Connection;

/// Answers each line of standard input, until that ends.
pub(crate) fn serve() -> Result<()> {
    for line in io::stdin().lines() {
        let call: Value = serde_json::from_str(&line?)?;
        thread::spawn(move || {
            let mut answer = match perform(&call) {
                Ok(value) => json!({ "type": "ok", "value": value }),
                Err(error) => json!({ "type": "unknown", "error": error.to_string() }),
            };
            answer["id"] = call["id"].clone();
            io::stdout().write_all(format!("{answer}\n").as_bytes())
        });
    }
    Ok(())
}

fn perform(call: &Value) -> Result<Value> {
    let word = |name: &str| call[name].as_str().unwrap_or_default();
    let key = word("key");
    let value = &call["value"];
    let path = match word("f") {
        "init" => return Ok(json!(["read", "write", "cas"])),
        "read" => format!("/{key}"),
        "write" => format!("/{key}/{value}"),
        _ => format!("/{key}/{}/{}", call["old"], call["new"]),
    };

    let address = format!("{}:{}", word("host"), call["port"]);
    let (status, body) = Connection::open(&address)?.ask(&path)?;
    Ok(match (word("f"), status) {
        ("read", 200 | 404) => serde_json::from_str(&body)?,
        ("write", 200) => Value::Null,
        ("cas", 200 | 409) => json!(status == 200),
        _ => bail!("{status}: {body}"),
    })
}
