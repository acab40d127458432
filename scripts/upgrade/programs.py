"""Calls the programs of one version."""

import csv
import json
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

UNAVAILABLE = 5
GIVE_UP_SECONDS = 180


class Failure(Exception):
    """A promise is broken, or the cluster makes no progress."""


class Unavailable(Failure):
    """A command has ended with exit code 5, so its write may or may not be stored."""


def expect(holds: bool, otherwise: str) -> None:
    if not holds:
        raise Failure(otherwise)


def wait_for(what: str, has_happened: Callable[[], bool]) -> None:
    deadline = time.monotonic() + GIVE_UP_SECONDS
    while not has_happened():
        expect(time.monotonic() < deadline, f"waited {GIVE_UP_SECONDS} s in vain for {what}")
        time.sleep(0.2)


class Programs:
    """The client in a folder. Its command `local` starts the node beside it."""

    def __init__(self, name: str, folder: Path) -> None:
        self.name = name
        self.client = folder / "cortado"
        self.node = folder / "cortado-node"
        self.version = self.once("--version").split()[1]

    def once(self, *arguments: str) -> str:
        done = subprocess.run([self.client, *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True)
        if done.returncode != 0:
            kind = Unavailable if done.returncode == UNAVAILABLE else Failure
            raise kind(f"the {self.name} client has exit code {done.returncode} for {arguments}: {done.stderr}")
        return done.stdout

    def run(self, *arguments: str) -> str:
        """Runs a command that is safe to repeat, and repeats it while the cluster is unavailable."""
        deadline = time.monotonic() + GIVE_UP_SECONDS
        while True:
            try:
                return self.once(*arguments)
            except Unavailable as error:
                if time.monotonic() > deadline:
                    raise
                print(f"  repeating: {error}".rstrip())
                time.sleep(0.2)

    def json(self, *arguments: str) -> Any:
        return json.loads(self.run(*arguments, "--json"))

    def rows(self, sql: str) -> list[list[str]]:
        return list(csv.reader(self.run("sql", "--format", "csv", sql).splitlines()))[1:]
