//! What each event alone would add to a view.

use std::ops::Range;

use cortado_engine::FinalError;
use cortado_engine::view::{Folder, View};
use cortado_protocol::stream::StoredEvent;
use cortado_stream::{Columns, Decoder};
use hashbrown::HashMap;

/// The state of one row over one event.
pub(super) struct Partial {
    /// The number of the event.
    pub(super) event: usize,
    /// The place in [`Partials::states`].
    pub(super) state: Range<usize>,
}

/// For each key of a view, the states of its single events.
pub struct Partials<'v> {
    pub(super) view: &'v View,
    decoder: Decoder<'v>,
    folder: Folder<'v>,
    events: i64,
    /// By the encoded key of their row.
    pub(super) by_key: HashMap<Vec<u8>, Vec<Partial>>,
    pub(super) states: Vec<u8>,
    /// The events for which an expression fails.
    pub(super) failed: Vec<usize>,
    /// The other events with a value that does not fit its column.
    pub(super) misfits: Vec<usize>,
}

impl<'v> Partials<'v> {
    /// Those of no events.
    ///
    /// # Errors
    /// If the view does not fit the stream's columns.
    pub fn new(view: &'v View, columns: &'v Columns) -> Result<Self, FinalError> {
        Ok(Self {
            view,
            decoder: Decoder::new(columns, view.inputs())?,
            folder: view.folder()?,
            events: 0,
            by_key: HashMap::new(),
            states: Vec::new(),
            failed: Vec::new(),
            misfits: Vec::new(),
        })
    }

    /// Adds the next events, in the same order as to [`KeptEvents`](super::KeptEvents).
    ///
    /// # Errors
    /// If one of them is not valid.
    pub fn add(&mut self, events: &[StoredEvent]) -> Result<(), FinalError> {
        for (number, event) in (1..).zip(events) {
            // Each event has a pane of its own, so the engine merges no states.
            if !event.raw.is_empty() {
                self.decoder.push(self.events, event.at_ms, &event.raw)?;
            }
            self.events += 1;
            if self.decoder.is_full() || number == events.len() && !self.decoder.is_empty() {
                self.fold()?;
            }
        }
        Ok(())
    }

    fn fold(&mut self) -> Result<(), FinalError> {
        let (events, mut misfits) = self.decoder.take_with_misfits();
        self.folder.add(&events, &mut |key, event, state| {
            let start = self.states.len();
            self.states.extend_from_slice(state);
            let partials = self.by_key.entry_ref(key).or_insert_with(|| Vec::with_capacity(1));
            partials.push(Partial { event: event as usize, state: start..self.states.len() });
        })?;
        misfits.dedup_by_key(|misfit| misfit.event);
        misfits.retain(|misfit| !self.folder.has_left_out(misfit.event));
        self.misfits.extend(misfits.iter().map(|misfit| misfit.pane as usize));
        self.failed.extend(self.folder.take_failed().0.into_keys().map(|event| event as usize));
        Ok(())
    }
}
