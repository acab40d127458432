//! Opens connections to the service: directly or through a proxy, with or without TLS.

use std::io;
use std::path::Path;
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;
use hyper::Uri;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioIo;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tower::{Service, ServiceExt};

use crate::error::{Cause, Error};
use crate::settings::Settings;

const CONNECT_WITHIN: Duration = Duration::from_secs(5);

pub(crate) type Connector = HttpsConnector<Route>;

pub(crate) fn connector(settings: &Settings) -> Result<Connector, Error> {
    let tls = ClientConfig::builder_with_provider(Arc::new(cortado_transport::crypto_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| Error::Refused(error.to_string()))?
        .with_root_certificates(authorities(settings.authorities.as_deref())?)
        .with_no_client_auth();
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(Some(CONNECT_WITHIN));
    let route = Route { tcp, proxy: settings.proxy.clone() };
    Ok(HttpsConnectorBuilder::new()
        .with_tls_config(tls)
        .https_or_http()
        .enable_http1()
        .wrap_connector(route))
}

/// The authorities in a file, or else those of the system.
fn authorities(file: Option<&Path>) -> Result<Arc<RootCertStore>, Error> {
    static OF_SYSTEM: LazyLock<Arc<RootCertStore>> = LazyLock::new(|| {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        Arc::new(roots)
    });
    let Some(file) = file else { return Ok(Arc::clone(&OF_SYSTEM)) };
    let (loaded, mut roots) =
        (rustls_native_certs::load_certs_from_paths(Some(file), None), RootCertStore::empty());
    roots.add_parsable_certificates(loaded.certs);
    if roots.is_empty() {
        let why = loaded.errors.first().map(|error| format!(" ({error})")).unwrap_or_default();
        return Err(Error::Refused(format!(
            "AWS_CA_BUNDLE names {}, which has no certificate in PEM format{why}",
            file.display()
        )));
    }
    Ok(Arc::new(roots))
}

/// The way below TLS. A proxy opens a tunnel for `https`, and passes requests for `http` on.
#[derive(Clone, Debug)]
pub(crate) struct Route {
    tcp: HttpConnector,
    proxy: Option<Intercept>,
}

impl Route {
    async fn open(self, to: Uri) -> Result<Link, Cause> {
        let Self { tcp, proxy } = self;
        Ok(match proxy {
            None => Link { stream: tcp.oneshot(to).await?, is_forwarded: false },
            Some(proxy) if to.scheme_str() == Some("http") => {
                Link { stream: tcp.oneshot(proxy.uri().clone()).await?, is_forwarded: true }
            }
            Some(proxy) => {
                let mut tunnel = Tunnel::new(proxy.uri().clone(), tcp);
                if let Some(login) = proxy.basic_auth() {
                    tunnel = tunnel.with_auth(login.clone());
                }
                Link { stream: tunnel.oneshot(to).await?, is_forwarded: false }
            }
        })
    }
}

impl Service<Uri> for Route {
    type Response = Link;
    type Error = Cause;
    type Future = BoxFuture<'static, Result<Link, Cause>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Cause>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, to: Uri) -> Self::Future {
        Box::pin(self.clone().open(to))
    }
}

/// A connection of a [`Route`].
pub(crate) struct Link {
    stream: TokioIo<TcpStream>,
    /// Whether a proxy reads the requests, which then name their whole URL.
    is_forwarded: bool,
}

impl Connection for Link {
    fn connected(&self) -> Connected {
        self.stream.connected().proxy(self.is_forwarded)
    }
}

impl Read for Link {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, into)
    }
}

impl Write for Link {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
