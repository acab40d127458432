//! Decides how long this node holds [kept results](cortado_protocol::kept). The router calls it.
//!
//! The head of such an entry says whose it is and when it was made. So all nodes give up the same results, and a copy that
//! comes back goes again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::ClientError;
use cortado_protocol::entry::{Entry, EntryHead, Source};
use cortado_protocol::job::{JobSpec, Manifest};
use cortado_protocol::kept::KeptResult;
use cortado_protocol::rights::{Caller, Right};
use cortado_protocol::{EntryKey, JobId, META_SLOT, SlotSet, client_key, frame};

use crate::facts::Facts;

/// Most results of one owner on a node. Older ones give way.
const RESULTS: usize = 8_000;
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The clock of a client counts while it differs less from this node's.
const SKEW_SECONDS: u32 = 600;

/// Checks a result that a client sends.
pub(crate) fn entry(
    facts: &Facts,
    caller: &Caller,
    kept: &KeptResult,
) -> Result<Entry, ClientError> {
    let job = kept.spec.job;
    let is_whole = matches!(&kept.manifest, Some(Manifest::Done { files, chunks: 1, .. })
if files.iter().map(|file| file.bytes).fold(0, u64::saturating_add) == kept.bytes.len() as u64);
    if !(is_whole && (job.is_writer() || job.keeps_result()))
        || facts.knows(job)
        || kept.spec.tables.is_empty()
    {
        return Err(ClientError::bad_input("this is no result of a statement"));
    }
    caller.may_with(Right::Change, &kept.spec.owner)?;
    facts.replicas_suffice()?;
    Ok(outcome_entry(kept, source(&kept.spec, kept.made, facts.wall_ms)))
}

fn outcome_entry(kept: &KeptResult, source: Source) -> Entry {
    Entry::new(kept.key(), source, SlotSet::META, &[(META_SLOT, frame::to_postcard(kept))])
}

/// The outcome of a transient query that this node coordinates. It ages from its end, but its bytes have only the time in
/// its id, so that they are the same at another coordinator.
pub(crate) fn of_query(facts: &Facts, job: JobId, manifest: Option<Manifest>) -> Option<Entry> {
    let log = facts.jobs.get(job)?;
    let (ended_ms, plan) = (log.concluded_ms?, log.plan.as_ref()?);
    let (spec, rules) = (plan.spec.clone(), plan.plan.rules());
    let made = seconds(job.began_ms().unwrap_or(log.submitted_ms));
    let source = source(&spec, seconds(ended_ms), ended_ms);
    Some(outcome_entry(&KeptResult { spec, rules, made, manifest, bytes: Bytes::new() }, source))
}

/// A chunk of such a query.
pub(crate) fn chunk(facts: &Facts, key: EntryKey, bytes: Bytes) -> Option<Entry> {
    let log = facts.jobs.get(key.job)?;
    Some(chunk_entry(&log.plan.as_ref()?.spec, key, log.submitted_ms, bytes))
}

/// A repeated submission may reach another coordinator. Both take the time in the query's id, so that their chunks are equal.
fn chunk_entry(spec: &JobSpec, key: EntryKey, submitted_ms: u64, bytes: Bytes) -> Entry {
    let began = seconds(key.job.began_ms().unwrap_or(submitted_ms));
    Entry::new(key, source(spec, began, submitted_ms), SlotSet::META, &[(META_SLOT, bytes)])
}

fn seconds(unix_ms: u64) -> u32 {
    (unix_ms / 1_000) as u32
}

fn source(spec: &JobSpec, made: u32, wall_ms: u64) -> Source {
    let now = seconds(wall_ms);
    let made =
        if made.abs_diff(now) < SKEW_SECONDS { made } else { now.next_multiple_of(SKEW_SECONDS) };
    Source { content: client_key(&spec.owner), bytes: 0, rows: made }
}

