"""Redis on loopback, which syncs each write before its answer, with a replica."""

import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from tempfile import TemporaryDirectory

from .postgres import free_port

PATIENCE_SECONDS = 30
# redis-benchmark counts requests, so a turn is made of runs of about this length.
RUN_SECONDS = 1


def run(program: str, *arguments: object) -> str:
    return subprocess.run([program, *map(str, arguments)], capture_output=True, text=True, check=False).stdout.strip()


@dataclass
class Redis:
    port: int

    def call(self, *command: object) -> str:
        return run("redis-cli", "-e", "-p", self.port, *command)

    def await_info(self, line: str) -> None:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while line not in self.call("INFO", "replication"):
            if time.monotonic() > deadline:
                raise SystemExit(f"Redis does not say {line}")
            time.sleep(0.1)

    def per_second(self, script: str, clients: int, seconds: int) -> float:
        """The rate of a script that gets three random numbers."""
        command = ["EVALSHA", self.call("SCRIPT", "LOAD", script), 0, *3 * ["__rand_int__"]]
        done, took, count = 0, 0.0, 20 * clients
        while took < seconds:
            options = ["-p", self.port, "-c", clients, "-n", count, "-r", 2_000_000_000, "--csv"]
            rate = float(run("redis-benchmark", *options, *command).splitlines()[-1].split(",")[1].strip('"'))
            done, took, count = done + count, took + count / rate, max(clients, round(rate * RUN_SECONDS))
        return done / took


@contextmanager
def start_redis() -> Iterator[Redis]:
    if shutil.which("redis-server") is None:
        raise SystemExit("redis-server is missing: install Redis")
    with ExitStack() as running:

        def start(*options: str) -> Redis:
            port, folder = free_port(), running.enter_context(TemporaryDirectory())
            durable = ["--dir", folder, "--save", "", "--appendonly", "yes", "--appendfsync", "always"]
            command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), *durable, *options]
            running.callback(running.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)
            return Redis(port)

        primary = start("--repl-diskless-sync-delay", "0")
        start("--replicaof", "127.0.0.1", str(primary.port)).await_info("master_link_status:up")
        yield primary
