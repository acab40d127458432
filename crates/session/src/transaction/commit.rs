//! Ends a transaction. Its small parts stay in this process until then, or until a job reads them. The smallest are part of the commit.

use std::collections::BTreeSet;

use cortado_engine::blocks::Blocks;
use cortado_engine::{Block, Plan};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{self, Content, InlineBlocks, Object, ObjectKind};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::kept::KeptResult;
use cortado_sdk::Error;
use futures_util::future::{try_join, try_join_all, try_join3};

use super::Transaction;
use super::inline::Inline;
use crate::Port;
use crate::remote::blocks;
use crate::streams::outbox;
use crate::tables::{CatalogTransaction, compaction};

/// Most bytes of the blocks that wait for the commit.
const UNSENT_BYTES: usize = 16 << 20;

/// A commit whose other blocks are on W disks.
pub(super) struct Prepared {
    pub(super) transaction: catalog::Transaction,
    pub(super) blocks: InlineBlocks,
    /// The streams whose events are not inline.
    pub(super) awaited: Vec<JobId>,
}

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

    /// Puts all parts that a job reads into the logs, where its tasks look for them.
    pub(crate) async fn send_for_job(&mut self, plan: &Plan) -> Result<(), Error> {
        let Some(port) = self.port() else { return Ok(()) };
        let parts = BTreeSet::from_iter(plan.wanted_blocks().iter().map(|(wanted, _)| wanted.part));
        let listed =
            Vec::from_iter(parts.iter().copied().filter(|id| !self.blocks.contains_key(id)));
        try_join(self.send(parts), blocks::write_back(&*port, listed)).await.map(drop)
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
        let (Prepared { transaction, blocks, awaited }, _) = try_join(self.prepare(), kept).await?;
        let version = self.remote()?.catalog.commit_with(transaction, &blocks).await?;
        settle(&*port, &awaited, version).await?;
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

    /// Makes its commit, and puts the parts and the events that do not fit into that on W disks.
    pub(super) async fn prepare(&mut self) -> Result<Prepared, Error> {
        self.check_clock().await?;
        let (mut transaction, port) = (self.catalog().await?.commit(), self.remote()?.port.clone());
        let added = transaction.commit.edits.iter().flat_map(|edit| &edit.added);
        let added = BTreeSet::from_iter(added.map(|part| part.id));
        let appended = self.append_events(&mut transaction).await?;
        let has_blocks = !appended.is_empty() || !self.blocks.is_empty();
        let room = if has_blocks { self.remote()?.catalog.room().await? } else { 0 };
        let mut inline = Inline::new(self.slots().await?, room);
        for (new, events) in &appended {
            if new.lines.batches() == 1 && inline.has_room(new.lines.bytes()) {
                for block in outbox::blocks(&*port, new) {
                    inline.offer(events.part, block?);
                }
            }
        }
        self.move_inline(&added, &mut inline)?;
        let (small, large): (Vec<_>, Vec<_>) =
            appended.iter().partition(|(_, events)| inline.blocks.contains_key(&events.part));
        let admitted = small.iter().map(|(new, events)| outbox::admit(&*port, new, *events));
        let stored = large.iter().map(|(new, events)| outbox::store(&*port, new, *events));
        try_join3(self.send(added), try_join_all(admitted), try_join_all(stored)).await?;
        let awaited = large.iter().map(|(new, _)| new.stream.job()).collect();
        Ok(Prepared { transaction, blocks: inline.blocks, awaited })
    }

    /// Gives up those of some parts that fit into the commit.
    fn move_inline(&mut self, parts: &BTreeSet<JobId>, inline: &mut Inline) -> Result<(), Error> {
        for (part, all) in self.blocks.iter().filter(|(part, _)| parts.contains(part)) {
            if let Some(only) =
                all.get(&0).filter(|only| all.len() == 1 && inline.has_room(only.len()))
            {
                inline.offer(*part, blocks::bytes_of(only)?);
            }
        }
        let moved = self.blocks.extract_if(.., |part, _| inline.blocks.contains_key(part));
        self.shared.blocks.keep_small(&moved.collect());
        Ok(())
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

/// Waits until some streams have the events of a commit.
pub(super) async fn settle(port: &dyn Port, streams: &[JobId], version: u64) -> Result<(), Error> {
    let settled = streams.iter().map(|stream| outbox::await_stored(port, *stream, version));
    try_join_all(settled).await.map(drop)
}

fn parts_of<'o>(objects: impl Iterator<Item = &'o Object>) -> BTreeSet<JobId> {
    let contents = objects.flat_map(|object| &object.content);
    contents.flat_map(|content| &content.parts).map(|part| part.id).collect()
}
