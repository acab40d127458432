//! Disks of the simulated nodes, and their content.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_core::{Group, Input, MovedRecord, RecordRef, StateFile};
use cortado_log::AppendError;
use cortado_protocol::job::JobEntry;
use cortado_protocol::{Edge, EntryKey, JobId, Slot, SlotSet};
use rand::RngExt;

use crate::actor::Actor;
use crate::copies::{Lost, SLACK, copy_of};
use crate::event::Event;
use crate::faults::ILL_AFTER;
use crate::scenario::Fault;
use crate::world::World;

impl World {
    pub(crate) fn append(
        &mut self,
        node: usize,
        ticket: u64,
        group: Group,
        reserved: bool,
        (bytes, head): (&Bytes, usize),
    ) {
        let (unix_ms, boot) = (self.unix_ms(node), self.nodes[node].boot);
        let delay = self.sync_delay(self.scenario.sync_ms);
        let Some(process) = &mut self.nodes[node].process else { return };
        let (head, rest) = bytes.split_at(head.min(bytes.len()));
        let (group, payload) = (group.number(), [head, rest]);
        let appended = if reserved {
            process.log.append_reserved(1, group, unix_ms, &payload)
        } else {
            process.log.append(1, group, unix_ms, &payload)
        };
        match appended {
            Ok(record) => {
                process.unsynced.push((ticket, copy_of(record, bytes).expect("nodes log entries")));
                if !process.sync_planned {
                    process.sync_planned = true;
                    self.plan(delay, Event::Sync { node, boot });
                }
            }
            Err(AppendError::Full | AppendError::TooLarge { .. }) => {
                self.plan(delay, Event::Refused { node, boot, ticket });
            }
            Err(AppendError::Io(_) | AppendError::Poisoned) => self.abort(node),
        }
    }

    pub(crate) fn sync(&mut self, node: usize) {
        let Some(process) = &mut self.nodes[node].process else { return };
        if let Some(until) = self.hung.get(&node).copied().filter(|until| *until > self.now) {
            let boot = self.nodes[node].boot;
            self.plan(ILL_AFTER, Event::JudgeDisk(node));
            return self.plan_at(until, Event::Sync { node, boot });
        }
        process.sync_planned = false;
        if let Some(traffic) = &self.traffic {
            *traffic.borrow_mut().syncs.entry(node).or_default() += 1;
        }
        if process.log.sync().is_err() {
            return self.abort(node);
        }
        let mut records = Vec::new();
        for (ticket, copy) in std::mem::take(&mut process.unsynced) {
            records.push((ticket, copy.0));
            self.copies.add(node, copy);
            self.copies.found(copy.1, self.now);
        }
        let moved = self.collect(node);
        if !records.is_empty() {
            self.input(node, Input::Appended(records));
        }
        for moved in moved {
            self.input(node, moved);
        }
    }

    /// Reclaims space of the node's log, and reports the moved records.
    fn collect(&mut self, node: usize) -> Vec<Input> {
        let mut inputs = Vec::new();
        let is_idle =
            self.scenario.idle_logs > 0.0 && self.rng.random_bool(self.scenario.idle_logs);
        loop {
            let Some(process) = &mut self.nodes[node].process else { return Vec::new() };
            let collected = match process.log.collect() {
                Ok(None) if is_idle => process.log.collect_idle(),
                collected => collected,
            };
            let collected = match collected {
                Ok(Some(collected)) => collected,
                Ok(None) => return inputs,
                Err(_) => {
                    self.abort(node);
                    return Vec::new();
                }
            };
            inputs.push(self.moved(node, collected));
        }
    }

    /// Removes the records below the floors of a stream, as the log's thread does.
    pub(crate) fn purge(&mut self, node: usize, ticket: u64, records: cortado_core::Purged) {
        self.sync(node);
        let Some(process) =
            self.nodes[node].process.as_mut().filter(|process| process.unsynced.is_empty())
        else {
            return;
        };
        let unwanted = Box::new(move |head: &[u8]| records.has(head));
        let Ok(mut purging) = process.log.begin_purge(unwanted) else { return self.abort(node) };
        let mut inputs = Vec::new();
        while let Some(process) = &mut self.nodes[node].process {
            match process.log.purge(&mut purging) {
                Ok(Some(collected)) => inputs.push(self.moved(node, collected)),
                Ok(None) => break,
                Err(_) => return self.abort(node),
            }
        }
        inputs.extend(purging.has_succeeded().then_some(Input::Purged(ticket)));
        inputs.into_iter().for_each(|input| self.input(node, input));
    }

