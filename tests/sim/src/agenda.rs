//! The events that have not happened yet, by time and then by number.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

use crate::event::Event;

/// The queue of future events. Events are large, so the heap moves only their places.
#[derive(Default)]
pub(crate) struct Agenda {
    /// Time, number, and place in `events`.
    order: BinaryHeap<Reverse<(Duration, u64, usize)>>,
    events: Vec<Option<Event>>,
    /// Places in `events` that `order` does not name.
    free: Vec<usize>,
}

impl Agenda {
    pub(crate) fn push(&mut self, at: Duration, number: u64, event: Event) {
        let place = self.free.pop().unwrap_or_else(|| {
            self.events.push(None);
            self.events.len() - 1
        });
        self.events[place] = Some(event);
        self.order.push(Reverse((at, number, place)));
    }

    /// Removes the next event; returns it with its time and number.
    pub(crate) fn pop(&mut self) -> Option<(Duration, u64, Event)> {
        loop {
            let Reverse((at, number, place)) = self.order.pop()?;
            self.free.push(place);
            if let Some(event) = self.events[place].take() {
                return Some((at, number, event));
            }
        }
    }

    /// Drops some events.
    pub(crate) fn cancel(&mut self, which: impl Fn(&Event) -> bool) {
        for event in &mut self.events {
            event.take_if(|event| which(event));
        }
    }
}
