//! Makes connections, only to addresses that are allowed. The addresses that are checked are those that are
//! dialled, so a name can't resolve to one address for the check and to another for the connection.

use std::convert::Infallible;
use std::error::Error;
use std::future::ready;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use cortado_stream::Destinations;
use futures_util::future::BoxFuture;
use hyper::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use tokio::net::{TcpStream, lookup_host};
use tower::{Service, ServiceExt, service_fn};

/// Time for a connection.
const CONNECT: Duration = Duration::from_secs(5);

type Failure = Box<dyn Error + Send + Sync>;

/// Where requests may go. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Gate {
    destinations: Arc<Destinations>,
    is_admins: bool,
}

impl Gate {
    /// The gate for the webhooks of admins' streams, or for those of other clients' streams.
    pub(crate) fn new(destinations: &Destinations, is_admins: bool) -> Self {
        Self { destinations: Arc::new(destinations.clone()), is_admins }
    }

    /// The gate for a URL of the node's own settings: every address is allowed.
    pub(crate) fn open() -> Self {
        Self::new(&Destinations::default(), true)
    }

    async fn connect(self, uri: Uri) -> Result<TokioIo<TcpStream>, Failure> {
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let port =
            uri.port_u16().unwrap_or(if uri.scheme_str() == Some("https") { 443 } else { 80 });
        self.destinations.check_unresolved(host, port, self.is_admins)?;
        let allowed = self.allowed(host, lookup_host((host, port)).await?)?;
        let resolved = service_fn(move |_| ready(Ok::<_, Infallible>(allowed.clone().into_iter())));
        let mut connector = HttpConnector::new_with_resolver(resolved);
        connector.set_connect_timeout(Some(CONNECT));
        // Otherwise the connector refuses https.
        connector.enforce_http(false);
        Ok(connector.oneshot(uri).await?)
    }

    /// The addresses of a host that are allowed; the reason if there is none.
    fn allowed(
        &self,
        host: &str,
        addresses: impl Iterator<Item = SocketAddr>,
    ) -> Result<Vec<SocketAddr>, Failure> {
        let (mut allowed, mut why) = (Vec::new(), Failure::from(format!("{host} has no address")));
        for address in addresses {
            match self.destinations.check(host, address, self.is_admins) {
                Ok(()) => allowed.push(address),
                Err(refused) => why = refused.into(),
            }
        }
        if allowed.is_empty() { Err(why) } else { Ok(allowed) }
    }
}

impl Service<Uri> for Gate {
    type Response = TokioIo<TcpStream>;
    type Error = Failure;
    type Future = BoxFuture<'static, Result<Self::Response, Failure>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Failure>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        Box::pin(self.clone().connect(uri))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_client_reaches_a_private_address_under_no_spelling_unless_it_is_listed() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let listed = Destinations::only(vec![format!("127.0.0.1:{port}").parse().unwrap()]);
        for host in ["127.0.0.1", "localhost", "2130706433", "127.1", "[::ffff:127.0.0.1]"] {
            let uri: Uri = format!("http://{host}:{port}/").parse().unwrap();
            let refused = Gate::new(&Destinations::default(), false).connect(uri.clone()).await;
            assert!(refused.unwrap_err().to_string().contains("only an admin's plan"), "{host}");
            if !host.starts_with('[') {
                Gate::new(&Destinations::default(), true).connect(uri.clone()).await.unwrap();
                Gate::new(&listed, false).connect(uri).await.unwrap();
            }
        }
    }
}
