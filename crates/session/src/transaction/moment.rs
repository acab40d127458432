//! The one moment at which a transaction reads: a version of the catalog, and for each stream a cut with exactly the commits
//! of that version.
//!
//! The first attempt lists the catalog, and takes a cut when it needs one. If the stream has read a later commit by then,
//! the transaction begins again. It then pauses those streams, lists the catalog, and pins their cuts at once.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, NameId};
use cortado_protocol::outbox::OutboxRequest;
use cortado_protocol::view::{ALL_TIMES, LookUp, Page, Snapshot, ViewId};
use cortado_sdk::{Error, terms};
use futures_util::future::{join_all, try_join_all};

use super::Transaction;
use crate::Listener;
use crate::remote::look_ups::Share;
use crate::remote::snapshots;
use crate::shared::Reach;
use crate::streams::outbox;
use crate::tables::is_running;
use crate::views::named::{NamedStream, NamedView};

impl Transaction {
    /// Lists the catalog, and pins the streams that were ahead of the last attempt.
    pub(super) async fn begin_moment(&mut self) -> Result<(), Error> {
        let (port, query) = (Arc::clone(&self.remote()?.port), terms::random());
        let streams = Vec::from_iter(self.contended.values().cloned());
        // A pause only helps. A pin says what is wrong with its stream.
        join_all(
            streams.iter().map(|stream| {
                port.ask(outbox::request(stream.job(), OutboxRequest::Pause { query }))
            }),
        )
        .await;
        let listed = self.remote()?.begin().await?;
        self.begin_at(listed);
        self.pin_cuts(streams, query).await
    }

    /// Takes the cut of the view that a look-up will probably read, and the rows of its wish. It `lists` the catalog in the same
    /// round.
    pub(crate) async fn begin_look_up(
        &mut self,
        view: &NamedView,
        wish: Option<LookUp>,
        lists: bool,
    ) -> Result<(), Error> {
        if self.catalog.is_none() && self.contended.is_empty() {
            let Share { listed, snapshot, page } =
                self.remote()?.look_up(view, &wish, lists).await?;
            listed.into_iter().for_each(|listed| self.begin_at(listed));
            self.sight.page = snapshot.clone().zip(wish.zip(page));
            self.sight.cut = snapshot.map(|snapshot| (view.name_id(), snapshot));
        }
        Ok(())
    }

    /// The first page of a look-up in the only view of a snapshot, if it has come with that.
    pub(crate) fn early_page(&mut self, snapshot: &Arc<Snapshot>, wanted: &LookUp) -> Option<Page> {
        let (of, (wish, page)) = self.sight.page.take()?;
        (Arc::ptr_eq(&of, snapshot) && wish == *wanted).then_some(page)
    }

    /// Lets all later reads of some streams see the present moment. The transaction depends on all their events.
    pub(crate) async fn pin(
        &mut self,
        streams: &BTreeMap<JobId, NamedStream>,
    ) -> Result<(), Error> {
        if self.remote.is_none() {
            return Ok(());
        }
        let catalog = self.catalog().await?;
        streams.keys().for_each(|stream| catalog.read_stream(*stream, &Keys::All));
        let busy = streams.iter().filter(|(job, _)| self.contended.contains_key(job));
        self.busy.extend(busy.map(|(job, stream)| (*job, stream.clone())));
        self.pin_cuts(streams.values().cloned().collect(), terms::random()).await
    }

    /// Pins those of some streams that run, side by side, since each may have paused for another transaction.
    pub(crate) async fn pin_cuts(
        &mut self,
        mut streams: Vec<NamedStream>,
        query: u64,
    ) -> Result<(), Error> {
        streams.retain(|stream| stream.is_running() && !self.pins.contains_key(&stream.job()));
        let port = Arc::clone(&self.remote()?.port);
        let end = |stream: &NamedStream| self.catalog.as_ref()?.outbox(stream.job()).next();
        let pins = try_join_all(
            streams.iter().map(|stream| snapshots::pin(&*port, stream, query, end(stream))),
        )
        .await?;
        for (stream, pin) in
            streams.iter().zip(pins).filter_map(|(stream, pin)| Some((stream.job(), pin?)))
        {
            self.remote()?.catalog.renew(outbox::request(
                stream,
                OutboxRequest::Narrow { snapshot: pin.id, times: 0..0 },
            ));
            self.pins.insert(stream, pin);
        }
        Ok(())
    }

