//! Keeps answers for half a second, so that many pages cost as much as one. A slightly older answer is
//! used while the next one is made. If an answer takes long to make, it is kept for longer, so that pages
//! take at most a tenth of the time.

use std::collections::HashMap;
use std::future::Future;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use cortado_protocol::job::{JobStatus, ListedJob};
use cortado_protocol::listing::Listing;
use cortado_session::lock;
use cortado_stream::StreamPlan;
use serde_json::{Map, Value};
use tracing::Instrument;

use crate::answer::{Answer, Refused};

/// How long an answer is kept that may change.
pub(crate) const SHORT: Duration = Duration::from_millis(500);
/// How long an answer is kept that does not change.
pub(crate) const FOREVER: Duration = Duration::from_secs(600);
/// Greatest age of an answer that is used while the next one is made.
const STALE: Duration = Duration::from_secs(2);
/// An answer is kept for this many times the time that it took to make.
const SHARE: u32 = 10;
/// Questions whose answers are kept.
const KEPT: usize = 1024;

/// The last answer to a question.
struct Known<T> {
    at: Instant,
    took: Duration,
    answer: Result<T, Refused>,
}

/// The state of one question.
struct Slot<T> {
    known: Mutex<Option<Known<T>>>,
    /// Locked while the next answer is made; other requests wait for it.
    making: tokio::sync::Mutex<()>,
}

/// Answers by question.
pub(crate) struct Kept<T>(Mutex<HashMap<String, Arc<Slot<T>>>>);

impl<T> Default for Kept<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone> Slot<T> {
    /// The last answer, if it is not too old, and whether it is still good.
    fn last(&self, good_for: Duration) -> Option<(Result<T, Refused>, bool)> {
        let known = lock(&self.known);
        let Known { at, took, answer } = known.as_ref()?;
        // Failed requests are repeated soon.
        let good_for = if answer.is_ok() { good_for.max(*took * SHARE) } else { SHORT };
        let (age, usable) = (at.elapsed(), good_for + STALE);
        let usable = if answer.is_ok() { usable } else { good_for };
        (age < usable).then(|| (answer.clone(), age < good_for))
    }

    /// Makes the next answer, and keeps it.
    async fn make(&self, ask: impl Future<Output = Result<T, Refused>>) -> Result<T, Refused> {
        let began = Instant::now();
        let answer = ask.await;
        let at = Instant::now();
        let known = Known { at, took: at - began, answer: answer.clone() };
        *lock(&self.known) = Some(known);
        answer
    }
}

impl<T: Clone + Send + 'static> Kept<T> {
    /// Returns the answer to a question. Makes a new one if the last answer is too old.
    pub(crate) async fn get(
        &self,
        question: &str,
        good_for: Duration,
        ask: impl Future<Output = Result<T, Refused>> + Send + 'static,
    ) -> Result<T, Refused> {
        let slot = self.slot(question);
        match slot.last(good_for) {
            Some((answer, true)) => return answer,
            Some((answer, false)) => {
                let make = async move {
                    // Otherwise another request is making it already.
                    if let Ok(_making) = slot.making.try_lock() {
                        let _ = slot.make(ask).await;
                    }
                };
                tokio::spawn(make.in_current_span());
                return answer;
            }
            None => {}
        }
        let _making = slot.making.lock().await;
        if let Some((answer, true)) = slot.last(good_for) {
            return answer;
        }
        slot.make(ask).await
    }

    /// Returns an answer that was begun after this call. Calls at the same time share one.
    pub(crate) async fn fresh(
        &self,
        question: &str,
        ask: impl Future<Output = Result<T, Refused>>,
    ) -> Result<T, Refused> {
        let (asked, slot) = (Instant::now(), self.slot(question));
        let _making = slot.making.lock().await;
        let shared = lock(&slot.known)
            .as_ref()
            .filter(|known| known.at > asked + known.took)
            .map(|known| known.answer.clone());
        match shared {
            Some(answer) => answer,
            None => slot.make(ask).await,
        }
    }

    /// The next requests make new answers.
    fn clear(&self) {
        lock(&self.0).clear();
    }

    fn slot(&self, question: &str) -> Arc<Slot<T>> {
        let mut all = lock(&self.0);
        if all.len() >= KEPT {
            all.retain(|_, slot| Arc::strong_count(slot) > 1 || slot.last(STALE).is_some());
        }
        if all.len() >= KEPT {
            all.clear();
        }
        let new =
            || Arc::new(Slot { known: Mutex::new(None), making: tokio::sync::Mutex::new(()) });
        Arc::clone(all.entry(question.to_owned()).or_insert_with(new))
    }
}

