//! Gives shards to views whose runs lie in the meta slot.
//!
//! Compactions copy the logged runs into shards, beside all other work. Then folds pause while further compactions copy what has
//! come since, and all views take their copies at once. Stamps, digests and histories stay as they are, so readers notice nothing.
//! No manifest names a copy before that, so the next coordinator simply begins again.

use cortado_engine::view::FirstKey;
use cortado_protocol::view::ViewId;
use cortado_stream::StreamPlan;

use super::{Manifest, Resharding};
use crate::run::Run;
use crate::shard::Sharding;
use crate::tree::Tree;

impl Manifest {
    /// Takes the next steps towards so many shards. New entries of the log are kept until `until_ms`.
    pub fn reshard(
        &mut self,
        shards: u8,
        first_key: impl Fn(ViewId) -> FirstKey,
        plan: &StreamPlan,
        until_ms: i64,
    ) {
        let sharding = |view| Sharding { shards, first_key: first_key(view) };
        while self.shards == 0 && !self.is_copying() {
            self.trees
                .values_mut()
                .for_each(|tree| tree.compactions.retain(|merge| merge.resharding.is_some()));
            if self.resharding == Resharding::Idle {
                self.resharding = Resharding::Copying;
                self.begin_copies(|run| !run.is_resident(), sharding, plan, until_ms);
                continue;
            }
            self.resharding = Resharding::Finishing;
            self.trees.values_mut().for_each(Tree::give_up_sweep);
            self.begin_copies(|_| true, sharding, plan, until_ms);
            if !self.is_copying() {
                (self.shards, self.resharding) = (shards, Resharding::Idle);
            }
        }
        for (view, tree) in
            self.trees.iter_mut().filter(|(_, tree)| tree.sharding.shards != self.shards)
        {
            tree.sharding = sharding(*view);
            tree.install();
        }
    }

    fn is_copying(&self) -> bool {
        self.merges().any(|(_, merge)| merge.resharding.is_some() && !merge.is_done())
    }

    fn begin_copies(
        &mut self,
        which: fn(&&Run) -> bool,
        sharding: impl Fn(ViewId) -> Sharding,
        plan: &StreamPlan,
        until_ms: i64,
    ) {
        let aging = self.aging(plan);
        for (view, tree) in &mut self.trees {
            let kinds: (Vec<_>, Vec<_>) =
                tree.idle_runs().filter(which).cloned().partition(Run::has_digests);
            for inputs in <[_; 2]>::from(kinds).into_iter().filter(|inputs| !inputs.is_empty()) {
                self.progress.stamp += 1;
                tree.begin_compaction(inputs, true, (self.progress.stamp, until_ms), aging);
            }
            tree.compactions.iter_mut().for_each(|merge| merge.resharding = Some(sharding(*view)));
        }
    }
}
