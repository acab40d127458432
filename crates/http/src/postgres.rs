//! The PostgreSQL port. It shares the tokens, the certificate, the permits and the caches of SQL over HTTP.

use std::sync::Arc;
use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_postgres::{Connection, Credential, Failure, Held, Host, Login, Tokens, greet};
use cortado_protocol::rights::{Caller, Right, Role};
use cortado_sdk::Error;
use cortado_session::{Options, Reply, Script, Session};
use futures_util::FutureExt;
use tokio::net::TcpStream;

use crate::answer::Refused;
use crate::site::{Shown, Site, valid_token};
use crate::sql::permits::{Account, RequestPermit};
use crate::sql::port::{Paths, beyond_share, make_room, script_of, session_of};
use crate::sql::running::note_end;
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
        let client = Arc::clone(&client);
        open = threads::begin_here(async move { client.work(connection).await }).await.flatten();
    }
}

fn starting(refused: Refused) -> Failure {
    Failure::fatal(SqlState::STARTING, refused.into_message())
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
            let shown = Shown { id: Some(*id), claim: None };
            valid_token(&access, *id).map(|token| (Caller::new(&*token.name, token.role), shown))
        }),
    };
    let (caller, token) = holder
        .map_err(starting)?
        .filter(|(caller, token)| caller.name == login.user && token.claim.is_none())
        .ok_or_else(Failure::wrong_password)?;
    caller.may(Right::Any).map_err(|refusal| Failure::fatal(SqlState::LOGIN, refusal.message))?;
    let permit = Arc::new(site.permits.idle(Account::of(&caller.name)));
    let session = session_of(site, &caller, Paths::Datasets(None), &permit, Options::default())
        .map_err(|problem| starting(problem.into()))?;
    Ok((Arc::new(Client { site: Arc::clone(site), caller, token, permit }), session))
}

impl Client {
    async fn unless_revoked<T>(
        &self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        tokio::select! {
            biased;
            is_revoked = self.site.until_revoked(&self.token) => {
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
        script_of(&self.site, &self.caller, text)
    }

    fn make_room(&self, bytes: usize) -> Reply<'_, ()> {
        Box::pin(make_room(&self.permit, &self.caller, bytes))
    }

    fn hold(&self, bytes: usize) -> Result<Held, Error> {
        Ok(Box::new(self.permit.hold(bytes).map_err(beyond_share)?))
    }

    fn pause(&self, bytes: usize) -> Result<Reply<'_, ()>, Error> {
        let resumed = self.permit.pause(bytes).map_err(beyond_share)?;
        Ok(Box::pin(resumed.map(Ok)))
    }

    fn ran(&self, script: &Script, at: usize, took: Duration, error: Option<&Error>) {
        note_end(&self.site, &self.caller, script, at, took, None, error);
    }
}
