//! Checks the right of each request, finds out its client, and adds headers to every answer.
//!
//! A page of another site in the reader's browser must neither read from this node nor change anything. So
//! the `Host` must be an address or a known name (against DNS rebinding). Only pages of members may read the
//! answers (CORS) or send requests that change something. And such requests need a token, which no browser
//! adds by itself: there are no cookies. Pages of the listed origins may only send SQL, and always need a token.

use std::borrow::Cow;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_METHOD,
    AUTHORIZATION, CONTENT_SECURITY_POLICY, HOST, ORIGIN, REFERRER_POLICY, VARY, WWW_AUTHENTICATE,
    X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use cortado_protocol::rights::{Caller, Right, Role};
use data_encoding::BASE64;

use crate::answer::Refused;
use crate::body::drop_meanwhile;
use crate::node::{Config, Readers};
use crate::products::{Product, is_of_stripe, refuse_at};
use crate::site::{Shown, Site};

/// The health of the process, for programs that can't keep a secret.
const PROBES: [&str; 2] = ["/healthz", "/readyz"];
/// What tells of the nodes, and shows neither data nor the names of streams, tables or clients.
const STATUS: [&str; 4] = ["/metrics", "/version", "/api/v1/nodes", "/api/v1/openapi.json"];

/// The web page for which a browser sends a request.
#[derive(Clone, Copy, PartialEq)]
enum Page {
    OfMember,
    /// It has one of the listed origins, and asks for SQL.
    Listed,
    Strange,
}

/// Passes a request on with its caller, or refuses it.
pub(crate) async fn guard(
    State(site): State<Arc<Site>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    mut request: Request,
    next: Next,
) -> Response {
    let origin = request.headers().get(ORIGIN).cloned();
    let page = match &origin {
        Some(origin) if is_listed(&site, origin, &request) => Some(Page::Listed),
        Some(origin) => match is_page_of_a_member(&site, origin, request.headers()).await {
            true => Some(Page::OfMember),
            false => Some(Page::Strange),
        },
        None => None,
    };
    let may_read = page.is_some_and(|page| page != Page::Strange);
    let asks_before = request.method() == Method::OPTIONS
        && may_read
        && request.headers().contains_key(ACCESS_CONTROL_REQUEST_METHOD);
    let mut response = match check(&site, from.ip(), &request, page) {
        // A browser asks before a page of another origin shows a token (CORS).
        Ok(_) if asks_before => StatusCode::NO_CONTENT.into_response(),
        Ok(caller_and_token) => {
            request.extensions_mut().insert(caller_and_token);
            next.run(request).await
        }
        Err(refused) => {
            let response = refuse_at(request.uri().path(), refused);
            drop_meanwhile(request.into_body());
            response
        }
    };
    site.meters.http(response.status().as_u16());
    let is_unknown = response.status() == StatusCode::UNAUTHORIZED;
    let headers = response.headers_mut();
    let mut set = |name, value| headers.insert(name, HeaderValue::from_static(value));
    set(X_CONTENT_TYPE_OPTIONS, "nosniff");
    set(REFERRER_POLICY, "no-referrer");
    set(X_FRAME_OPTIONS, "DENY");
    set(VARY, "Origin, Accept, Accept-Encoding, Authorization");
    if is_unknown {
        set(WWW_AUTHENTICATE, "Bearer");
    }
    if may_read {
        set(ACCESS_CONTROL_EXPOSE_HEADERS, "retry-after, x-request-id");
    }
    if asks_before {
        // Without it, a browser asks again after five seconds.
        set(ACCESS_CONTROL_MAX_AGE, "600");
        set(ACCESS_CONTROL_ALLOW_METHODS, "GET, HEAD, POST, PUT, PATCH, DELETE");
        set(
            ACCESS_CONTROL_ALLOW_HEADERS,
            "authorization, content-type, idempotency-key, last-event-id, tus-resumable, upload-length, \
             upload-metadata, upload-offset",
        );
    }
    headers
        .entry(CONTENT_SECURITY_POLICY)
        .or_insert(HeaderValue::from_static("default-src 'none'; frame-ancestors 'none'; sandbox"));
    if let Some(origin) = origin.filter(|_| may_read) {
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    }
    response
}

/// Who sends a request, and the token that it shows.
fn check(
    site: &Site,
    from: IpAddr,
    request: &Request,
    page: Option<Page>,
) -> Result<(Caller, Shown), Refused> {
    let headers = request.headers();
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    if !is_known(host, &site.config.hosts) {
        let message = format!(
            "this node is not known as '{host}'; http_hosts in its configuration has the names"
        );
        return Err(Refused::new(StatusCode::MISDIRECTED_REQUEST, message));
    }
    if page == Some(Page::Strange) && !request.method().is_safe() {
        let message = "only pages of this cluster's nodes may change something; pages of the http_origins in this \
                       node's configuration may send SQL";
        return Err(Refused::new(StatusCode::FORBIDDEN, message));
    }
    // A browser's question before a page shows a token has none.
    if request.method() == Method::OPTIONS {
        return Ok((nobody(), Shown::default()));
    }
    if headers.contains_key(AUTHORIZATION) {
        let (caller, token) = holder(site, request)?;
        // A path that does not exist needs no right.
        if request.extensions().get::<axum::extract::MatchedPath>().is_none() {
            return Ok((caller, token));
        }
        // A publisher has none of the rights of other roles. The handler of events checks its streams.
        if !posts_events(request) {
            caller.may(Right::Any)?;
        }
        check_member(&caller, &token, request.uri().path())?;
        return Ok((caller, token));
    }
    // The browser may run on this node's machine, where `http_readers` may ask for no token.
    if page == Some(Page::Listed) {
        let message = "a page of another site needs a token: send `Authorization: Bearer TOKEN`";
        return Err(Refused::new(StatusCode::UNAUTHORIZED, message));
    }
    let caller = without_token(&site.config, from, request.uri().path()).ok_or_else(|| {
        let message = "this takes a token: send `Authorization: Bearer TOKEN`; `cortado init token NAME --role \
                       reader` makes one that reads";
        Refused::new(StatusCode::UNAUTHORIZED, message)
    })?;
    Ok((caller, Shown::default()))
}

