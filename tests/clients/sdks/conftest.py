"""A cluster of three nodes, and a proxy before it that can lose an answer."""

import http.client
import json
import subprocess
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import loopback  # noqa: F401
import pytest


class Cluster:
    def __init__(self, folder):
        self.folder = folder

    def run(self, *arguments):
        command = ["cortado", "--cluster", self.folder, *arguments]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=120).stdout


class Proxy(BaseHTTPRequestHandler):
    """Passes each request to the next node."""

    def do_POST(self):
        server, body = self.server, self.rfile.read(int(self.headers["Content-Length"]))
        node = http.client.HTTPConnection(server.nodes[len(server.statuses) % len(server.nodes)], timeout=60)
        node.request("POST", self.path, body, dict(self.headers))
        answer = node.getresponse()
        body = answer.read()
        node.close()
        server.statuses.append(answer.status)
        loss, server.loss = server.loss, None
        if loss == "connection":
            return
        if loss == "gateway":
            self.send_error(504)
            return
        self.send_response_only(answer.status)
        for header in answer.getheaders():
            if header[0].lower() not in ["transfer-encoding", "content-length"]:
                self.send_header(*header)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Stream:
    """A new stream, with the address and the key that a client needs."""

    def __init__(self, cluster, proxy, columns):
        self.cluster, self.proxy, self.name = cluster, proxy, f"s{uuid.uuid4().hex[:8]}"
        cluster.run("sql", f"CREATE STREAM {self.name} ({columns}) WITH (idle = '100ms')")
        self.key = cluster.run("init", "token", self.name, "--role", "publisher", "--stream", self.name).strip()
        self.url = f"http://127.0.0.1:{proxy.server_port}"

    def lose_next_answer(self, by="connection"):
        """The node takes the next request. Its client sees a closed connection, or a gateway's 504."""
        self.proxy.loss = by

    def select(self, columns):
        return self.cluster.run("sql", f"SELECT {columns} FROM {self.name} ORDER BY 1").splitlines()[1:]

    def end(self):
        """The numbers of counted events, duplicates and dead letters."""
        self.cluster.run("events", "stop", "--stream", self.name, "--wait")
        counts = json.loads(self.cluster.run("--json", "events", "status", "--stream", self.name))["events"]
        return counts["counted"], counts["duplicates"], counts["dead"]


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("sdks") / "cluster")
    try:
        cluster.run("local", "up", "--dir", cluster.folder, "--nodes", "3", "--reviver", "none")
        yield cluster
    finally:
        cluster.run("local", "down", "--wipe")


@pytest.fixture
def stream_of(cluster):
    with ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        proxy.nodes = [member["http_addr"] for member in json.loads(cluster.run("--json", "nodes"))["members"]]
        proxy.statuses, proxy.loss = [], None
        thread = threading.Thread(target=proxy.serve_forever, args=[0.02])
        thread.start()
        yield lambda columns: Stream(cluster, proxy, columns)
        proxy.shutdown()
        thread.join()
