//! Checks the names of tables, streams and views, and words what is wrong with them.

use cortado_engine::sql::{SqlState, nearest};
use cortado_protocol::catalog::{Name, NameId, Object, ObjectKind, Stripes};
use cortado_protocol::rights::Right;

use super::{Session, Turn};
use crate::Error;
use crate::answer::Answer;
use crate::kind::Kind;
use crate::listener::Event;

impl Session {
    /// Whether `CREATE` may give a name to something of this kind. It may not if `IF NOT EXISTS` applies.
    pub(super) async fn may_create(
        &mut self,
        turn: Turn<'_>,
        kind: Kind,
        name: &str,
        if_not_exists: bool,
    ) -> Result<bool, Error> {
        let Some(found) = self.backend.public_kind_of(name).await? else { return Ok(true) };
        if let Some(object) = self.backend.named(name).await?.filter(|of| found == of.kind.into()) {
            self.backend.transaction().await?.read(object.id, Stripes::NONE);
            if object.name == name && object.owner != self.backend.me() {
                turn.listener.tell(Event::Warning(&format!(
                    "the {found} '{name}' belongs to '{}'",
                    object.owner
                )));
                if kind != found || !if_not_exists && self.backend.has_catalog().await? {
                    return Ok(true);
                }
            }
        }
        let has_ended = found == Kind::Stream
            && self.backend.streams().await?.1.stream(name).is_some_and(|of| !of.is_running());
        let exists =
            format!("the {found} '{name}' exists{}", if has_ended { " and has ended" } else { "" });
        let advice = match found {
            _ if found != kind => format!("choose another name for the {kind}"),
            _ if if_not_exists => {
                turn.listener.tell(Event::Note(&format!("{exists}, and stays as it is")));
                return Ok(false);
            }
            Kind::Table => format!("add rows with INSERT INTO {name}"),
            Kind::Stream if has_ended => "choose another name".to_owned(),
            Kind::Stream => format!("change its columns with ALTER STREAM {name}"),
            Kind::Snapshot => "choose another name".to_owned(),
            Kind::View => "write CREATE OR REPLACE MATERIALIZED VIEW".to_owned(),
            Kind::PlainView => "write CREATE OR REPLACE VIEW".to_owned(),
        };
        Err(Error::Conflict(
            SqlState::DUPLICATE_TABLE
                .tag(format!("{exists}; {advice}, or DROP {} {name} first", found.keywords())),
        ))
    }

    /// The outcome of a `CREATE` that has failed. If another statement was faster, it is that of a `CREATE` that comes later.
    pub(super) async fn not_created(
        &mut self,
        turn: Turn<'_>,
        kind: Kind,
        name: &str,
        if_not_exists: bool,
        error: Error,
    ) -> Result<Answer, Error> {
        self.backend.end();
        self.begin_statement();
        // The statement may have met a stream that has lost the name, too.
        let may_have_lost = error.code() == SqlState::DUPLICATE_TABLE
            || matches!(error, Error::NotFound(_) | Error::Ended(_));
        if !may_have_lost || self.may_create(turn, kind, name, if_not_exists).await? {
            return Err(error);
        }
        Ok(Answer::Unchanged)
    }

    /// Says how to reach a stream or a view whose name stands for something else.
    pub(super) async fn warn_if_hidden(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        id: NameId,
    ) -> Result<(), Error> {
        let (_, directory) = self.backend.streams().await?;
        let found = match self.backend.public_kind_of(name).await? {
            Some(Kind::Stream) => directory.stream(name).map(|of| of.listed.id),
            Some(Kind::View) => {
                directory.view(name).map(|of| NameId { stream: of.stream.job(), view: Some(of.id) })
            }
            _ => None,
        };
        // Statements turn names into lower case.
        let bare = &name[Name::prefix(name).len()..];
        if found != Some(id) || bare != bare.to_lowercase() {
            let view = id.view.map(|_| format!(":{bare}")).unwrap_or_default();
            let warning = format!(
                "one '{name}' can't be reached by that name; write \"{}{view}\"",
                id.stream
            );
            turn.listener.tell(Event::Warning(&warning));
        }
        Ok(())
    }

    /// Like [`Session::may_create`], for a table or a plain view. [`Session::take_name`] has to follow.
    pub(super) async fn make_room(
        &mut self,
        turn: Turn<'_>,
        kind: ObjectKind,
        name: &str,
        if_not_exists: bool,
        replaces: bool,
    ) -> Result<bool, Error> {
        let is_own = self
            .backend
            .named(name)
            .await?
            .is_some_and(|of| of.kind == kind && of.owner == self.backend.me());
        Ok(replaces && is_own || self.may_create(turn, kind.into(), name, if_not_exists).await?)
    }

