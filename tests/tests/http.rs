//! What nodes answer over HTTP.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use cortado_transport::{Authority, Party};
use rustix::process::Signal;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};
use tests::cluster::{
    Cluster, Coffee, Http, Shape, alongside, job_id, plain_events, short_windows, wait_for,
};

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [bad_requests_are_answered_with_a_reason, a_dead_letter_is_shown_as_it_was_sent]
);

fn small() -> Coffee {
    Coffee::new(Shape { transactions_per_month: 3_000, users: 500, seed: 7 })
}

const WINDOWS: &str = "/api/v1/streams/events/analytics.window";

/// What commands print with `--json`, nodes answer, too; results and rejected rows can be fetched from any
/// node.
#[test]
fn nodes_answer_what_commands_print() {
    let (cluster, coffee) = (Cluster::up(3), small());
    let job = job_id(1);
    cluster.run_coffee(coffee.dir(), &job, "out").run().ok();
    for node in ["node-1", "node-2", "node-3"] {
        let http = cluster.http(node);
        let at = cluster.address(node);
        let ask = |arguments: &[&str]| {
            cluster.cortado(arguments).args(&["--json", "--connect", &at]).run().ok().json()
        };
        let answered = http.get("/api/v1/nodes").json();
        assert_eq!(answered["answered_by"], node);
        assert_eq!(answered["members"][1]["http_addr"], cluster.http("node-2").addr().to_string());
        assert_eq!(ask(&["nodes"])["members"], answered["members"]);
        assert_eq!(ask(&["ring"])["slots"], http.get("/api/v1/ring").json()["slots"]);
        assert_eq!(ask(&["jobs"]), http.get("/api/v1/jobs").json());
        assert_eq!(ask(&["status", &job]), http.get(&format!("/api/v1/jobs/{job}")).json());
        for file in ["q1.csv", "q3.csv", "q4.csv", "receipt.json"] {
            let written = std::fs::read_to_string(cluster.path("out").join(file)).unwrap();
            let answer = http.get(&format!("/api/v1/jobs/{job}/results/{file}"));
            assert!(answer.body == written, "{file} from {node}");
        }
        assert_eq!(http.get(&format!("/api/v1/jobs/{job}/rejects")).json(), json!([]));
    }
    let http = cluster.http("node-1");
    // What a client has is not sent again.
    let first = http.get("/api/v1/openapi.json");
    let etag = first.header("etag").unwrap();
    let again = http.try_get("/api/v1/openapi.json", &[("If-None-Match", etag)]).unwrap();
    assert_eq!((again.status, again.body.as_str()), (304, ""));
    let log = http.get("/api/v1/log").json();
    let (boot, last) = (&log["boot"], &log["events"].as_array().unwrap().last().unwrap()["number"]);
    assert_eq!(log["events"][0]["event"], "started");
    let rest = http.get(&format!("/api/v1/log?after={boot}.{last}")).json();
    assert_eq!(rest["events"], json!([]));
}

