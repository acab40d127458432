//! The invariants that the [header of the state](super) lists.

use cortado_core::Checked;
use cortado_stream::StreamPlan;

use super::State;

impl State {
    pub(crate) fn check_invariants(&self, plan: &StreamPlan) -> Checked {
        self.check_sources()?;
        self.check_windows(plan)?;
        self.check_outputs()
    }

    fn check_sources(&self) -> Checked {
        for (edge, source) in &self.sources {
            (!self.is_over(*edge)).ok_or("a publisher that is over has a source")?;
            (source.age.end() == source.read).ok_or("a batch was read, and has no age")?;
            source.age.check_invariants()?;
        }
        let has_source = |edge| self.sources.contains_key(edge);
        self.sealed.iter().all(has_source).ok_or("a sealed publisher has no source")
    }

    fn check_windows(&self, plan: &StreamPlan) -> Checked {
        for key in &self.index.dirty {
            let window = self.index.all.get(key).ok_or("a dirty window is not in the index")?;
            (!self.is_retired(plan, *key)).ok_or("a retired window is dirty")?;
            let mut batches = window.batches.iter();
            batches
                .all(|(edge, numbers)| numbers.end() <= self.read_of(*edge))
                .ok_or("a window has a batch that was not read")?;
        }
        for ((edge, number), late) in &self.late_batches {
            let has_row =
                |start_ms: &i64| self.late_published.contains(&(*edge, *number, *start_ms));
            (!late.windows.is_empty() && !late.windows.keys().any(has_row))
                .ok_or("late events wait for rows that they have")?;
        }
        Ok(())
    }

    fn check_outputs(&self) -> Checked {
        let has_rows =
            self.dead.keys().any(|(edge, number)| self.dead_published.has(*edge, *number));
        (!has_rows).ok_or("dead letters wait for rows that they have")?;
        let mut void = self.void.iter();
        void.all(|(edge, first)| self.outputs.get(edge).is_some_and(|read| first < read))
            .ok_or("a round is void that was not read")?;
        self.ages.values().try_for_each(super::Age::check_invariants)
    }
}
