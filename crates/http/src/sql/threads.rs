//! The threads of statements, on which planning and the disk may block. One request after another uses them, because
//! new threads would cost a small statement more than its work.

use std::io;
use std::sync::Mutex;

use cortado_engine::lend_stack;
use cortado_session::inside::STACK_BYTES;
use cortado_session::lock;
use tokio::runtime::{Builder, Runtime};

/// It lasts as long as the process, since the timers of a statement would panic without it.
static RUNTIME: Mutex<Option<Runtime>> = Mutex::new(None);

/// Begins work on one of these threads. It may block on the current runtime.
pub(crate) fn spawn(work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let mut kept = lock(&RUNTIME);
    let runtime = kept.take().map_or_else(start, Ok)?;
    kept.insert(runtime).spawn_blocking(work);
    Ok(())
}

fn start() -> io::Result<Runtime> {
    Builder::new_multi_thread()
        .worker_threads(1)
        .thread_name("statement")
        .thread_stack_size(STACK_BYTES)
        .on_thread_start(lend_stack)
        .enable_time()
        .build()
}
