//! The events of a stream as chunks with named columns.

use std::borrow::Cow;
use std::ops::Range;
use std::rc::Rc;

use bytes::Bytes;
use cortado_types::{Field, Value};

use super::Coding;
use super::builder::Builder;
use super::rows::Chunk;
use crate::error::FinalError;
use crate::stored::{self, StoredBatch};

/// Takes chunks of events.
pub type VisitEvents<'v> = &'v mut dyn FnMut(&EventChunk) -> Result<(), FinalError>;

/// Collects events into chunks.
pub struct EventRows {
    columns: Rc<[Field]>,
    rows: Builder,
    panes: Vec<i64>,
}

impl EventRows {
    /// For events with these columns.
    #[must_use]
    pub fn new(columns: &[Field]) -> Self {
        Self { columns: columns.into(), rows: Builder::new(columns), panes: Vec::new() }
    }

    /// Appends an event; missing values are null. The pane is any number: events of different panes share no state.
    pub fn push<'t>(&mut self, pane: i64, values: impl IntoIterator<Item = Value<'t>>) {
        self.rows.push_values(values.into_iter().chain(std::iter::repeat(Value::Null)));
        self.panes.push(pane);
    }

    /// Its number of events.
    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.rows()
    }

    /// Whether it has no events.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether its events fill a chunk.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.rows.is_full()
    }

    /// Moves its events out.
    pub fn take(&mut self) -> EventChunk {
        EventChunk {
            columns: Rc::clone(&self.columns),
            chunk: self.rows.take(),
            panes: Some(self.panes.drain(..).collect()),
        }
    }
}

/// Some events. Cloning is cheap.
#[derive(Clone, Debug)]
pub struct EventChunk {
    columns: Rc<[Field]>,
    chunk: Chunk,
    /// `None` if all are in one pane.
    panes: Option<Rc<[i64]>>,
}

impl EventChunk {
    /// Rows that are all in one pane.
    pub fn of(columns: &[Field], chunk: Chunk) -> Self {
        Self { columns: columns.into(), chunk, panes: None }
    }

    /// The pane of each event.
    pub fn panes(&self) -> Cow<'_, [i64]> {
        self.panes.as_deref().map_or_else(|| vec![0; self.len()].into(), Cow::Borrowed)
    }

    /// Its number of events.
    #[must_use]
    pub fn len(&self) -> usize {
        self.chunk.rows
    }

    /// Whether it has no events.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Some of its events.
    #[must_use]
    pub fn select(&self, rows: &[u32]) -> Self {
        Self::of(&self.columns, self.chunk.clone().select(rows))
    }

    /// The same events, with the columns of another chunk behind their own.
    #[must_use]
    pub fn beside(mut self, other: Self) -> Self {
        self.columns = self.columns.iter().chain(&*other.columns).cloned().collect();
        self.chunk.vectors.extend(other.chunk.vectors);
        self
    }

    /// Its columns, stored like those of a table; `None` if they are larger than an entry.
    #[must_use]
    pub fn pack(&self, coding: Coding) -> Option<Bytes> {
        let columns = stored::typed(&self.chunk.vectors, &self.columns);
        let (_, block) = stored::pack_within((self.len(), coding), columns, Vec::new(), &mut [])?;
        Some(stored::owned_by(block, 0))
    }

    /// Reads some columns of what [`EventChunk::pack`] has made. Each comes with its place there.
    ///
    /// # Errors
    /// [`FinalError::Damaged`] if the bytes are not those that were written.
    pub fn unpack(
        parts: &dyn Fn(Range<usize>) -> Option<Bytes>,
        wanted: &[(usize, Field)],
    ) -> Result<Self, FinalError> {
        let batch = StoredBatch::open(parts)?;
        let vectors = wanted.iter().map(|(at, field)| batch.column(*at, field.ty).map(Rc::new));
        let chunk = Chunk { rows: batch.rows()?, vectors: vectors.collect::<Result<_, _>>()? };
        Ok(Self::of(&Vec::from_iter(wanted.iter().map(|(_, field)| field.clone())), chunk))
    }

    /// Its columns with these names and types.
    pub fn pick(&self, wanted: &[Field]) -> Result<Chunk, FinalError> {
        let place = |field @ Field { name, ty }: &Field| {
            let place = self.columns.iter().position(|own| own == field);
            place.ok_or_else(|| {
                FinalError::Spec(format!("there is no column '{name}' of type {ty}"))
            })
        };
        Ok(self.chunk.pick(&wanted.iter().map(place).collect::<Result<Vec<_>, _>>()?))
    }
}
