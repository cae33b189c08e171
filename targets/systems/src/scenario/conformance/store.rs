//! A small correct server to examine a client against when there is no scenario.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

type Values = Mutex<BTreeMap<String, String>>;

/// Serves on loopback until the process ends. It answers the lines `GET key` and `SET key value`
/// with `OK value`, where the value of an absent key is empty, and `ROLE` with `OK leader`.
///
/// # Errors
/// If it cannot listen.
pub fn practice_store() -> io::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr()?;
    let values = Arc::new(Values::default());
    thread::spawn(move || {
        for client in listener.incoming().map_while(Result::ok) {
            let values = Arc::clone(&values);
            thread::spawn(move || serve(&client, &values));
        }
    });
    Ok(address)
}

fn serve(mut client: &TcpStream, values: &Values) -> io::Result<()> {
    let values = || values.lock().unwrap_or_else(PoisonError::into_inner);
    for line in BufReader::new(client).lines() {
        let answer = match Vec::from_iter(line?.split_whitespace())[..] {
            ["GET", key] => format!("OK {}\n", values().get(key).map_or("", String::as_str)),
            ["SET", key, value] => {
                values().insert(key.to_owned(), value.to_owned());
                format!("OK {value}\n")
            }
            ["ROLE"] => "OK leader\n".to_owned(),
            _ => return client.write_all(b"ERROR expected GET key, or SET key value\n"),
        };
        client.write_all(answer.as_bytes())?;
    }
    Ok(())
}
