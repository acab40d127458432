//! Rights: the identity of a client, and what it may do. Every node checks each request before it
//! handles it. Rights that depend on the owner of a job are checked where the job's specification is
//! known.

use serde::{Deserialize, Serialize};

use crate::catalog::{CatalogRequest, schema_of};
use crate::client::{ClientError, ClientRequest};
use crate::outbox::OutboxRequest;
use crate::part::BlockRequest;
use crate::stream::StreamRequest;
use crate::view::ViewRequest;

pub use crate::role::{NoRole, Role};

/// The right that a request needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Right {
    /// None: it shows the cluster, or a list of what the client may see.
    Any,
    /// To submit a job, which then belongs to the client.
    Submit,
    /// To look at a job.
    Look,
    /// To change a job.
    Change,
    /// To operate the cluster.
    Operate,
    /// To send a statement that changes something. Its session checks the privileges.
    Write,
}

/// A client, as its certificate or token identifies it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Caller {
    /// The client's name. Everything that it submits belongs to all clients with this name.
    pub name: String,
    /// Its role.
    pub role: Role,
}

impl Caller {
    /// A client of this name and role.
    pub fn new(name: impl Into<String>, role: Role) -> Self {
        Self { name: name.into(), role }
    }

    /// Checks a right as far as it depends on the role alone.
    ///
    /// # Errors
    /// A sentence that names the necessary role.
    pub fn may(&self, right: Right) -> Result<(), ClientError> {
        match (right, self.role) {
            (_, Role::Publisher) => {
                Err(self.refused("this token only posts events to its streams"))
            }
            (Right::Operate, Role::Client | Role::Reader | Role::Member) => {
                Err(self.refused("this takes the role admin"))
            }
            (Right::Submit | Right::Look | Right::Change, Role::Member) => {
                Err(self.refused("this takes the role client or admin, and no grant gives it"))
            }
            (Right::Submit | Right::Change | Right::Write, Role::Reader) => {
                Err(self.refused("this takes the role client, for what is its own, or admin"))
            }
            _ => Ok(()),
        }
    }

    /// Checks a request as far as it depends on the role alone.
    ///
    /// # Errors
    /// A sentence that names the necessary role.
    pub fn may_send(&self, request: &ClientRequest) -> Result<(), ClientError> {
        self.may(match request {
            ClientRequest::Cluster | ClientRequest::Session | ClientRequest::Time => Right::Any,
            _ if self.role == Role::Member => Right::Look,
            _ => request.right(),
        })?;
        match request.new_name().filter(|_| self.role != Role::Admin).and_then(schema_of) {
            Some(_) => Err(self.refused("only SQL gives a name in a schema")),
            None => Ok(()),
        }
    }

    /// Checks a right to a job of this owner.
    ///
    /// # Errors
    /// A sentence that names the necessary role.
    pub fn may_with(&self, right: Right, owner: &str) -> Result<(), ClientError> {
        self.may(right)?;
        let takes = match (right, self.role) {
            (Right::Look, Role::Client) => "the role reader or admin",
            (Right::Change | Right::Submit, Role::Client) => "the role admin",
            _ => return Ok(()),
        };
        if self.name == owner {
            return Ok(());
        }
        Err(self.refused(&format!("it belongs to another client: this takes {takes}")))
    }

    /// The name of a stream that this client starts. It begins with the client's name, so that no
    /// client can take the name of another one's stream.
    #[must_use]
    pub fn stream_name(&self, name: &str) -> String {
        let before = format!("{}:", self.name);
        match self.role {
            Role::Client if !name.is_empty() && !name.starts_with(&before) => before + name,
            _ => name.to_owned(),
        }
    }

    /// Whether a stream with this owner and name was started by an admin: see [`Caller::stream_name`].
    #[must_use]
    pub fn is_admins_stream(owner: &str, name: &str) -> bool {
        crate::role::is_admins_stream(owner, name)
    }

    /// Whether it may see what belongs to this owner.
    #[must_use]
    pub fn sees(&self, owner: &str) -> bool {
        self.may_with(Right::Look, owner).is_ok()
    }

    fn refused(&self, why: &str) -> ClientError {
        let Self { name, role } = self;
        let article = if *role == Role::Admin { "an" } else { "a" };
        let who = if name.is_empty() {
            "nobody has to say who reads here".to_owned()
        } else {
            format!("'{name}' is {article} {role}")
        };
        ClientError::forbidden(format!("{why} ({who})"))
    }
}

impl ClientRequest {
    /// The name that it gives to a view, or to a stream that exists.
    fn new_name(&self) -> Option<&str> {
        let Self::Stream(_, request) = self else { return None };
        match request {
            StreamRequest::Rename(name) => Some(name),
            StreamRequest::View(ViewRequest::Create(spec)) => Some(&spec.name),
            StreamRequest::View(
                ViewRequest::Alter(_, options) | ViewRequest::Replace(_, options, _),
            ) => options.name.as_deref(),
            _ => None,
        }
    }

