//! The way of every post, from its head to its answer.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::extract::Extension;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use bytes::{Bytes, BytesMut};
use cortado_protocol::job::ListedJob;
use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::publisher::{Chosen, Offer, Posted};

use super::form::{Coding, Form};
use super::framed::{self, Framed, Limits};
use super::ids::Key;
use super::product::stripe::Sender;
use super::product::{self, Translation};
use super::receipt::{Receipt, StrictProblem};
use crate::answer::{Refused, refusal};
use crate::body::{self, BODY_BYTES, BODY_TIME};
use crate::names::{self, Asker, Purpose};
use crate::products::Product;
use crate::publisher::StreamPort;
use crate::publishers::{Place, Route, Size};
use crate::request_id::Routine;
use crate::site::Site;
use crate::streams;
use crate::visit::Visit;

/// How long the part of a body may take that makes it large.
const LARGE_TIME: Duration = Duration::from_secs(60);

/// A plain body of at most so many bytes takes no place and no other thread. The limit of connections bounds such bodies.
const TINY_BYTES: usize = 8 << 10;

/// To which stream a caller posts, and how.
pub(super) struct Order {
    pub(super) stream: String,
    pub(super) backfill: bool,
    /// Whether one invalid event refuses all.
    pub(super) is_strict: bool,
    /// The product in whose forms the request and its answer are, if that is another one.
    pub(super) product: Option<Product>,
}

/// Stores the events of a body, unless the order was refused.
pub(super) async fn serve(
    Visit { site, caller, headers, .. }: &Visit,
    order: Result<Order, Refused>,
    mut body: Body,
) -> Result<Response, Refused> {
    let answer = async {
        let order = order?;
        let (key, form) = (Key::of(headers, &caller.name)?, Arc::new(Form::of(headers)?));
        let account = headers.get("stripe-account").filter(|account| !account.is_empty());
        let account = account.map(|account| String::from_utf8_lossy(account.as_bytes()).into());
        let request = Request { site, caller, order, key, account, form };
        request.publish(body::declared_len(headers), &mut body).await
    };
    let (began, answer) = (Instant::now(), answer.await);
    site.meters.request("post", began.elapsed());
    match answer {
        Ok(answer) if answer.status().is_success() => {
            Ok((Extension(Routine), answer).into_response())
        }
        Ok(invalid) => Ok(invalid),
        Err(refused) => {
            body::drop_meanwhile(body);
            Err(refused)
        }
    }
}

/// What the head of a request says.
struct Request<'r> {
    site: &'r Arc<Site>,
    caller: &'r Caller,
    order: Order,
    key: Option<Key>,
    /// The connected account that a client of Stripe names.
    account: Option<Arc<str>>,
    form: Arc<Form>,
}

impl Request<'_> {
    async fn publish(&self, len: usize, body: &mut Body) -> Result<Response, Refused> {
        let (caller, name) = (self.caller, &self.order.stream);
        let asker = match caller.role {
            Role::Publisher => Asker::Publisher,
            _ => Asker::Caller(caller, Purpose::Post),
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
        let answer = self.store(&route, &body, &mut large).await;
        let may_be_replaced = match &answer {
            // The events may be valid in a new stream with this name.
            Ok(answer) => self.order.is_strict && answer.status().is_client_error(),
            Err(refused) => names::may_be_replaced(refused.status()),
        };
        if !may_be_replaced {
            return answer;
        }
        let newest = names::listed_now(self.site, asker, name).await?;
        if newest.job == stream.job {
            return answer;
        }
        self.store(&self.route(&newest).await?, &body, &mut large).await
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
        // The right of each post is checked before, and publishers outlast grants and owners.
        let acts_as = Caller::new(&*stream.owner, Role::Admin);
        Ok(Route {
            port: StreamPort { inside: self.site.inside()?.acting_as(acts_as), job: stream.job },
            plan: streams::plan(self.site, stream.job).await?,
            client: self.caller.name.clone(),
            node: self.site.config.node,
            backfill: self.order.backfill,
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
    ) -> Result<(Framed, Option<Translation>), Refused> {
        let publishers = &self.site.publishers;
        let key = match &self.key {
            Some(key) => Some((key.clone(), publishers.rules(route).await?)),
            None => None,
        };
        let framing = |limits| {
            let (plan, form) = (Arc::clone(&route.plan), Arc::clone(&self.form));
            let (body, key, product) = (body.clone(), key.clone(), self.order.product);
            let account = self.account.clone();
            move || {
                let (framed, translation) = match product {
                    Some(product) => {
                        let text = framed::text_of(&form, body, limits)?;
                        let (key, account) = (key.as_ref().map(|(key, _)| key), account.as_deref());
                        let sender = Sender { key, account };
                        let (framed, translation) =
                            product::translate(product, &plan, &text, sender, limits)?;
                        (framed, Some(translation))
                    }
                    None => (Framed::of(&plan, &form, body, limits)?, None),
                };
                Ok::<_, Refused>(match key {
                    Some((key, rules)) => (key.identify(&plan, rules, framed), translation),
                    None => (framed, translation),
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

    /// Returns the answer for stored events, or the refusal of invalid ones.
    async fn store(
        &self,
        route: &Route,
        body: &Bytes,
        large: &mut Option<Place>,
    ) -> Result<Response, Refused> {
        let (framed, translation) = self.frame(route, body, large).await?;
        let (Framed { batches, lines, made_ids }, plan) = (framed, Arc::clone(&route.plan));
        let without_ids =
            if plan.id_fields().is_empty() { Vec::from_iter(0..lines.len()) } else { made_ids };
        let offer = Offer { batches: batches.into(), is_strict: self.order.is_strict, without_ids };
        let publishers = &self.site.publishers;
        let posted = match lines.is_empty() {
            true => Posted::Stored(Chosen::default()),
            false => publishers.post(route, offer, self.is_tiny(body.len())).await?,
        };
        let chosen = match posted {
            Posted::Stored(chosen) => chosen,
            Posted::Invalid(invalid) => {
                return Ok(refusal(StatusCode::BAD_REQUEST, &StrictProblem::of(invalid, &lines)));
            }
        };
        let is_quick = chosen.is_all_valid() && (translation.is_none() || body.len() <= TINY_BYTES);
        let answer = move || {
            let verdict = chosen.verdict(&plan).ok_or_else(changed_meanwhile)?;
            let Some(translation) = translation else {
                return Ok(Receipt::answer(verdict, &lines));
            };
            Ok(match verdict.refusal() {
                Some(why) => translation.product.refuse_events(why, verdict.flaws()),
                None => translation.answer(chosen.arrivals()),
            })
        };
        if is_quick { answer() } else { publishers.work(answer).await? }
    }
}

/// The stream has judged a request otherwise than its check. Neither 2xx nor 4xx would be true.
fn changed_meanwhile() -> Refused {
    let message = "the stream's columns, schemas or retired windows changed during this request, so some events \
                   count and others are dead letters: post them again to learn which are not valid";
    Refused::new(StatusCode::SERVICE_UNAVAILABLE, message)
}
