//! The [phases](Phase) of one fold. Partial states go from the slots to the hosts, and the coordinator gets only their descriptions.
//!
//! In a [local](crate::local) fold, the coordinator gets all partial states and makes the segments. It sends these to the
//! hosts, and does not wait for them.

use std::collections::BTreeSet;

use bytes::Bytes;
use cortado_core::coordinator::{
    Absorbing, Destination, Outbox, ShardWork, ViewTask, ship_answers,
};
use cortado_protocol::view::BatchSet;
use cortado_protocol::{Slot, SlotSet, frame};
use cortado_stream::OutputBatch;
use cortado_views::{DISPLACED, FoldRequest, KeysByView, Scope, Shuffle, join_keys};

use super::Maintenance;
use crate::slot_round::{First, SlotRound};
use crate::state::views::{Fold, ViewStep, ViewsError};
use crate::stream::{Folded, Phase, Step};

impl Maintenance<'_> {
    /// A fold of so many bytes of events, and the round of its first phase.
    pub(super) fn first_phase(
        &self,
        out: &mut Outbox,
        request: &FoldRequest,
        bytes: u64,
        first: First,
    ) -> (Box<Fold>, SlotRound) {
        let manifest = &self.live.manifest;
        let shardings = request.views.iter().map(|view| manifest.trees[view].sharding).collect();
        let is_local = first == First::ThisNode && manifest.shards > 0;
        let all_here =
            || SlotSet::ALL.iter().map(|shard| (shard, self.facts.config.node)).collect();
        let hosts = if is_local { all_here() } else { self.live.hosts.clone() };
        let shuffle = Shuffle { fold: out.fresh_id(), hosts, shardings };
        let to = (manifest.shards > 0).then(|| Destination::Hosts(shuffle.clone()));
        let round =
            SlotRound::views(self.stream.occupied(self.facts, self.job, request), request, to)
                .beginning_with(first);
        let FoldRequest { cut, batches, scope, views, .. } = request;
        let fold = Fold {
            cut: cut.clone(),
            views: views.clone(),
            bytes,
            refolded: (!matches!(scope, Scope::New { .. })).then(|| batches.clone()),
            has_mixed_keys: request.has_mixed_keys(),
            is_local,
            shuffle,
            ..Fold::default()
        };
        (Box::new(fold), round)
    }

    pub(super) fn begin_phase(&mut self, fold: Box<Fold>, phase: Phase, round: SlotRound) {
        self.live.step = Some(ViewStep::Fold(fold));
        self.stream.step = Step::Fold { slots: Box::new(round), then: Folded::Views(phase) };
    }

    /// Takes in the answers of a phase, and begins the next one that has work.
    pub(super) fn after_phase(
        &mut self,
        out: &mut Outbox,
        mut fold: Box<Fold>,
        phase: Phase,
        answers: Vec<(Slot, Bytes)>,
    ) -> Result<(), ViewsError> {
        let next = match phase {
            Phase::States => {
                fold.stamp = self.live.manifest.next_stamp();
                // Hosts rely on names that grow, and merges may have begun beside the first phase.
                fold.names = fold.views.iter().map(|_| out.fresh_id()).collect();
                self.take_reports(out, &mut fold, answers)?;
                self.find_keys(&fold).or_else(|| self.make_segments(&fold))
            }
            Phase::Keys => {
                let found = answers.iter().map(|(_, answer)| frame::from_postcard(answer));
                let found: Vec<KeysByView> = found.collect::<Result<_, _>>()?;
                fold.displaced_keys = found.into_iter().reduce(join_keys).unwrap_or_default();
                self.make_segments(&fold)
            }
            Phase::Segments => {
                let additions = answers.iter().map(|(_, answer)| frame::from_postcard(answer));
                fold.additions = additions.collect::<Result<_, _>>()?;
                None
            }
        };
        match next {
            Some((phase, round)) => self.begin_phase(fold, phase, round),
            None => self.combine(out, fold),
        }
        Ok(())
    }

    fn take_reports(
        &mut self,
        out: &mut Outbox,
        fold: &mut Fold,
        mut answers: Vec<(Slot, Bytes)>,
    ) -> Result<(), ViewsError> {
        if self.live.manifest.shards == 0 {
            answers = ship_answers(out, self.job, self.facts.config.node, &fold.shuffle, &answers)?;
        }
        for (slot, answer) in answers {
            fold.reports.push((slot, frame::from_postcard(&answer)?));
        }
        let answered: u64 =
            fold.reports.iter().map(|(_, report)| report.bytes + report.rest.len() as u64).sum();
        self.live.growth = Some(answered / fold.bytes.max(1));
        Ok(())
    }

    /// Asks for the keys of the displaced events, if there are a few.
    fn find_keys(&self, fold: &Fold) -> Option<(Phase, SlotRound)> {
        let (mut slots, mut batches, mut places) =
            (SlotSet::EMPTY, BatchSet::new(), BTreeSet::new());
        for (slot, report) in &fold.reports {
            for &((edge, number), place) in &report.displaced {
                slots.insert(*slot);
                batches.entry(edge).or_default().insert(number);
                places.insert(place);
            }
        }
        let count: usize = fold.reports.iter().map(|(_, report)| report.displaced.len()).sum();
        if !(1..=DISPLACED).contains(&count) || fold.views.is_empty() || fold.has_mixed_keys {
            return None;
        }
        let (cut, scope) = (fold.cut.clone(), Scope::Displaced(places));
        let mut request = self.stream.fold_request(self.log, cut, batches, &BTreeSet::new(), scope);
        request.views.clone_from(&fold.views);
        let first = if fold.is_local { First::ThisNode } else { First::Worker };
        Some((Phase::Keys, SlotRound::views(slots, &request, None).beginning_with(first)))
    }

    /// Asks the hosts that have got partial states, if any have.
    fn make_segments(&mut self, fold: &Fold) -> Option<(Phase, SlotRound)> {
        let shards =
            fold.reports.iter().fold(SlotSet::EMPTY, |all, (_, report)| all.or(report.shards));
        fold.names.iter().for_each(|name| self.note_name(shards, *name));
        if fold.is_local {
            self.stream.hosts.note(self.facts.config.node, fold.shuffle.fold);
        }
        let views = fold.views.iter().zip(&fold.shuffle.shardings).zip(&fold.names);
        let views = Vec::from_iter(views.map(|((view, sharding), name)| (*view, *sharding, *name)));
        let round = self.at(&fold.shuffle.hosts, shards, |share| {
            let senders =
                fold.reports.iter().filter(|(_, report)| !report.shards.and(share).is_empty());
            let slots = senders.map(|(slot, _)| *slot).collect();
            ShardWork::Absorb {
                fold: fold.shuffle.fold,
                slots,
                stamp: fold.stamp,
                views: views.clone(),
                hosts: fold.is_local.then(|| self.live.hosts.clone()),
            }
        });
        (!shards.is_empty()).then_some((Phase::Segments, round))
    }

    /// Begins the task that combines the counts and the conflicts of the slots.
    fn combine(&mut self, out: &mut Outbox, mut fold: Box<Fold>) {
        let state = &self.stream.state;
        let task = Absorbing {
            reports: fold.reports.drain(..).map(|(_, report)| report.rest).collect(),
            views: fold.views.clone(),
            told: state.views.told.clone(),
            pattern: OutputBatch::new(fold.cut.clone(), state.until_ms()),
        };
        self.live.step = Some(ViewStep::Fold(fold));
        self.stream.run_on_views(out, self.job, ViewTask::Absorb(task));
    }
}
