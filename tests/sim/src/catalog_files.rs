//! The files of a node's catalog, which the shipped code writes and a power cut tears.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cortado_core::StateFile;
use cortado_log::{AlternatingFile, Fate, MemStorage, Storage, read_full};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

const FILES: [StateFile; 2] = [StateFile::Catalog, StateFile::CatalogCopy];
const SECTOR_BYTES: usize = 512;
const SOUND: &str = "the disk of the state files does not fail";

#[derive(Default)]
pub(crate) struct CatalogFiles {
    storage: Arc<MemStorage>,
    /// Those of the present process.
    writers: BTreeMap<StateFile, AlternatingFile>,
    /// The offsets and the bytes of the writes under way, by their files and tickets.
    pending: BTreeMap<(StateFile, u64), (usize, Bytes)>,
}

impl CatalogFiles {
    /// What a new process reads.
    pub(crate) fn open(&mut self) -> Vec<(StateFile, Vec<u8>)> {
        self.writers = FILES
            .map(|file| (file, AlternatingFile::new(self.storage.clone(), file.name())))
            .into();
        let contents = self.writers.iter().filter_map(|(file, writer)| {
            Some((*file, writer.read().expect("a crash damages no file")?))
        });
        contents.collect()
    }

    /// Begins a write, if the file is one of these.
    pub(crate) fn begin(&mut self, file: StateFile, ticket: u64, offset: usize, bytes: &Bytes) {
        if FILES.contains(&file) {
            self.pending.insert((file, ticket), (offset, bytes.clone()));
        }
    }

    /// Ends a write, and skips the earlier ones as the shell may. Returns whether the file is one of these.
    pub(crate) fn finish(&mut self, file: StateFile, ticket: u64) -> bool {
        let Some(writer) = self.writers.get_mut(&file) else { return false };
        let due = self.pending.extract_if((file, 0)..=(file, ticket), |_, _| true);
        if let Some((_, (offset, bytes))) = due.last() {
            writer.write_from(offset, &bytes).expect(SOUND);
        }
        true
    }

    /// The process ends, and its writes with it.
    pub(crate) fn close(&mut self) {
        (self.writers, self.pending) = Default::default();
    }

    /// Leaves any of the sectors of the first write under way.
    pub(crate) fn tear(&mut self) {
        let Some(&(file, ticket)) = self.pending.keys().next() else { return };
        let before = self.copy();
        let (offset, bytes) = &self.pending[&(file, ticket)];
        // The write stops at its sync. A new file keeps its temporary name.
        self.storage.fail_syncs(1);
        let writer = self.writers.get_mut(&file).expect("a process has begun the write");
        writer.write_from(*offset, bytes).expect_err("its sync fails");
        let (mut rng, mut sector) = (StdRng::seed_from_u64(ticket), [0; SECTOR_BYTES]);
        for (name, len) in before.storage.list().expect(SOUND) {
            for at in (0..len).step_by(SECTOR_BYTES).filter(|_| rng.random()) {
                read_full(&*self.storage, &name, at, &mut sector).expect(SOUND);
                before.storage.write_at(&name, at, &sector).expect(SOUND);
            }
        }
        *self = before.copy();
    }

    /// The files without their process.
    pub(crate) fn copy(&self) -> Self {
        Self { storage: Arc::new(self.storage.crash(|_| Fate::Kept)), ..Self::default() }
    }
}