    /// The right that the request needs. Every new request has to be added here.
    #[must_use]
    pub fn right(&self) -> Right {
        match self {
            Self::Cluster | Self::Ring | Self::Log { .. } | Self::Session | Self::Time => {
                Right::Any
            }
            Self::Jobs { .. } | Self::JobStates { .. } => Right::Any,
            // Such a query changes nothing. Its coordinator checks whose it is.
            Self::Submit(..) | Self::Cancel(_)
                if self.job().is_some_and(crate::JobId::keeps_nothing) =>
            {
                Right::Look
            }
            Self::Submit(..) => Right::Submit,
            Self::Spec(_)
            | Self::Rules(_)
            | Self::Profile(_)
            | Self::Coverage { .. }
            | Self::Status { .. }
            | Self::Result { .. }
            | Self::Rejects { .. } => Right::Look,
            Self::Upload(_) | Self::EndTable { .. } | Self::Cancel(_) | Self::Delete(_) => {
                Right::Change
            }
            Self::Entries(_) | Self::Restore(..) => Right::Operate,
            Self::Drain(_)
            | Self::Forget(_)
            | Self::Copies(_)
            | Self::Chaos(_)
            | Self::Access(_) => Right::Operate,
            Self::Catalog(CatalogRequest::Hold(_) | CatalogRequest::Read { .. }) => Right::Any,
            Self::Catalog(
                CatalogRequest::Abort(_)
                | CatalogRequest::Transact(..)
                | CatalogRequest::Room
                | CatalogRequest::Fate(_)
                | CatalogRequest::Note(_),
            ) => Right::Change,
            Self::Catalog(
                CatalogRequest::Recover | CatalogRequest::FreeUnlisted | CatalogRequest::Notes(_),
            ) => Right::Operate,
            Self::Blocks(BlockRequest::Put { .. }) | Self::Keep(_) | Self::DropStream(_) => {
                Right::Change
            }
            Self::Blocks(BlockRequest::Read(_) | BlockRequest::WriteBack(_)) => Right::Look,
            Self::Stream(_, request) => match request {
                StreamRequest::Image => Right::Operate,
                StreamRequest::Outbox(
                    OutboxRequest::Pause { .. }
                    | OutboxRequest::Pin { .. }
                    | OutboxRequest::Narrow { .. }
                    | OutboxRequest::Find { end: None, .. }
                    | OutboxRequest::Await(_),
                ) => Right::Look,
                StreamRequest::Outbox(
                    OutboxRequest::Admit(..)
                    | OutboxRequest::KeepViews { .. }
                    | OutboxRequest::Find { .. },
                ) => Right::Change,
                StreamRequest::Status
                | StreamRequest::Schemas
                | StreamRequest::SchemaSet(_)
                | StreamRequest::Coverage { .. }
                | StreamRequest::Rows { .. }
                | StreamRequest::Dead(_)
                | StreamRequest::Events { .. }
                | StreamRequest::Cut { .. }
                | StreamRequest::View(
                    ViewRequest::List
                    | ViewRequest::Definition(_)
                    | ViewRequest::Options(_)
                    | ViewRequest::Current(_)
                    | ViewRequest::Gaps
                    | ViewRequest::Unmatched(_)
                    | ViewRequest::Snapshot { .. }
                    | ViewRequest::SnapshotForKeys { .. }
                    | ViewRequest::Shards(_)
                    | ViewRequest::LookUps { .. }
                    | ViewRequest::Workers
                    | ViewRequest::Page { is_filtered: true, .. },
                )
                | StreamRequest::Parts
                | StreamRequest::Part(..)
                | StreamRequest::Latest { .. } => Right::Look,
                StreamRequest::PutSchemas(..)
                | StreamRequest::Open(_)
                | StreamRequest::Stop
                | StreamRequest::Resume
                | StreamRequest::View(
                    ViewRequest::Create(_)
                    | ViewRequest::Drop(_)
                    | ViewRequest::Alter(..)
                    | ViewRequest::Replace(..)
                    | ViewRequest::Acknowledge(_)
                    | ViewRequest::Page { is_filtered: false, .. },
                )
                | StreamRequest::Vacuum(_)
                | StreamRequest::Rename(_)
                | StreamRequest::WebhookSecret(_)
                | StreamRequest::Deliver(_) => Right::Change,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::ErrorKind;

    #[test]
    fn each_right_takes_the_roles_that_the_contract_says() {
        use Right::{Any, Change, Look, Operate, Submit};
        // The first column is for the client's own jobs, the second for those of other clients.
        let table = [
            (Any, [[true, true], [true, true], [true, true]]),
            (Submit, [[true, false], [false, false], [true, true]]),
            (Look, [[true, false], [true, true], [true, true]]),
            (Change, [[true, false], [false, false], [true, true]]),
            (Operate, [[false, false], [false, false], [true, true]]),
        ];
        for (right, of_roles) in table {
            for (role, [own, foreign]) in Role::ALL.into_iter().zip(of_roles) {
                let caller = Caller::new("me", role);
                assert_eq!(caller.may_with(right, "me").is_ok(), own, "{role} {right:?} own");
                assert_eq!(caller.may_with(right, "you").is_ok(), foreign, "{role} {right:?}");
                assert!(caller.may(right).is_ok() || !own, "{role} {right:?}");
            }
        }
    }

    #[test]
    fn what_is_refused_says_which_role_it_takes() {
        let error = Caller::new("eve", Role::Client).may(Right::Operate).unwrap_err();
        assert_eq!(error.message, "this takes the role admin ('eve' is a client)");
        let error = Caller::new("eve", Role::Reader).may(Right::Submit).unwrap_err();
        assert!(error.message.contains("the role client"), "{error}");
        assert_eq!(error.kind, ErrorKind::Forbidden);
        assert_eq!("admin".parse(), Ok(Role::Admin));
        let alice = Caller::new("alice", Role::Client);
        assert_eq!(alice.stream_name("events"), "alice:events");
        assert_eq!(alice.stream_name("alice:events"), "alice:events");
        assert_eq!(alice.stream_name("root:events"), "alice:root:events");
        assert_eq!(Caller::new("root", Role::Admin).stream_name("events"), "events");
        assert!("root".parse::<Role>().unwrap_err().to_string().contains("expected client"));
    }
}