    pub(crate) fn has_pin(&self, stream: JobId) -> bool {
        self.pins.contains_key(&stream)
    }

    /// The time before which the pinned cut of a stream has no events.
    pub(crate) fn retired_ms(&self, stream: JobId) -> Option<i64> {
        self.pins.get(&stream)?.from_ms
    }

    /// Lets a block begin with the busy streams of the last one. Its caller sees rows at once, so it could not move on later.
    pub(crate) fn expect_busy_streams(&mut self) {
        self.contended = std::mem::take(&mut self.busy);
    }

    /// Whether it has read or written a stream, so that it can lose its moment before its commit.
    pub(crate) fn has_streams(&self) -> bool {
        !self.pins.is_empty() || !self.contended.is_empty() || !self.events.is_empty()
    }

    /// The cut of a stream, with these views and the events of these times; `None` if it lacks one of them.
    pub(crate) async fn cut(
        &mut self,
        stream: &NamedStream,
        views: &[ViewId],
        reach: &Reach,
        listener: &dyn Listener,
    ) -> Result<Option<Arc<Snapshot>>, Error> {
        let port = Arc::clone(&self.remote()?.port);
        let has_views = |pin: &Snapshot| views.iter().all(|id| pin.has_filled(*id));
        if let (Some((id, early)), [view], Reach::Keys) = (self.sight.cut.take(), views, reach)
            && id == (NameId { stream: stream.job(), view: Some(*view) })
            && self.pins.is_empty()
            && has_views(&early)
        {
            return Ok(Some(early));
        }
        match self.pins.get(&stream.job()) {
            Some(pin) if has_views(pin) => match reach {
                Reach::Times(times) if !times.is_empty() && *times != ALL_TIMES => {
                    snapshots::narrow(&*port, stream, pin, times).await.map(Some)
                }
                _ => Ok(Some(Arc::clone(pin))),
            },
            // This also waits for the views that are being filled, so that the next pin has them.
            pin => Ok(snapshots::take(&*port, &self.shared, stream, views, reach, listener)
                .await?
                .filter(|_| pin.is_none())),
        }
    }

    /// Compares cuts with the transaction's version. A statement that `is_simple` reads nothing but one stream, once, so its
    /// cut may be later. Returns `false` if the cuts have to be taken again.
    ///
    /// # Errors
    /// A stale one, if the transaction has to begin again.
    pub(crate) async fn is_moment(
        &mut self,
        cuts: &[(NamedStream, Arc<Snapshot>)],
        is_simple: bool,
    ) -> Result<bool, Error> {
        if self.catalog.is_none() && (is_simple || cuts.iter().all(|(_, cut)| cut.outbox.is_none()))
        {
            return Ok(true);
        }
        for (stream, cut) in cuts {
            let catalog = self.catalog().await?;
            let (listed, version) = (catalog.outbox(stream.job()), catalog.version());
            let is_behind = listed.end.is_some_and(|end| end.number > 0 && cut.outbox < Some(end));
            if is_behind && (is_simple || !listed.is_open) && listed.end > listed.fence.taken {
                self.remote()?
                    .port
                    .ask(outbox::request(stream.job(), OutboxRequest::Await(version)))
                    .await?;
                return Ok(false);
            }
            let was_running = catalog.is_running(stream.job());
            let differs = match listed.next() {
                _ if is_simple => false,
                Some(next) => is_behind || cut.outbox > Some(next),
                // Such batches are those of a backup or of lost commits, unless the outbox was opened since the list.
                None if cut.outbox > listed.end && was_running => {
                    let now = self.remote()?.catalog.list().await?;
                    !is_running(&now.names, stream.job())
                        || now.outboxes.get(&stream.job()).and_then(|outbox| outbox.end)
                            != listed.end
                }
                None => cut.outbox.is_some() && stream.is_running() && !was_running,
            };
            if differs {
                self.contended
                    .extend(cuts.iter().map(|(stream, _)| (stream.job(), stream.clone())));
                self.busy.clone_from(&self.contended);
                return Err(Error::stale());
            }
        }
        Ok(true)
    }
}