/// Each bad request has an answer that says what is wrong, and nothing else happens.
fn bad_requests_are_answered_with_a_reason(cluster: Cluster) {
    let http = cluster.http("node-1");
    let job = cluster.job_id(9);
    for (path, status, reason) in [
        ("/nothing", 404, "nothing here"),
        ("/page/nothing.js", 404, "no such file"),
        ("/api/v1/jobs/x", 400, "expected a UUID"),
        (&*format!("/api/v1/jobs/{job}"), 404, &*job),
        (&*format!("/api/v1/jobs/{job}/results/q1.csv"), 404, &*job),
        ("/api/v1/streams/none/status", 404, "there is no stream 'none'"),
        ("/api/v1/log?after=x", 400, "expected BOOT.NUMBER"),
        ("/api/v1/log?what=1", 400, "unknown field"),
        ("/data", 404, "there is no stream"),
    ] {
        let answer = http.get(path);
        assert_eq!(
            (answer.status, answer.header("content-type")),
            (status, Some("application/json"))
        );
        let body: Value = serde_json::from_str(&answer.body).unwrap();
        assert!(body["error"].as_str().unwrap().contains(reason), "{path}: {body}");
    }
    // A page of another site, which has given its name this node's address.
    let rebound = http.try_get("/api/v1/nodes", &[("Host", "evil.example")]).unwrap();
    assert_eq!(rebound.status, 421);
    let origin = format!("http://{}", cluster.http("node-2").addr());
    for (origin, is_allowed) in [(&*origin, true), ("http://evil.example", false), ("null", false)]
    {
        let answer = http.try_get("/api/v1/nodes", &[("Origin", origin)]).unwrap();
        let allowed = answer.header("access-control-allow-origin");
        assert_eq!(allowed, is_allowed.then_some(origin));
    }
    assert_eq!(status_of(&http, b"POST /api/v1/nodes HTTP/1.1\r\nHost: localhost\r\n\r\n"), 405);
    let long = format!("GET / HTTP/1.1\r\nHost: localhost\r\nX: {}\r\n\r\n", "x".repeat(64 << 10));
    assert_eq!(status_of(&http, long.as_bytes()), 431);
    assert_eq!(status_of(&http, b"nonsense\r\n\r\n"), 400);
}

#[test]
fn a_page_of_a_listed_origin_sends_sql_with_a_token_and_nothing_else() {
    const SHOP: &str = "https://shop.example";
    let cluster = Cluster::up_with(1, &format!("http_origins = ['{SHOP}']"));
    let (http, token) = (cluster.http("node-1"), cluster.token("portal", "client"));
    let (shown, asks) = (("Authorization", &*token), ("Access-Control-Request-Method", "POST"));
    for (origin, method, path, header, status, is_readable) in [
        (SHOP, "OPTIONS", "sql", asks, 204, true),
        (SHOP, "POST", "sql", shown, 200, true),
        (SHOP, "POST", "sql", ("Accept", "*/*"), 401, true),
        (SHOP, "GET", "nodes", shown, 200, false),
        (SHOP, "PUT", "datasets/d/d.csv", shown, 403, false),
        ("http://shop.example", "POST", "sql", shown, 403, false),
        ("https://shop.example.org", "POST", "sql", shown, 403, false),
    ] {
        let path = format!("/api/v1/{path}");
        let answer = http.send(method, &path, &[("Origin", origin), header], b"SELECT 7");
        assert_eq!(
            (answer.status, answer.header("access-control-allow-origin")),
            (status, is_readable.then_some(origin)),
            "{origin} {method} {path}"
        );
    }
}

