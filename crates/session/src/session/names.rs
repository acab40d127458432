//! Checks the names of tables, streams and views, and words what is wrong with them.

use cortado_engine::sql::{SqlState, nearest};

use super::{Session, Turn};
use crate::Error;
use crate::answer::Answer;
use crate::backend::Backend;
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
        let Some(found) = self.backend.kind_of(name).await? else { return Ok(true) };
        if let (Kind::Table, Backend::Remote(remote)) = (found, &mut self.backend)
            && let Some(owner) = remote.other_owner(name).await?
        {
            turn.listener.tell(Event::Warning(&format!("the table '{name}' belongs to '{owner}'")));
            if kind != Kind::Table || !if_not_exists && remote.has_catalog().await? {
                return Ok(true);
            }
        }
        let exists = format!("the {found} '{name}' exists");
        let advice = match found {
            _ if found != kind => format!("choose another name for the {kind}"),
            _ if if_not_exists => {
                turn.listener.tell(Event::Note(&format!("{exists}, and stays as it is")));
                return Ok(false);
            }
            Kind::Table => format!("add rows with INSERT INTO {name}"),
            Kind::Stream => format!("change its columns with ALTER STREAM {name}"),
            Kind::View => "choose another name".to_owned(),
        };
        Err(Error::Conflict(
            SqlState::DUPLICATE_TABLE
                .tag(format!("{exists}; {advice}, or DROP {} {name} first", found.keywords())),
        ))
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
            return Err(Error::BadInput(message));
        }
        if !if_exists {
            return Err(Error::BadInput(
                SqlState::UNDEFINED_TABLE.tag(self.missing(kind, name).await?),
            ));
        }
        turn.listener.tell(Event::Note(&format!("there is no {kind} '{name}'")));
        Ok(Answer::Unchanged)
    }

    /// The message for a name that nothing of this kind has.
    pub(super) async fn missing(&mut self, kind: Kind, name: &str) -> Result<String, Error> {
        const FILES: &str = "Files stand in single quotes: FROM 'sales.csv'";
        if let (Kind::Table, Backend::Remote(remote)) = (kind, &mut self.backend)
            && let Some(job) = remote.unfinished(name).await?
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
            (_, Some(near), _) => format!("did you mean {near}?"),
            _ if self.backend.port().is_none() => {
                format!(
                    "without a cluster, tables end with the command, and there are no streams. {FILES}"
                )
            }
            (.., Kind::Table) => {
                format!("SHOW TABLES, SHOW STREAMS and SHOW VIEWS list yours. {FILES}")
            }
            (.., Kind::Stream) => "SHOW STREAMS lists yours".to_owned(),
            (.., Kind::View) => "SHOW VIEWS lists yours".to_owned(),
        };
        Ok(format!("there is no {kind} '{name}'; {advice}"))
    }
}
