//! Datasets over HTTP: files that programs send to a node, and jobs that read them there.

use std::io::Write;
use std::net::{Shutdown, TcpStream};
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tests::cluster::{Answer, Cluster, Coffee, Http, Shape, path_text, wait_for};
use tests::packages::Python;

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        refusals_name_the_version_of_tus,
        unreadable_files_are_reported_and_harm_no_node,
        a_replaced_upload_can_not_touch_the_newer_file
    ]
);

/// The files below a folder, by their paths in it.
fn files(folder: &Path) -> Vec<(String, Vec<u8>)> {
    let mut files = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(next) = folders.pop() {
        for entry in std::fs::read_dir(next).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.is_file() {
                let name = path_text(path.strip_prefix(folder).unwrap());
                files.push((name, std::fs::read(path).unwrap()));
            }
        }
    }
    files
}

struct Client<'a> {
    http: Http,
    token: &'a str,
}

impl Client<'_> {
    fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Answer {
        let headers = [headers, &[("Authorization", self.token)]].concat();
        self.http.send(method, path, &headers, body)
    }

    fn put(&self, path: &str, body: &[u8]) {
        let answer = self.send("PUT", &format!("/api/v1/datasets/{path}"), &[], body);
        assert_eq!(answer.status, 204, "{path}: {answer:?}");
    }

    fn submit(&self, query: &str, plan: &str) -> Answer {
        self.send("POST", &format!("/api/v1/jobs?{query}"), &[], plan.as_bytes())
    }

    fn job(&self, job: &str) -> Option<Value> {
        let answer =
            self.http.try_get(&format!("/api/v1/jobs/{job}"), &[("Authorization", self.token)]);
        answer.filter(|answer| answer.status == 200).map(|answer| answer.json())
    }
}

#[test]
fn a_job_reads_what_was_sent_although_its_node_dies() {
    let cluster = Cluster::up(3);
    let coffee = Coffee::new(Shape { transactions_per_month: 60_000, users: 500, seed: 3 });
    let token = cluster.token("alice", "client");
    let client = || Client { http: cluster.http("node-2"), token: &token };
    let alice = client();
    // One file comes in two parts, and the node is killed between them.
    let all = files(coffee.dir());
    let (largest, _) = all.iter().max_by_key(|(_, bytes)| bytes.len()).unwrap();
    for (name, bytes) in all.iter().filter(|(name, _)| name != largest) {
        alice.put(&format!("may/{name}"), bytes);
    }
    let (_, bytes) = all.iter().find(|(name, _)| name == largest).unwrap();
    let name = data_encoding::BASE64.encode(largest.as_bytes());
    let (length, name) = (bytes.len().to_string(), format!("filename {name}"));
    let headers = [("Upload-Length", &*length), ("Upload-Metadata", &*name)];
    let created = alice.send("POST", "/api/v1/datasets/may", &headers, b"");
    assert_eq!(created.status, 201, "{created:?}");
    let place = created.header("location").unwrap().to_owned();
    let kind = ("Content-Type", "application/offset+octet-stream");
    let (first, rest) = bytes.split_at(bytes.len() / 3);
    let offset = first.len().to_string();
    let sent = alice.send("PATCH", &place, &[kind, ("Upload-Offset", "0")], first);
    assert_eq!((sent.status, sent.header("upload-offset")), (204, Some(&*offset)));
    let early = alice.submit("dataset=may&plan=coffee", "");
    assert!(early.status == 409 && early.json_error().contains(largest), "{early:?}");
    cluster.kill("node-2");
    cluster.start("node-2");
    let alice = client();
    let there = wait_for("the node to answer", 30, || {
        let answer = alice.http.try_send("HEAD", &place, &[("Authorization", &token)], b"")?;
        (answer.status == 200).then_some(answer)
    });
    assert_eq!(there.header("upload-offset"), Some(&*offset));
    let wrong = alice.send("PATCH", &place, &[kind, ("Upload-Offset", "0")], first);
    assert!(wrong.status == 409 && wrong.json_error().contains(&offset), "{wrong:?}");
    let sent = alice.send("PATCH", &place, &[kind, ("Upload-Offset", &offset)], rest);
    assert_eq!((sent.status, sent.header("upload-offset")), (204, Some(&*length)));

    let submitted = wait_for("the cluster to take a job", 30, || {
        let answer = alice.submit("dataset=may&plan=coffee", "");
        (answer.status != 503).then_some(answer)
    });
    assert_eq!(submitted.status, 201, "{submitted:?}");
    let submitted: Value = serde_json::from_str(&submitted.body).unwrap();
    let job = submitted["job"].as_str().unwrap();
    // It dies again while it sends the job's batches. Until the job has ended, nothing may change.
    wait_for("a batch", 30, || {
        let tables = alice.job(job)?["tables"].as_array()?.clone();
        tables.iter().any(|table| table["batches"] != 0).then_some(())
    });
    cluster.kill("node-2");
    cluster.start("node-2");
    let alice = client();
    let done = wait_for("the job to be done", 60, || {
        let status = alice.job(job)?;
        assert!(!["failed", "cancelled"].contains(&status["state"].as_str()?), "{status}");
        (status["state"] == "done").then_some(status)
    });
    assert_eq!(done["owner"], "alice");
    let out = path_text(&cluster.path("out"));
    cluster.cortado(&["result", job, "--out", &out]).run().ok();
    coffee.check(&cluster, job, "out");
    wait_for("the dataset to be free", 20, || {
        let report = alice.send("GET", "/api/v1/datasets/may", &[], b"").json();
        (report["jobs"] == json!([])).then_some(())
    });
    assert_eq!(alice.send("DELETE", "/api/v1/datasets/may", &[], b"").status, 204);
    assert_eq!(alice.send("GET", "/api/v1/datasets", &[], b"").json(), json!([]));
}