/// Every user of the host connects from loopback, and so does everyone behind a proxy on it.
#[test]
fn without_a_token_the_host_gets_the_status_and_neither_data_nor_names() {
    let cluster = Cluster::up(1);
    let sql = "CREATE STREAM payroll (id text PRIMARY KEY, time timestamp DEFAULT now(), person text, cents bigint);
               CREATE MATERIALIZED VIEW wages AS SELECT person, sum(cents) AS cents FROM payroll GROUP BY ALL;
               INSERT INTO payroll (id, person, cents) VALUES ('a', 'ann', 910)";
    cluster.cortado(&["sql", sql]).run().ok();
    let http = cluster.http("node-1");
    let job = http.get("/api/v1/streams").json()[0]["job"].as_str().unwrap().to_owned();
    let ask = |method: &str, path: &str| http.send(method, path, &[], b"");
    let open = ["/healthz", "/readyz", "/version", "/metrics", "/api/v1/nodes"];
    let description = ask("GET", "/api/v1/openapi.json").json();
    for (route, methods) in description["paths"].as_object().unwrap() {
        let path = route.replace("{name}", "payroll").replace("{id}", &job);
        let path = path.replace("{output}", "wages").replace(['{', '}', '*'], "");
        for method in methods.as_object().unwrap().keys().filter(|method| *method != "options") {
            let answer = ask(&method.to_uppercase(), &path);
            let is_open = open.contains(&&*path) || path == "/api/v1/openapi.json";
            assert_eq!(answer.status, if is_open { 200 } else { 401 }, "{method} {path}");
            assert!(!answer.body.contains("payroll"), "{method} {path}: {}", answer.body);
        }
    }
    let counted =
        |stream: &str| format!("_stream_events{{stream=\"{stream}\",outcome=\"counted\"}} 1");
    wait_for("the stream's metrics under its id", 20, || {
        ask("GET", "/metrics").body.contains(&counted(&job)).then_some(())
    });
    assert!(http.get("/metrics").body.contains(&counted("payroll")));

    let statuses = |readers: &str| {
        let file = cluster.node("node-1").path().join("node.toml");
        let text = std::fs::read_to_string(&file).unwrap();
        let others = text.lines().filter(|line| !line.starts_with("http_readers"));
        std::fs::write(&file, Vec::from_iter(others).join("\n")).unwrap();
        cluster.set(&format!("http_readers = '{readers}'"));
        let http = cluster.http("node-1");
        ["/", "/healthz", "/metrics", "/api/v1/streams/payroll/wages"]
            .map(|path| http.send("GET", path, &[], b"").status)
    };
    assert_eq!(statuses("tokens"), [200, 200, 401, 401]);
    assert_eq!(statuses("local"), [200; 4]);
}

/// An open page continues to read from a node that was restarted, although that node does not know its
/// peers yet.
#[test]
fn a_node_that_has_just_started_answers_pages_of_its_peers() {
    let cluster = Cluster::up_for_trouble(3);
    let (http, other) = (cluster.http("node-1"), cluster.http("node-2"));
    let origin = format!("http://{}", other.addr());
    cluster.kill("node-1");
    let first = |_: &_| {
        wait_for("the first answer", 30, || http.try_get("/version", &[("Origin", &*origin)]))
    };
    let ((), answer) = alongside(first, || cluster.start("node-1"));
    assert_eq!(answer.header("access-control-allow-origin"), Some(&*origin));
}

/// The status of the answer to some bytes.
fn status_of(http: &Http, bytes: &[u8]) -> u16 {
    let mut stream = TcpStream::connect(http.addr()).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    // The node may answer and close before it has read all.
    let _ = stream.write_all(bytes);
    let mut answer = [0; 12];
    stream.read_exact(&mut answer).unwrap();
    std::str::from_utf8(&answer[9..]).unwrap().parse().unwrap()
}

/// Heads that never end take places for connections only for a while, and nothing else: another node's
/// clients and the membership notice nothing.
#[test]
fn request_heads_that_never_end_disturb_no_other_client() {
    let (cluster, coffee) = (Cluster::up(3), small());
    let http = cluster.http("node-1");
    let slow: Vec<_> = (0..1_500)
        .filter_map(|_| {
            let mut stream = TcpStream::connect(http.addr()).ok()?;
            stream.write_all(b"GET / HTTP/1.1\r\nHost: loc").ok()?;
            Some(stream)
        })
        .collect();
    assert!(slow.len() > 1_000, "{}", slow.len());
    let job = job_id(1);
    cluster.run_coffee(coffee.dir(), &job, "out").run().ok();
    coffee.check(&cluster, &job, "out");
    let states = cluster.members_seen_by("node-2").unwrap();
    assert!(states.values().all(|state| state == "alive"), "{states:?}");
    wait_for("a place for a connection", 40, || {
        http.try_get("/healthz", &[]).filter(|answer| answer.status == 200)
    });
}

