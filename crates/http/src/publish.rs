//! Events by `POST`: reads the whole request, passes its events to this node's publisher for the client, and
//! answers with the outcome of each event once all are durable. A request that is refused with 4xx stores nothing.

mod cloud_event;
mod form;
mod framed;
mod ids;
mod receipt;

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Extension, Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use bytes::{Bytes, BytesMut};
use cortado_protocol::job::ListedJob;
use cortado_protocol::rights::{Caller, Right, Role};
use cortado_sdk::publisher::Events;
use serde::Deserialize;
use utoipa::IntoParams;

use crate::answer::{Answer, Problem, Refused};
use crate::body::{self, BODY_BYTES, BODY_TIME};
use crate::guard::Holder;
use crate::names::{self, Asker, Purpose};
use crate::publisher::StreamPort;
use crate::publishers::{Place, Route, Size};
use crate::request_id::Routine;
use crate::site::{Shown, Site};
use crate::streams;
use form::{Coding, Form};
use framed::{Framed, Limits};
use ids::Key;
use receipt::Receipt;

/// How long the part of a body may take that makes it large.
const LARGE_TIME: Duration = Duration::from_secs(60);

/// A plain body of at most so many bytes takes no place and no other thread. The limit of connections bounds such bodies.
const TINY_BYTES: usize = 8 << 10;

/// How events are taken.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct How {
    /// Whether these are old data: windows do not wait for them.
    #[serde(default)]
    backfill: bool,
}

/// Takes events, and answers once they are durable. The body is NDJSON, JSON objects, an array of them, or
/// CloudEvents 1.0 in structured, batch or binary mode. A repetition is harmless: events with one id count once if
/// their times are within the plan's `horizon`. With a header `Idempotency-Key`, events without an id get one that
/// is the same for all requests of a client with this key and these events.
#[utoipa::path(post, path = "/api/v1/streams/{name}/events", tag = "streams",
    params(
        ("name" = String, Path, description = "the stream's name"),
        How,
        ("Idempotency-Key" = Option<String>, Header, description = "1 to 255 visible ASCII characters"),
        ("Content-Encoding" = Option<String>, Header, description = "gzip, deflate, zstd or identity"),
    ),
    request_body(content(
        (String = "application/x-ndjson"),
        (Object = "application/json"),
        (Object = "application/cloudevents+json"),
        ([Object] = "application/cloudevents-batch+json"),
    )),
    security(("token" = [])),
    responses(
        (status = 200, body = Receipt),
        (status = 400, body = Problem, description = "no JSON object, a damaged body, or a wrong parameter or header"),
        (status = 401, body = Problem, description = "no token"),
        (status = 403, body = Problem, description = "the token may not post to this stream"),
        (status = 404, body = Problem, description = "there is no such stream"),
        (status = 408, body = Problem, description = "the body came too slowly"),
        (status = 409, body = Problem, description = "the stream has ended, or is to end"),
        (status = 413, body = Problem, description = "more than the node takes: by default 16 MiB, before and after decompression, and 262,144 events"),
        (status = 415, body = Problem, description = "an unknown media type, charset or content encoding"),
        (status = 503, body = Problem, description = "the events may not be durable, too many wait, or the stream is full: post them again"),
    )
)]
pub(crate) async fn events(
    State(site): State<Arc<Site>>,
    holder: Result<Holder, Refused>,
    Extension(token): Extension<Shown>,
    Path(name): Path<String>,
    how: Result<Query<How>, QueryRejection>,
    headers: HeaderMap,
    mut body: Body,
) -> Result<Response, Refused> {
    let receipt = async {
        let Holder(caller) = holder?;
        if caller.role == Role::Publisher && !site.may_post(&token, &name) {
            let message = "this token does not post to a stream of this name: `cortado tokens` shows its streams";
            return Err(Refused::new(StatusCode::FORBIDDEN, message));
        }
        let Query(How { backfill }) = how.map_err(|error| Refused::bad(error.body_text()))?;
        let (key, form) = (Key::of(&headers, &caller.name)?, Arc::new(Form::of(&headers)?));
        let request = Request { site: &site, caller: &caller, backfill, key, form };
        request.publish(&name, body::declared_len(&headers), &mut body).await
    };
    let (began, receipt) = (Instant::now(), receipt.await);
    site.meters.request("post", began.elapsed());
    if receipt.is_err() {
        body::drop_meanwhile(body);
    }
    Ok((Extension(Routine), Answer::json(&receipt?).to(&HeaderMap::new())).into_response())
}

/// What the head of a request says.
struct Request<'r> {
    site: &'r Arc<Site>,
    caller: &'r Caller,
    backfill: bool,
    key: Option<Key>,
    form: Arc<Form>,
}

