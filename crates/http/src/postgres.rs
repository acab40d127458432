//! The PostgreSQL port. It shares the tokens, the certificate, the permits and the caches of SQL over HTTP.

use std::sync::Arc;
use std::time::Duration;

use cortado_engine::sql::{SqlState, Statement, bytes_beside_rows};
use cortado_postgres::{Connection, Credential, Failure, Held, Host, Login, Tokens, greet};
use cortado_protocol::rights::{Caller, Right, Role};
use cortado_sdk::Error;
use cortado_session::{Options, Reply, Script, Session};
use futures_util::FutureExt;
use tokio::net::TcpStream;

use crate::answer::Refused;
use crate::body::BODY_BYTES;
use crate::site::{Shown, Site, valid_token};
use crate::sql::permits::RequestPermit;
use crate::sql::port::{session_of, too_busy};
use crate::sql::request::{BRIEF_BYTES, SQL_BYTES};
use crate::sql::running::log_if_slow;
use crate::sql::threads;

/// A client that has logged in.
struct Client {
    site: Arc<Site>,
    caller: Caller,
    token: Shown,
    permit: Arc<RequestPermit>,
}

/// Serves a connection to its end.
pub(crate) async fn serve(site: Arc<Site>, socket: TcpStream) {
    let tls = site.config.certificate.as_ref().map(|certificate| certificate.for_postgres());
    let greeted = greet(socket, tls, |user| tokens_of(&site, user), &site.cancellers);
    let Some(login) = Box::pin(greeted).await else { return };
    let (client, session) = match admit(&site, &login) {
        Ok(admitted) => admitted,
        Err(why) => return login.refuse(why).await,
    };
    let mut open =
        Connection::open(login, session, Arc::clone(&client) as _, &site.cancellers).await;
    while let Some(mut connection) = open {
        let waited = client.unless_revoked(async {
            connection.wait().await?;
            client.permit.begin().await;
            Ok(())
        });
        if let Err(why) = waited.await {
            return Box::pin(connection.close(Some(why))).await;
        }
        let (client, Ok(scheduler)) = (Arc::clone(&client), threads::scheduler()) else { return };
        open = scheduler.spawn(async move { client.work(connection).await }).await.ok().flatten();
    }
}

fn starting(refused: Refused) -> Failure {
    Failure::fatal(SqlState::STARTING, refused.into_message())
}

fn beyond_share(refused: Refused) -> Error {
    Error::coded(SqlState::LIMIT, refused.into_message())
}

/// The tokens with which a user may log in.
fn tokens_of(site: &Site, user: &str) -> Result<Tokens, Failure> {
    let access = site
        .access_with(|access| access.tokens().any(|token| token.name == user))
        .map_err(starting)?;
    let own = access.tokens().filter(|token| token.name == user && token.role != Role::Publisher);
    Ok(own.map(|token| (token.id, access.scram_keys(token.id))).collect())
}

fn admit(site: &Arc<Site>, login: &Login) -> Result<(Arc<Client>, Session), Failure> {
    let holder = match &login.credential {
        Credential::Password(token) => site.holder(token),
        Credential::Proved(id) => site.access().map(|access| {
            valid_token(&access, *id).map(|token| (*id, Caller::new(&*token.name, token.role)))
        }),
    };
    let (id, caller) = holder
        .map_err(starting)?
        .filter(|(_, caller)| caller.name == login.user)
        .ok_or_else(Failure::wrong_password)?;
    caller.may(Right::Any).map_err(|refusal| Failure::fatal(SqlState::LOGIN, refusal.message))?;
    let permit = Arc::new(site.permits.idle(&caller.name));
    let session = session_of(site, &caller, None, &permit, Options::default())
        .map_err(|problem| starting(problem.into()))?;
    let (site, token) = (Arc::clone(site), Shown(Some(id)));
    Ok((Arc::new(Client { site, caller, token, permit }), session))
}

impl Client {
    async fn unless_revoked<T>(
        &self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        tokio::select! {
            biased;
            is_revoked = self.site.until_revoked(self.token) => {
                let why = if is_revoked { "the token was revoked, or has expired" } else { "the node stops" };
                Err(Failure::fatal(SqlState::SHUTDOWN, why))
            }
            outcome = work => outcome,
        }
    }

    /// Works while it holds the permit. Returns the connection, unless it has ended.
    async fn work(&self, mut connection: Box<Connection>) -> Option<Box<Connection>> {
        let stays = self.unless_revoked(connection.work()).await;
        self.permit.end().await;
        if stays == Ok(true) {
            return Some(connection);
        }
        connection.close(stays.err()).await;
        None
    }
}

impl Host for Client {
    fn script(&self, text: &str) -> Result<Script, Error> {
        if text.len() > SQL_BYTES && bytes_beside_rows(text) > SQL_BYTES {
            return Err(Error::BadInput(SqlState::LIMIT.with("a query has at most 128 KiB, beside the rows of INSERT … VALUES; send its statements one by one")));
        }
        let script = self.site.shared.script(text)?;
        if script.statements().iter().any(Statement::is_change) {
            self.caller.may(Right::Submit)?;
        }
        Ok(script)
    }

    fn make_room(&self, bytes: usize) -> Reply<'_, ()> {
        Box::pin(async move {
            if bytes > BODY_BYTES {
                self.caller.may(Right::Change)?;
                self.permit.upload().await.map_err(too_busy)?;
            }
            if bytes > BRIEF_BYTES {
                self.permit.enter_slow_queue().await.map_err(too_busy)?;
            }
            Ok(())
        })
    }

    fn hold(&self, bytes: usize) -> Result<Held, Error> {
        Ok(Box::new(self.permit.hold(bytes).map_err(beyond_share)?))
    }

    fn pause(&self, bytes: usize) -> Result<Reply<'_, ()>, Error> {
        let resumed = self.permit.pause(bytes).map_err(beyond_share)?;
        Ok(Box::pin(resumed.map(Ok)))
    }

    fn ran(&self, script: &Script, at: usize, took: Duration, error: Option<&Error>) {
        log_if_slow(&self.site, &self.caller, script, at, took, None, error);
        if script.statements()[at].is_change() {
            self.site.cache.job_changed();
        }
    }
}
