//! Carries the requests of `object_store` over the HTTP client that webhooks use, too.

use std::error::Error;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::{Client, connect};
use hyper_util::rt::TokioExecutor;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpResponseBody, HttpService,
};
use rustls::{ClientConfig, RootCertStore};

const CONNECT_WITHIN: Duration = Duration::from_secs(5);
/// Time limit of a request with its whole answer.
pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(120);
/// Most bytes of an answer.
const ANSWER_BYTES: usize = 1 << 30;

#[derive(Clone, Debug)]
pub(crate) struct Http(Client<HttpsConnector<connect::HttpConnector>, HttpRequestBody>);

impl Http {
    /// It trusts the authorities of the system.
    pub(crate) fn new() -> Result<Self, rustls::Error> {
        static ROOTS: LazyLock<Arc<RootCertStore>> = LazyLock::new(|| {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            Arc::new(roots)
        });
        let tls =
            ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
        let tls = tls
            .with_safe_default_protocol_versions()?
            .with_root_certificates(Arc::clone(&ROOTS))
            .with_no_client_auth();
        let mut tcp = connect::HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT_WITHIN));
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp);
        Ok(Self(Client::builder(TokioExecutor::new()).build(connector)))
    }

    async fn exchange(
        &self,
        request: HttpRequest,
    ) -> Result<HttpResponse, Box<dyn Error + Send + Sync>> {
        let (head, body) = self.0.request(request).await?.into_parts();
        let body = Full::new(Limited::new(body, ANSWER_BYTES).collect().await?.to_bytes());
        Ok(HttpResponse::from_parts(
            head,
            HttpResponseBody::new(body.map_err(|never| match never {})),
        ))
    }
}

impl HttpConnector for Http {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Http {
    /// Every request of this crate can be repeated, so each failure has the kind that is always retried.
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let answer = tokio::time::timeout(ANSWER_WITHIN, self.exchange(request)).await;
        answer.unwrap_or_else(|late| Err(late.into())).map_err(|error| {
            let causes = std::iter::successors(Some(&*error as &(dyn Error + 'static)), |cause| {
                (*cause).source()
            });
            HttpError::new_boxed(
                HttpErrorKind::Request,
                causes.last().map(ToString::to_string).unwrap_or_default().into(),
            )
        })
    }
}
