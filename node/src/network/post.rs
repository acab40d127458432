//! Sends JSON with POST, to webhooks and collectors of traces, over TLS where their URL says so.

mod gate;

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::Context;
use bytes::Bytes;
use cortado_core::NotTaken;
use http_body_util::{BodyExt, Collected, Full, Limited};
use hyper::header::{CONTENT_TYPE, RETRY_AFTER};
use hyper::{Method, Request, StatusCode};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use tokio::sync::OnceCell;

pub(crate) use gate::Gate;

/// Time for the answer of a webhook, which may work before it answers. Standard Webhooks recommends 15 to 30 s.
const WEBHOOK_ANSWER: Duration = Duration::from_secs(30);
/// Most bytes of an answer that are read, so that its connection can be used again.
const ANSWER_BYTES: usize = 64 << 10;

/// The authorities that vouch for servers. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Authorities(Arc<OnceCell<Arc<RootCertStore>>>);

impl Authorities {
    /// Those in the file (PEM), or those of the system. Those are read at the first request: most nodes send
    /// none.
    ///
    /// # Errors
    /// If the file can't be read, or has no certificate.
    pub(crate) fn new(file: Option<&Path>) -> anyhow::Result<Self> {
        let Some(file) = file else { return Ok(Self(Arc::default())) };
        let roots = read(file).with_context(|| format!("webhook_ca in {}", file.display()))?;
        Ok(Self(Arc::new(Arc::new(roots).into())))
    }

    async fn roots(&self) -> anyhow::Result<Arc<RootCertStore>> {
        let read = || tokio::task::spawn_blocking(|| Arc::new(of_the_system()));
        Ok(Arc::clone(self.0.get_or_try_init(read).await?))
    }
}

/// Keeps connections for later requests. They have passed its gate, so no other `Post` shares them. Cheap to
/// clone.
#[derive(Clone)]
pub(crate) struct Post {
    authorities: Authorities,
    gate: Gate,
    connections: Arc<OnceCell<Connections>>,
}

/// What a server has answered.
#[derive(Debug)]
pub(crate) struct Answer {
    /// Its status.
    pub(crate) status: StatusCode,
    /// How long the server wants no requests (`Retry-After`).
    pub(crate) pause: Option<Duration>,
    /// Its body; empty if that is too long or breaks off.
    pub(crate) body: Bytes,
}

/// Why a server has not answered. No text has the path of the URL, which may be a secret.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PostError {
    /// No request over TLS can succeed until the operator acts.
    #[error(
        "this node knows no authority that vouches for servers: set webhook_ca in its configuration, or install the \
         system's (ca-certificates)"
    )]
    NoAuthority,
    /// TLS can't be set up. Nothing was sent.
    #[error("{0:#}")]
    Setup(anyhow::Error),
    /// The URL or a header is malformed. Nothing was sent.
    #[error(transparent)]
    Malformed(#[from] hyper::http::Error),
    /// The connection was refused, or broke. The server may have the body.
    #[error("{}", words(.0))]
    Connection(hyper_util::client::legacy::Error),
    /// The server may have the body.
    #[error("no answer within {0:?}")]
    Timeout(Duration),
}

/// The connections to servers.
struct Connections {
    client: Client<HttpsConnector<Gate>, Full<Bytes>>,
    /// Whether there is any authority for servers.
    trusts: bool,
}

impl Post {
    /// Opens no connection yet.
    pub(crate) fn new(authorities: &Authorities, gate: Gate) -> Self {
        Self { authorities: authorities.clone(), gate, connections: Arc::default() }
    }

    /// Sends a body. Every status except 2xx is a failure, and redirects are not followed.
    ///
    /// # Errors
    /// What failed, without the path of the URL.
    pub(crate) async fn json(
        &self,
        url: &str,
        headers: &[(String, String)],
        body: Bytes,
    ) -> Result<(), NotTaken> {
        let Answer { status, pause, .. } = self
            .exchange(WEBHOOK_ANSWER, url, headers, body)
            .await
            .map_err(|error| NotTaken { why: error.to_string(), ..NotTaken::default() })?;
        if status.is_success() {
            return Ok(());
        }
        let is_gone = status == StatusCode::GONE;
        Err(NotTaken { why: format!("the answer was {status}"), pause, is_gone })
    }

