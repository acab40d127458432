//! The rights that hold for a statement, and their changes.
//!
//! A session asks the nodes as an admin, and checks each statement itself. Only a reader without a token is asked for as what it is.

use std::sync::Arc;

use cortado_engine::sql::{Diagnostic, HIDDEN, Privileges, SqlState};
use cortado_protocol::catalog::{Content, Keys, Object, RIGHTS, schema_of};
use cortado_protocol::content_hash;
use cortado_protocol::limits::{NAME_BYTES, exceeds_share};
use cortado_protocol::rights::{Caller, Right, Role};
use cortado_sdk::Error;

use super::Transaction;
use super::attempts::Attempts;
use crate::local;
use crate::tables::without_content;
use cortado_rights::{Access, Principal, Rights, Standing, Target};

/// Most bytes of all schemas, roles and grants. They fit one object of the catalog.
const RIGHTS_BYTES: usize = 500 << 10;

/// The rights to which a statement returns.
#[must_use]
pub(crate) struct Outer(Access);

impl Transaction {
    /// Who has sent the statement.
    pub(crate) fn principal(&self) -> Principal {
        let standing = if self.subject.is_some() { Standing::Derived } else { Standing::Caller };
        let caller = self.remote.as_ref().map(|remote| remote.port.caller().clone());
        Principal {
            caller: caller.unwrap_or_else(|| Caller::new(local::OWNER, Role::Admin)),
            standing,
        }
    }

    /// Fails for a reader without a token, to whom no grant applies.
    pub(crate) fn check_named(&self) -> Result<(), Error> {
        match self.remote.as_ref().is_some_and(|remote| remote.port.caller().name.is_empty()) {
            true => Err(Error::forbidden("this session can't use schemas or grants")),
            false => Ok(()),
        }
    }

