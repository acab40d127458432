//! A wall clock that a test sets, for the processes that are started with it. Their monotonic time stays as it is.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use super::preload::compile;
use super::{Cluster, Cortado};

/// The wall clock is ahead by the seconds in the file named by `CLOCK_AHEAD`, which holds one `long`.
const SHIFTED_CLOCK: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static int (*real)(clockid_t, struct timespec *);
static const volatile long *ahead;

__attribute__((constructor)) static void find_clock(void)
{
    int file = open(getenv("CLOCK_AHEAD"), O_RDONLY);
    ahead = mmap(NULL, sizeof *ahead, PROT_READ, MAP_SHARED, file, 0);
    close(file);
    real = dlsym(RTLD_NEXT, "clock_gettime");
}

int clock_gettime(clockid_t clock, struct timespec *time)
{
    if (real == NULL)
        find_clock();
    int outcome = real(clock, time);
    if (clock == CLOCK_REALTIME)
        time->tv_sec += *ahead;
    return outcome;
}
"#;

/// A wall clock that is right until it is set.
pub struct ShiftedClock {
    library: PathBuf,
    ahead: PathBuf,
}

impl ShiftedClock {
    /// Restarts a node with such a clock, and waits until all nodes see each other.
    ///
    /// # Panics
    /// If that fails.
    #[must_use]
    pub fn of(cluster: &Cluster, node: &str) -> Self {
        let library = compile(&cluster.path(""), "shifted_clock", SHIFTED_CLOCK);
        let clock = Self { library, ahead: cluster.path("clock-ahead") };
        std::fs::write(&clock.ahead, 0_i64.to_ne_bytes()).expect("the folder takes files");
        cluster.kill(node);
        clock.give_to(cluster.local("start").args(&[node])).run().ok();
        cluster.await_members();
        clock
    }

    /// The same command, with this clock.
    #[must_use]
    pub fn give_to(&self, command: Cortado) -> Cortado {
        command.env("LD_PRELOAD", &self.library).env("CLOCK_AHEAD", &self.ahead)
    }

    /// From now on it is ahead by so many seconds; below zero, it is behind.
    ///
    /// # Panics
    /// If its file can't be written.
    pub fn set_ahead(&self, seconds: i64) {
        let file = File::options().write(true).open(&self.ahead).expect("the file is there");
        file.write_all_at(&seconds.to_ne_bytes(), 0).expect("the file can be written");
    }
}
