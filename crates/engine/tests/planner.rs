//! The plans that the optimizer chooses, and the limits of statements.

use cortado_engine::sql::{
    self, Catalog, FileTable, Load, Optimizer, StoredColumn, StoredTable, Unprepared,
};
use cortado_engine::{Plan, Type};
use cortado_protocol::JobId;

use crate::support::prepared;

/// Each table has the key `NAME_id` and the number `NAME_n`. Each line has a sale, and each sale has a shop.
fn plan(query: &str) -> Result<Plan, Unprepared> {
    let mut catalog = Catalog { optimizer: Optimizer::V2, ..Catalog::default() };
    for (name, rows, parent) in
        [("shop", 100, "town"), ("sale", 10_000_000, "shop"), ("line", 40_000_000, "sale")]
    {
        let parents = catalog.stored.get(parent).map_or(10, StoredTable::rows);
        let column = |(suffix, most): (&str, u64)| StoredColumn {
            declared: None,
            constraints: Default::default(),
            name: format!("{name}_{suffix}"),
            ty: Type::Int,
            range: Some((1, most as i64)),
        };
        let columns = [("id", rows), ("n", 100), (parent, parents)].map(column).to_vec();
        let loads = vec![Load {
            fit: None,
            job: JobId(rows.into()),
            slots: 1,
            batches: 1,
            rows,
            bytes: rows,
            hash: 0,
        }];
        catalog.stored.insert(
            name.to_owned(),
            StoredTable { name: name.to_owned(), columns, loads, ..StoredTable::default() },
        );
    }
    let columns = ["a", "b", "c"].map(|name| (name.to_owned(), "int?".into())).to_vec();
    catalog.files.insert(
        "f.csv".to_owned(),
        FileTable { pattern: "f.csv".to_owned(), columns, ..FileTable::default() },
    );
    sql::parse(query)?;
    prepared(query, &catalog)
}

/// Checks that the stages have some texts, and lack others. Lines are joined by ` / `.
#[track_caller]
fn check(query: &str, has: &[&str], lacks: &[&str]) {
    let stages = plan(query).unwrap().explain().join("\n");
    let flat = stages.lines().map(str::trim).collect::<Vec<_>>().join(" / ");
    has.iter().for_each(|text| assert!(flat.contains(text), "no '{text}' in\n{stages}"));
    lacks.iter().for_each(|text| assert!(!flat.contains(text), "'{text}' in\n{stages}"));
}

#[test]
fn a_file_is_sent_once_with_the_needed_columns() {
    let query = "SELECT sum(a) FROM 'f.csv' WHERE b > 1 UNION ALL SELECT count(*) FROM 'f.csv'";
    check(query, &["where b > 1: aggregate (sum(a)) by ()"], &[]);
    assert_eq!(
        plan(query).unwrap().tables().iter().map(|table| table.columns.len()).collect::<Vec<_>>(),
        [2]
    );
}

#[test]
fn the_guess_of_bytes_counts_each_table_once() {
    let bytes = |query| plan(query).unwrap().likely_bytes(&Default::default());
    assert_eq!(bytes("SELECT count(*) FROM line JOIN sale ON line_sale = sale_id"), 50_000_000);
    assert_eq!(bytes("SELECT sale_n FROM sale UNION ALL SELECT sale_shop FROM sale"), 10_000_000);
}

#[test]
fn joins_begin_with_the_smallest_result_and_broadcast_it() {
    check(
        "SELECT count(*) FROM line, shop, sale WHERE line_sale = sale_id AND sale_shop = shop_id AND shop_n = 1",
        &["broadcast / filter shop_n = 1 / scan shop", "on (shop_id = sale_shop) / scan sale"],
        &["hash by", "Bloom"],
    );
}

#[test]
fn a_table_filters_another_one_that_it_equals_only_through_a_third() {
    check(
        "SELECT count(*) FROM shop, sale, line WHERE shop_id = line_n AND line_n = sale_shop AND line_sale = sale_id AND shop_n = 1",
        &["on (shop_id = sale_shop) / scan sale"],
        &["shop_id = line_n"],
    );
}

