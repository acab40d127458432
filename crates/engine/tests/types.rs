//! The types of columns beside whole numbers, decimals, texts and times.

use crate::support::{agreed, text};
use cortado_engine::ReportFile;

/// Runs a query over files, one for each table, in clusters and in one process; all must agree.
fn run(plan: &str, files: &[(&str, &str)]) -> Vec<ReportFile> {
    let dataset =
        files.iter().map(|(name, file)| vec![((*name).to_owned(), file.as_bytes().to_vec())]);
    agreed(plan, &dataset.collect(), [(1, 5), (40, 1), (10_000, 64)])
}

/// The rows of a query over one table, joined by blanks, and the receipt.
fn query(columns: &str, query: &str, file: &str) -> (String, String) {
    let plan = format!(
        "name = 'p'\n[tables.t]\nfiles = 't'\ncolumns = {{ {columns} }}\n\
         [[queries]]\noutput = 'o.csv'\nfrom = 't'\n{query}\n"
    );
    let files = run(&plan, &[("t", file)]);
    let rows = text(&files[0]).lines().skip(1).collect::<Vec<_>>().join(" ");
    (rows, text(files.last().unwrap()).to_owned())
}

const FLOATS: &str = "n,x\n1,0.1\n2,\n3,-0.0\n4,1e300\n5,-2.5\n6,nan\n7,1e999\n8,0\n9,0.10\n10,x\n";

#[test]
fn floats_are_compared_grouped_and_ordered() {
    let floats = |more: &str| {
        query("n = 'int', x = 'float64?'", &format!("order_by = ['n']\n{more}"), FLOATS)
    };
    let (rows, receipt) = floats("select = ['x']");
    assert_eq!(rows, "0.1 \"\" 0.0 1e+300 -2.5 0.0 0.1");
    for reason in ["x: not a finite number", "x: out of range", "x: not a float64"] {
        assert!(receipt.contains(reason), "{reason} in {receipt}");
    }
    for (condition, rows) in [
        ("x = 0.1", "1 9"),
        ("x = 0", "3 8"),
        ("x >= 0.1 and x < 1e301", "1 4 9"),
        ("x < -2", "5"),
        ("x > -1e-320 and x < n", "1 3 8 9"),
        ("x in (-2.5, 1e300)", "4 5"),
        ("x is null", "2"),
        ("-x > 2", "5"),
        // A sum of floats is rounded as everywhere, and one that is not finite rejects the row.
        ("x + 0.2 = 0.30000000000000004", "1 9"),
        ("x * x > 0.009", "1 5 9"),
        ("1 / x < 0", "5"),
    ] {
        assert_eq!(
            floats(&format!("select = ['n']\nwhere = '{condition}'")).0,
            rows,
            "{condition}"
        );
    }
    let grouped = "group_by = { x = 'x' }\naggregates = { n = 'count(*)' }\norder_by = ['x desc']";
    assert_eq!(query("x = 'double?'", grouped, FLOATS).0, "1e+300,1 0.1,2 0.0,2 -2.5,1 ,1");
    let extremes = "aggregates = { low = 'min(x)', high = 'max(x)', n = 'count(x)' }";
    assert_eq!(query("x = 'float?'", extremes, FLOATS).0, "-2.5,1e+300,6");
}

#[test]
fn floats_are_joined() {
    let plan = "name = 'p'\n[tables.t]\nfiles = 't'\ncolumns = { x = 'float64?' }\n\
                [tables.r]\nfiles = 'r'\ncolumns = { x = 'float64', name = 'text' }\n\
                [[queries]]\noutput = 'o.csv'\nfrom = 't'\norder_by = ['x']\n\
                joins = [{ table = 'r', on = 'x = x', columns = ['name'] }]\n";
    let files = run(plan, &[("t", "x\n0\n0.1\n\"\"\n1e1\n"), ("r", "x,name\n-0,zero\n10,ten\n")]);
    assert_eq!(text(&files[0]), "x,name\n0.0,zero\n0.1,\n10.0,ten\n,\n");
}

#[test]
fn truth_values_are_conditions_keys_and_values() {
    let file = "n,b\n1,true\n2,F\n3,\n4,Yes\n5,0\n6,maybe\n";
    let bools = |more: &str| query("n = 'int', b = 'bool?'", more, file);
    let (rows, receipt) = bools("order_by = ['n']");
    assert_eq!(rows, "1,true 2,false 3, 4,true 5,false");
    assert!(receipt.contains("b: not a bool"), "{receipt}");
    for (condition, rows) in [
        ("b", "1 4"),
        ("not b", "2 5"),
        ("b = false", "2 5"),
        ("b <> 'yes'", "2 5"),
        ("b is null", "3"),
    ] {
        let query = format!("select = ['n']\norder_by = ['n']\nwhere = \"{condition}\"");
        assert_eq!(bools(&query).0, rows, "{condition}");
    }
    let grouped = "group_by = { b = 'b', big = 'n > 2' }\naggregates = { n = 'count(*)', m = 'max(b)' }\n\
                   order_by = ['b desc', 'big']";
    assert_eq!(
        bools(grouped).0,
        "true,false,1,true true,true,1,true false,false,1,false false,true,1,false ,true,1,"
    );
}

#[test]
fn uuids_have_one_form_and_the_order_of_their_texts() {
    let (low, high) =
        ("0f81d4fa-7dec-11d0-a765-00a0c91e6bf6", "f81d4fae-7dec-11d0-a765-00a0c91e6bf6");
    let upper = high.to_uppercase();
    let file = format!("id\n{upper}\n{{{low}}}\n\"\"\n{high}\n{}\nx\n", low.replace('-', ""));
    let ids = |more: &str| query("id = 'uuid?'", more, &file);
    let (rows, receipt) = ids("order_by = ['id desc']");
    assert_eq!(rows, format!("{high} {high} {low} {low} \"\""));
    assert!(receipt.contains("id: not a uuid"), "{receipt}");
    assert_eq!(ids(&format!("where = \"id < '{upper}'\"")).0, format!("{low} {low}"));
    assert_eq!(ids(&format!("where = \"id = '{{{upper}}}'\"")).0, format!("{high} {high}"));
    let grouped = "group_by = { id = \"coalesce(id, '00000000-0000-0000-0000-000000000000')\" }\n\
                   aggregates = { n = 'count(*)', m = 'min(id)' }\norder_by = ['id']";
    let expected = format!("{},1, {low},2,{low} {high},2,{high}", uuid::Uuid::nil());
    assert_eq!(ids(grouped).0, expected);
    let plan = "name = 'p'\n[tables.t]\nfiles = 't'\ncolumns = { id = 'uuid?' }\n\
                [tables.r]\nfiles = 'r'\ncolumns = { id = 'uuid', name = 'text' }\n\
                [[queries]]\noutput = 'o.csv'\nfrom = 't'\norder_by = ['id']\n\
                joins = [{ table = 'r', on = 'id = id', columns = ['name'], kind = 'inner' }]\n";
    let files = run(plan, &[("t", &file), ("r", &format!("id,name\n{upper},high\n"))]);
    assert_eq!(text(&files[0]), format!("id,name\n{high},high\n{high},high\n"));
}
