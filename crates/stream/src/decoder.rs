//! Decodes stored events into the engine's columns.

use cortado_engine::view::{EventChunk, EventColumn, EventRows, Value, ValueReader};
use cortado_engine::{CompileError, DeltaError, Type};
use cortado_json::Document;
use cortado_protocol::{content_hash, frame};

use crate::carried::Cell;
use crate::event::Fact;
use crate::plan::{Column, Columns, StreamPlan, time_of};
use crate::statement::Target;

/// How the name of a [`misfit_marker`] begins.
const MARKER: &str = "misfit of ";

/// A column that is true where the column with this name has a stored value that does not fit, and null elsewhere.
/// A scan can read it.
#[must_use]
pub fn misfit_marker(column: &str) -> EventColumn {
    EventColumn { name: format!("{MARKER}{column}"), ty: Type::Bool }
}

/// The columns by which a correction finds its events: the id, the time and the horizon in milliseconds, and the line.
#[must_use]
pub fn hidden_columns() -> [EventColumn; 4] {
    [("id", Type::Text), ("time", Type::Int), ("horizon", Type::Int), ("line", Type::Text)]
        .map(|(name, ty)| EventColumn { name: format!("#event {name}"), ty })
}

/// What SQL reads of a stream that declares no columns: the id, the time and the JSON of each event.
#[must_use]
pub fn implied_columns() -> [EventColumn; 3] {
    [("id", Type::Text), ("time", Type::Timestamp), ("event", Type::Text)]
        .map(|(name, ty)| EventColumn { name: name.to_owned(), ty })
}

/// The columns that parts store: all of a stream, and the markers of those that it did not begin with.
pub(crate) fn stored_columns(plan: &StreamPlan, columns: &Columns) -> Vec<EventColumn> {
    if !plan.has_columns() {
        let [_, time, _] = implied_columns();
        return vec![time];
    }
    let is_added = |column: &&Column| {
        plan.columns().get(column.name()).is_none_or(|first| first.path() != column.path())
    };
    let markers = columns.iter().filter(is_added).map(|column| misfit_marker(column.name()));
    columns.typed().into_iter().chain(markers).collect()
}

/// A hash of all that decides the values of a column or a marker.
pub(crate) fn signature(columns: &Columns, wanted: &EventColumn) -> u64 {
    let marked = || columns.get(wanted.name.strip_prefix(MARKER)?);
    let definition = columns.get(&wanted.name).or_else(marked).map(Column::definition);
    content_hash(&frame::to_postcard(&(&wanted.name, definition)))
}

/// A hash of the columns that new parts store.
#[must_use]
pub fn layout_of(plan: &StreamPlan, columns: &Columns) -> u64 {
    stored_columns(plan, columns)
        .iter()
        .fold(0, |all, column| all.wrapping_add(signature(columns, column)))
}

/// A stored value that does not fit its column.
pub struct Misfit<'c> {
    /// The number of its event in the chunk.
    pub event: usize,
    /// The start of that event's pane.
    pub pane: i64,
    /// The column.
    pub column: &'c Column,
}

/// Collects some columns of events. A value that does not fit is null: its event is older than the column.
pub struct Decoder<'c> {
    inputs: Vec<Input<'c>>,
    /// The places of the wanted ones among the [`hidden_columns`] and the [`implied_columns`]. They follow the inputs.
    hidden: Vec<usize>,
    rows: EventRows,
    misfits: Vec<Misfit<'c>>,
    /// The memory for the next event.
    spare: Document<'static>,
    /// The layout whose carried values serve all inputs, if there is one, and the number of cells that these need.
    layout: Option<(u64, usize)>,
    cells: Vec<Cell>,
}

/// A column that is decoded.
struct Input<'c> {
    column: &'c Column,
    /// Its place among the stream's columns.
    place: usize,
    reader: ValueReader,
    is_time: bool,
    /// Whether its [`misfit_marker`] is wanted instead of its value.
    is_marker: bool,
    buffer: Vec<u8>,
}