/// Server-sent events continue at another node when the first one is killed, and each window comes once;
/// the windows agree with `/data` and the counts of the stream.
#[test]
fn rows_come_once_although_the_node_that_sends_them_is_killed() {
    let cluster = Cluster::up(3);
    let job = cluster.start_stream(&short_windows());
    let coordinator = cluster.coordinator(&job);
    let others = cluster.others(&coordinator);
    let (first, second) = (cluster.http(&coordinator), cluster.http(&others[0]));
    cluster.publish_plain("a", 0, 3);
    let mut windows: BTreeMap<String, u64> = BTreeMap::new();
    let mut take = |(_, data): &(String, String)| {
        let row: Value = serde_json::from_str(data).unwrap();
        let start = row["window_start"].as_str().unwrap().to_owned();
        assert!(row.get("event_ids").is_none(), "brief");
        assert!(windows.insert(start, row["total"].as_u64().unwrap()).is_none(), "{row}");
    };
    let mut cursor = String::new();
    for sent in first.events(&format!("{WINDOWS}?brief=true"), None).take(4) {
        take(&sent);
        cursor = sent.0;
    }
    cluster.kill(&coordinator);
    cluster.publish_plain("b", 10, 2);
    cluster.cortado(&["events", "stop"]).run().ok();
    // Those after the fourth one, until the stream ends; the first cursor is good at another node.
    second.events(&format!("{WINDOWS}?brief=true"), Some(&cursor)).for_each(|sent| take(&sent));
    assert_eq!((windows.len(), windows.values().sum::<u64>()), (10, 500));

    let lines = second.get(WINDOWS).body;
    assert_eq!(lines.lines().count(), 10);
    let data = second.get("/data").json();
    assert_eq!((&data["stream"], &data["totals"]["counted"]), (&json!("events"), &json!(500)));
    assert_eq!(data["windows"].as_array().unwrap().len(), 10);
    assert_eq!(data["window_start"], *windows.keys().last().unwrap());
    let norte: u64 = (0..500)
        .filter(|n| {
            let (name, n) = if *n < 300 { ("a", *n) } else { ("b", *n - 300) };
            plain_events(name, if name == "a" { 0 } else { 10 }).event(n).line.contains("norte")
        })
        .count() as u64;
    let metrics = second.get("/api/v1/streams/events/metrics?region=norte").json();
    let sources =
        metrics.as_array().unwrap().iter().flat_map(|day| day["metrics"].as_object().unwrap());
    assert_eq!(sources.map(|(_, source)| source["count"].as_u64().unwrap()).sum::<u64>(), norte);
    let one =
        second.get("/api/v1/streams/events/metrics?region=norte&source=migration.case").json();
    assert_eq!(one[0]["metrics"].as_object().unwrap().len(), 1);
}

/// A dead letter can be looked at.
fn a_dead_letter_is_shown_as_it_was_sent(cluster: Cluster) {
    cluster.start_stream(&short_windows());
    cluster.publish_lines("p", &["{\"event_id\": 1}".to_owned()]);
    let http = cluster.http("node-2");
    let sent = http.events("/api/v1/streams/events/deadletter.validation", None).next().unwrap();
    let row: Value = serde_json::from_str(&sent.1).unwrap();
    let id = row["dead_id"].as_str().unwrap();
    let shown = http.get(&format!("/api/v1/streams/events/dead/{id}")).json();
    assert_eq!(shown["raw"], "{\"event_id\": 1}");
    assert!(!shown["reason"].as_str().unwrap().is_empty());
    assert_eq!(http.get("/api/v1/streams/events/dead/zz").status, 404);
}

