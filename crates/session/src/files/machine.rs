//! The machine that has the files of a session: its own, or that of its client.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cortado_dataset::Discovered;
use cortado_engine::sql::Prepared;
use cortado_protocol::job::TableFiles;
use cortado_sdk::Error;

use super::finder::{Finder, OwnFiles};
use super::pipes::Pipes;
use crate::client::{Client, Question, Search};

pub(crate) enum Machine {
    Own(Arc<dyn Finder>, Pipes),
    Client(Arc<Client>),
}

impl Default for Machine {
    fn default() -> Self {
        Self::own(Arc::new(OwnFiles))
    }
}

impl Machine {
    pub(crate) fn own(finder: Arc<dyn Finder>) -> Self {
        Self::Own(finder, Pipes::default())
    }

    pub(crate) const fn client(&self) -> Option<&Arc<Client>> {
        match self {
            Self::Own(..) => None,
            Self::Client(client) => Some(client),
        }
    }

    /// Makes the next statement download its remote objects again.
    pub(crate) fn drop_downloads(&mut self) {
        if let Self::Own(_, pipes) = self {
            pipes.drop_downloads();
        }
    }

    /// The pattern of the copy in `temporary`, if a pattern in `data` names a pipe or remote objects.
    pub(crate) async fn copy(
        &mut self,
        pattern: &str,
        data: &Path,
        temporary: &Path,
    ) -> Result<Option<String>, Error> {
        match self {
            Self::Own(finder, pipes) if pattern.contains("://") => {
                pipes.download(pattern, &**finder, temporary).await.map(Some)
            }
            Self::Own(finder, pipes) => match finder.pipe(data, pattern) {
                Some(pipe) => pipes.copy(pipe, temporary).await.map(Some),
                None => Ok(None),
            },
            Self::Client(client) => client.ask(Question::Copy(pattern.into()), Vec::new()).await,
        }
    }

    /// Like [`Finder::locate`].
    pub(crate) async fn locate(
        &self,
        data: &Path,
        patterns: Vec<String>,
    ) -> Result<(OsString, Vec<String>), Error> {
        match self {
            Self::Own(finder, _) => {
                let patterns = Vec::from_iter(patterns.iter().map(String::as_str));
                finder.locate(data, &patterns).map(|(root, below)| (root.into(), below))
            }
            Self::Client(client) => client.ask(Question::Locate(patterns), Vec::new()).await,
        }
    }

    /// Like [`Finder::discover`].
    pub(crate) async fn discover(&self, search: Search) -> Result<Discovered, Error> {
        match self {
            Self::Own(finder, _) => {
                let Search { root, pattern, options, types, depth } = search;
                finder.discover(root.into(), pattern, options, types, depth).await
            }
            Self::Client(client) => client.ask(Question::Discover(search), Vec::new()).await,
        }
    }

    /// Like [`Finder::scan`].
    pub(crate) async fn scan(
        &self,
        root: PathBuf,
        prepared: Prepared,
    ) -> Result<Vec<TableFiles>, Error> {
        match self {
            Self::Own(finder, _) => finder.scan(root, prepared).await,
            Self::Client(client) => {
                let (root, rules) = (root.into(), prepared.plan.rules());
                client.ask(Question::Scan { root, plan: prepared.text, rules }, Vec::new()).await
            }
        }
    }
}
