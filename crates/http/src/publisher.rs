//! The task that runs one publisher of this node. Requests that are posted while a batch is under way share the
//! next one. The publisher ends when its stream is to end, but never within a request.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use bytes::Bytes;
use cortado_protocol::client::{
    BatchOutcome, ClientError, ClientRequest, ClientResponse, ErrorKind,
};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::{JobId, Rules};
use cortado_sdk::Requests as _;
use cortado_sdk::ambient::Reading;
use cortado_sdk::publisher::{Events, Line, Live, Outcome, Port, Stored, refused_batch};
use cortado_session::inside::Inside;
use cortado_session::lock;
use cortado_stream::StreamPlan;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use crate::answer::Refused;
use crate::invalid::Invalid;

/// Time until a request to this node has to be answered, or a batch has to be durable.
const PATIENCE: Duration = Duration::from_secs(30);
/// Time for a batch with all that it may need first: a generation, or a seal.
const BATCH_TIME: Duration = Duration::from_secs(40);
/// How long a batch waits at a stream that takes no events. Meanwhile the mapper asks whether that still holds.
const HELD_TIME: Duration = Duration::from_millis(500);
/// Shortest and longest pause before a batch is sent again.
const PAUSES: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));
/// Checking so many bytes of events takes less time than the way to another thread.
const FEW_BYTES: usize = 8 << 10;

/// The events of one request.
#[derive(Default)]
pub(crate) struct Offer {
    /// Their batches. A post without any only opens the publisher.
    pub(crate) batches: Arc<[Events]>,
    /// Whether none of them may be stored if one would be a dead letter.
    pub(crate) is_strict: bool,
    /// The places of those that have no id of their own. A repaired request would give them other ids, so that they
    /// would count twice: if one of them is valid beside an invalid event, only the dead letters are stored.
    pub(crate) without_ids: Vec<usize>,
}

/// An offer whose request waits.
pub(crate) struct Post {
    pub(crate) offer: Offer,
    pub(crate) answer: oneshot::Sender<Result<Posted, Refused>>,
}

/// What became of a [`Post`].
pub(crate) enum Posted {
    /// The outcome of each batch. Its place is that of the request's first line in it.
    Stored(Chosen, Vec<Stored>),
    /// The post is strict, and nothing of it was stored.
    Invalid(Invalid),
}

/// What is stored of a request.
#[derive(Default)]
pub(crate) struct Chosen {
    pub(crate) batches: Arc<[Events]>,
    /// The places of these events in the request, unless they are all.
    pub(crate) places: Option<Vec<usize>>,
    /// The number of dead letters that a check has foreseen, if there was one.
    pub(crate) foreseen: Option<usize>,
}

impl Offer {
    fn needs_check(&self) -> bool {
        self.is_strict || !self.without_ids.is_empty()
    }

    /// What to store, given the outcome of its check. Fails if it is strict and has invalid events.
    fn choose(&self, invalid: Option<Invalid>) -> Result<Chosen, Invalid> {
        let foreseen = invalid.as_ref().map(|invalid| invalid.places.len());
        let all = Chosen { batches: Arc::clone(&self.batches), places: None, foreseen };
        let Some(invalid) = invalid.filter(|invalid| !invalid.places.is_empty()) else {
            return Ok(all);
        };
        let is_dead = |at: &usize| invalid.places.binary_search(at).is_ok();
        if self.is_strict {
            return Err(invalid);
        } else if self.without_ids.iter().all(is_dead) {
            return Ok(all);
        }
        let lines = self.batches.iter().flat_map(Events::lines).enumerate();
        let dead = batches_of(lines.filter(|(at, _)| is_dead(at)).map(|(_, line)| line));
        Ok(Chosen { batches: dead.into(), places: Some(invalid.places), foreseen })
    }
}

fn batches_of<'l>(lines: impl Iterator<Item = Line<'l>>) -> Vec<Events> {
    let mut batches = Vec::new();
    lines.for_each(|line| Events::push_to(&mut batches, line));
    batches
}

/// The port to a stream through this node.
#[derive(Clone)]
pub(crate) struct StreamPort {
    pub(crate) inside: Inside,
    pub(crate) job: JobId,
}

impl Port for StreamPort {
    fn job(&self) -> JobId {
        self.job
    }

    fn patience(&self) -> Duration {
        PATIENCE
    }

