//! Gives queries the system relations.

use std::sync::Arc;

use cortado_engine::sql::{Description, Query, StoredColumn, quoted};
use cortado_protocol::rights::Role;

use super::{Session, Turn, work_of};
use crate::blocking::blocking;
use crate::error::Error;
use crate::kind::Kind;
use crate::requests::Reply;
use crate::sources::Sources;
use crate::system::{Contents, Inventory, Known, Layout, Packed, Schema, Sheet, contents_of};

impl Session {
    /// Adds a system relation to the sources, under a name.
    pub(super) async fn add_system(
        &mut self,
        turn: Turn<'_>,
        (name, layout): (&str, &'static Layout),
        sources: &mut Sources,
    ) -> Result<(), Error> {
        self.backend.require_catalog().await?;
        let Packed { table, blocks } = self.packed(turn, layout, sources).await?;
        self.backend.keep_private(blocks);
        sources.catalog.stored.insert(name.to_owned(), table);
        sources.full_names.insert(name.to_owned(), layout.full_name());
        sources.has_private = true;
        Ok(())
    }

    /// Gives the sources the context. A query that has it already needs the objects in it.
    pub(super) async fn add_context(
        &mut self,
        turn: Turn<'_>,
        sources: &mut Sources,
    ) -> Result<(), Error> {
        let mut context = self.context();
        if sources.catalog.context.is_some() {
            context.objects = Some(Box::pin(self.known(turn, sources)).await?.inventory.objects());
            sources.has_private = true;
        }
        sources.catalog.context = Some(context);
        Ok(())
    }

    async fn packed(
        &mut self,
        turn: Turn<'_>,
        layout: &'static Layout,
        sources: &mut Sources,
    ) -> Result<Packed, Error> {
        let (mut sheet, me) = (Sheet::new(layout), self.backend.me());
        match if turn.only_binds { Contents::Empty } else { contents_of(layout) } {
            Contents::Empty => {}
            Contents::Constant(write) => write(&mut sheet),
            Contents::OfVariables(write) => write(&self.variables, &mut sheet),
            contents @ (Contents::OfInventory(write) | Contents::OfTypes(write)) => {
                let known = self.known(turn, sources).await?;
                if let Some(packed) = known.packed(layout) {
                    return Ok(packed);
                }
                let inventory = match contents {
                    Contents::OfTypes(_) => {
                        Arc::new(self.with_types(turn, &known.inventory).await?)
                    }
                    _ => Arc::clone(&known.inventory),
                };
                let pack = move || {
                    write(&inventory, &mut sheet);
                    sheet.pack(&me).inspect(|packed| known.keep(layout, packed.clone()))
                };
                return blocking(pack).await;
            }
        }
        sheet.pack(&me)
    }

    /// What the session sees. All relations of a query show the same.
    async fn known(&mut self, turn: Turn<'_>, sources: &mut Sources) -> Result<Arc<Known>, Error> {
        if let Some(known) = &sources.known {
            return Ok(Arc::clone(known));
        }
        let is_admin = self.backend.port().is_none_or(|port| port.caller().role == Role::Admin);
        let caller = (self.backend.me(), is_admin);
        let (last, shapes) = self.shared.inventories.get(&caller).unzip();
        let entries = self.backend.entries(&shapes.unwrap_or_default()).await?;
        turn.warn(entries.warnings.iter().map(String::as_str));
        let known = match last {
            Some(last) if last.entries == entries.by_id => last,
            _ => Arc::new(Known::new(self.backend.me(), is_admin, entries.by_id)),
        };
        self.shared.inventories.insert(
            caller,
            (Arc::clone(&known), Arc::new(entries.shapes)),
            known.bytes(),
        );
        Ok(Arc::clone(sources.known.insert(known)))
    }

    /// An inventory with the types of its plain views. A view that can't be read has no columns.
    fn with_types<'a>(&'a mut self, turn: Turn<'a>, inventory: &Inventory) -> Reply<'a, Inventory> {
        let mut inventory = inventory.clone();
        Box::pin(async move {
            // The transaction does not depend on the tables of these views.
            let before = self.backend.transaction().await?.clone();
            let turn = Turn::new(turn.script, turn.at, &()).aside();
            for relation in &mut inventory.relations {
                let view = &mut relation.entry;
                if (view.kind, view.schema) != (Kind::PlainView, Schema::Public) {
                    continue;
                }
                let all = work_of(&Query::generated(format!("FROM public.{}", quoted(&view.name))));
                let Description { columns, declared, .. } =
                    match self.describe_work(turn, &all).await {
                        Err(Error::Mistake { .. } | Error::BadInput(_) | Error::Incomplete(_)) => {
                            Description::default()
                        }
                        described => described?,
                    };
                Arc::make_mut(&mut view.shape).columns = columns
                    .into_iter()
                    .enumerate()
                    .map(|(at, (name, ty))| StoredColumn {
                        declared: declared.get(&at).copied(),
                        ..StoredColumn::new(name, ty)
                    })
                    .collect();
            }
            *self.backend.transaction().await? = before;
            Ok(inventory)
        })
    }
}
