//! As much of HTTP/1.1 as Testimony's clients and the peers need.

use std::io;
use std::net::SocketAddr;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// One end of a connection. Requests and responses are both a first line and a body.
pub(crate) struct Connection(BufReader<TcpStream>);

impl Connection {
    pub(crate) fn new(stream: TcpStream) -> io::Result<Connection> {
        stream.set_nodelay(true)?;
        Ok(Connection(BufReader::new(stream)))
    }

    pub(crate) async fn send(&mut self, first_line: &str, body: &str) -> io::Result<()> {
        let length = body.len();
        let message = format!("{first_line}\r\ncontent-length: {length}\r\n\r\n{body}");
        self.0.write_all(message.as_bytes()).await
    }

    /// The second word of the first line, which is a path or a status, and the body.
    pub(crate) async fn receive(&mut self) -> io::Result<(String, String)> {
        let first_line = self.line().await?;
        let word = first_line.split(' ').nth(1).unwrap_or_default().to_owned();
        let mut length = 0;
        while let Some((name, value)) = self.line().await?.split_once(':') {
            if name.eq_ignore_ascii_case("content-length") {
                length = value.trim().parse().map_err(io::Error::other)?;
            }
        }
        let mut body = vec![0; length];
        self.0.read_exact(&mut body).await?;
        Ok((word, String::from_utf8(body).map_err(io::Error::other)?))
    }

    async fn line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        self.0.read_line(&mut line).await?;
        if line.ends_with('\n') {
            Ok(line)
        } else {
            Err(io::ErrorKind::UnexpectedEof.into())
        }
    }

    /// Ready once the other end has hung up.
    async fn closed(&mut self) {
        if self.0.fill_buf().await.is_ok_and(|rest| !rest.is_empty()) {
            std::future::pending().await
        }
    }
}

/// Answers each path and body with a status and a body, for ever.
pub(crate) async fn serve<H, F>(address: SocketAddr, handler: H)
where
    H: Fn(String, String) -> F + Copy + Send + 'static,
    F: Future<Output = (u16, String)> + Send + 'static,
{
    let listener = TcpListener::bind(address).await.expect("cannot listen");
    loop {
        let accepted = listener.accept().await;
        let Ok(mut connection) = accepted.and_then(|(stream, _)| Connection::new(stream)) else {
            continue;
        };
        tokio::spawn(async move {
            while let Ok((path, body)) = connection.receive().await {
                // A task of its own finishes the request even if the caller gives up.
                let answering = tokio::spawn(handler(path, body));
                let (status, body) = tokio::select! {
                    answer = answering => answer.unwrap_or((500, String::new())),
                    () = connection.closed() => return,
                };
                _ = connection
                    .send(&format!("HTTP/1.1 {status} -"), &body)
                    .await;
            }
        });
    }
}