    fn moved(&mut self, node: usize, collected: cortado_log::Collected) -> Input {
        let moved = collected.moved.into_iter().map(|moved| MovedRecord {
            from: moved.from,
            to: moved.to,
            head: moved.head,
        });
        let records: Vec<_> = moved.collect();
        for moved in &records {
            self.copies.add(node, copy_of(moved.to, &moved.head).expect("nodes log entries"));
        }
        Input::Moved { segment: collected.segment, records }
    }

    pub(crate) fn release(&mut self, node: usize, segment: u32) {
        let Some(process) = &mut self.nodes[node].process else { return };
        if process.log.release(segment).is_err() {
            return self.abort(node);
        }
        self.copies.release(node, segment);
    }

    /// A state file is on the node's disk.
    pub(crate) fn saved(&mut self, node: usize, ticket: u64, file: StateFile, bytes: Bytes) {
        let is_catalog = self.nodes[node].catalog.finish(file, ticket);
        // The shell writes the versions of a file in order.
        let files = &mut self.nodes[node].files;
        if !is_catalog && files.get(&file).is_none_or(|(written, _)| *written < ticket) {
            files.insert(file, (ticket, bytes));
        }
        self.input(node, Input::Saved(ticket));
    }

    pub(crate) fn forget(&mut self, node: usize, group: Group) {
        let jobs = || self.clients.iter().flat_map(Actor::jobs);
        if let Some(load) = jobs().find(|job| job.is_load() && Group::all(*job).contains(&group)) {
            self.forget_load(node, load);
        } else if let Some(query) =
            self.copies.query_of(group).filter(|_| self.results_may_expire())
        {
            // Each node drops an expired result by itself. Only a deletion leaves a tombstone.
            if self.has_forgotten(node, query) {
                self.copies.tombstones.entry(query).or_default().insert(node);
            }
            self.copies.forget(node, query);
        } else if let Some(key) = self.copies.block_of(group) {
            self.forget_block(node, key);
        } else if let Some(job) = jobs().find(|job| Group::batches(*job) == group) {
            self.check_completion(node, job);
            self.copies.complete(node, job);
        } else if let Some(job) = jobs().find(|job| Group::kept(*job) == group) {
            self.forget_job(node, job);
        } else if let Some(process) = &self.nodes[node].process {
            let (core, id) = (&process.core, self.nodes[node].id);
            let belongs_to =
                |key: &EntryKey, edge| JobEntry::numbers_of(edge).contains(&key.number);
            let floor = |key: &EntryKey| match key.edge {
                Edge::JOB => {
                    let mut edges = self.clients.iter().flat_map(Actor::publishers);
                    let edge = edges.find(|edge| belongs_to(key, *edge));
                    edge.map_or(0, |edge| core.floor(key.job, edge))
                }
                edge => core.floor(key.job, edge),
            };
            if let Some(key) = self.copies.retire(node, group, floor) {
                let message = format!("{id} dropped {key:?}, which is not retired");
                self.violation.get_or_insert(message);
            }
        }
        let delay = self.sync_delay(self.scenario.sync_ms);
        let boot = self.nodes[node].boot;
        let Some(process) = &mut self.nodes[node].process else { return };
        if process.log.forget(group.number()).is_err() {
            return self.abort(node);
        }
        // Space is given back when the log's thread has synced what it is at.
        if !process.sync_planned {
            process.sync_planned = true;
            self.plan(delay, Event::Sync { node, boot });
        }
    }

    /// Whether a node runs, and has forgotten a job.
    fn has_forgotten(&self, node: usize, job: JobId) -> bool {
        self.nodes[node].process.as_ref().is_some_and(|process| process.core.is_forgotten(job))
    }

    /// A node that drops a job's batches has written down that the job is done, and its result is on
    /// some disk. Later that record may rot, while the footer of its segment still has what it says.
    fn check_completion(&mut self, node: usize, job: JobId) {
        let gone = self.copies.gone_at.contains_key(&job);
        let end = EntryKey { job, edge: Edge::JOB, number: JobEntry::MANIFEST };
        let before = self.copies.completed.get(&job).is_some_and(|nodes| nodes.contains(&node));
        let written = self.copies.held.get(&end).is_some_and(|nodes| nodes.contains_key(&node));
        let known = before || written;
        let lost = |key: &&EntryKey| {
            key.job == job && key.edge == Edge::RESULT && self.copies.count(**key, |_, _| true) == 0
        };
        let lost = self.copies.held.keys().find(lost);
        if !gone && (!known || lost.is_some()) {
            let id = self.nodes[node].id;
            let message =
                format!("{id} dropped the batches of {job}: lost {lost:?}, end known {known}");
            self.violation.get_or_insert(message);
        }
    }

