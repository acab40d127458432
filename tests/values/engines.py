"""The three engines. Each gives the rows of the last of some statements, or None if it refuses one."""

import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
from decimal import Decimal

import duckdb
import psycopg


@contextlib.contextmanager
def postgres_server(programs):
    """Gives the address of a new server."""
    # The server refuses to run as root.
    user = "nobody" if os.geteuid() == 0 else None
    with tempfile.TemporaryDirectory() as folder, socket.socket() as reserved:
        if user:
            shutil.chown(folder, user)
        # Bound without listening, the port stays ours, and the server can bind it, too.
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        port, password = reserved.getsockname()[1], os.urandom(16).hex()
        with open(f"{folder}/password", "w") as file:
            os.fchmod(file.fileno(), 0o644)
            file.write(password)
        init = "-D data -U test -A scram-sha-256 --pwfile password -E UTF8 --no-locale --no-sync".split()
        subprocess.run([f"{programs}/initdb", *init], user=user, cwd=folder, check=True, stdout=subprocess.DEVNULL)
        options = f"-D data -h 127.0.0.1 -p {port} -k {folder} -F -c timezone=UTC -c log_min_messages=log".split()
        command = [f"{programs}/postgres", *options]
        with subprocess.Popen(command, user=user, cwd=folder, stderr=subprocess.PIPE) as server:
            try:
                assert any(b"ready to accept connections" in line for line in server.stderr)
                yield f"postgresql://test:{password}@127.0.0.1:{port}/postgres"
            finally:
                server.send_signal(signal.SIGINT)


@contextlib.contextmanager
def postgres(programs):
    with postgres_server(programs) as url, psycopg.connect(url, autocommit=True, prepare_threshold=None) as connection:
        yield answering(connection, psycopg.Error)


def duck():
    offline = {"autoinstall_known_extensions": False, "enable_external_access": False, "threads": 1}
    return answering(duckdb.connect(config=offline).execute("SET TimeZone = 'UTC'"), duckdb.Error)


def answering(connection, refusal):
    def rows(*statements):
        try:
            return [connection.execute(statement) for statement in statements][-1].fetchall()
        except refusal:
            return None

    return rows


def cortado(program):
    def rows(*statements):
        script = "; ".join(["SET integer_division = 'truncate'", *statements])
        with tempfile.TemporaryDirectory() as home:
            command = [os.path.abspath(program), "sql", "--format", "ndjson", script]
            run = subprocess.run(command, cwd=home, env={"HOME": home}, capture_output=True, text=True)
        assert run.returncode in (0, 1, 2) and "panicked" not in run.stderr, (statements, run.stderr)
        lines = [line for line in run.stdout.splitlines() if line.startswith("{")]
        return None if run.returncode else [list(json.loads(line, parse_float=Decimal).values()) for line in lines]

    return rows
