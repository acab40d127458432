//! Segments whose live records the log has copied. A task that began before that has the old places of its records, so
//! a segment stays until all such tasks have ended. The router calls it.

use std::collections::VecDeque;

use crate::effect::Effect;
use crate::outbox::Outbox;

/// The oldest first, each with the id of the last task that may read it.
#[derive(Default)]
pub(crate) struct CopiedSegments(VecDeque<(u32, u64)>);

impl CopiedSegments {
    /// The index has the new places of a segment's records.
    pub(crate) fn add(&mut self, out: &mut Outbox, segment: u32, newest_task: Option<u64>) {
        match newest_task {
            Some(task) => self.0.push_back((segment, task)),
            None => out.effect(Effect::Release(segment)),
        }
    }

    /// Releases those that no running task knows.
    pub(crate) fn release_unread(&mut self, out: &mut Outbox, oldest_task: Option<u64>) {
        let is_unread = |(_, last): &&(u32, u64)| oldest_task.is_none_or(|oldest| *last < oldest);
        let count = self.0.iter().take_while(is_unread).count();
        self.0.drain(..count).for_each(|(segment, _)| out.effect(Effect::Release(segment)));
    }

    /// A purge and a full disk wait for no task. A task that misses a record then runs again.
    pub(crate) fn release_all(&mut self, out: &mut Outbox) {
        self.release_unread(out, None);
    }
}