/// What is kept.
#[derive(Default)]
pub(crate) struct Cache {
    pub(crate) answers: Kept<Answer>,
    pub(crate) jobs: Kept<Arc<Listing<JobStatus>>>,
    pub(crate) job_states: Kept<Arc<Listing<ListedJob>>>,
    pub(crate) plans: Kept<Arc<StreamPlan>>,
    pub(crate) metrics: Kept<Arc<Vec<Map<String, Value>>>>,
}

impl Cache {
    /// A request to this node has changed a job: the next requests see the change. All answers go, since
    /// most of them tell of jobs, and each client has its own.
    pub(crate) fn job_changed(&self) {
        // The lists first: answers are made from them.
        self.jobs.clear();
        self.job_states.clear();
        self.answers.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    /// Whether a list is made again after a job has changed.
    async fn is_made_again<T: Send + Sync + 'static>(
        cache: &Cache,
        kept: &Kept<Arc<Listing<T>>>,
    ) -> bool {
        let list = || kept.get("list", FOREVER, async { Ok(Arc::default()) });
        let before = list().await.unwrap();
        assert!(Arc::ptr_eq(&before, &list().await.unwrap()), "it is kept");
        cache.job_changed();
        !Arc::ptr_eq(&before, &list().await.unwrap())
    }

    #[tokio::test]
    async fn no_list_of_jobs_outlives_a_change_of_a_job() {
        let cache = Cache::default();
        assert!(is_made_again(&cache, &cache.jobs).await);
        assert!(is_made_again(&cache, &cache.job_states).await);
    }

    #[tokio::test]
    async fn no_answer_outlives_a_change_of_a_job() {
        let cache = Cache::default();
        for question in ["jobs", "jobs of alice", "streams"] {
            let get = |answer| cache.answers.get(question, FOREVER, async { answer });
            let gone = || Err(Refused::not_found("gone"));
            assert!(get(Ok(Answer::json(&1))).await.is_ok());
            assert!(get(gone()).await.is_ok(), "{question} is kept");
            cache.job_changed();
            assert!(get(gone()).await.is_err(), "{question} is made again");
        }
    }

    #[tokio::test]
    async fn concurrent_requests_share_one_computation() {
        let kept: Kept<u64> = Kept::default();
        let asked = Arc::new(AtomicU64::new(0));
        let ask = || {
            let asked = Arc::clone(&asked);
            async move {
                tokio::task::yield_now().await;
                Ok(asked.fetch_add(1, Ordering::Relaxed))
            }
        };
        let (a, b) = tokio::join!(kept.get("q", FOREVER, ask()), kept.get("q", FOREVER, ask()));
        assert_eq!((a.unwrap(), b.unwrap()), (0, 0));
        assert_eq!(kept.get("other", FOREVER, ask()).await.unwrap(), 1);
        // An old answer is returned at once while the next one is made. An answer that took no time to
        // make is kept for the shortest time.
        let mut given = Vec::new();
        while asked.load(Ordering::Relaxed) < 3 {
            given.push(kept.get("q", Duration::ZERO, ask()).await.unwrap());
            tokio::task::yield_now().await;
        }
        assert!(given.iter().all(|answer| *answer == 0), "{given:?}");
        kept.clear();
        assert!(kept.get("other", FOREVER, ask()).await.unwrap() > 1, "it was made anew");
        let failed = async { Err(Refused::bad("no")) };
        assert!(kept.get("bad", FOREVER, failed).await.is_err());
        assert!(kept.get("bad", FOREVER, ask()).await.is_err(), "for half a second");
    }
}
