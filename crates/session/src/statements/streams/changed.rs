//! What `INSERT`, `UPDATE` and `DELETE` on a stream share. A query computes rows, which become the lines of the transaction
//! and the rows of `RETURNING`.

use std::sync::Arc;

use cortado_engine::sql::{SqlState, Statement};
use cortado_engine::view::EventColumn;
use cortado_protocol::part::Part;
use cortado_protocol::{Rules, client_key};
use cortado_sdk::publisher::now_ms;
use cortado_sdk::{Error, blocking};
use cortado_stream::SchemaSet;

use crate::files::scratch::TemporaryFiles;
use crate::statements::names::check_target;
use crate::statements::tables::returning::returned_rows;
use crate::streams::events::{Event, Events, Form, Validator};
use crate::streams::lines::{Lines, NewEvents};
use crate::streams::typed::{Packer, TypedEvents};
use crate::tables::Table;
use crate::views::named::NamedStream;
use crate::{Answer, Kind, Port, Rows, Run, local, streams};

/// About the bytes of a compiled schema for each byte of its text.
const COMPILED: usize = 16;

/// A stream that a statement changes, and what it has written so far.
pub(crate) struct ChangedStream {
    pub(super) stream: NamedStream,
    pub(super) validator: Arc<Validator>,
    /// Those of the whole transaction.
    pub(super) lines: Lines,
    /// The events that the earlier statements have among them.
    earlier: u64,
    returned: Option<TypedEvents>,
    checked_at_ms: i64,
}

/// The stream that has a name, unless that stands for something else.
pub(crate) async fn changed_stream(
    run: &mut Run<'_>,
    name: &str,
) -> Result<Option<ChangedStream>, Error> {
    if run.txn.kind_of(name).await? != Some(Kind::Stream) {
        return Ok(None);
    }
    let (port, directory) = run.txn.streams().await?;
    let Some(stream) = directory.readable_stream(&*port, name).await? else { return Ok(None) };
    if run.cx.env.options.detach {
        return Err(Error::coded(
            SqlState::UNSUPPORTED,
            "a change of a stream needs its client until it ends; run it without --detach",
        ));
    }
    check_target(run, stream.target()).await?;
    stream.check_running()?;
    let validator = validator_of(run, port, &stream).await?;
    ChangedStream::begin(run, stream, validator).await.map(Some)
}

/// The catalog names the newest schema set of a stream with an open outbox, so most statements need no request for it.
async fn validator_of(
    run: &mut Run<'_>,
    port: Arc<dyn Port>,
    stream: &NamedStream,
) -> Result<Arc<Validator>, Error> {
    let (job, outbox) = (stream.job(), run.txn.catalog().await?.outbox(stream.job()));
    let (edge, known) = (outbox.next().map(|next| next.edge), &run.txn.shared().validators);
    if let Some((_, validator)) = known
        .get(&job)
        .filter(|(then, known)| Some(*then) == edge && known.set == outbox.fence.schema_set)
    {
        return Ok(validator);
    }
    let (schema, set) = stream.typed_schema(&*port).await?;
    // Older rules do not compare the values of keys.
    if schema.rules < Rules::V3 {
        streams::put_schemas(&*port, job, set.saturating_add(1), schema.files).await?;
        return Err(Error::stale());
    }
    let bytes = schema.text.len() + cortado_protocol::frame::to_postcard(&schema.files).len();
    let validator = blocking(move || {
        let schemas = SchemaSet::compile(&schema.plan, &schema.files, schema.rules);
        Ok(Arc::new(Validator {
            schemas: schemas.map_err(|error| Error::incomplete(error.to_string()))?,
            schema,
            set,
        }))
    });
    let validator = validator.await?;
    edge.into_iter()
        .for_each(|edge| known.insert(job, (edge, Arc::clone(&validator)), COMPILED * bytes));
    Ok(validator)
}

/// An empty part for these columns of events.
pub(super) async fn new_part(
    run: &mut Run<'_>,
    fields: Vec<EventColumn>,
) -> Result<TypedEvents, Error> {
    let id = run.txn.new_id().await?.of_events();
    let part = Part { id, slots: local::SLOTS, width: fields.len() as u16, ..Part::default() };
    let scratch = (TemporaryFiles::new(run.cx.folder(), run.txn.port()), Default::default());
    Ok(TypedEvents {
        fields,
        part,
        blocks: Default::default(),
        owner: client_key(&run.txn.me()),
        scratch,
    })
}

/// Such a part as a table that only this statement has.
pub(super) fn into_table(
    run: &mut Run<'_>,
    name: &str,
    TypedEvents { fields, part, blocks, .. }: TypedEvents,
) -> Table {
    run.txn.keep_private([(part.id, blocks)].into());
    Table::of_part(name, &run.txn.me(), &fields, part)
}

impl ChangedStream {
    /// A stream to which the statement has written nothing.
    pub(super) async fn begin(
        run: &mut Run<'_>,
        stream: NamedStream,
        validator: Arc<Validator>,
    ) -> Result<Self, Error> {
        let lines = run.txn.pending_lines(stream.job(), validator.set)?;
        let lines = lines.unwrap_or_else(|| Lines::new(run.cx.folder(), &validator.schema.plan));
        let mut returned = None;
        if run.cx.statement().and_then(Statement::returning).is_some() {
            returned = Some(new_part(run, validator.schema.columns.typed()).await?);
        }
        let earlier = lines.events;
        Ok(Self { stream, validator, earlier, lines, returned, checked_at_ms: i64::MIN })
    }

    /// Rows as events of this stream that arrive now.
    pub(super) fn events(&self, run: &Run<'_>, results: Vec<Arc<Rows>>, form: Form) -> Events {
        Events {
            validator: Arc::clone(&self.validator),
            results,
            form,
            zone: run.cx.env.variables.zone(),
            arrival_ms: run.txn.now().as_millis() as i64,
            now_ms: now_ms(),
        }
    }

    /// Writes the events that `admit` takes. It sees the lines so far, and may change an event.
    pub(super) async fn write(
        mut self,
        events: Events,
        mut admit: impl FnMut(&Lines, &mut Event) -> Result<bool, Error> + Send + 'static,
    ) -> Result<Self, Error> {
        events
            .work(move |events| {
                let columns = &events.validator.schema.columns;
                let mut packer = self
                    .returned
                    .as_mut()
                    .map(|returned| Packer::new(returned, columns))
                    .transpose()?;
                events.visit(|mut event| {
                    if !admit(&self.lines, &mut event)? {
                        return Ok(());
                    }
                    packer.iter_mut().try_for_each(|packer| packer.push(&event))?;
                    self.lines.push(&event)
                })?;
                packer.into_iter().try_for_each(|mut packer| packer.flush())?;
                Ok(Self { checked_at_ms: self.checked_at_ms.max(events.now_ms), ..self })
            })
            .await
    }

    /// Gives the transaction the events. Without `RETURNING`, the answer names the stream and their number.
    pub(super) async fn finish(
        self,
        run: &mut Run<'_>,
        answer: impl FnOnce(String, u64) -> Answer,
    ) -> Result<Answer, Error> {
        let Self { stream, validator, lines, earlier, returned, checked_at_ms } = self;
        let rows = match returned.map(|returned| into_table(run, &stream.name, returned)) {
            Some(table) => returned_rows(run, &table, &table.content.parts, None).await?,
            None => None,
        };
        let answer = rows.unwrap_or_else(|| answer(stream.name.clone(), lines.events - earlier));
        run.txn
            .hold_events(NewEvents { stream, set: validator.set, checked_at_ms, lines })
            .await
            .map(|()| answer)
    }
}