const PLAN: &str = "name = 'sums'\n[tables.t]\nfiles = '*'\ncolumns = { k = 'text', v = 'int' }\n\
    [[queries]]\noutput = 'sums.csv'\nfrom = 't'\ngroup_by = { k = 'k' }\naggregates = { v = 'sum(v)' }\n\
    order_by = ['k']\n";

fn unreadable_files_are_reported_and_harm_no_node(cluster: Cluster) {
    let [alice, eve, rita] = [("alice", "client"), ("eve", "client"), ("rita", "reader")]
        .map(|(name, role)| cluster.token(name, role));
    let client_with = |token| Client { http: cluster.http("node-1"), token };
    let (alice, eve, rita) = (client_with(&alice), client_with(&eve), client_with(&rita));
    let dataset = "/api/v1/datasets/d";
    assert_eq!(alice.http.send("PUT", &format!("{dataset}/a.csv"), &[], b"k,v\n").status, 401);
    assert_eq!(rita.send("PUT", &format!("{dataset}/a.csv"), &[], b"k,v\n").status, 403);
    alice.put("d/a.csv", b"k;v\nx;1\ny;2\n");
    alice.put("d/a.csv", b"k;v\nx;1\ny;3\n");
    assert_eq!(eve.send("GET", dataset, &[], b"").status, 404, "it belongs to alice");
    assert_eq!(eve.submit("dataset=d", PLAN).status, 404);
    for (path, why) in [("d/.hidden", "no path"), ("d/a//b", "no path"), (".d/a", "no name")] {
        let answer = alice.send("PUT", &format!("/api/v1/datasets/{path}"), &[], b"x");
        assert!(answer.status == 400 && answer.json_error().contains(why), "{path}: {answer:?}");
    }
    for (plan, why) in [
        ("name = 7", "line 1 of the plan"),
        (&*PLAN.replace("'*'", "'b'"), "no file in the dataset matches b"),
        (&PLAN.replace("v = 'int'", "w = 'int'").replace("sum(v)", "sum(w)"), "a.csv"),
    ] {
        let answer = alice.submit("dataset=d", plan);
        assert!(answer.status == 400 && answer.json_error().contains(why), "{answer:?}");
    }
    // What the files are is found out, as for the command line.
    let answer = alice.submit("dataset=d", PLAN);
    assert!(answer.status == 201 && answer.body.contains("fields end with ';'"), "{answer:?}");
    let job = |answer: &Answer| {
        let submitted: Value = serde_json::from_str(&answer.body).unwrap();
        submitted["job"].as_str().unwrap().to_owned()
    };
    let first = job(&answer);
    wait_for("the job to be done", 30, || (alice.job(&first)?["state"] == "done").then_some(()));
    let sums = alice.send("GET", &format!("/api/v1/jobs/{first}/results/sums.csv"), &[], b"");
    assert_eq!(sums.body, "k,v\nx,1\ny,3\n");
    // The same request with a job's id makes one job only, also after that job has ended.
    let chosen = cluster.job_id(1);
    let query = format!("dataset=d&job={chosen}");
    let submit = || alice.submit(&query, PLAN);
    let both = std::thread::scope(|scope| {
        [scope.spawn(submit), scope.spawn(submit)].map(|one| one.join().unwrap())
    });
    wait_for("the job to be done", 30, || (alice.job(&chosen)?["state"] == "done").then_some(()));
    for answer in both.iter().chain([&submit()]) {
        assert_eq!((answer.status, &job(answer)), (201, &chosen), "{answer:?}");
    }
    assert_eq!(alice.send("GET", "/api/v1/jobs", &[], b"").json().as_array().unwrap().len(), 2);
    let other = alice.submit(&query, &PLAN.replace("sum(v)", "max(v)"));
    assert!(other.status == 409 && other.json_error().contains("another plan"), "{other:?}");
    let other = alice.submit("dataset=d&job=7", PLAN);
    assert!(other.status == 400 && other.json_error().contains("UUID"), "{other:?}");
    wait_for("the dataset to be free", 20, || {
        (alice.send("GET", dataset, &[], b"").json()["jobs"] == json!([])).then_some(())
    });

    // An archive that is cut off behind its first rows: the job is cancelled, and the dataset says why.
    let rows: String = (0..400_000_u64).map(|n| format!("k{},{n}\n", n * 7919 % 1000)).collect();
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(format!("k,v\n{rows}").as_bytes()).unwrap();
    let archive = gzip.finish().unwrap();
    alice.put("cut/a.csv.gz", &archive[..archive.len() - 1_000]);
    let cut = job(&alice.submit("dataset=cut", PLAN));
    let told = wait_for("the reason", 30, || {
        let report = alice.send("GET", "/api/v1/datasets/cut", &[], b"").json();
        report["jobs"][0]["error"].as_str().map(str::to_owned)
    });
    assert!(told.contains("a.csv.gz") && told.contains("cut off"), "{told}");
    wait_for("its end", 20, || (alice.job(&cut)?["state"] == "cancelled").then_some(()));
}

