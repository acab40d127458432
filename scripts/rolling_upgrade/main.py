"""Replaces the programs of three nodes one by one under load. scripts/rolling_upgrade.sh runs it."""

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from changes import LEDGERS, SHOWN_BY, Editor, check_history, check_ledgers, define_history
from load import METER, Inserter, Pipe, Sender, amount_of, check, check_meter, define_meter, publisher
from programs import GIVE_UP_SECONDS, Failure, Programs, expect, wait_for
from send import Client

# The command of `cortado local` that ends each node.
NODES = {"node-1": "kill", "node-2": "stop", "node-3": "kill"}
PAUSE_SECONDS = 1
HEAD_START_SECONDS = 0.2
Task = Callable[[], object]


@dataclass
class Load:
    """The work beside each step. The number of commands is fixed, so a slow machine gets no more jobs."""

    steady: list[Task]
    commands: list[Task]

    def during(self, step: Task) -> None:
        """Takes a step while each command runs once. The steady tasks repeat until all of that has ended."""
        ended = threading.Event()

        def repeat(task: Task) -> None:
            task()
            while not ended.wait(PAUSE_SECONDS):
                task()

        with ThreadPoolExecutor(len(self.steady) + len(self.commands)) as pool:
            steady = [pool.submit(repeat, task) for task in self.steady]
            commands = [pool.submit(command) for command in self.commands]
            try:
                # The step is to meet requests that are under way.
                time.sleep(HEAD_START_SECONDS)
                step()
                wait(commands)
            finally:
                ended.set()
        for task in steady + commands:
            task.result()


def start(cluster: Path, node: str, programs: Programs, protocol: int) -> None:
    """Starts a node that speaks up to this protocol, and waits as the guide to upgrades says."""
    config = cluster / node / "node.toml"
    hold = f"max_protocol = {protocol}\n" if protocol < programs.protocol else ""
    config.write_text(hold + re.sub(r"max_protocol = .*\n", "", config.read_text()))
    programs.once("local", "start", node)

    def is_back() -> bool:
        members = {member["id"]: member for member in programs.json("nodes")["members"]}
        terms = members.get(node, {}).get("terms")
        return (
            terms is not None
            and (terms["version"].split()[0], terms["newest_protocol"]) == (programs.version, protocol)
            and all(member["state"] == "alive" and member["reason"] is None for member in members.values())
        )

    wait_for(f"{node} to be alive with version {programs.version}", is_back)
    wait_for("the moves to end", lambda: not programs.json("ring")["moves"])


def await_protocol(client: Programs, protocol: int) -> None:
    wait_for(f"protocol {protocol}", lambda: client.json("nodes")["protocol"] == protocol)


def add_rarer_records(old: Programs, new: Programs, names: list[str]) -> None:
    """Each client writes them once more, and reads all that any client has written so far."""
    is_held = new.json("nodes")["protocol"] == old.protocol
    for client in (old, new):
        names.append(f"meter_{len(names)}")
        define_meter(client, names[-1])
        # Under the release's protocol, a new client refuses a replacement that would lose retired states.
        define_history(client, old if is_held else client, f"{names[-1]}_history")
    for client in (old, new):
        for name in names:
            check_meter(client, name)
            check_history(client, f"{name}_history")


def roll(cluster: Path, old: Programs, new: Programs, load: Load) -> None:
    load.during(partial(await_protocol, old, old.protocol))
    meters: list[str] = []
    for programs, protocol in [(new, old.protocol), (old, old.protocol), (new, new.protocol)]:
        for node, verb in NODES.items():
            await_protocol(new, old.protocol)
            print(f"{node}: {verb}, then version {programs.version} with protocol {protocol}")
            load.during(partial(new.once, "local", verb, node))
            load.during(partial(start, cluster, node, programs, protocol))
        load.during(partial(await_protocol, new, protocol))
        add_rarer_records(old, new, meters)
        if protocol == old.protocol:
            # The way back includes the backups.
            backups = str(cluster.parent / "backups")
            new.run("backup", "create", backups)
            old.once("backup", "verify", backups)


