#!/usr/bin/env python3
"""Draws docs/reference/trace.svg: the trace of a job through all nodes, made from a real run.

    scripts/trace.py                     runs a job on three nodes that send their traces here
    scripts/trace.py OUT.svg             another file
    TRACE_BIN=DIR scripts/trace.py       programs built before; otherwise target/debug

Needs nothing but Python. Deletes its cluster and stops every process that it started.
"""

import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parent.parent
BIN = Path(os.environ.get("TRACE_BIN", ROOT / "target" / "debug"))
NODES = 3
WIDTH, LEFT, RIGHT = 980, 84, 24
ROW, BAR = 20, 16
STYLE = """
.bg{fill:#ffffff} text{font-family:system-ui,-apple-system,"Segoe UI",sans-serif;fill:#1b1f24;font-size:13px}
.h{font-size:19px;font-weight:600} .t{font-size:15px;font-weight:600} .l{fill:#57606a} .m{text-anchor:middle}
.r{stroke:#d0d7de} .batch{fill:#dbe1e8;stroke:#8c959f} .map{fill:#3b6fb6} .fold{fill:#2f8f5b} .join{fill:#a8701a} .finish{fill:#b0413e}
@media (prefers-color-scheme:dark){.bg{fill:#0d1117} text{fill:#e6edf3} .l{fill:#9da7b3} .r{stroke:#30363d}
.batch{fill:#2b333d;stroke:#6e7681} .map{fill:#6ea3e8} .fold{fill:#57c08a} .join{fill:#d9a04a} .finish{fill:#ef7f7b}}
"""
# What is drawn: its colour, and what it means.
KINDS = {
    "batch": ("batch", "a batch, until it is acknowledged"),
    "map": ("map", "map: rows become deltas"),
    "scan": ("fold", "scan and fold"),
    "fold": ("fold", None),
    "top": ("join", "top and join"),
    "join": ("join", None),
    "merge": ("finish", "merge and finish"),
    "finish": ("finish", None),
}


class Span(NamedTuple):
    """A step of a job. Times are in ms."""

    trace: str
    id: str
    parent: str
    node: str
    name: str
    begin: float
    end: float


