"""Other parameters for the queries of plans/tpch, drawn from the ranges of the TPC-H specification."""

import random
import re

import duckdb


def substituted(number: int, text: str, seed: int, peer: duckdb.DuckDBPyConnection) -> str:
    """The query with the parameters of a seed. Names come from the tables of `peer`."""
    draw = random.Random(100 * seed + number)

    def values(expression: str, table: str, count: int) -> list[str]:
        rows = peer.execute(f"SELECT DISTINCT {expression} FROM {table} ORDER BY 1").fetchall()
        return draw.sample([str(row[0]) for row in rows], count)

    def value(expression: str, table: str) -> str:
        return values(expression, table, 1)[0]

    def month(first: int, last: int) -> str:
        """The first day of a month, which counts from January 1993."""
        years, months = divmod(draw.randint(first, last), 12)
        return f"{1993 + years}-{months + 1:02}-01"

    def between(least: int, most: int) -> str:
        return str(draw.randint(least, most))

    nation, other = values("n_name", "nation", 2)
    region = value("r_name", f"region JOIN nation ON r_regionkey = n_regionkey WHERE n_name = '{nation}'")
    kind, colour = value("p_type", "part").split(), value("split_part(p_name, ' ', 1)", "part")
    brands, modes = values("p_brand", "part", 3), values("l_shipmode", "lineitem", 2)
    year, quantities = between(1993, 1997), [between(1, 10), between(10, 20), between(20, 30)]
    replacements = {
        1: {"'90'": f"'{between(60, 120)}'"},
        2: {"= 15": f"= {between(1, 50)}", "BRASS": kind[2], "EUROPE": region},
        3: {"BUILDING": value("c_mktsegment", "customer"), "03-15": f"03-{draw.randint(1, 31):02}"},
        4: {"1993-07-01": month(0, 57)},
        5: {"ASIA": region, "1994": year},
        6: {"1994": year, "0.06": f"0.0{between(2, 9)}", "< 24": f"< {between(24, 25)}"},
        7: {"FRANCE": nation, "GERMANY": other},
        8: {"BRAZIL": nation, "AMERICA": region, "ECONOMY ANODIZED STEEL": " ".join(kind)},
        9: {"green": colour},
        10: {"1993-10-01": month(1, 24)},
        11: {"GERMANY": nation},
        12: {"MAIL": modes[0], "SHIP": modes[1], "1994": year},
        13: {
            "special": draw.choice(["special", "pending", "unusual", "express"]),
            "requests": draw.choice(["packages", "requests", "accounts", "deposits"]),
        },
        14: {"1995-09-01": month(0, 59)},
        15: {"1996-01-01": month(0, 57)},
        16: {
            "Brand#45": brands[0],
            "MEDIUM POLISHED": " ".join(kind[:2]),
            "49, 14, 23, 45, 19, 3, 36, 9": ", ".join(values("p_size", "part", 8)),
        },
        17: {"Brand#23": brands[0], "MED BOX": value("p_container", "part")},
        18: {"300": between(312, 315)},
        19: dict(zip(["Brand#12", "Brand#23", "Brand#34"], brands, strict=True))
        | {f"= {old} ": f"= {new} " for old, new in zip([1, 10, 20], quantities, strict=True)},
        20: {"forest": colour, "1994": year, "CANADA": nation},
        21: {"SAUDI ARABIA": nation},
        22: {"13', '31', '23', '29', '30', '18', '17": "', '".join(values("n_nationkey + 10", "nation", 7))},
    }[number]
    if missing := [old for old in replacements if old not in text]:
        raise SystemExit(f"query {number} lacks the parameters {missing}")
    return re.sub("|".join(map(re.escape, replacements)), lambda found: replacements[found[0]], text)
