//! A transaction as a member of a [group](crate::shared::group).
//!
//! The group waits for no other node while its members take turns. It begins at the version that one node has applied, and
//! takes the ids of its events for new. The leader checks the ids while it stores the draft, and the commit validates the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{Footprint, Keys, Verdict};
use cortado_protocol::outbox::{Position, Probe};
use cortado_sdk::Error;
use futures_util::future::{try_join_all, try_join3};

use super::Transaction;
use super::commit::{Prepared, settle};
use crate::Port;
use crate::remote::catalog::{refusal, unknown_outcome};
use crate::shared::draft::{Assumed, Draft, Member, Saved};
use crate::shared::group::{Fate, Group, Lead, Outcome};
use crate::streams::lines::key_of;
use crate::streams::outbox;
use crate::tables::CatalogTransaction;

impl Transaction {
    /// Whether it could do in a group all that it has done.
    pub(crate) fn may_join_group(&self) -> bool {
        self.remote.as_ref().is_some_and(|remote| remote.catalog.may_join_group())
            && !self.has_stages
            && self.temporary.objects().len() + self.temporary().objects().len() == 0
            && (self.catalog.is_none() || self.has_changes())
    }

    /// A new transaction of the same session, with the same time.
    pub(crate) fn sibling(&self) -> Self {
        Self {
            now: self.now,
            subject: self.subject.clone(),
            ..Self::new(
                self.remote.as_ref().map(crate::remote::Remote::sibling),
                Arc::clone(&self.shared),
            )
        }
    }

    pub(crate) const fn is_in_group(&self) -> bool {
        self.member.is_some()
    }

    /// Fails as stale in a group. Call it before work that is slow, or has an effect that no commit validates.
    pub(crate) fn check_alone(&self) -> Result<(), Error> {
        if self.is_in_group() { Err(Error::stale()) } else { Ok(()) }
    }

    /// Returns whether the leader of a group will look these ids up, and make the commit depend on them.
    pub(crate) fn assume_new(&mut self, stream: JobId, probes: &[Probe]) -> bool {
        let new = probes.iter().cloned().map(|probe| Assumed { stream, probe });
        self.member.as_mut().map(|member| member.assumed.extend(new)).is_some()
    }

    /// Goes on with a copy of a draft, or else reserves some keys and begins one.
    pub(crate) async fn enter_group(
        &mut self,
        draft: Option<&Draft>,
        reserved: Footprint,
    ) -> Result<(), Error> {
        self.remote()?.terms().await?;
        match draft {
            Some(draft) => self.adopt(draft.saved.clone()),
            None => {
                let catalog = &mut self.remote()?.catalog;
                catalog.reserve_keys(reserved, 0).await?;
                let listed = catalog.list_lagging().await?;
                catalog.begin_lease(listed.version);
                self.begin_at(listed);
            }
        }
        let catalog = self.catalog().await?;
        catalog.read_names();
        let (earlier, names) = (catalog.take_keys(), catalog.names());
        self.remote()?.learn(names);
        self.member = Some(Member { earlier, ..Member::default() });
        Ok(())
    }

    /// What it has read of the tables that it changes.
    pub(crate) fn changed_keys(&self) -> Footprint {
        self.catalog.as_ref().map(CatalogTransaction::changed_keys).unwrap_or_default()
    }

    /// Whether it depends on some keys of tables or streams.
    pub(crate) fn depends_on(&self, written: &BTreeMap<JobId, Keys>) -> bool {
        let is_written = |Assumed { stream, probe }: &Assumed| {
            written
                .get(stream)
                .is_some_and(|keys| keys.overlaps(&Keys::from_iter([key_of(&probe.id)])))
        };
        self.catalog
            .iter()
            .any(|catalog| written.iter().any(|(id, keys)| catalog.has_read(*id, keys)))
            || self.member.iter().flat_map(|member| &member.assumed).any(is_written)
    }

