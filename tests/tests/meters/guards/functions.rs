//! Every function gets its worst arguments, in rows that would take hours.

use cortado_engine::sql::{function_names, may_have_effects};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use serde_json::json;

use super::{CANCELLED, Team, prompt};

/// One row. Its long values differ only at their ends, its JSON grows when it is printed, and its numbers are at their limits.
const WORST: &str = "CREATE TABLE worst AS SELECT
    repeat('A', 300000) AS t, repeat('B', 100000) || 'A' AS u, 30000000 AS n, 1e308::double AS f,
    repeat('9', 76)::numeric AS d, true AS b, '9999-12-31 23:59:59Z'::timestamp AS s, interval '1 microsecond' AS i,
    (repeat('[', 120) || repeat('1e399,', 20000) || '0' || repeat(']', 120))::jsonb AS j,
    string_to_array(repeat('0,', 50000) || 0, ',') AS a";

/// Lists of arguments. `$P` stands for a pattern whose searches are long and many.
const ARGUMENTS: &str = "|t|n|f|d|b|s|i|j|a|t, u|t, n|t, $P|n, n|f, f|d, d|d, n|j, t|j, a|a, a|a, u|u, a|a, n|s, s|n, t|t, j|\
    t, u, u|t, n, u|t, u, n|t, n, n|t, $P, u, 'g'|b, t, u|n, n, n|n, n, f|n, t, t|a, u, t|j, a, j|s, s, i|d, d, d, n|\
    n, n, n, n, n, f|'day', s|'day', s, s|interval '1 day', s, s|'UTC', s|s, '%Y'|t, '%Y'|t, 'YYYY'|t, '999'|'%1$s%1$s', t|\
    'TimeZone'|4|t, 1|'TimeZone', 'UTC', true|t, '%Y-%m-%d'";
const PATTERN: &str = "'.*[^A-Z]|(A{1,99}){1,99}C|[A-Z]'";

/// Operators, and the functions that have a syntax.
const OTHERS: &str = "t LIKE '%A_A_A_A_A_A_A_A_A_A_A_A_B%'|t ILIKE u|t ~ $P|t SIMILAR TO '(A*)*B'|j @> j|j #>> a|j::text|a::text|t::jsonb|\
    j::text::jsonb|u = ANY(a)|a && a|t < u|concat(t, t) = concat(t, u)|d ^ n|extract(year FROM s)|trim(u FROM t)|position(u IN t)|\
    substring(t FROM $P)|overlay(t PLACING u FROM n)|current_timestamp|current_date|localtimestamp|localtime|current_user|session_user|\
    user|current_catalog|first(t ORDER BY u)|last(t ORDER BY u)|percentile_cont(0.5) WITHIN GROUP (ORDER BY f)|\
    quantile_cont(f, 0.5)|mode() WITHIN GROUP (ORDER BY t)|_pg_expandarray(a::bigint[])|\
    has_column_privilege('worst', t, 'SELECT')";

#[test]
fn no_function_outlasts_its_statement_or_takes_the_memory_while_posts_go_on() {
    let team = Team::up();
    let (mut port, mut random) = (team.connect("eve", "client"), StdRng::seed_from_u64(100));
    assert_eq!(port.query(WORST).error, None);
    port.query("SET statement_timeout = 60");
    let mut is_called = |call: &str| {
        let (call, rows) = (call.replace("$P", PATTERN), "worst, generate_series(1, 30000)");
        let queries = [
            format!("SELECT count(x) FROM (SELECT {call} AS x FROM {rows}) s"),
            format!("SELECT count(x) FROM {rows}, {call} s (x)"),
        ];
        let valid = queries.iter().find(|query| port.prepare("", query).error.is_none());
        if let Some((code, message)) = valid.and_then(|query| port.query(query).error) {
            // A value may be wrong, or beyond a limit.
            assert!(
                code == CANCELLED || ["22", "54", "P0"].contains(&&code[..2]),
                "{call}: {code} {message}"
            );
        }
        valid.is_some()
    };
    let (mut lists, mut posts) = (Vec::from_iter(ARGUMENTS.split('|')), 0);
    let others = Vec::from_iter(OTHERS.split('|'));
    let mut unknown = Vec::from_iter(others.iter().copied().filter(|call| !is_called(call)));
    // These are called once for a statement, and take no columns of a subquery.
    let (once, others_of_registry): (Vec<_>, Vec<_>) =
        function_names().partition(|name| may_have_effects(&format!("{name}()")));
    // The port's rules refuse `regexp_matches`, which earlier rules take for `regexp_like`.
    for name in others_of_registry.into_iter().filter(|name| *name != "regexp_matches") {
        lists.shuffle(&mut random);
        let mut calls = lists.iter().flat_map(|list| {
            ["", " OVER (ORDER BY t)"].map(|over| format!("{name}({list}){over}"))
        });
        if !calls.any(|call| is_called(&call)) && !others.iter().any(|call| call.starts_with(name))
        {
            unknown.push(name);
        }
        posts += 1;
        team.meter.post(&[prompt(posts, "11-30T21:05", "acme", 1)]);
    }
    assert_eq!(unknown, [""; 0], "these functions need a list of arguments");
    for name in once {
        for list in ["", "t", "n", "t, n", "n, n", "t, n, b", "'TimeZone', t, b"] {
            let error = port.query(&format!("SELECT {name}({list}) FROM worst")).error;
            // A sequence or a setting may also be unknown.
            let is_told =
                |code: &str| code == CANCELLED || ["22", "42", "54", "55"].contains(&&code[..2]);
            assert!(
                error.as_ref().is_none_or(|(code, _)| is_told(code)),
                "{name}({list}): {error:?}"
            );
        }
    }
    team.await_idle();
    assert_eq!(team.meter.rows("SELECT calls FROM hourly"), json!([[posts]]));
    team.assert_peak_below(768);
}
