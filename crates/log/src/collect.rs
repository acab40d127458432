//! Space reclamation. The log deletes segments without live records. If little of a segment is
//! live, the log copies that part to its end first (as in Rosenblum and Ousterhout, "The Design and
//! Implementation of a Log-Structured File System", SOSP 1991, section 3).
//!
//! A copied segment stays until [`Log::release`], so the caller can update its index first. After a
//! crash before that, a start delivers both copies.

use std::io;

use bytes::Bytes;

use crate::error::{AppendError, SyncError};
use crate::format::{RecordRef, segment_name};
use crate::log::Log;
use crate::scan::Scanner;
use crate::segments::Effort;
use crate::storage::len_of;

/// A record that was copied to the end of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Moved {
    /// Its old place, readable until the segment is released.
    pub from: RecordRef,
    /// Its new place.
    pub to: RecordRef,
    /// The caller's kind of record.
    pub kind: u8,
    /// The first part of its payload, as a start delivers it.
    pub head: Bytes,
}

/// A segment whose live records were copied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Collected {
    /// The segment.
    pub segment: u32,
    /// Its live records. All copies are durable.
    pub moved: Vec<Moved>,
}

/// Tells by its head whether a record has to leave the disk.
pub type Unwanted = Box<dyn Fn(&[u8]) -> bool + Send>;

/// A purge in progress: the segments that it has not looked at.
pub struct Purging {
    unwanted: Unwanted,
    segments: Vec<u32>,
    /// Whether the disk was too full for it.
    has_failed: bool,
}

impl Purging {
    /// Whether no unwanted record is left, once [`Log::purge`] has returned `None`.
    #[must_use]
    pub fn has_succeeded(&self) -> bool {
        !self.has_failed
    }
}

impl Log {
    /// Begins to remove records from the disk, whatever their groups are.
    ///
    /// # Errors
    /// If the disk fails; the log is poisoned.
    pub fn begin_purge(&mut self, unwanted: Unwanted) -> Result<Purging, SyncError> {
        let segments = self.segments.numbers().collect();
        let rotated = unless_full(self.rotate(0, 0, 0)).map_err(|error| self.poison(error))?;
        Ok(Purging { unwanted, segments, has_failed: rotated.is_none() })
    }

    /// Copies what is wanted of the next segment that has an unwanted record. Call it until it returns `None`, and
    /// [`Log::collect`] only then.
    ///
    /// # Errors
    /// If the disk fails; the log is poisoned.
    pub fn purge(&mut self, purging: &mut Purging) -> Result<Option<Collected>, SyncError> {
        let collected = self.purge_one(purging).map_err(|error| self.poison(error))?;
        self.sync().map(|()| collected)
    }

    fn purge_one(&mut self, purging: &mut Purging) -> io::Result<Option<Collected>> {
        while let Some(segment) = purging.segments.pop().filter(|_| !purging.has_failed) {
            if self.segments.numbers().all(|other| other != segment) {
                continue;
            }
            let mut records = self.records(segment)?;
            if records.extract_if(.., |(_, head, _)| (purging.unwanted)(head)).count() > 0 {
                let collected = self.copy_live(segment, records)?;
                purging.has_failed = collected.is_none();
                return Ok(collected);
            }
        }
        Ok(None)
    }

    /// Takes the next step of space reclamation: deletes all segments without live records, then copies
    /// the live records of one sparse segment. Call it until it returns `None`.
    ///
    /// # Errors
    /// If the disk fails; the log is poisoned.
    pub fn collect(&mut self) -> Result<Option<Collected>, SyncError> {
        self.check_poison()?;
        if !std::mem::take(&mut self.garbage) {
            return Ok(None);
        }
        let collected = self.collect_with(Effort::Busy)?;
        // Another segment may be sparse.
        self.garbage = collected.is_some();
        Ok(collected)
    }

    /// [`Log::collect`] for a log that is idle. It also copies segments that are mostly live, and sets little
    /// space aside for the next segment.
    ///
    /// # Errors
    /// If the disk fails; the log is poisoned.
    pub fn collect_idle(&mut self) -> Result<Option<Collected>, SyncError> {
        self.check_poison()?;
        // Copies may use the reserve. For so little gain they must not.
        let needed = self.config.reserve_bytes + u64::from(self.config.segment_bytes);
        if !self.storage.free_bytes().is_ok_and(|free| free >= needed) {
            return Ok(None);
        }
        self.next_segment_bytes = self.config.first_segment_bytes.min(self.config.segment_bytes);
        self.collect_with(Effort::Idle { segment_bytes: self.config.segment_bytes.into() })
    }