const BYTES: (&str, &str) = ("Content-Type", "application/offset+octet-stream");

fn a_replaced_upload_can_not_touch_the_newer_file(cluster: Cluster) {
    let token = cluster.token("bob", "client");
    let bob = Client { http: cluster.http("node-1"), token: &token };
    let (plain, metadata) = ("/api/v1/datasets/d/a.csv", "filename YS5jc3Y=,kind Y3N2");
    let create = || {
        let headers = [("Upload-Length", "4"), ("Upload-Metadata", metadata)];
        let created = bob.send("POST", "/api/v1/datasets/d", &headers, b"");
        created.header("location").unwrap().to_owned()
    };
    let patch = |url: &str, offset: &str, bytes: &[u8]| {
        bob.send("PATCH", url, &[BYTES, ("Upload-Offset", offset)], bytes).status
    };
    let ask = |method: &str, url: &str| bob.send(method, url, &[], b"");
    let older = create();
    assert_eq!(patch(&older, "0", b"aa"), 204);
    let newer = create();
    assert_eq!(patch(&newer, "0", b"bb"), 204);
    let refused =
        [ask("HEAD", &older).status, patch(&older, "2", b"aa"), ask("DELETE", &older).status];
    assert_eq!(refused, [404; 3]);
    // The plain URL leads to the newest upload, which is found also when it is complete.
    assert_eq!(ask("HEAD", plain).header("upload-offset"), Some("2"));
    assert_eq!(patch(plain, "2", b"bb"), 204);
    let done = ask("HEAD", &newer);
    assert_eq!(
        (done.header("upload-offset"), done.header("upload-metadata")),
        (Some("4"), Some(metadata))
    );
    let files = ask("GET", "/api/v1/datasets/d").json()["files"].clone();
    assert_eq!(files, json!([{ "name": "a.csv", "bytes": 4, "received": 4 }]));
    bob.put("d/a.csv", b"cccc");
    assert_eq!(ask("HEAD", &newer).status, 404);

    // A PUT that breaks off has only the plain URL, as have the uploads of releases.
    let mut broken = TcpStream::connect(bob.http.addr()).unwrap();
    let head = format!("PUT {plain} HTTP/1.1\r\nHost: localhost\r\nAuthorization: {token}\r\n");
    broken.write_all(format!("{head}Content-Length: 4\r\n\r\ndd").as_bytes()).unwrap();
    broken.shutdown(Shutdown::Write).unwrap();
    wait_for("the bytes of the PUT", 20, || {
        let files = ask("GET", "/api/v1/datasets/d").json()["files"].clone();
        files.as_array()?.iter().any(|file| file["received"] == 2).then_some(())
    });
    assert_eq!(ask("HEAD", plain).header("upload-metadata"), Some("filename YS5jc3Y="));
    let newest = create();
    assert_eq!((patch(&newest, "0", b"ee"), patch(plain, "2", b"dd")), (204, 404));
    assert_eq!((ask("DELETE", &newest).status, ask("HEAD", &newest).status), (204, 404));
}

