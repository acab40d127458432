//! Checks requests about a stream against the owner and the grants in this node's replica of the catalog.
//!
//! A stream's log names its *keeper*, the client that has started it. The keeper is its owner until `OWNER TO` names another.
//! No check waits for the catalog's leader, so publishers and readers go on without a majority.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cortado_catalog::Replica;
use cortado_engine::sql::{EVERYONE, Privileges};
use cortado_protocol::catalog::{Name, schema_of};
use cortado_protocol::client::{ClientError, ClientRequest};
use cortado_protocol::rights::{Caller, Right};
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::view::ViewRequest;
use cortado_protocol::{Edge, JobId};
use serde::Deserialize;

/// What a request needs of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need<'r> {
    /// Any privilege, on it or on one of its views. The answer shows no events.
    Know,
    /// `SELECT`.
    Read,
    /// `SELECT` on the materialized view with this name, or else on the stream.
    Output(&'r str),
    /// `INSERT`.
    Post,
    /// To be its owner.
    Own,
}

impl<'r> Need<'r> {
    /// That of a request.
    #[must_use]
    pub fn of(request: &'r ClientRequest) -> Self {
        let wanted = match request {
            ClientRequest::Spec(_) | ClientRequest::Rules(_) | ClientRequest::Status { .. } => {
                return Self::Know;
            }
            ClientRequest::Stream(_, wanted) => wanted,
            _ => return Self::Own,
        };
        match wanted {
            StreamRequest::Status
            | StreamRequest::Schemas
            | StreamRequest::SchemaSet(_)
            | StreamRequest::Coverage { .. }
            | StreamRequest::Latest { .. }
            | StreamRequest::View(ViewRequest::Workers) => Self::Know,
            StreamRequest::Rows { output, .. } => Self::Output(output),
            // At such a place is a row of any output, which may be that of a view.
            StreamRequest::Dead(place) if place.edge.is_output() => Self::Own,
            StreamRequest::Dead(_)
            | StreamRequest::Events { .. }
            | StreamRequest::Cut { .. }
            | StreamRequest::Parts
            | StreamRequest::Part(..)
            | StreamRequest::View(
                ViewRequest::List
                | ViewRequest::Options(_)
                | ViewRequest::Current(_)
                | ViewRequest::Gaps,
            ) => Self::Read,
            StreamRequest::Open(publisher) | StreamRequest::OpenBulk(publisher) => {
                Self::to_publish(publisher.edge())
            }
            // A grantee's SQL runs in a node, which checks each statement. A view's definition has the rows of the tables that it joins.
            _ => Self::Own,
        }
    }

    /// That of a publisher with this edge. The batches of statements can also correct and delete events.
    pub(crate) const fn to_publish(edge: Edge) -> Self {
        if edge.is_statement() { Self::Own } else { Self::Post }
    }
}

