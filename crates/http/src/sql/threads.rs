//! The threads of statements, on which planning and the disk may block. One request after another uses them, because
//! new threads would cost a small statement more than its work.

use std::io;
use std::num::NonZero;
use std::sync::{Arc, Mutex};
use std::thread::available_parallelism;

use cortado_engine::lend_stack;
use cortado_session::inside::STACK_BYTES;
use cortado_session::lock;
use tokio::runtime::{Builder, Runtime};

use super::scheduler::Scheduler;

/// The runtime lasts as long as the process, since the timers of a statement would panic without it.
static THREADS: Mutex<Option<(Runtime, Arc<Scheduler>)>> = Mutex::new(None);

/// Runs futures on these threads. One that waits takes no thread.
pub(crate) fn scheduler() -> io::Result<Arc<Scheduler>> {
    let mut kept = lock(&THREADS);
    let threads = kept.take().map_or_else(start, Ok)?;
    Ok(Arc::clone(&kept.insert(threads).1))
}

fn start() -> io::Result<(Runtime, Arc<Scheduler>)> {
    let runtime = Builder::new_multi_thread()
        .worker_threads(1)
        .thread_name("statement")
        .thread_stack_size(STACK_BYTES)
        .on_thread_start(lend_stack)
        .enable_time()
        .build()?;
    let scheduler =
        Scheduler::new(runtime.handle().clone(), available_parallelism().map_or(1, NonZero::get));
    Ok((runtime, scheduler))
}
