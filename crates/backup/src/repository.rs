//! The backups of one target.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_protocol::entry::Entry;
use cortado_protocol::{PROTOCOL_VERSION, frame};
use cortado_sdk::{Error, terms};

use crate::format::{self, Fault};
use crate::index::{DATA, File, Index};
use crate::storage::Storage;

/// The folder with the indexes. The name of each is the id of its backup.
pub(crate) const INDEXES: &str = "backups";
/// Files that are under way at the same time.
pub(crate) const AT_ONCE: usize = 4;

/// Hears how a command goes on.
pub trait Watcher {
    /// So many of its files are done, with so many bytes.
    fn progress(&self, files: usize, total: usize, bytes: u64);
    /// Takes a sentence.
    fn warn(&self, warning: &str);
}

/// A folder, or a prefix in a bucket.
pub struct Repository(pub(crate) Storage);

/// An id is a number, so that no clock orders the backups, and random digits for those that are made at once.
fn number_of(id: &str) -> Option<u64> {
    let (number, _) = id
        .split_once('-')
        .filter(|(_, rest)| rest.len() == 8 && rest.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
    number.parse().ok()
}

pub(crate) fn index_name(id: &str) -> String {
    format!("{INDEXES}/{id}")
}

impl Repository {
    /// The target with this path or URL. It need not exist.
    ///
    /// # Errors
    /// If it is neither.
    pub fn at(target: &str) -> Result<Self, Error> {
        Storage::at(target).map(Self)
    }

    /// The ids of its backups, the oldest first.
    pub(crate) async fn ids(&self) -> Result<Vec<String>, Error> {
        let names = self.0.list(INDEXES).await?;
        let mut ids = Vec::from_iter(
            names.keys().filter_map(|name| name.split_once('/')).map(|(_, id)| id.to_owned()),
        );
        ids.retain(|id| number_of(id).is_some());
        ids.sort_by_key(|id| number_of(id));
        Ok(ids)
    }

    /// The same, or only the one with this id or number. There is at least one.
    pub(crate) async fn chosen(&self, wanted: Option<&str>) -> Result<Vec<String>, Error> {
        let (mut ids, target) = (self.ids().await?, self.0.shown(""));
        ids.retain(|id| {
            wanted.is_none_or(|wanted| wanted == id || wanted.parse().ok() == number_of(id))
        });
        Some(ids).filter(|ids| !ids.is_empty()).ok_or_else(|| {
            Error::not_found(match wanted {
                Some(id) => {
                    format!("{target} has no backup '{id}'; `cortado backup list` shows their ids")
                }
                None => format!("{target} has no backup; `cortado backup create` makes one"),
            })
        })
    }

    fn fault(&self, name: &str, fault: Fault) -> Error {
        let file = self.0.shown(name);
        match fault {
            Fault::Missing => Error::incomplete(format!("{file} is missing")),
            Fault::Damaged => Error::incomplete(format!("{file} is damaged")),
            Fault::Newer => {
                Error::bad_input(format!("{file} is of a newer release; update this program"))
            }
        }
    }

    async fn read(&self, name: &str) -> Result<Bytes, Error> {
        let file = self.0.get(name).await?.ok_or_else(|| self.fault(name, Fault::Missing))?;
        format::open(name, &file).map_err(|fault| self.fault(name, fault))
    }

    pub(crate) async fn index(&self, id: &str) -> Result<Index, Error> {
        let name = index_name(id);
        let index = serde_json::from_slice::<Index>(&self.read(&name).await?).ok();
        index
            .filter(|index| index.protocol <= PROTOCOL_VERSION)
            .ok_or_else(|| self.fault(&name, Fault::Newer))
    }

    /// Makes a backup of files that are written. Returns its id.
    pub(crate) async fn add_index(&self, index: &Index) -> Result<String, Error> {
        self.0.sync(DATA).await?;
        let number =
            self.ids().await?.last().and_then(|id| number_of(id)).unwrap_or(0).saturating_add(1);
        let id = format!("{number}-{:08x}", terms::random() as u32);
        let name = index_name(&id);
        let json = serde_json::to_vec(index).map_err(|error| Error::ended(error.to_string()))?;
        self.0.put(&name, format::seal(&name, &json)).await?;
        self.0.sync(INDEXES).await.map(|()| id)
    }

    pub(crate) async fn entries(&self, file: &File) -> Result<Vec<Entry>, Error> {
        let name = file.name();
        let entries = decode(&self.read(&name).await?);
        entries
            .filter(|all| {
                all.iter().map(|entry| entry.head.key.number).eq(file.extent.numbers.iter())
            })
            .ok_or_else(|| self.fault(&name, Fault::Damaged))
    }

    /// Returns the size of the file.
    pub(crate) async fn add_entries(&self, name: &str, entries: Vec<Entry>) -> Result<u64, Error> {
        let encoded = Vec::from_iter(entries.into_iter().map(|entry| entry.encode()));
        let file = format::seal(name, &frame::to_postcard(&encoded));
        let bytes = file.len() as u64;
        self.0.put(name, file).await.map(|()| bytes)
    }

    /// Checks that a listing has some files.
    pub(crate) fn check_present(
        &self,
        files: &[File],
        listed: &BTreeMap<String, u64>,
    ) -> Result<(), Error> {
        let missing = files.iter().map(File::name).find(|name| !listed.contains_key(name));
        missing.map_or(Ok(()), |name| Err(self.fault(&name, Fault::Missing)))
    }

    /// The same, and that they have their sizes.
    pub(crate) fn check_sizes(
        &self,
        files: &[File],
        listed: &BTreeMap<String, u64>,
    ) -> Result<(), Error> {
        self.check_present(files, listed)?;
        let damaged = files.iter().find(|file| listed[&file.name()] != file.bytes);
        damaged.map_or(Ok(()), |file| Err(self.fault(&file.name(), Fault::Damaged)))
    }
}

/// Reads a list of encoded entries.
pub(crate) fn decode(list: &[u8]) -> Option<Vec<Entry>> {
    let encoded: Vec<Bytes> = frame::from_postcard(list).ok()?;
    encoded.iter().map(|bytes| Entry::decode(bytes).ok()).collect()
}
