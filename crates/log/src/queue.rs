//! The queue before the thread that owns the log ([`crate::Committer`]): bounded, and its length is known.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender, TrySendError};
use std::time::Instant;

use bytes::Bytes;

use crate::collect::Unwanted;

/// A record to append.
#[derive(Debug, Clone)]
pub struct Append<T> {
    /// The caller's kind of record.
    pub kind: u8,
    /// The garbage-collection group, or 0.
    pub group: u128,
    /// Milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// The payload, in parts that are written one after the other. The first part is the record's
    /// head.
    pub payload: Vec<Bytes>,
    /// Whether it may use the disk's reserve ([`crate::Log::append_reserved`]).
    pub reserved: bool,
    /// Returned with the outcome.
    pub tag: T,
}

/// The queue has not taken a request: it is full, or the committer has stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the log's queue is {}", if *full { "full" } else { "closed" })]
pub struct QueueClosed {
    /// Whether it was only full.
    pub full: bool,
}

pub(crate) enum Request<T> {
    Append(Append<T>),
    Forget(u128),
    Release(u32),
    Purge(Purge<T>),
}

/// A queue for so many requests (at least 1).
pub(crate) fn queue<T>(limit: usize) -> (CommitQueue<T>, Queued<T>) {
    let limit = limit.max(1);
    let (sender, receiver) = mpsc::sync_channel(limit);
    let length = Arc::new(AtomicUsize::new(0));
    let queued = Queued { receiver, length: Arc::clone(&length) };
    (CommitQueue { sender, length, limit }, queued)
}

/// Sends requests to a [`crate::Committer`]. Cheap to clone.
pub struct CommitQueue<T> {
    sender: SyncSender<Request<T>>,
    /// Requests that the committer has not taken yet.
    length: Arc<AtomicUsize>,
    limit: usize,
}

impl<T> Clone for CommitQueue<T> {
    fn clone(&self) -> Self {
        let Self { sender, length, limit } = self;
        Self { sender: sender.clone(), length: Arc::clone(length), limit: *limit }
    }
}

/// A request to remove records from the disk.
pub struct Purge<T> {
    /// Which records go.
    pub unwanted: Unwanted,
    /// Comes back with [`crate::Committed::Purged`].
    pub tag: T,
}

impl<T> CommitQueue<T> {
    /// Queues a purge, or drops it if the queue has no room.
    pub fn try_purge(&self, purge: Purge<T>) {
        let _ = self.try_send(Request::Purge(purge));
    }

    /// The number of waiting requests, and the limit.
    #[must_use]
    pub fn load(&self) -> (usize, usize) {
        (self.length.load(Ordering::Relaxed), self.limit)
    }

    fn try_send(&self, request: Request<T>) -> Result<(), QueueClosed> {
        self.length.fetch_add(1, Ordering::Relaxed);
        self.sender.try_send(request).map_err(|error| {
            self.length.fetch_sub(1, Ordering::Relaxed);
            QueueClosed { full: matches!(error, TrySendError::Full(_)) }
        })
    }

    /// Queues a record if there is room.
    ///
    /// # Errors
    /// If the queue is full or the committer has stopped.
    pub fn try_append(&self, append: Append<T>) -> Result<(), QueueClosed> {
        self.try_send(Request::Append(append))
    }

    /// Queues [`crate::Log::forget`] if there is room; it happens after everything queued before is durable.
    ///
    /// # Errors
    /// If the queue is full or the committer has stopped.
    pub fn try_forget(&self, group: u128) -> Result<(), QueueClosed> {
        self.try_send(Request::Forget(group))
    }

    /// Queues [`crate::Log::release`] if there is room.
    ///
    /// # Errors
    /// If the queue is full or the committer has stopped.
    pub fn try_release(&self, segment: u32) -> Result<(), QueueClosed> {
        self.try_send(Request::Release(segment))
    }
}

/// The committer's end of the queue.
pub(crate) struct Queued<T> {
    receiver: Receiver<Request<T>>,
    length: Arc<AtomicUsize>,
}

impl<T> Queued<T> {
    /// Waits for the next request; `Some(None)` at the deadline, and `None` when all senders are gone.
    pub(crate) fn recv(&self, deadline: Option<Instant>) -> Option<Option<Request<T>>> {
        let received = match deadline {
            Some(at) => self.receiver.recv_timeout(at.saturating_duration_since(Instant::now())),
            None => self.receiver.recv().map_err(RecvTimeoutError::from),
        };
        let is_open = !matches!(received, Err(RecvTimeoutError::Disconnected));
        is_open.then(|| received.ok().inspect(|_| self.taken()))
    }

    pub(crate) fn try_recv(&self) -> Option<Request<T>> {
        self.receiver.try_recv().ok().inspect(|_| self.taken())
    }

    fn taken(&self) {
        self.length.fetch_sub(1, Ordering::Relaxed);
    }
}
