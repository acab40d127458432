//! Faults inside processes, by libraries that are loaded before the system's: syncs that fail on
//! demand, a log that takes long to read, a node that kills the process which started it, a crash at a
//! write of the catalog, and a server that has moved to another port.

use std::path::{Path, PathBuf};

use super::preload::compile;
use super::{Cluster, Cortado, path_text};

/// `fsync` and `fdatasync` fail with EIO while the file named by `FAIL_SYNC` exists.
const FAILING_SYNC: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

static int sync_or_fail(const char *name, int file)
{
    const char *flag = getenv("FAIL_SYNC");
    int (*real)(int) = (int (*)(int))dlsym(RTLD_NEXT, name);
    if (flag != NULL && access(flag, F_OK) == 0) {
        errno = EIO;
        return -1;
    }
    return real(file);
}

int fsync(int file) { return sync_or_fail("fsync", file); }
int fdatasync(int file) { return sync_or_fail("fdatasync", file); }
"#;

/// A process can't read the id of its log, and so can't open the log, while the file named by `HOLD_LOG` exists.
const SLOW_LOG: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int open64(const char *path, int flags, unsigned mode)
{
    const char *flag = getenv("HOLD_LOG");
    int (*real)(const char *, int, ...) = dlsym(RTLD_NEXT, "open64");
    while (flag != NULL && strcmp(basename(path), "state-log-id") == 0 && access(flag, F_OK) == 0)
        usleep(10000);
    return real(path, flags, mode);
}
"#;

/// A starting process kills its parent (SIGKILL) if it can remove the file named by `KILL_STARTER`.
/// Only one process can, and it does so before anything else.
const STARTER_KILLER: &str = r#"
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

__attribute__((constructor)) static void kill_starter(void)
{
    const char *flag = getenv("KILL_STARTER");
    if (flag != NULL && unlink(flag) == 0)
        kill(getppid(), SIGKILL);
}
"#;

/// The processes count their steps in the length of the file named by `CRASH_STEPS`, and the one that takes step
/// `CRASH_AT` is killed (SIGKILL). A write of the text `CRASH_TEXT` to the catalog's file is a step, and so is its return.
const CATALOG_CRASH: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void step(void)
{
    int steps = open(getenv("CRASH_STEPS"), O_WRONLY | O_APPEND | O_CREAT, 0600);
    if (write(steps, ".", 1) == 1 && lseek(steps, 0, SEEK_CUR) == atoi(getenv("CRASH_AT")))
        raise(SIGKILL);
    close(steps);
}

ssize_t pwrite64(int file, const void *bytes, size_t length, off64_t offset)
{
    ssize_t (*real)(int, const void *, size_t, off64_t) = dlsym(RTLD_NEXT, "pwrite64");
    const char *text = getenv("CRASH_TEXT");
    char link[32], path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    if (readlink(link, path, sizeof path - 1) < 0 || strstr(path, "/state-catalog") == NULL
        || memmem(bytes, length, text, strlen(text)) == NULL)
        return real(file, bytes, length, offset);
    step();
    ssize_t written = real(file, bytes, length, offset);
    step();
    return written;
}
"#;

/// Connections to the port `MOVED_FROM` go to the port `MOVED_TO`.
pub(super) const MOVED_PORT: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netinet/in.h>
#include <stdlib.h>

int connect(int socket, const struct sockaddr *address, socklen_t length)
{
    int (*real)(int, const struct sockaddr *, socklen_t) = dlsym(RTLD_NEXT, "connect");
    if (address->sa_family != AF_INET)
        return real(socket, address, length);
    struct sockaddr_in moved = *(const struct sockaddr_in *)address;
    if (ntohs(moved.sin_port) == atoi(getenv("MOVED_FROM")))
        moved.sin_port = htons(atoi(getenv("MOVED_TO")));
    return real(socket, (const struct sockaddr *)&moved, sizeof moved);
}
"#;

/// The library, and the file that makes syncs fail.
pub struct FailingSync {
    library: PathBuf,
    flag: PathBuf,
}

impl FailingSync {
    /// Compiles the library into a folder.
    ///
    /// # Panics
    /// If there is no C compiler, which Rust's linker needs anyway.
    #[must_use]
    pub fn compile(folder: &Path) -> Self {
        let library = compile(folder, "failing-sync", FAILING_SYNC);
        Self { library, flag: folder.join("fail-sync") }
    }

