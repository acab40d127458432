//! How a publisher opens its edge, and how it goes on in the next generation or under another name.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::ClientResponse;
use cortado_protocol::stream::{Publisher, StreamResponse, StreamStatus};

use super::letters::Letters;
use super::publisher::{Publishing, SimPublisher};

/// Pause before a question that a coordinator could not answer yet.
const PAUSE: Duration = Duration::from_millis(300);

/// Why a publisher is not opened although it may be: windows were retired, and generations begin with a later one
/// since; or the process before has opened it with other options.
const OUTDATED: [&str; 3] = ["next generation", "other options", "recorded before"];

impl SimPublisher {
    pub(crate) fn on_response(&mut self, now: Duration, response: ClientResponse, tail: &Bytes) {
        let answered = self.asking.answered(now, &response);
        if let Some(letters) = &mut self.letters {
            self.failed = letters.take(&response, tail).err();
            if let Some(letters) = self.letters.take_if(|letters| letters.request().is_none()) {
                self.replay(&letters);
            }
            return;
        }
        let follows = matches!(self.step, Publishing::Follow(_));
        match answered {
            Ok(true) => self.on_answer(now, response),
            // The next generation may be open already.
            Ok(false) if follows => self.step = Publishing::Look,
            Ok(false) => {}
            // The stream takes no new generation.
            Err(message) if follows && message.contains("is to end") => {
                (self.watches, self.step) = (false, Publishing::Send);
            }
            // It had ended, and the process that resumed it did not know.
            Err(message) if message.contains("done") || message.contains("is to end") => {
                self.step = Publishing::Over;
            }
            Err(message) if OUTDATED.iter().any(|text| message.contains(text)) => {
                self.asking.rest_until = now + PAUSE;
                self.step = Publishing::Look;
            }
            Err(message) if message.contains("clock") => self.set_clock(),
            Err(message) => self.failed = Some(message),
        }
    }

    fn on_answer(&mut self, now: Duration, response: ClientResponse) {
        match (&mut self.step, response) {
            (step, ClientResponse::Stream(StreamResponse::Status(status))) => match step {
                Publishing::Look => self.look(now, &status),
                Publishing::Send => {
                    self.set = self.set.max(status.schema_set.unwrap_or_default());
                }
                Publishing::Follow(None) => self.follow(now, &status),
                Publishing::Refused => self.return_after(&status),
                _ => {}
            },
            (Publishing::Open, ClientResponse::Status(_)) => {
                self.feed.learned.is_open.store(true, Relaxed);
                self.todo = (0..=self.feed.end()).collect();
                self.step = Publishing::Compare { from: 0 };
            }
            (Publishing::Follow(Some(next)), ClientResponse::Status(_)) => {
                let next = self.feed.follow(next);
                // Now it ends this one, unless it goes for good in between.
                next.learned.is_left.store(self.leaves.is_some(), Relaxed);
                self.todo = [self.feed.end()].into();
                self.step = match self.leaves {
                    Some(_) => Publishing::Over,
                    None => Publishing::Send,
                };
            }
            (Publishing::Compare { from }, ClientResponse::Coverage(there)) => {
                there.batches.iter().for_each(|(number, _)| {
                    self.todo.remove(number);
                });
                match there.next {
                    Some(next) => *from = next,
                    None if self.todo.is_empty() => self.finish(),
                    None => self.step = Publishing::Send,
                }
            }
            _ => {}
        }
    }

    /// Looks for the generation to open, and for the schema set that its batches name.
    fn look(&mut self, now: Duration, status: &StreamStatus) {
        let (own, learned) = (self.feed.publisher(), &self.feed.learned);
        let of_name = || status.publishers.iter().map(|listed| &listed.publisher);
        let of_name = || of_name().filter(|publisher| publisher.name == own.name);
        // The process before may have opened the next generation.
        if let Some(next) = of_name().find(|publisher| publisher.generation > own.generation) {
            self.feed.follow(next);
        }
        let known = of_name().find(|publisher| publisher.generation == own.generation);
        match status.schema_set {
            _ if learned.is_open.load(Relaxed) && known.is_none() => {
                if status.retired.is_some_and(|retired| retired.publishers > 0) {
                    // It has ended, or was sealed, and nothing of it is kept.
                    return self.finish();
                }
                // A coordinator that others do not see does not know of it.
                self.asking.rest_until = now + PAUSE;
            }
            Some(set) => {
                self.set = set;
                if known.is_none() {
                    learned.generation.fetch_max(status.next_generation(&own.name), Relaxed);
                }
                learned.set.store(known.map_or(set, |known| known.schema_set), Relaxed);
                self.feed.open(now, known);
                self.step = Publishing::Open;
            }
            None => self.asking.rest_until = now + Duration::from_millis(100),
        }
    }

    /// Looks for the next generation, which will name the newest schema set.
    fn follow(&mut self, now: Duration, status: &StreamStatus) {
        if status.stopping || status.ended {
            // The stream takes no new generation, and may have retired this one.
            (self.watches, self.step) = (false, Publishing::Send);
            return;
        }
        let own = self.feed.publisher();
        if status.publishers.iter().all(|listed| listed.publisher.edge() != own.edge()) {
            // A coordinator that others do not see would open a generation that there is already.
            self.asking.rest_until = now + PAUSE;
            return;
        }
        self.step = Publishing::Follow(Some(Publisher {
            generation: status.next_generation(&own.name),
            schema_set: status.schema_set.unwrap_or(own.schema_set),
            skip: own.skip + self.feed.learned.sent.load(Relaxed),
            ..own
        }));
    }

    /// Goes on after it was silent, in the next generation if this one was sealed.
    fn return_after(&mut self, status: &StreamStatus) {
        let own = self.feed.publisher();
        let known = status.publishers.iter().find(|listed| listed.publisher.edge() == own.edge());
        let is_open = !status.ended && !status.stopping && self.leaves.is_none();
        match known.and_then(|known| known.sealed.as_ref()).filter(|_| is_open) {
            Some(seal) => {
                let generation = status.next_generation(&own.name);
                self.go_on(self.feed.after(seal, generation));
            }
            None if known.is_none_or(|known| known.ended) => self.finish(),
            None => self.step = Publishing::Send,
        }
    }

    /// Sends the dead letters that it has gathered, if there are any.
    fn replay(&mut self, letters: &Letters) {
        let next = self.feed.of_letters(&letters.lines, self.life);
        match next {
            Ok(Some(next)) => self.go_on(next),
            Ok(None) => self.step = Publishing::Over,
            Err(message) => self.failed = Some(message),
        }
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::JobId;

    use super::*;
    use crate::Scenario;
    use crate::stream::feed::Feed;

    #[test]
    fn a_publisher_waits_for_no_next_generation_of_a_stream_that_has_ended() {
        let feed = Feed::drawn(1, 0, &Scenario::drawn(1));
        let mut publisher = SimPublisher::new(JobId::v7(0, 0), feed, None, Duration::ZERO);
        (publisher.watches, publisher.step) = (true, Publishing::Follow(None));

        // The stream has retired the publisher, so the status does not name it.
        publisher.follow(Duration::ZERO, &StreamStatus { ended: true, ..StreamStatus::default() });

        assert!(matches!(publisher.step, Publishing::Send) && !publisher.watches);
    }
}
