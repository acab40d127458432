"""Loads nested rows in each of dlt's ways, and prints the tables. libpq's variables name the server."""

import os

import dlt

url = "postgresql://{PGUSER}:{PGPASSWORD}@{PGHOST}:{PGPORT}/{PGDATABASE}".format_map(os.environ)
pipeline = dlt.pipeline("billing", destination=dlt.destinations.postgres(url), dataset_name="raw", pipelines_dir="work")
first = [{"id": 1, "name": "acme", "plans": [{"seats": 2}, {"seats": 3}]}, {"id": 2, "name": "zeta"}]
later = [{"id": 1, "name": "Acme", "plans": [{"seats": 9}], "since": "2025-10-01T00:00:00Z"}]
for way in ["append", "replace", "merge", {"disposition": "merge", "strategy": "upsert"}]:
    table = way if isinstance(way, str) else "upsert"
    for rows, form in [(first, "insert_values"), (later, "csv")]:
        pipeline.run(rows, table_name=f"by_{table}", write_disposition=way, primary_key="id", loader_file_format=form)
    with pipeline.sql_client() as client:
        print(client.execute_sql(f"SELECT id, name, since FROM by_{table} ORDER BY 1, 2"))
        print(client.execute_sql(f"SELECT seats FROM by_{table}__plans ORDER BY 1"))
