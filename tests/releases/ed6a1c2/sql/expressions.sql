SELECT 12, 0.50, 1e3, 'it''s', E'a\\b', '', true, null, date '2024-01-31', timestamp '2024-01-31 10:06:50', time '06:00';
SELECT n + 1, n - amount, amount * amount, -n, n // 2, div(n, 2), n % 2, mod(amount, 2), amount // 2, 1 + 2 * n
  FROM 'values.csv';
SELECT (7 / 2)::decimal(9, 2) a, round(10 / 3, 4) b, 1::float8 / 3 c, 0.1::float8 + 0.2::float8 d, 0.1 + 0.2 e;
SELECT n = 7 a, n <> 7 b, n < amount c, n >= '7' d, n BETWEEN -3 AND 0 e, n IN (7, null) f, n NOT IN (1, 2) g,
  at > '2025-01-01' h, at <= date '2024-03-01' i, word < 'a' j FROM 'values.csv';
SELECT flag AND null a, flag OR null b, NOT flag c, flag IS TRUE d, flag IS NOT FALSE e, flag IS UNKNOWN f, n IS NULL g,
  n IS NOT NULL h, n IS DISTINCT FROM 7 i, n IS NOT DISTINCT FROM null j FROM 'values.csv';
SELECT word LIKE 'A_e%' a, word NOT LIKE '%s' b, word ILIKE 'aÑ%' c, '5%' LIKE '5!%' ESCAPE '!' d, 'a\b' LIKE 'a\b' e,
  word ~ '^\w{5}' f, word !~ 'wo' g, word ~* 'DARK' h, word !~* 'TWO' i FROM 'values.csv';
SELECT CASE WHEN n > 0 THEN 'up' WHEN n < 0 THEN 'down' END a, CASE n WHEN 7 THEN 1 ELSE 0.5 END b, if(flag, 1, 2) c,
  coalesce(n, amount, 0) d, ifnull(word, '-') e, nullif(n, 7) f, greatest(n, 0, null) g, least(n, amount) h
  FROM 'values.csv';
SELECT abs(amount), round(amount), round(amount, 2), round(amount, -2), trunc(amount), trunc(amount, 1), sign(amount),
  floor(amount), ceil(amount), ceiling(n) FROM 'values.csv';
SELECT sqrt(2), ln(10), exp(2), log10(1000), log2(8), log(100), log(2, 32), power(2, 10), pow(4, 0.5), round(2.5::float8);
SELECT upper(word), lower(word), length(word), char_length(word), reverse(word), word || n, concat(word, n, flag),
  concat_ws('-', word, null, n) FROM 'values.csv';
SELECT substring(word, 2, 3) a, substring(word FROM 2 FOR 3) b, substr(word, -3) c, left(word, 2) d, right(word, -2) e,
  replace(word, 'o', '0') f, position('o' IN word) g, strpos(word, 'z') h, instr(word, 'w') i, starts_with(word, 'two') j,
  ends_with(word, 's') k, contains(word, 'ñ') l, split_part(word, ' ', -1) m FROM 'values.csv';
SELECT trim(' a ') a, ltrim(' a ') b, rtrim(' a ') c, trim('abcab', 'ab') d, trim(LEADING 'a' FROM 'aba') e, btrim(' a') f,
  lpad('7', 3, '0') g, rpad('abc', 2) h, repeat('ab', 3) i, upper('ß') j;
SELECT regexp_matches(word, 'O', 'i') a, regexp_like(word, '\d') b, regexp_full_match(word, '[a-z ]+') c,
  regexp_extract(word, '(\w+) (\w+)', 2) d, regexp_replace(word, '([aeo])', '<\1>', 'g') e FROM 'values.csv';
SELECT year(at), half(at), quarter(at), month(at), day(at), dayofyear(at), week(at), isoyear(at), isodow(at),
  dayofweek(at), hour(at), minute(at), second(at), millisecond(at), microsecond(at), epoch(at) FROM 'values.csv';
SELECT extract(second FROM at) a, date_part('month', at) b, date(at) c, time(at) d, year_month(at) e, year_half(at) f,
  dayname(at) g, monthname(at) h, at AT TIME ZONE 'Europe/Madrid' i FROM 'values.csv';
SELECT date_trunc('quarter', at) a, date_trunc('week', at) b, date_trunc('day', at, 'Europe/Madrid') c,
  date_trunc('month', at AT TIME ZONE 'Asia/Kolkata') d, date_bin(INTERVAL '15 minutes', at) e,
  time_bucket(INTERVAL '2 days', at) f, date_diff('month', date '2024-01-31', at) g FROM 'values.csv';
SELECT date(at) + n a, date(at) - date '2024-01-01' b, at + INTERVAL '1 year 2 hours' c, at - INTERVAL '90' day d,
  make_date(2024, 2, 20 + n) e, to_timestamp(amount) f FROM 'values.csv';
SELECT strftime(at, '%a %d %b %Y %I:%M:%S.%g %p %j %G-%V') a, to_char(at, 'Dy DD Mon YYYY HH24:MI:SS.MS "Q"Q') b,
  strptime('31/01/2024', '%d/%m/%Y') c FROM 'values.csv';
SELECT amount::int a, amount::decimal(9, 2) b, amount::numeric c, amount::double precision d, cast(at AS text) e,
  word::varchar(3) f, flag::int g, n::boolean h, try_cast(word AS bigint) i, at::date::timestamp j FROM 'values.csv';
SELECT ' 12 '::smallint a, 2.5::float8::int b, '3B9D5C1E77AA4F028C6DE1F0A2B4C6D8'::uuid c, 'yes'::bool d,
  '2025-04-01T00:30:00+02:00'::timestamptz e, 9223372036854775807::hugeint + 1 f, cast(null AS date) g;
SELECT 1 /* one */ + 1 AS "Two Words", 3 three -- a comment
  , 4 AS "a""b";