def upgrade(cluster: Path, old: Programs, new: Programs, cleanup: ExitStack) -> None:
    old.once("sql", f"{METER}; {LEDGERS}")
    os.environ["TOKEN"] = old.json("init", "token", "gateway", "--role", "publisher", "--stream", "usage")["token"]
    http = Client([member["http_addr"] for member in old.json("nodes")["members"]])
    old_pipe, new_pipe = Pipe(old, cluster), Pipe(new, cluster)
    for pipe in (old_pipe, new_pipe):
        cleanup.callback(pipe.process.kill)
    poster = Sender("post", lambda lines: http.post("streams/usage/events", lines.encode()))
    old_publisher, new_publisher = publisher(old), publisher(new)
    senders, inserters = [poster, old_pipe, new_pipe, old_publisher, new_publisher], [Inserter(old), Inserter(new)]
    editors = [Editor(client, ledger) for client in (old, new) for ledger in SHOWN_BY]

    def read(client: Programs) -> None:
        check(client, senders, inserters)
        check_ledgers(client, editors)

    def statements(client: Programs) -> list[Task]:
        writers: list[Inserter | Editor] = [*inserters, *editors]
        return [*(writer.write for writer in writers if writer.programs is client), partial(read, client)]

    read_new = partial(read, new)
    of_old = Load([old_pipe.write], [old_publisher.write, *statements(old)])
    of_new = Load([new_pipe.write, poster.write], [new_publisher.write, *statements(new)])

    roll(cluster, old, new, Load(of_old.steady + of_new.steady, of_old.commands + of_new.commands))
    old_pipe.close()
    read(old)
    print("the stream gets the newest rules, which old clients may not know")
    of_new.during(partial(new.run, "events", "upgrade", "--stream", "usage"))
    of_new.during(read_new)
    new_pipe.close()

    # All events are acknowledged now, so the bounds of the check meet.
    read_new()
    new.run("events", "stop", "--wait", "--stream", "usage")
    print(new.run("events", "check", "--stream", "usage"), end="")
    for sender in senders:
        print(f"{sender.name}: exactly {sender.sent} events with the amount {amount_of(sender.sent)}")
    for inserter in inserters:
        print(f"{inserter.table}: all {len(inserter.acknowledged)} acknowledged rows of {inserter.sent}, each once")
    print(new.run("events", "check", "--stream", "ledger"), end="")
    for editor in editors:
        print(f"{editor.ledger}: all {editor.sent} changes of the {editor.programs.name} client")


def check_stopped_nodes(cluster: Path, old: Programs) -> None:
    """No node has logged an error, and the release refuses the folders, which have promised a newer protocol."""
    for node in NODES:
        lines = (cluster / node / "node.log").read_text().splitlines()
        errors = [line for line in lines if not line.startswith("{") or json.loads(line)["level"] == "ERROR"]
        expect(not errors, f"{node} has logged {errors}")
        command = [str(old.node), "--config", str(cluster / node / "node.toml")]
        ended = subprocess.run(command, capture_output=True, text=True, timeout=GIVE_UP_SECONDS)
        expect("nothing was changed" in ended.stderr, f"the release does not refuse {node}: {ended.stderr}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=Path, help="the folder of the release's programs")
    parser.add_argument("new", type=Path, help="the folder of today's programs")
    arguments = parser.parse_args()
    old, new = Programs("old", arguments.old), Programs("new", arguments.new)
    if new.protocol <= old.protocol:
        parser.error(f"{new.client} has no newer protocol than the release")
    cluster = Path(tempfile.mkdtemp(prefix="cortado-upgrade-")) / "cluster"
    os.environ["CORTADO_CLUSTER"] = str(cluster)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with ExitStack() as cleanup:
            cleanup.callback(new.once, "local", "down")
            old.once("local", "up", "--nodes", str(len(NODES)), "--timing", "shared", "--reviver", "none")
            upgrade(cluster, old, new, cleanup)
        check_stopped_nodes(cluster, old)
    except (Failure, BrokenPipeError, subprocess.TimeoutExpired) as failure:
        raise SystemExit(f"FAILED: {failure}\nThe data and the logs stay in {cluster}.") from None
    shutil.rmtree(cluster.parent)
    print("the upgrade has lost nothing, and has counted nothing twice")


if __name__ == "__main__":
    main()
