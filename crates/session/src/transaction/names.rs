//! What a name stands for. Each owner has names of its own, and `OWNER:NAME` reaches those of another one.

use cortado_engine::sql::{HIDDEN, PUBLIC, nearest};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Object, ObjectKind};
use cortado_sdk::{Error, requests};

use super::Transaction;
use crate::Kind;
use crate::views::named::NamedView;

impl Transaction {
    /// The objects that statements can name.
    async fn listed(&mut self) -> Result<impl Iterator<Item = &Object>, Error> {
        Ok(self.catalog().await?.objects().filter(|object| !object.name.starts_with(HIDDEN)))
    }

    /// The object of the catalog with a name, or the beginning of one, without its content. The caller's own comes first.
    pub(crate) async fn named(&mut self, name: &str) -> Result<Option<Object>, Error> {
        let name = name.strip_prefix(PUBLIC).unwrap_or(name);
        let (me, is_qualified) = (self.me(), |object: &Object| {
            name.split_once(':') == Some((&object.owner, &object.name))
        });
        let catalog = &*self.catalog().await?;
        let qualified = name
            .split_once(':')
            .into_iter()
            .flat_map(|(_, bare)| catalog.named(bare))
            .filter(|object| is_qualified(object));
        let named =
            catalog.named(name).chain(qualified).filter(|object| !object.name.starts_with(HIDDEN));
        let best = named.max_by_key(|object| {
            (object.owner == me && object.name == name, is_qualified(object), object.exists)
        });
        Ok(best.map(|object| Object {
            name: object.name.clone(),
            owner: object.owner.clone(),
            content: None,
            ..*object
        }))
    }

    /// What a statement means by a name: a temporary table, or else like [`Transaction::resolve_public`].
    pub(crate) async fn resolve(&mut self, name: &str) -> Result<Option<Object>, Error> {
        match self.temporary().named(name) {
            Some(table) => Ok(Some(table.clone())),
            None => self.resolve_public(name).await,
        }
    }

    /// Like [`Transaction::named`], unless a stream or a materialized view hides it.
    ///
    /// # Errors
    /// If several owners have given that name, and the caller is none of them.
    pub(crate) async fn resolve_public(&mut self, name: &str) -> Result<Option<Object>, Error> {
        let name = name.strip_prefix(PUBLIC).unwrap_or(name);
        let found = self.named(name).await?;
        if found.as_ref().is_none_or(|object| object.owner == self.me()) {
            return Ok(found);
        }
        if matches!(self.public_kind_of(name).await?, Some(Kind::Stream | Kind::View)) {
            return Ok(None);
        }
        let named = self.catalog().await?.named(name).filter(|object| object.exists);
        let mut owners = Vec::from_iter(named.map(|object| format!("\"{}:{name}\"", object.owner)));
        owners.sort();
        match owners.len() {
            0 | 1 => Ok(found),
            _ => Err(Error::bad_input(format!(
                "several owners have a table '{name}'; write {}",
                owners.join(" or ")
            ))),
        }
    }

    /// What kind of thing a statement means by a name.
    pub(crate) async fn kind_of(&mut self, name: &str) -> Result<Option<Kind>, Error> {
        match self.temporary().named(name) {
            Some(_) => Ok(Some(Kind::Table)),
            None => self.public_kind_of(name).await,
        }
    }

    /// A client can give its table the name of a stream or a view that it does not see. So a table comes first only for
    /// its owner, and last for all others.
    pub(crate) async fn public_kind_of(&mut self, name: &str) -> Result<Option<Kind>, Error> {
        let found = self.named(name).await?.filter(|object| object.exists);
        let kind = found.as_ref().map(|object| object.kind.into());
        if self.remote.is_none() || found.is_some_and(|object| object.owner == self.me()) {
            return Ok(kind);
        }
        let (_, directory) = self.streams().await?;
        if directory.stream(name).is_some() {
            return Ok(Some(Kind::Stream));
        }
        Ok(directory.view(name).map(|_| Kind::View).or(kind))
    }

    /// The objects of a kind, ordered by name, each with its shortest name.
    pub(crate) async fn all(&mut self, kind: ObjectKind) -> Result<Vec<(String, JobId)>, Error> {
        let (me, mut names) = (self.me(), Vec::new());
        let mut listed = Vec::from_iter(self.listed().await?);
        listed.sort_by_key(|object| (&object.name, &object.owner));
        for alike in listed.chunk_by(|a, b| a.name == b.name) {
            for object in alike.iter().filter(|object| object.exists && object.kind == kind) {
                let is_short = alike.len() == 1 || object.owner == me;
                let name = if is_short { object.name.clone() } else { object.full_name() };
                names.push((name, object.id));
            }
        }
        Ok(names)
    }

    /// The names of all tables, streams and views.
    pub(crate) async fn names(&mut self) -> Result<Vec<String>, Error> {
        let all = [self.all(ObjectKind::Table).await?, self.all(ObjectKind::View).await?];
        let mut names = Vec::from_iter(all.into_iter().flatten().map(|(name, _)| name));
        names.extend(self.temporary().objects().map(|table| table.name.clone()));
        if self.remote.is_some() {
            let (_, directory) = self.streams().await?;
            names.extend(directory.streams().into_iter().map(|stream| stream.name));
            names.extend(directory.views().iter().map(NamedView::name));
        }
        Ok(names)
    }

    /// The message for a name that nothing of this kind has.
    pub(crate) async fn missing_message(
        &mut self,
        kind: Kind,
        name: &str,
    ) -> Result<String, Error> {
        const FILES: &str = "Files stand in single quotes: FROM 'sales.csv'";
        if kind == Kind::Table
            && let Some(job) = self.unfinished(name).await?
        {
            return Ok(format!(
                "there is no table '{name}' yet: job {job} has not finished creating it. If its client was \
             stopped, run the same CREATE TABLE again"
            ));
        }
        let names = self.names().await?;
        let of_client =
            names.iter().find(|full| full.split_once(':').is_some_and(|(_, bare)| bare == name));
        let near = nearest(name, names.iter().map(String::as_str)).filter(|near| *near != name);
        let advice = match (of_client, near, kind) {
            (Some(whole), ..) => format!("did you mean \"{whole}\"?"),
            (_, Some(near), _) if near.to_lowercase() == name => {
                format!("SHOW STREAMS says how to reach {near}")
            }
            (_, Some(near), _) => format!("did you mean {near}?"),
            _ if self.port().is_none() => {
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

    /// The load that has begun to create a table, and has not ended.
    pub(crate) async fn unfinished(&mut self, name: &str) -> Result<Option<JobId>, Error> {
        let Some(table) = self.named(name).await?.filter(|object| !object.exists) else {
            return Ok(None);
        };
        let state = requests::state(&*self.remote()?.port, table.id).await?;
        Ok(state.filter(|state| !state.is_final()).map(|_| table.id))
    }
}