#[test]
fn a_side_is_aggregated_before_its_join_unless_that_could_fail_or_the_join_is_selective() {
    let query = |value, condition| {
        format!(
            "SELECT shop_town, sum({value}), count(*) FROM sale JOIN shop ON sale_shop = shop_id WHERE {condition} GROUP BY 1"
        )
    };
    check(&query("sale_n", "true"), &["by (sale_shop) / scan sale"], &[]);
    for (value, condition) in
        [("9 // sale_n", "true"), ("shop_n", "true"), ("sale_n", "shop_n = 1")]
    {
        check(&query(value, condition), &[], &["by (sale_shop)"]);
    }
}

#[test]
fn a_bloom_filter_drops_rows_before_an_exchange_unless_they_are_kept() {
    let sales = "(SELECT * FROM sale WHERE sale_n < 20) ON line_sale = sale_id";
    check(&format!("SELECT count(*) FROM line JOIN {sales}"), &["on (line_sale) / scan line"], &[]);
    check(&format!("SELECT count(*) FROM line LEFT JOIN {sales}"), &[], &["Bloom"]);
    let query = "SELECT (SELECT sum(line_n) FROM line WHERE line_sale = sale_id) FROM sale WHERE sale_n = 1";
    check(query, &["by (line_sale) / Bloom filter"], &[]);
}

#[test]
fn conditions_that_can_fail_filter_scans_and_are_keys() {
    let query = "SELECT count(*) FROM line, sale, shop WHERE line_sale + 1 = sale_id AND sale_shop = shop_id AND 9 // shop_n > 1";
    check(query, &["on (line_sale + 1 = sale_id)", "> 1) / scan shop"], &["on ()"]);
}

#[test]
fn a_bounded_rank_is_a_top() {
    check(
        "SELECT * FROM sale QUALIFY rank() OVER (PARTITION BY sale_shop ORDER BY sale_n) < 4",
        &["top 3 per (sale_shop)"],
        &[],
    );
}

#[test]
fn a_guarded_subquery_does_not_copy_the_earlier_ones() {
    let item = |n| format!("CASE WHEN shop_n > {n} THEN (SELECT 1 // shop_n) END");
    let items = Vec::from_iter((0..20).map(item));
    let stages = plan(&format!("SELECT {} FROM shop", items.join(", "))).unwrap().explain();
    assert_eq!(stages.concat().matches("scan shop").count(), 21);
}

#[test]
fn a_statement_beyond_a_limit_is_refused_with_that_limit() {
    let doubling: Vec<_> =
        (0..30).map(|at| format!("w{} AS (FROM w{at} UNION ALL FROM w{at})", at + 1)).collect();
    for (query, told) in [
        (format!("SELECT '{}'", "x".repeat(128 << 10)), "131072 bytes"),
        (format!("SELECT 1{}", " + 1".repeat(5_000)), "4096"),
        (format!("SELECT {}1{}", "(".repeat(100), ")".repeat(100)), "64 levels"),
        (format!("SELECT 1{}", ", 1".repeat(1_024)), "1024 columns"),
        (format!("WITH w0 AS (FROM shop), {} FROM w30", doubling.join(", ")), "128 uses"),
    ] {
        let error = plan(&query).unwrap_err().to_string();
        assert!(error.contains(told), "{error}");
    }
}

#[test]
fn equal_aggregations_and_grouping_sets_read_their_rows_once() {
    let with = "WITH t AS (SELECT sale_shop, sum(sale_n) AS n FROM sale GROUP BY 1)";
    check(
        &format!("{with} SELECT * FROM t WHERE n = (SELECT max(n) FROM t)"),
        &["the same as #1"],
        &[],
    );
    check(
        &format!("{with} SELECT * FROM t WHERE sale_shop = 1 UNION ALL FROM t"),
        &[],
        &["the same as"],
    );
    check(
        "SELECT count(*) FROM sale GROUP BY CUBE (sale_shop, sale_n)",
        &["by 4 sets"],
        &["expand"],
    );
}