    /// Drops what has a name: an object that is replaced, or a load that has failed to create one. Returns its full name.
    pub(super) async fn take_name(&mut self, name: &str) -> Result<Vec<String>, Error> {
        let Some(old) = self
            .backend
            .named(name)
            .await?
            .filter(|of| of.name != name || of.owner == self.backend.me())
        else {
            return Ok(Vec::new());
        };
        if !old.exists
            && self
                .backend
                .remote()?
                .await_job(old.id)
                .await?
                .is_some_and(|state| !state.is_final())
        {
            return Err(Error::being_created(&old));
        }
        self.backend.transaction().await?.remove(old.id);
        Ok(vec![old.full_name()])
    }

    /// The same for a stream or a materialized view, which no transaction creates.
    pub(super) async fn free_name(&mut self, name: &str) -> Result<(), Error> {
        if self.backend.has_catalog().await?
            && self.backend.named(name).await?.is_some_and(|of| !of.exists)
        {
            self.take_name(name).await?;
            self.backend.commit().await?;
            self.backend.end();
        }
        Ok(())
    }

    /// Checks that a stream or a materialized view can be given a name.
    pub(super) async fn claim_name(
        &mut self,
        turn: Turn<'_>,
        kind: Kind,
        name: &str,
    ) -> Result<(), Error> {
        if let Some(found) = self
            .backend
            .public_kind_of(name)
            .await?
            .filter(|found| matches!(found, Kind::Stream | Kind::View))
        {
            return Err(Error::Conflict(
                SqlState::DUPLICATE_TABLE
                    .tag(format!("the {found} '{name}' exists; choose another name")),
            ));
        }
        self.may_create(turn, kind, name, false).await?;
        self.free_name(name).await
    }

    /// Checks that the caller may change an object, and says so if a bare name has reached that of another owner.
    pub(super) fn check_owner(
        &self,
        turn: Turn<'_>,
        name: &str,
        object: &Object,
    ) -> Result<(), Error> {
        self.backend
            .port()
            .map_or(Ok(()), |port| port.caller().may_with(Right::Change, &object.owner))?;
        if !name.contains(':') && object.owner != self.backend.me() {
            turn.listener.tell(Event::Note(&format!(
                "the {} '{name}' belongs to '{}'",
                Kind::from(object.kind),
                object.owner
            )));
        }
        Ok(())
    }

    /// The outcome of a `DROP` that has found nothing of its kind.
    pub(super) async fn nothing_to_drop(
        &mut self,
        turn: Turn<'_>,
        kind: Kind,
        name: &str,
        if_exists: bool,
    ) -> Result<Answer, Error> {
        if let Some(other) = self.backend.kind_of(name).await?.filter(|found| *found != kind) {
            let message = format!("'{name}' is a {other}; write DROP {} {name}", other.keywords());
            return Err(Error::coded(SqlState::WRONG_KIND, message));
        }
        if !if_exists {
            return Err(Error::BadInput(
                SqlState::UNDEFINED_TABLE.tag(self.missing(kind, name).await?),
            ));
        }
        self.backend.transaction().await?.read_names();
        turn.listener.tell(Event::Note(&format!("there is no {kind} '{name}'")));
        Ok(Answer::Unchanged)
    }

    /// The message for a name that nothing of this kind has.
    pub(super) async fn missing(&mut self, kind: Kind, name: &str) -> Result<String, Error> {
        const FILES: &str = "Files stand in single quotes: FROM 'sales.csv'";
        if kind == Kind::Table
            && let Some(job) = self.backend.unfinished(name).await?
        {
            return Ok(format!(
                "there is no table '{name}' yet: job {job} has not finished creating it. If its client was \
                 stopped, run the same CREATE TABLE again"
            ));
        }
        let names = self.backend.names().await?;
        let of_client =
            names.iter().find(|of| of.split_once(':').is_some_and(|(_, bare)| bare == name));
        let near = nearest(name, names.iter().map(String::as_str)).filter(|near| *near != name);
        let advice = match (of_client, near, kind) {
            (Some(whole), ..) => format!("did you mean \"{whole}\"?"),
            (_, Some(near), _) if near.to_lowercase() == name => {
                format!("SHOW STREAMS says how to reach {near}")
            }
            (_, Some(near), _) => format!("did you mean {near}?"),
            _ if self.backend.port().is_none() => {
                format!(
                    "without a cluster, tables end with the command, and there are no streams. {FILES}"
                )
            }
            (.., Kind::Table) => {
                format!("SHOW TABLES, SHOW STREAMS and SHOW VIEWS list yours. {FILES}")
            }
            (.., Kind::Snapshot) => "SHOW SNAPSHOTS lists yours".to_owned(),
            (.., Kind::Stream) => "SHOW STREAMS lists yours".to_owned(),
            (.., Kind::View | Kind::PlainView) => "SHOW VIEWS lists yours".to_owned(),
        };
        Ok(format!("there is no {kind} '{name}'; {advice}"))
    }
}
