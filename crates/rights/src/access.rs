//! What one caller may do under the rights of one moment.

use std::collections::BTreeSet;
use std::sync::Arc;

use cortado_engine::sql::{EVERYONE, OWN_SCHEMA, Privileges, SqlState};
use cortado_protocol::client::ClientError;
use cortado_protocol::rights::{Caller, Right, Role};

use crate::kind::Kind;
use crate::lists::{Acl, Rights, Target};

/// For whom names are looked up and privileges are checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal {
    /// Its name and its role.
    pub caller: Caller,
    /// Its part in the statement.
    pub standing: Standing,
}

/// The part that a principal has in a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It has sent the statement.
    Caller,
    /// The same with a derived token, which owns nothing and reads only plain views.
    Derived,
    /// It owns the plain view that is being read. The view's names were looked up when it was made, so they need no `USAGE`.
    Definer,
}

impl Principal {
    /// The sender of a request.
    pub const fn of(caller: Caller) -> Self {
        Self { caller, standing: Standing::Caller }
    }

    /// The owner of a plain view.
    pub fn definer(name: &str, is_admin: bool) -> Self {
        let role = if is_admin { Role::Admin } else { Role::Member };
        Self { caller: Caller::new(name, role), standing: Standing::Definer }
    }

    /// The session itself, which looks at all relations for a caller, and shows none of their rows.
    pub fn inspector(name: &str) -> Self {
        Self::of(Caller::new(name, Role::Admin))
    }
}

/// A principal with the rights that hold for its statement. Cloning is cheap.
#[derive(Clone)]
pub struct Access {
    /// Those of all principals.
    pub rights: Arc<Rights>,
    /// The principal, with its name and its roles.
    who: Arc<(Principal, BTreeSet<String>)>,
}

impl Access {
    /// What these rights give a principal.
    pub fn new(rights: Arc<Rights>, principal: Principal) -> Self {
        let names = match &*principal.caller.name {
            "" => BTreeSet::new(),
            name => rights.names_of(name),
        };
        Self { rights, who: Arc::new((principal, names)) }
    }

    /// The same rights for another principal.
    pub fn of(&self, principal: Principal) -> Self {
        Self::new(Arc::clone(&self.rights), principal)
    }

    /// The principal's name and role.
    pub fn caller(&self) -> &Caller {
        &self.who.0.caller
    }

    /// The principal's name.
    pub fn name(&self) -> &str {
        &self.caller().name
    }

    /// The principal's part in the statement.
    pub fn standing(&self) -> Standing {
        self.who.0.standing
    }

    /// Whether it has the role admin.
    pub fn is_admin(&self) -> bool {
        self.caller().role == Role::Admin
    }

    /// Whether its role lets it read every relation.
    pub fn reads_all(&self) -> bool {
        matches!(self.caller().role, Role::Admin | Role::Reader)
    }

    fn only_reads(&self) -> bool {
        self.caller().role == Role::Reader || self.standing() == Standing::Derived
    }

    /// Whether it has all that a name or a role has.
    pub fn acts_for(&self, name: &str) -> bool {
        self.is_admin() || !self.only_reads() && self.who.1.contains(name)
    }

    /// Whether a grant to a name counts for it.
    pub fn is_grantee(&self, name: &str) -> bool {
        self.who.1.contains(name) || name == EVERYONE && !self.who.1.is_empty()
    }

    fn granted_by(&self, acl: &Acl) -> Privileges {
        let own = acl.grants.iter().filter(|(grantee, _)| self.is_grantee(grantee));
        let all = own.fold(Privileges::NONE, |all, (_, privileges)| all | *privileges);
        if self.only_reads() { all & (Privileges::SELECT | Privileges::USAGE) } else { all }
    }

    /// What grants give it of a relation.
    pub fn granted(&self, target: Target<'_>) -> Privileges {
        let acl = self.rights.acl(target).filter(|_| !self.is_kept_from(target));
        acl.map_or(Privileges::NONE, |acl| self.granted_by(acl))
    }

    /// Only a plain view can keep a derived token to its own rows. The members of a snapshot are checked one by one.
    fn is_kept_from(&self, target: Target<'_>) -> bool {
        self.standing() == Standing::Derived
            && !matches!(target.kind, Kind::PlainView | Kind::Snapshot)
    }

    /// Whether it acts for a relation's owner.
    pub fn owns(&self, target: Target<'_>) -> bool {
        self.is_admin() || self.acts_for(self.rights.owner_of(target))
    }

    /// What it may do with a relation, by its role, as an owner, or by grants.
    pub fn privileges(&self, target: Target<'_>) -> Privileges {
        match self.caller().role {
            _ if self.owns(target) => Privileges::OF_RELATIONS,
            Role::Reader => Privileges::SELECT,
            _ => self.granted(target),
        }
    }

    /// Whether it acts for a schema's owner.
    pub fn owns_schema(&self, acl: &Acl) -> bool {
        self.acts_for(acl.owner.as_deref().unwrap_or_default())
    }

    /// What it may do in a schema.
    pub fn privileges_in(&self, acl: &Acl) -> Privileges {
        match self.caller().role {
            _ if self.owns_schema(acl) => Privileges::OF_SCHEMAS,
            Role::Reader => Privileges::USAGE,
            _ => self.granted_by(acl),
        }
    }

    /// Whether a relation is its own for the nodes, too, or its role reads everything.
    pub fn keeps(&self, target: Target<'_>) -> bool {
        self.reads_all() || self.name() == target.keeper && self.owns(target)
    }

    /// Whether its snapshots have a relation.
    pub fn holds(&self, target: Target<'_>) -> bool {
        self.keeps(target) || matches!(target.kind, Kind::Stream | Kind::View) && self.owns(target)
    }

