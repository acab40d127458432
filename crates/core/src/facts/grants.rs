//! Checks requests about a stream against the owner and the grants in this node's replica of the catalog.
//!
//! A stream's log names its *keeper*, the client that has started it. The keeper is its owner until `OWNER TO` names another.
//! No check waits for the catalog's leader, so publishers and readers go on without a majority.

use std::cell::RefCell;
use std::sync::Arc;

use cortado_catalog::Replica;
use cortado_engine::sql::Privileges;
use cortado_protocol::Edge;
use cortado_protocol::catalog::Name;
use cortado_protocol::client::{ClientError, ClientRequest};
use cortado_protocol::rights::Right;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::view::ViewRequest;
use cortado_rights::{Access, Rights};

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
                | ViewRequest::Gaps
                | ViewRequest::Unmatched(_),
            ) => Self::Read,
            StreamRequest::Open(publisher) => Self::to_publish(publisher.edge()),
            // A grantee's SQL runs in a node, which checks each statement. A view's definition has the rows of the tables that it joins.
            _ => Self::Own,
        }
    }

    /// That of a publisher with this edge. The batches of statements can also correct and delete events.
    pub(crate) const fn to_publish(edge: Edge) -> Self {
        if edge.is_statement() { Self::Own } else { Self::Post }
    }

    /// Checks that a caller has it, of a stream with these materialized views.
    pub(super) fn check(
        self,
        access: &Access,
        stream: &Name,
        views: &[&Name],
    ) -> Result<(), ClientError> {
        let has_some = |name: &Name| !access.privileges(name.into()).is_empty();
        if !has_some(stream) && !views.iter().any(|view| has_some(view)) {
            let right =
                if matches!(self, Self::Post | Self::Own) { Right::Change } else { Right::Look };
            return access.caller().may_with(right, access.rights.owner_of(stream.into()));
        }
        match self {
            Self::Know => Ok(()),
            Self::Read => access.check(stream.into(), Privileges::SELECT),
            Self::Output(output) => {
                let view = views.iter().copied().find(|view| view.bare() == output);
                access.check(view.unwrap_or(stream).into(), Privileges::SELECT)
            }
            Self::Post => access.check(stream.into(), Privileges::INSERT),
            Self::Own => access.check_owner(stream.into()),
        }
    }
}

/// The rights that were read last, with the catalog's version and their text.
#[derive(Default)]
pub(crate) struct GrantsCache(RefCell<Option<(u64, String, Arc<Rights>)>>);

impl GrantsCache {
    /// The rights in a replica.
    pub(super) fn read(&self, catalog: &Replica) -> Result<Arc<Rights>, ClientError> {
        let unknown = || ClientError::unavailable("this node has not got the cluster's grants yet");
        let Some(state) = catalog.state() else {
            return if catalog.is_in_force() { Err(unknown()) } else { Ok(Arc::default()) };
        };
        let mut cache = self.0.borrow_mut();
        if let Some((version, text, rights)) = &mut *cache
            && (*version == state.version() || text == state.rights().unwrap_or("{}"))
        {
            *version = state.version();
            return Ok(Arc::clone(rights));
        }
        let text = state.rights().unwrap_or("{}");
        let rights = Arc::new(serde_json::from_str::<Rights>(text).map_err(|_| unknown())?);
        *cache = Some((state.version(), text.to_owned(), Arc::clone(&rights)));
        Ok(rights)
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::JobId;
    use cortado_protocol::catalog::{NameId, NameState};
    use cortado_protocol::rights::{Caller, Role};
    use cortado_protocol::stream::Place;
    use cortado_protocol::view::ViewId;
    use cortado_rights::Principal;
    use serde_json::json;

    use super::*;

    #[test]
    fn no_grant_of_a_stream_reaches_corrections_joined_tables_or_the_rows_of_views() {
        let (posts, outbox) = (
            Edge::publisher("shop", 0),
            Edge::publisher(&Edge::sql_publisher(Edge::SQL_PUBLISHERS - 1), Edge::FIRST_OUTBOX),
        );
        let corrections = Edge::publisher(&Edge::sql_publisher(0), 0);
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
        let rights: Rights = serde_json::from_value(json!({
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
            let access = Access::new(
                Arc::new(rights.clone()),
                Principal::of(Caller::new(name, Role::Client)),
            );
            let may = needs.map(|need| need.check(&access, &stream, &[&view]).is_ok());
            assert_eq!(may, expected, "{name}");
        }
    }
}