/// Figures and counts are there, and Prometheus's own tool finds nothing to complain about.
#[test]
fn metrics_say_what_happened() {
    let (cluster, coffee) = (Cluster::up(3), small());
    cluster.run_coffee(coffee.dir(), &job_id(1), "out").run().ok();
    cluster.start_stream(&short_windows());
    cluster.publish_plain("a", 0, 1);
    cluster.publish_lines("p", &["{\"event_id\": 1}", "{", "["].map(str::to_owned));
    let ask = |nodes: &[&str]| -> Vec<String> {
        nodes.iter().map(|node| cluster.http(node).get("/metrics").body).collect()
    };
    let sum_of = |texts: &[String], name: &str| -> f64 {
        let lines = texts.iter().flat_map(|text| text.lines());
        let values = lines.filter_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok());
        values.sum()
    };
    let all = wait_for("windows and dead letters", 20, || {
        let texts = ask(&["node-1", "node-2", "node-3"]);
        let sum = |name: &str| sum_of(&texts, name);
        let closed = sum("cortado_stream_windows{stream=\"events\",state=\"closed\"}");
        let dead = sum("cortado_stream_events{stream=\"events\",outcome=\"dead\"}");
        (closed >= 2.0 && dead == 3.0).then_some(texts)
    });
    let sum = |name: &str| sum_of(&all, name);
    // The coordinator that has published the windows has counted how long they waited.
    assert_eq!(
        sum("cortado_stream_window_close_seconds_count{stream=\"events\"}"),
        sum("cortado_stream_windows{stream=\"events\",state=\"closed\"}")
    );
    assert_eq!(sum("cortado_stream_window_overdue_seconds{stream=\"events\"}"), 0.0);
    let dead = |reason: &str| {
        sum(&format!("cortado_stream_dead_letters{{stream=\"events\",reason=\"{reason}\"}}"))
    };
    assert_eq!((dead("not_json"), dead("schema"), dead("future")), (2.0, 1.0, 0.0));
    let parts = all.iter().flat_map(|text| text.lines());
    let parts = parts.filter(|line| line.starts_with("cortado_stream_part_events{"));
    let counted = parts.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap());
    assert_eq!(
        counted.sum::<f64>(),
        sum("cortado_stream_events{stream=\"events\",outcome=\"counted\"}")
    );
    for task in ["map", "fold", "finish", "map_events", "fold_windows", "publish"] {
        let count = sum(&format!("cortado_task_seconds_count{{task=\"{task}\"}}"));
        assert!(count >= 1.0, "{task}: {count}");
    }
    assert_eq!(sum("cortado_queue_limit{queue=\"log\"}"), 3.0 * 4096.0);
    assert!(sum("cortado_job_memory_bytes{part=\"plans\"}") > 1.0);
    assert!(sum("cortado_member_down{member=\"node-3\"}") == 0.0);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs_f64();
    let age = now - sum_of(&all[..1], "process_start_time_seconds");
    assert!((-2.0..600.0).contains(&age), "{age}");
    for (usage, limit) in [
        (
            "cortado_job_memory_bytes{part=\"plans\"}",
            "cortado_job_memory_limit_bytes{part=\"plans\"}",
        ),
        ("cortado_disk_free_bytes", "cortado_disk_size_bytes"),
        ("cortado_disk_reserve_bytes", "cortado_disk_size_bytes"),
        ("process_resident_memory_bytes", "cortado_memory_limit_bytes"),
        ("process_open_fds", "process_max_fds"),
        ("cortado_http_connections", "cortado_http_connections_limit"),
        ("cortado_queue_length{queue=\"http\"}", "cortado_queue_limit{queue=\"http\"}"),
    ] {
        let (usage_of, limit_of) = (sum(&format!("{usage} ")), sum(&format!("{limit} ")));
        assert!(usage_of < limit_of, "{usage} {usage_of}, {limit} {limit_of}");
    }

    cluster.kill("node-3");
    let texts = wait_for("the killed node to be seen", 20, || {
        let texts = ask(&["node-1", "node-2"]);
        texts.iter().all(|text| text.contains("cortado_members{state=\"down\"} 1")).then_some(texts)
    });
    let sum = |name: &str| sum_of(&texts, name);
    assert_eq!(sum("cortado_member_down{member=\"node-3\"}"), 2.0);
    assert_eq!(sum("cortado_member_down{member=\"node-1\"}"), 0.0);
    assert!(sum("cortado_batches_total{outcome=\"durable\"}") >= 1.0);
    assert!(sum("cortado_batch_acknowledge_seconds_count") >= 1.0);
    assert!(sum("cortado_log_sync_seconds_count") >= 1.0);
    assert!(sum("process_resident_memory_bytes") > 1e6);
    assert!(sum("cortado_disk_free_bytes") > 1e6);
    let Ok(mut promtool) = Command::new("promtool")
        .args(["check", "metrics"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
    else {
        eprintln!("skipped: promtool is not installed: the format is not checked with it");
        return;
    };
    promtool.stdin.take().unwrap().write_all(texts[0].as_bytes()).unwrap();
    let checked = promtool.wait_with_output().unwrap();
    let said = String::from_utf8_lossy(&checked.stderr).into_owned();
    assert!(checked.status.success() && said.is_empty(), "{said}");
}

/// With a certificate for HTTP everything goes through TLS, and a new certificate is read on SIGHUP.
#[test]
fn over_tls_nodes_answer_the_same() {
    let cluster = Cluster::up(3);
    let folder = cluster.dir().join("node-1");
    let file = folder.join("node.toml");
    let settings = std::fs::read_to_string(&file).unwrap();
    let with = |lines: &str| std::fs::write(&file, format!("{lines}\n{settings}")).unwrap();
    let authority = Authority::generate("pages", Party::Peer).unwrap();
    let issue = || {
        let addresses = [[127, 0, 0, 1].into()];
        let issued = authority.issue_node("page".parse().unwrap(), &[], &addresses).unwrap();
        issued.save(&folder.join("http.pem"), &folder.join("http.key")).unwrap();
        CertificateDer::from_pem_slice(issued.certificate_pem.as_bytes()).unwrap()
    };
    let first = issue();
    with("http_cert = \"http.pem\"");
    cluster.kill("node-1");
    assert_ne!(cluster.local("start").args(&["node-1"]).run().code, Some(0));
    cluster.await_line("node-1", "http_cert and http_key: expected both or none");
    with("http_cert = \"http.pem\"\nhttp_key = \"http.key\"");
    cluster.start("node-1");
    cluster.await_members();
    let addr = cluster.http("node-1").addr();
    let (shown, answer) = ask_over_tls(addr, &authority, "/api/v1/nodes");
    assert!(answer.starts_with("HTTP/1.1 200") && answer.contains("\"answered_by\":\"node-1\""));
    assert_eq!(shown, first);
    assert!(cluster.http("node-1").try_get("/healthz", &[]).is_none(), "nothing without TLS");
    let second = issue();
    assert!(cluster.process("node-1").unwrap().signal(Signal::HUP));
    let look = || (ask_over_tls(addr, &authority, "/healthz").0 == second).then_some(());
    wait_for("the new certificate", 20, look);
}

/// Asks a node over TLS; returns its certificate and the answer.
fn ask_over_tls(
    addr: std::net::SocketAddr,
    authority: &Authority,
    path: &str,
) -> (CertificateDer<'static>, String) {
    let mut roots = rustls::RootCertStore::empty();
    let root = CertificateDer::from_pem_slice(authority.certificate_pem().as_bytes()).unwrap();
    roots.add(root).unwrap();
    let provider = std::sync::Arc::new(cortado_transport::crypto_provider());
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = rustls::pki_types::ServerName::from(addr.ip());
    let mut tls = rustls::ClientConnection::new(std::sync::Arc::new(config), name).unwrap();
    let mut stream = TcpStream::connect(addr).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    let mut both = rustls::Stream::new(&mut tls, &mut stream);
    write!(both, "GET {path} HTTP/1.1\r\nHost: {addr}\r\nConnection: close\r\n\r\n").unwrap();
    let mut answer = Vec::new();
    // The end without a farewell of TLS is an error, after the whole answer.
    let _ = both.read_to_end(&mut answer);
    let shown = tls.peer_certificates().unwrap()[0].clone().into_owned();
    (shown, String::from_utf8_lossy(&answer).into_owned())
}
