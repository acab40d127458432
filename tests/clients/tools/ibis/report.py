"""Prints what Ibis answers. libpq's variables name the server."""

import os

import ibis

server = {part: os.environ[f"PG{part.upper()}"] for part in ["host", "port", "user", "password", "database"]}
connection = ibis.postgres.connect(**server)
rows = ibis.memtable({"model": ["large", "small", "large"], "tokens": [700, 20, 5]})
usage = connection.create_table("usage", rows)
connection.insert("usage", usage.filter(usage.tokens < 100))
print(connection.current_database, sorted(connection.list_tables(like="usage|prices")))
prices = connection.table("prices")
print(prices.schema())
costs = usage.join(prices, "model").group_by("model").aggregate(cost=(usage.tokens * prices.price).sum())
print(costs.order_by("model").to_pyarrow().to_pylist())
print(usage.mutate(rank=ibis.rank().over(order_by="tokens")).order_by("tokens").execute())
print(connection.sql("SELECT model, price FROM prices").schema())
print(connection.create_view("costs", costs).count().execute())
connection.drop_view("costs")
connection.drop_table("usage")
