//! Posts: requests whose senders are told whether each event counts. The nodes' HTTP servers and the simulator run this.
//!
//! - A strict post stores all its events or none.
//! - A valid event without an id of its own is not stored beside an invalid one.
//! - Only [`PostError::Unknown`] leaves open whether events count.

use std::sync::Arc;
use std::time::Duration;

use cortado_protocol::client::{ClientError, ErrorKind};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::publisher::events::{Events, Line};
use crate::publisher::invalid::Invalid;
use crate::publisher::live::{Live, Stored};
use crate::publisher::port::Port;
use crate::publisher::schemas::blocking;

/// Time for a batch with all that it may need first: a generation, or a seal.
const BATCH_TIME: Duration = Duration::from_secs(40);
/// Checking so many bytes of events takes less time than the way to another thread.
const FEW_BYTES: usize = 8 << 10;

/// The events of one request.
#[derive(Default)]
pub struct Offer {
    /// Their batches.
    pub batches: Arc<[Events]>,
    /// Whether none of them may be stored if one would be a dead letter.
    pub is_strict: bool,
    /// The places of those that have no id of their own. A repaired request would give them other ids, so that they
    /// would count twice: if one of them is valid beside an invalid event, only the dead letters are stored.
    pub without_ids: Vec<usize>,
}

/// An offer whose request waits.
pub struct Post {
    /// The offer.
    pub offer: Offer,
    /// Where its outcome goes.
    pub answer: oneshot::Sender<Result<Posted, PostError>>,
}

/// What became of a [`Post`].
pub enum Posted {
    /// These events are durable.
    Stored(Chosen),
    /// The post is strict, and nothing of it was stored.
    Invalid(Invalid),
}

/// Why a post has no outcome.
#[derive(Clone, Debug, thiserror::Error)]
pub enum PostError {
    /// Nothing was stored.
    #[error(transparent)]
    Refused(#[from] ClientError),
    /// Any of the events may count.
    #[error(
        "it is not known which of these events count ({0}): post them again; events with one id count once"
    )]
    Unknown(ClientError),
}

/// What is stored of a request.
#[derive(Default)]
pub struct Chosen {
    pub(super) batches: Arc<[Events]>,
    /// The outcome of each batch. Its place is that of the request's first line in it.
    pub(super) stored: Vec<Stored>,
    /// The number of the request's events, and the places of these among them, unless they are all.
    pub(super) received: usize,
    pub(super) places: Option<Vec<usize>>,
    /// The number of dead letters that a check has foreseen, if there was one.
    pub(super) foreseen: Option<usize>,
}

impl Offer {
    fn needs_check(&self) -> bool {
        self.is_strict || !self.without_ids.is_empty()
    }

    /// What to store, given the outcome of its check. Fails if it is strict and has invalid events.
    fn choose(&self, invalid: Option<Invalid>) -> Result<Chosen, Invalid> {
        let all = Chosen {
            batches: Arc::clone(&self.batches),
            received: self.batches.iter().map(Events::len).sum(),
            foreseen: invalid.as_ref().map(|invalid| invalid.places.len()),
            ..Chosen::default()
        };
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
        Ok(Chosen { batches: dead.into(), places: Some(invalid.places), ..all })
    }
}

fn batches_of<'l>(lines: impl Iterator<Item = Line<'l>>) -> Vec<Events> {
    let mut batches = Vec::new();
    lines.for_each(|line| Events::push_to(&mut batches, line));
    batches
}

impl<P: Port> Live<P> {
    /// Answers a post, and as many of the `waiting` ones as fit its batch. Returns the one that does not.
    pub async fn serve(
        &mut self,
        first: Post,
        mut waiting: impl FnMut() -> Option<Post>,
    ) -> Option<Post> {
        let batches = Arc::clone(&first.offer.batches);
        let [events] = &batches[..] else {
            self.answer(vec![first], &batches).await;
            return None;
        };
        let (mut events, mut sharing) = (events.clone(), vec![first]);
        let next = loop {
            match waiting() {
                Some(post) if matches!(&post.offer.batches[..], [more] if events.try_append(more)) =>
                {
                    sharing.push(post);
                }
                next => break next,
            }
        };
        self.answer(sharing, &[events]).await;
        next
    }

