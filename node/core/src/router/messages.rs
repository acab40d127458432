//! Messages: leads each message to the component that handles it. `docs/protocol.md` lists them
//! all.

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::NodeId;
use cortado_protocol::peer::{PeerMessage, Work};

use super::Core;
use crate::handoff::{self, Have};
use crate::purpose::{Asked, Fetch};
use crate::retention::Promised;
use crate::saving::Question;
use crate::slot_tasks::{self, Wanted};

impl Core {
    /// Handles a message of a peer, or of this node itself.
    pub(super) fn on_message(&mut self, from: NodeId, message: PeerMessage, tail: Bytes) {
        match message {
            PeerMessage::Store => self.on_store(from, tail, false),
            PeerMessage::Moved => self.on_store(from, tail, true),
            PeerMessage::Stored { log, entries } => self.on_stored(from, log, entries),
            PeerMessage::NotStored { key, reason } => {
                let now = self.facts.now;
                self.coordination.lacks_room(now, key.job, (from, reason));
                self.streams.lacks_room(now, key, (from, reason));
                let failed = self.replicator.on_not_stored(&mut self.out, from, key, reason);
                self.entry_failed(failed);
            }
            PeerMessage::Offer { job, round, held } => {
                if let Some(held) = self.notices(from, job).sift_offer(held) {
                    self.handoff.on_offer(&self.facts, &mut self.out, from, job, round, held);
                }
            }
            PeerMessage::Have { job, round, done, log, held } => {
                let have = Have { job, round, done, log, held };
                let released = self.handoff.on_have(&self.facts, from, have);
                self.release(job, released);
            }
            PeerMessage::OfferDone { round, jobs } => {
                handoff::on_offer_done(&self.facts, &mut self.out, (from, round), jobs);
            }
            PeerMessage::HaveDone { round, log, others } => {
                let (facts, out, of) = (&self.facts, &mut self.out, (round, log));
                for (job, slots) in self.handoff.on_have_done(facts, out, from, of, others) {
                    self.facts.ledger.job_mut(job).drop_slots(slots);
                }
                self.check_drained();
            }
            PeerMessage::Fetch { job, round, wanted, urgent } => {
                self.on_fetch(Fetch { from, job, round }, &wanted, urgent);
            }
            PeerMessage::Fetched { job, round, idle_ms, lost_log } => {
                if lost_log {
                    self.facts.peers.has_lost_log(from, self.facts.now);
                }
                self.on_fetched(from, job, round, idle_ms.map(Duration::from_millis));
            }
            PeerMessage::Expire { job, number, reason } => {
                self.on_expire(from, (job, number), reason);
            }
            PeerMessage::Expiring { job, number, answer } => {
                self.on_expiring(from, (job, number), answer);
            }
            PeerMessage::Withdrawn { job, number } => self.on_withdrawn(from, job, number),
            PeerMessage::Forgotten { job, proof } => self.on_forgotten(from, job, proof),
            PeerMessage::Keep { number, fact } => self.on_keep(from, number, *fact),
            PeerMessage::Kept { number } => {
                self.keeping.on_kept(&self.facts, &mut self.out, from, number);
            }
            PeerMessage::Ended { job } => self.on_ended(from, job, tail),
            PeerMessage::HaveForgotten { jobs } => {
                for job in jobs {
                    self.notices(from, job).forgotten();
                }
            }
            PeerMessage::HaveEnded { jobs } => {
                for job in jobs {
                    self.notices(from, job).ended();
                    self.notices(from, job).retired();
                }
            }
            PeerMessage::LogLost => {
                self.facts.peers.has_lost_log(self.facts.config.node, self.facts.now);
            }
            PeerMessage::Committed { job, batches } => {
                let (facts, out) = (&self.facts, &mut self.out);
                let next = self.streams.on_committed(facts, out, job, batches);
                self.lead_streams(next);
            }
            PeerMessage::Retire { job, before_ms, generation } => {
                self.on_retire(from, job, (before_ms, generation));
            }
            PeerMessage::Retiring { job, before_ms, generation, outputs, publishers } => {
                let promised = Promised { before_ms, generation, outputs, publishers };
                self.on_retiring(from, job, &promised);
            }
            PeerMessage::Freeze { job, edge, from: first, round } => {
                self.on_freeze(from, job, Question { edge, from: first, round });
            }
            PeerMessage::Frozen { job, edge: _, round, held } => {
                self.on_frozen(from, job, (round, held));
            }
            PeerMessage::Retired { job, floors } => self.on_retired(from, job, floors),
            PeerMessage::Roster(told) => {
                self.completion.meets(from);
                self.on_roster(from, &told);
            }
            PeerMessage::Work { job, attempt, slots, ends, work } => {
                let over = match work {
                    Work::Events | Work::Complete => self.notices(from, job).forgotten(),
                    Work::Fold | Work::Lookup { .. } | Work::Windows => {
                        self.notices(from, job).ended()
                    }
                };
                if over {
                    // The request names nothing to work on.
                } else if let Some((kind, needs)) =
                    slot_tasks::wanted_of(from, work, (&ends, &tail))
                {
                    self.start_work((from, attempt), Wanted { job, slots, needs, kind });
                }
            }
            PeerMessage::Ask { id, caller, request } => {
                self.on_ask((from, id), Asked { caller, request: *request });
            }
            PeerMessage::Access(access) => self.on_access(&access),
            PeerMessage::Answer { id, response } => {
                let answer = (id, *response, tail);
                self.forwarding.on_answer(&self.facts, &mut self.out, from, answer);
            }
            PeerMessage::JobIs { job, admission } => {
                self.mapper.on_job_is(&self.facts, &mut self.out, job, admission, &tail);
            }
            PeerMessage::Admit { jobs } => {
                self.queue.on_admit(&self.facts, &mut self.out, from, &jobs);
            }
            // The acknowledgement is the answer.
            PeerMessage::Ping => {}
            PeerMessage::Output { job, attempt, slot, part, parts } => {
                let (of, part) = ((job, attempt, slot), (part, parts));
                let (facts, out) = (&self.facts, &mut self.out);
                let next = self.coordination.on_output(facts, out, of, part, &tail);
                self.lead_coordination(next);
                let (facts, out) = (&self.facts, &mut self.out);
                let next = self.streams.on_output(facts, out, of, part, &tail);
                self.lead_streams(next);
            }
            PeerMessage::Incomplete { job, attempt, missing } => {
                let (facts, out) = (&self.facts, &mut self.out);
                let next = self.coordination.on_incomplete(facts, out, job, attempt, &missing);
                self.lead_coordination(next);
                let (facts, out) = (&self.facts, &mut self.out);
                self.streams.on_incomplete(facts, out, (job, attempt), &missing);
            }
            PeerMessage::WorkFailed { job, attempt, message } => {
                let (facts, out) = (&self.facts, &mut self.out);
                self.streams.on_work_failed(facts, out, (job, attempt), &message);
                let next = self.coordination.on_work_failed(&self.facts, job, attempt, message);
                self.lead_coordination(next);
            }
            PeerMessage::JobWanted { job, client } => {
                let (facts, out) = (&self.facts, &mut self.out);
                let next = self.coordination.on_job_wanted(facts, out, from, job, client);
                self.lead_coordination(next);
            }
            PeerMessage::Admitted { jobs } => {
                for (job, place) in jobs {
                    self.on_admitted(job, place);
                }
            }
        }
    }
}
