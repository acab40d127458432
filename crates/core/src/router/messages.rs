//! Messages: leads each message to the component that handles it.

use bytes::Bytes;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{NodeId, frame};

use super::Core;
use crate::coordinator::Event;
use crate::jobs::purpose::{Asked, Fetch};
use crate::storage::handoff::{self, Have};
use crate::storage::state_files::Question;
use crate::streams::holdings;
use crate::streams::retention::Promised;

impl Core {
    /// Handles a message of a peer, or of this node itself.
    pub(super) fn on_message(&mut self, from: NodeId, message: PeerMessage, tail: Bytes) {
        match message {
            // Entries.
            PeerMessage::Store => self.on_store(from, tail, false),
            PeerMessage::Moved => self.on_store(from, tail, true),
            PeerMessage::Stored { log, entries } => self.on_stored(from, log, entries),
            PeerMessage::NotStored { key, reason } => self.on_not_stored(from, key, reason),

            // Copies.
            PeerMessage::Offer { job, round, held } => self.on_offer(from, (job, round), held),
            PeerMessage::Have { job, round, done, log, held } => {
                self.on_have(from, Have { job, round, done, log, held });
            }
            PeerMessage::OfferDone { round, jobs } => {
                handoff::on_offer_done(&self.facts, &mut self.out, (from, round), jobs);
            }
            PeerMessage::HaveDone { round, log, others } => {
                self.on_have_done(from, (round, log), others);
            }
            PeerMessage::Fetch { job, round, wanted, urgent } => {
                self.on_fetch(Fetch { from, job, round }, &wanted, urgent);
            }
            PeerMessage::Vacant { job, edge, batches } => {
                self.facts.ledger.note_vacant(job, edge, batches)
            }
            PeerMessage::Fetched { job, round, idle_ms, lost_log } => {
                self.on_fetched(from, (job, round), idle_ms, lost_log);
            }

            // Clients, and the queue of jobs.
            PeerMessage::Ask { id, caller, request } => {
                self.on_held_ahead((from, id), request.job(), &tail);
                self.on_ask((from, id), Asked { caller, request: *request });
            }
            PeerMessage::Answer { id, response } => {
                // Only the component that has passed the request on knows its number.
                self.fetching.on_answer(&self.facts, &mut self.out, id, &response, &tail);
                self.forwarding.on_answer(&self.facts, &mut self.out, from, (id, *response, tail));
            }
            PeerMessage::JobWanted { job, client } => self.on_job_wanted(from, job, client, &tail),
            PeerMessage::JobIs { job, admission } => {
                self.mapper.on_job_is(&self.facts, &mut self.out, job, admission, &tail);
            }
            PeerMessage::Admit { jobs } => {
                self.queue.on_admit(&self.facts, &mut self.out, from, &jobs);
            }
            PeerMessage::Admitted { jobs } => {
                jobs.into_iter().for_each(|(job, place)| self.on_admitted(job, place));
            }

            // Work on slots.
            PeerMessage::Work { job, attempt, slots, ends, work } => {
                self.on_work((from, attempt), (job, slots), work, (&ends, &tail));
            }
            PeerMessage::Output { job, attempt, slot, part, parts } => {
                self.on_output((job, attempt, slot), (part, parts), &tail);
            }
            PeerMessage::Outputs { job, attempt } => self.on_outputs(job, attempt, &tail),
            PeerMessage::Shards(job, message) => self.on_shards(from, job, message, &tail),
            PeerMessage::Stage(job, message) => self.on_stage(from, job, message, tail),
            PeerMessage::Incomplete { job, attempt, missing } => {
                self.on_incomplete((job, attempt), &missing, &tail);
            }
            PeerMessage::WorkFailed { job, attempt, message } => {
                self.on_work_failed(job, attempt, message);
            }

            // The end of jobs.
            PeerMessage::Ended { job } => self.on_ended(from, job, tail),
            PeerMessage::HaveEnded { jobs } => self.on_have_ended(from, jobs),
            PeerMessage::Expire { job, number, reason } => {
                self.on_expire(from, (job, number), reason);
            }
            PeerMessage::Expiring { job, number, answer } => {
                self.on_expiring(from, (job, number), answer);
            }
            PeerMessage::Withdrawn { job, number } => self.on_withdrawn(from, job, number),
            PeerMessage::Forgotten { job, proof } => self.on_forgotten(from, job, proof),
            PeerMessage::HaveForgotten { jobs } => self.on_have_forgotten(from, jobs),

            // Streams.
            PeerMessage::Committed { job, batches } => {
                self.tell_streams(Event::Committed { job, batches })
            }
            PeerMessage::Pace { job, limits } => self.on_pace(job, limits),
            PeerMessage::AskHeld { job, round, era } => {
                self.forwarding.note_era(from, job, era);
                holdings::say_held(&self.facts, &mut self.out, from, job, round);
            }
            PeerMessage::Held { job, round } => self.on_held(from, job, round, &tail),
            PeerMessage::Compare { job, round, asked } => {
                self.out.send(from, holdings::compared(&self.facts, job, round, &asked));
            }
            PeerMessage::Compared { job, round, holdings } => {
                self.tell_streams(Event::Compared { from, job, round, holdings });
            }
            PeerMessage::Retire { job, before_ms, generation, due_ms } => {
                self.on_retire(from, job, (before_ms, generation), due_ms);
            }
            PeerMessage::Retiring { job, before_ms, generation, outputs, publishers } => {
                let granted_ms = frame::from_postcard(&tail).ok();
                let promised = Promised { before_ms, generation, outputs, publishers, granted_ms };
                self.tell_streams(Event::Retiring { from, job, promised });
            }
            PeerMessage::Retired { job, floors } => self.on_retired(from, job, floors),
            PeerMessage::Purge { job, floors } => self.on_purge(from, job, floors),
            PeerMessage::Purged { job, before_ms } => {
                self.tell_streams(Event::Purged { from, job, before_ms })
            }
            PeerMessage::Freeze { job, edge, from: first, round } => {
                self.on_freeze(from, job, Question { edge, from: first, round }, &tail);
            }
            PeerMessage::Frozen { job, edge: _, round, held } => {
                let vote = frame::from_postcard(&tail).ok();
                self.tell_streams(Event::Frozen { from, job, round, held, vote });
            }

            // Members, and what all of them write down.
            PeerMessage::Roster(told) => {
                self.completion.meets(from);
                self.on_roster(from, &told);
            }
            PeerMessage::Access(access) => _ = self.on_access(&access),
            PeerMessage::Keep { number, fact } => self.on_keep(from, number, *fact),
            PeerMessage::Kept { number } => self.on_kept(from, number),
            PeerMessage::Catalog => self.on_catalog_message(from, &tail),
            PeerMessage::LogLost => self.on_log_lost(),
            PeerMessage::DiskStatus(disk_status) => self.on_disk_status(from, &disk_status),
            PeerMessage::Refill(request) => self.on_refill(from, request),
            PeerMessage::Refilled { round } => {
                self.refill.on_answer(from, round);
                self.go_on_refilling();
            }
            PeerMessage::Proved { epoch } => self.remapping.on_proved(&self.facts, from, epoch),
            // The acknowledgement is the answer.
            PeerMessage::Ping => {}
        }
    }
}
