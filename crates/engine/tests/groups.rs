//! `having`, and queries over several tables.

use crate::support::{DURABILITY, Dataset, Random, cluster, cut, loaded, recompute, text};
use cortado_engine::{Plan, Receipt};

const TABLES: &str = "name = 'x'\n\
    [tables.a]\nfiles = 'a.csv'\ncolumns = { k = 'text', v = 'int?', at = 'date' }\n\
    [tables.b]\nfiles = 'b.csv'\ncolumns = { at = 'date', k = 'text', v = 'int?' }\n\
    [tables.c]\nfiles = 'c.csv'\ncolumns = { k = 'text', v = 'int', at = 'date' }\n";

fn dataset() -> Dataset {
    let file = |name: &str, text: &str| vec![(name.to_owned(), text.as_bytes().to_vec())];
    vec![
        file("a.csv", "k,v,at\nx,1,2024-01-01\ny,2,2024-01-02\nx,3,2024-01-03\nz,,2024-01-04\n"),
        file("b.csv", "at,k,v\n2024-02-01,x,10\n2024-02-02,w,20\nbad,x,1\n2024-02-03,y,-2\n"),
        file("c.csv", "k,v,at\n"),
    ]
}

/// The result files of a plan, computed in one process and as by a cluster.
fn results(queries: &str) -> Vec<String> {
    let plan = Plan::parse(&format!("{TABLES}{queries}")).unwrap();
    for target in [1, 1_000] {
        let (spec, batches) = cut(&plan, 7, &dataset(), target);
        let files = recompute(&plan, &spec, &batches);
        assert_eq!(files, cluster(&plan, &spec, &batches, &mut Random(target as u64)));
        if target > 1 {
            return files.iter().map(|file| text(file).to_owned()).collect();
        }
    }
    unreachable!()
}

fn query(output: &str, rest: &str) -> String {
    format!("[[queries]]\noutput = '{output}'\n{rest}\n")
}

#[test]
fn having_chooses_groups_before_top_order_and_limit() {
    let groups =
        "from = 'a'\ngroup_by = { k = 'k' }\naggregates = { n = 'count(*)', s = 'sum(v)' }\n";
    let files = results(
        &[
            query("all.csv", groups),
            query("some.csv", &format!("{groups}having = \"s > 1 and k < 'z'\"")),
            query(
                "top.csv",
                &format!("{groups}having = 'n = 1'\ntop = {{ n = 1, by = 's desc' }}"),
            ),
            query("none.csv", "from = 'a'\naggregates = { n = 'count(*)' }\nhaving = 'n > 4'"),
            query("empty.csv", "from = 'c'\naggregates = { n = 'count(*)' }\nhaving = 'n = 0'"),
            query("never.csv", "from = 'c'\naggregates = { n = 'count(*)' }\nhaving = 'n > 0'"),
        ]
        .concat(),
    );
    assert_eq!(files[0], "k,n,s\nx,2,4\ny,1,2\nz,1,\n");
    assert_eq!(files[1], "k,n,s\nx,2,4\ny,1,2\n");
    assert_eq!(files[2], "k,n,s\ny,1,2\n");
    assert_eq!(files[3], "n\n");
    assert_eq!(files[4], "n\n0\n");
    assert_eq!(files[5], "n\n");
}

#[test]
fn a_having_that_can_not_be_computed_fails_the_job() {
    let query = "from = 'a'\ngroup_by = { k = 'k' }\naggregates = { s = 'sum(v)' }\nhaving = '1 / (s - 2) > 0'";
    let plan = Plan::parse(&format!("{TABLES}{}", self::query("q.csv", query))).unwrap();
    let (spec, batches) = cut(&plan, 1, &dataset(), 1_000);
    let error = loaded(&plan, &spec, &batches).finish(DURABILITY).unwrap_err().to_string();
    assert!(error.contains("can't be computed for a row with s = 2"), "{error}");
}

#[test]
fn tables_with_the_same_columns_are_read_as_one() {
    let groups =
        "group_by = { k = 'k' }\naggregates = { n = 'count(*)', s = 'sum(v)', d = 'max(at)' }";
    let files = results(
        &[
            query("a.csv", &format!("from = 'a'\n{groups}")),
            query("both.csv", &format!("from = ['a', 'b']\n{groups}\nhaving = 'n > 1'")),
            query("again.csv", &format!("from = 'a'\n{groups}")),
            query("rows.csv", "from = ['b', 'a']\nwhere = 'v > 1'\norder_by = ['at']"),
            query("sum.csv", "from = ['a', 'b']\naggregates = { s = 'sum(v)' }"),
        ]
        .concat(),
    );
    assert_eq!(files[0], "k,n,s,d\nx,2,4,2024-01-03\ny,1,2,2024-01-02\nz,1,,2024-01-04\n");
    assert_eq!(files[1], "k,n,s,d\nx,3,14,2024-02-01\ny,2,0,2024-02-03\n");
    assert_eq!(files[2], files[0]);
    assert_eq!(
        files[3],
        "at,k,v\n2024-01-02,y,2\n2024-01-03,x,3\n2024-02-01,x,10\n2024-02-02,w,20\n"
    );
    assert_eq!(files[4], "s\n34\n");
    // The receipt has the rows of each table of the query.
    let receipt = Receipt::parse(files[5].as_bytes()).unwrap();
    let counts = |output: &str| {
        let queries = receipt.queries.iter().filter(|query| query.output == output);
        queries
            .map(|query| (query.table.clone(), query.rows_in, query.rows_passed))
            .collect::<Vec<_>>()
    };
    assert_eq!(counts("rows.csv"), [("b".to_owned(), 3, 2), ("a".to_owned(), 4, 2)]);
    assert_eq!(receipt.tables[1].rows_rejected, 1);
}

#[test]
fn mistakes_are_named() {
    for (rest, parts) in [
        ("from = ['a', 'c']", vec!["'v' is int? in 'a'", "there it is int", "same columns"]),
        ("from = ['a', 'a']", vec!["named twice"]),
        ("from = []", vec!["1 to 64 tables"]),
        ("from = ['a', 'z']", vec!["unknown table 'z'"]),
        ("from = 'a'\nhaving = 'v > 1'", vec!["expected 'where'"]),
        (
            "from = 'a'\naggregates = { n = 'count(*)' }\nhaving = 'v > 1'",
            vec!["unknown column 'v'", "are: n"],
        ),
        (
            "from = 'a'\naggregates = { n = 'count(*)' }\nhaving = 'sum(v) > 1'",
            vec!["belongs into 'aggregates'"],
        ),
        ("from = 'a'\naggregates = { n = 'count(*)' }\nhaving = 'n'", vec!["expected a condition"]),
    ] {
        let message =
            Plan::parse(&format!("{TABLES}{}", query("q.csv", rest))).unwrap_err().message;
        for part in parts {
            assert!(message.contains(part), "{rest}: '{message}' lacks '{part}'");
        }
    }
}
