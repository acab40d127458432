//! The latest events of this node. The request `Log` of clients (`cortado log`) reads them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cortado_protocol::event::{Event, Happening};
use cortado_protocol::limits::{EVENTS_KEPT, EVENTS_PER_ANSWER};
use tokio::sync::watch;

use crate::system::clock::unix_ms;

/// Longest wait for a new event.
const WAIT_LIMIT: Duration = Duration::from_secs(5);

/// The events of one run of a node, the newest [`EVENTS_KEPT`] of them. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct History {
    boot: u64,
    kept: watch::Sender<Kept>,
}

#[derive(Debug, Default)]
struct Kept {
    events: VecDeque<Event>,
    /// Number of the newest event.
    newest: u64,
    counts: BTreeMap<&'static str, u64>,
}

impl History {
    /// Starts without events. `boot` (the generation) identifies this run of the node.
    pub(crate) fn new(boot: u64) -> Self {
        Self { boot, kept: watch::Sender::default() }
    }

    /// Keeps an event and logs it.
    pub(crate) fn record(&self, what: Happening) {
        tracing::info!(event = what.name(), "{what}");
        self.kept.send_modify(|Kept { events, newest, counts }| {
            *counts.entry(what.name()).or_default() += 1;
            *newest += 1;
            if events.len() == EVENTS_KEPT {
                events.pop_front();
            }
            events.push_back(Event { number: *newest, unix_ms: unix_ms(), what });
        });
    }

    /// How often each kind of event was recorded.
    pub(crate) fn counts(&self) -> BTreeMap<&'static str, u64> {
        self.kept.borrow().counts.clone()
    }

    /// This run's boot, and the events after a number, oldest first; all events if the number belongs to another
    /// run. If there is none, waits for one up to `wait` (5 s at most).
    pub(crate) async fn after(&self, boot: u64, number: u64, wait: Duration) -> (u64, Vec<Event>) {
        let number = if boot == self.boot { number } else { 0 };
        let mut kept = self.kept.subscribe();
        let news = kept.wait_for(|kept| kept.newest > number);
        // Neither a timeout nor the node's end changes the answer.
        let _ = tokio::time::timeout(wait.min(WAIT_LIMIT), news).await;
        let kept = kept.borrow();
        let events = kept.events.iter().filter(|event| event.number > number);
        (self.boot, events.take(EVENTS_PER_ANSWER).cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn down(number: usize) -> Happening {
        Happening::MemberDown(format!("node-{number}").parse().unwrap())
    }

    async fn numbers(history: &History, boot: u64, after: u64, wait: Duration) -> Vec<u64> {
        match history.after(boot, after, wait).await {
            (7, events) => events.iter().map(|e| e.number).collect(),
            other => panic!("{other:?}"),
        }
    }

    #[tokio::test]
    async fn the_oldest_events_are_dropped_and_none_is_returned_twice() {
        let history = History::new(7);
        assert!(numbers(&history, 0, 0, Duration::ZERO).await.is_empty());
        (1..=EVENTS_KEPT + 10).for_each(|number| history.record(down(number)));
        let first = numbers(&history, 0, 0, Duration::ZERO).await;
        assert_eq!((first[0], first.len()), (11, EVENTS_PER_ANSWER));
        let newest = (EVENTS_KEPT + 10) as u64;
        assert_eq!(numbers(&history, 7, newest - 1, Duration::ZERO).await, [newest]);
        assert_eq!(numbers(&history, 6, newest, Duration::ZERO).await, first, "of another run");
    }

    #[tokio::test]
    async fn a_waiting_reader_gets_a_new_event_at_once() {
        let history = History::new(7);
        let waiting = {
            let history = history.clone();
            tokio::spawn(async move { numbers(&history, 7, 0, Duration::from_secs(3600)).await })
        };
        history.record(down(1));
        assert_eq!(waiting.await.unwrap(), [1]);
    }
}
