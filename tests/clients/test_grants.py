"""Generated sequences of grants and statements have the outcomes that they have in PostgreSQL."""

import contextlib
import os
import random
import uuid

import psycopg
import pytest
from conftest import first_host

STEPS = 250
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
            yield f"GRANT USAGE ON SCHEMA {schema} TO {', '.join(self.users[1:3])}"
            yield f"CREATE TABLE {schema}.t0 (n bigint)"
            yield f"ALTER TABLE {schema}.t0 OWNER TO {owner}"

    def step(self):
        """The index of a user, and its statement."""
        pick = self.random.choice
        schema, role, user = pick(self.schemas), pick(self.roles), pick(self.users[1:])
        table, view = f"{schema}.t{pick('001')}", f"{pick(self.schemas)}.v{pick('01')}"
        relation, grantee = pick([table, table, view]), pick([user, user, user, role, role, "PUBLIC"])
        verb, to = pick([("GRANT", "TO"), ("GRANT", "TO"), ("REVOKE", "FROM")])
        privileges = pick(["SELECT", "SELECT", "INSERT", "UPDATE", "DELETE", "SELECT, UPDATE", "ALL"])
        # PostgreSQL lets an owner revoke its own privileges, and only warns a grantee that grants.
        of_admin = [
            f"{verb} {privileges} ON {relation} {to} {grantee if verb == 'GRANT' else pick([role, 'PUBLIC', self.users[3]])}",
            f"{verb} SELECT ON ALL TABLES IN SCHEMA {schema} {to} {pick([role, self.users[3]])}",
            f"{verb} USAGE ON SCHEMA {schema} {to} {pick([role, 'PUBLIC', self.users[3]])}",
            f"{verb} CREATE ON SCHEMA {schema} {to} {pick(self.users[1:3]) if verb == 'GRANT' else role}",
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
            f"CREATE VIEW {view} AS SELECT n FROM {table} WHERE n < {number}",
            pick([f"DROP TABLE {table}", f"DROP VIEW {view}", f"SELECT 1 FROM {table} LIMIT 0"]),
        ]
        if self.random.random() < 0.3:
            return 0, pick(of_admin[:1] * 4 + of_admin)
        return self.random.randrange(1, 4), pick(of_member)


def outcome(connection, statement):
    try:
        cursor = connection.execute(statement)
    except psycopg.Error as error:
        return error.sqlstate
    return cursor.statusmessage, cursor.description and cursor.fetchall()


@pytest.mark.parametrize("seed", SEEDS)
def test_grants_work_as_in_postgresql(cluster, postgres, seed):
    urls = [cluster.login(role)[0] for role in ["admin", "member", "member", "member"]]
    users = [url.split("//")[1].split(":")[0] for url in urls]
    with contextlib.ExitStack() as stack:

        def connect(url):
            return stack.enter_context(psycopg.connect(url, autocommit=True))

        # The admin and the members are at different nodes.
        ours = [connect(first_host(url) if at else url.replace(url.split("@")[1].split(",")[0] + ",", "")) for at, url in enumerate(urls)]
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
