//! A folder that shows itself to a test after each change.

use std::io;
use std::sync::Arc;

use cortado_log::{MemStorage, Storage};

pub(crate) struct Watched<F> {
    folder: Arc<MemStorage>,
    after_each_write: F,
}

impl<F: Fn(&MemStorage)> Watched<F> {
    pub(crate) fn new(folder: Arc<MemStorage>, after_each_write: F) -> Self {
        Self { folder, after_each_write }
    }

    fn written(&self, result: io::Result<()>) -> io::Result<()> {
        (self.after_each_write)(&self.folder);
        result
    }
}

impl<F: Fn(&MemStorage) + Send + Sync + 'static> Storage for Watched<F> {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        self.folder.list()
    }

    fn create(&self, name: &str) -> io::Result<()> {
        self.written(self.folder.create(name))
    }

    fn read_at(&self, name: &str, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.folder.read_at(name, offset, buffer)
    }

    fn write_at(&self, name: &str, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.written(self.folder.write_at(name, offset, bytes))
    }

    fn resize(&self, name: &str, len: u64) -> io::Result<()> {
        self.written(self.folder.resize(name, len))
    }

    fn sync(&self, name: &str) -> io::Result<()> {
        self.written(self.folder.sync(name))
    }

    fn sync_dir(&self) -> io::Result<()> {
        self.written(self.folder.sync_dir())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.written(self.folder.rename(from, to))
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        self.written(self.folder.delete(name))
    }

    fn free_bytes(&self) -> io::Result<u64> {
        self.folder.free_bytes()
    }
}