    /// Answers the posts whose events are in some batches: one post, or several that share one batch. They are checked
    /// here, because only the publisher knows the schemas that its next batch will name.
    async fn answer(&mut self, posts: Vec<Post>, batches: &[Events]) {
        let terms = match posts.iter().any(|post| post.offer.needs_check()) {
            true => Some(self.terms(batches).await),
            false => None,
        };
        let (count, mut taken) = (posts.len(), Vec::new());
        for Post { offer, answer } in posts {
            let invalid = match &terms {
                Some(Err(error)) => Err(error.clone()),
                Some(Ok(terms)) if offer.needs_check() => self.check(&offer, terms).await.map(Some),
                _ => Ok(None),
            };
            // The client may have left.
            match invalid.map(|invalid| offer.choose(invalid)) {
                Ok(Ok(chosen)) => taken.push((chosen, answer)),
                Ok(Err(invalid)) => drop(answer.send(Ok(Posted::Invalid(invalid)))),
                Err(error) => drop(answer.send(Err(error.into()))),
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
            let _ = answer.send(own.map(|stored| Posted::Stored(Chosen { stored, ..chosen })));
        }
    }

    async fn terms(&mut self, batches: &[Events]) -> Result<Stored, ClientError> {
        self.look_or_end().await?;
        let late = |_| {
            Err(ClientError::unavailable("the stream's schemas have not come in time: try again"))
        };
        timeout(BATCH_TIME, self.preview(batches)).await.unwrap_or_else(late).map_err(explained)
    }

    /// The events of an offer that would be dead letters.
    async fn check(&self, offer: &Offer, terms: &Stored) -> Result<Invalid, ClientError> {
        let bytes: usize = offer.batches.iter().map(|events| events.payload().len()).sum();
        // The cost of a JSON Schema does not follow from the size of an event.
        if bytes <= FEW_BYTES && !terms.schemas.has_schemas() {
            return Ok(Invalid::among(self.plan(), &offer.batches, terms));
        }
        let (plan, batches, terms) =
            (self.plan().clone(), Arc::clone(&offer.batches), terms.clone());
        blocking(move || Invalid::among(&plan, &batches, &terms)).await
    }

    /// Looks at the stream, and ends the generation if the stream is to end.
    ///
    /// # Errors
    /// [`ErrorKind::Ended`] then; those of [`Live::look`].
    pub async fn look_or_end(&mut self) -> Result<(), ClientError> {
        self.look().await?;
        if !self.is_stopping() {
            return Ok(());
        }
        // After a failure the generation stays open, and the next look ends it.
        let _ = self.end().await;
        Err(ClientError::new(ErrorKind::Ended, "the stream was stopped: it takes no more events"))
    }

    /// Sends the batches of requests.
    async fn publish(&mut self, batches: &[Events]) -> Result<Vec<Stored>, PostError> {
        self.look_or_end().await?;
        let mut all = Vec::with_capacity(batches.len());
        for events in batches {
            let late = |_| Err(ClientError::unavailable("no outcome in time"));
            match timeout(BATCH_TIME, self.send(events)).await.unwrap_or_else(late) {
                Ok(stored) => all.push(stored),
                Err(error)
                    if !all.is_empty()
                        || error.kind == ErrorKind::Unavailable && !self.is_open() =>
                {
                    return Err(PostError::Unknown(error));
                }
                Err(error) => return Err(explained(error).into()),
            }
        }
        Ok(all)
    }
}

/// Says what the end of a stream means to a sender.
fn explained(error: ClientError) -> ClientError {
    match error.kind {
        ErrorKind::Ended => {
            ClientError::new(error.kind, format!("{error}: it takes no more events"))
        }
        _ => error,
    }
}
