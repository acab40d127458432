//! Entries: from a batch to W logs, and into this node's log.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cortado_protocol::entry::Entry;
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::{NotStored, PeerMessage};
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, LogId, NodeId, SlotSet};

use super::Core;
use crate::clients::mapper;
use crate::coordinator::Event;
use crate::effect::StateFile;
use crate::facts::Facts;
use crate::jobs::log::{drops_batches, job_entry};
use crate::jobs::purpose::{Mapping, Purpose};
use crate::jobs::task::TaskOutput;
use crate::maps::SmallMap;
use crate::storage::intake;
use crate::storage::ledger::{Durable, Taken};
use crate::storage::record::{MovedRecord, RecordRef};
use crate::storage::replicate::{Asker, Failed};

impl Core {
    /// A batch was mapped: its entry is replicated.
    pub(super) fn on_mapped(&mut self, mapping: Mapping, output: TaskOutput) {
        if let TaskOutput::Mapped(mapped) = output {
            let batch = mapper::mapped(&mut self.out, mapping, mapped);
            batch.into_iter().for_each(|batch| self.bulk.add(&self.facts, batch));
        } else {
            mapper::abandoned(&mut self.out, mapping);
        }
        self.release_mapped();
    }

    fn release_mapped(&mut self) {
        let unmapped = self.tasks.values().filter_map(|purpose| match purpose {
            Purpose::Map(mapping) => Some(&mapping.source),
            _ => None,
        });
        for (entry, ticket, rejected) in self.bulk.release(&self.facts, unmapped) {
            self.replicate(entry, Asker::Batch { ticket, rejected });
        }
    }

    pub(super) fn replicate(&mut self, entry: Entry, asker: Asker) {
        if entry.head.key.is_transient() {
            return self.record_in_memory(&entry);
        }
        let failed = self.replicator.replicate(&self.facts, &mut self.out, entry, asker);
        self.entry_failed(failed);
    }

    pub(super) fn tick_replicator(&mut self) {
        self.release_mapped();
        for key in self.replicator.tick(&self.facts, &mut self.out) {
            let failed = self.replicator.give_up(&self.facts, &mut self.out, key);
            self.entry_failed(failed);
        }
    }

    /// A peer, or this node itself, sends an entry for storage. Entries that are only `moved` were
    /// acknowledged before, or will be by others.
    pub(super) fn on_store(&mut self, from: NodeId, bytes: Bytes, moved: bool) {
        let (facts, out) = (&mut self.facts, &mut self.out);
        let Some(offered) = intake::entry(facts, out, from, bytes, moved) else { return };
        let key = offered.entry.head.key;
        if key.job.is_query() && !key.is_kept() {
            return self.on_query_crash(&offered.entry);
        }
        let kept = key.is_kept().then(|| offered.entry.head.clone());
        if !moved {
            self.handoff.incoming.give_way(facts.now);
        } else if facts.ledger.job(key.job).is_none() && key.has_job_log() {
            self.completion.receives(key.job);
        }
        match facts.ledger.store(&facts.config, out, offered) {
            Taken::New if key.has_job_log() => facts.jobs.seen(key.job, facts.now, moved),
            Taken::Refused(reason) => intake::report_refusal(facts, out, Some(from), (key, reason)),
            Taken::New => kept.iter().for_each(|head| self.holds_kept(head)),
            Taken::Nothing => {}
        }
    }

    /// Whether the confirmations of a node's log count. A link repeats what it has sent to an earlier process of this node,
    /// which may have got a map before and not written it down.
    fn may_count(&self, node: NodeId, log: LogId) -> bool {
        let is_heard = node == self.facts.config.node || self.facts.peers.zone_of(node).is_some();
        self.log_of(node) == Some(log) && (is_heard || self.facts.catalog.state().is_none())
    }

