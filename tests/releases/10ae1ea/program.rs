//! A program that is written against the library of release 10ae1ea. It compiles against that release,
//! so it must not change.

use std::path::Path;
use std::sync::Arc;

use cortado::dataset::{self, TableReader};
use cortado::job::{self, PlanSource};
use cortado::local::{self, Options};
use cortado::publish::{self, Source};
use cortado::result::{self, FolderSink};
use cortado::stream::{self, StreamSource};
use cortado::{Cluster, Error, Target, Timing, access, verify};
use cortado_protocol::job::ListedJob;
use cortado_protocol::rights::Role;

const EVENT: &str = r#"{"event_id":"00000000-0000-4000-8000-000000000001","timestamp":"2024-01-20T10:00:00Z","region":"norte","source":"migration.case","schema_version":"1.0","payload":{"case_id":"c1","case_type":"work","status":"pending","origin_country":"Freedonia","application_date":"2024-01-20"}}"#;

fn options() -> Options {
    Options {
        nodes: Some(1),
        replicas: 3,
        min_copies: 2,
        timing: Timing::Auto,
        revive: false,
        allow_chaos: false,
    }
}

/// Starts a cluster in `dir`, and writes the coffee reports of `data` to `out`. Returns the number of
/// rows that were read.
pub(crate) async fn run(dir: &Path, data: &Path, out: &Path) -> Result<u64, Error> {
    let node = local::up(dir, &options()).await?.view.members[0].id;
    assert!(local::up(dir, &Options { nodes: None, ..options() }).await?.started.is_empty());
    assert!(local::up(dir, &Options { nodes: Some(5), ..options() }).await.is_err());
    let cluster = Arc::new(Cluster::new(&Target {
        profile: Some(dir.to_owned()),
        addresses: Vec::new(),
        own_addresses: false,
        patience: None,
        upload_rate: None,
        batch_bytes: None,
    })?);

    let source = PlanSource::load("coffee")?;
    assert!(matches!(dataset::scan(dir, &source.plan), Err(dataset::Error::BadInput(_))));
    let tables = dataset::scan(data, &source.plan)?;
    let spec = Arc::new(job::submit(&cluster, job::new_job_id(), &source, tables).await?);
    job::send_missing(&cluster, &spec, data, &()).await?;
    let status = job::wait(&cluster, &spec, data, &()).await?;
    assert_eq!(status.coordinator, node);
    let mut reader = TableReader::new(data, spec.job, 0, &source.plan.tables()[0], &spec.tables[0]);
    while reader.next_batch()?.is_some() {}
    assert_eq!(status.tables[0].declared, Some(reader.count()));
    assert_eq!(job::list::<ListedJob>(&cluster).await?[0].job, spec.job);
    let mut sink = FolderSink::new(out)?;
    result::fetch(&cluster, spec.job, &result::finished(&status)?, &mut sink).await?;
    assert!(sink.commit()?.iter().any(|file| file.name == result::RECEIPT));
    let verified = verify::verify(&cluster, spec.job, Some(data)).await?;
    assert!(verified.problems.is_empty(), "{:?}", verified.problems);

    count_an_event(&cluster).await?;
    let token = access::make_token(&cluster, "ci", Role::Reader).await?;
    assert_eq!(access::tokens(&cluster).await?[0].id, token.id);
    cluster.close().await;
    local::down(dir, true)?;
    Ok(verified.receipt.tables.iter().map(|table| table.rows_in).sum())
}

async fn count_an_event(cluster: &Arc<Cluster>) -> Result<(), Error> {
    let (job, _) = stream::start(cluster, "events", &StreamSource::load("events", None)?).await?;
    let source = Source::Lines(format!("{EVENT}\n").into());
    let options =
        publish::Options { publisher: "first".into(), backfill: true, disorder_ms: 0, source };
    publish::publish(cluster, job, &options, &()).await?;
    stream::stop(cluster, job).await?;
    let (mut rows, mut after) = (Vec::new(), Default::default());
    loop {
        let page = stream::rows(cluster, job, "analytics.window", after).await?;
        if page.ended && page.rows.is_empty() {
            break;
        }
        rows.extend(page.rows);
        after = page.cursor;
        tokio::time::sleep(stream::POLL_EVERY).await;
    }
    assert_eq!(rows.len(), 1);
    assert_eq!(stream::status(cluster, job).await?.events.counted, 1);
    Ok(())
}