/// What nodes read of the text that sessions write (`crates/session/src/rights/lists.rs`).
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Grants {
    schemas: BTreeMap<String, Acl>,
    /// The members of each role.
    roles: BTreeMap<String, BTreeSet<String>>,
    /// By `JOB` for a stream, and by `JOB:NAME` for a materialized view.
    relations: BTreeMap<String, Acl>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Acl {
    owner: Option<String>,
    grants: BTreeMap<String, Privileges>,
    moves_to: Option<String>,
}

/// The grants that were read last, with the catalog's version and their text.
#[derive(Default)]
pub(crate) struct GrantsCache(RefCell<Option<(u64, String, Arc<Grants>)>>);

impl GrantsCache {
    /// The grants in a replica.
    pub(super) fn read(&self, catalog: &Replica) -> Result<Arc<Grants>, ClientError> {
        let unknown = || ClientError::unavailable("this node has not got the cluster's grants yet");
        let Some(state) = catalog.state() else {
            return if catalog.is_in_force() { Err(unknown()) } else { Ok(Arc::default()) };
        };
        let mut cache = self.0.borrow_mut();
        if let Some((version, text, grants)) = &mut *cache
            && (*version == state.version() || text == state.rights().unwrap_or("{}"))
        {
            *version = state.version();
            return Ok(Arc::clone(grants));
        }
        let text = state.rights().unwrap_or("{}");
        let grants = Arc::new(serde_json::from_str::<Grants>(text).map_err(|_| unknown())?);
        *cache = Some((state.version(), text.to_owned(), Arc::clone(&grants)));
        Ok(grants)
    }
}

impl Grants {
    /// The owner of a stream that was given away.
    pub(super) fn given_to(&self, stream: JobId) -> Option<&str> {
        self.relations.get(&stream.to_string())?.owner.as_deref()
    }

    /// The schema that a name is in, with its list.
    fn schema_of<'n>(&self, name: &'n str) -> Option<(&'n str, &Acl)> {
        schema_of(name).and_then(|schema| Some((schema, self.schemas.get(schema)?)))
    }

    pub(crate) fn has_schema(&self, schema: &str) -> bool {
        self.schemas.contains_key(schema)
    }

    fn of_view(&self, job: JobId, view: &str) -> Option<&Acl> {
        let prefix = format!("{job}:");
        self.relations.get(&format!("{prefix}{view}")).or_else(|| {
            let later = self.relations.range(prefix.clone()..);
            let own = later.take_while(|(key, _)| key.starts_with(&prefix));
            own.map(|(_, acl)| acl).find(|acl| acl.moves_to.as_deref() == Some(view))
        })
    }

    /// A name, and all roles that it is a member of.
    fn names_of<'g>(&'g self, name: &'g str) -> BTreeSet<&'g str> {
        let (mut names, mut open) = (BTreeSet::from([name]), vec![name]);
        while let Some(name) = open.pop() {
            for (role, _) in self.roles.iter().filter(|(_, members)| members.contains(name)) {
                open.extend(names.insert(role.as_str()).then_some(role.as_str()));
            }
        }
        names
    }

    pub(super) fn check(
        &self,
        caller: &Caller,
        (stream, views): (&Name, &[&Name]),
        need: Need<'_>,
    ) -> Result<(), ClientError> {
        let (job, names) = (stream.id.stream, self.names_of(&caller.name));
        let of_stream = self.relations.get(&job.to_string());
        let owner = of_stream.and_then(|acl| acl.owner.as_deref()).unwrap_or(&stream.owner);
        let has = |acl: Option<&Acl>| {
            if names.contains(acl.and_then(|acl| acl.owner.as_deref()).unwrap_or(owner)) {
                return Privileges::OF_RELATIONS | Privileges::OF_SCHEMAS;
            }
            let all = acl.iter().flat_map(|acl| &acl.grants);
            let own = all.filter(|(to, _)| *to == EVERYONE || names.contains(to.as_str()));
            own.fold(Privileges::NONE, |all, (_, privileges)| all | *privileges)
        };
        let has_of_view = |view: &&Name| !has(self.of_view(job, view.bare())).is_empty();
        if has(of_stream).is_empty() && !views.iter().any(has_of_view) {
            let right =
                if matches!(need, Need::Post | Need::Own) { Right::Change } else { Right::Look };
            return caller.may_with(right, owner);
        }
        let demand = |kind: &str, name: &str, acl, needed| match has(acl).contains(needed) {
            true => Ok(()),
            false => Err(ClientError::forbidden(format!(
                "permission denied for {kind} {name}: '{}' lacks {needed}; its owner or an admin can GRANT that",
                caller.name
            ))),
        };
        let view = views.iter().find(|view| need == Need::Output(view.bare()));
        let name = view.map_or(stream.bare(), |view| view.bare());
        if let Some((schema, acl)) = self.schema_of(name).filter(|_| need != Need::Know) {
            demand("schema", schema, Some(acl), Privileges::USAGE)?;
        }
        match need {
            Need::Know => Ok(()),
            Need::Output(_) if view.is_some() => {
                demand("view", name, self.of_view(job, name), Privileges::SELECT)
            }
            Need::Read | Need::Output(_) => demand("stream", name, of_stream, Privileges::SELECT),
            Need::Post => demand("stream", name, of_stream, Privileges::INSERT),
            Need::Own if names.contains(owner) => Ok(()),
            Need::Own => Err(ClientError::forbidden(format!(
                "must be owner of stream {name}: it belongs to '{owner}', so this takes that name or the role admin"
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::catalog::{NameId, NameState};
    use cortado_protocol::rights::Role;
    use cortado_protocol::stream::Place;
    use cortado_protocol::view::ViewId;
    use serde_json::json;

    use super::*;

    #[test]
    fn no_grant_of_a_stream_reaches_corrections_joined_tables_or_the_rows_of_views() {
        let (posts, outbox) = (
            Edge::publisher("shop", 0),
            Edge::publisher(&Edge::name_of_lane(Edge::LANES - 1), Edge::FIRST_OUTBOX),
        );
        let corrections = Edge::publisher(&Edge::name_of_lane(0), 0);
        assert_eq!(
            [posts, outbox, corrections].map(Need::to_publish),
            [Need::Post, Need::Own, Need::Own]
        );
        let dead = |edge| StreamRequest::Dead(Place { edge, batch: 0, position: 0 });
        for (wanted, need) in [
            (dead(posts), Need::Read),
            (dead(Edge::output("node-1".parse().unwrap(), 1)), Need::Own),
            (StreamRequest::View(ViewRequest::List), Need::Read),
            (StreamRequest::View(ViewRequest::Definition(ViewId(1))), Need::Own),
        ] {
            let request = ClientRequest::Stream(JobId::v7(1, 2), wanted);
            assert_eq!(Need::of(&request), need, "{request:?}");
        }
    }

    #[test]
    fn a_stream_that_was_given_away_obeys_its_owner_and_its_grants_and_not_its_keeper() {
        let job = JobId::v7(1, 2);
        let stream = Name {
            id: NameId::of(job),
            full: "ann:billing.usage".to_owned(),
            owner: "ann".to_owned(),
            state: NameState::Live,
            version: 0,
        };
        let view = stream.of_view(ViewId(1), "billing.total", NameState::Live);
        let grants: Grants = serde_json::from_value(json!({
            "schemas": { "billing": { "owner": "finance", "grants": { "gate": "U", "board": "U", "audit": "U" } } },
            "roles": { "finance": ["bob"] },
            "relations": {
                job.to_string(): { "owner": "finance", "grants": { "gate": "a", "audit": "r", "eve": "ar" } },
                format!("{job}:total"): { "grants": { "board": "r" }, "moves_to": "billing.total" },
            },
        }))
        .unwrap();
        let needs = [Need::Know, Need::Read, Need::Output("billing.total"), Need::Post, Need::Own];
        for (name, expected) in [
            ("ann", [false; 5]),
            ("bob", [true; 5]),
            ("gate", [true, false, false, true, false]),
            ("audit", [true, true, false, false, false]),
            ("board", [true, false, true, false, false]),
            // She lacks USAGE.
            ("eve", [true, false, false, false, false]),
        ] {
            let caller = Caller::new(name, Role::Client);
            let may = needs.map(|need| grants.check(&caller, (&stream, &[&view]), need).is_ok());
            assert_eq!(may, expected, "{name}");
        }
    }
}
