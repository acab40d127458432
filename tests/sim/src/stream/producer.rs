//! The program of a producer: it has one of the shipped publishers send a feed, in as many processes as that takes.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::{JobId, Rules};
use cortado_sdk::publisher::generation::BatchSize;
use cortado_sdk::publisher::{self, Events, Live, LiveOptions, Naming};
use cortado_sdk::repeatable::{Numbering, Repeatable};
use cortado_sdk::upload::{PublisherPort, Read, reads_from};
use cortado_sdk::{Error, requests};
use cortado_stream::StreamPlan;
use tokio::sync::{Notify, mpsc};
use tokio::time::sleep;

use super::clock::SENT_AFTER_MS;
use super::feed::{Feed, Line};
use super::published::{Published, Watch};
use super::{letters, posting};
use crate::hosted::{Hosted, Machine, Outside, elapsed, owner_of, with_clock};

/// After these refusals a user starts the publisher again: the stream is not ready, or a coordinator knows more or less
/// of the earlier processes than the one that gave the status.
const PASSING: [&str; 4] =
    ["no schema set yet", "next generation", "other options", "recorded before"];
const DISORDER_MS: i64 = 500;

/// The publisher that a producer uses.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Way {
    /// As for a file.
    #[default]
    Repeatable,
    /// As for posts.
    Live,
    /// As for the dead letters of the stream, which are its feed.
    Replay,
}

/// How a producer behaves.
#[derive(Clone, Copy, Default)]
pub(super) struct Habits {
    pub(super) way: Way,
    /// It does not begin before.
    pub(super) begins: Duration,
    /// The pause after each batch.
    pub(super) pace: Duration,
    /// It goes for good after so many acknowledgements.
    pub(super) leaves: Option<usize>,
    /// It stands still after so many batches, for so long. If it sends many at a time, one of them is missing then.
    pub(super) rests: Option<(usize, Duration)>,
}

/// A client that publishes a feed on the stream `job`.
pub(super) fn producer(
    job: JobId,
    feed: Feed,
    habits: Habits,
    published: &Rc<RefCell<Published>>,
) -> Hosted {
    let (published, leave) = (Rc::clone(published), Rc::new(Notify::new()));
    let number = published.borrow().running;
    published.borrow_mut().running += 1;
    let leaves = habits.leaves.map(|after| (after, Rc::clone(&leave)));
    let watch = Watch { published: Rc::clone(&published), producer: number, leaves };
    let program = async move |machine: Machine| {
        sleep(habits.begins.saturating_sub(elapsed())).await;
        let port = Arc::new(Outside::new(machine.connect(None), owner_of(job)));
        let (rests, done) = (Cell::new(habits.rests), Cell::new(0));
        let mut producer =
            Producer { machine, port, job, number, feed, habits, published, rests, done };
        tokio::select! {
            biased;
            () = leave.notified() => {}
            outcome = Box::pin(producer.run()) => outcome.map_err(|error| format!("producer {number}: {error}"))?,
        }
        producer.published.borrow_mut().running -= 1;
        Ok(())
    };
    Hosted::new(program).watched_by(watch)
}

struct Producer {
    machine: Machine,
    port: Arc<Outside>,
    job: JobId,
    number: usize,
    feed: Feed,
    habits: Habits,
    published: Rc<RefCell<Published>>,
    /// Until it has rested.
    rests: Cell<Option<(usize, Duration)>>,
    /// So many batches are not given to a publisher again, unless that can tell which have arrived.
    done: Cell<usize>,
}

fn may_pass(error: &Error) -> bool {
    matches!(error, Error::NotFound(_))
        || PASSING.iter().any(|text| error.to_string().contains(text))
}

impl Producer {
    async fn run(&mut self) -> Result<(), Error> {
        if self.habits.way == Way::Replay {
            let gather = || letters::gather(&*self.port, self.job);
            let letters = self.machine.insist("gathering dead letters", may_pass, gather).await?;
            self.feed.fill(&letters).map_err(Error::incomplete)?;
        }
        loop {
            let (doing, clock) = (format!("publishing as {}", self.feed.name), self.feed.clock);
            // A post names the time of the clock.
            let later = Duration::from_millis(if self.habits.way == Way::Live {
                SENT_AFTER_MS as u64
            } else {
                0
            });
            let process = || with_clock(move |now| clock.shows(now) + later, self.publish());
            match self.machine.insist(&doing, may_pass, process).await {
                // Its batches name the time at which it was opened, so it needs another name.
                Err(error) if error.to_string().contains("clock") => {
                    self.feed = self.feed.set_right()
                }
                outcome => return outcome,
            }
        }
    }

    async fn publish(&self) -> Result<(), Error> {
        let port = PublisherPort::new(self.port.clone(), self.job, &());
        match self.habits.way {
            Way::Repeatable => self.publish_repeatable().await,
            Way::Live | Way::Replay => self.publish_live(port).await,
        }
    }

