//! Statements at any node, for programs that check their own answers.

use std::sync::Arc;
use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_protocol::rights::Caller;
use cortado_sdk::{Error, terms};
use cortado_session::inside::Inside;
use cortado_session::{Answer, Options, OwnFiles, Script, Session, Shared};

use crate::hosted::{Machine, Message, Returned, SessionPort, Witness};

/// The program checks its own answers.
pub(crate) struct Unwatched;

impl Witness for Unwatched {
    fn answered(&mut self, _: Duration, _: &Message, _: &Returned) -> Result<(), String> {
        Ok(())
    }
}

/// Runs a script in the session of a node until one answers. Returns the values of its rows.
pub(crate) async fn run(
    machine: &Machine,
    caches: &[Arc<Shared>],
    caller: Caller,
    sql: &str,
) -> Result<String, Error> {
    let script = Script::parse(sql)?;
    let may_pass =
        |error: &Error| matches!(error, Error::Conflict(_)) || error.code() == SqlState::CANCELLED;
    let attempt = || async {
        // Half of all statements meet the caches of one node.
        let seat = (terms::random() as usize % (2 * caches.len())).saturating_sub(caches.len());
        let connection = machine.connect(Some(seat));
        let inside = Inside::new(connection, caller.clone()).with_patience(Duration::from_secs(2));
        let subject = (caller.name == "portal").then(|| "acme".to_owned());
        let mut session = Session::new(
            Arc::new(SessionPort::new(inside.for_session(None))),
            Arc::new(OwnFiles),
            Arc::clone(&caches[seat]),
            Options::default(),
        )
        .served()
        .for_subject(subject);
        let mut values = String::new();
        for at in 0..script.statements().len() {
            if let Answer::Rows(rows) = session.execute(&script, at, &()).await? {
                values.extend(rows.values(usize::MAX)?.into_iter().flatten().flatten());
            }
        }
        Ok(values)
    };
    machine.insist(sql, may_pass, attempt).await
}
