//! The columns and types of files that no plan describes.

use std::fmt::Write;
use std::fs;
use std::path::Path;

use cortado_dataset::{Depth, Discovered, Error, discover};

fn of(files: &[(&str, &str)], pattern: &str, types: &[(&str, &str)]) -> Result<Discovered, Error> {
    let root = tempfile::tempdir().unwrap();
    files.iter().for_each(|(name, text)| fs::write(root.path().join(name), text).unwrap());
    let types: Vec<_> = types.iter().map(|(name, ty)| ((*name).into(), (*ty).into())).collect();
    discover(root.path(), pattern, &toml::Table::new(), &types, Depth::Sample)
}

fn of_csv(text: &str) -> Discovered {
    of(&[("a.csv", text)], "*.csv", &[]).unwrap()
}

fn columns(found: &Discovered) -> String {
    let schema = found.table.schema(&Vec::from_iter(0..found.table.columns.len())).unwrap();
    Vec::from_iter(schema.columns.iter().map(|column| format!("{} {}", column.name, column.ty.ty)))
        .join(", ")
}

#[test]
fn a_type_holds_all_values_unchanged() {
    for (one, other, ty) in [
        ("1", "-20", "int"),
        ("1.5", "20.25", "decimal(2)"),
        ("$1.50", "$20", "decimal(2)"),
        ("1", "9223372036854775808", "decimal(0)"),
        ("1.5", "2e-3", "decimal(3)"),
        ("1.2345678901234567e-30", "1e+20", "numeric"),
        ("0.123456789012345678", "9.0E-20", "decimal(21)"),
        ("\"$1,200\"", "$950", "int"),
        ("10.100.200.201", "10.100.200.202", "text"),
        ("10.100.200.201", "10.100.200.000", "int"),
        ("9/30/23", "1/5/24", "date"),
        ("12", "007", "text"),
        ("+4930123456", "+4930123457", "text"),
        ("true", "FALSE", "bool"),
        ("yes", "no", "text"),
        ("2024-01-31", "", "date"),
        ("31/01/2024", "01/02/2024", "date"),
        ("2024-01-31 10:06:50", "2024-02-01 00:00:00", "timestamp"),
        ("", "", "text"),
    ] {
        let found = of_csv(&format!("k,v\na,{one}\nb,{other}\n"));
        assert_eq!(columns(&found), format!("k text, v {ty}"), "{one} {other}");
        assert_eq!(found.table.rows, 2);
    }
}

#[test]
fn a_column_in_doubt_stays_text_and_its_doubt_names_the_option() {
    for (one, other, option) in [
        ("01/02/2024", "03/04/2024", "--types 'v=date(%d/%m/%Y)'"),
        ("24/01/15", "23/12/30", "--types 'v=date(%y/%m/%d)'"),
        ("2024-01-31", "2/3/2024", "several spellings"),
        ("1", "unknown", "--read 'null="),
        ("1.5", "#DIV/0!", "--read 'null=[\"\", \"#DIV/0!\"]'"),
        ("1.5", "about 12", "[\"about 12\"] among numbers"),
    ] {
        let found = of_csv(&format!("k,v\na,{one}\nb,{other}\n"));
        assert_eq!(columns(&found), "k text, v text");
        assert!(found.remarks.doubts[0].message.contains(option), "{:?}", found.remarks);
    }
}

#[test]
fn what_stands_around_the_header_and_the_values_does_not_hide_the_columns() {
    for text in [
        "Sale,,Details,\nid,paid,shop,note\n1,2.5,north,x\n2,3.5,south,y\n",
        "id, paid, shop, note\n1, 2.5, north,\"x, y\"\n2, 3.5, south, z\n",
        "```json\n{\"id\":1,\"paid\":2.5,\"shop\":\"north\",\"note\":\"x\"}\n```\n",
    ] {
        assert_eq!(
            columns(&of_csv(text)),
            "id int, paid decimal(1), shop text, note text",
            "{text}"
        );
    }
    assert_eq!(columns(&of_csv("a,,b,\n1,x,2,y\n")), "a int, column1 text, b int, column3 text");
}

