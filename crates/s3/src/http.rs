//! Carries the requests of `object_store` over `reqwest`, and decides which are repeated.

use bytes::Bytes;
use hyper::{Request, Response, StatusCode};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use reqwest::{Body, Client};

use crate::connect::client;
use crate::error::{Cause, Error, causes, code_in};
use crate::exchange::{Upload, exchange};
use crate::keys;
use crate::settings::Settings;

/// The codes with which a service answers 400 to an upload that has stalled or broken off.
const STALLED: [&str; 2] = ["RequestTimeout", "IncompleteBody"];

#[derive(Clone, Debug)]
pub(crate) struct Http {
    client: Client,
    /// How errors name the proxy; empty without one.
    through: String,
}

/// A failure that no retry mends.
fn for_good(why: String) -> HttpError {
    HttpError::new(HttpErrorKind::Unknown, Error::Refused(why))
}

impl Http {
    pub(crate) fn new(settings: &Settings) -> Result<Self, Error> {
        let through = settings.proxy.as_ref().map(|it| format!(", through the proxy {}", it.uri()));
        Ok(Self { client: client(settings)?, through: through.unwrap_or_default() })
    }

    async fn send(&self, request: Request<Upload>) -> reqwest::Result<Response<Body>> {
        Ok(self.client.execute(request.map(Body::wrap).try_into()?).await?.into())
    }

    fn login_refused(&self) -> HttpError {
        for_good(format!(
            "a login is needed{}; give it as http://USER:PASSWORD@HOST:PORT",
            self.through
        ))
    }

    /// Every request of this crate can be repeated, so a failure has the kind that is always retried, if that may help.
    fn failed(&self, error: &Cause) -> HttpError {
        let cause = causes(&**error).last().unwrap_or(&**error);
        match (cause.downcast_ref(), cause.to_string()) {
            (Some(rustls::Error::InvalidCertificate(why)), _) => for_good(format!(
                "the service's certificate is not accepted ({why}); AWS_CA_BUNDLE names a file with the authority that has signed it"
            )),
            // The type of a tunnel's errors is private.
            (_, text) if text.ends_with("proxy authorization required") => self.login_refused(),
            (_, text) => {
                HttpError::new_boxed(HttpErrorKind::Request, (text + &self.through).into())
            }
        }
    }

    /// An answer in the form from which `object_store` draws the right conclusion.
    fn judge(
        &self,
        mut answer: Response<Bytes>,
        is_listing: bool,
    ) -> Result<HttpResponse, HttpError> {
        let text = || String::from_utf8_lossy(answer.body());
        match answer.status() {
            StatusCode::OK if is_listing => *answer.body_mut() = keys::encode_all(&text()).into(),
            StatusCode::BAD_REQUEST
                if code_in(&text()).is_some_and(|code| STALLED.contains(&code)) =>
            {
                *answer.status_mut() = StatusCode::REQUEST_TIMEOUT;
            }
            StatusCode::PROXY_AUTHENTICATION_REQUIRED => return Err(self.login_refused()),
            StatusCode::NOT_IMPLEMENTED => {
                return Err(for_good(
                    "the service does not implement the request; if it knows no checksums, set \
                     AWS_REQUEST_CHECKSUM_CALCULATION=when_required"
                        .to_owned(),
                ));
            }
            _ => {}
        }
        Ok(answer.map(Into::into))
    }
}

impl HttpConnector for Http {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Http {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let query = request.uri().query().unwrap_or_default();
        let is_listing = query.split('&').any(|pair| pair == "list-type=2");
        let answer = exchange(request, |request| self.send(request)).await;
        self.judge(answer.map_err(|error| self.failed(&error))?, is_listing)
    }
}
