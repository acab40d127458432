//! Lists the tables, streams and views with their definitions, for the system relations.
//!
//! As in PostgreSQL, a transaction does not depend on what it reads there. Otherwise any `CREATE` would be in conflict with all
//! transactions in which a driver has looked for a table.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cortado_engine::Type;
use cortado_engine::sql::{Constraints, Declared, HIDDEN, NamedQuery, StoredColumn};
use cortado_protocol::catalog::{NameId, Object, ObjectKind};
use cortado_sdk::Error;
use cortado_stream::{Column, implied_columns};
use futures_util::{StreamExt, stream};

use super::Transaction;
use crate::system::{Entry, Holders, Layout, Schema, Shape, Shapes};
use crate::tables::position::Position;
use crate::tables::{Extras, definition_of};
use crate::tables::{Listed, plain_columns};
use crate::views::named::{NamedStream, NamedView};
use crate::views::plain::PlainView;
use crate::{Kind, Port};

/// Definitions of streams or views that are fetched at the same time.
const AT_ONCE: usize = 16;

/// What a session sees.
#[derive(Default)]
pub(crate) struct Entries {
    pub(crate) by_id: BTreeMap<NameId, Entry>,
    /// The definitions that the next list need not read again.
    pub(crate) shapes: Shapes,
    /// Why some have no columns.
    pub(crate) warnings: Vec<String>,
}

impl Entries {
    /// `None` if it was dropped since it was listed. One that is damaged hides no others.
    fn checked(
        &mut self,
        key: Option<(NameId, u64)>,
        shape: Result<Option<Arc<Shape>>, Error>,
    ) -> Result<Option<Arc<Shape>>, Error> {
        match shape {
            Ok(shape) => {
                self.shapes.extend(key.zip(shape.clone()));
                Ok(shape)
            }
            Err(Error::NotFound(_)) => Ok(None),
            Err(Error::Incomplete(why)) => {
                self.warnings.push(why.message);
                Ok(Some(Arc::default()))
            }
            Err(error) => Err(error),
        }
    }
}

impl Transaction {
    /// Lists all. Of the definitions it reads only those of streams, and those that are not `known`.
    pub(crate) async fn entries(&mut self, known: &Shapes) -> Result<Entries, Error> {
        let (transaction, me, mut all) =
            (self.catalog().await?.clone(), self.me(), Entries::default());
        let access = self.access().await?;
        let is_shown = |object: &&Object| {
            object.exists && !object.name.starts_with(HIDDEN) && access.lists((*object).into())
        };
        let mut objects = Vec::from_iter(transaction.objects().filter(is_shown));
        // A list has the contents of objects that follow each other by name.
        objects.sort_by_key(|object| &object.name);
        if self.remote.is_some() {
            let own = objects.iter().filter(|object| object.owner == me);
            let own = own.map(|object| object.name.clone()).collect();
            self.add_streams(known, own, &mut all).await?;
        }
        let (mut namesakes, mut later) = (BTreeMap::<String, usize>::new(), None);
        let of_streams = all.by_id.values().map(|entry| &entry.name);
        for name in objects.iter().map(|object| &object.name).chain(of_streams) {
            *namesakes.entry(name.clone()).or_default() += 1;
        }
        let temporary = Vec::from_iter(transaction.temporary.listed());
        for (schema, objects) in [(Schema::Public, objects), (Schema::Temporary, temporary)] {
            for object in objects {
                // What the transaction has changed has no version yet.
                let id = NameId::of(object.id);
                let key = (object.changed > 0 && !transaction.is_provisional())
                    .then_some((id, object.changed));
                let (key, shape) = match key.and_then(|key| known.get(&key)) {
                    Some(shape) => (key, Ok(Some(Arc::clone(shape)))),
                    None => match self.with_content(object, &mut later).await? {
                        Some(now) => (
                            key.filter(|_| now.changed == object.changed),
                            self.shape_of(&now).await.map(Some),
                        ),
                        None => continue,
                    },
                };
                let Some(shape) = all.checked(key, shape)? else { continue };
                let is_short = object.owner == me
                    || access.rights.schema_of(&object.name).is_some()
                    || namesakes.get(&object.name) == Some(&1)
                        && Layout::named(&object.name).is_none();
                let name = if is_short { object.name.clone() } else { object.full_name() };
                let (kind, owner) = (object.kind.into(), object.owner.clone());
                let (schema, holders) = (schema.clone(), Holders::of(&access, object.into()));
                all.by_id.insert(id, Entry { kind, schema, name, owner, shape, holders });
            }
        }
        for entry in all.by_id.values_mut() {
            if let Some((schema, _)) = access.rights.schema_of(&entry.name) {
                (entry.schema, entry.name) =
                    (Schema::Created(schema.into()), entry.name[schema.len() + 1..].to_owned());
            }
        }
        Ok(all)
    }

