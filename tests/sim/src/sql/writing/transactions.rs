//! Takes the transactions of a script from their lists to their commits, and notes in the journal what they have seen.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use cortado_protocol::catalog::{CatalogRequest, Commit, Lease, Verdict};
use cortado_protocol::client::ClientResponse;
use cortado_protocol::part::PartKind;
use cortado_protocol::{JobId, Rules};
use cortado_session::shared::Listed;

use super::attempt::Attempt;
use super::line::{Call, Line, Stop};
use super::model::{Action, Answer, OnTaken, Row, Statement};
use super::script::{self, Intent};
use super::serial::{Effect, Observed};
use crate::sql::script::{File, Statement as Loading};

/// The attempts without a reservation.
const OPTIMISTIC: usize = 2;
/// The longest pause between two transactions, and before the catalog is asked again.
const PAUSE: Duration = Duration::from_millis(400);
/// About so many bytes make a batch of a load: one or two rows.
const BATCH_BYTES: usize = 16;

pub(super) struct Transactions<'l> {
    line: &'l Line,
    session: u64,
    /// The version of the last list.
    version: u64,
    /// What the last attempt has read or changed.
    touched: Vec<JobId>,
    has_reserved: bool,
    /// One commit waits up to so long after its parts are stored.
    hesitation: Option<Duration>,
}

impl<'l> Transactions<'l> {
    pub(super) fn new(line: &'l Line, hesitation: Option<Duration>) -> Self {
        let (version, touched, has_reserved) = Default::default();
        Self { line, session: line.random(), version, touched, has_reserved, hesitation }
    }

    /// Runs a drawn script. The writer that ends last reads what all have left.
    pub(super) async fn run(mut self) -> Result<(), String> {
        let script = script::drawn(&mut self.line.rng.borrow_mut());
        for intent in script {
            if let Err(Stop::Wrong(message)) = self.transact(&intent).await {
                return Err(format!("{message}, in {intent:?}"));
            }
        }
        self.line.journal.borrow_mut().writing -= 1;
        while self.line.journal.borrow().writing == 0 {
            match self.audit().await {
                Ok(()) => break,
                Err(Stop::Wrong(message)) => return Err(message),
                Err(_) => {}
            }
        }
        Ok(())
    }

    async fn audit(&mut self) -> Result<(), Stop> {
        let unsettled = self.line.journal.borrow().unsettled.clone();
        for request in unsettled {
            self.line.catalog(request).await?;
        }
        self.transact(&script::audit()).await
    }

    /// It never gives up, so a transaction that starves fails the run.
    async fn transact(&mut self, intent: &Intent) -> Result<(), Stop> {
        if self.version > 0 && self.line.chance(0.5) {
            self.line.rest(PAUSE).await?;
        }
        for made in 1.. {
            let outcome = self.attempt(intent).await;
            self.line.lease.set(None);
            match outcome {
                Ok(()) => break,
                Err(Stop::Stale) => self.line.journal.borrow_mut().changes.conflicts += 1,
                Err(Stop::KeyTaken) => return Err(Stop::of("a key is there twice")),
                Err(stop) => return Err(stop),
            }
            if made >= OPTIMISTIC {
                self.reserve(self.touched.clone()).await?;
            }
        }
        self.reserve(Vec::new()).await
    }

    async fn attempt(&mut self, intent: &Intent) -> Result<(), Stop> {
        let began = self.line.now.get();
        let mut attempt = Attempt::new(self.line, self.list().await?);
        let (during, mut has_merged) = (began..=self.line.now.get(), false);
        let may_commit = match intent {
            Intent::Run(statements) => attempt.run(statements).await,
            Intent::Load(table, rows) => self.load(&mut attempt, table, rows).await,
            Intent::Compact(table) => {
                has_merged = attempt.compact(table).await?;
                Ok(true)
            }
        };
        let Attempt { transaction, mut computer, answers, .. } = attempt;
        let read = Observed { during, answers: answers.clone(), effect: Effect::None };
        self.line.journal.borrow_mut().history.push(read);
        self.touched = transaction.touched().collect();
        let (true, Some(commit)) = (may_commit?, transaction.commit()) else { return Ok(()) };
        computer.send(commit.edits.iter().flat_map(|edit| &edit.added).map(|part| part.id)).await?;
        self.hesitate().await?;
        self.commit(&commit, &answers).await?;
        self.line.journal.borrow_mut().changes.merges += usize::from(has_merged);
        Ok(())
    }