    /// From now on, every sync of the nodes that were started with the library fails.
    pub fn fail(&self) {
        std::fs::write(&self.flag, "").expect("a file can be written");
    }

    /// From now on, syncs work again.
    pub fn fix(&self) {
        std::fs::remove_file(&self.flag).expect("it was there");
    }
}

/// The library, and the file that makes the next node kill the process that starts it.
pub struct StarterKiller {
    library: PathBuf,
    flag: PathBuf,
}

impl StarterKiller {
    /// Compiles the library into a folder.
    ///
    /// # Panics
    /// Like [`FailingSync::compile`].
    #[must_use]
    pub fn compile(folder: &Path) -> Self {
        let library = compile(folder, "starter-killer", STARTER_KILLER);
        Self { library, flag: folder.join("kill-starter") }
    }

    /// From now on, the next node kills the process that starts it.
    pub fn arm(&self) {
        std::fs::write(&self.flag, "").expect("a file can be written");
    }

    /// Whether a node has done so.
    #[must_use]
    pub fn has_struck(&self) -> bool {
        !self.flag.exists()
    }
}

/// The library that kills one node at a write of its catalog.
pub struct CatalogCrash {
    pub(super) library: PathBuf,
    steps: PathBuf,
    text: String,
    step: u64,
}

impl CatalogCrash {
    /// Compiles the library into a folder. Of all nodes' writes that have this text, the first begins at step 1 and has
    /// ended at step 2, and so on.
    ///
    /// # Panics
    /// Like [`FailingSync::compile`].
    #[must_use]
    pub fn compile(folder: &Path, text: &str, step: u64) -> Self {
        let library = compile(folder, "catalog-crash", CATALOG_CRASH);
        Self { library, steps: folder.join("crash-steps"), text: text.to_owned(), step }
    }

    /// Sets the library's variables for a command that starts nodes.
    pub(super) fn arm(&self, start: Cortado) -> Cortado {
        let start = start.env("CRASH_STEPS", &self.steps).env("CRASH_TEXT", &self.text);
        start.env("CRASH_AT", self.step.to_string())
    }

    /// Whether a node has taken the step.
    pub(super) fn has_struck(&self) -> bool {
        self.steps.metadata().is_ok_and(|steps| steps.len() >= self.step)
    }
}

impl Cluster {
    /// Starts a cluster whose nodes restart dead nodes, with the library loaded.
    #[must_use]
    pub fn up_dangerous(nodes: usize, killer: &StarterKiller) -> Self {
        let (cluster, nodes) = (Self::empty(), nodes.to_string());
        let up = cluster.local("up").args(&["--nodes", &nodes, "--reviver", "process"]);
        // Nodes inherit it and pass it on to the nodes that they start.
        let up = up.env("LD_PRELOAD", path_text(&killer.library));
        up.env("KILL_STARTER", path_text(&killer.flag)).run().ok();
        cluster
    }

    /// All processes that run a node, whichever process has started them.
    #[must_use]
    pub fn all_processes(&self, name: &str) -> Vec<i32> {
        let config = path_text(&self.node(name).path().join("node.toml"));
        let processes = std::fs::read_dir("/proc").expect("there is a /proc").flatten();
        let running = processes.filter_map(|process| {
            let command = std::fs::read(process.path().join("cmdline")).ok()?;
            let named = command.split(|byte| *byte == 0).any(|word| word == config.as_bytes());
            process.file_name().to_str()?.parse().ok().filter(|_| named)
        });
        running.collect()
    }

    /// Starts a node that can't read its log until `meanwhile` has returned, and waits until it answers.
    pub fn start_slowly(&self, name: &str, meanwhile: impl FnOnce()) {
        let folder = tempfile::tempdir().expect("a temporary folder can be made");
        let flag = tempfile::NamedTempFile::new().expect("a file can be made");
        let start = self.local("start").args(&[name]).env("HOLD_LOG", flag.path());
        let start = start.env("LD_PRELOAD", compile(folder.path(), "slow-log", SLOW_LOG)).spawn();
        meanwhile();
        drop(flag);
        start.wait().ok();
    }

    /// Starts a node whose syncs can be made to fail, and waits until it answers.
    pub fn start_with(&self, name: &str, disk: &FailingSync) {
        let start = self.local("start").args(&[name]);
        let start = start.env("LD_PRELOAD", path_text(&disk.library));
        start.env("FAIL_SYNC", path_text(&disk.flag)).run().ok();
    }
}