    /// Durable entries take effect in their jobs. Then what they make needless is dropped.
    fn apply(&mut self, durable: Vec<Durable>) {
        let Facts { ledger, jobs, now, wall_ms, .. } = &mut self.facts;
        let (mut done, mut with_over) = (BTreeSet::new(), BTreeSet::new());
        for Durable { key: key @ EntryKey { job, .. }, record, moved, job_entry } in durable {
            if !moved && key.has_job_log() {
                // The client receives its answer now, however long the disk took.
                jobs.seen(job, *now, false);
            }
            if let Some(entry) = job_entry {
                if matches!(&entry, JobEntry::Manifest(manifest) if drops_batches(job, manifest)) {
                    done.insert(job);
                }

                // The publisher may have left while this was being written.
                if ledger.is_about_over(job, &entry) || may_end_view(&entry) {
                    with_over.insert(job);
                }
                jobs.take_effect(job, *now, *wall_ms, entry);
            }
            jobs.recorded(job, record);
        }
        done.into_iter().for_each(|job| self.drop_batches(job));
        with_over.into_iter().for_each(|job| self.drop_needless_entries(job));
    }

    /// Records are durable here. A slot's task waits for a durable record, a coordinator for a durable
    /// prefix: so slot tasks come first.
    pub(super) fn on_appended(&mut self, records: &[(u64, RecordRef)]) {
        let durable = self.facts.ledger.appended(&self.facts.config, &mut self.out, records);
        let mut keys: Vec<_> = durable.iter().map(|durable| durable.key).collect();
        keys.dedup();
        durable.iter().for_each(|durable| self.doubt_hearsay(durable));
        self.apply(durable);
        let touched: BTreeSet<_> = keys.iter().map(|key| key.job).collect();
        touched.iter().for_each(|job| self.follow_verdicts(*job));
        self.disk_statuses.wrote();
        for key in &keys {
            self.handoff.offer_foreign(&self.facts, *key);
        }
        for key in keys {
            self.plan_job(key.job);
            self.slot_tasks.after_append(&self.facts, &mut self.out, key.job);
            let next = self.coordination.appended(&self.facts, &mut self.out, key);
            self.lead_coordination(next);
            self.tell_streams(Event::Appended(key));
        }
        for job in touched {
            self.handoff.incoming.go_on(&self.facts, &mut self.out, job);
        }
    }

    /// Updates the places of records that the log has copied. A copied record has a later place, which
    /// is no sign of life of its job.
    pub(super) fn on_moved(&mut self, segment: u32, records: &[MovedRecord]) {
        let Facts { ledger, jobs, .. } = &mut self.facts;
        for moved in records {
            if let Some(key) = ledger.moved(moved) {
                jobs.recorded(key.job, moved.to);
            }
        }
        self.state_files.save(StateFile::Expiry, None);
        let reader = self.tasks.keys().next_back().filter(|_| !self.facts.retention.is_purging());
        self.copied_segments.add(&mut self.out, segment, reader.copied());
    }

    /// The disk is at its reserve: nothing was written.
    pub(super) fn on_append_refused(&mut self, ticket: u64) {
        self.copied_segments.release_all(&mut self.out);
        let Some(key) = self.facts.ledger.refused(&mut self.out, ticket) else { return };
        if !key.edge.is_upload() {
            self.answers.without_room(key.job);
        }
        intake::report_refusal(&self.facts, &mut self.out, None, (key, NotStored::Full));
        self.slot_tasks.without_room(&self.facts, &mut self.out, key.job);
        // Work that waited only for this record may be complete without it.
        self.slot_tasks.after_append(&self.facts, &mut self.out, key.job);
        self.handoff.incoming.go_on(&self.facts, &mut self.out, key.job);
    }

    /// A node has entries in this log. What W nodes have takes effect before any client is
    /// answered.
    pub(super) fn on_stored(
        &mut self,
        from: NodeId,
        log: LogId,
        entries: Vec<(EntryKey, SlotSet)>,
    ) {
        if !self.may_count(from, log) {
            return;
        }
        let mut committed: SmallMap<JobId, BTreeMap<Edge, Coverage>> = SmallMap::default();
        for (key, slots) in entries {
            if from != self.facts.config.node && self.notices(from, key.job).forgotten() {
                continue;
            }
            let done = self.replicator.stored(&self.facts, &mut self.out, from, (key, slots));
            let Some((entry, own)) = done else { continue };
            if key.edge.is_publisher() {
                let of_job = committed.get_or_default(key.job);
                of_job.entry(key.edge).or_default().insert(key.number);
            }
            if entry.head.is_share() {
                self.slot_tasks.on_stored(&self.facts, &mut self.out, &entry.head);
            } else {
                self.on_acknowledged(&entry, own);
            }
        }
        for (job, batches) in committed {
            let batches = batches.into_iter().collect();
            self.out.send(self.facts.coordinator(job), PeerMessage::Committed { job, batches });
        }
    }