    /// An object with its content, which a `later` list has if the transaction's lacks it. `None` if it is dropped by then.
    async fn with_content(
        &mut self,
        object: &Object,
        later: &mut Option<Listed>,
    ) -> Result<Option<Object>, Error> {
        if object.content.is_some() {
            return Ok(Some(object.clone()));
        }
        let lacks = |list: &Listed| {
            list.objects.get(&object.id).is_some_and(|listed| listed.content.is_none())
        };
        if later.as_ref().is_none_or(lacks) {
            self.enter_slow_queue().await?;
            *later = Some(self.remote()?.catalog.list_with(object.id).await?);
        }
        Ok(later.as_ref().and_then(|list| list.objects.get(&object.id)).cloned())
    }

    async fn shape_of(&mut self, object: &Object) -> Result<Arc<Shape>, Error> {
        if object.kind == ObjectKind::Table {
            let table = self.table_of(object).await?;
            let (bytes, position) = (Some(table.bytes()), Position::of(&table));
            return Ok(Arc::new(Shape {
                last_value: table.extras.numbering.and(position.is_called.then_some(position.last)),
                bytes,
                columns: table.columns,
                checks: table.checks,
                extras: table.extras,
                ..Shape::default()
            }));
        }
        let PlainView { query: NamedQuery { text, columns, sources, .. }, pins, comments } =
            definition_of(object)?;
        let extras = Extras { comments: comments.into_iter().collect(), ..Extras::default() };
        let reads = (sources.into_values().collect(), pins.into_values().collect());
        let columns = columns.into_iter().map(|(_, name)| StoredColumn::new(name, Type::Text));
        Ok(Arc::new(Shape {
            columns: columns.collect(),
            query: Some(text),
            extras,
            reads,
            ..Shape::default()
        }))
    }

    /// Adds the streams and their views. Those whose names are `taken` are named by their ids.
    async fn add_streams(
        &mut self,
        known: &Shapes,
        mut taken: BTreeSet<String>,
        all: &mut Entries,
    ) -> Result<(), Error> {
        let (port, directory) = self.streams().await?;
        let (port, access) = (&*port, self.access().await?);
        let mut streams = stream::iter(directory.streams())
            .map(|stream| async move { (of_stream(port, &stream).await, stream) })
            .buffered(AT_ONCE);
        while let Some((shape, NamedStream { name, listed, is_replaced, .. })) =
            streams.next().await
        {
            let Some(shape) = all.checked(None, shape)? else { continue };
            let name = if !is_replaced && taken.insert(name.clone()) {
                name
            } else {
                listed.id.stream.to_string()
            };
            let owner = access.rights.owner_of((&listed).into()).to_owned();
            let holders = Holders::of(&access, (&listed).into());
            let entry =
                Entry { kind: Kind::Stream, schema: Schema::Public, name, owner, shape, holders };
            all.by_id.insert(listed.id, entry);
        }
        let mut views = stream::iter(directory.views())
            .map(|view| async move { (of_view(port, &view, known).await, view) })
            .buffered(AT_ONCE);
        while let Some((shape, view)) = views.next().await {
            let (key, name) = (key_of(&view), view.name());
            let Some(shape) = all.checked(Some(key), shape)? else { continue };
            let has_name = !taken.contains(&name)
                && directory.view(&name).is_some_and(|named| key_of(&named) == key);
            let name = if has_name { name } else { view.name_by_id() };
            let (owner, holders) = (
                access.rights.owner_of(view.target()).to_owned(),
                Holders::of(&access, view.target()),
            );
            all.by_id.insert(
                key.0,
                Entry { kind: Kind::View, schema: Schema::Public, name, owner, shape, holders },
            );
        }
        Ok(())
    }
}

/// The definition of a materialized view never changes.
fn key_of(view: &NamedView) -> (NameId, u64) {
    (view.name_id(), 0)
}

async fn of_view(
    port: &dyn Port,
    view: &NamedView,
    known: &Shapes,
) -> Result<Option<Arc<Shape>>, Error> {
    if let Some(shape) = known.get(&key_of(view)) {
        return Ok(Some(Arc::clone(shape)));
    }
    let Some(open) = view.open(port).await? else { return Ok(None) };
    let query = Some(open.view.query().to_owned());
    Ok(Some(Arc::new(Shape {
        columns: plain_columns(open.view.columns()),
        query,
        ..Shape::default()
    })))
}

async fn of_stream(port: &dyn Port, stream: &NamedStream) -> Result<Option<Arc<Shape>>, Error> {
    let schema = stream.schema(port).await?;
    let column = |column: &Column| StoredColumn {
        declared: column.digits().map(|(whole, scale)| Declared::Digits(whole + scale)),
        constraints: Constraints {
            not_null: column.is_required(),
            default: column.default().map(str::to_owned),
            ..Constraints::default()
        },
        ..StoredColumn::new(column.name(), column.ty())
    };
    let columns = match schema.plan.has_columns() {
        true => schema.columns.iter().map(column).collect(),
        false => plain_columns(&implied_columns()),
    };
    Ok(Some(Arc::new(Shape {
        columns,
        checks: schema.columns.checks().to_vec(),
        ..Shape::default()
    })))
}
