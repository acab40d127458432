"""Where PostgreSQL and DuckDB agree, Cortado agrees or refuses. scripts/values.sh runs this."""

import argparse
import math
import signal
import sys
from collections import Counter
from datetime import date
from decimal import Decimal
from random import Random

import engines
import exports
import grammar

# So many expressions share a query of Cortado, and one of so many cases is an insert.
BATCH = 25
# A quotient is a float in DuckDB. PostgreSQL's is a float behind floor() of an integer.
CASTS = {"numeric": "float8", "double precision": "float8", "timestamp with time zone": "timestamp"}


def query(expressions):
    items = ", ".join(f"{text} AS c{at}" for at, text in enumerate(expressions))
    return f"WITH v AS (SELECT * FROM {grammar.TABLE}) SELECT {items} FROM v ORDER BY id"


def column(rows, at=0):
    return rows and [row[at] for row in rows]


def same(expected, found):
    """Floats are equal to 15 significant digits, and all other values exactly."""
    if isinstance(expected, list) and found:
        return len(expected) == len(found) and all(map(same, expected, found))
    if isinstance(expected, float) and found is not None:
        return math.isclose(expected, float(found), rel_tol=1e-15)
    if isinstance(expected, int | Decimal) and not isinstance(expected, bool) and found is not None:
        return expected == Decimal(found)
    return str(expected) == str(found) if isinstance(expected, date) else expected == found


class Comparison:
    def __init__(self, postgres, duck, cortado, shows_refusals):
        self.postgres, self.duck, self.cortado = postgres, duck, cortado
        self.counts, self.shown = Counter(), {"wrong", "refused"} if shows_refusals else {"wrong"}

    def judge(self, text, expected, found):
        verdict = "equal" if same(expected, found) else "refused" if found is None else "wrong"
        self.counts[verdict] += 1
        if verdict in self.shown:
            print(f"{verdict}: {text!r}\n  expected {expected}\n  found    {found}")

    def agreed(self, text):
        """The expression as it is compared, and its values, if both references give the same."""
        types = self.postgres(query([f"pg_typeof({text})::text"]))
        cast = types and CASTS.get(types[0][0])
        text = f"CAST({text} AS {cast})" if cast else text
        values = types and column(self.postgres(query([text])))
        if values and same(values, column(self.duck(query([text])))):
            return [(text, values)]
        self.counts["without a common answer"] += 1
        return []

    def expressions(self, cases):
        rows = self.cortado(query(text for text, _ in cases))
        if rows is None and len(cases) > 1:
            self.expressions(cases[::2])
            self.expressions(cases[1::2])
            return
        for at, (text, values) in enumerate(cases):
            self.judge(text, values, column(rows, at))

    def insert(self, declared, text):
        """If both references refuse the rows, so does Cortado. DuckDB has no numeric without digits."""
        statements = text, "SELECT a FROM z ORDER BY id"
        expected = column(self.postgres(*statements))
        if declared == "numeric" or expected == column(self.duck(*statements)):
            self.judge(text, expected, column(self.cortado(*statements)))
        else:
            self.counts["without a common answer"] += 1


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cortado", required=True)
    parser.add_argument("--postgres", required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--cases", type=int, default=4_000)
    parser.add_argument("--refusals", action="store_true", help="print what only Cortado refuses")
    given = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    random = Random(given.seed)
    with engines.postgres(given.postgres) as postgres:
        comparison = Comparison(postgres, engines.duck(), engines.cortado(given.cortado), given.refusals)
        for _ in range(given.cases // BATCH):
            texts = [grammar.expression(random) for _ in range(BATCH - 1)]
            comparison.expressions([case for text in texts for case in comparison.agreed(text)])
            comparison.insert(*grammar.insert(random))
    counts = comparison.counts
    with engines.postgres_server(given.postgres) as url:
        counts["wrong"] += exports.misread(given.cortado, url)
    print(f"values with --seed {given.seed}:", ", ".join(f"{count} {what}" for what, count in counts.most_common()))
    # An engine that refuses much, or a grammar without answers, would prove nothing.
    return counts["wrong"] > 0 or counts["equal"] < given.cases / 2 or counts["refused"] > given.cases / 20


sys.exit(main())
