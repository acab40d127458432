//! What functions give where DuckDB is no judge: errors that reject a row, choices of our own, limits.
//! `tests/duckdb` compares the rest.

use crate::support::{FIRST_BATCH, cut, recompute, text};
use cortado_engine::{MapError, Plan, Receipt, map_batch};
use cortado_protocol::Rules;
use cortado_protocol::job::BatchHeader;

fn plan(query: &str) -> String {
    format!(
        "name = 'x'\n[tables.x]\nfiles = 'x.csv'\n[tables.x.columns]\n\
         n = 'int'\nt = 'text?'\nd = 'decimal(2)?'\nat = 'timestamp'\n\
         [[queries]]\noutput = 'q.csv'\nfrom = 'x'\norder_by = ['n']\n{query}\n"
    )
}

const ROWS: &str = "n,t,d,at\n\
    1,Straße,1.25,2024-01-31 10:06:50.5\n\
    2,12x,-1.25,9999-12-31 23:59:59\n\
    3,,,0000-01-01 00:00:00\n";

/// The values of an expression, and how many rows were rejected.
fn values(expression: &str) -> (String, u64) {
    let plan = plan(&format!("columns = {{ n = 'n', value = \"\"\"{expression}\"\"\" }}"));
    let plan = Plan::parse(&plan).unwrap();
    let dataset = vec![vec![("x.csv".to_owned(), ROWS.as_bytes().to_vec())]];
    let (spec, batches) = cut(&plan, 1, &dataset, 1000);
    let files = recompute(&plan, &spec, &batches);
    let fields = text(&files[0]).lines().skip(1).map(|line| line.split_once(',').unwrap().1);
    let receipt = Receipt::parse(&files[1].bytes).unwrap();
    (fields.collect::<Vec<_>>().join("|"), receipt.queries[0].rows_rejected)
}

fn complaint(expression: &str) -> String {
    let plan = plan(&format!("columns = {{ value = \"\"\"{expression}\"\"\" }}"));
    Plan::parse(&plan).unwrap_err().message
}

#[test]
fn what_can_not_be_computed_rejects_the_row() {
    for (expression, expected, rejected) in [
        ("n % (n - 1)", "0|1", 1),
        ("cast(t as int)", "", 2),
        ("coalesce(cast(t as int), 5)", "5", 2),
        ("substring(t, 1, n - 2)", "|", 1),
        ("date(at) + 1", "2024-02-01|0000-01-02", 1),
        ("at - interval '1 day'", "2024-01-30 10:06:50.5|9999-12-30 23:59:59", 1),
        ("date_trunc('week', at)", "2024-01-29 00:00:00|9999-12-27 00:00:00", 1),
        ("cast(d * 100 as decimal(2, 0))", "", 2),
        ("case when n = 2 then cast(t as int) else n end", "1|3", 1),
        ("case when n = 2 then 0 else 1 / (n - 2) end", "-1.000000|0.000000|1.000000", 0),
        ("case when 1 / (n - 1) > 0 then 1 end", "1|1", 1),
        ("greatest(1 / (n - 1), 5)", "5.000000|5.000000", 1),
        ("n // (n - 1)", "2|1", 1),
        ("split_part(cast(n as text), ',', n - 1)", "2|", 1),
        ("make_date(2023, 2, 27 + n)", "2023-02-28", 2),
        ("power(n - 2, -1)", "-1.0|1.0", 1),
        ("(1 / (n - 1)) is distinct from null", "true|true", 1),
        ("if(n = 1, null, 2 // (n - 1))", "|2|1", 0),
        ("sqrt(n - 2)", "0.0|1.0", 1),
        ("ln(n - 1)", "0.0|0.6931471805599453", 1),
        ("exp(n * 300)", "1.9424263952412558e+130|3.7730203009299397e+260", 1),
    ] {
        assert_eq!(values(expression), (expected.to_owned(), rejected), "{expression}");
    }
}

