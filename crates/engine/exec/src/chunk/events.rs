//! The events of a stream as chunks with named columns.

use std::rc::Rc;

use cortado_types::{Field, Value};

use super::builder::Builder;
use super::rows::Chunk;
use crate::error::FinalError;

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
            panes: self.panes.drain(..).collect(),
        }
    }
}

/// Some events. Cloning is cheap.
#[derive(Clone, Debug)]
pub struct EventChunk {
    columns: Rc<[Field]>,
    chunk: Chunk,
    pub panes: Rc<[i64]>,
}

impl EventChunk {
    /// Rows that are all in one pane.
    pub fn of(columns: &[Field], chunk: Chunk) -> Self {
        Self { columns: columns.into(), panes: vec![0; chunk.rows].into(), chunk }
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
