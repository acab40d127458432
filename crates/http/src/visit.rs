//! What handlers take from the head of a request.

use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::{FromRequestParts, Query};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use cortado_protocol::rights::{Caller, Role};
use futures_util::FutureExt;
use serde::de::DeserializeOwned;

use crate::answer::{Answer, Refused};
use crate::cache::SHORT;
use crate::site::{Shown, Site};

/// A request that the guard has let pass. It takes the headers, so later extractors find none.
pub(crate) struct Visit {
    pub(crate) site: Arc<Site>,
    pub(crate) caller: Caller,
    pub(crate) token: Shown,
    pub(crate) headers: HeaderMap,
}

impl FromRequestParts<Arc<Site>> for Visit {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, site: &Arc<Site>) -> Result<Self, Infallible> {
        let (caller, token) = parts.extensions.remove().expect("all routes are behind the guard");
        let (site, headers) = (Arc::clone(site), std::mem::take(&mut parts.headers));
        Ok(Self { site, caller, token, headers })
    }
}

impl Visit {
    /// The caller, if it has a token: requests that change something need one.
    pub(crate) fn holder(&self) -> Result<&Caller, Refused> {
        if self.caller.name.is_empty() {
            let message = "what changes something takes a token: send `Authorization: Bearer TOKEN`; `cortado \
                           init token` makes one";
            return Err(Refused::new(StatusCode::UNAUTHORIZED, message));
        }
        Ok(&self.caller)
    }

    /// The key of a question in the caches. It contains the client, because clients see only their own
    /// jobs.
    pub(crate) fn question(&self, question: &str) -> String {
        match self.caller.role {
            Role::Client => format!("{question} of {}", self.caller.name),
            Role::Member => format!("{question} of the member {}", self.caller.name),
            Role::Publisher => format!("{question} of a publisher"),
            Role::Reader | Role::Admin => question.to_owned(),
        }
    }

    /// The answer to a question. Requests soon after each other share it.
    pub(crate) async fn answer<F: Future<Output = Result<Answer, Refused>> + Send + 'static>(
        &self,
        question: &str,
        ask: impl FnOnce(Arc<Site>, Caller) -> F,
    ) -> Result<Response, Refused> {
        // Boxed, so that the cache is compiled once for all handlers.
        let ask = ask(Arc::clone(&self.site), self.caller.clone()).boxed();
        Ok(self.site.cache.answers.get(question, SHORT, ask).await?.to(&self.headers))
    }
}

/// A visit with a [token](Visit::holder).
pub(crate) struct Holder(pub(crate) Visit);

impl FromRequestParts<Arc<Site>> for Holder {
    type Rejection = Refused;

    async fn from_request_parts(parts: &mut Parts, site: &Arc<Site>) -> Result<Self, Refused> {
        let Ok(visit) = Visit::from_request_parts(parts, site).await;
        visit.holder()?;
        Ok(Self(visit))
    }
}

/// The parameters in the URL. Unlike [`Query`], it refuses wrong ones with JSON.
pub(crate) struct Params<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Sync> FromRequestParts<S> for Params<T> {
    type Rejection = Refused;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Refused> {
        let query = Query::try_from_uri(&parts.uri).map(|Query(params)| Self(params));
        query.map_err(|error| Refused::bad(error.body_text()))
    }
}
