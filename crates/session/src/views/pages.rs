//! The rows of a view, as they come from its coordinator. All pages are fetched before a query computes anything, so
//! the coordinator keeps the snapshot only briefly.

use std::io::{self, Read, Seek, Write};
use std::path::Path;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::view::{PageRequest, ViewRequest, ViewResponse};
use tempfile::SpooledTempFile;

use super::requests as views;
use crate::port::Port;
use crate::{Error, temporary};

/// Pages beyond so many bytes are kept in a temporary file.
const MEMORY_BYTES: usize = 256 << 10;

/// The pages of one view.
pub(crate) struct Pages {
    spool: SpooledTempFile,
    lengths: Vec<usize>,
}

impl Pages {
    /// No pages yet. Their file would be in `folder`.
    pub(crate) fn new(folder: &Path) -> Self {
        Self { spool: SpooledTempFile::new_in(MEMORY_BYTES, folder), lengths: Vec::new() }
    }

    /// Fetches the requested page and all later ones; `None` if the snapshot or the view is gone.
    pub(crate) async fn fetch(
        port: &dyn Port,
        stream: JobId,
        mut request: PageRequest,
        folder: &Path,
    ) -> Result<Option<Self>, Error> {
        let (mut pages, failed) = (Self::new(folder), temporary::failed(folder));
        loop {
            let (next, page) =
                match views::ask(port, stream, ViewRequest::Page(request.clone())).await? {
                    Some((ViewResponse::Page { next }, page)) => (next, page),
                    Some((ViewResponse::Expired, _)) | None => return Ok(None),
                    Some(_) => return Err(Error::unexpected()),
                };
            if pages.spool.is_rolled() {
                port.check_room(page.len() as u64).map_err(failed)?;
            }
            pages.spool.write_all(&page).map_err(failed)?;
            pages.lengths.push(page.len());
            match next {
                Some(next) if next == request.from => return Err(Error::unexpected()),
                Some(next) => request.from = next,
                None => break,
            }
        }
        pages.spool.rewind().map_err(failed)?;
        Ok(Some(pages))
    }

    /// The length of all pages.
    pub(crate) fn bytes(&self) -> u64 {
        self.lengths.iter().sum::<usize>() as u64
    }

    /// The pages, in their order.
    pub(crate) fn read(self) -> impl Iterator<Item = io::Result<Bytes>> {
        let Self { mut spool, lengths } = self;
        lengths.into_iter().map(move |length| {
            let mut page = vec![0; length];
            spool.read_exact(&mut page).map(|()| page.into())
        })
    }
}
