//! Serves the statements that the session of a client [leaves to a node](cortado_session::relay), under the limits of SQL over HTTP.

use std::sync::Arc;
use std::time::Instant;

use cortado_engine::sql::SqlState;
use cortado_protocol::client::ClientError;
use cortado_protocol::frame::Channel;
use cortado_protocol::rights::Caller;
use cortado_sdk::Error;
use cortado_session::relay;
use cortado_session::shares::Share;
use cortado_session::{Options, Script, Session};

use crate::answer::Refused;
use crate::site::Site;
use crate::sql::permits::{Account, RequestPermit};
use crate::sql::port::{beyond_share, make_room, script_of, session_of};
use crate::sql::request::LONG_BYTES;
use crate::sql::running::note_end;
use crate::sql::threads;

/// What an idle session counts for in the memory of its name.
const SESSION_BYTES: usize = 64 << 10;

/// Opens sessions for clients.
#[derive(Clone)]
pub struct Sessions(pub(crate) Arc<Site>);

/// The session of one client.
pub struct Opened {
    site: Arc<Site>,
    caller: Caller,
    permit: Arc<RequestPermit>,
    session: Session,
    /// The last script, with the memory that it takes.
    script: Option<(Script, Share)>,
    _memory: Share,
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
        let session = session_of(&site, &caller, None, &permit, Options::default());
        let session = session.map_err(|problem| later(problem.into()))?;
        Ok(Opened {
            _memory: permit.hold(SESSION_BYTES).map_err(later)?,
            site,
            caller,
            permit,
            session,
            script: None,
        })
    }
}

impl Opened {
    /// Answers the client on the threads of statements, until it ends the stream.
    pub fn serve(mut self, mut channel: Box<dyn Channel>) {
        let served = async move {
            while self.answer(&mut *channel).await.is_ok() {}
            // Nobody could hear of a failure, and the nodes drop what has no owner.
            let _ = self.session.cancel().await;
            self.permit.end().await;
        };
        if let Ok(scheduler) = threads::scheduler() {
            drop(scheduler.spawn(served));
        }
    }

    /// Runs the next statement. An error ends the session.
    async fn answer(&mut self, channel: &mut dyn Channel) -> Result<(), Error> {
        let (mut bytes, mut memory) = (0, None);
        let admit = |length| {
            (bytes, memory) = (length, None);
            if length > LONG_BYTES {
                let message = format!(
                    "this statement needs schemas or grants, so a node runs it, and takes at most {} MiB of a script with its parameters; split the script, or use psql's \\copy",
                    LONG_BYTES >> 20
                );
                return Err(Error::coded(SqlState::LIMIT, message));
            }
            self.permit.hold(length).map(|share| memory = Some(share)).map_err(beyond_share)
        };
        let mut call = relay::receive_call(channel, admit).await?;
        let (at, text) = (call.at, call.text.take());
        let run = async {
            self.permit.begin().await;
            let began = Instant::now();
            if text.is_some() {
                self.script = None;
            }
            let script = make_room(&self.permit, &self.caller, bytes).await.and_then(|()| {
                if let Some((text, memory)) = text.zip(memory) {
                    self.script = Some((script_of(&self.site, &self.caller, &text)?, memory));
                }
                let known =
                    self.script.as_ref().filter(|(script, _)| at < script.statements().len());
                Ok(known.ok_or_else(Error::unexpected)?.0.clone())
            });
            let ran = script.as_ref().ok().cloned();
            let returned = self.session.serve(script, call).await;
            if let Some(script) = ran {
                note_end(&self.site, &self.caller, &script, at, began.elapsed(), None, None);
            }
            returned
        };
        let returned = tokio::select! {
            biased;
            _ = channel.receive() => return Err(Error::ended("the caller has gone")),
            returned = run => returned?,
        };
        self.permit.wait_for_client(returned.bytes(), returned.send(channel)).await?;
        self.permit.end().await;
        Ok(())
    }
}