#[test]
fn no_first_line_is_lost_or_taken_for_a_row() {
    for (text, first, rows) in [
        ("dish,cook,,\nsoup,Ida,,\npie,Max,,no nuts\nrice,Eva,,\n", "dish", 3),
        ("dish,cook,,\nsoup,Ida,,\npie,Max,,no nuts\n", "dish", 2),
        ("Guests\n\nhall,2019,2020\nred,15,20\nblue,31,29\n", "hall", 2),
        ("hall,2019-11,18-24\nred,15,20\nblue,31,29\n", "hall", 2),
        ("hall,5%,10%\nred,15,20\nblue,31,29\n", "hall", 2),
        ("soup,€4.50\npie,€3.00\n", "column0", 2),
        ("red,2019-11\nblue,2019-12\n", "column0", 2),
    ] {
        let table = of_csv(text).table;
        assert_eq!((&*table.columns[0].0, table.rows), (first, rows), "{text}");
    }
}

#[test]
fn no_column_of_codes_turns_the_point_of_another_into_thousands_in_silence() {
    let found = of_csv("host,load\n10.101.102.103,1.250\n172.116.104.230,2.500\n");
    assert_eq!(columns(&found), "host text, load decimal(3)");
    let found = of_csv("build,load\n1.101.102,1.250\n2.116.104,2.500\n");
    assert!(found.remarks.doubts[0].message.contains("'load' has 2.500"), "{:?}", found.remarks);
}

#[test]
fn every_field_gets_a_name_of_its_own() {
    assert_eq!(columns(&of_csv("a,a,,b\n1,2,3,4\n")), "a int, a_1 int, column2 int, b int");
    assert_eq!(columns(&of_csv("1,x\n2,y\n")), "column0 int, column1 text");
}

#[test]
fn files_unite_their_columns_and_one_without_the_needed_ones_gives_nulls() {
    let found = of(&[("a.csv", "k,v\nx,1\n"), ("b.csv", "k,w\ny,2.5\n")], "*.csv", &[]).unwrap();
    assert_eq!(columns(&found), "k text, v int, w decimal(1)");
    let header = ["k", "v"].map(String::from).into();
    let layout = found.table.schema(&[2]).unwrap().bind_file("a.csv", &header).unwrap();
    assert_eq!(Vec::from_iter(layout.absent()), [0]);
}

#[test]
fn keys_of_nested_objects_are_paths() {
    let lines = "{\"id\":\"12\",\"data\":{\"price\":1.25}}\n{\"id\":\"13\",\"ok\":true}\n";
    let found = of(&[("a.ndjson", lines)], "*.ndjson", &[]).unwrap();
    assert_eq!(columns(&found), "id text, data.price decimal(2), ok bool");
}

#[test]
fn parquet_files_declare_their_types() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/parquet");
    let found =
        discover(&root, "snappy-1.parquet", &toml::Table::new(), &[], Depth::Sample).unwrap();
    assert!(columns(&found).contains("k text") && found.table.rows > 0, "{found:?}");
}

#[test]
fn given_types_overrule_guesses_and_a_wrong_one_is_named() {
    let files = [("a.csv", "k,v\n007,1\n")];
    let found = of(&files, "*.csv", &[("k", "bigint"), ("V", "numeric(9, 3)")]).unwrap();
    assert_eq!(columns(&found), "k int, v decimal(3)");
    let error = of(&files, "*.csv", &[("k", "blob")]).unwrap_err().to_string();
    assert!(error.starts_with("--types k: 'blob' is no type"), "{error}");
}

#[test]
fn a_pattern_stays_below_its_folder() {
    let error = of(&[], "../*.csv", &[]).unwrap_err().to_string();
    assert!(error.contains("is no file pattern"), "{error}");
}

#[test]
fn a_large_file_is_sampled_to_its_end_and_its_types_are_marked_as_guessed() {
    let mut text = "name,amount\n".to_owned();
    (0..200_000).for_each(|row| writeln!(text, "customer number {row:06},12").unwrap());
    let found = of_csv(&(text + "last,0.125\n"));
    assert_eq!(columns(&found), "name text, amount decimal(3)");
    assert_eq!(found.table.columns[1].1.get("guessed"), Some(&true.into()));
    assert!(found.table.rows.abs_diff(200_000) < 2_000, "{}", found.table.rows);
    assert!(found.note.contains("types from a sample"), "{}", found.note);
}