#[test]
fn choices_of_our_own_are_as_documented() {
    for (expression, expected) in [
        // A character whose other case has several characters stays.
        ("upper(t)", "STRAßE|12X|"),
        ("concat(t, '-', d)", "Straße-1.25|12x--1.25|-"),
        ("t || d", "Straße1.25|12x-1.25|"),
        (
            "extract(epoch from at)",
            "1706695610.500000000|253402300799.000000000|-62167219200.000000000",
        ),
        // These are as in PostgreSQL, and not as in DuckDB.
        ("t ~ 'a'", "true|false|"),
        ("t !~* '^s'", "false|true|"),
        ("t::varchar(2)", "St|12|"),
        ("d::numeric", "1.25|-1.25|"),
        ("div(d, 0.5)", "2|-2|"),
        ("lpad(t, 4) || rpad(t, 4, '')", "StraStra| 12x12x|"),
        ("btrim(t, 'Sx')", "traße|12|"),
        (
            "to_char(at, 'FMDD Mon yyyy\"T%\"HH24:MI')",
            "31 Jan 2024T%10:06|31 Dec 9999T%23:59|1 Jan 0000T%00:00",
        ),
        (
            "date_bin('1 day', to_timestamp(n * 50000.5), '1970-01-01')",
            "1970-01-01 00:00:00|1970-01-02 00:00:00|1970-01-02 00:00:00",
        ),
        // The float is a little less than the half, and DuckDB rounds it down.
        ("round(2526.35::float8, 1)", "2526.4|2526.4|2526.4"),
        ("half(at)", "1|2|1"),
        ("sqrt(n)", "1.0|1.4142135623730951|1.7320508075688772"),
        // The last digits tell one implementation from others: glibc has 98 here, and 45 below.
        ("ln(n)", "0.0|0.6931471805599453|1.0986122886681096"),
        ("exp(n)", "2.7182818284590455|7.38905609893065|20.085536923187668"),
        ("cast(sqrt(n) as decimal(6, 3))", "1.000|1.414|1.732"),
        ("d / 2", "0.625000|-0.625000|"),
        ("try_cast(t as int)", "||"),
        ("try_cast('1.5' as int) + n", "3|4|5"),
        ("coalesce(cast(null as int), n)", "1|2|3"),
        // Steps between may need more than 38 digits.
        (
            "cast(n as decimal(38, 18)) * 1000000 / cast(3 as decimal(38, 18))",
            "333333.333333333333333333|666666.666666666666666667|1000000.000000000000000000",
        ),
        ("case when n * 1e30 > 0.0000000001 and n * -1e30 < d then 1 else 0 end", "1|1|0"),
        ("cast(at as date) - date '2024-01-01'", "30|2913173|-739251"),
    ] {
        assert_eq!(values(expression), (expected.to_owned(), 0), "{expression}");
    }
}

