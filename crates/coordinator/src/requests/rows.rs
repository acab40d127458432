//! Passes requests for the rows of a snapshot to the hosts of their shards. The snapshot may be borrowed, so this node need
//! not know the stream.

use std::collections::BTreeMap;

use cortado_core::coordinator::{
    Answer, Facts, Origin, Outbox, PageWanted, ShardRequest, ShardWork,
};
use cortado_protocol::view::{KeyRange, LOOK_UPS, LookUp, ViewId, ViewRequest, ViewResponse};
use cortado_protocol::{JobId, NodeId, SlotSet};
use cortado_views::{Bookmark, Readable};

use super::answer::now;
use super::views::response;
use crate::Streams;
use crate::pages::Wanted;
use crate::pins::Pin;

impl Streams {
    /// Handles a request that names a [snapshot](ViewRequest::snapshot).
    pub(crate) fn read_snapshot(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (origin, job): (Origin, JobId),
        request: ViewRequest,
    ) -> Answer {
        let expired = || now(response(ViewResponse::Expired));
        let snapshot = request.snapshot();
        let Some(pin) = snapshot.and_then(|id| self.pins.get(facts, out, job, id)) else {
            return expired();
        };
        let is_dropped =
            |view| facts.jobs.get(job).is_some_and(|log| log.stream().views.is_gone(view));
        let readable = |view| pin.views.get(&view).filter(|_| !is_dropped(view));
        let wanted = match request {
            ViewRequest::Shards(page) => {
                return now(response(ViewResponse::Shards(pin.shards(facts, &page))));
            }
            ViewRequest::Page { page, is_filtered, columns } => {
                readable(page.view).and_then(|view| {
                    let start = view.bookmark(&page.range, &page.from)?;
                    let (host, shards) = host_of(pin, &start)?;
                    let (view, range) = (view.within(&page.range, shards), page.range);
                    let wanted = PageWanted { view, range, start, is_filtered, columns };
                    let work = ShardWork::Page(page.view, Box::new(wanted));
                    Some(Wanted::Page((
                        host,
                        shards,
                        ShardRequest { coordinator: pin.coordinator, work },
                    )))
                })
            }
            ViewRequest::LookUps { view, wanted, .. } => {
                readable(view).map(|readable| by_host(pin, (view, readable), wanted))
            }
            _ => None,
        };
        wanted.map_or_else(expired, |wanted| {
            self.pages.ask(facts, out, (origin, job), snapshot, wanted);
            Answer::Later
        })
    }
}

/// The host at which a page begins, and the shards that it may read there.
fn host_of(pin: &Pin, start: &Bookmark) -> Option<(NodeId, SlotSet)> {
    pin.hosts.of(start.shard).map(|(host, own)| (host, own.and(start.shards())))
}

/// One request for each host of some look-ups. Those of tainted keys are left out.
fn by_host(pin: &Pin, (id, view): (ViewId, &Readable), wanted: Vec<LookUp>) -> Wanted {
    let mut shares: BTreeMap<_, (SlotSet, (i64, i64), Vec<_>)> = BTreeMap::new();
    for (place, look_up) in wanted.into_iter().enumerate().take(LOOK_UPS) {
        let Some(start) = view.bookmark(&look_up.range, &[]) else { continue };
        let Some((host, own)) = host_of(pin, &start) else { continue };
        let (first, last) = look_up.range.windows;
        let (shards, windows, share) =
            shares.entry(host).or_insert((own, (first, last), Vec::new()));
        (*shards, *windows) = (shards.or(own), (windows.0.min(first), windows.1.max(last)));
        share.push((place, start, look_up));
    }
    let request = |(host, (shards, windows, share))| {
        let work = ShardWork::LookUps(
            id,
            view.within(&KeyRange { windows, ..KeyRange::all() }, shards),
            share,
        );
        (host, shards, ShardRequest { coordinator: pin.coordinator, work })
    };
    Wanted::LookUps(shares.into_iter().map(request).collect())
}
