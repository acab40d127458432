//! Lets the look-ups in one view that wait together share a [round](crate::shared): one snapshot, and one request for the
//! rows of all their keys.
//!
//! A statement joins before it has looked its names up, so all this is a guess. It uses what fits its plan, and asks for the rest
//! itself. So the round passes on no error of the stream, of which the caller may not be allowed to hear.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cortado_protocol::frame;
use cortado_protocol::view::{FoundPages, LookUp, Page, Snapshot, ViewRequest, ViewResponse};
use cortado_sdk::{Error, Requests};
use futures_util::future::OptionFuture;
use tokio::time::timeout;

use super::{Remote, snapshots};
use crate::shared::{Found, Reach, round_time};
use crate::tables::Listed;
use crate::views::named::NamedView;
use crate::views::requests;

/// How long a statement waits for a snapshot or for rows that it may not need.
const GUESS_TIME: Duration = Duration::from_secs(1);

/// A statement's share of what its round has found.
pub(crate) struct Share {
    pub(crate) listed: Option<Listed>,
    pub(crate) snapshot: Option<Arc<Snapshot>>,
    pub(crate) page: Option<Page>,
}

impl Remote {
    /// Joins the next round of a view. If it `lists` the catalog, too, a new transaction begins with that list.
    pub(crate) async fn look_up(
        &mut self,
        view: &NamedView,
        wish: &Option<LookUp>,
        lists: bool,
    ) -> Result<Share, Error> {
        if lists {
            self.terms().await?;
        }
        let Self { port, shared, catalog, .. } = self;
        let (port, shared, job) = (&**port, &**shared, view.stream.job());
        let rounds = shared.look_ups(port.sender(), job, view.id, lists);
        let ask = move |wishes| async move {
            let before = lists.then(|| shared.listing(port.sender()).version()).flatten();
            let rows = async {
                let snapshot =
                    guess(snapshots::ask(port, &view.stream, &[view.id], &Reach::Keys)).await?;
                let pages = guess(first_pages(port, view, &snapshot, wishes)).await;
                Some((snapshot, pages.unwrap_or_default()))
            };
            let (listed, rows) =
                tokio::join!(OptionFuture::from(lists.then(|| catalog.list())), rows);
            let listed = listed.transpose()?;
            // It may be older than the list. A new grant must not show rows that were deleted before it.
            let fits = |listed: &Listed, snapshot: &Snapshot| {
                let end = listed.outboxes.get(&job).and_then(|outbox| outbox.end);
                Some(listed.defined_at) <= before
                    && end.is_none_or(|end| end.number == 0 || snapshot.outbox >= Some(end))
            };
            let rows = rows.filter(|(snapshot, _)| {
                listed.as_ref().is_none_or(|listed| fits(listed, snapshot))
            });
            let (snapshot, pages) = rows.unzip();
            Ok::<_, Error>(Arc::new(Found { listed, snapshot, pages: pages.unwrap_or_default() }))
        };
        let (found, place) =
            rounds.join_with(wish, round_time(), move |wishes| Box::pin(ask(wishes))).await?;
        Ok(Share {
            listed: found.listed.clone().map(|listed| self.begin_at(listed)),
            snapshot: found.snapshot.clone(),
            page: found.pages.get(&place).cloned(),
        })
    }
}

async fn guess<T>(answer: impl Future<Output = Result<Option<T>, Error>>) -> Option<T> {
    timeout(GUESS_TIME, answer).await.ok()?.ok()?
}

/// The first pages of some wishes, by their places.
async fn first_pages(
    cluster: &dyn Requests,
    NamedView { stream, id, .. }: &NamedView,
    snapshot: &Snapshot,
    wishes: Vec<Option<LookUp>>,
) -> Result<Option<BTreeMap<usize, Page>>, Error> {
    let named = wishes.into_iter().enumerate().filter_map(|(place, wish)| Some((place, wish?)));
    let (places, wanted): (Vec<_>, Vec<_>) = named.unzip();
    if wanted.is_empty() || !snapshot.has_filled(*id) {
        return Ok(None);
    }
    let request = ViewRequest::LookUps { snapshot: snapshot.id, view: *id, wanted };
    let Some((ViewResponse::LookedUp, tail)) =
        requests::ask(cluster, stream.job(), request).await?
    else {
        return Ok(None);
    };
    let found: FoundPages = frame::from_postcard(&tail).map_err(|_| Error::unexpected())?;
    Ok(found.into_iter().map(|(at, page)| Some((*places.get(at)?, page))).collect())
}