    /// Lists the tables once the catalog has begun, and keeps that version.
    async fn list(&mut self) -> Result<Listed, Stop> {
        let line = self.line;
        loop {
            let asked_at = line.now.get();
            let ask = |request| async {
                let answer = line.catalog(request).await?;
                // A busy machine leaves time for a commit before the thread goes on.
                if line.chance(0.1) {
                    line.rest(PAUSE).await?;
                }
                Ok(answer)
            };
            // Only the end of a call wakes a script. So it rests once while others ask, and then looks at its round.
            let mut listing = pin!(line.caches.listing.list(line.pause(PAUSE), ask));
            let listed = poll_fn(|context| match line.end_pause() {
                Err(stop) => Poll::Ready(Err(stop)),
                Ok(()) => listing.as_mut().poll(context),
            });
            let Some(listed) = listed.await? else {
                line.rest(PAUSE).await?;
                continue;
            };
            line.journal.borrow_mut().list(asked_at, &listed.objects).map_err(Stop::Wrong)?;
            self.version = listed.version;
            line.lease.set(Some(Lease { version: self.version, session: self.session }));
            return Ok(listed);
        }
    }

    /// Returns whether the attempt has the rows, and not a job that commits by itself.
    async fn load(
        &self,
        attempt: &mut Attempt<'_>,
        name: &'static str,
        rows: &[Row],
    ) -> Result<bool, Stop> {
        let insert =
            Statement { table: name, action: Action::Insert(rows.to_vec(), OnTaken::Fail) };
        let Some(table) = attempt.table(name).await?.filter(|table| table.key().is_empty()) else {
            return attempt.run(&[insert]).await;
        };
        let job = attempt.new_id().with(PartKind::Load);
        let file = File {
            name: "rows.csv".to_owned(),
            rows: rows.iter().map(|(k, v)| (Some(*k), *v)).collect(),
            estimate: 1,
        };
        let data =
            Loading::Insert(name, file).job((job, Rules::NEWEST), &[table.stored()], BATCH_BYTES);
        let (data, began) = (data.expect("an insert has a job"), self.line.now.get());
        self.line.journal.borrow_mut().loads.insert(job, data.tables[0].len() as u64);
        let unsettled = match self.line.call(Call::Run(data)).await {
            Ok(_) => None,
            Err(Stop::Stale | Stop::Died) => Some(CatalogRequest::Abort(job)),
            Err(stop) => return Err(stop),
        };
        self.note(began, &[(insert, Answer::Changed(rows.len() as u64))], unsettled);
        Ok(false)
    }

    /// A process that stands still renews no lease.
    async fn hesitate(&mut self) -> Result<(), Stop> {
        let Some(longest) = self.hesitation.take_if(|_| self.line.chance(0.3)) else {
            return Ok(());
        };
        if self.line.chance(0.3) {
            self.line.lease.set(None);
        }
        self.line.rest(longest).await
    }

    async fn reserve(&mut self, reserves: Vec<JobId>) -> Result<(), Stop> {
        if reserves.is_empty() && !self.has_reserved {
            return Ok(());
        }
        self.commit(&Commit { snapshot: self.version, reserves, ..Commit::default() }, &[]).await
    }

    async fn commit(
        &mut self,
        commit: &Commit,
        answers: &[(Statement, Answer)],
    ) -> Result<(), Stop> {
        loop {
            let (id, session, began) = (self.line.random(), self.session, self.line.now.get());
            let commit = Commit { id, session, sent_after: self.version, ..commit.clone() };
            self.has_reserved = !commit.reserves.is_empty();
            let request = CatalogRequest::Commit(Box::new(commit));
            match self.line.catalog(request.clone()).await {
                Ok(ClientResponse::Verdict(Verdict::Committed)) => {
                    self.note(began, answers, None);
                    return Ok(());
                }
                Ok(ClientResponse::Verdict(Verdict::Stale)) => return Err(Stop::Stale),
                Ok(ClientResponse::Verdict(Verdict::Busy)) => self.line.rest(2 * PAUSE).await?,
                // No run has so many commits that the catalog forgets a verdict.
                Ok(other) => return Err(Stop::unexpected(&other)),
                Err(stop) => {
                    self.note(began, answers, Some(request));
                    return Err(stop);
                }
            }
        }
    }

    /// Statements have taken effect since `began`, or may until a request settles that.
    fn note(
        &self,
        began: Duration,
        answers: &[(Statement, Answer)],
        unsettled: Option<CatalogRequest>,
    ) {
        let journal = &mut *self.line.journal.borrow_mut();
        let (effect, count) = match unsettled {
            Some(_) => (Effect::Unknown, &mut journal.changes.unknown),
            None => (Effect::Committed, &mut journal.changes.commits),
        };
        journal.unsettled.extend(unsettled);
        if !answers.is_empty() {
            *count += 1;
            let during = began..=self.line.now.get();
            journal.history.push(Observed { during, answers: answers.to_vec(), effect });
        }
    }
}