    /// Makes its copy the draft of the open group, or of a new one. Also returns the ids that it takes for new.
    pub(crate) fn join_group(&mut self, open: &mut Option<Group>) -> (Arc<Fate>, BTreeSet<String>) {
        let Member { earlier, assumed: own } = self.member.take().unwrap_or_default();
        let mut catalog = self.catalog.take().unwrap_or_default();
        catalog.add_keys(earlier);
        let ids = own.iter().map(|event| event.probe.id.clone()).collect();
        let parts =
            catalog.changed().flat_map(|table| &table.content).flat_map(|content| &content.parts);
        let rows = parts
            .filter(|part| self.blocks.contains_key(&part.id))
            .map(|part| (part.rows, part.bytes as usize));
        let events = self.events.values_mut().map(|new| {
            new.lines.end_transaction();
            (new.lines.events, new.lines.bytes())
        });
        let size = rows.chain(events).fold((0, 0), |all, own| (all.0 + own.0, all.1 + own.1));
        let (mut assumed, members, fate) = open
            .take()
            .map(|group| (group.draft.assumed, group.members, group.fate))
            .unwrap_or_default();
        assumed.extend(own);
        let saved = Saved(
            catalog,
            [std::mem::take(&mut self.blocks), BTreeMap::new()],
            std::mem::take(&mut self.events),
        );
        let draft = Draft { saved, assumed };
        open.insert(Group { draft, size, members: members + 1, fate: Arc::clone(&fate) })
            .announce();
        self.joined = Some(Arc::clone(&fate));
        (fate, ids)
    }

    /// The leader goes on with the draft of a closed group. Returns the ids to look up.
    pub(crate) fn take_draft(&mut self, Group { draft, .. }: Group) -> Lookups {
        let Draft { saved: Saved(mut catalog, blocks, events), assumed } = draft;
        let mut lookups = Lookups::new();
        for Assumed { stream, probe } in assumed {
            catalog.read_stream(stream, &Keys::from_iter([key_of(&probe.id)]));
            let end = catalog.outbox(stream).next();
            lookups.entry(stream).or_insert((end, Vec::new())).1.push(probe);
        }
        self.adopt(Saved(catalog, blocks, events));
        lookups
    }

    /// Commits its draft. Once the commit is sent, a task tells its outcome, which no cancellation ends.
    ///
    /// # Errors
    /// If nothing was sent.
    pub(crate) async fn commit_group(&mut self, lead: Lead, lookups: Lookups) -> Result<(), Error> {
        let (version, has_changes) = (self.catalog().await?.version(), self.has_changes());
        let (port, mut catalog) =
            (Arc::clone(&self.remote()?.port), self.remote()?.catalog.helper());
        // Without a leader nothing is sent, so the outcome is known.
        let stored = try_join3(self.prepare(), catalog.list(), taken_ids(&*port, &lookups)).await;
        let (Prepared { transaction, blocks, awaited }, latest, taken) =
            stored.inspect_err(|_| lead.tell(Outcome::Refused))?;
        if latest.is_provisional || !has_changes && latest.version != version {
            lead.tell(Outcome::Refused);
        } else if !taken.is_empty() {
            lead.tell(Outcome::Again(Arc::new(taken)));
        } else if !has_changes {
            lead.tell(Outcome::Committed);
        } else if lead.may_send() {
            self.remote()?.catalog.pass_keys_to(&mut catalog);
            tokio::spawn(async move {
                let decided = catalog.commit_once(&transaction, &blocks).await;
                drop(catalog);
                lead.note_verdict();
                let unknown = |error: Error| Outcome::Unknown(error.diagnostic());
                lead.tell(match decided {
                    Ok((Verdict::Committed, version)) => settle(&*port, &awaited, version)
                        .await
                        .map_or_else(unknown, |()| Outcome::Committed),
                    Ok((Verdict::Stale | Verdict::Busy, _)) => Outcome::Conflict,
                    Ok((Verdict::Forbidden | Verdict::Full, _)) => Outcome::Refused,
                    Ok((lost @ Verdict::Unknown, _)) => unknown(refusal(lost)),
                    Err(error @ Error::Unreachable(_)) => unknown(error),
                    Err(error) => unknown(unknown_outcome(&error.to_string())),
                });
            });
        }
        Ok(())
    }

    /// Takes the outcome of its group.
    pub(crate) fn leave_group(&mut self, outcome: &Outcome) {
        if !matches!(outcome, Outcome::Committed | Outcome::Unknown(_)) {
            self.joined = None;
        }
    }
}

/// By stream: the end of its outbox, and new events.
pub(crate) type Lookups = BTreeMap<JobId, (Option<Position>, Vec<Probe>)>;

async fn taken_ids(port: &dyn Port, lookups: &Lookups) -> Result<BTreeSet<String>, Error> {
    let found = lookups.iter().map(|(stream, (end, probes))| async move {
        let taken =
            outbox::find(port, *stream, Some(end.ok_or_else(Error::stale)?), probes).await?;
        taken
            .into_keys()
            .map(|at| probes.get(at).map(|probe| probe.id.clone()).ok_or_else(Error::unexpected))
            .collect::<Result<Vec<_>, _>>()
    });
    Ok(try_join_all(found).await?.into_iter().flatten().collect())
}
