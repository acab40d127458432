//! The rows of a view, as they come from the hosts of its shards. All pages are fetched before a query computes anything, so
//! the nodes keep the snapshot only briefly.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use cortado_engine::view::Having;
use cortado_engine::{Block, Spool};
use cortado_protocol::JobId;
use cortado_protocol::view::{Page, PageRequest, ViewRequest, ViewResponse};
use cortado_sdk::Error;

use super::requests as views;
use crate::files::scratch::TemporaryFiles;
use crate::port::Port;

/// Pages beyond so many bytes are kept in a temporary file.
const MEMORY_BYTES: u64 = 256 << 10;

/// The pages of one view, in their order. Cloning is cheap.
#[derive(Clone, Default)]
pub(crate) struct Pages {
    pub(crate) blocks: Vec<Block>,
    pub(crate) bytes: u64,
}

impl Pages {
    /// Fetches the requested page and all later ones; `None` if the snapshot or the view is gone. Only an
    /// expression of the columns with the places in `read` can make it fail; `None` stands for all. The first page may have
    /// come `early`.
    pub(crate) async fn fetch(
        port: &Arc<dyn Port>,
        stream: JobId,
        having: Having,
        read: Option<BTreeSet<usize>>,
        (mut request, mut early): (PageRequest, Option<Page>),
        folder: &Path,
    ) -> Result<Option<Self>, Error> {
        let is_filtered = matches!(having, Having::Applies);
        let kind = |page| ViewRequest::Page { page, is_filtered, columns: read.clone() };
        let (mut pages, spool) = (Self::default(), Spool::default());
        loop {
            let Page { rows, next } = match early.take() {
                Some(page) => page,
                None => match views::ask(&**port, stream, kind(request.clone())).await? {
                    Some((ViewResponse::Page { next }, rows)) => Page { rows, next },
                    Some((ViewResponse::Expired, _)) | None => return Ok(None),
                    Some(_) => return Err(Error::unexpected()),
                },
            };
            let page = Block::from(rows);
            pages.bytes += page.len() as u64;
            if pages.bytes > MEMORY_BYTES {
                port.enter_slow_queue().await?;
                TemporaryFiles::new(folder, Some(Arc::clone(port))).evict(&spool, &page)?;
            }
            pages.blocks.push(page);
            match next {
                Some(next) if next == request.from => return Err(Error::unexpected()),
                Some(next) => request.from = next,
                None => return Ok(Some(pages)),
            }
        }
    }
}
