//! A gate in a client's upload: the client reads only a part of its dataset until the test opens the gate. So the
//! upload is unfinished when a fault comes, however slowly the test runs.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::preload::compile;

/// The threads of an upload together read only as many bytes of the files below `GATE_DATA` as the file `GATE` is
/// long. Without that file they read freely. The main thread, which looks at headers, is never held.
const GATE: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int is_data(int file)
{
    char link[32], path[4096] = "";
    const char *data = getenv("GATE_DATA");
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    return readlink(link, path, sizeof path - 1) > 0 && strncmp(path, data, strlen(data)) == 0;
}

ssize_t read(int file, void *buffer, size_t length)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static off_t passed;
    ssize_t (*real)(int, void *, size_t) = dlsym(RTLD_NEXT, "read");
    if (gettid() == getpid() || !is_data(file))
        return real(file, buffer, length);
    pthread_mutex_lock(&lock);
    struct stat gate;
    int closed;
    while ((closed = stat(getenv("GATE"), &gate) == 0) && passed >= gate.st_size)
        usleep(5000);
    if (closed && length > (size_t)(gate.st_size - passed))
        length = gate.st_size - passed;
    ssize_t got = real(file, buffer, length);
    passed += got > 0 ? got : 0;
    pthread_mutex_unlock(&lock);
    return got;
}
"#;

/// A gate for one process. Dropping it opens it.
pub(super) struct Gate {
    folder: TempDir,
    library: PathBuf,
    data: PathBuf,
}

impl Gate {
    /// A gate that lets so many percent of the bytes of the files below `data` pass.
    pub(super) fn new(data: &Path, percent: u64) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder can be made");
        let library = compile(folder.path(), "gate", GATE);
        let gate = Self { folder, library, data: data.canonicalize().expect("the dataset exists") };
        gate.allow(percent);
        gate
    }

    /// The environment of the process.
    pub(super) fn variables(&self) -> [(&str, PathBuf); 3] {
        [
            ("LD_PRELOAD", self.library.clone()),
            ("GATE", self.limit()),
            ("GATE_DATA", self.data.clone()),
        ]
    }

    /// Moves the gate. At 100 % it is open, also for the read that finds the end of a file.
    pub(super) fn allow(&self, percent: u64) {
        if percent == 100 {
            return fs::remove_file(self.limit()).expect("the gate was closed");
        }
        let limit = File::options().create(true).append(true).open(self.limit());
        let bytes = size(&self.data) * percent / 100;
        limit.and_then(|limit| limit.set_len(bytes)).expect("a file can be written");
    }

    fn limit(&self) -> PathBuf {
        self.folder.path().join("limit")
    }
}

/// The bytes of a file, or of all files below a folder.
fn size(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| size(&entry.path())).sum(),
        Err(_) => path.metadata().expect("the dataset exists").len(),
    }
}