#[test]
fn mistakes_say_what_was_expected() {
    for (expression, parts) in [
        ("upper(n)", vec!["'upper' can't be applied to bigint", "cast(n as text)"]),
        ("substring(t, 'a')", vec!["whole numbers", "'a'"]),
        ("round(d, n)", vec!["whole number"]),
        ("round(t)", vec!["expected a number"]),
        ("replace(t, 'a')", vec!["takes 3 arguments, found 2"]),
        ("case when n > 1 then 'a' else n end", vec!["mixed"]),
        ("case when n then 1 end", vec!["expected a condition"]),
        ("case when t like d then 1 end", vec!["'like' can't be applied to decimal"]),
        ("case when t like 'a!' escape '!' then 1 end", vec!["ends with its escape"]),
        ("case when t like 'a' escape 'ab' then 1 end", vec!["expected one character"]),
        ("cast(n as blob)", vec!["no type", "decimal(DIGITS, SCALE)"]),
        ("cast(n as decimal(39))", vec!["decimal(DIGITS, SCALE)"]),
        ("cast(n as date)", vec!["bigint can't be cast to date"]),
        ("date_trunc('fortnight', at)", vec!["no unit", "quarter"]),
        ("extract(century from at)", vec!["no part 'CENTURY'", "isoyear"]),
        ("date_diff('week', at, at)", vec!["can't count weeks", "/ 7"]),
        ("date_part('hour', date(at))", vec!["can't be applied to date"]),
        ("at - at", vec!["date_diff('second'"]),
        ("at + interval '1.5 days'", vec!["interval '1 month 2 days'"]),
        ("interval '1 day'", vec!["stands alone"]),
        ("at + 1", vec!["timestamp and bigint"]),
        ("date '2024-02-30'", vec!["not a date"]),
        ("frobnicate(n)", vec!["unknown function", "docs/reference/functions.md"]),
        ("regex_replace(t, 'a', 'b')", vec!["did you mean 'regexp_replace'?"]),
        ("t ~ '(a'", vec!["'(a' is no regular expression: unclosed group"]),
        ("t ~ 'a(?=b)'", vec!["look-around"]),
        ("t ~ '(a{1000}){1000}'", vec!["more than 2 MiB"]),
        ("t ~ t", vec!["same for all rows"]),
        ("regexp_full_match(t, 'a)|(b')", vec!["no regular expression"]),
        ("regexp_extract(t, '(a)', 2)", vec!["no group 2", "0 to 1"]),
        ("regexp_like(t, 'a', 'z')", vec!["'z' is no flag"]),
        ("lpad(t)", vec!["takes 2 or 3 arguments, found 1"]),
        ("strftime(at, '%Q')", vec!["directive that is not known", "%Y"]),
        ("to_char(at, 'YYYY Month')", vec!["at 'th'", "FMMonth"]),
        ("date_bin(interval '1 month', at)", vec!["date_trunc"]),
        ("at + interval (n) day", vec!["same for all rows"]),
        ("n ^ 2", vec!["power(x, y)"]),
        ("now()", vec!["'now' is not supported"]),
        ("t collate de", vec!["COLLATE is not supported"]),
    ] {
        let message = complaint(expression);
        for part in parts {
            assert!(message.contains(part), "{expression}: '{message}' lacks '{part}'");
        }
    }
}

/// A node of an older release must be able to compile every plan of a job with rules 1.
#[test]
fn newer_constructs_need_rules_2() {
    let check = |expression: &str| {
        let plan = plan(&format!("columns = {{ n = 'n', value = \"\"\"{expression}\"\"\" }}"));
        Plan::parse(&plan).unwrap().under(Rules::V1).check_rules()
    };
    for expression in [
        "n + null",
        "n = '1'",
        "(n > 1) is true",
        "n is distinct from 1",
        "n // 2",
        "ifnull(n, 1)",
        "t ~ 'a'",
        "t like t",
        "n::smallint",
        "position('a' in t)",
        "round(sqrt(n), 2)",
        "round(d, 1 + 0)",
        "year('2024-01-31')",
        "case when n > 1 then null end",
        "at + (interval '1 day')",
        "at at time zone 'UTC'",
    ] {
        assert!(check(expression).unwrap_err().contains("needs rules 2"), "{expression}");
    }
    for expression in [
        "case when n in (1, 2, 3) then null else cast(null as int) end",
        "t ilike 'a!%' escape '!' and at > '2024-01-31'",
        "date_trunc('day', at - interval -1 day + interval '1 hour')",
        "round(d, -1) + length(trim(substr(t, 2), 'a'))",
    ] {
        assert_eq!(check(expression), Ok(()), "{expression}");
    }
}

/// Each function makes its text longer by a factor, so the whole would have terabytes.
#[test]
fn texts_that_functions_make_are_bounded() {
    let mut expression = "t".to_owned();
    for _ in 0..8 {
        expression = format!("replace({expression}, 'a', 'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa')");
    }
    let plan = plan(&format!("columns = {{ n = \"length({expression})\" }}"));
    let plan = Plan::parse(&plan.replace("order_by = ['n']\n", "")).unwrap();
    let names = ["n", "t", "d", "at"].map(str::to_owned);
    let layout = plan.bind_header(0, &names).unwrap();
    let header = BatchHeader { trace: 1, ..FIRST_BATCH };
    let map = |payload: &str| map_batch(&plan, 4, &layout, &header, payload.as_bytes());
    assert!(map("1,b,1,2024-01-31\n").is_ok());
    let error = map("1,a,1,2024-01-31\n").unwrap_err();
    assert_eq!(error, MapError::Texts { rows: 1 });
    assert!(error.to_string().contains("fewer functions of texts"), "{error}");
}