class Collector(ThreadingHTTPServer):
    """Takes spans by OTLP over HTTP."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.spans = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def of(self, job):
        """The spans of a job."""
        trace = job.replace("-", "")
        return [span for span in list(self.spans) if span.trace == trace]


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        for resource in request["resourceSpans"]:
            attributes = {a["key"]: a["value"].get("stringValue") for a in resource["resource"]["attributes"]}
            for span in (span for scope in resource["scopeSpans"] for span in scope["spans"]):
                begin, end = (int(span[key]) / 1e6 for key in ("startTimeUnixNano", "endTimeUnixNano"))
                ids = (span["traceId"], span["spanId"], span.get("parentSpanId"))
                node = attributes["service.instance.id"]
                self.server.spans.append(Span(*ids, node, span["name"], begin, end))
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


def cortado(*arguments):
    done = subprocess.run([BIN / "cortado", *map(str, arguments)], check=True, capture_output=True, text=True)
    return done.stdout


def run(collector, folder):
    """Runs a job on nodes that send their traces to the collector; returns its spans."""
    cluster, data = folder / "cluster", folder / "data"
    cortado("gen", "coffee", "--out", data, "--transactions-per-month", 25_000, "--users", 20_000)
    up = ("local", "up", "--dir", cluster, "--nodes", NODES, "--reviver", "none")
    try:
        cortado(*up)
        cortado("local", "down", "--dir", cluster)
        for node in range(1, NODES + 1):
            config = cluster / f"node-{node}" / "node.toml"
            endpoint = f'otlp_endpoint = "http://127.0.0.1:{collector.server_port}/v1/traces"\n'
            config.write_text(endpoint + config.read_text())
        cortado(*up)
        # The first job also opens connections.
        for _ in range(2):
            lines = cortado("--cluster", cluster, "run", "coffee", "--data", data, "--out", folder / "out", "--json")
        job = json.loads(lines.splitlines()[0])["job"]
        deadline = time.monotonic() + 30
        while not {"fold", "finish"} <= {span.name for span in collector.of(job)}:
            if time.monotonic() > deadline:
                sys.exit("the nodes sent no whole trace within 30 s")
            time.sleep(0.1)
    finally:
        # Nodes send what is left of their traces before they end.
        cortado("local", "down", "--dir", cluster, "--wipe")
    return collector.of(job)


def rows(spans):
    """Puts spans that overlap into different rows; the mapping of a batch stands inside it."""
    ends, placed = [], {}
    for span in sorted(spans, key=lambda span: (span.name == "map", span.begin)):
        row = placed.get(span.parent, (None,))[0]
        if row is None:
            row = next((row for row, last in enumerate(ends) if last <= span.begin), len(ends))
            ends[row:row + 1] = [span.end]
        placed[span.id] = (row, span)
    return placed.values(), len(ends)


def draw(spans):
    first, last = min(span.begin for span in spans), max(span.end for span in spans)
    scale = (WIDTH - LEFT - RIGHT) / (last - first)
    nodes = sorted({span.node for span in spans})
    parts, top = [], 96
    for node in nodes:
        placed, count = rows([span for span in spans if span.node == node])
        parts.append(f'<text class="t" x="16" y="{top + 14}">{node}</text>')
        for row, span in placed:
            colour, took = KINDS[span.name][0], span.end - span.begin
            inside = 4 if span.name == "map" else 0
            x, y = LEFT + (span.begin - first) * scale, top + row * ROW + inside
            width, height = max(took * scale, 1.5), BAR - 2 * inside
            parts.append(
                f'<rect class="{colour}" x="{x:.1f}" y="{y}" width="{width:.1f}" height="{height}" rx="2">'
                f"<title>{span.name}, {took:.1f} ms</title></rect>"
            )
        top += count * ROW + 14
        parts.append(f'<path class="r" d="M16 {top - 8} H{WIDTH - RIGHT}"/>')
    step = next(step for step in (1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000) if step * 11 > last - first)
    for at in range(0, int(last - first) + 1, step):
        x = LEFT + at * scale
        parts.insert(0, f'<path class="r" d="M{x:.1f} 84 V{top - 8}"/>')
        parts.append(f'<text class="l m" x="{x:.1f}" y="{top + 10}">{at} ms</text>')
    x = 16
    for colour, meaning in KINDS.values():
        if meaning:
            parts.append(f'<rect class="{colour}" x="{x}" y="52" width="14" height="14" rx="2"/>')
            parts.append(f'<text x="{x + 20}" y="64">{meaning}</text>')
            x += 44 + 7 * len(meaning)
    height, batches = top + 24, sum(span.name == "batch" for span in spans)
    about = f"{batches} batches are mapped on {len(nodes)} nodes, which then compute the stages; one node finishes the job."
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}" '
        f'role="img" aria-labelledby="t d">\n<title id="t">The trace of a job</title>\n<desc id="d">{about}</desc>\n'
        f'<style>{STYLE}</style>\n<rect class="bg" width="{WIDTH}" height="{height}"/>\n'
        f'<text class="h" x="16" y="32">One job on {len(nodes)} nodes</text>\n' + "\n".join(parts) + "\n</svg>\n"
    )


if __name__ == "__main__":
    if sys.argv[1:] in (["-h"], ["--help"]):
        sys.exit(print(__doc__))
    out = Path(sys.argv[1]) if sys.argv[1:] else ROOT / "docs" / "reference" / "trace.svg"
    with tempfile.TemporaryDirectory() as folder:
        found = run(Collector(), Path(folder))
    out.write_text(draw(found))
    print(f"{out}: {len(found)} steps")
