//! Runs the sessions of `cortado sql` and of the library, with the turns and the shares of SQL over HTTP.

use std::sync::Arc;
use std::time::Instant;

use cortado_engine::sql::{SqlState, bytes_beside_rows};
use cortado_protocol::client::ClientError;
use cortado_protocol::frame::Channel;
use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::{Error, Reply};
use cortado_session::connection::{Client, NodeEnd, Permit};
use cortado_session::shares::Share;
use cortado_session::{Options, Script, Session};

use crate::answer::Refused;
use crate::site::Site;
use crate::sql::permits::{Account, RequestPermit};
use crate::sql::port::{Paths, beyond_share, make_room, session_of};
use crate::sql::request::LONG_BYTES;
use crate::sql::running::note_end;
use crate::sql::threads;

/// What an idle session counts for in the memory of its name.
const SESSION_BYTES: usize = 64 << 10;
/// Most bytes of a script beside the rows of `INSERT … VALUES`, unless an admin sends it. Parsing takes many times as much.
const SCRIPT_BYTES: usize = 2 << 20;

/// Opens sessions for clients.
#[derive(Clone)]
pub struct Sessions(pub(crate) Arc<Site>);

/// The session of one client.
pub struct Opened {
    served: Served,
    connect: Box<dyn FnOnce(Box<dyn Channel>) -> NodeEnd + Send>,
}

struct Served {
    site: Arc<Site>,
    caller: Caller,
    permit: Arc<RequestPermit>,
    client: Arc<Client>,
    session: Session,
    /// The last one that the client has sent.
    script: Script,
    /// The length and the memory of its longest call, whose script and options it may still have.
    longest: (usize, Option<Share>),
    _memory: Share,
}

/// The permit of a session, and the role that limits its messages.
struct SessionPermit(Arc<RequestPermit>, Role);

impl Permit for SessionPermit {
    fn aside<'a>(&'a self, client: Reply<'a, String>) -> Reply<'a, String> {
        Box::pin(self.0.wait_for_client(0, client))
    }

    fn admit(&self, bytes: usize) -> Result<Share, Error> {
        if bytes > LONG_BYTES && self.1 != Role::Admin {
            return Err(too_long());
        }
        self.0.hold(bytes).map_err(beyond_share)
    }
}

impl Sessions {
    /// Begins a session.
    ///
    /// # Errors
    /// If the node has not started, or the caller has too many.
    pub fn open(&self, caller: Caller) -> Result<Opened, ClientError> {
        let later = |refused: Refused| ClientError::unavailable(refused.into_message());
        let (site, permit) =
            (Arc::clone(&self.0), Arc::new(self.0.permits.idle(Account::of(&caller.name))));
        let (client, connect) =
            NodeEnd::open(Arc::new(SessionPermit(Arc::clone(&permit), caller.role)));
        let paths = Paths::Client(Arc::clone(&client));
        let session = session_of(&site, &caller, paths, &permit, Options::default());
        let session = session.map_err(|problem| later(problem.into()))?;
        let (_memory, (script, longest)) =
            (permit.hold(SESSION_BYTES).map_err(later)?, Default::default());
        let served = Served { site, caller, permit, client, session, script, longest, _memory };
        Ok(Opened { served, connect: Box::new(connect) })
    }
}

impl Opened {
    /// Answers the client on the threads of statements, until it ends the stream.
    pub fn serve(self, channel: Box<dyn Channel>) {
        let (mut served, mut end) = (self.served, (self.connect)(channel));
        let calls = async move {
            while served.answer(&mut end).await.is_ok() {}
            served.permit.end().await;
        };
        if let Ok(scheduler) = threads::scheduler() {
            drop(scheduler.spawn(calls));
        }
    }
}

impl Served {
    /// Answers the next call. An error ends the session.
    async fn answer(&mut self, end: &mut NodeEnd) -> Result<(), Error> {
        let (mut call, memory, bytes) = end.next_call(&mut self.session).await?;
        let (at, text) = (call.statement(), call.text.take());
        if bytes > self.longest.0 {
            self.longest = (bytes, memory);
        }
        let run = async {
            self.permit.begin().await;
            let began = Instant::now();
            if text.is_some() {
                self.script = Default::default();
            }
            let script = make_room(&self.permit, &self.caller, bytes).await.and_then(|()| {
                if let Some(text) = text {
                    self.script = parse(&self.site, &self.caller, &text)?;
                }
                let script = &self.script;
                let has_it = at.is_none_or(|at| at < script.statements().len());
                has_it.then(|| script.clone()).ok_or_else(Error::unexpected)
            });
            let ran = at.zip(script.as_ref().ok().cloned());
            let returned = self.session.serve(call, script, &self.client).await;
            if let Some((at, script)) = ran {
                note_end(&self.site, &self.caller, &script, at, began.elapsed(), None, None);
            }
            returned
        };
        let attended = end.attend(run).await;
        if let Some(returned) = end.settle(attended, &mut self.session).await? {
            self.permit.wait_for_client(returned.bytes(), end.give(returned)).await?;
        }
        self.permit.end().await;
        Ok(())
    }
}

fn parse(site: &Site, caller: &Caller, text: &str) -> Result<Script, Error> {
    let is_limited = caller.role != Role::Admin && text.len() > SCRIPT_BYTES;
    if is_limited && bytes_beside_rows(text) > SCRIPT_BYTES {
        return Err(too_long());
    }
    site.shared.script(text)
}

fn too_long() -> Error {
    let message = format!(
        "a script has at most {} MiB, and {} MiB beside the rows of INSERT … VALUES; split it, or load the rows from a file",
        LONG_BYTES >> 20,
        SCRIPT_BYTES >> 20
    );
    Error::coded(SqlState::LIMIT, message)
}
