//! Snapshots and backups. What is read from them later must be what queries could have seen while they were made.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use cortado_backup::{Repository, Selection, Watcher};
use cortado_protocol::Rules;
use cortado_protocol::job::ListedJob;
use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::publisher::{Events, Line, Live, LiveOptions, Naming};
use cortado_sdk::upload::PublisherPort;
use cortado_sdk::{Error, requests, terms};
use cortado_session::inside::Inside;
use cortado_session::{Script, Session};
use cortado_stream::StreamPlan;
use tempfile::TempDir;

use super::answer::Answer;
use super::events::{self, OnEvents, STREAMS};
use super::script::{self, Scope};
use super::serial::{Effect, Observed};
use crate::hosted::{Connection, SessionPort, elapsed};

/// When a snapshot or a backup was made, and the scope of its writer, if that has streams.
struct Moment {
    during: RangeInclusive<Duration>,
    scope: Option<Scope>,
}

impl Moment {
    /// Reads all objects, each name followed by `clause`.
    async fn read(&self, session: &mut Session, clause: &str) -> Result<Vec<Observed>, Error> {
        let mut answers = Vec::new();
        let of_meters = self.scope.into_iter().flat_map(script::read_meters);
        for read in script::read_tables().into_iter().chain(of_meters) {
            let answer = Answer::of(execute(session, &(read.sql() + clause)).await)?;
            answers.push((read, answer));
        }
        Ok(vec![Observed { during: self.during.clone(), answers, effect: Effect::None }])
    }
}

async fn execute(session: &mut Session, sql: &str) -> Result<cortado_session::Answer, Error> {
    Box::pin(session.execute(&Script::parse(sql)?, 0, &())).await
}

/// Creates a snapshot, reads it while others go on writing, and drops it.
pub(super) async fn snapshot(
    session: &mut Session,
    scope: Option<Scope>,
) -> Result<Vec<Observed>, Error> {
    let (name, began) = (format!("s{}", terms::random()), elapsed());
    execute(session, &format!("CREATE SNAPSHOT {name}")).await?;
    let moment = Moment { during: began..=elapsed(), scope };
    let seen = moment.read(session, &format!(" AT (SNAPSHOT => '{name}')")).await?;
    execute(session, &format!("DROP SNAPSHOT {name}")).await.map(|_| seen)
}

/// A backup of the whole cluster.
pub(crate) struct Backup {
    folder: TempDir,
    moment: Moment,
}

impl Backup {
    pub(super) async fn create(
        connection: Arc<Connection>,
        scope: Option<Scope>,
    ) -> Result<Self, Error> {
        let folder =
            TempDir::new().map_err(|source| Error::io("create", "a folder".as_ref(), source))?;
        let (target, all) =
            (Repository::at(&folder.path().to_string_lossy())?, Selection::default());
        let ((admin, mut session), began) = (operator(connection), elapsed());
        Box::pin(cortado_backup::create(&admin, &mut session, &target, &all, &Traced)).await?;
        Ok(Self { folder, moment: Moment { during: began..=elapsed(), scope } })
    }

    /// Restores it into a new cluster, and reads what an owner has there, before and after retries. A repeat skips what exists.
    pub(super) async fn restore(
        &self,
        connection: Arc<Connection>,
        owner: Caller,
        is_repeat: bool,
    ) -> Result<Vec<Observed>, Error> {
        let source = Repository::at(&self.folder.path().to_string_lossy())?;
        let ((admin, mut session), all) = (operator(connection), Selection::default());
        Box::pin(cortado_backup::restore(
            &admin,
            &mut session,
            (&source, None),
            &all,
            is_repeat,
            &Traced,
        ))
        .await?;
        let owner = admin.acting_as(owner);
        let mut session = SessionPort::new(owner.clone()).into_session();
        let mut seen = self.moment.read(&mut session, "").await?;
        if self.moment.scope.is_some() {
            Box::pin(resend(owner, &mut session)).await?;
            seen.extend(self.moment.read(&mut session, "").await?);
        }
        Ok(seen)
    }
}

/// Posts the id of each kept event again, with another time and another cost. None of these may count.
async fn resend(owner: Inside, session: &mut Session) -> Result<(), Error> {
    for stream in requests::jobs::<ListedJob>(&owner).await?.jobs {
        let Some(name) = STREAMS.into_iter().find(|name| stream.is_stream && *name == stream.plan)
        else {
            continue;
        };
        let Answer::Rows(kept) = Answer::of(execute(session, &OnEvents::Select.sql(name)).await)?
        else {
            continue;
        };
        let text = requests::spec(&owner, stream.job).await?.plan_toml;
        let (plan, mut events) =
            (StreamPlan::parse(&text).expect("a node took the plan"), Events::default());
        for text in kept.iter().map(events::retry) {
            events.push(Line::new(&plan, Rules::NEWEST, text.as_bytes()));
        }
        let options = LiveOptions {
            name: "retries".to_owned(),
            naming: Naming::Numbered,
            backfill: true,
            disorder_ms: 0,
        };
        let mut live =
            Live::new(PublisherPort::new(Arc::new(owner.clone()), stream.job, &()), plan, options);
        live.send(&events).await?;
        live.end().await?;
    }
    Ok(())
}

fn operator(connection: Arc<Connection>) -> (Inside, Session) {
    let admin = Inside::new(connection, Caller::new("operator", Role::Admin));
    let admin = admin.with_patience(Duration::from_secs(10));
    (admin.clone(), SessionPort::new(admin).into_session())
}

struct Traced;

impl Watcher for Traced {
    fn progress(&self, _: usize, _: usize, _: u64) {}

    fn warn(&self, warning: &str) {
        tracing::trace!("{warning}");
    }
}
