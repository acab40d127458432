//! A job that commits without its session must not rest on a list that had no leader.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::Type;
use cortado_engine::sql::StoredColumn;
use cortado_protocol::catalog::{CatalogRequest, Content, Listing, Object, Objects};
use cortado_protocol::client::{ClientRequest, ClientResponse, ClusterView};
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::Error;
use cortado_session::{Observer, Options, OwnFiles, Port, Reply, Requests, Session};

use crate::bench::{Bench, run};

/// A cluster that gives some lists, the last one first, and takes no job.
struct Lists {
    caller: Caller,
    lists: Mutex<Vec<Objects>>,
    /// The versions of the jobs that it was offered.
    offered: Mutex<Vec<u64>>,
}

fn refusal<'a, T>() -> Reply<'a, T> {
    Box::pin(async { Err(Error::forbidden("no jobs")) })
}

impl Requests for Lists {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        if matches!(request, ClientRequest::Catalog(CatalogRequest::Transact(..))) {
            return Box::pin(async { Err(Error::unreachable("no leader")) });
        }
        if !matches!(request, ClientRequest::Catalog(CatalogRequest::Read { .. })) {
            self.offered.lock().unwrap().extend(request.job().map(|job| job.version()));
            return refusal();
        }
        let mut lists = self.lists.lock().unwrap();
        let list = if lists.len() > 1 { lists.pop() } else { lists.last().cloned() };
        let listing = Listing { objects: list.unwrap(), ..Listing::default() };
        Box::pin(async { Ok((ClientResponse::Listing(listing), Bytes::new())) })
    }

    fn formed_view(&self) -> Reply<'_, ClusterView> {
        let view = ClusterView {
            cluster: String::new(),
            answered_by: "node-1".parse().unwrap(),
            replicas: 2,
            min_copies: 2,
            slots: 4,
            expected_nodes: 2,
            formed: true,
            members: Vec::new(),
            supervisor: None,
            crash_looping: Vec::new(),
            overdue: None,
            terms: Default::default(),
            pg_addrs: Default::default(),
            catalog: None,
            tolerance: Default::default(),
        };
        Box::pin(async { Ok(view) })
    }

    fn caller(&self) -> &Caller {
        &self.caller
    }

    fn patience(&self) -> Duration {
        Duration::ZERO
    }
}

impl Port for Lists {
    fn upload<'a>(
        &'a self,
        _: &'a Arc<JobSpec>,
        _: &'a Path,
        _: &'a dyn Observer,
    ) -> Reply<'a, ()> {
        refusal()
    }

    fn wait<'a>(
        &'a self,
        _: &'a Arc<JobSpec>,
        _: &'a Path,
        _: &'a dyn Observer,
    ) -> Reply<'a, JobStatus> {
        refusal()
    }

    fn can_resume(&self) -> bool {
        true
    }
}

fn table(not_null: bool) -> Object {
    let mut column = StoredColumn::new("n", Type::Int);
    column.constraints.not_null = not_null;
    let definition = serde_json::json!({ "columns": [column], "began_empty": false }).to_string();
    let content = Some(Content { definition, ..Content::default() });
    Object { name: "t".into(), owner: "me".into(), exists: true, content, ..Object::default() }
}

#[tokio::test]
async fn a_load_and_a_resumable_insert_wait_for_a_list_with_a_leader() {
    let bench = Bench::with(&[("new.csv", "n\n1\n")]);
    // A column without nulls needs more than a load.
    for not_null in [false, true] {
        let list = |version, is_provisional| Objects {
            version,
            is_provisional,
            objects: vec![table(not_null)],
            names: Vec::new(),
        };
        for (lists, offered, error) in [
            (vec![list(9, true)], &[][..], "no leader"),
            (vec![list(8, false), list(9, true)], &[8], "no jobs"),
        ] {
            let cluster = Arc::new(Lists {
                caller: Caller::new("me", Role::Client),
                lists: lists.into(),
                offered: Mutex::default(),
            });
            let options = Options { data: bench.folder.path().into(), ..Options::default() };
            let mut session =
                Session::new(cluster.clone(), Arc::new(OwnFiles), Arc::default(), options);
            let failure = run(&mut session, "INSERT INTO t FROM 'new.csv'", &()).await.unwrap_err();
            assert!(failure.to_string().contains(error), "{failure}");
            assert_eq!(*cluster.offered.lock().unwrap(), offered);
        }
    }
}
