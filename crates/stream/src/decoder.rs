//! Decodes stored events into the engine's columns.

use cortado_engine::DeltaError;
use cortado_engine::view::{EventChunk, EventColumn, EventRows, Value};
use cortado_json::Document;

use crate::plan::{Column, Columns};

/// Collects some columns of events. A value that does not fit is null: its event is older than the column.
pub struct Decoder<'c> {
    inputs: Vec<Input<'c>>,
    rows: EventRows,
    /// The memory for the next event.
    spare: Document<'static>,
}

/// A column that is decoded.
struct Input<'c> {
    column: &'c Column,
    is_time: bool,
    buffer: Vec<u8>,
}

impl<'c> Decoder<'c> {
    /// A decoder of the wanted ones among a stream's columns.
    ///
    /// # Errors
    /// If the stream lacks one of them, or has it with another type.
    pub fn new(columns: &'c Columns, wanted: &[EventColumn]) -> Result<Self, String> {
        let input = |wanted: &EventColumn| {
            let is_time = columns.time() == Some(&wanted.name);
            Ok(Input { column: columns.input(wanted)?, is_time, buffer: Vec::new() })
        };
        let inputs = wanted.iter().map(input).collect::<Result<_, String>>()?;
        Ok(Self { inputs, rows: EventRows::new(wanted), spare: Document::exact() })
    }

    /// Adds the event with this time and this line.
    ///
    /// # Errors
    /// If the line is no JSON.
    pub fn push(&mut self, pane: i64, at_ms: i64, line: &[u8]) -> Result<(), DeltaError> {
        if self.inputs.is_empty() {
            self.rows.push(pane, std::iter::empty());
            return Ok(());
        }
        let mut document = std::mem::replace(&mut self.spare, Document::exact());
        let event = document.read(line).map_err(|_| DeltaError::Malformed("line of an event"))?;
        let values = self.inputs.iter_mut().map(|input| {
            let value = input.column.read(event, &mut input.buffer).unwrap_or(Value::Null);
            if input.is_time { time_of(value, at_ms) } else { value }
        });
        self.rows.push(pane, values);
        self.spare = document.recycle();
        Ok(())
    }

    /// Whether the events should be taken before the next one is added.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.rows.is_full()
    }

    /// Whether it has no events.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Takes the events that were added.
    pub fn take(&mut self) -> EventChunk {
        self.rows.take()
    }
}

/// The event's time, with the digits below a millisecond that its field has.
fn time_of(field: Value<'_>, at_ms: i64) -> Value<'_> {
    match (field, Value::of_unix_ms(at_ms), Value::of_unix_ms(at_ms.saturating_add(1))) {
        (Value::Number(exact), Value::Number(from), Value::Number(to))
            if (from..to).contains(&exact) =>
        {
            Value::Number(exact)
        }
        (_, time, _) => time,
    }
}