impl Request<'_> {
    async fn publish(&self, name: &str, len: usize, body: &mut Body) -> Result<Receipt, Refused> {
        let asker = match self.caller.role {
            Role::Publisher => Asker::Publisher,
            _ => Asker::Caller(self.caller, Purpose::Post),
        };
        let stream = names::listed(self.site, asker, name).await?;
        if len > self.site.config.events_bytes {
            return Err(self.large_limits().too_many_bytes());
        }
        let route = self.route(&stream).await?;
        let _place = match self.is_tiny(len) {
            true => None,
            false => Some(self.site.publishers.enter(&route, Size::Small).await),
        };
        let (body, mut large) = self.receive(&route, body).await?;
        match self.store(&route, &body, &mut large).await {
            Err(refused) if names::may_be_replaced(refused.status()) => {
                let newest = names::listed_now(self.site, asker, name).await?;
                if newest.job == stream.job {
                    return Err(refused);
                }
                self.store(&self.route(&newest).await?, &body, &mut large).await
            }
            stored => stored,
        }
    }

    /// What a few requests at a time may use.
    fn large_limits(&self) -> Limits {
        Limits { bytes: self.site.config.events_bytes }
    }

    /// A length of 0 is unknown.
    fn is_tiny(&self, len: usize) -> bool {
        (1..=TINY_BYTES).contains(&len) && self.form.coding == Coding::Identity
    }

    async fn route(&self, stream: &ListedJob) -> Result<Route, Refused> {
        // The nodes know neither grants nor the streams of a publisher.
        let acts_as = match self.caller.may_with(Right::Change, &stream.owner) {
            Ok(()) => self.caller.clone(),
            Err(_) => Caller::new(&*stream.owner, Role::Client),
        };
        Ok(Route {
            port: StreamPort { inside: self.site.inside()?.acting_as(acts_as), job: stream.job },
            plan: streams::plan(self.site, stream.job).await?,
            client: self.caller.name.clone(),
            owner: stream.owner.clone(),
            node: self.site.config.node,
            backfill: self.backfill,
        })
    }

    /// Reads the body; returns it with its place among the large requests, if it needs one.
    async fn receive(
        &self,
        route: &Route,
        body: &mut Body,
    ) -> Result<(Bytes, Option<Place>), Refused> {
        let mut all = BytesMut::new();
        if body::read_on(body, &mut all, BODY_BYTES, BODY_TIME).await? {
            return Ok((all.freeze(), None));
        }
        let place = self.site.publishers.enter(route, Size::Large).await;
        if body::read_on(body, &mut all, self.site.config.events_bytes, LARGE_TIME).await? {
            return Ok((all.freeze(), Some(place)));
        }
        Err(self.large_limits().too_many_bytes())
    }

    /// Frames the body. A small body may turn out to be large; then it is framed again, with a place for that.
    async fn frame(
        &self,
        route: &Route,
        body: &Bytes,
        large: &mut Option<Place>,
    ) -> Result<Framed, Refused> {
        let publishers = &self.site.publishers;
        let key = match &self.key {
            Some(key) => Some((key.clone(), publishers.rules(route).await?)),
            None => None,
        };
        let framing = |limits| {
            let (plan, form) = (Arc::clone(&route.plan), Arc::clone(&self.form));
            let (body, key) = (body.clone(), key.clone());
            move || {
                let framed = Framed::of(&plan, &form, body, limits)?;
                Ok::<_, Refused>(match key {
                    Some((key, rules)) => key.identify(&plan, rules, framed),
                    None => framed,
                })
            }
        };
        if self.is_tiny(body.len()) {
            return framing(Limits::SMALL)();
        }
        let within = |limits| publishers.work(framing(limits));
        if large.is_none() {
            match within(Limits::SMALL).await? {
                Err(refused) if refused.status() == StatusCode::PAYLOAD_TOO_LARGE => {
                    *large = Some(publishers.enter(route, Size::Large).await);
                }
                framed => return framed,
            }
        }
        within(self.large_limits()).await?
    }

    async fn store(
        &self,
        route: &Route,
        body: &Bytes,
        large: &mut Option<Place>,
    ) -> Result<Receipt, Refused> {
        let Framed { batches, lines } = self.frame(route, body, large).await?;
        let (batches, plan): (Arc<[Events]>, _) = (batches.into(), Arc::clone(&route.plan));
        let is_single = self.is_tiny(body.len());
        let stored = self.site.publishers.post(route, Arc::clone(&batches), is_single).await?;
        let is_all_valid = stored.iter().all(|stored| stored.is_all_valid);
        let receipt = move || Receipt::of(&plan, batches.iter().zip(&stored), &lines);
        if is_all_valid { Ok(receipt()) } else { self.site.publishers.work(receipt).await }
    }
}
