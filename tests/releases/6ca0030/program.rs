//! A program that is written against the library of release 6ca0030. It compiles against that release,
//! so it must not change.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cortado::job::{self, PlanSource};
use cortado::local::{self, Folder, Options, ProcessId};
use cortado::result::{self, FolderSink};
use cortado::{Cluster, Error, Observer, Progress, TableWork, Target, Timing, dataset, verify};
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientRequest, ClientResponse};

/// Counts the bytes that the cluster has acknowledged.
struct Durable(AtomicU64);

impl Observer for Durable {
    fn note(&self, progress: Progress<'_>) {
        if let Progress::Durable { bytes, .. } = progress {
            self.0.fetch_add(bytes, Ordering::Relaxed);
        }
    }
}

/// Starts a cluster in `dir`, and writes the coffee reports of `data` to `out`. Returns the number of
/// rows that were read.
pub(crate) async fn run(dir: &Path, data: &Path, out: &Path) -> Result<u64, Error> {
    let options = Options {
        nodes: 1,
        replicas: 3,
        min_copies: 2,
        timing: Timing::Auto,
        revive: false,
        allow_chaos: false,
    };
    let node = local::up(dir, &options).await?.view.members[0].id;
    // A cluster that exists keeps its size.
    assert_eq!(local::up(dir, &Options { nodes: 5, ..options }).await?.durability.nodes, 1);
    let process = Folder::open(dir)?.node(node)?.process().expect("the node runs");
    let file = dir.join("watched.toml");
    process.save(&file).map_err(|error| Error::io("write", &file, error))?;
    assert_eq!(ProcessId::load(&file), Some(process));

    let target = Target { profile: Some(dir.to_owned()), ..Target::default() };
    let cluster = Arc::new(Cluster::new(&target)?);
    let source = PlanSource::load("coffee")?;
    assert!(source.plan.slot_of_key(b"key", 4).0 < 4);
    assert_eq!(dataset::scan(dir, &source.plan).err().map(|error| error.exit_code()), Some(2));
    let tables = dataset::scan(data, &source.plan)?;
    let first = &tables[0].files[0];
    assert_eq!(serde_json::json!(first)["header"][0], first.header[0]);
    let work = (0..tables.len() as u16).map(|table| TableWork { table, ..TableWork::default() });
    let spec = Arc::new(job::submit(&cluster, JobId(42), &source, tables).await?);
    let durable = Durable(AtomicU64::new(0));
    cortado::upload(&cluster, data, &spec, work.collect(), &durable).await?;
    assert!(durable.0.into_inner() > 0);

    let status = job::wait(&cluster, &spec, data, &()).await?;
    assert_eq!(status.home, node);
    match cluster.request(&ClientRequest::Jobs).await?.0 {
        ClientResponse::Jobs(jobs) => assert_eq!((jobs[0].job, jobs[0].home), (spec.job, node)),
        other => panic!("{other:?} is no list of jobs"),
    }
    let mut sink = FolderSink::new(out)?;
    result::fetch(&cluster, spec.job, &result::finished(&status)?, &mut sink).await?;
    sink.commit()?;
    let verified = verify::verify(&cluster, spec.job, Some(data)).await?;
    assert!(verified.problems.is_empty(), "{:?}", verified.problems);
    local::down(dir, true)?;
    Ok(verified.receipt.tables.iter().map(|table| table.rows_in).sum())
}