    /// A node drops records of a load. It may do so only with the whole load, and only if no table has that.
    fn forget_load(&mut self, node: usize, load: JobId) {
        let core = self.nodes[node].process.as_ref().map(|process| &process.core);
        let is_stored = self.history.borrow().stored().any(|(job, _)| job == load);
        if is_stored || core.is_some_and(|core| !core.is_forgotten(load)) {
            let message = format!("{} dropped records of the load {load}", self.nodes[node].id);
            self.violation.get_or_insert(message);
        }
        let how = format!("{} dropped the load", self.nodes[node].id);
        self.journal.borrow_mut().give_up(self.now, load, how);
        self.forget_job(node, load);
    }

    /// A node frees a block of a part that is deleted, or that it has handed off.
    fn forget_block(&mut self, node: usize, key: EntryKey) {
        if self.has_forgotten(node, key.job) {
            return self.forget_load(node, key.job);
        }
        self.copies.held.get_mut(&key).map(|nodes| nodes.remove(&node));
        if key.job.is_written() {
            self.freed_block(node, key);
        } else if self.copies.is_acknowledged(&key)
            && self.copies.homes_ever(key) < self.min_copies()
        {
            self.violation.get_or_insert(format!(
                "{} freed {key:?}, which too few others have had",
                self.nodes[node].id
            ));
        }
    }

    /// Clients have heard that loads are done. From now on all their batches must survive, also those that were never
    /// acknowledged.
    pub(crate) fn promise_loads(&mut self) {
        let done = self.history.borrow_mut().take_unchecked();
        for (job, batches) in done {
            for key in (0..batches).map(|number| EntryKey { job, edge: Edge::table(0), number }) {
                let copies = self.copies.homes_ever(key);
                if copies < self.min_copies() {
                    self.violation
                        .get_or_insert(format!("a load is done, and {copies} disks have {key:?}"));
                }
                self.copies.promised.insert(key);
            }
        }
    }

    fn forget_job(&mut self, node: usize, job: JobId) {
        let now = self.now;
        let copies = &self.copies;
        let alive = |key: &&EntryKey| {
            let since = copies.since.get(key).copied().unwrap_or(now);
            key.job == job && now + SLACK < since + self.config.job_ttl
        };
        let early = copies.promised.iter().find(alive);
        if let Some(key) = early.filter(|_| !self.is_deleted(job)) {
            let message = format!("{} dropped {key:?} too early", self.nodes[node].id);
            self.violation.get_or_insert(message);
        }
        self.copies.gone_at.entry(job).or_insert(now);
        self.copies.tombstones.entry(job).or_default().insert(node);
        self.copies.forget(node, job);
    }

    /// Kept results age by the wall clocks.
    fn results_may_expire(&self) -> bool {
        self.scenario.job_ttl.is_some()
            || self.scenario.faults.iter().any(|(_, fault)| *fault == Fault::ClockJump)
    }

    /// Whether its client has asked for the job to be deleted. For a writer's load, the later lists tell.
    fn is_deleted(&self, job: JobId) -> bool {
        let asks = |client: &Actor| client.job() == job && client.asked_to_delete();
        self.clients.iter().any(asks)
            || self.history.borrow().may_be_gone(job)
            || self.journal.borrow().loads.contains_key(&job)
    }

    /// A batch is acknowledged: from now on it must survive.
    pub(crate) fn promise(&mut self, node: usize, key: EntryKey) {
        let mut processes = self.nodes.iter().filter_map(|node| node.process.as_ref());
        let retired = processes.any(|process| key.number < process.core.floor(key.job, key.edge));
        // Peers may retire or compact a repeated batch while its acknowledgement is under way.
        if retired || self.copies.is_retired(&key) || self.copies.completed.contains_key(&key.job) {
            return;
        }
        if let Some(message) = self.false_acknowledgement(node, key) {
            self.violation.get_or_insert(message);
        }
        let since = self.copies.since.get(&key).copied().unwrap_or(self.now);
        let gone = self.copies.gone_at.get(&key.job);
        let early = gone.is_some_and(|gone| *gone + SLACK < since + self.config.job_ttl);
        if early && !self.is_deleted(key.job) {
            let message = format!("{} acknowledged {key:?} of a job gone", self.nodes[node].id);
            self.violation.get_or_insert(message);
        }
        self.copies.promised.insert(key);
        self.check_spread(key);
    }

    /// Whether a copy may be lost now without breaking more than is promised: everything that was
    /// acknowledged is on as many disks as an acknowledgement needs.
    fn may_lose_a_copy(&self) -> bool {
        let needed = self.min_copies();
        let mut acknowledged = self.copies.held.keys().chain(self.copies.lost.keys());
        needed > 1
            && self.copies.tombstones.values().all(|disks| disks.len() >= needed)
            && acknowledged.all(|key| {
                !self.copies.is_acknowledged(key)
                    || self.copies.count(*key, |node, slot| self.indexes(node, *key, slot))
                        >= needed
            })
    }

