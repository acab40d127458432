//! Ends a transaction. Its small parts stay in this process until then, or until a job reads them.

use std::collections::BTreeSet;

use cortado_engine::blocks::Blocks;
use cortado_engine::{Block, Plan};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{self, Content, Object, ObjectKind};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::kept::KeptResult;
use cortado_sdk::Error;
use futures_util::future::{try_join, try_join_all};

use super::Transaction;
use super::events::Appended;
use crate::Port;
use crate::remote::blocks;
use crate::streams::outbox;
use crate::tables::{CatalogTransaction, compaction};

/// Most bytes of the blocks that wait for the commit.
const UNSENT_BYTES: usize = 16 << 20;

impl Transaction {
    /// The blocks that a plan reads, and that no cluster has.
    pub(crate) fn own_blocks(&self, plan: &Plan) -> Blocks {
        if self.blocks.is_empty() && self.private.is_empty() {
            return Blocks::new();
        }
        let own = |part| Some((part, self.blocks.get(&part).or(self.private.get(&part))?.clone()));
        plan.wanted_blocks().iter().filter_map(|(wanted, _)| own(wanted.part)).collect()
    }

    /// Takes the blocks that a job in this process has made.
    pub(crate) async fn keep(&mut self, blocks: Blocks) -> Result<(), Error> {
        self.blocks.extend(blocks);
        let bytes: usize =
            self.blocks.values().flat_map(|part| part.values()).map(Block::len).sum();
        if bytes > UNSENT_BYTES {
            self.send(self.blocks.keys().copied().collect()).await
        } else {
            Ok(())
        }
    }

    /// Puts these parts on W disks, unless they are there.
    pub(crate) async fn send(&mut self, parts: BTreeSet<JobId>) -> Result<(), Error> {
        let Some(remote) = &mut self.remote else { return Ok(()) };
        let slots = remote.terms().await?.slots;
        let unsent: Blocks = self.blocks.extract_if(.., |part, _| parts.contains(part)).collect();
        self.shared.blocks.keep_small(&unsent);
        blocks::put(&*remote.port, slots, unsent).await
    }

    /// Drops the blocks that no table has.
    pub(crate) fn drop_unlisted(&mut self) {
        let listed = parts_of(self.temporary.objects().chain(self.temporary().objects()));
        self.private.retain(|part, _| listed.contains(part));
        if !self.blocks.is_empty() && !self.is_in_group() {
            let changed = self.catalog.iter().flat_map(CatalogTransaction::changed);
            let listed = parts_of(self.kept.iter().chain(changed));
            for (part, blocks) in self.blocks.extract_if(.., |part, _| !listed.contains(part)) {
                blocks.into_keys().for_each(|number| self.shared.blocks.forget((part, number)));
            }
        }
    }

    /// Makes the changes of the transaction durable. Returns those of its tables whose compaction is behind.
    pub(crate) async fn commit(&mut self) -> Result<Vec<JobId>, Error> {
        self.commit_with(None).await
    }

    /// Commits, and puts a kept result on its disks beside the blocks.
    pub(crate) async fn commit_with(
        &mut self,
        result: Option<KeptResult>,
    ) -> Result<Vec<JobId>, Error> {
        let crowded = self.commit_to_catalog(result).await?;
        self.temporary = self.temporary().clone().committed();
        Ok(crowded)
    }

    async fn commit_to_catalog(&mut self, result: Option<KeptResult>) -> Result<Vec<JobId>, Error> {
        let Some(transaction) = self.catalog.as_ref().filter(|_| self.has_changes()) else {
            return Ok(Vec::new());
        };
        let crowded = self.crowded_tables();
        let Some(port) = self.port() else {
            self.kept = transaction.objects().cloned().collect();
            return Ok(crowded);
        };
        let kept = try_join_all(result.map(|result| port.ask(ClientRequest::Keep(result.into()))));
        let ((whole, appended), _) = try_join(self.store(), kept).await?;
        let version = self.remote()?.catalog.commit(whole).await?;
        settle(&*port, &appended, version).await?;
        Ok(crowded)
    }

    pub(crate) fn has_changes(&self) -> bool {
        self.catalog.as_ref().is_some_and(CatalogTransaction::has_changes)
            || !self.events.is_empty()
    }

    /// Those of its tables whose compaction is behind.
    pub(crate) fn crowded_tables(&self) -> Vec<JobId> {
        let has_crowd = |content: &Content| !compaction::crowd(&content.parts).is_empty();
        let changed = self.catalog.iter().flat_map(CatalogTransaction::changed);
        changed
            .filter(|object| {
                object.kind == ObjectKind::Table && object.content.iter().any(has_crowd)
            })
            .map(|object| object.id)
            .collect()
    }

    /// Puts its parts and its events on W disks. Returns the commit that lists them.
    pub(super) async fn store(&mut self) -> Result<(catalog::Transaction, Appended), Error> {
        self.check_clock().await?;
        let (mut whole, port) = (self.catalog().await?.commit(), self.remote()?.port.clone());
        let added =
            whole.commit.edits.iter().flat_map(|edit| &edit.added).map(|part| part.id).collect();
        let appended = self.append_events(&mut whole).await?;
        let events = try_join_all(appended.iter().map(|(new, events)| {
            outbox::store(&*port, new.stream.job(), &new.stream.listed.owner, &new.lines, *events)
        }));
        try_join(self.send(added), events).await?;
        Ok((whole, appended))
    }

    /// Goes on with a new transaction. The lease of this one stays, so that one can commit its parts.
    pub(crate) fn renew(&mut self) {
        (self.catalog, self.sight) = Default::default();
    }

    /// Forgets the transaction, committed or not. Its reservations stay.
    pub(crate) fn end(&mut self) {
        (self.catalog, self.events, self.visible, self.pins, self.has_stages) = Default::default();
        self.sight = Default::default();
        if self.member.take().is_some() {
            // They stay in the cache, since the draft of the group still reads most of them.
            self.blocks.clear();
        }
        self.drop_unlisted();
        self.remote.iter_mut().for_each(|remote| remote.catalog.end_lease());
    }
}

/// Waits until every later read sees the events of a commit.
pub(super) async fn settle(
    port: &dyn Port,
    appended: &Appended,
    version: u64,
) -> Result<(), Error> {
    let settled =
        appended.iter().map(|(new, _)| outbox::await_stored(port, new.stream.job(), version));
    try_join_all(settled).await.map(drop)
}

fn parts_of<'o>(objects: impl Iterator<Item = &'o Object>) -> BTreeSet<JobId> {
    let contents = objects.flat_map(|object| &object.content);
    contents.flat_map(|content| &content.parts).map(|part| part.id).collect()
}
