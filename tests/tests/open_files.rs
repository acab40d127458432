//! HTTP readers can't take the files that a node's log needs.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tests::cluster::{Cluster, short_windows, wait_for};

const READERS: usize = 1_100;

#[test]
fn a_node_with_1024_files_refuses_readers_and_goes_on_storing() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
    let mut cluster = Cluster::up(1);
    cluster.kill("node-1");
    cluster.limit_files(300, 1_024);
    cluster.start("node-1");
    cluster.start_stream(&short_windows());
    let http = cluster.http("node-1");
    let (address, path) = (http.addr(), "/api/v1/streams/events/analytics.window");
    wait_for("the stream", 20, || (http.get(path).status == 200).then_some(()));
    let metrics = http.get("/metrics").body;
    assert!(metrics.contains("\nprocess_max_fds 1024"), "{metrics}");
    assert!(metrics.contains("\ncortado_http_connections_limit 256"), "{metrics}");
    let request = format!(
        "GET {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: {}\r\nAccept: text/event-stream\r\n\r\n",
        http.reader()
    );
    drop(http);

    let mut readers = Vec::new();
    for _ in 0..READERS {
        let mut stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
        let status = lines.next().expect("each reader gets an answer");
        if status.contains("200") {
            readers.push(lines);
        } else {
            assert!(status.contains("503"), "{status}");
            assert_eq!(lines.last().unwrap(), r#"{"error":"this node has 256 connections"}"#);
        }
    }
    assert!((250..=256).contains(&readers.len()), "{}", readers.len());

    // These events fill the log's first segment, so the node opens another file.
    let first = cluster.segments("node-1");
    cluster.publish_plain("p", 0, 750);
    assert_ne!(cluster.segments("node-1"), first);
    assert!(readers[0].any(|line| line.contains("window_start")));
}
