//! What a name stands for. Each owner has names of its own, and `OWNER:NAME` reaches those of another one. A name in a schema
//! is the same for all.

use std::borrow::Cow;

use cortado_engine::sql::{HIDDEN, NamedQuery, PUBLIC, SqlState, TEMPORARY, nearest};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Object, ObjectKind, schema_of};
use cortado_sdk::{Error, requests};

use super::Transaction;
use super::relation::Relation;
use crate::Kind;
use crate::tables::without_content;
use crate::views::directory::Directory;
use crate::views::named::NamedView;
use cortado_rights::{Access, Target};

impl Transaction {
    /// The name in the first schema of a search path that has it.
    pub(crate) async fn in_path<'n>(
        &mut self,
        path: Option<&[&str]>,
        name: &'n str,
    ) -> Result<Cow<'n, str>, Error> {
        let is_bare =
            || !name.contains(['.', ':', '#', HIDDEN]) && self.temporary().named(name).is_none();
        let Some(path) = path.filter(|_| is_bare()) else { return Ok(name.into()) };
        let candidates = self.in_each(path, name).await?;
        for candidate in &candidates {
            if self.public_kind_of(candidate).await?.is_some() {
                return Ok(candidate.clone().into());
            }
        }
        let last = candidates.iter().find(|candidate| *candidate == name).or(candidates.first());
        let none = || {
            format!(
                "there is no table '{name}', because the search_path has no schema that you may use"
            )
        };
        Ok(last.ok_or_else(|| Error::coded(SqlState::UNDEFINED_TABLE, none()))?.clone().into())
    }

    /// A name as it would be in each schema of a search path that the caller may use.
    pub(crate) async fn in_each(
        &mut self,
        path: &[&str],
        name: &str,
    ) -> Result<Vec<String>, Error> {
        let access = self.access().await?;
        let schemas = access.searched(path);
        let within =
            |schema| if schema == "public" { name.to_owned() } else { format!("{schema}.{name}") };
        Ok(schemas.into_iter().map(within).collect())
    }

    /// The object of the catalog with a name, or the beginning of one, without its content. The caller's own comes first.
    pub(crate) async fn named(&mut self, name: &str) -> Result<Option<Object>, Error> {
        let name = name.strip_prefix(PUBLIC).unwrap_or(name);
        let access = self.access().await?;
        let is_qualified =
            |object: &Object| name.split_once(':') == Some((&object.owner, &object.name));
        let catalog = &*self.catalog().await?;
        let qualified = name
            .split_once(':')
            .into_iter()
            .flat_map(|(_, bare)| catalog.named(bare))
            .filter(|object| is_qualified(object));
        let named = catalog
            .named(name)
            .chain(qualified)
            .filter(|object| !object.name.starts_with(HIDDEN) && access.finds((*object).into()));
        let best = named.max_by_key(|object| {
            (
                object.owner == access.name() && object.name == name,
                is_qualified(object),
                object.exists,
            )
        });
        Ok(best.map(without_content))
    }

    /// What a statement means by a name: a temporary table, or else like [`Transaction::resolve_public`].
    pub(crate) async fn resolve(&mut self, name: &str) -> Result<Option<Object>, Error> {
        match self.temporary().named(name) {
            Some(table) => Ok(Some(table.clone())),
            None => self.resolve_public(name).await,
        }
    }

    /// The same, if that is a table whose creation has ended.
    pub(crate) async fn resolve_table(&mut self, name: &str) -> Result<Option<Object>, Error> {
        Ok(self.resolve(name).await?.filter(|own| own.exists && own.kind == ObjectKind::Table))
    }

    /// Like [`Transaction::named`], unless a stream or a materialized view hides it.
    ///
    /// # Errors
    /// If several owners have given that name, and the caller is none of them.
    pub(crate) async fn resolve_public(&mut self, name: &str) -> Result<Option<Object>, Error> {
        let name = name.strip_prefix(PUBLIC).unwrap_or(name);
        let (found, access) = (self.named(name).await?, self.access().await?);
        if found.as_ref().is_none_or(|object| object.owner == access.name()) {
            return Ok(found);
        }
        if matches!(self.public_kind_of(name).await?, Some(Kind::Stream | Kind::View)) {
            return Ok(None);
        }
        let named = self
            .catalog()
            .await?
            .named(name)
            .filter(|object| object.exists && access.finds((*object).into()));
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
            Some(object) => Ok(Some(object.kind.into())),
            None => self.public_kind_of(name).await,
        }
    }

    /// A client can give its table the name of a stream or a view that it does not see. So a table comes first only for
    /// its owner, and last for all others.
    pub(crate) async fn public_kind_of(&mut self, name: &str) -> Result<Option<Kind>, Error> {
        let found = self.named(name).await?.filter(|object| object.exists);
        let kind = found.as_ref().map(|object| object.kind.into());
        let access = self.access().await?;
        if self.remote.is_none() || found.is_some_and(|object| object.owner == access.name()) {
            return Ok(kind);
        }
        let (_, directory) = self.streams().await?;
        if directory.stream(name).is_some() {
            return Ok(Some(Kind::Stream));
        }
        Ok(directory.view(name).map(|_| Kind::View).or(kind))
    }

    /// What a statement means by a name, unless that is a temporary table.
    pub(crate) async fn relation(&mut self, name: &str) -> Result<Option<Relation>, Error> {
        Ok(match self.public_kind_of(name).await? {
            Some(Kind::Stream) => self.streams().await?.1.stream(name).map(Relation::Stream),
            Some(Kind::View) => self.streams().await?.1.view(name).map(Relation::View),
            Some(_) => self.resolve_public(name).await?.map(Relation::Object),
            None => None,
        })
    }

    /// All tables, streams and views in a schema, whatever the caller's rights to them. Those in `public` are the caller's own.
    pub(crate) async fn relations_in(&mut self, schema: &str) -> Result<Vec<Relation>, Error> {
        let (access, catalog) = (self.access().await?, self.catalog().await?);
        catalog.read_names();
        let is_inside = |target: Target<'_>| match access.rights.schema_of(target.name) {
            Some((own, _)) => own == schema,
            None => schema == "public" && target.keeper == access.name(),
        };
        let objects = catalog.objects().filter(|object| {
            object.exists && !object.name.starts_with(HIDDEN) && is_inside((*object).into())
        });
        let mut all = Vec::from_iter(objects.cloned().map(Relation::Object));
        let directory = Directory::new(access.clone(), catalog.names()).inspected();
        let streams = directory.streams().into_iter().map(Relation::Stream);
        let views = directory.views().into_iter().map(Relation::View);
        all.extend(streams.chain(views).filter(|relation| is_inside(relation.target())));
        Ok(all)
    }

    /// The objects of a kind that the caller's lists show, ordered by name, each with its shortest name.
    pub(crate) async fn all(&mut self, kind: ObjectKind) -> Result<Vec<(String, JobId)>, Error> {
        self.all_that(kind, Access::lists).await
    }

    /// The plain views that no statement of the caller may break: those that it lists, and those that others share.
    pub(crate) async fn dependents(&mut self) -> Result<Vec<(String, JobId)>, Error> {
        let reads_schema =
            |view: NamedQuery| view.sources.values().any(|source| schema_of(source).is_some());
        let (access, mut all) = (self.access().await?, Vec::new());
        let has_schemas = !access.rights.schemas.is_empty();
        let is_known =
            |access: &Access, view: Target<'_>| access.lists(view) || access.rights.is_shared(view);
        for (name, id) in self
            .all_that(ObjectKind::View, |access, view| has_schemas || is_known(access, view))
            .await?
        {
            let listed = self.catalog().await?.object(id).map(Target::from);
            if listed.is_some_and(|view| is_known(&access, view))
                || self.query(id).await.is_ok_and(reads_schema)
            {
                all.push((name, id));
            }
        }
        Ok(all)
    }

    /// Like [`Transaction::all`], for other objects.
    pub(crate) async fn all_that(
        &mut self,
        kind: ObjectKind,
        is_wanted: impl Fn(&Access, Target<'_>) -> bool,
    ) -> Result<Vec<(String, JobId)>, Error> {
        let (me, access, mut names) = (self.me(), self.access().await?, Vec::new());
        let listed = self.catalog().await?.objects().filter(|object| {
            !object.name.starts_with(HIDDEN) && is_wanted(&access, (*object).into())
        });
        let mut listed = Vec::from_iter(listed);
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

    /// Checks that the caller may learn that a name stands for nothing.
    pub(crate) async fn check_missing(&mut self, name: &str) -> Result<(), Error> {
        Ok(self.access().await?.check_usage(name)?)
    }

    /// Fails because nothing of this kind has a name.
    pub(crate) async fn undefined<T>(&mut self, kind: Kind, name: &str) -> Result<T, Error> {
        Err(Error::coded(SqlState::UNDEFINED_TABLE, self.missing_message(kind, name).await?))
    }

    /// The message for a name that nothing of this kind has.
    pub(crate) async fn missing_message(
        &mut self,
        kind: Kind,
        name: &str,
    ) -> Result<String, Error> {
        const FILES: &str = "Files stand in single quotes: FROM 'sales.csv'";
        self.check_missing(name).await?;
        if let Some(schema) =
            schema_of(name).filter(|_| !name.starts_with(TEMPORARY) && !name.starts_with(PUBLIC))
            && !["pg_catalog", "information_schema"].contains(&schema)
            && !self.access().await?.rights.schemas.contains_key(schema)
        {
            return Ok(format!(
                "there is no schema '{schema}', so {name} is no {kind}; write files in quotes: '{name}'"
            ));
        }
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