    /// Whether its statements can name a relation. Only the names in schemas are no secret.
    pub fn finds(&self, target: Target<'_>) -> bool {
        self.reads_all()
            || self.standing() == Standing::Definer
            || self.standing() == Standing::Caller && self.name() == target.keeper
            || self.rights.schema_of(target.name).is_some()
            || !self.privileges(target).is_empty()
    }

    /// Whether its lists show a relation.
    pub fn lists(&self, target: Target<'_>) -> bool {
        match self.rights.schema_of(target.name) {
            _ if self.reads_all() => true,
            Some((_, acl)) if self.owns_schema(acl) => true,
            Some((_, acl)) if !self.privileges_in(acl).contains(Privileges::USAGE) => false,
            _ => !self.privileges(target).is_empty(),
        }
    }

    /// Of the schemas in a search path, those that exist and that it may use.
    pub fn searched<'p>(&'p self, path: &[&'p str]) -> Vec<&'p str> {
        let usable = |schema: &'p str| match self.rights.schemas.get(schema) {
            // Anybody can create a schema with another caller's name.
            _ if schema == OWN_SCHEMA => {
                let own = self.rights.schemas.get(self.name())?;
                (own.owner.as_deref() == Some(self.name())).then(|| self.name())
            }
            Some(acl) => self.privileges_in(acl).contains(Privileges::USAGE).then_some(schema),
            None => (schema == "public").then_some(schema),
        };
        path.iter().copied().filter_map(usable).collect()
    }

    /// Checks that it may look for a name in the schema of that name.
    pub fn check_usage(&self, name: &str) -> Result<(), ClientError> {
        match self.rights.schema_of(name).filter(|_| self.standing() != Standing::Definer) {
            Some((schema, _)) => self.check_in(schema, Privileges::USAGE),
            None => Ok(()),
        }
    }

    /// Checks that it has privileges in a schema.
    pub fn check_in(&self, schema: &str, needed: Privileges) -> Result<(), ClientError> {
        match self.privileges_in(self.schema(schema)?).contains(needed) {
            true => Ok(()),
            false => Err(self.denied(&format!("schema {schema}"), needed)),
        }
    }

    /// The list of a schema, which has to exist.
    pub fn schema(&self, name: &str) -> Result<&Acl, ClientError> {
        self.rights.schemas.get(name).ok_or_else(|| {
            let message = format!("there is no schema '{name}'; CREATE SCHEMA {name} makes it");
            ClientError::bad_input(SqlState::NO_SUCH_SCHEMA.with(message).to_string())
        })
    }

    /// Checks that it has privileges on a relation, and may use its schema.
    pub fn check(&self, target: Target<'_>, needed: Privileges) -> Result<(), ClientError> {
        self.check_usage(target.name)?;
        let lacking = needed - self.privileges(target);
        if lacking.is_empty() {
            return Ok(());
        }
        self.caller().may(Right::Write)?;
        if self.is_kept_from(target) {
            return Err(ClientError::forbidden(format!(
                "permission denied for {} {}: a derived token reads only granted views that use token_subject()",
                target.kind, target.name
            )));
        }
        Err(self.denied(&format!("{} {}", target.kind, target.name), lacking))
    }

    /// Checks that it owns a relation, and may use its schema.
    pub fn check_owner(&self, target: Target<'_>) -> Result<(), ClientError> {
        self.check_usage(target.name)?;
        if self.owns(target) {
            return Ok(());
        }
        self.caller().may(Right::Write)?;
        Err(self
            .not_owner(&format!("{} {}", target.kind, target.name), self.rights.owner_of(target)))
    }

    /// The owner of a schema may drop all that is in it.
    pub fn check_drop(&self, target: Target<'_>) -> Result<(), ClientError> {
        match self.rights.schema_of(target.name) {
            Some((_, acl)) if self.owns_schema(acl) => Ok(()),
            _ => self.check_owner(target),
        }
    }

    /// The error for privileges that it lacks.
    pub fn denied(&self, what: &str, lacking: Privileges) -> ClientError {
        let who = match self.standing() {
            Standing::Definer => "the owner of a view that reads it, ",
            _ => "",
        };
        ClientError::forbidden(format!(
            "permission denied for {what}: {who}'{}' lacks {lacking}; its owner or an admin can GRANT that",
            self.name()
        ))
    }

    /// The error for what belongs to another name.
    pub fn not_owner(&self, what: &str, owner: &str) -> ClientError {
        ClientError::forbidden(format!(
            "must be owner of {what}: it belongs to '{owner}', so this takes that name or the role admin"
        ))
    }

    /// With whose rights it reads the sources of a plain view; `None` for its own.
    pub fn definer_of(&self, view: Target<'_>, reads: Reads) -> Option<Principal> {
        let is_own = view.keeper == self.name();
        let switches = match (self.standing(), self.caller().role) {
            (Standing::Definer | Standing::Derived, _) => true,
            (_, Role::Admin) => false,
            (_, Role::Reader) => reads.events && !self.granted(view).is_empty(),
            _ => !is_own || reads.schemas,
        };
        let is_admin =
            is_own && self.is_admin() || self.rights.acl(view).is_some_and(|acl| acl.is_admins);
        switches.then(|| Principal::definer(view.keeper, is_admin))
    }
}

/// What a plain view reads.
#[derive(Clone, Copy)]
pub struct Reads {
    /// Events, which a reader can query only by a grant.
    pub events: bool,
    /// Relations in schemas, for which its owner needs no `USAGE`.
    pub schemas: bool,
}
