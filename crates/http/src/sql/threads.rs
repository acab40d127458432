//! The threads of connections, and those of statements, on which planning and the disk may block.
//!
//! A change of threads costs a look-up more than its work. So a statement begins on the thread of its connection, and leaves it
//! before anything that may take long.

use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::num::NonZero;
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::task::Poll;
use std::thread::available_parallelism;

use cortado_engine::lend_stack;
use cortado_session::inside::STACK_BYTES;
use tokio::runtime::{Builder, Handle};

use super::scheduler::Scheduler;
use crate::SideRuntime;

/// They last as long as the process, since the timers of a statement would panic without their runtime.
static THREADS: LazyLock<io::Result<Threads>> = LazyLock::new(Threads::start);

struct Threads {
    connections: SideRuntime,
    /// It has the timers and the tasks that statements begin on their own threads.
    _statements: SideRuntime,
    scheduler: Arc<Scheduler>,
}

tokio::task_local! {
    /// While a statement is polled on the thread of its connection: whether it wants to leave.
    static LEAVES: Cell<bool>;
}

impl Threads {
    fn start() -> io::Result<Self> {
        let runtime = |name: &str, workers| {
            let mut builder = Builder::new_multi_thread();
            builder.worker_threads(workers).thread_name(name).thread_stack_size(STACK_BYTES);
            builder.on_thread_start(lend_stack);
            builder
        };
        let cores = available_parallelism().map_or(1, NonZero::get);
        let connections = SideRuntime::new(&mut runtime("http", cores))?;
        let statements = SideRuntime::new(&mut runtime("statement", 1))?;
        let scheduler = Scheduler::new(statements.handle().clone(), cores);
        Ok(Self { connections, _statements: statements, scheduler })
    }

    fn get() -> io::Result<&'static Self> {
        THREADS.as_ref().map_err(|error| io::Error::new(error.kind(), error.to_string()))
    }
}

/// The runtime of connections.
pub(crate) fn connections() -> io::Result<&'static Handle> {
    Ok(Threads::get()?.connections.handle())
}

/// Runs futures on the threads of statements. One that waits takes no thread.
pub(crate) fn scheduler() -> io::Result<Arc<Scheduler>> {
    Ok(Arc::clone(&Threads::get()?.scheduler))
}

/// A future that runs to its end on the threads of statements if it is dropped.
struct Unfinished<F: Future<Output: Send> + Send + 'static>(Option<Pin<Box<F>>>);

impl<F: Future<Output: Send> + Send + 'static> Drop for Unfinished<F> {
    fn drop(&mut self) {
        if let Some(future) = self.0.take()
            && let Ok(scheduler) = scheduler()
        {
            drop(scheduler.spawn(future));
        }
    }
}

/// Runs a future on this thread, until it [leaves](leave_connection). It runs to its end, even if nobody waits for its output.
pub(crate) fn begin_here<F>(future: F) -> impl Future<Output = Option<F::Output>>
where
    F: Future<Output: Send> + Send + 'static,
{
    let mut here = Unfinished(Some(Box::pin(future)));
    async move {
        let output = poll_fn(|cx| {
            // One that panics is not polled again.
            let Some(mut future) = here.0.take() else { return Poll::Ready(None) };
            let poll = || (future.as_mut().poll(cx), LEAVES.with(Cell::get));
            match LEAVES.sync_scope(Cell::new(false), poll) {
                (Poll::Ready(output), _) => Poll::Ready(Some(output)),
                (Poll::Pending, leaves) => {
                    here.0 = Some(future);
                    if leaves { Poll::Ready(None) } else { Poll::Pending }
                }
            }
        });
        if let Some(output) = output.await {
            return Some(output);
        }
        scheduler().ok()?.spawn(here.0.take()?).await.ok()
    }
}

pub(crate) fn is_on_connection() -> bool {
    LEAVES.try_with(|_| ()).is_ok()
}

/// Ends on a thread of statements.
pub(crate) async fn leave_connection() {
    poll_fn(|cx| match LEAVES.try_with(|leaves| leaves.set(true)) {
        Ok(()) => {
            cx.waker().wake_by_ref();
            Poll::Pending
        }
        Err(_) => Poll::Ready(()),
    })
    .await;
}

#[cfg(test)]
mod tests {
    use std::thread;

    use futures_util::FutureExt;
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_statement_stays_on_its_connection_until_it_leaves() {
        let places = begin_here(async {
            tokio::task::yield_now().await;
            let before = (thread::current().id(), is_on_connection());
            leave_connection().await;
            (before, (thread::current().id(), is_on_connection()))
        });
        let (before, after) = places.await.unwrap();
        assert_eq!(before, (thread::current().id(), true));
        assert!(after.0 != before.0 && !after.1);
    }

    #[tokio::test]
    async fn a_statement_whose_connection_is_gone_runs_to_its_end() {
        let ((go_on, goes_on), (end, ended)) = (oneshot::channel(), oneshot::channel());
        assert!(begin_here(async { end.send(goes_on.await) }).now_or_never().is_none());
        go_on.send(7).unwrap();
        assert_eq!(ended.await, Ok(Ok(7)));
    }
}
