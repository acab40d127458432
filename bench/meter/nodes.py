"""Local nodes with a stream `usage`: their HTTP API, and the memory and disk that they use."""

import http.client
import json
import time
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from decimal import Decimal
from os import stat_result
from pathlib import Path
from stat import S_ISREG
from typing import Any

from cluster import Cluster, measured

from .usage import Rows, check

NODES = 3
MEMORY_MIB = 1024
PATIENCE_SECONDS = 300
# More than the coordinator's longest pause between two publications.
PAUSE_SECONDS = 65
# Replaced batches stay for up to 30 s, and the log frees the last of their segments after 5 idle seconds.
FREED_SECONDS = 40
PLAN = Path(__file__).parents[2] / "plans/meter.sql"


@dataclass
class Footprint:
    """The bytes that one node uses."""

    resident: int
    peak: int
    disk: int
    scratch: int


def regular_files(paths: Iterable[Path]) -> Iterable[stat_result]:
    found = {}
    for path in paths:
        # A running node closes and deletes files.
        with suppress(FileNotFoundError):
            if S_ISREG((file := path.stat()).st_mode):
                found[file.st_ino] = file
    return found.values()


class Meter:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.pids = cluster.pids()
        self.headers = {"Authorization": f"Bearer {self.run('init', 'token', 'bench', '--role', 'admin').strip()}"}
        # Most requests of a real client reach a node that is not the coordinator.
        coordinator = self.status()["coordinator"]
        self.address = next(address for node, address in self.addresses().items() if node != coordinator)
        self.repeats = 0

    def run(self, *arguments: str) -> str:
        return measured(self.cluster.command(*arguments, "--timeout", str(PATIENCE_SECONDS)), self.cluster.log)[1]

    def status(self) -> Any:
        return self.cluster.json("events", "status", "--stream", "usage")

    def addresses(self) -> dict[str, str]:
        """The HTTP address of each node."""
        return {node["id"]: node["http_addr"] for node in self.cluster.json("nodes")["members"]}

    def request(self, path: str, body: bytes) -> Any:
        with closing(http.client.HTTPConnection(self.address, timeout=PATIENCE_SECONDS)) as connection:
            return self.request_on(connection, path, body)

    def request_on(self, connection: http.client.HTTPConnection, path: str, body: bytes) -> Any:
        """Posts a request, and repeats it while the response is 503."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            connection.request("POST", f"/api/v1/{path}", body, self.headers)
            response = connection.getresponse()
            result = json.load(response, parse_float=Decimal)
            if response.status == http.HTTPStatus.OK:
                return result
            if response.status != http.HTTPStatus.SERVICE_UNAVAILABLE or time.monotonic() > deadline:
                raise SystemExit(f"POST {path}: {response.status} {result}")
            self.repeats += 1
            time.sleep(0.05)

    def query(self, sql: str, *parameters: str) -> Rows:
        return list(self.request("sql", json.dumps({"sql": sql, "parameters": parameters}).encode())["rows"])

    def fresh(self, sql: str) -> Rows:
        """The rows of a query that leaves no result behind."""
        return list(self.request("sql?keep=false", sql.encode())["rows"])

    def post(self, events: str) -> None:
        check("dead letters", self.request("streams/usage/events", events.encode())["dead"][:1], [])

    def publish(self, file: Path) -> None:
        self.run("events", "publish", "--stream", "usage", "--from", str(file))

    def totals(self, view: str) -> Rows:
        return self.query(f"SELECT sum(tokens), sum(calls) FROM {view}")

    def month(self, view: str, subject: str) -> Rows:
        """The tokens and calls of a customer's October."""
        window = view.removesuffix("ly")
        october = f"{window} >= '2025-10-01' AND {window} < '2025-11-01'"
        return self.query(f"SELECT sum(tokens), sum(calls) FROM {view} WHERE subject = $1 AND {october}", subject)

    def catch_up(self, view: str = "monthly") -> int:
        """Waits until the views have all acknowledged batches, as every query does. Returns their number."""
        return int(self.request("sql", f"SELECT * FROM {view} WHERE subject = ''".encode())["cuts"][0]["batches"])

    def seconds_into_views(self, file: Path) -> float:
        """Publishes a file, and returns the time until the views have its events."""
        began = time.perf_counter()
        self.publish(file)
        self.catch_up()
        return time.perf_counter() - began

    def polls(self, queried: str = "monthly") -> Iterator[bool]:
        """Waits for the views, and then yields again and again whether all rows are published."""
        batches = self.catch_up(queried)
        first_seen: dict[tuple[int, ...], float] = {}
        deadline = time.monotonic() + PATIENCE_SECONDS
        while time.monotonic() < deadline:
            published = tuple(view["published_batches"] for view in self.status()["views"])
            # A last batch that changes no row causes no publication.
            unchanged = time.monotonic() - first_seen.setdefault(published, time.monotonic())
            yield min(published) >= batches or unchanged > PAUSE_SECONDS
        raise SystemExit(f"the nodes have not finished their work {PATIENCE_SECONDS} s after the last event")

    def settle(self) -> None:
        """Waits until all rows are published, and the nodes use less than a fifth of a core."""
        for is_published in self.polls():
            before = self.cluster.cpu()
            time.sleep(0.5)
            if is_published and self.cluster.cpu() - before < 0.1:
                return

    def await_free_space(self) -> None:
        """Also waits until the nodes have freed the batches that parts replace."""
        self.settle()
        time.sleep(FREED_SECONDS)
        self.settle()

    def footprints(self) -> list[Footprint]:
        check("the processes of the nodes", self.cluster.pids(), self.pids)
        found = []
        for pid, folder in zip(self.pids, sorted(self.cluster.folder.glob("node-*/data")), strict=True):
            status = Path(f"/proc/{pid}/status").read_text()
            resident, peak = (1024 * int(status.split(name)[1].split()[0]) for name in ["VmRSS:", "VmHWM:"])
            named = regular_files(folder.rglob("*"))
            unnamed = (file for file in regular_files(Path(f"/proc/{pid}/fd").iterdir()) if file.st_nlink == 0)
            disk, scratch = (512 * sum(file.st_blocks for file in files) for files in [named, unnamed])
            found.append(Footprint(resident, peak, disk, scratch))
        return found


@contextmanager
def start_meter(cortado: Path, folder: Path, plan: Path = PLAN) -> Iterator[Meter]:
    with Cluster(cortado, folder, NODES, ("--reviver", "none")) as cluster:
        cluster.restart_with_memory(MEMORY_MIB)
        measured(cluster.command("sql", "-f", str(plan)), cluster.log)
        yield Meter(cluster)
