"""Generated sequences of grants and statements have the outcomes that they have in PostgreSQL."""

import contextlib
import os
import random
import re
import shutil
import uuid
from pathlib import Path

import engines
import psycopg
import pytest
from conftest import running

STEPS = 400
SEEDS = range(int(os.environ.get("GRANT_SEEDS", "6")))


class Generator:
    """Statements about two schemas, by an admin and three members."""

    def __init__(self, seed, users):
        self.random, self.users, tag = random.Random(seed), users, uuid.uuid4().hex[:8]
        self.schemas = [f"s{tag}_{at}" for at in range(2)]
        self.roles = [f"r{tag}_{at}" for at in range(2)]

    def setup(self):
        yield from (f"CREATE ROLE {role}" for role in self.roles)
        for schema, owner in zip(self.schemas, self.users[1:], strict=False):
            yield f"CREATE SCHEMA {schema} AUTHORIZATION {owner}"
            yield f"GRANT ALL ON SCHEMA {schema} TO {', '.join(self.users[1:3])}"
            yield f"CREATE TABLE {schema}.t0 (n bigint)"
            yield f"ALTER TABLE {schema}.t0 OWNER TO {owner}"
            yield f"GRANT SELECT, INSERT ON {schema}.t0 TO {self.roles[0]}"
        yield f"GRANT {self.roles[0]} TO {', '.join(self.users[1:3])}"

    def step(self):
        """The index of a user, and its statement."""
        pick = self.random.choice
        schema, role, user = pick(self.schemas), pick(self.roles), pick(self.users[1:])
        table, view = f"{schema}.t{pick('001')}", f"{pick(self.schemas)}.v{pick('01')}"
        relation, grantee = pick([table, table, view]), pick([user, user, user, role, role, "PUBLIC"])
        verb, to = pick([("GRANT", "TO"), ("GRANT", "TO"), ("REVOKE", "FROM")])
        privileges = pick(["SELECT", "SELECT", "INSERT", "UPDATE", "DELETE", "SELECT, UPDATE", "ALL"])
        # In PostgreSQL, an owner can lose its own privileges. So the last user owns nothing.
        stranger = pick([role, "PUBLIC", self.users[3]])
        of_admin = [
            f"{verb} {privileges} ON {relation} {to} {grantee if verb == 'GRANT' else stranger}",
            f"{verb} SELECT ON ALL TABLES IN SCHEMA {schema} {to} {stranger}",
            f"{verb} USAGE ON SCHEMA {schema} {to} {stranger}",
            f"{verb} CREATE ON SCHEMA {schema} {to} {self.users[2 - self.schemas.index(schema)]}",
            f"{verb} {role} {to} {user}",
            f"{verb} {self.roles[0]} {to} {self.roles[1]}",
            f"ALTER TABLE {table} OWNER TO {pick(self.users[1:3])}",
        ]
        number = self.random.randrange(100)
        of_member = [
            f"SELECT count(*), sum(n) FROM {relation}",
            f"SELECT count(*), sum(n) FROM {view}",
            f"INSERT INTO {table} VALUES ({number})",
            f"INSERT INTO {table} SELECT count(*) FROM {view}",
            f"UPDATE {table} SET n = {pick([number, 'n + 1'])}",
            f"DELETE FROM {table}{pick(['', ' WHERE n > 50'])}",
            f"CREATE TABLE {table} (n bigint)",
            # PostgreSQL also creates a view that its owner can't read.
            f"SELECT n FROM {table} LIMIT 0; CREATE VIEW {view} AS SELECT n FROM {table} WHERE n < {number}",
            pick([f"DROP TABLE {table}", f"DROP VIEW {view}", f"SELECT 1 FROM {table} LIMIT 0"]),
        ]
        if self.random.random() < 0.3:
            return 0, pick(of_admin[:1] * 4 + of_admin)
        return self.random.randrange(1, 4), pick(of_member)


def outcome(connection, statement):
    try:
        cursor = connection.execute(statement)
    except psycopg.Error as error:
        # A statement with two names may have several of these faults, and either server may name any.
        has_two = "CREATE" in statement or statement.count(".") > 1
        return "refused" if has_two and error.sqlstate in {"42501", "42P01", "42P07"} else error.sqlstate
    return cursor.statusmessage, cursor.description and cursor.fetchall()


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    """Servers of its own, since every user sees the schemas."""
    programs = Path(shutil.which("initdb")).parent
    with running(tmp_path_factory.mktemp("grants")) as cluster, engines.postgres_server(programs) as postgres:
        yield cluster, postgres


@pytest.mark.parametrize("seed", SEEDS)
def test_grants_work_as_in_postgresql(servers, seed):
    cluster, postgres = servers
    urls = [cluster.login(role)[0] for role in ["admin", "member", "member", "member"]]
    users = [url.split("//")[1].split(":")[0] for url in urls]
    with contextlib.ExitStack() as stack:

        def connect(url):
            return stack.enter_context(psycopg.connect(url, autocommit=True))

        # The admin is at another node than the members.
        ours = [connect(re.sub("@[^,]*,", "@", urls[0]))] + [connect(url) for url in urls[1:]]
        theirs = [connect(postgres) for _ in users]
        for connection, user in zip(theirs[1:], users[1:], strict=True):
            connection.execute(f"CREATE ROLE {user}; SET SESSION AUTHORIZATION {user}")
        generator, history = Generator(seed, users), []
        steps = [(0, statement) for statement in generator.setup()] + [generator.step() for _ in range(STEPS)]
        for user, statement in steps:
            expected = outcome(theirs[user], statement)
            history.append(f"{users[user]}: {statement} -- {expected}")
            assert outcome(ours[user], statement) == expected, "\n".join(history)
        assert sum("42501" in line for line in history) > 10
        assert sum("-- ('SELECT" in line for line in history) > 5
