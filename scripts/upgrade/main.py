"""Replaces the programs of three nodes under load. scripts/upgrade.sh runs it."""

import argparse
import hashlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path

from load import Load, preload
from programs import GIVE_UP_SECONDS, Failure, Programs, expect, wait_for

NODES = ["node-1", "node-2", "node-3"]


@dataclass
class Cluster:
    """A local cluster whose nodes can also be run one by one, as a service manager runs them."""

    folder: Path
    old: Programs
    new: Programs
    cleanup: ExitStack
    started: dict[str, subprocess.Popen[bytes]] = field(default_factory=dict)

    def config(self, node: str) -> list[str]:
        return ["--config", str(self.folder / node / "node.toml")]

    def start(self, node: str, programs: Programs) -> None:
        print(f"  {node} starts with {programs.version}")
        with (self.folder / node / "node.log").open("a") as log:
            self.started[node] = subprocess.Popen([programs.node, *self.config(node)], stdout=log, stderr=log)
        self.cleanup.callback(self.started[node].wait)
        self.cleanup.callback(self.started[node].kill)

    def stop(self, node: str) -> None:
        if process := self.started.pop(node, None):
            process.send_signal(signal.SIGINT)
            process.wait(GIVE_UP_SECONDS)
        else:
            self.old.once("local", "kill", node)

    def files(self, node: str) -> dict[Path, str]:
        """The hashes of the files in a node's data folder."""
        paths = (self.folder / node / "data").rglob("*")
        return {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in paths if path.is_file()}

    def await_advice(self, node: str) -> None:
        """Waits until the health of a node says that the others need the new program, too."""

        def is_given() -> bool:
            command = [str(self.new.node), "health", "--ready", *self.config(node)]
            health = subprocess.run(command, capture_output=True, text=True)
            said = (health.stdout + health.stderr).strip()
            if health.returncode == 0 or not all(other in said for other in NODES if other != node):
                return False
            print(f"  {node} says: {said}")
            return True

        wait_for(f"{node} to say what to do", is_given)

    def await_members(self, programs: Programs) -> None:
        def are_well() -> bool:
            members = programs.json("nodes")["members"]
            well = [member for member in members if member["state"] == "alive" and member["reason"] is None]
            versions = [member["terms"]["version"].split()[0] for member in well if member["terms"]]
            return versions == [programs.version] * len(NODES)

        wait_for(f"all nodes to be alive with {programs.version}", are_well)

    def check_stopped_nodes(self) -> None:
        """No node has logged an error, and the release refuses the folders, which are migrated."""
        for node in NODES:
            lines = (self.folder / node / "node.log").read_text().splitlines()
            errors = [line for line in lines if not line.startswith("{") or json.loads(line)["level"] == "ERROR"]
            expect(not errors, f"{node} has logged {errors}")
            command = [str(self.old.node), *self.config(node)]
            ended = subprocess.run(command, capture_output=True, text=True, timeout=GIVE_UP_SECONDS)
            expect(ended.returncode != 0, f"the release does not refuse {node}: {ended.stderr}")


def together(cluster: Cluster, _: Load) -> None:
    cluster.new.once("local", "restart")


def one_by_one(cluster: Cluster, load: Load) -> None:
    first = NODES[0]
    cluster.stop(first)
    before = cluster.files(first)
    cluster.start(first, cluster.new)
    cluster.await_advice(first)
    load.await_answers()
    cluster.stop(first)
    changed = {path.name for path, _ in before.items() ^ cluster.files(first).items()}
    expect(not changed, f"without a majority, {first} has changed {changed}")

    cluster.start(first, cluster.old)
    cluster.await_members(cluster.old)
    for node in NODES:
        load.await_answers()
        cluster.stop(node)
        cluster.start(node, cluster.new)


WAYS = {"together": together, "one-by-one": one_by_one}


def upgrade(folder: Path, old: Programs, new: Programs, events: int, way: Callable[[Cluster, Load], None]) -> None:
    os.environ["CORTADO_CLUSTER"] = str(folder)
    with ExitStack() as cleanup:
        cluster = Cluster(folder, old, new, cleanup)
        cleanup.callback(new.once, "local", "down")
        # Nodes that are replaced one by one must not be started again by their peers.
        old.once("local", "up", "--nodes", str(len(NODES)), *([] if way is together else ["--reviver", "none"]))
        preload(old, events, folder.parent / "events.ndjson")
        # It has the name of the profile, which owns the table.
        token = old.json("init", "token", "local", "--role", "admin")["token"]
        load = Load([member["http_addr"] for member in old.json("nodes")["members"]], token)
        cleanup.callback(load.abandon)
        load.await_answers()
        way(cluster, load)
        cluster.await_members(new)
        load.await_answers()
        load.finish()
        load.check_sums(new, events)
    cluster.check_stopped_nodes()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=Path, help="the folder of the release's programs")
    parser.add_argument("new", type=Path, help="the folder of today's programs")
    parser.add_argument("events", type=int, help="events that are stored beforehand")
    parser.add_argument("way", nargs="?", choices=WAYS)
    arguments = parser.parse_args()
    old, new = Programs("old", arguments.old), Programs("new", arguments.new)
    if old.version == new.version or arguments.events < 1:
        parser.error("expected the programs of two versions, and at least one event")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    for way in [arguments.way] if arguments.way else WAYS:
        print(f"{way}: from {old.version} to {new.version}, with {arguments.events} events")
        folder = Path(tempfile.mkdtemp(prefix="cortado-upgrade-")) / "cluster"
        try:
            upgrade(folder, old, new, arguments.events, WAYS[way])
        except (Failure, subprocess.TimeoutExpired) as failure:
            raise SystemExit(f"FAILED: {failure}\nThe data and the logs stay in {folder}.") from None
        shutil.rmtree(folder.parent)
    print("the upgrade has lost nothing, and has counted nothing twice")


if __name__ == "__main__":
    main()
