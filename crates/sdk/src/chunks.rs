//! Fetches the chunks of a job's result, several at a time.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::JobId;
use tokio::task::JoinHandle;

use crate::Error;
use crate::requests::{self, Requests};

/// Chunks that are requested at the same time.
const AT_ONCE: usize = 8;

/// The chunks of a result, in their order. Each request is a task, so a slow reader lets none of them time out.
pub struct Chunks {
    cluster: Arc<dyn Requests>,
    job: JobId,
    unasked: Range<u64>,
    asked: VecDeque<JoinHandle<Result<Bytes, Error>>>,
}

impl Chunks {
    /// The result of a job, which has so many chunks.
    #[must_use]
    pub fn new(cluster: Arc<dyn Requests>, job: JobId, chunks: u64) -> Self {
        Self { cluster, job, unasked: 0..chunks, asked: VecDeque::new() }
    }

    /// The next chunk; `None` after the last one.
    ///
    /// # Errors
    /// Like [`Requests::ask`].
    pub async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        for at in self.unasked.by_ref().take(AT_ONCE - self.asked.len()) {
            let (cluster, job) = (Arc::clone(&self.cluster), self.job);
            self.asked
                .push_back(tokio::spawn(async move { requests::chunk(&*cluster, job, at).await }));
        }
        let Some(first) = self.asked.front_mut() else { return Ok(None) };
        let answer = first.await;
        self.asked.pop_front();
        answer.map_err(|error| Error::unreachable(error.to_string()))?.map(Some)
    }
}

impl Drop for Chunks {
    fn drop(&mut self) {
        self.asked.iter().for_each(JoinHandle::abort);
    }
}
