//! The HTTP client of the targets that are called over HTTP.

use std::time::Duration;

/// A client that makes each call once, where it is told to: it repeats nothing and follows no
/// redirect, since only the caller knows whether a call may be made twice. All its clones share its
/// connections.
pub(crate) fn client(connect_timeout: Duration) -> reqwest::Client {
    // Building fails only where certificates or a resolver cannot be set up, and we use neither.
    plain(connect_timeout).build().unwrap_or_default()
}

/// The builder of a client for plain HTTP, which loads no certificates.
pub(crate) fn plain(connect_timeout: Duration) -> reqwest::ClientBuilder {
    let builder = builder(connect_timeout);
    // Loading the machine's root certificates takes time, and fails in a container that has none.
    #[cfg(feature = "https")]
    let builder = builder.tls_certs_only([]);
    builder
}

/// The builder of a client that may use TLS, and that neither retries nor follows redirects.
pub(crate) fn builder(connect_timeout: Duration) -> reqwest::ClientBuilder {
    // Install the TLS crypto provider. An error only means that one is installed already.
    #[cfg(feature = "https")]
    #[expect(
        deprecated,
        reason = "tests need no post-quantum keys, and aws-lc is far larger"
    )]
    let _ = rustls::crypto::ring::default_provider().install_default();
    // Each hash map of a thread changes the keys of the next one, and with them the choices of
    // tokio's `select!`. rustls makes one map for every client, so a build without it takes the
    // same keys here. Otherwise the two would give a plan of the virtual lab different digests.
    #[cfg(not(feature = "https"))]
    let _ = std::hash::RandomState::new();
    reqwest::Client::builder()
        .redirect(reqwest::redirect::Policy::none())
        .retry(reqwest::retry::never())
        .connect_timeout(connect_timeout)
        .no_proxy()
        .tcp_nodelay(true)
}
