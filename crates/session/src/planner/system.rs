//! Gives queries the system relations.

use std::sync::Arc;

use cortado_engine::sql::{Context, Description, TEMPORARY};
use cortado_sdk::{Error, Reply, blocking};

use super::Planner;
use super::sources::Sources;
use super::wanted::searched;
use crate::context::work::{all_of, work_of};
use crate::system::{
    Contents, Entry, Inventory, Known, Layout, Packed, Schema, Sheet, Viewer, contents_of,
};
use crate::{Kind, StatementContext, Transaction};

impl Planner {
    /// Gives the sources what queries read of their session. A query that has this already needs the objects in it.
    pub(super) async fn add_context(
        &mut self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        sources: &mut Sources,
    ) -> Result<(), Error> {
        let mut context = context_of(txn, cx).await?;
        if sources.catalog.context.is_some() {
            let known = Box::pin(self.known_objects(txn, cx, sources)).await?;
            context.objects = Some(known.inventory.objects());
            sources.has_private = true;
        }
        sources.catalog.context = Some(context);
        Ok(())
    }

    /// The rows of a system relation.
    pub(super) async fn packed(
        &mut self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        layout: &'static Layout,
        sources: &mut Sources,
    ) -> Result<Packed, Error> {
        txn.catalog().await?;
        let (mut sheet, me) = (Sheet::new(layout), txn.me());
        match if cx.only_binds { Contents::Empty } else { contents_of(layout) } {
            Contents::Empty => {}
            Contents::Constant(write) => write(&mut sheet),
            Contents::OfSession(write) => write(cx.env, &mut sheet),
            contents @ (Contents::OfInventory(write) | Contents::OfTypes(write)) => {
                let known = self.known_objects(txn, cx, sources).await?;
                if let Some(packed) = known.packed(layout) {
                    return Ok(packed);
                }
                let inventory = match contents {
                    Contents::OfTypes(_) => {
                        Arc::new(self.with_types(txn, cx, &known.inventory).await?)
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

    /// An inventory with the types of its plain views. A view that can't be read has no columns.
    fn with_types<'a>(
        &'a mut self,
        txn: &'a mut Transaction,
        cx: StatementContext<'a>,
        inventory: &Inventory,
    ) -> Reply<'a, Inventory> {
        let mut inventory = inventory.clone();
        Box::pin(async move {
            for relation in &mut inventory.relations {
                let view = &mut relation.entry;
                if view.kind == Kind::PlainView && !view.schema.is_system() {
                    Arc::make_mut(&mut view.shape).columns =
                        self.describe_view(txn, cx, view).await?.stored_columns();
                }
            }
            Ok(inventory)
        })
    }

    /// It has no columns if the view can't be read. The transaction does not depend on the view's tables.
    pub(super) async fn describe_view(
        &mut self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        view: &Entry,
    ) -> Result<Description, Error> {
        let (before, settings) = (txn.catalog().await?.clone(), cx.env.variables.settings());
        // Like a stored text, this one has no search path.
        let cx = StatementContext {
            settings: Some(&settings),
            ..StatementContext::new(cx.env, cx.script, cx.at).aside()
        };
        let name = match view.schema {
            Schema::Temporary => format!("{TEMPORARY}{}", view.name),
            _ => view.schema.qualify(&view.name),
        };
        let described = self.describe_work(txn, cx, &work_of(&all_of(&name))).await;
        *txn.catalog().await? = before;
        match described {
            Err(
                Error::Mistake { .. }
                | Error::BadInput(_)
                | Error::Incomplete(_)
                | Error::Forbidden(_),
            ) => Ok(Description::default()),
            described => described,
        }
    }

    /// What the session sees. All relations of a query show the same.
    async fn known_objects(
        &mut self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        sources: &mut Sources,
    ) -> Result<Arc<Known>, Error> {
        if let Some(known) = &sources.known {
            return Ok(Arc::clone(known));
        }
        let (access, path) = (txn.access().await?, searched(txn, cx).await?);
        let is_dump = cx.env.variables.get("row_security") == "off" && !cx.only_binds;
        let (caller, viewer) = (access.caller().clone(), Viewer::new(&access, path, is_dump));
        let (last, shapes) = txn.shared().inventories.get(&caller).unzip();
        let entries = txn.entries(&shapes.unwrap_or_default()).await?;
        cx.warn_all(&entries.warnings);
        let known = match last {
            Some(last) if last.entries == entries.by_id && last.inventory.viewer == viewer => last,
            _ if is_dump => {
                let portable = self.portable(txn, cx, entries.by_id.clone()).await?;
                Arc::new(Known::new(Inventory::new(viewer, &portable), entries.by_id))
            }
            _ => Arc::new(Known::new(Inventory::new(viewer, &entries.by_id), entries.by_id)),
        };
        let entry = (Arc::clone(&known), Arc::new(entries.shapes));
        txn.shared().inventories.insert(caller, entry, known.bytes());
        Ok(Arc::clone(sources.known.insert(known)))
    }
}

/// What functions know of a session, without the objects of the catalog.
pub(crate) async fn context_of(
    txn: &mut Transaction,
    cx: StatementContext<'_>,
) -> Result<Context, Error> {
    let all = cx.env.variables.all();
    Ok(Context {
        now_us: txn.now().as_micros() as i64,
        user: txn.me(),
        subject: txn.subject.clone(),
        schemas: searched(txn, cx).await?,
        variables: all.map(|(name, value)| (name.to_lowercase(), value.to_owned())).collect(),
        objects: None,
    })
}
