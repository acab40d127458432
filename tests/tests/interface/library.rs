//! The crate `cortado` keeps what `library.txt` lists for the last release. The compiler checks that: [`promises`] uses
//! each item with the types of its line.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use cortado::job::{self, PlanSource};
use cortado::sql::{Answer, Options, Reading, Rows, Session};
use cortado::{Cluster, Error, Observer, Target, dataset, publish, stream};
use cortado_protocol::JobId;
use cortado_protocol::job::{JobSpec, JobStatus, TableFiles};
use cortado_protocol::stream::Cursor;
use tests::cluster::{Coffee, Shape, wait_for};

use super::record::Release;

/// A value for code that never runs.
fn any<T>() -> T {
    unreachable!()
}

#[expect(dead_code, reason = "it only has to compile")]
async fn promises() {
    fn has_traits()
    where
        Cluster: cortado_sdk::upload::Port + cortado_sdk::Requests,
        Error: std::error::Error + From<cortado_dataset::Error>,
        Target: Clone + Debug + Default,
        Options: Clone + Debug + Default,
        Answer: Debug,
        Rows: Debug,
    {
    }
    const fn exit_code(error: &Error) -> u8 {
        error.exit_code()
    }

    // Connect.
    let _: fn(&Path) -> Result<Cluster, Error> = Cluster::from_folder;
    let _: fn(&Target) -> Result<Cluster, Error> = Cluster::new;
    let () = Cluster::close(any::<&Cluster>()).await;
    let _ = Target {
        addresses: any::<Vec<String>>(),
        batch_bytes: any::<Option<usize>>(),
        own_addresses: any::<bool>(),
        patience: any::<Option<Duration>>(),
        profile: any::<Option<PathBuf>>(),
        upload_rate: any::<Option<NonZeroU64>>(),
    };

    // Run a job.
    let (cluster, shared, observer): (&Cluster, &Arc<Cluster>, &dyn Observer) = any();
    let (id, source, files): (JobId, &PlanSource, Vec<TableFiles>) = any();
    let (spec, root): (&Arc<JobSpec>, &Path) = any();
    let _: fn(&str) -> Result<PlanSource, Error> = PlanSource::load;
    let _: fn() -> JobId = job::new_job_id;
    let _: Result<JobSpec, Error> = job::submit(cluster, id, source, files).await;
    let _: Result<JobStatus, Error> = job::wait(shared, spec, root, observer).await;

    // Publish and follow.
    let (text, options, cursor): (&str, &publish::Options, Cursor) = any();
    let _: Result<(), Error> = publish::publish(shared, id, options, observer).await;
    let _: Result<JobId, Error> = stream::find(cluster, text).await;
    let _: Result<stream::Rows, Error> = stream::rows(cluster, id, text, cursor).await;

    // Run SQL.
    let _ = Options {
        data: any::<PathBuf>(),
        detach: any::<bool>(),
        memory: any::<usize>(),
        parameters: Vec::new(),
        read: any::<Vec<Reading>>(),
        temporary: any::<PathBuf>(),
        types: any::<Vec<(String, String)>>(),
    };
    let _: fn(Arc<Cluster>, Options) -> Session = Session::new;
    let _: fn(Options) -> Session = Session::in_process;
    let _: fn(Session, Option<String>) -> Session = Session::idempotent;
    let _: fn(Session, bool) -> Session = Session::keeping;
    let _: fn(&Session) -> Vec<String> = Session::warnings;
    let _: Result<Answer, Error> = Session::run(any::<&mut Session>(), text).await;
    let _ = [
        Answer::Rows(any::<Rows>()),
        Answer::Copy { rows: any::<Rows>(), to: any::<String>() },
        Answer::Deleted { rows: any::<u64>(), table: any::<String>() },
        Answer::Inserted { rows: any::<u64>(), table: any::<String>() },
        Answer::Updated { rows: any::<u64>(), table: any::<String>() },
    ];
    let _ = (serde_json::to_string(any::<&Answer>()), serde_json::from_str::<Answer>(text));
    let Rows { count, digits, .. } = any();
    let _: (u64, BTreeMap<usize, u8>) = (count, digits);
    let _: fn(&Rows) -> Result<String, Error> = Rows::csv;
    let _: fn(&Rows) -> &Path = Rows::path;
}

#[test]
fn each_item_of_the_record_is_named_here() {
    let words = |text| str::split(text, |c: char| !c.is_alphanumeric() && c != '_');
    let (named, record) =
        (Vec::from_iter(words(include_str!("library.rs"))), Release::last().read("library"));
    for line in &record {
        let (item, _) = line.split_once(": ").unwrap();
        assert!(words(item).all(|word| word == "0" || named.contains(&word)), "{line}");
    }
}

#[test]
fn a_program_runs_a_job_publishes_and_follows() {
    let (nodes, coffee) = (tests::cluster::Cluster::up(1), Coffee::new(Shape::TINY));
    let (reports, events) = (nodes.path("reports"), nodes.path("events.ndjson"));
    std::fs::write(&events, "{\"id\": \"a\", \"tokens\": 1200}\n{\"id\": \"b\", \"tokens\": 34}\n")
        .unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let cluster = Arc::new(Cluster::from_folder(&nodes.dir()).unwrap());
    let work = async {
        let (source, data) = (PlanSource::load("coffee")?, coffee.dir());
        let files = dataset::scan(data, &source.plan)?;
        let spec = Arc::new(job::submit(&cluster, job::new_job_id(), &source, files).await?);
        job::send_missing(&cluster, &spec, data, &()).await?;
        job::download(&cluster, &job::wait(&cluster, &spec, data, &()).await?, &reports).await?;

        let meter = "CREATE STREAM usage (id text PRIMARY KEY, time timestamp DEFAULT now(), tokens bigint);
                     CREATE MATERIALIZED VIEW totals AS SELECT sum(tokens) AS tokens FROM usage";
        Session::new(Arc::clone(&cluster), Options::default()).run(meter).await?;
        assert_eq!(stream::find(&cluster, "other").await.unwrap_err().exit_code(), 3);
        let (usage, source) =
            (stream::find(&cluster, "usage").await?, publish::Source::File(events));
        let options = publish::Options {
            publisher: "import".into(),
            backfill: false,
            disorder_ms: 0,
            source,
        };
        publish::publish(&cluster, usage, &options, &()).await.map(|()| usage)
    };
    let usage = runtime.block_on(work).unwrap();
    coffee.check_reports(&reports);
    wait_for("the view's row", 30, || {
        let page = runtime.block_on(stream::rows(&cluster, usage, "totals", Cursor::default()));
        page.unwrap().rows.iter().any(|row| row.json.contains("\"tokens\":1234")).then_some(())
    });
}