    async fn ask(&self, request: StreamRequest) -> Result<(ClientResponse, Bytes), ClientError> {
        self.inside.ask(ClientRequest::Stream(self.job, request)).await
    }

    async fn check_clock(&self, reading: Reading) -> Result<(), ClientError> {
        Ok(self.inside.check_clock(reading).await?)
    }

    async fn send(&self, header: BatchHeader, payload: Bytes) -> Result<Outcome, ClientError> {
        let (began, mut pause, mut is_held) = (Instant::now(), PAUSES.0, true);
        loop {
            let outcome = self.inside.send(self.job, header.clone(), payload.clone()).await;
            // Any other attempt may have stored a part of the batch.
            let may_have_stored = !is_held;
            is_held &= outcome.as_ref().is_ok_and(BatchOutcome::is_held);
            let reason = match outcome {
                Ok(BatchOutcome::Durable { rejected, .. }) => {
                    return Ok(Outcome::Durable { rejected });
                }
                Ok(BatchOutcome::Refused(error)) => match error.kind {
                    ErrorKind::Ended => return Ok(Outcome::Closed),
                    ErrorKind::Unavailable => error.message,
                    _ => return Err(refused_batch(error, may_have_stored)),
                },
                Ok(BatchOutcome::Retry { reason }) => reason,
                Err(error) => error.message,
            };
            if is_held && began.elapsed() >= HELD_TIME {
                return Ok(Outcome::Held(reason));
            } else if began.elapsed() >= PATIENCE {
                return Err(ClientError::unavailable(reason));
            }
            sleep(pause).await;
            pause = (pause * 2).min(PAUSES.1);
        }
    }
}

/// Sends the events that are posted for one stream as batches.
pub(crate) struct Publisher {
    pub(crate) plan: Arc<StreamPlan>,
    pub(crate) live: Live<StreamPort>,
    pub(crate) state: Arc<Mutex<State>>,
}

/// What those who prepare a request know of a publisher.
#[derive(Clone, Copy, Default)]
pub(crate) struct State {
    /// The rules of its next batch, while it is open.
    pub(crate) rules: Option<Rules>,
    /// When it began to send the batch that is under way.
    pub(crate) busy_since: Option<Instant>,
}

impl Publisher {
    /// Sends posted events, until the generation has ended and no event is left.
    pub(crate) async fn run(mut self, mut posts: mpsc::Receiver<Post>) {
        let mut next = posts.recv().await;
        while let Some(first) = next.take() {
            lock(&self.state).busy_since = Some(Instant::now());
            if first.offer.batches.is_empty() {
                // Requests go on with their own publishers.
                let _ = self.live.open().await;
            } else if let [events] = &first.offer.batches[..] {
                let (mut events, mut sharing) = (events.clone(), vec![first]);
                while let Ok(post) = posts.try_recv() {
                    if !matches!(&post.offer.batches[..], [more] if events.try_append(more)) {
                        next = Some(post);
                        break;
                    }
                    sharing.push(post);
                }
                self.serve(sharing, &[events]).await;
            } else {
                let batches = Arc::clone(&first.offer.batches);
                self.serve(vec![first], &batches).await;
            }
            *lock(&self.state) = State { rules: self.live.rules(), busy_since: None };
            if next.is_none() {
                next = self.wait(&mut posts).await;
            }
        }
    }

    /// Answers the posts whose events are in some batches: one post, or several that share one batch. They are checked
    /// here, because only the publisher knows the schemas that its next batch will name.
    async fn serve(&mut self, posts: Vec<Post>, batches: &[Events]) {
        let terms = match posts.iter().any(|post| post.offer.needs_check()) {
            true => Some(self.preview(batches).await),
            false => None,
        };
        let (count, mut taken) = (posts.len(), Vec::new());
        for Post { offer, answer } in posts {
            let invalid = match &terms {
                Some(Err(refused)) => Err(refused.clone()),
                Some(Ok(terms)) if offer.needs_check() => self.check(&offer, terms).await.map(Some),
                _ => Ok(None),
            };
            // The client may have left.
            match invalid.map(|invalid| offer.choose(invalid)) {
                Ok(Ok(chosen)) => taken.push((chosen, answer)),
                Ok(Err(invalid)) => drop(answer.send(Ok(Posted::Invalid(invalid)))),
                Err(refused) => drop(answer.send(Err(refused))),
            }
        }
        let chosen = taken.iter().map(|(chosen, _)| chosen);
        let outcome = match taken.len() {
            0 => return,
            len if len == count && chosen.clone().all(|chosen| chosen.places.is_none()) => {
                self.publish(batches).await
            }
            _ => {
                let own = chosen.flat_map(|chosen| chosen.batches.iter());
                let batches = batches_of(own.flat_map(Events::lines));
                self.publish(&batches).await
            }
        };
        let mut position = 0;
        for (chosen, answer) in taken {
            let mut own = outcome.clone();
            own.iter_mut().flatten().for_each(|stored| stored.place.position = position);
            position += chosen.batches.iter().map(Events::len).sum::<usize>() as u32;
            let _ = answer.send(own.map(|stored| Posted::Stored(chosen, stored)));
        }
    }

