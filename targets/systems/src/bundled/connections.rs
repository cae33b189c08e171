//! Posts to bundled servers over connections that are kept open.
//!
//! These servers give the length of every answer, so a request is one write and one read on the
//! caller's task. A general HTTP client took several times the processor time for that.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::Value as Json;

use crate::client::wire::{Malformed, Parsed, Wire};

/// The connections on which no request is open; clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Connections(Arc<Mutex<Vec<(SocketAddr, Wire)>>>);

/// An HTTP response, with any status.
#[derive(Debug, PartialEq)]
pub(super) struct HttpResponse {
    pub(super) status: u16,
    /// Where a redirect leads.
    pub(super) place: Option<SocketAddr>,
    pub(super) body: Option<Json>,
    closes: bool,
}

/// Why a request has no answer.
#[derive(Debug)]
pub(super) enum Silence {
    /// No byte of the request was sent.
    NotConnected,
    Lost,
}

/// The bytes of a request, the same for every server.
pub(super) fn encode_request(path: &str, body: &Json) -> Vec<u8> {
    let body = serde_json::to_vec(body).expect("JSON can be written");
    let headers = " HTTP/1.1\r\nhost: node\r\ncontent-type: application/json\r\ncontent-length: ";
    let length = body.len().to_string();
    [
        b"POST ",
        path.as_bytes(),
        headers.as_bytes(),
        length.as_bytes(),
        b"\r\n\r\n",
        &body,
    ]
    .concat()
}

impl Connections {
    /// Sends a request once. If the caller stops waiting, the connection closes, so that no other
    /// request gets the late answer.
    pub(super) async fn post(
        &self,
        address: SocketAddr,
        request: &[u8],
    ) -> Result<HttpResponse, Silence> {
        // Skip the connections that a killed server has closed. A request on one would have an
        // unknown outcome, while a refused connection is a certain failure.
        let mut wire = match std::iter::from_fn(|| self.take(address)).find(Wire::is_idle) {
            Some(wire) => wire,
            None => Wire::connect(address)
                .await
                .map_err(|_| Silence::NotConnected)?,
        };
        let lost = |_: io::Error| Silence::Lost;
        wire.send(request).await.map_err(lost)?;
        let heard = wire.hear(parse).await.map_err(lost)?;
        if !heard.closes {
            self.idle().push((address, wire));
        }
        Ok(heard)
    }

    fn take(&self, address: SocketAddr) -> Option<Wire> {
        let mut idle = self.idle();
        let at = idle.iter().rposition(|(to, _)| *to == address)?;
        let (_, wire) = idle.swap_remove(at);
        Some(wire)
    }

    fn idle(&self) -> MutexGuard<'_, Vec<(SocketAddr, Wire)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn parse(bytes: &[u8]) -> Parsed<HttpResponse> {
    let mut headers = [httparse::EMPTY_HEADER; 16];
    let mut response = httparse::Response::new(&mut headers);
    let httparse::Status::Complete(head) =
        response.parse(bytes).map_err(|_| Malformed("not HTTP"))?
    else {
        return Ok(None);
    };
    let header = |name| {
        let found = response
            .headers
            .iter()
            .find(|header| header.name.eq_ignore_ascii_case(name));
        str::from_utf8(found?.value).ok()
    };
    let length = header("content-length").and_then(|length| length.parse().ok());
    let length: usize = length.ok_or(Malformed("an answer without a length"))?;
    let heard = |body| HttpResponse {
        status: response.code.unwrap_or_default(),
        place: header("location").and_then(|url| url.split('/').nth(2)?.parse().ok()),
        body: serde_json::from_slice(body).ok(),
        closes: header("connection").is_some_and(|value| value.eq_ignore_ascii_case("close")),
    };
    Ok(bytes[head..]
        .get(..length)
        .map(|body| (heard(body), head + length)))
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::io::BufStream;
    use tokio::net::TcpListener;

    use super::*;
    use crate::testing::read_request;

    const REDIRECT: &[u8] =
        b"HTTP/1.1 307 x\r\nLocation: http://127.0.0.1:9/v1\r\nContent-Length: 2\r\n\r\n{}";

    #[test]
    fn an_answer_is_heard_only_when_it_is_whole() {
        for length in 0..REDIRECT.len() {
            assert_eq!(parse(&REDIRECT[..length]), Ok(None));
        }
        let (heard, length) = parse(REDIRECT).unwrap().unwrap();
        assert_eq!(
            (heard.status, heard.place.unwrap().port(), length),
            (307, 9, REDIRECT.len())
        );
        assert!(parse(b"HTTP/1.1 200 OK\r\n\r\n{}").is_err() && parse(b"+OK\r\n").is_err());
    }

    #[tokio::test]
    async fn a_connection_is_used_again_until_its_server_is_gone() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let server = tokio::spawn(async move {
            let (stream, _) = listener.accept().await.unwrap();
            let mut stream = BufStream::new(stream);
            for _ in 0..2 {
                read_request(&mut stream).await.unwrap();
                stream.write_all(REDIRECT).await.unwrap();
                stream.flush().await.unwrap();
            }
        });
        let connections = Connections::default();
        let request = encode_request("/", &Json::Null);
        for _ in 0..2 {
            assert_eq!(
                connections.post(address, &request).await.unwrap().status,
                307
            );
        }
        server.await.unwrap();
        while connections.idle().iter().any(|(_, wire)| wire.is_idle()) {
            tokio::task::yield_now().await;
        }
        assert!(matches!(
            connections.post(address, &request).await,
            Err(Silence::NotConnected)
        ));
    }
}
