//! The tables that belong together: by foreign keys, by sequences, and as companions.

use std::collections::BTreeMap;

use cortado_engine::sql::{HIDDEN, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, Object, ObjectKind};
use cortado_sdk::Error;

use super::Transaction;
use crate::tables::{Extras, Table, extras_of, without_content};

/// The tables that a statement has dropped, each with its name and with the tables that have referenced it.
#[derive(Default)]
#[must_use]
pub(crate) struct Dropped(BTreeMap<JobId, (String, Vec<JobId>)>);

impl Transaction {
    /// Whether it owes checks of foreign keys.
    pub(crate) fn has_suspects(&self) -> bool {
        self.catalog.as_ref().is_some_and(|catalog| !catalog.deferrals.suspects.is_empty())
    }

    /// The ids and the full names of the objects and the streams that it changes.
    pub(crate) async fn changed_names(&mut self) -> Result<Vec<(JobId, String)>, Error> {
        let streams = self.events.iter().map(|(id, new)| (*id, new.stream.listed.full.clone()));
        let mut all = Vec::from_iter(streams);
        all.extend(self.catalog().await?.changed().map(|object| (object.id, object.full_name())));
        Ok(all)
    }

    /// The table at the other end of a foreign key; `None` if it is gone.
    pub(crate) async fn linked_table(&mut self, id: JobId) -> Result<Option<Table>, Error> {
        match self.catalog().await?.object(id) {
            Some(_) => self.table(id, &Keys::NONE).await.map(Some),
            None => Ok(None),
        }
    }

    /// Those of a table, even if its rows are damaged.
    pub(crate) async fn extras(&mut self, table: JobId) -> Result<Extras, Error> {
        self.completed(table).await.map(extras_of)
    }

    /// Whether other sessions share the rows of a table, or the position of a sequence, as this transaction has them.
    pub(crate) async fn is_committed(&mut self, table: JobId) -> Result<bool, Error> {
        let (has_cluster, catalog) = (self.port().is_some(), self.catalog().await?);
        Ok(has_cluster
            && catalog.temporary.get(table).is_none()
            && catalog.written_keys().get(&table) != Some(&Keys::All))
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
            all.push((without_content(object), extras_of(object)));
        }
        Ok(all)
    }

    /// Drops a table or a plain view, with all that belongs to it. [`Transaction::release`] has to follow.
    pub(crate) async fn drop_object(
        &mut self,
        id: JobId,
        dropped: &mut Dropped,
    ) -> Result<(), Error> {
        let mut open = vec![id];
        while let Some(id) = open.pop() {
            let Some(object) = self.catalog().await?.object(id) else { continue };
            let (mut name, mut extras) = (String::new(), Extras::default());
            if object.exists && object.kind == ObjectKind::Table {
                let object = self.completed(id).await?;
                (name, extras) = (object.name.clone(), extras_of(object));
            }
            self.catalog().await?.remove(id);
            open.extend(extras.belongings());
            for other in extras.referenced().filter(|other| !open.contains(other)) {
                self.set_referrer(other, id, false).await?;
            }
            dropped.0.insert(id, (name, extras.referrers.into_iter().collect()));
        }
        Ok(())
    }

    /// Fails if a table that stays needs a dropped one. With `cascade`, it loses these foreign keys and defaults, and notes say so.
    pub(crate) async fn release(
        &mut self,
        dropped: Dropped,
        cascade: bool,
    ) -> Result<Vec<String>, Error> {
        let mut notes = Vec::new();
        for (id, (name, referrers)) in &dropped.0 {
            for child in referrers.iter().filter(|child| !dropped.0.contains_key(child)) {
                let Some(mut child) = self.linked_table(*child).await? else { continue };
                if child.extras.has_identity_of(*id) {
                    let message = format!(
                        "an identity of the table '{}' needs '{name}'; write ALTER COLUMN … DROP IDENTITY",
                        child.name
                    );
                    return Err(Error::Conflict(SqlState::DEPENDENTS.with(message)));
                }
                for lost in child.extras.forget(&child.columns, |other| other == *id) {
                    notes.push(dropped_with(&lost, &child.name, &format!("'{name}'"), cascade)?);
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

    /// Tells a table or a sequence whether another table needs it.
    pub(crate) async fn set_referrer(
        &mut self,
        parent: JobId,
        child: JobId,
        refers: bool,
    ) -> Result<(), Error> {
        let Some(mut parent) = self.linked_table(parent).await? else { return Ok(()) };
        let referrers = &mut parent.extras.referrers;
        let has_changed = if refers { referrers.insert(child) } else { referrers.remove(&child) };
        if has_changed {
            self.catalog().await?.write(&parent, &Keys::NONE);
        }
        Ok(())
    }

    /// The same, by what that table has now.
    pub(crate) async fn update_referrer(
        &mut self,
        parent: JobId,
        child: &Table,
    ) -> Result<(), Error> {
        let refers = child.extras.referenced().any(|own| own == parent);
        self.set_referrer(parent, child.id, refers).await
    }
}

/// The note about a part of a table that goes with what it needs, or the refusal without `cascade`.
pub(crate) fn dropped_with(
    part: &str,
    table: &str,
    needed: &str,
    cascade: bool,
) -> Result<String, Error> {
    let part = format!("{part} of the table '{table}'");
    match cascade {
        true => Ok(format!("{part} is dropped, too")),
        false => Err(Error::Conflict(
            SqlState::DEPENDENTS
                .with(format!("{part} needs {needed}; drop that first, or write CASCADE")),
        )),
    }
}
