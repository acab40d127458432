//! The events of a statement as the blocks of a table, with the values that a scan of the stream would give.

use std::collections::BTreeMap;

use cortado_engine::view::{EventColumn, pack_chunks};
use cortado_engine::{Block, FinalError, Spool};
use cortado_protocol::part::Part;
use cortado_sdk::Error;
use cortado_stream::{Columns, Decoder};

use super::events::Event;
use crate::files::scratch::TemporaryFiles;
use crate::local::{add_block, failed};

/// A part that is being written.
pub(crate) struct TypedEvents {
    pub(crate) fields: Vec<EventColumn>,
    pub(crate) part: Part,
    pub(crate) blocks: BTreeMap<u64, Block>,
    /// The key of the client that reads it.
    pub(crate) owner: u64,
    /// For all blocks but the first.
    pub(crate) scratch: (TemporaryFiles, Spool),
}

/// Takes events for such a part.
pub(crate) struct Packer<'p> {
    to: &'p mut TypedEvents,
    decoder: Decoder<'p>,
}

impl<'p> Packer<'p> {
    pub(crate) fn new(to: &'p mut TypedEvents, columns: &'p Columns) -> Result<Self, Error> {
        Ok(Self {
            decoder: Decoder::new(columns, &to.fields).map_err(|error| failed(error.into()))?,
            to,
        })
    }

    pub(crate) fn push(&mut self, event: &Event) -> Result<(), Error> {
        self.decoder
            .push_target(&event.target, &event.json)
            .map_err(|error| failed(error.into()))?;
        if self.decoder.is_full() { self.flush() } else { Ok(()) }
    }

    pub(crate) fn flush(&mut self) -> Result<(), Error> {
        if self.decoder.is_empty() {
            return Ok(());
        }
        let (TypedEvents { fields, part, blocks, owner, scratch }, events) =
            (&mut *self.to, self.decoder.take());
        let keep = |tally, bytes| -> Result<(), FinalError> {
            let block = Block::from(bytes);
            if part.blocks > 0 {
                scratch.1.evict(&scratch.0, &block)?;
            }
            add_block(part, blocks, tally, block);
            Ok(())
        };
        pack_chunks(|take| take(events.pick(fields)?), fields, *owner, keep).map_err(failed)
    }
}