    fn payload(&self, lines: &[Line]) -> Bytes {
        self.note_made(lines);
        Bytes::from(String::from_iter(lines.iter().map(|line| line.text() + "\n")))
    }

    fn note_made(&self, lines: &[Line]) {
        let made = lines.iter().map(|line| (line.text(), line.clone()));
        self.published.borrow_mut().made.extend(made);
    }

    /// Its publisher has said that these lines count.
    fn deliver(&self, lines: &[Line]) {
        let payload = self.payload(lines);
        self.published.borrow_mut().delivered.push((self.number, payload));
    }

    async fn pause(&self) {
        if !self.habits.pace.is_zero() {
            sleep(self.habits.pace).await;
        }
    }

    /// Stands still if that is due after so many batches.
    async fn rest(&self, sent: usize) {
        if let Some((_, time)) = self.rests.get().filter(|(after, _)| sent >= *after) {
            self.rests.take();
            sleep(time).await;
        }
    }

    async fn publish_repeatable(&self) -> Result<(), Error> {
        let Feed { name, backfill, .. } = &self.feed;
        let mut publisher =
            Repeatable::open(self.port.clone(), self.job, name, *backfill, BatchSize::Bulk, &())
                .await?;
        loop {
            let (numbering, (sender, reads)) = (publisher.numbering().await?, mpsc::channel(1));
            let has_ended = tokio::select! {
                biased;
                Err(error) = self.make(numbering, sender) => return Err(error),
                sent = publisher.send(reads_from(reads)) => sent?,
            };
            if has_ended {
                self.feed.batches().for_each(|(lines, _)| self.deliver(lines));
                return Ok(());
            }
        }
    }

    /// Makes the batches of one generation, until the upload wants no more.
    async fn make(
        &self,
        mut numbering: Numbering,
        sender: mpsc::Sender<Read>,
    ) -> Result<(), Error> {
        let (sent_at_ms, mut missing, mut is_left) = (self.feed.sent_at_ms(), None, false);
        for (at, (lines, low_ms)) in self.feed.batches().enumerate() {
            if numbering.counts_already() {
                continue;
            }
            match numbering.batch(self.payload(lines), *low_ms, sent_at_ms)? {
                None => {
                    is_left = true;
                    break;
                }
                Some(Read::Known { .. }) => continue,
                read if self.rests.get().is_some_and(|(after, _)| at == after / 2) => {
                    missing = read
                }
                Some(read) => drop(sender.send(read).await),
            }
            self.pause().await;
            self.rest(at).await;
            if sender.is_closed() {
                return Ok(());
            }
        }
        self.rest(usize::MAX).await;
        let last = (!is_left).then(|| numbering.last(sent_at_ms)).transpose()?;
        for read in missing.into_iter().chain(last) {
            let _ = sender.send(read).await;
        }
        Ok(())
    }

    async fn publish_live(&self, port: PublisherPort<'_>) -> Result<(), Error> {
        let text = requests::spec(&*self.port, self.job).await?.plan_toml;
        let plan = StreamPlan::parse(&text).expect("a node took the plan");
        let (name, backfill) = (self.feed.name.clone(), self.feed.backfill);
        let options =
            LiveOptions { name, naming: Naming::Numbered, backfill, disorder_ms: DISORDER_MS };
        let mut live = Live::new(port, plan.clone(), options);
        self.published.borrow_mut().retired_ms.remove(&self.number);
        for (at, (lines, low_ms)) in self.feed.batches().enumerate().skip(self.done.get()) {
            if self.habits.way == Way::Live {
                let earlier = self.feed.batches().nth(at / 3).map_or(&[][..], |(lines, _)| lines);
                self.post(&mut live, &plan, &posting::with_retries(lines, earlier, *low_ms))
                    .await?;
            } else {
                let mut events = Events::default();
                for text in String::from_utf8_lossy(&self.payload(lines)).lines() {
                    events.push(publisher::Line::new(&plan, Rules::NEWEST, text.as_bytes()));
                }
                live.send_dated(&events, Some(self.feed.sent_at_ms())).await?;
                self.deliver(lines);
            }
            self.done.set(at + 1);
            self.pause().await;
            self.rest(at).await;
        }
        Ok(live.end().await?)
    }

    async fn post(
        &self,
        live: &mut Live<PublisherPort<'_>>,
        plan: &StreamPlan,
        lines: &[Line],
    ) -> Result<(), Error> {
        self.note_made(lines);
        let retired_ms = self.published.borrow().retired_ms.get(&self.number).copied();
        let mut answers = posting::post(live, plan, lines).await?;
        answers.iter_mut().for_each(|answer| answer.retired_ms = retired_ms);
        self.published.borrow_mut().answers.append(&mut answers);
        Ok(())
    }
}