    /// A node refuses an entry. Coordinators note a lack of room, which the job's status then names.
    pub(super) fn on_not_stored(&mut self, from: NodeId, key: EntryKey, reason: NotStored) {
        self.coordination.lacks_room(self.facts.now, key.job, (from, reason));
        self.tell_streams(Event::NotStored { from, key, reason });
        let failed = self.replicator.on_not_stored(&mut self.out, from, key, reason);
        self.entry_failed(failed);
        if reason == NotStored::Full && self.facts.peers.full.contains(&from) {
            let failed = self.replicator.fail_without_room(&self.facts, &mut self.out, key);
            self.entry_failed(failed);
        }
    }

    /// An entry is on W nodes. It is this node's `own` if it wrote it as a coordinator.
    pub(super) fn on_acknowledged(&mut self, entry: &Entry, own: bool) {
        let key = entry.head.key;
        self.write_back.on_stored(&self.facts, key.job);
        if let Some(says) = job_entry(entry) {
            let Facts { jobs, ledger, now, wall_ms, .. } = &mut self.facts;
            let is_over = ledger.is_about_over(key.job, &says);
            let has_verdicts = matches!(says, JobEntry::Verdicts(_));
            jobs.acknowledged(key.job, *now, *wall_ms, says);
            if has_verdicts {
                self.spread_verdicts(entry);
            }
            self.plan_job(key.job);
            if is_over {
                self.drop_needless_entries(key.job);
            }
        }
        if own {
            self.own_entry_durable(key);
        }
        if own && key.is_kept() {
            self.on_query_kept(entry);
        }
    }

    /// An entry that a coordinator wrote is durable on W nodes. Clients that wait for it receive the
    /// job's status before the job continues.
    pub(super) fn own_entry_durable(&mut self, key: EntryKey) {
        if self.crashes.entry_durable(key) {
            self.state_files.save(StateFile::Crashes, None);
        }
        self.tell_streams(Event::EntryDurable(key));
        if !self.coordination.has(key.job.writer()) {
            return;
        }
        let next = self.coordination.entry_durable(&self.facts, &mut self.out, key);
        self.lead_coordination(next);
        if key.edge == Edge::JOB {
            let progress = |job| self.coordination.progress(&self.facts, job);
            let clients = self.answers.entry_durable(&self.facts, &progress, key);
            self.answer_recorded(key, clients);
            let next = self.coordination.drive(&self.facts, &mut self.out, key.job);
            self.lead_coordination(next);
        }
    }

    /// Writes the crashes of this node's earlier processes into the jobs' logs.
    pub(super) fn tick_crashes(&mut self) {
        if self.crashes.retire(&self.facts) {
            self.state_files.save(StateFile::Crashes, None);
        }
        for entry in self.crashes.tick(&self.facts) {
            self.replicate(entry, Asker::Coordinator);
        }
    }

    /// An entry that a coordinator wrote could not be stored.
    pub(super) fn entry_failed(&mut self, failed: Option<Failed>) {
        let Some((key, error)) = failed else { return };
        if self.crashes.entry_failed(key, error.kind) {
            self.state_files.save(StateFile::Crashes, None);
        }
        self.slot_tasks.on_not_stored(&self.facts, &mut self.out, key);
        self.answers.entry_failed(&mut self.out, key, &error);
        self.tell_streams(Event::EntryFailed(key, &error));
        let next = self.coordination.entry_failed(&self.facts, key, &error);
        self.lead_coordination(next);
    }
}

/// Whether the definition of a view may be needless with this entry. They come in any order.
const fn may_end_view(entry: &JobEntry) -> bool {
    matches!(entry, JobEntry::Successor { .. } | JobEntry::Succeeded(..) | JobEntry::DropView(_))
}