    /// Whether this node's disk may be lost now without breaking more than is promised.
    pub(crate) fn may_lose_the_disk_of(&self, node: usize) -> bool {
        let needed = self.min_copies();
        self.may_lose_a_copy()
            && self.copies.may_lose_unacknowledged(node, needed)
            && (self.scenario.sessions == 0 && !self.scenario.grants
                || self.replaced.is_none_or(|last| self.has_rejoined(last)))
    }

    /// Whether the catalog has replaced the lost voter id of a node. A second loss before that may take an operator.
    fn has_rejoined(&self, node: usize) -> bool {
        let node = &self.nodes[node];
        let status = node.process.as_ref().and_then(|process| process.core.catalog());
        status.is_some_and(|status| {
            status.lag == 0 && (status.voters.contains(&node.id) || status.voters.len() == 5)
        })
    }

    /// Whether the node, if it runs, knows that it holds the slot of the entry.
    fn indexes(&self, node: usize, key: EntryKey, slot: Slot) -> bool {
        let Some(process) = &self.nodes[node].process else { return true };
        let parts = process.core.held(key.job);
        let mut all =
            parts.iter().filter(|part| part.edge == key.edge && part.slots.contains(slot));
        all.any(|part| part.coverage.contains(key.number))
    }

    /// Damages one bit of a record. Returns whether there was one that may be damaged.
    pub(crate) fn flip_bit(&mut self, node: usize, pick: u64) -> bool {
        let records = self.copies.acknowledged_records(node);
        if records.is_empty() || !self.may_lose_a_copy() {
            return false;
        }
        let record = records[pick as usize % records.len()];
        if self.is_damaged_elsewhere(node, record) {
            return false;
        }
        let (name, bytes) = cortado_log::file_range(record);
        let offset = bytes.start + (pick >> 8) % (bytes.end - bytes.start);
        let flipped = self.nodes[node].storage.flip_bit(&name, offset as usize, (pick % 8) as u8);
        if flipped {
            tracing::trace!("a bit of {record:?} flips at {}", self.nodes[node].id);
            self.copies.remove_record(node, record);
        }
        flipped
    }

    /// Whether another node has a damaged copy of what this record holds and has not read it since.
    /// By its index that copy counts, so a good copy elsewhere may be dropped for it: together that
    /// would be more losses than are promised to be survived.
    fn is_damaged_elsewhere(&self, node: usize, record: RecordRef) -> bool {
        let needed = self.min_copies();
        let records = |nodes: &BTreeMap<usize, BTreeMap<RecordRef, SlotSet>>| {
            nodes.get(&node).and_then(|records| records.get(&record)).copied()
        };
        self.copies.held.iter().filter_map(|(key, nodes)| Some((key, records(nodes)?))).any(
            |(key, slots)| {
                let lost = self.copies.lost.get(key).into_iter().flatten();
                let unnoticed = lost.filter(|(disk, copy)| {
                    let same = copy.slots.and(slots);
                    !copy.with_disk && same.iter().any(|slot| self.indexes(**disk, *key, slot))
                });
                unnoticed.count() + 1 >= needed
            },
        )
    }

    /// Checks whether this batch may be acknowledged now. It may not if fewer disks have it than an
    /// acknowledgement needs. Disks lost since are excused while the acknowledging node can't know that.
    /// All of them are excused when the job's time is over and the node, which was paused, does not know
    /// it yet: its answer might as well have been on its way.
    fn false_acknowledgement(&self, node: usize, key: EntryKey) -> Option<String> {
        let needed = self.min_copies();
        let copies = self.copies.count(key, |_, _| true);
        let core = self.nodes[node].process.as_ref().map(|process| &process.core);
        if self.copies.gone_at.contains_key(&key.job)
            && core.is_some_and(|core| !core.is_forgotten(key.job))
        {
            return None;
        }
        let excused = |(disk, copy): (&usize, &Lost)| {
            let told = core.and_then(|core| core.log_of(self.nodes[*disk].id));
            !copy.with_disk || told.is_none() || told != self.nodes[*disk].log_id
        };
        let lost = self.copies.lost.get(&key).into_iter().flatten();
        let excused = lost.filter(|lost| excused(*lost)).count();
        (copies + excused < needed).then(|| {
            format!("{} acknowledged {key:?}, which {copies} disks have", self.nodes[node].id)
        })
    }
}