#[derive(Default)]
pub(crate) struct KeptResults {
    /// By the key of their owner, each with the time from which it ages.
    owners: BTreeMap<u64, BTreeSet<(u32, JobId)>>,
    /// The queries of which only chunks may be here, with their beginnings. Only the time to live ends these.
    unfinished: BTreeMap<JobId, u32>,
    look_at: Duration,
}

impl KeptResults {
    pub(crate) fn add(&mut self, EntryHead { key, source, .. }: &EntryHead) {
        if EntryKey::of_kept(key.job).contains(key) {
            self.owners.entry(source.content).or_default().insert((source.rows, key.job));
        } else {
            self.unfinished.insert(key.job, source.rows);
        }
    }

    /// Removes and returns the results that are past their time to live, or that give way to newer ones.
    pub(crate) fn take_over(&mut self, facts: &Facts) -> BTreeSet<JobId> {
        let mut over = BTreeSet::new();
        if !facts.take_turn(&mut self.look_at, LOOK_EVERY) {
            return over;
        }
        let passed = Duration::from_millis(facts.time().passed_ms().unwrap_or(0));
        let since = passed.saturating_sub(facts.config.job_ttl).as_secs();
        let is_here = |key: &EntryKey| facts.located_at(key.job, key.edge, key.number).is_some();
        self.unfinished.retain(|job, _| !EntryKey::of_kept(*job).iter().any(is_here));
        let expired = self.unfinished.extract_if(.., |job, began| {
            u64::from(*began) < since && !facts.knows(*job) && !facts.ledger.is_appending(*job)
        });
        over.extend(expired.map(|(job, _)| job));
        self.owners.retain(|_, results| {
            while let Some(&(made, job)) = results.first()
                && (results.len() > RESULTS || u64::from(made) < since)
                && !facts.ledger.is_appending(job)
                && !(job.is_query() && facts.knows(job))
            {
                results.pop_first();
                over.insert(job);
            }
            !results.is_empty()
        });
        // A job with such an id expires like any other.
        over.retain(|job| job.is_query() || facts.jobs.get(*job).is_none());
        over
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{facts_of, hear_clocks, spec_of};

    #[test]
    fn a_query_that_is_submitted_twice_has_the_same_chunks() {
        let query = JobId::query(1_000, true, 1);
        let key = EntryKey { number: 0, ..EntryKey::of_kept(query)[0] };
        let chunk = |submitted_ms| chunk_entry(&spec_of(query), key, submitted_ms, Bytes::new());
        assert_eq!(chunk(2_000).encode(), chunk(7_000).encode());
    }

    #[test]
    fn the_oldest_results_of_an_owner_give_way_and_all_end_with_their_time_to_live() {
        let (mut facts, mut kept) = (facts_of(&["a"]), KeptResults::default());
        let mut add = |key, content, made| {
            let source = Source { content, bytes: 0, rows: made };
            kept.add(&Entry::new(key, source, SlotSet::META, &[]).head);
        };
        let of_two_owners = (1..=RESULTS as u32 + 2).rev().map(|made| (1, made)).chain([(2, 0)]);
        for (content, made) in of_two_owners {
            add(EntryKey::of_kept(JobId(made.into()))[0], content, made);
        }
        // The chunk of a query that began before all of them.
        let query = JobId::query(0, true, 1);
        add(EntryKey { number: 0, ..EntryKey::of_kept(query)[0] }, 1, 0);
        assert_eq!(kept.take_over(&facts), [1, 2].map(JobId).into());
        (facts.now, facts.wall_ms) = (LOOK_EVERY, facts.config.job_ttl.as_millis() as u64 + 4_000);
        assert_eq!(kept.take_over(&facts), [].into(), "one clock of three ends nothing");
        facts.now += LOOK_EVERY;
        hear_clocks(&mut facts, &["b"]);
        assert_eq!(kept.take_over(&facts), [JobId(0), JobId(3), query].into());
    }
}
