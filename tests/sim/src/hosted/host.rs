//! A runtime whose clock only the world moves, as in [turmoil](https://docs.rs/turmoil).

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use cortado_sdk::ambient::{self, Ambient};
use cortado_sdk::terms;
use futures_util::StreamExt;
use futures_util::future::LocalBoxFuture;
use futures_util::stream::FuturesUnordered;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;

/// The wall clock at the start of a run. Only past events retire, and the times of publishers' events advance faster than
/// the world's. So they begin half an hour earlier.
pub(crate) const START_MS: u64 = 1_700_001_800_000;

/// The world's time, for a program that a host runs.
pub(crate) fn elapsed() -> Duration {
    ambient::now() - Duration::from_millis(START_MS)
}

/// Does some work under another wall clock, which shows a function of the right time.
pub(crate) async fn with_clock<T>(
    shows: impl Fn(Duration) -> Duration,
    work: impl Future<Output = T>,
) -> T {
    let (own, mut work) = (Seeded::new(terms::random()), Box::pin(work));
    let poll = std::future::poll_fn(|context| {
        own.now.set(shows(ambient::now()));
        let _ambient = ambient::install(own.clone());
        work.as_mut().poll(context)
    });
    poll.await
}

/// Runs programs, and the tasks that they spawn, on the world's thread.
pub(crate) struct Host {
    /// They are no tasks, so their panics end the run.
    programs: FuturesUnordered<LocalBoxFuture<'static, ()>>,
    runtime: Runtime,
    /// Notified when everything waits.
    idle: Arc<Notify>,
    seeded: Rc<Seeded>,
}

struct Seeded {
    now: Cell<Duration>,
    rng: RefCell<StdRng>,
}

impl Seeded {
    fn new(seed: u64) -> Rc<Self> {
        let now = Duration::from_millis(START_MS).into();
        Rc::new(Self { now, rng: StdRng::seed_from_u64(seed).into() })
    }
}

impl Ambient for Seeded {
    fn now(&self) -> Duration {
        self.now.get()
    }

    fn random(&self) -> u64 {
        self.rng.borrow_mut().random()
    }
}

impl Host {
    pub(crate) fn new(seed: u64) -> Self {
        let idle = Arc::new(Notify::new());
        let parked = Arc::clone(&idle);
        // A runtime that is woken before it parks does not move its paused clock.
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .on_thread_park(move || parked.notify_waiters())
            .build()
            .expect("a runtime without I/O needs nothing of the system");
        let seeded = Seeded::new(seed ^ 0x4057);
        Self { programs: FuturesUnordered::new(), runtime, idle, seeded }
    }

    pub(crate) fn start(&self, program: LocalBoxFuture<'static, ()>) {
        self.programs.push(program);
    }

    pub(crate) fn has_programs(&self) -> bool {
        !self.programs.is_empty()
    }

    /// Moves the clocks to the world's time, and runs until everything waits.
    pub(crate) fn run(&mut self, now: Duration) {
        let _ambient = ambient::install(self.seeded.clone());
        let now = Duration::from_millis(START_MS) + now;
        self.runtime.block_on(async {
            tokio::time::advance(now - self.seeded.now.replace(now)).await;
            loop {
                tokio::select! {
                    biased;
                    Some(()) = self.programs.next() => {}
                    () = self.idle.notified() => return,
                }
            }
        });
    }
}

impl Drop for Host {
    /// The destructors of unfinished programs may use the runtime.
    fn drop(&mut self) {
        let _runtime = self.runtime.enter();
        self.programs.clear();
    }
}

#[cfg(test)]
mod tests {
    use cortado_sdk::blocking;
    use tokio::time::{Instant, sleep};

    use super::*;

    #[test]
    fn only_the_world_moves_the_clocks_and_the_seed_gives_the_ids() {
        let run = |seed| {
            let (mut host, seen) = (Host::new(seed), Rc::new(Cell::new(None)));
            let told = Rc::clone(&seen);
            host.start(Box::pin(async move {
                let began = Instant::now();
                tokio::spawn(sleep(Duration::from_secs(5))).await.unwrap();
                let id = blocking(|| Ok(terms::new_job_id())).await.unwrap();
                told.set(Some((began.elapsed().as_secs(), elapsed().as_secs(), id)));
            }));
            for seconds in [1, 5, 7] {
                assert!(host.has_programs());
                host.run(Duration::from_secs(seconds));
            }
            seen.get().unwrap()
        };
        assert!(matches!(run(1), (6, 7, _)));
        assert!(run(1) == run(1) && run(1) != run(2));
    }
}