/// A caller without any right.
fn nobody() -> Caller {
    Caller::new("", Role::Member)
}

/// Who sends a request that shows no token; `None` if its path takes one.
fn without_token(config: &Config, from: IpAddr, path: &str) -> Option<Caller> {
    let is_here = from.to_canonical().is_loopback();
    let is_of_host = is_here || config.is_published_on_loopback;
    let is_open = match config.readers {
        Readers::Everyone => return Some(Caller::new("", Role::Reader)),
        Readers::Local if is_here => return Some(Caller::new("", Role::Reader)),
        Readers::Local => false,
        Readers::Status => is_of_host && (PROBES.contains(&path) || STATUS.contains(&path)),
        Readers::Tokens => is_here && PROBES.contains(&path),
    };
    (is_open || is_of_page(path)).then(nobody)
}

fn is_of_page(path: &str) -> bool {
    path == "/" || path.starts_with("/page/")
}

/// Keeps members to the paths that look at grants, and to those that show no data.
fn check_member(caller: &Caller, token: &Shown, path: &str) -> Result<(), Refused> {
    const GRANTED: [&str; 4] = ["/data", "/api/v1/sql", "/api/v1/streams", "/api/v1/tokens"];
    if token.claim.is_some() && path != "/api/v1/sql" {
        return Err(Refused::new(
            StatusCode::FORBIDDEN,
            "a derived token only queries, by POST /api/v1/sql",
        ));
    }
    let is_open = [&PROBES[..], &STATUS, &GRANTED].iter().any(|paths| paths.contains(&path))
        || path.starts_with("/api/v1/streams/")
        || is_of_page(path);
    if caller.role == Role::Member && !is_open {
        caller.may(Right::Look)?;
    }
    Ok(())
}

fn posts_events(request: &Request) -> bool {
    let path = request.uri().path();
    let name = path.strip_prefix("/api/v1/streams/").and_then(|rest| rest.strip_suffix("/events"));
    request.method() == Method::POST
        && (name.is_some_and(|name| !name.contains('/')) || Product::at(path).is_some())
}

/// The owner of the token in the request.
fn holder(site: &Site, request: &Request) -> Result<(Caller, Shown), Refused> {
    let shown = request.headers().get(AUTHORIZATION).and_then(|value| value.to_str().ok());
    let token = shown.and_then(|shown| {
        let (scheme, token) = shown.split_once(' ')?;
        // Stripe also takes its key as the name of a user, as in `curl -u KEY:`.
        if scheme.eq_ignore_ascii_case("basic") && is_of_stripe(request.uri().path()) {
            let user = String::from_utf8(BASE64.decode(token.trim().as_bytes()).ok()?).ok()?;
            return Some(user.strip_suffix(':')?.to_owned().into());
        }
        scheme.eq_ignore_ascii_case("bearer").then(|| Cow::from(token.trim()))
    });
    let holder = token.map(|token| site.holder(&token)).transpose()?.flatten();
    holder.ok_or_else(|| {
        Refused::new(
            StatusCode::UNAUTHORIZED,
            "this is no token of this cluster, or it was revoked or has expired; `cortado init token` makes one",
        )
    })
}

/// Whether a `Host` is an address, or one of these names.
fn is_known(host: &str, names: &[String]) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    };
    let address = name.trim_start_matches('[').trim_end_matches(']');
    address.parse::<IpAddr>().is_ok() || names.iter().any(|known| known.eq_ignore_ascii_case(name))
}

fn is_listed(site: &Site, origin: &HeaderValue, request: &Request) -> bool {
    request.uri().path() == "/api/v1/sql"
        && site.config.origins.iter().any(|listed| listed == origin)
}

async fn is_page_of_a_member(site: &Site, origin: &HeaderValue, headers: &HeaderMap) -> bool {
    let origin = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
    let Some((_, host)) = origin.filter(|(scheme, _)| *scheme == site.scheme()) else {
        return false;
    };
    // This node's own page, under one of its names or through a tunnel.
    if headers.get(HOST).is_some_and(|asked| asked == host) && is_known(host, &site.config.hosts) {
        return true;
    }
    // A reader may have typed the name.
    let port = host.strip_prefix("localhost:");
    let address = port.map_or_else(|| host.to_owned(), |port| format!("127.0.0.1:{port}"));
    site.is_member(&address).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_and_known_names_are_hosts() {
        let names = ["localhost".to_owned(), "node-1".to_owned()];
        for host in ["127.0.0.1:5000", "127.0.0.1", "[::1]:80", "[::1]", "LocalHost:5000", "node-1"]
        {
            assert!(is_known(host, &names), "{host}");
        }
        for host in ["", "evil.example", "evil.example:5000", "localhost.evil.example", "node-1:x"]
        {
            assert!(!is_known(host, &names), "{host}");
        }
    }
}
