//! Finds snapshots, and reads and writes their manifests.

use std::collections::BTreeMap;

use cortado_engine::blocks::{pack_text, unpack_text};
use cortado_engine::sql::{PUBLIC, SqlState};
use cortado_protocol::catalog::{Content, Keys, Object, ObjectKind, SNAPSHOT_PREFIX};
use cortado_protocol::part::{Part, PartKind};
use cortado_protocol::{JobId, client_key};
use cortado_sdk::Error;
use serde_json::json;

use super::Transaction;
use super::stored_snapshot::{Definition, Snapshot};
use crate::remote::blocks;
use crate::{Kind, local, terms};
use cortado_rights::Target;

/// A snapshot as it is listed.
pub(crate) struct NamedSnapshot {
    pub(crate) id: JobId,
    pub(crate) name: String,
    pub(crate) owner: String,
}

impl NamedSnapshot {
    pub(crate) fn target(&self) -> Target<'_> {
        Target { kind: Kind::Snapshot, id: self.id, name: &self.name, keeper: &self.owner }
    }

    pub(crate) fn full_name(&self) -> String {
        format!("{}:{}", self.owner, self.name)
    }
}

impl Transaction {
    /// The snapshots that the caller may see.
    pub(crate) async fn snapshots(&mut self) -> Result<Vec<NamedSnapshot>, Error> {
        let listed = |object: &Object| {
            Some(NamedSnapshot {
                id: object.id,
                name: object.snapshot_name()?.to_owned(),
                owner: object.owner.clone(),
            })
        };
        let access = self.access().await?;
        let all = self.catalog().await?.objects().filter_map(listed);
        Ok(all.filter(|snapshot| access.finds(snapshot.target())).collect())
    }

    /// The caller's snapshot with a name, or else the only one.
    pub(crate) async fn snapshot_named(
        &mut self,
        name: &str,
    ) -> Result<Option<NamedSnapshot>, Error> {
        let (mut named, me) = (self.snapshots().await?, self.me());
        let name = name.strip_prefix(PUBLIC).unwrap_or(name);
        named.retain(|snapshot| snapshot.name == name || snapshot.full_name() == name);
        named.sort_by_key(|snapshot| snapshot.owner == me);
        if named.len() > 1 && named.iter().all(|snapshot| snapshot.owner != me) {
            let names = Vec::from_iter(named.iter().map(NamedSnapshot::full_name)).join(" or ");
            return Err(Error::bad_input(format!(
                "several owners have a snapshot '{name}'; write {names}, in quotes"
            )));
        }
        Ok(named.pop())
    }

    pub(crate) async fn open_snapshot(
        &mut self,
        listed: &NamedSnapshot,
    ) -> Result<Snapshot, Error> {
        let parts = self.object(listed.id, &Keys::NONE).await?.content.unwrap_or_default().parts;
        let unreadable = || {
            Error::incomplete(format!(
                "the snapshot '{}' can't be read; is it of a newer version?",
                listed.name
            ))
        };
        let (manifest, parts) = parts.split_last().ok_or_else(unreadable)?;
        let manifest = unpack_text(&blocks::first_of(&*self.remote()?.port, manifest).await?);
        manifest.and_then(|manifest| Snapshot::of(&manifest, parts)).ok_or_else(unreadable)
    }

    /// Adds a snapshot of the caller to the transaction.
    pub(crate) async fn put_snapshot(
        &mut self,
        name: &str,
        Snapshot { members, mut parts }: Snapshot,
    ) -> Result<(), Error> {
        let (owner, id, slots) = (self.me(), self.new_id().await?, self.slots().await?);
        let packed = pack_text(json!(members).to_string(), client_key(&owner))
            .filter(|(_, block)| block.len() <= blocks::PUT_BYTES);
        let (tally, block) = packed.ok_or_else(|| {
            Error::coded(
                SqlState::LIMIT,
                "the definitions are too long for one snapshot; let each owner create one",
            )
        })?;
        let (manifest, mut blocks) = (id.with(PartKind::Rows), BTreeMap::new());
        let mut part = Part { id: manifest, slots, width: 1, ..Part::default() };
        local::add_block(&mut part, &mut blocks, tally, block.into());
        parts.push(Part { rows: 1, ..part });
        self.keep([(manifest, blocks)].into()).await?;
        let definition = Definition { created_ms: terms::now_ms(), members: members.len() };
        let definition = json!(definition).to_string();
        let (name, content) = (
            format!("{SNAPSHOT_PREFIX}{name}"),
            Some(Content { definition, parts, ..Content::default() }),
        );
        self.catalog().await?.put(Object {
            id: id.job(),
            name,
            owner,
            kind: ObjectKind::Snapshot,
            exists: true,
            changed: 0,
            content,
        });
        Ok(())
    }
}
