//! The tables that belong together: by foreign keys, and as companions.

use std::collections::BTreeMap;

use cortado_engine::sql::{HIDDEN, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, Object, ObjectKind};
use cortado_sdk::Error;

use super::Transaction;
use crate::tables::{Extras, Table, extras_of};

/// The tables that a statement has dropped, each with its name and with the tables that have referenced it.
#[derive(Default)]
#[must_use]
pub(crate) struct Dropped(BTreeMap<JobId, (String, Vec<JobId>)>);

impl Transaction {
    /// Whether it owes checks of foreign keys.
    pub(crate) fn has_suspects(&self) -> bool {
        self.catalog.as_ref().is_some_and(|catalog| !catalog.deferrals.suspects.is_empty())
    }

    /// The table at the other end of a foreign key; `None` if it is gone. Only a node sees those of other owners.
    pub(crate) async fn linked_table(&mut self, id: JobId) -> Result<Option<Table>, Error> {
        let catalog = self.catalog().await?;
        match catalog.object(id) {
            Some(_) => self.table(id, &Keys::NONE).await.map(Some),
            None if catalog.has_dropped(id) => Ok(None),
            None => self.check_trusted().map(|()| None),
        }
    }

    /// The tables that are wanted, with their extras. It does not depend on them.
    pub(crate) async fn all_extras(
        &mut self,
        is_wanted: impl Fn(&Object) -> bool + Send,
    ) -> Result<Vec<(Object, Extras)>, Error> {
        let (catalog, mut all) = (self.catalog().await?, Vec::new());
        let is_table = |object: &Object| {
            object.exists && object.kind == ObjectKind::Table && !object.name.starts_with(HIDDEN)
        };
        let tables = catalog.objects().chain(catalog.temporary.objects());
        for id in Vec::from_iter(
            tables.filter(|object| is_table(object) && is_wanted(object)).map(|table| table.id),
        ) {
            let object = self.completed(id).await?;
            let (name, owner) = (object.name.clone(), object.owner.clone());
            all.push((Object { name, owner, content: None, ..*object }, extras_of(object)));
        }
        Ok(all)
    }

    /// Drops a table or a plain view, with its companions. [`Transaction::release`] has to follow.
    pub(crate) async fn drop_object(
        &mut self,
        id: JobId,
        dropped: &mut Dropped,
    ) -> Result<(), Error> {
        let is_table = self
            .catalog()
            .await?
            .object(id)
            .is_some_and(|own| own.exists && own.kind == ObjectKind::Table);
        let (mut name, mut extras) = Default::default();
        if is_table {
            let object = self.completed(id).await?;
            (name, extras) = (object.name.clone(), extras_of(object));
        }
        let (catalog, extras): (_, Extras) = (self.catalog().await?, extras);
        extras.companions().chain([id]).for_each(|id| catalog.remove(id));
        for key in &extras.foreign_keys {
            self.forget_referrer(key.table, id).await?;
        }
        dropped.0.insert(id, (name, extras.referrers.into_iter().collect()));
        Ok(())
    }

    /// Fails if a table that stays references a dropped one. With `cascade`, it loses these foreign keys, and notes say so.
    pub(crate) async fn release(
        &mut self,
        dropped: Dropped,
        cascade: bool,
    ) -> Result<Vec<String>, Error> {
        let mut notes = Vec::new();
        for (id, (name, referrers)) in &dropped.0 {
            for child in referrers.iter().filter(|child| !dropped.0.contains_key(child)) {
                let Some(mut child) = self.linked_table(*child).await? else { continue };
                for key in child.extras.foreign_keys.extract_if(.., |key| key.table == *id) {
                    notes.push(dropped_key(
                        &key.name,
                        &child.name,
                        &format!("the table '{name}'"),
                        cascade,
                    )?);
                }
                self.catalog().await?.write(&child, &Keys::NONE);
            }
        }
        Ok(notes)
    }

    /// Drops one object that no other table may reference.
    pub(crate) async fn drop_alone(&mut self, id: JobId) -> Result<(), Error> {
        let mut dropped = Dropped::default();
        self.drop_object(id, &mut dropped).await?;
        self.release(dropped, false).await.map(drop)
    }

    /// Tells a table that another one references it no more.
    pub(crate) async fn forget_referrer(
        &mut self,
        parent: JobId,
        child: JobId,
    ) -> Result<(), Error> {
        if let Some(mut parent) = self.linked_table(parent).await?
            && parent.extras.referrers.remove(&child)
        {
            self.catalog().await?.write(&parent, &Keys::NONE);
        }
        Ok(())
    }
}

/// The note about a foreign key that goes with what it needs, or the refusal without `cascade`.
pub(crate) fn dropped_key(
    key: &str,
    table: &str,
    needed: &str,
    cascade: bool,
) -> Result<String, Error> {
    let key = format!("the foreign key \"{key}\" of the table '{table}'");
    match cascade {
        true => Ok(format!("{key} is dropped, too")),
        false => {
            Err(Error::Conflict(SqlState::DEPENDENTS.with(format!(
                "{key} needs {needed}; drop that constraint first, or write CASCADE"
            ))))
        }
    }
}
