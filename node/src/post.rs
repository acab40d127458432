//! Sends JSON with POST, to webhooks and collectors of traces, over TLS where their URL says so.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::CONTENT_TYPE;
use hyper::{Method, Request};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use tokio::sync::OnceCell;

/// Time for a connection.
const CONNECT: Duration = Duration::from_secs(5);
/// Time for an answer.
const ANSWER: Duration = Duration::from_secs(10);
/// Most bytes of an answer that are read, so that its connection can be used again.
const ANSWER_BYTES: usize = 64 << 10;

/// Keeps connections for later requests. Cheap to clone.
#[derive(Clone)]
pub struct Post(Arc<OnceCell<Connections>>);

/// The connections to servers.
struct Connections {
    client: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    /// Whether there is any authority for servers.
    trusts: bool,
}

impl Post {
    /// Opens no connection yet. The authorities for servers are those in the file (PEM), or those of the
    /// system. Those are read at the first request: most nodes send none.
    ///
    /// # Errors
    /// If the file can't be read, or has no certificate.
    pub fn new(authorities: Option<&Path>) -> anyhow::Result<Self> {
        let Some(file) = authorities else { return Ok(Self(Arc::default())) };
        let roots = read(file).with_context(|| format!("webhook_ca in {}", file.display()))?;
        Ok(Self(Arc::new(Connections::new(roots)?.into())))
    }

    /// Sends a body. Every status except 2xx is a failure, and redirects are not followed.
    ///
    /// # Errors
    /// A sentence that says what failed.
    pub async fn json(
        &self,
        url: &str,
        header: Option<(&'static str, &str)>,
        body: Bytes,
    ) -> Result<(), String> {
        let connections = self.0.get_or_try_init(Connections::with_system_authorities).await;
        let connections = connections.map_err(|error| format!("{error:#}"))?;
        let sent = tokio::time::timeout(ANSWER, connections.send(url, header, body)).await;
        sent.unwrap_or_else(|_| Err(format!("no answer within {ANSWER:?}")))
    }
}

impl Connections {
    fn new(roots: RootCertStore) -> anyhow::Result<Self> {
        let trusts = !roots.is_empty();
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let mut plain = HttpConnector::new();
        plain.set_connect_timeout(Some(CONNECT));
        // Otherwise the connector refuses https.
        plain.enforce_http(false);
        let connector = HttpsConnectorBuilder::new().with_tls_config(config).https_or_http();
        let connector = connector.enable_http1().wrap_connector(plain);
        let client = Client::builder(TokioExecutor::new()).build(connector);
        Ok(Self { client, trusts })
    }

    async fn with_system_authorities() -> anyhow::Result<Self> {
        Self::new(tokio::task::spawn_blocking(of_the_system).await?)
    }

    async fn send(
        &self,
        url: &str,
        header: Option<(&'static str, &str)>,
        body: Bytes,
    ) -> Result<(), String> {
        if !self.trusts && url.starts_with("https:") {
            return Err(
                "this node knows no authority that vouches for servers: set webhook_ca in its \
                        configuration, or install the system's (ca-certificates)"
                    .to_owned(),
            );
        }
        let mut request = Request::builder()
            .method(Method::POST)
            .uri(url)
            .header(CONTENT_TYPE, "application/json");
        if let Some((name, value)) = header {
            request = request.header(name, value);
        }
        let request = request.body(Full::from(body)).map_err(|error| error.to_string())?;
        let answer = self.client.request(request).await.map_err(|error| words(&error))?;
        let status = answer.status();
        let _ = Limited::new(answer.into_body(), ANSWER_BYTES).collect().await;
        if status.is_success() { Ok(()) } else { Err(format!("the answer was {status}")) }
    }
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
