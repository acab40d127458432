//! `CREATE SNAPSHOT`, `DROP SNAPSHOT`, `SHOW SNAPSHOTS`, and the names of a query at a snapshot.

mod holders;
mod sharing;
mod streams;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use cortado_engine::Type;
use cortado_engine::sql::{AtSnapshot, Settings, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{ObjectKind, Stripes};
use cortado_protocol::limits::NAME_BYTES;
use cortado_protocol::rights::Right;

use super::{Session, Turn};
use crate::answer::Answer;
use crate::error::Error;
use crate::kind::Kind;
use crate::listener::Event;
use crate::rows::Rows;
use crate::snapshot::{Definition, Member, PREFIX, Snapshot, snapshot_name};
use crate::sources::Sources;
use crate::tables::definition_of;

/// How often the tables are listed, while compactions replace their parts, before the streams are copied again.
const LISTINGS: usize = 20;

fn missing(name: &str) -> Error {
    Error::coded(
        SqlState::UNDEFINED_OBJECT,
        format!("there is no snapshot '{name}'; SHOW SNAPSHOTS lists yours"),
    )
}

impl Session {
    pub(super) async fn create_snapshot(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        if_not_exists: bool,
    ) -> Result<Answer, Error> {
        let port = self.backend.port().ok_or_else(|| {
            Error::BadInput("snapshots need a cluster: name its profile with --cluster".to_owned())
        })?;
        port.caller().may(Right::Change)?;
        self.backend.require_catalog().await?;
        if PREFIX.len() + name.len() > NAME_BYTES {
            return Err(Error::BadInput(format!(
                "the name of a snapshot has at most {} bytes",
                NAME_BYTES - PREFIX.len()
            )));
        }
        let all = self.backend.snapshots().await?;
        if all.iter().any(|of| of.name == name && of.owner == port.caller().name) {
            if if_not_exists {
                turn.listener.tell(Event::Note(&format!(
                    "the snapshot '{name}' exists, and stays as it is"
                )));
                return Ok(Answer::Unchanged);
            }
            let message = format!(
                "the snapshot '{name}' exists; choose another name, or DROP SNAPSHOT {name} first"
            );
            return Err(Error::Conflict(SqlState::DUPLICATE_TABLE.tag(message)));
        }
        let previous = match all.iter().rfind(|of| of.owner == port.caller().name) {
            Some(previous) => self.backend.open_snapshot(previous).await?,
            None => Snapshot::default(),
        };
        let turn = Turn { settings: Some(&Settings::default()), ..turn };
        let mut snapshot = Snapshot::default();
        for stream in self.backend.streams().await?.1.with_data() {
            self.copy_stream(turn, &stream, &previous, &mut snapshot).await?;
        }
        self.backend.send(snapshot.parts.iter().map(|part| part.id).collect()).await?;
        for _ in 0..LISTINGS {
            let committed = self.commit_snapshot(name, snapshot.clone()).await;
            self.backend.renew();
            if !committed.as_ref().is_err_and(Error::is_stale) {
                return committed
                    .map(|()| Answer::Defined { kind: Kind::Snapshot, name: name.to_owned() });
            }
        }
        Err(Error::stale())
    }

    /// Adds the tables and the plain views, and commits.
    async fn commit_snapshot(&mut self, name: &str, mut snapshot: Snapshot) -> Result<(), Error> {
        for (_, id) in
            [self.backend.all(ObjectKind::Table).await?, self.backend.all(ObjectKind::View).await?]
                .concat()
        {
            let of = self.backend.object(id, Stripes::NONE).await?;
            let member = Member::new(of.kind.into(), id, &of.owner, &of.name, vec![of.full_name()]);
            match of.kind {
                ObjectKind::View => {
                    let query = Some(self.resolve_query(id).await?.query);
                    snapshot.members.push(Member { query, ..member });
                }
                _ => snapshot.add(member, &self.backend.table(id, Stripes::NONE).await?),
            }
        }
        self.add_earlier_members(&mut snapshot).await?;
        self.backend.put_snapshot(name, snapshot).await?;
        self.backend.commit().await.map(drop)
    }

    /// Adds what the plain views read of other snapshots, because these may be dropped.
    async fn add_earlier_members(&mut self, snapshot: &mut Snapshot) -> Result<(), Error> {
        loop {
            let sources = snapshot
                .members
                .iter_mut()
                .flat_map(|of| &mut of.query)
                .flat_map(|query| query.sources.values_mut());
            let Some((name, earlier, source)) = sources
                .filter_map(|source| {
                    AtSnapshot::of(source)
                        .map(|at| (at.name.to_owned(), at.snapshot.to_owned()))
                        .map(|(name, earlier)| (name, earlier, source))
                })
                .next()
            else {
                return Ok(());
            };
            let alias = format!("{name} of {earlier}");
            source.clone_from(&alias);
            if snapshot.members.iter().all(|of| of.name != alias)
                && let Some(listed) = self.backend.snapshot_named(&earlier).await?
            {
                let other = self.backend.open_snapshot(&listed).await?;
                if let Ok(member) =
                    other.find(&self.backend.me(), AtSnapshot { name: &name, snapshot: &earlier })
                {
                    let (query, full_names) = (member.query_at(&earlier), vec![alias.clone()]);
                    snapshot.add(
                        Member { name: alias, full_names, query, ..member.clone() },
                        &other.table(member, &name),
                    );
                }
            }
        }
    }

    pub(super) async fn drop_snapshot(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        if_exists: bool,
    ) -> Result<Answer, Error> {
        let Some(listed) = self.backend.snapshot_named(name).await? else {
            if_exists.then_some(()).ok_or_else(|| missing(name))?;
            self.backend.transaction().await?.read_names();
            turn.listener.tell(Event::Note(&format!("there is no snapshot '{name}'")));
            return Ok(Answer::Unchanged);
        };
        self.backend.remote()?.port.caller().may_with(Right::Change, &listed.owner)?;
        for (view, id) in self.backend.all(ObjectKind::View).await? {
            let sources = self.backend.query(id).await?.sources;
            if sources
                .values()
                .filter_map(|key| AtSnapshot::of(key))
                .any(|at| at.snapshot == listed.full_name())
            {
                return Err(Error::Conflict(SqlState::DEPENDENTS.tag(format!(
                    "the view '{view}' reads the snapshot; replace or drop the view first"
                ))));
            }
        }
        let transaction = self.backend.transaction().await?;
        transaction.read_names();
        transaction.remove(listed.id);
        let name = if listed.owner == self.backend.me() { listed.name } else { listed.full_name() };
        Ok(Answer::Dropped { kind: Kind::Snapshot, name })
    }

    pub(super) async fn show_snapshots(&mut self) -> Result<Answer, Error> {
        let transaction = self.backend.transaction().await?;
        transaction.read_names();
        let (ids, mut objects) =
            (Vec::from_iter(transaction.objects().map(|of| of.id)), Vec::new());
        for id in ids {
            objects.push(self.backend.object(id, Stripes::NONE).await?);
        }
        let mut holders = BTreeMap::<JobId, usize>::new();
        for content in objects.iter().flat_map(|of| &of.content) {
            content
                .parts
                .iter()
                .map(|part| &part.id)
                .chain(&content.loads)
                .for_each(|id| *holders.entry(*id).or_default() += 1);
        }
        let mut rows = Vec::new();
        for (object, name) in objects.iter().filter_map(|of| Some((of, snapshot_name(of)?))) {
            let Definition { created_ms, members } = definition_of(object)?;
            let parts = object.content.iter().flat_map(|of| &of.parts);
            let own = parts.clone().filter(|part| holders[&part.id] == 1);
            let counts = [
                members as u64,
                parts.map(|part| part.bytes).sum(),
                own.map(|part| part.bytes).sum(),
            ];
            let texts =
                [name.to_owned(), object.owner.clone(), cortado_stream::time_text(created_ms)];
            rows.push((
                created_ms,
                Vec::from_iter(texts.into_iter().chain(counts.map(|of| of.to_string())).map(Some)),
            ));
        }
        rows.sort();
        let texts = ["name", "owner", "created"].map(|name| (name, Type::Text));
        let counts = ["objects", "bytes", "own_bytes"].map(|name| (name, Type::Int));
        Rows::of(
            &self.options.temporary,
            &[texts, counts].concat(),
            rows.into_iter().map(|(_, row)| row),
        )
        .map(Answer::Rows)
    }

    /// Adds a member of a snapshot to the sources of a query.
    pub(super) async fn add_member(
        &mut self,
        turn: Turn<'_>,
        at: AtSnapshot<'_>,
        sources: &mut Sources,
    ) -> Result<(), Error> {
        let listed =
            self.backend.snapshot_named(at.snapshot).await?.ok_or_else(|| missing(at.snapshot))?;
        let snapshot = match sources.snapshots.entry(listed.id) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(place) => place.insert(self.backend.open_snapshot(&listed).await?),
        };
        let (key, full_name) = (at.to_string(), listed.full_name());
        let member = snapshot.find(&self.backend.me(), at)?;
        if let Some(why) = &member.failure {
            return Err(Error::Ended(format!(
                "the snapshot '{}' lacks the view '{}': {why}",
                listed.name, member.name
            )));
        }
        for warning in &member.warnings {
            turn.listener
                .tell(Event::Warning(&format!("at the snapshot '{}', {warning}", listed.name)));
        }
        match member.query_at(&full_name) {
            Some(query) => drop(sources.catalog.queries.insert(key.clone(), query)),
            None => drop(
                sources.catalog.stored.insert(key.clone(), snapshot.table(member, &key).stored()),
            ),
        }
        sources
            .full_names
            .insert(key, AtSnapshot { name: member.full_name(), snapshot: &full_name }.to_string());
        Ok(())
    }
}