fn refusals_name_the_version_of_tus(cluster: Cluster) {
    let token = cluster.token("carol", "client");
    let carol = Client { http: cluster.http("node-1"), token: &token };
    let (dataset, file) = ("/api/v1/datasets/d", "/api/v1/datasets/d/a.csv");
    let refusals = [
        (400, carol.send("POST", dataset, &[], b"")),
        (401, carol.http.send("HEAD", file, &[("Authorization", "Bearer wrong")], b"")),
        (404, carol.send("HEAD", file, &[], b"")),
        (415, carol.send("PATCH", file, &[], b"")),
    ];
    for (status, answer) in refusals {
        assert_eq!((answer.status, answer.header("tus-resumable")), (status, Some("1.0.0")));
    }
    for (method, path) in [("POST", dataset), ("HEAD", file), ("PATCH", file), ("DELETE", file)] {
        let answer = carol.send(method, path, &[("Tus-Resumable", "0.2.2")], b"");
        assert_eq!((answer.status, answer.header("tus-version")), (412, Some("1.0.0")), "{method}");
    }
}

/// These need programs of others.
mod outside {
    use super::*;

    /// A client of the protocol by others (Python's tuspy), and curl.
    #[test]
    fn clients_that_others_have_written_upload_files() {
        let cluster = Cluster::up(1);
        let token = cluster.token("alice", "client");
        let url = format!("http://{}/api/v1", cluster.http("node-1").addr());
        let file = cluster.path("a.csv");
        std::fs::write(&file, format!("k,v\n{}", "x,1\n".repeat(500_000))).unwrap();
        let script = format!(
            "from tusclient.client import TusClient\n\
         client = TusClient('{url}/datasets/d', headers={{'Authorization': '{token}'}})\n\
         client.uploader('{}', chunk_size=300_000, metadata={{'filename': 'tus/a.csv'}}).upload()\n",
            path_text(&file)
        );
        let mut expected = 0;
        if let Some(python) = Python::with(&["tuspy==1.1.0"]) {
            assert_eq!(python.run(&script), "");
            expected += 500_000;
        }
        let curl = |arguments: &[&str]| {
            let header = format!("Authorization: {token}");
            let mut command = Command::new("curl");
            command.args(["-sS", "--fail-with-body", "-H", &header]).args(arguments).output()
        };
        match curl(&["-T", &path_text(&file), &format!("{url}/datasets/d/curl/a.csv")]) {
            Err(error) => eprintln!("skipped: there is no curl: {error}"),
            Ok(output) => {
                assert!(output.status.success(), "{output:?}");
                expected += 500_000;
            }
        }
        if expected == 0 {
            return;
        }
        let client = Client { http: cluster.http("node-1"), token: &token };
        let answer = client.submit("dataset=d", &PLAN.replace("'*'", "'*/*.csv'"));
        assert_eq!(answer.status, 201, "{answer:?}");
        let submitted: Value = serde_json::from_str(&answer.body).unwrap();
        let job = submitted["job"].as_str().unwrap();
        wait_for("the job to be done", 60, || (client.job(job)?["state"] == "done").then_some(()));
        let sums = client.send("GET", &format!("/api/v1/jobs/{job}/results/sums.csv"), &[], b"");
        assert_eq!(sums.body, format!("k,v\nx,{expected}\n"));
    }

    #[test]
    fn tuspy_resumes_its_own_upload_and_no_other() {
        let Some(python) = Python::with(&["tuspy==1.1.0"]) else { return };
        let cluster = Cluster::up(1);
        let token = cluster.token("alice", "client");
        let address = cluster.http("node-1").addr();
        let printed = python.run(&format!(
        r"
import io
from tusclient.client import TusClient
from tusclient.exceptions import TusCommunicationError
client = TusClient('http://{address}/api/v1/datasets/d', headers={{'Authorization': '{token}'}})
def uploader(text, url=None):
    return client.uploader(file_stream=io.BytesIO(text), url=url, chunk_size=8, metadata={{'filename': 'a.csv'}})
texts = [b'k,v\nx,1\nx,2\n', b'k,v\ny,3\ny,4\n']
begun = [uploader(text) for text in texts]
for upload in begun:
    upload.upload_chunk()
for text, upload in zip(texts, begun):
    try:
        resumed = uploader(text, upload.url)
        print('from', resumed.offset)
        resumed.upload()
    except TusCommunicationError as error:
        print(error.status_code)
"
    ));
        assert_eq!(printed, "404\nfrom 8\n");
        cluster.kill("node-1");
        let files = files(&cluster.dir().join("node-1"));
        let stored = files.iter().find(|(name, _)| name.ends_with("/d/a.csv")).unwrap();
        assert_eq!(stored.1, b"k,v\ny,3\ny,4\n");
    }
}