    fn collect_with(&mut self, effort: Effort) -> Result<Option<Collected>, SyncError> {
        let collected = self.collect_one(effort).map_err(|error| self.poison(error))?;
        if collected.is_some() {
            self.sync()?;
        }
        Ok(collected)
    }

    fn collect_one(&mut self, effort: Effort) -> io::Result<Option<Collected>> {
        let may_rotate = effort != Effort::Busy || self.current.is_worth_rotating();
        if may_rotate && self.segments.is_sparse(self.current.segment, effort) {
            // On a full disk it goes with a later rotation.
            unless_full(self.rotate(0, 0, 0))?;
        }
        let current = self.current.segment;
        self.delete(self.segments.deletable(current))?;
        let Some(segment) = self.segments.sparse(current, effort) else { return Ok(None) };
        self.copy_live(segment, self.records(segment)?)
    }

    /// Copies the live ones among the records of a segment; `None` if the disk is full.
    fn copy_live(
        &mut self,
        segment: u32,
        mut records: Vec<(RecordRef, Bytes, u128)>,
    ) -> io::Result<Option<Collected>> {
        records.retain(|(.., group)| self.segments.is_live(*group));
        let mut moved = Vec::new();
        for (record, head, _) in records {
            // On a full disk the records copied so far are there twice until space returns.
            let Some(copied) = unless_full(self.copy(record, head))? else { return Ok(None) };
            moved.extend(copied);
        }
        self.segments.copied(segment);
        tracing::debug!(segment, records = moved.len(), "copied what lives of a log segment");
        Ok(Some(Collected { segment, moved }))
    }

    /// The records of a sealed segment, with their heads and groups.
    fn records(&self, segment: u32) -> io::Result<Vec<(RecordRef, Bytes, u128)>> {
        if let Some(footer) = self.reader().footer(segment)? {
            let records =
                footer.records().map(|one| (one.record, footer.share(&one), one.meta.group));
            return Ok(records.collect());
        }
        let len = len_of(&*self.storage, &segment_name(segment))?.ok_or(io::ErrorKind::NotFound)?;
        let mut scanner = Scanner::new(&*self.storage, self.log_id, segment, len);
        let (mut all, mut from) = (Vec::new(), 0);
        while let Some(found) = scanner.search(from, |_| true)? {
            from = found.end();
            let head = Bytes::copy_from_slice(scanner.head(&found));
            all.push((found.record(segment), head, found.header.meta.group));
        }
        Ok(all)
    }

    /// Copies a record to the end of the log, unless the record can't be read.
    fn copy(&mut self, from: RecordRef, head: Bytes) -> Result<Option<Moved>, AppendError> {
        let (meta, payload) = match self.reader().read(from) {
            Ok(read) => read,
            Err(error) => {
                tracing::error!(?from, %error, "a record is damaged and goes with its segment");
                return Ok(None);
            }
        };
        let (first, rest) = payload.split_at(head.len().min(payload.len()));
        let to = self.append_reserved(meta.kind, meta.group, meta.wall_ms, &[first, rest])?;
        Ok(Some(Moved { from, to, kind: meta.kind, head }))
    }

    /// Deletes a segment whose records were copied. The caller does not read it any more.
    ///
    /// # Errors
    /// If the disk fails; the log is poisoned.
    pub fn release(&mut self, segment: u32) -> Result<(), SyncError> {
        self.check_poison()?;
        if !self.segments.is_copied(segment) {
            return Ok(());
        }
        self.delete(vec![segment]).map_err(|error| self.poison(error))
    }

    fn delete(&mut self, segments: Vec<u32>) -> io::Result<()> {
        if segments.is_empty() {
            return Ok(());
        }
        let left = self.segments.numbers().count() - segments.len();
        crate::mark::write_segments(&*self.storage, self.log_id, left)?;
        for segment in segments {
            self.storage.delete(&segment_name(segment))?;
            self.segments.remove(segment);
            tracing::debug!(segment, "deleted a log segment");
        }
        self.storage.sync_dir()
    }
}

/// `None` if the disk is full.
fn unless_full<T>(result: Result<T, AppendError>) -> io::Result<Option<T>> {
    match result {
        Ok(done) => Ok(Some(done)),
        Err(AppendError::Full) => Ok(None),
        Err(AppendError::Io(error)) => Err(error),
        Err(error) => Err(io::Error::other(error)),
    }
}