    /// Sends a body, and returns the answer whatever its status.
    ///
    /// # Errors
    /// If there is no answer within the `limit`.
    pub(crate) async fn exchange(
        &self,
        limit: Duration,
        url: &str,
        headers: &[(String, String)],
        body: Bytes,
    ) -> Result<Answer, PostError> {
        let new = async || Connections::new(self.authorities.roots().await?, self.gate.clone());
        let connections = self.connections.get_or_try_init(new).await;
        let connections = connections.map_err(PostError::Setup)?;
        let sent = tokio::time::timeout(limit, connections.send(url, headers, body)).await;
        sent.unwrap_or(Err(PostError::Timeout(limit)))
    }
}

impl Connections {
    fn new(roots: Arc<RootCertStore>, gate: Gate) -> anyhow::Result<Self> {
        let trusts = !roots.is_empty();
        let provider = Arc::new(cortado_transport::crypto_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let connector = HttpsConnectorBuilder::new().with_tls_config(config).https_or_http();
        let connector = connector.enable_http1().wrap_connector(gate);
        let client = Client::builder(TokioExecutor::new()).build(connector);
        Ok(Self { client, trusts })
    }

    async fn send(
        &self,
        url: &str,
        headers: &[(String, String)],
        body: Bytes,
    ) -> Result<Answer, PostError> {
        if !self.trusts && url.starts_with("https:") {
            return Err(PostError::NoAuthority);
        }
        let mut request = Request::builder()
            .method(Method::POST)
            .uri(url)
            .header(CONTENT_TYPE, "application/json");
        for (name, value) in headers {
            request = request.header(name, value.as_bytes());
        }
        let request = request.body(Full::from(body))?;
        let answer = self.client.request(request).await.map_err(PostError::Connection)?;
        let status = answer.status();
        let pause = answer.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok());
        let pause = pause.and_then(|value| pause_of(value, SystemTime::now()));
        let body = Limited::new(answer.into_body(), ANSWER_BYTES).collect().await;
        Ok(Answer { status, pause, body: body.map(Collected::to_bytes).unwrap_or_default() })
    }
}

/// The pause that a `Retry-After` asks for: seconds, or a date (RFC 9110, section 10.2.3).
fn pause_of(value: &str, now: SystemTime) -> Option<Duration> {
    let until = || httpdate::parse_http_date(value).ok()?.duration_since(now).ok();
    value.parse().ok().map(Duration::from_secs).or_else(until)
}

fn read(file: &Path) -> anyhow::Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(file)? {
        roots.add(certificate?)?;
    }
    anyhow::ensure!(!roots.is_empty(), "it has no certificate (PEM)");
    Ok(roots)
}

/// The authorities of the system; none if it has no such files, as in a container with a single
/// program.
fn of_the_system() -> RootCertStore {
    let mut roots = RootCertStore::empty();
    let found = rustls_native_certs::load_native_certs();
    let (added, ignored) = roots.add_parsable_certificates(found.certs);
    tracing::debug!(added, ignored, errors = ?found.errors, "authorities for webhooks");
    roots
}

/// An error with its causes.
fn words(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_is_given_in_seconds_or_as_a_date() {
        let now = httpdate::parse_http_date("Sat, 01 Jun 2024 10:00:00 GMT").unwrap();
        let pause = |value| pause_of(value, now).map(|pause| pause.as_secs());
        assert_eq!(pause("120"), Some(120));
        assert_eq!(pause("Sat, 01 Jun 2024 10:01:30 GMT"), Some(90));
        assert_eq!(pause("Sat, 01 Jun 2024 09:00:00 GMT"), None);
        assert_eq!(pause("-1"), None);
    }
}
