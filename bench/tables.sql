-- The stream with which bench/tables.py compares inserts. It has no views, whose work would slow its posts.
CREATE STREAM usage (
  source text, id text, time timestamp, subject text, tokens bigint AS (data.tokens),
  PRIMARY KEY (source, id)
) WITH (time = 'time');
