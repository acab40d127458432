"""PostgreSQL on loopback, with two standbys of which one must sync."""

import os
import re
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from meter.nodes import Meter

# PostgreSQL refuses to run as root.
USER = "nobody" if os.geteuid() == 0 else None
CONNECTIONS = 300


def run(program: str, *arguments: object, text: str = "") -> str:
    folders = [*map(str, sorted(Path("/usr/lib/postgresql").glob("*/bin"), reverse=True)), os.environ["PATH"]]
    path = shutil.which(program, path=os.pathsep.join(folders))
    if path is None:
        raise SystemExit(f"{program} is missing: install PostgreSQL")
    command = [path, *map(str, arguments)]
    ended = subprocess.run(command, input=text, capture_output=True, text=True, user=USER, cwd="/", check=False)
    if ended.returncode != 0:
        raise SystemExit(f"{program}: {ended.stderr}")
    return ended.stdout


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])


@dataclass
class Postgres:
    """A server that speaks PostgreSQL's protocol."""

    url: str

    def sql(self, text: str) -> str:
        return run("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", self.url, text=text).strip()

    def per_second(self, script: str | None, clients: int, seconds: int) -> float:
        """The rate of a script, or else of pgbench's own."""
        options = ["-n", "-M", "prepared", "-c", clients, "-T", seconds, "--max-tries", 0]
        report = run("pgbench", *options, *(["-f", "-"] if script else []), self.url, text=script or "")
        if (rate := re.search(r"tps = ([\d.]+)", report)) is None:
            raise SystemExit(f"{clients} clients have only logged in within {seconds} s: raise --seconds")
        return float(rate[1])


def port_of(meter: Meter) -> Postgres:
    """That of the node which also gets the requests over HTTP."""
    [address] = (of["pg_addr"] for of in meter.cluster.json("nodes")["members"] if of["http_addr"] == meter.address)
    return Postgres(f"postgresql://bench:{meter.headers['Authorization'].split()[1]}@{address}/cortado")


@contextmanager
def start_postgres() -> Iterator[Postgres]:
    with TemporaryDirectory() as name, ExitStack() as running:
        folder, first_port = Path(name), free_port()
        primary = Postgres(f"postgresql://bench@127.0.0.1:{first_port}/postgres")
        if USER:
            shutil.chown(folder, USER)

        def start(data: Path, port: int) -> None:
            options = f"-p {port} -h 127.0.0.1 -k {folder} -N {CONNECTIONS}"
            run("pg_ctl", "-D", data, "-l", data / "log", "-o", options, "start")
            running.callback(run, "pg_ctl", "-D", data, "-m", "immediate", "stop")

        run("initdb", "-D", folder / "primary", "-U", "bench", "-A", "trust")
        start(folder / "primary", first_port)
        for standby in ["a", "b"]:
            run("pg_basebackup", "-d", primary.url, "-D", folder / standby, "-R", "-c", "fast")
            start(folder / standby, free_port())
        primary.sql("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'; SELECT pg_reload_conf();")
        yield primary