    /// Checks that the caller may own the job of the statement, and so look at its plan and its input.
    pub(crate) fn check_own_job(&self) -> Result<(), Error> {
        let caller = self.principal().caller;
        caller.may(Right::Submit)?;
        if self.is_veiled() && caller.role != Role::Admin {
            let message = "this statement changes a table of another owner, or uses rows that you may not read. So it takes no files \
                of this machine, no --detach and no `cortado run`; INSERT the files into a table of your own first, or use psql's \\copy";
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
        Ok(())
    }

    /// Checks privileges on a relation.
    pub(crate) async fn check(
        &mut self,
        target: Target<'_>,
        needed: Privileges,
    ) -> Result<(), Error> {
        Ok(self.access().await?.check(target, needed)?)
    }

    /// The rights of the statement. It has all that were committed before it began, also in a block.
    pub(crate) async fn access(&mut self) -> Result<Access, Error> {
        if let Some(access) = &self.sight.access {
            return Ok(access.clone());
        }
        let (principal, listed) = (self.principal(), self.rights_object().await?);
        let may_differ = !self.sight.is_fresh
            && !self.is_in_group()
            && match principal.caller.role {
                Role::Admin => false,
                Role::Member => true,
                _ => listed.is_some(),
            };
        let later =
            if may_differ { Box::pin(self.later_rights(listed.as_ref())).await? } else { None };
        let rights = match later {
            Some(later) => later,
            None => self.own_rights(listed).await?,
        };
        Ok(self.sight.access.insert(Access::new(rights, principal)).clone())
    }

    /// Whether the statement has asked for them, as each one does that finds a name in the catalog.
    pub(crate) const fn has_needed_rights(&self) -> bool {
        self.sight.access.is_some()
    }

    /// The object with the rights, without its content.
    async fn rights_object(&mut self) -> Result<Option<Object>, Error> {
        let found = self.catalog().await?.named(RIGHTS.1).find(|object| object.owner == RIGHTS.0);
        Ok(found.map(without_content))
    }

    /// The rights as the transaction has them. It does not depend on them.
    async fn own_rights(&mut self, listed: Option<Object>) -> Result<Arc<Rights>, Error> {
        let Some(Object { id, .. }) = listed else { return Ok(Arc::default()) };
        let shared = Arc::clone(&self.shared);
        shared.rights_in(self.completed(id).await?)
    }

    /// The rights in a new list, unless they are those that the transaction has `listed`.
    async fn later_rights(
        &mut self,
        listed: Option<&Object>,
    ) -> Result<Option<Arc<Rights>>, Error> {
        let remote = self.remote()?;
        let mut now = remote.catalog.list().await?;
        remote.learn(Arc::clone(&now.names));
        let found = now.objects.named(RIGHTS.1).find(|object| object.owner == RIGHTS.0);
        let Some((id, changed, is_brief)) =
            found.map(|object| (object.id, object.changed, object.content.is_none()))
        else {
            return Ok(None);
        };
        if listed.is_some_and(|own| (own.id, own.changed) == (id, changed)) {
            return Ok(None);
        }
        if is_brief {
            now = remote.catalog.list_with(id).await?;
        }
        // Its own changes of the rights could never commit.
        if self.catalog().await?.changed().any(|object| object.owner == RIGHTS.0) {
            return Err(Error::stale());
        }
        self.shared.rights_in(now.objects.get(&id).ok_or_else(Error::stale)?).map(Some)
    }

    /// Looks names up for another principal, until [`Transaction::act_as_before`].
    pub(crate) async fn act_as(&mut self, principal: Principal) -> Result<Outer, Error> {
        let outer = self.access().await?;
        self.sight.access = Some(outer.of(principal));
        Ok(Outer(outer))
    }

    pub(crate) fn act_as_before(&mut self, Outer(access): Outer) {
        self.sight.access = Some(access);
    }

    /// Acts as the [inspector](Principal::inspector).
    pub(crate) async fn inspect(&mut self) -> Result<Outer, Error> {
        self.act_as(Principal::inspector(&self.me())).await
    }

    /// The statement reads or changes what its caller may not look at directly. So nobody gets its plan, its counts or its receipt.
    pub(crate) const fn veil(&mut self) {
        self.is_veiled = true;
    }

    /// The same, and it computes with rows that its caller may not read.
    pub(crate) const fn hide_rows(&mut self) {
        (self.is_veiled, self.hides_rows) = (true, true);
    }

    /// The error of the statement, without what it may quote of such rows.
    pub(crate) fn censored(&self, error: Error) -> Error {
        let code = error.code();
        let has_values = ["21", "22", "23", "54", "58000"]
            .iter()
            .any(|start| code.to_string().starts_with(start));
        let censor = |why: Diagnostic| {
            let cause = match (code, why.without_row()) {
                (SqlState::NOT_NULL | SqlState::CHECK | SqlState::LIMIT, Some(cause)) => cause,
                (SqlState::LIMIT, None) => return why,
                (SqlState::UNIQUE, _) => "two rows would have the same key",
                (SqlState::FOREIGN_KEY, _) => "a foreign key would be violated",
                (SqlState::DIVISION_BY_ZERO, _) => "a value is divided by zero",
                (SqlState::CARDINALITY, _) => "there are several rows where only one may be",
                _ => "a value can't be computed or stored",
            };
            code.with(format!(
                "{cause}; only a caller that may read all rows of this statement gets the details"
            ))
        };
        match error {
            _ if !(self.hides_rows && has_values) => error,
            Error::BadInput(why) => Error::BadInput(censor(why)),
            Error::Conflict(why) => Error::Conflict(censor(why)),
            Error::Ended(why) => Error::Ended(censor(why)),
            other => other,
        }
    }

    pub(crate) const fn is_veiled(&self) -> bool {
        self.is_veiled || self.subject.is_some()
    }

    /// The owner of the jobs of a veiled statement. No caller can have that name. Each subject has its own shares.
    pub(crate) fn veiled_owner(&self) -> String {
        let (me, subject) = (self.me(), self.subject.as_ref());
        let hash = subject.map(|subject| format!(" {:016x}", content_hash(subject.as_bytes())));
        format!("({}{})", &me[..me.floor_char_boundary(NAME_BYTES - 20)], hash.unwrap_or_default())
    }

    /// Checks that the caller may send a change.
    pub(crate) fn check_writer(&self) -> Result<(), Error> {
        if self.subject.is_some() {
            return Err(Error::forbidden("a derived token only queries"));
        }
        Ok(self.principal().caller.may(Right::Write)?)
    }

    /// Checks that the caller may give a name to a table, a stream or a view.
    pub(crate) async fn check_create(&mut self, name: &str) -> Result<(), Error> {
        let access = self.access().await?;
        access.caller().may(Right::Write)?;
        let Some(schema) = schema_of(name) else {
            return match access.caller().role {
                Role::Member => Err(Error::forbidden(
                    "permission denied for schema public: a member creates only in a schema that grants it CREATE",
                )),
                _ => Ok(()),
            };
        };
        access.check_in(schema, Privileges::CREATE)?;
        if name.len() > NAME_BYTES {
            let message =
                format!("a name has at most {NAME_BYTES} bytes, together with its schema");
            return Err(Error::coded(SqlState::LIMIT, message));
        }
        // Another owner may take the name meanwhile, or drop the schema.
        self.catalog().await?.read_names();
        Ok(())
    }

    /// Checks that the caller may change the definition of a relation, or else drop it.
    pub(crate) async fn check_definer(
        &mut self,
        target: Target<'_>,
        drops: bool,
    ) -> Result<(), Error> {
        let access = self.access().await?;
        Ok(if drops { access.check_drop(target) } else { access.check_owner(target) }?)
    }

    /// The rights for a change, without the lists of what is gone. The commit depends on all names.
    pub(crate) async fn rights_to_change(&mut self) -> Result<Rights, Error> {
        self.check_alone()?;
        let listed = self.rights_object().await?;
        let mut rights = Arc::unwrap_or_clone(self.own_rights(listed).await?);
        let passed = self.passed().await?;
        let catalog = self.catalog().await?;
        catalog.read_names();
        let names = catalog.names();
        let present = catalog.objects().map(Target::from).chain(names.iter().map(Target::from));
        rights.retain(present, passed);
        Ok(rights)
    }

    /// Gives the transaction new rights.
    pub(crate) async fn put_rights(&mut self, rights: Rights) -> Result<(), Error> {
        let object = match self.rights_object().await? {
            Some(listed) => self.object(listed.id, &Keys::NONE).await?,
            None => {
                let (id, (owner, name)) = (self.new_id().await?.job(), RIGHTS);
                Object {
                    id,
                    name: name.into(),
                    owner: owner.into(),
                    exists: true,
                    ..Object::default()
                }
            }
        };
        let own_bytes = self.bytes_of_own(&rights).await?;
        let definition = rights.into_text();
        let before = object.content.as_ref().map_or(0, |content| content.definition.len());
        let free = RIGHTS_BYTES.checked_sub(definition.len());
        if definition.len() > before
            && free.is_none_or(|free| exceeds_share(own_bytes as u64, free as u64))
        {
            return Err(Error::coded(
                SqlState::LIMIT,
                format!(
                    "all schemas, roles and grants take at most {} KiB, and those of one owner four times the room that is left; grant to a role instead of many names",
                    RIGHTS_BYTES >> 10
                ),
            ));
        }
        let content = Some(Content { definition, ..Content::default() });
        self.catalog().await?.put(Object { content, ..object });
        self.sight.access = None;
        Ok(())
    }

    /// What the schemas and the relations of the caller take of some rights; 0 for an admin.
    async fn bytes_of_own(&mut self, rights: &Rights) -> Result<usize, Error> {
        let access = self.access().await?;
        let catalog = self.catalog().await?;
        let names = catalog.names();
        let relations = catalog.objects().map(Target::from).chain(names.iter().map(Target::from));
        let of_relations = relations
            .filter(|target| !target.name.starts_with(HIDDEN) && access.owns(*target))
            .filter_map(|target| Some(rights.acl(target)?.bytes(40)));
        let schemas = rights.schemas.iter().filter(|(_, acl)| access.owns_schema(acl));
        let all = of_relations.chain(schemas.map(|(name, acl)| acl.bytes(name.len())));
        Ok(if access.is_admin() { 0 } else { all.sum() })
    }

    /// Changes the rights in a transaction of its own, beside a step that no commit can make.
    pub(crate) async fn commit_rights(
        &mut self,
        change: impl Fn(&mut Rights) + Sync,
    ) -> Result<(), Error> {
        let mut attempts = Attempts::new(false);
        self.end();
        loop {
            self.begin_statement();
            let committed = async {
                let mut rights = self.rights_to_change().await?;
                change(&mut rights);
                self.put_rights(rights).await?;
                self.commit().await
            };
            let outcome = committed.await;
            if !attempts.again(self, outcome.as_ref().err()).await? {
                return outcome.map(drop);
            }
        }
    }
}
