//! Polls futures that are mostly brief, but may block. A few threads take one after the other, so their caches stay warm.
//! A poll that lasts keeps its thread, and another thread takes its place.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::thread::{self, Thread, ThreadId};
use std::time::{Duration, Instant};

use async_task::Runnable;
use cortado_session::lock;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

/// After this time, a poll holds up no others.
const SLICE: Duration = Duration::from_millis(3);
/// An idle thread returns to the runtime after this time.
const IDLE: Duration = Duration::from_secs(1);

pub(crate) struct Scheduler {
    /// It has the timers, and lends its threads for blocking work.
    pub(super) runtime: Handle,
    /// Most polls that run within their slices.
    width: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    ready: VecDeque<Runnable>,
    /// The threads that poll, and since when.
    busy: Vec<(ThreadId, Instant)>,
    /// The parked threads. The last one is the warmest.
    idle: Vec<Thread>,
    /// So many threads are on their way to the queue.
    called: usize,
    /// Whether a timer will look at the queue again.
    is_watched: bool,
}

impl State {
    fn active(&self) -> usize {
        let now = Instant::now();
        self.called + self.busy.iter().filter(|(_, since)| now < *since + SLICE).count()
    }
}

impl Scheduler {
    pub(super) fn new(runtime: Handle, width: usize) -> Arc<Self> {
        Arc::new(Self { runtime, width, state: Mutex::default() })
    }

    /// The future runs to its end, even if nobody waits for its output.
    pub(crate) fn spawn<F>(self: Arc<Self>, future: F) -> oneshot::Receiver<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let ((sender, output), future) = (oneshot::channel(), Box::pin(future));
        let whole = async move { drop(sender.send(future.await)) };
        let (first, task) = async_task::spawn(whole, move |woken| self.dispatch(Some(woken)));
        task.detach();
        first.schedule();
        output
    }

    /// Calls a thread for the queue if there is room, and looks again later while a future waits.
    fn dispatch(self: &Arc<Self>, woken: Option<Runnable>) {
        let mut state = lock(&self.state);
        state.ready.extend(woken);
        let calls = state.ready.len() > state.called && state.active() < self.width;
        state.called += usize::from(calls);
        let parked = state.idle.pop_if(|_| calls);
        let watches = !state.ready.is_empty() && !std::mem::replace(&mut state.is_watched, true);
        drop(state);
        if let Some(parked) = parked {
            parked.unpark();
        } else if calls {
            let scheduler = Arc::clone(self);
            self.runtime.spawn_blocking(move || scheduler.work());
        }
        if watches {
            self.runtime.spawn(Arc::clone(self).watch());
        }
    }

    async fn watch(self: Arc<Self>) {
        tokio::time::sleep(SLICE).await;
        lock(&self.state).is_watched = false;
        (0..self.width).for_each(|_| self.dispatch(None));
    }

    fn work(&self) {
        let (me, mut state) = (thread::current(), lock(&self.state));
        loop {
            state.called -= 1;
            while state.active() < self.width
                && let Some(next) = state.ready.pop_front()
            {
                state.busy.push((me.id(), Instant::now()));
                drop(state);
                // The runtime's budget makes a future yield that never has to wait.
                self.runtime.block_on(async { next.run() });
                state = lock(&self.state);
                state.busy.retain(|(thread, _)| *thread != me.id());
            }
            state.idle.push(me.clone());
            drop(state);
            thread::park_timeout(IDLE);
            state = lock(&self.state);
            if let Some(at) = state.idle.iter().position(|thread| thread.id() == me.id()) {
                state.idle.remove(at);
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use futures_util::future::try_join_all;

    use super::*;

    #[tokio::test]
    async fn futures_that_block_hold_up_no_others() {
        let (scheduler, all) = (Scheduler::new(Handle::current(), 1), Arc::new(Barrier::new(8)));
        let outputs = (0..8).map(|_| {
            let all = Arc::clone(&all);
            Arc::clone(&scheduler).spawn(async move { usize::from(all.wait().is_leader()) })
        });
        assert_eq!(try_join_all(outputs).await.unwrap().iter().sum::<usize>(), 1);
    }

    #[tokio::test]
    async fn more_futures_than_the_runtime_has_threads_wake_each_other() {
        let scheduler = Scheduler::new(Handle::current(), 2);
        let (first, mut last) = oneshot::channel();
        for _ in 0..2_000 {
            last = Arc::clone(&scheduler).spawn(async move {
                tokio::task::yield_now().await;
                last.await.unwrap() + 1
            });
        }
        first.send(0_u32).unwrap();
        assert_eq!(last.await, Ok(2_000));
    }
}
