//! What a query wants of a name, and whether it may have that.

use cortado_engine::sql::Privileges;
use cortado_protocol::rights::Role;
use cortado_sdk::Error;

use crate::{StatementContext, Transaction};
use cortado_rights::Target;

/// A name that a query reads, and its key in the query's catalog.
#[derive(Clone, Copy)]
pub(crate) struct Wanted<'w> {
    pub(crate) key: &'w str,
    /// It has its schema.
    pub(crate) name: &'w str,
    /// The privileges that the query needs.
    pub(crate) needs: Privileges,
}

impl<'w> Wanted<'w> {
    /// A query that is only described needs no privilege, like one that is prepared in PostgreSQL.
    pub(crate) const fn new(cx: StatementContext<'_>, key: &'w str, name: &'w str) -> Self {
        Self { key, name, needs: if cx.only_binds { Privileges::NONE } else { Privileges::SELECT } }
    }

    /// Checks the principal's right to what the name stands for.
    pub(crate) async fn check(
        self,
        txn: &mut Transaction,
        target: Target<'_>,
    ) -> Result<(), Error> {
        let is_secret = txn.access().await?.privileges(target).is_empty();
        txn.check(target, if is_secret { Privileges::SELECT } else { self.needs }).await
    }
}

/// The role reader does not reach events, but a grant does.
pub(super) async fn may_query_events(
    txn: &mut Transaction,
    stream: Target<'_>,
) -> Result<bool, Error> {
    let access = txn.access().await?;
    match access.caller().role {
        Role::Reader if access.granted(stream).is_empty() => Ok(false),
        Role::Reader => txn.check_named().map(|()| true),
        _ => Ok(true),
    }
}

/// The schemas in which a statement finds names, unless that is `public` alone.
pub(crate) async fn searched(
    txn: &mut Transaction,
    cx: StatementContext<'_>,
) -> Result<Option<Vec<String>>, Error> {
    let Some(path) = cx.search_path() else { return Ok(None) };
    let access = txn.access().await?;
    let schemas = access.searched(&path);
    Ok((schemas != ["public"]).then(|| schemas.into_iter().map(str::to_owned).collect()))
}
