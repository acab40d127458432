//! Plain views that run with the rights of their owners.
//!
//! The sources of such a view get keys of their own, so no part of the caller's query reaches what was looked up for the view. A
//! key has capital letters behind its last colon, where the binder has turned every written name into lower case.

use std::collections::BTreeMap;

use cortado_engine::sql::NamedQuery;
use cortado_protocol::catalog::{NameId, Object, schema_of};
use cortado_protocol::rights::Role;
use cortado_sdk::Error;

use super::pins::resolve_plain_view;
use super::sources::{Delegated, Sources};
use crate::Transaction;
use crate::system::Layout;
use cortado_rights::{Principal, Reads, Standing, Target};

/// Stands in a key between a name and whoever looks it up.
pub(crate) const AS: &str = " AS ";

/// Adds a plain view under a key. Its sources are looked up when the binder needs them.
pub(crate) async fn add_plain_view(
    txn: &mut Transaction,
    key: &str,
    view: &Object,
    sources: &mut Sources,
) -> Result<(), Error> {
    let resolved = resolve_plain_view(txn, view.id).await?;
    add_query(txn, key, view.into(), (resolved.query, resolved.ids), sources).await
}

/// The same, given its query and the streams and materialized views that this reads.
pub(super) async fn add_query(
    txn: &mut Transaction,
    key: &str,
    view: Target<'_>,
    (mut query, mut pinned): (NamedQuery, BTreeMap<String, NameId>),
    sources: &mut Sources,
) -> Result<(), Error> {
    let access = txn.access().await?;
    // A client can store any definition for its own view.
    query
        .sources
        .retain(|_, source| !source.rsplit(':').next().is_some_and(|end| end.contains(AS)));
    let reads = Reads {
        events: pinned.values().any(|id| id.view.is_none()),
        schemas: query.sources.values().any(|source| access.rights.schema_of(source).is_some()),
    };
    query.is_barrier = false;
    query.needs_subject = access.standing() == Standing::Derived;
    if let Some(definer) = access.definer_of(view, reads) {
        let is_own = view.keeper == access.name() && access.standing() != Standing::Derived;
        query.is_barrier = !is_own || definer.caller.role == Role::Admin && !access.is_admin();
        let hides = query.is_barrier || sources.hides(key);
        if hides {
            txn.check_named()?;
            txn.hide_rows();
        }
        let mut own = BTreeMap::new();
        for source in query.sources.values_mut().filter(|source| !shows_session(source)) {
            let key = key_of(source, &definer, hides);
            own.extend(pinned.get(source).map(|id| (key.clone(), *id)));
            let name = std::mem::replace(source, key.clone());
            sources.delegated.insert(key, Delegated { name, principal: definer.clone(), hides });
        }
        pinned = own;
    }
    sources.pinned.extend(pinned);
    sources.catalog.queries.insert(key.to_owned(), query);
    Ok(())
}

/// Whether a name is that of a system relation whose rows are those that the caller sees.
fn shows_session(name: &str) -> bool {
    schema_of(name).is_some() && Layout::named(name).is_some_and(|layout| !layout.is_of_changes())
}

fn key_of(name: &str, Principal { caller, .. }: &Principal, hides: bool) -> String {
    format!("{name}{AS}{} ({}{})", caller.name, caller.role, if hides { ", hidden" } else { "" })
}
