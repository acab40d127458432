"""The tools of data and billing teams, unchanged, give what they give with PostgreSQL."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlsplit

import psycopg
from conftest import first_host

TOOLS = Path(__file__).with_name("tools")
QUIET = {"DO_NOT_TRACK": "1", "DBT_SEND_ANONYMOUS_USAGE_STATS": "false", "RUNTIME__DLTHUB_TELEMETRY": "false"}
EVENTS = "INSERT INTO usage VALUES ('{0}1', '2025-10-0{1}', 'acme', 700), ('{0}2', '2025-11-0{1}', 'zeta', {1}00)"


class Project:
    """A copy of a tool's project, which reads its server from the environment."""

    def __init__(self, name, url, tmp_path):
        self.url, server = first_host(url), urlsplit(first_host(url))
        self.folder = shutil.copytree(TOOLS / name, tmp_path / str(server.port))
        login = {"PGHOST": server.hostname, "PGPORT": str(server.port), "PGUSER": server.username}
        login |= {"PGPASSWORD": server.password or "none", "PGDATABASE": server.path[1:]}
        self.environment = os.environ | login | QUIET | {"XDG_CONFIG_HOME": self.folder, "DLT_DATA_DIR": self.folder}

    def run(self, *arguments, program=(sys.executable, "-W", "ignore")):
        options = {"cwd": self.folder, "env": self.environment, "text": True, "capture_output": True, "timeout": 300}
        ran = subprocess.run([*program, *arguments], check=False, **options)
        assert ran.returncode == 0, ran.stdout[-3000:] + ran.stderr[-3000:]
        return ran.stdout

    def sql(self, statement):
        with psycopg.connect(self.url, autocommit=True) as connection:
            cursor = connection.execute(statement)
            return cursor.description and sorted(cursor.fetchall(), key=repr)


def test_dbt_builds_invoices_over_a_meter(alike, postgres, tmp_path):
    def use(url):
        dbt = Project("dbt", url, tmp_path)
        columns = "id text PRIMARY KEY, time timestamptz, subject text, tokens bigint"
        meter = "VIEW monthly AS SELECT subject, date_trunc('month', time) AS month, sum(tokens) AS tokens FROM usage"
        if url == postgres:
            dbt.sql(f"CREATE TABLE usage ({columns}); CREATE {meter} GROUP BY 1, 2")
        else:
            dbt.sql(f"CREATE STREAM usage ({columns}) WITH (time = 'time')")
            dbt.sql(f"CREATE MATERIALIZED {meter} GROUP BY 1, 2")
        for day, options in enumerate([[], [], ["--full-refresh"]], 1):
            dbt.sql(EVENTS.format(f"day{day}-", day))
            dbt.run("-m", "dbt.cli.main", "build", *options)
            results = json.loads((dbt.folder / "target/run_results.json").read_text())["results"]
            yield sorted((result["unique_id"], result["status"]) for result in results)
            yield from (dbt.sql(f"SELECT * FROM {model}") for model in ["invoices", "revenue", "large_invoices"])
            yield dbt.sql("SELECT subject, amount, dbt_valid_to IS NULL FROM history")
        dbt.run("-m", "dbt.cli.main", "docs", "generate")
        for name, node in sorted(json.loads((dbt.folder / "target/catalog.json").read_text())["nodes"].items()):
            comments = {column: own["comment"] for column, own in node["columns"].items()}
            yield name, node["metadata"]["type"], node["metadata"]["comment"], comments

    alike(use)


def test_django_migrates_and_keeps_its_constraints(alike, tmp_path):
    def use(url):
        site = Project("django", url, tmp_path)
        yield site.run("manage.py", "migrate")
        yield site.run("manage.py", "shell", "--no-imports", "-c", "import billing.use")
        yield site.run("manage.py", "dumpdata", "billing", "--output", "saved.json")
        yield site.run("manage.py", "loaddata", "saved.json")
        yield [line for line in site.run("manage.py", "inspectdb", "billing_invoice").splitlines() if "total" in line]
        yield site.run("manage.py", "flush", "--no-input")
        yield from (site.run("manage.py", "migrate", app, "zero") for app in ["billing", "contenttypes"])
        yield site.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")

    alike(use)


def test_alembic_migrates_for_sqlalchemys_orm(alike, tmp_path):
    alike(lambda url: Project("alembic", url, tmp_path).run("shop.py").splitlines())


def test_activerecord_migrates_up_and_down(alike, tmp_path):
    alike(lambda url: Project("activerecord", url, tmp_path).run("shop.rb", program=["ruby"]).splitlines())


def test_ibis_computes_in_the_server(shop, tmp_path):
    shop(lambda url: Project("ibis", url, tmp_path).run("report.py").splitlines())


def test_dlt_appends_replaces_and_merges(alike, tmp_path):
    alike(lambda url: Project("dlt", url, tmp_path).run("load.py").splitlines())


def test_pgcli_completes_and_describes(shop, tmp_path):
    shop(lambda url: Project("pgcli", url, tmp_path).run("session.py").splitlines())