impl<'c> Decoder<'c> {
    /// A decoder of the wanted ones among a stream's columns.
    ///
    /// # Errors
    /// If the stream lacks one of them, or can't read it with the wanted type.
    pub fn new(columns: &'c Columns, wanted: &[EventColumn]) -> Result<Self, CompileError> {
        let input = |wanted: &EventColumn| {
            let is_time = columns.time() == Some(&wanted.name);
            let marked = wanted.name.strip_prefix(MARKER).and_then(|name| columns.get(name));
            let (column, is_marker) = match (columns.input(wanted), marked) {
                (Err(_), Some(marked)) if wanted.ty == Type::Bool => (marked, true),
                (column, _) => (column?, false),
            };
            let reader = column.reader_for(wanted.ty);
            let place = columns.iter().take_while(|other| other.name() != column.name()).count();
            Ok(Input { column, place, reader, is_time, is_marker, buffer: Vec::new() })
        };
        let implied = implied_columns().into_iter().filter(|_| columns.iter().len() == 0);
        let all = Vec::from_iter(hidden_columns().into_iter().chain(implied));
        let place = |column: &EventColumn| {
            all.iter()
                .position(|other| other == column)
                .filter(|_| columns.get(&column.name).is_none())
        };
        let mut wanted = wanted.to_vec();
        wanted.sort_by_key(place);
        let declared = wanted.iter().filter(|column| place(column).is_none());
        let inputs: Vec<_> = declared.map(input).collect::<Result<_, CompileError>>()?;
        let is_widened = inputs.iter().any(|input| input.reader.ty() != input.column.ty());
        let cells = inputs.iter().map(|input| input.place + 1).max().filter(|_| !is_widened);
        let layout = cells.map(|cells| (columns.layout(), cells));
        let (hidden, rows) = (wanted.iter().filter_map(place).collect(), EventRows::new(&wanted));
        let (misfits, spare, cells) = (Vec::new(), Document::exact(), Vec::new());
        Ok(Self { inputs, hidden, rows, misfits, spare, layout, cells })
    }

    /// Adds the event with this time and this line.
    ///
    /// # Errors
    /// If the line is no JSON.
    pub fn push(&mut self, pane: i64, at_ms: i64, line: &[u8]) -> Result<(), DeltaError> {
        self.push_fact(pane, &Fact::new("", at_ms, 0, 0), line)
    }

    /// The same, with the facts that hidden columns need. It parses the line only if the event carries no values.
    ///
    /// # Errors
    /// Like [`Decoder::push`].
    pub fn push_fact(&mut self, pane: i64, fact: &Fact<'_>, line: &[u8]) -> Result<(), DeltaError> {
        let (at_ms, horizon) =
            (fact.at_ms, fact.horizon_ms.map_or(Value::Null, |ms| Value::Number(ms.into())));
        let (id, json) = (Value::Text(fact.id.as_bytes()), Value::Text(line));
        let hidden =
            [id, Value::Number(at_ms.into()), horizon, json, id, Value::of_unix_ms(at_ms), json];
        let hidden = self.hidden.iter().map(|at| hidden[*at]);
        if self.inputs.is_empty() {
            self.rows.push(pane, hidden);
            return Ok(());
        }
        if let Some((_, cells)) = self.layout.filter(|(layout, _)| *layout == fact.carried.layout)
            && fact.carried.decode(cells, &mut self.cells).is_some()
        {
            let mut fit = true;
            let values = self.inputs.iter().map(|input| {
                let value = self.cells[input.place].value(input.column.ty(), at_ms, line);
                fit &= value.is_some();
                let value = value.filter(|_| !input.is_marker).unwrap_or(Value::Null);
                if input.is_time { time_of(value, at_ms) } else { value }
            });
            self.rows.push(pane, values.chain(hidden));
            return if fit { Ok(()) } else { Err(DeltaError::Malformed("values of an event")) };
        }
        let mut document = std::mem::replace(&mut self.spare, Document::exact());
        let event = document.read(line).map_err(|_| DeltaError::Malformed("line of an event"))?;

        let number = self.rows.len();
        let values = self.inputs.iter_mut().map(|input| {
            match input.column.read_with(&input.reader, event, &mut input.buffer) {
                value if input.is_time => time_of(value.unwrap_or(Value::Null), at_ms),
                value if input.is_marker => value.map_or(Value::Number(1), |_| Value::Null),
                Some(value) => value,
                None => {
                    self.misfits.push(Misfit { event: number, pane, column: input.column });
                    Value::Null
                }
            }
        });
        self.rows.push(pane, values.chain(hidden));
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
        self.take_with_misfits().0
    }

    /// The same, and the values that became null, in the order of their events.
    pub fn take_with_misfits(&mut self) -> (EventChunk, Vec<Misfit<'c>>) {
        (self.rows.take(), std::mem::take(&mut self.misfits))
    }

    /// Adds an event of a statement.
    ///
    /// # Errors
    /// If the line is no JSON.
    pub fn push_target(&mut self, target: &Target, line: &[u8]) -> Result<(), DeltaError> {
        let fact = Fact::new(&target.id, target.at_ms, 0, 0);
        self.push_fact(0, &Fact { horizon_ms: target.horizon_ms, ..fact }, line)
    }
}
