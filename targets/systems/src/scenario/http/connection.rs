//! Builds the HTTP client with the scenario's headers and certificates.

use std::collections::BTreeMap;
use std::time::Duration;

use reqwest::ClientBuilder;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::scenario::{Connection, Heard};

use crate::client::http;

/// How long a node may take to accept a connection.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

/// The longest body that is read, which is also the longest line of a client program.
const BODY_MAX: usize = 16 << 20;

/// Says that a body is longer than [`BODY_MAX`].
pub(crate) const TOO_LONG: &str = "a body of more than 16 MiB";

/// Builds the HTTP client for `[system.connection]`. `is_secure` says whether any node's address is
/// an `https` one.
pub(crate) fn client(
    connection: &Connection,
    is_secure: bool,
    secrets: &Secrets,
) -> Result<reqwest::Client, String> {
    let headers = headers(&connection.headers, "connection", secrets)?;
    let has_files = connection.ca.is_some() || connection.identity.is_some();
    let builder = if is_secure {
        secure(connection)?
    } else if has_files || connection.insecure || connection.https {
        return Err(
            "[system.connection] has TLS settings, but the nodes are called over \
             plain HTTP: set `https = true`, or use https:// in [external.nodes]"
                .to_owned(),
        );
    } else {
        http::plain(CONNECT_TIMEOUT)
    };
    let built = builder.default_headers(headers).build();
    built.map_err(|error| format!("[system.connection] cannot be used: {}", cause(&error)))
}

/// The headers of `[system.TABLE]`, with the values of their secrets.
pub(crate) fn headers(
    written: &BTreeMap<String, String>,
    table: &str,
    secrets: &Secrets,
) -> Result<HeaderMap, String> {
    let mut headers = HeaderMap::new();
    for (name, value) in written {
        let wrong = |why: &str| format!("the header `{name}` in [system.{table}] {why}");
        let value = secrets.expand(value, str::to_owned);
        let mut value = HeaderValue::from_str(value.map_err(|why| wrong(&why))?.trim())
            .map_err(|_| wrong("has a line break or another control character"))?;
        value.set_sensitive(true);
        let name = HeaderName::try_from(name).map_err(|_| wrong("has an invalid name"))?;
        headers.append(name, value);
    }
    Ok(headers)
}

/// Reads a response; `None` if its body is too long. A route that streams would fill the memory.
pub(crate) async fn read_response(
    mut response: reqwest::Response,
) -> reqwest::Result<Option<Heard>> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if body.len() + chunk.len() > BODY_MAX {
            return Ok(None);
        }
        body.extend_from_slice(&chunk);
    }
    let body = String::from_utf8_lossy(&body).into_owned();
    Ok(Some(Heard::new(response.status().as_u16(), body)))
}

/// Why TLS failed, if it did: "refused" would hide a wrong certificate.
pub(crate) fn tls_error(error: &reqwest::Error) -> Option<String> {
    let why = cause(error);
    let marks = ["certificate", "fatal alert", "corrupt message"];
    marks
        .iter()
        .any(|mark| why.contains(mark))
        .then(|| format!("TLS: {why}"))
}

/// The innermost error.
pub(super) fn cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}

#[cfg(feature = "https")]
fn secure(connection: &Connection) -> Result<ClientBuilder, String> {
    use std::path::Path;

    let wrong =
        |path: &Path, why: &str| format!("{} in [system.connection]: {why}", path.display());
    let read = |path| std::fs::read(path).map_err(|error| wrong(path, &error.to_string()));
    let mut builder =
        http::builder(CONNECT_TIMEOUT).tls_danger_accept_invalid_certs(connection.insecure);
    if let Some(path) = connection.ca.as_deref() {
        let found = reqwest::Certificate::from_pem_bundle(&read(path)?).unwrap_or_default();
        if found.is_empty() {
            return Err(wrong(path, "expected certificates in PEM format"));
        }
        builder = builder.tls_certs_only(found);
    }
    if let Some(path) = connection.identity.as_deref() {
        let identity = reqwest::Identity::from_pem(&read(path)?)
            .map_err(|_| wrong(path, "expected a certificate and its key in PEM format"))?;
        builder = builder.identity(identity);
    }
    Ok(builder)
}

#[cfg(not(feature = "https"))]
fn secure(_: &Connection) -> Result<ClientBuilder, String> {
    Err("this build has no HTTPS: build with `--features https`, or use a released binary".into())
}