    async fn preview(&mut self, batches: &[Events]) -> Result<Stored, Refused> {
        self.look().await?;
        let late = |_| {
            Err(ClientError::unavailable("the stream's schemas have not come in time: try again"))
        };
        let terms = timeout(BATCH_TIME, self.live.preview(batches)).await.unwrap_or_else(late);
        terms.map_err(|error| match error.kind {
            ErrorKind::Unavailable => error.into(),
            _ => refusal(error, false),
        })
    }

    /// The events of an offer that would be dead letters.
    async fn check(&self, offer: &Offer, terms: &Stored) -> Result<Invalid, Refused> {
        let bytes: usize = offer.batches.iter().map(|events| events.payload().len()).sum();
        // The cost of a JSON Schema does not follow from the size of an event.
        if bytes <= FEW_BYTES && !terms.schemas.has_schemas() {
            return Ok(Invalid::among(&self.plan, &offer.batches, terms));
        }
        let (plan, batches, terms) =
            (Arc::clone(&self.plan), Arc::clone(&offer.batches), terms.clone());
        let checked = tokio::task::spawn_blocking(move || Invalid::among(&plan, &batches, &terms));
        checked
            .await
            .map_err(|_| ClientError::unavailable("the node stops: try another one").into())
    }

    async fn wait(&mut self, posts: &mut mpsc::Receiver<Post>) -> Option<Post> {
        while self.live.is_open() {
            tokio::select! {
                post = posts.recv() => return post,
                // The next request learns the reason of a refusal by itself.
                () = sleep(self.live.look_in()) => drop(self.look().await),
            }
            lock(&self.state).rules = self.live.rules();
        }
        posts.try_recv().ok()
    }

    /// Looks at the stream; ends the generation and refuses events if the stream is to end.
    async fn look(&mut self) -> Result<(), Refused> {
        self.live.look().await?;
        if !self.live.is_stopping() {
            return Ok(());
        }
        // After a failure the generation stays open, and the next look ends it.
        let _ = self.live.end().await;
        Err(Refused::new(StatusCode::CONFLICT, "the stream was stopped: it takes no more events"))
    }

    /// Sends the batches of requests.
    async fn publish(&mut self, batches: &[Events]) -> Result<Vec<Stored>, Refused> {
        self.look().await?;
        let mut all = Vec::with_capacity(batches.len());
        for events in batches {
            let late = |_| Err(ClientError::unavailable("no outcome in time"));
            let stored = timeout(BATCH_TIME, self.live.send(events)).await.unwrap_or_else(late);
            let is_nothing_stored = all.is_empty() && self.live.is_open();
            all.push(stored.map_err(|error| match error.kind {
                ErrorKind::Unavailable if is_nothing_stored => error.into(),
                _ => refusal(error, !all.is_empty()),
            })?);
        }
        Ok(all)
    }
}

/// The answer to a request with a batch that is not durable. A status below 500 promises that nothing is stored.
fn refusal(error: ClientError, is_in_part: bool) -> Refused {
    match error.kind {
        kind if kind == ErrorKind::Unavailable || is_in_part => Refused::new(
            StatusCode::SERVICE_UNAVAILABLE,
            format!(
                "it is not known which of these events count ({error}): post them again; events with one id \
                 count once within the plan's horizon"
            ),
        ),
        ErrorKind::Ended => {
            Refused::new(StatusCode::CONFLICT, format!("{error}: it takes no more events"))
        }
        _ => error.into(),
    }
}
