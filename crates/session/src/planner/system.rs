//! Gives queries the system relations.

use std::sync::Arc;

use cortado_engine::sql::{Context, Description};
use cortado_sdk::{Error, Reply, blocking};

use super::Planner;
use super::wanted::searched;
use crate::sources::Sources;
use crate::system::{Contents, Inventory, Known, Layout, Packed, Sheet, Viewer, contents_of};
use crate::work::{all_of, work_of};
use crate::{Kind, StatementContext, Transaction};

impl Planner {
    /// Gives the sources what queries read of their session. A query that has this already needs the objects in it.
    pub(super) async fn add_context(
        &self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        sources: &mut Sources,
    ) -> Result<(), Error> {
        let mut context = context_of(txn, cx).await?;
        if sources.catalog.context.is_some() {
            let known = Box::pin(known_objects(txn, cx, sources)).await?;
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
            Contents::OfVariables(write) => write(&cx.env.variables, &mut sheet),
            contents @ (Contents::OfInventory(write) | Contents::OfTypes(write)) => {
                let known = known_objects(txn, cx, sources).await?;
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
            // The transaction does not depend on the tables of these views.
            let before = txn.catalog().await?.clone();
            let cx = StatementContext::new(cx.env, cx.script, cx.at).aside();
            for relation in &mut inventory.relations {
                let view = &mut relation.entry;
                if view.kind != Kind::PlainView || view.schema.is_system() {
                    continue;
                }
                let all = work_of(&all_of(&view.schema.qualify(&view.name)));
                let described = match self.describe_work(txn, cx, &all).await {
                    Err(
                        Error::Mistake { .. }
                        | Error::BadInput(_)
                        | Error::Incomplete(_)
                        | Error::Forbidden(_),
                    ) => Description::default(),
                    described => described?,
                };
                Arc::make_mut(&mut view.shape).columns = described.stored_columns();
            }
            *txn.catalog().await? = before;
            Ok(inventory)
        })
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

/// What the session sees. All relations of a query show the same.
async fn known_objects(
    txn: &mut Transaction,
    cx: StatementContext<'_>,
    sources: &mut Sources,
) -> Result<Arc<Known>, Error> {
    if let Some(known) = &sources.known {
        return Ok(Arc::clone(known));
    }
    txn.check_complete().await?;
    let (access, path) = (txn.access().await?, searched(txn, cx).await?);
    let (caller, viewer) = (access.caller().clone(), Viewer::new(&access, path));
    let (last, shapes) = txn.shared().inventories.get(&caller).unzip();
    let entries = txn.entries(&shapes.unwrap_or_default()).await?;
    cx.warn_all(&entries.warnings);
    let known = match last {
        Some(last) if last.entries == entries.by_id && last.inventory.viewer == viewer => last,
        _ => Arc::new(Known::new(viewer, entries.by_id)),
    };
    let entry = (Arc::clone(&known), Arc::new(entries.shapes));
    txn.shared().inventories.insert(caller, entry, known.bytes());
    Ok(Arc::clone(sources.known.insert(known)))
}
