use cortado_protocol::Rules;

use crate::Case;

const ROW: &str = "k,v\na,1\n";

#[test]
fn wildcards_skip_markers_and_say_so() {
    let names = [
        "t/_2024.csv",
        "t/x/y/B.CSV",
        "t/_temporary/0/a.csv",
        "t/_SUCCESS",
        "t/_committed_17",
        "t/.a.csv.crc",
    ];
    let case = Case::of(&names.map(|name| (name, ROW)));
    case.gives(
        "a,1.00|a,1.00",
        0,
        "skipped as no data: .a.csv.crc, _SUCCESS, _committed_17, _temporary",
    );
    let case = Case { pattern: "t/_temporary/*/*.csv", ..case };
    case.gives("a,1.00", 0, "");
    let case = Case { pattern: "t/*", ..case };
    case.fails("files in folders (t/x) are read with files = \"t/**\"");
    let markers =
        Case::of(&["t/_2024.csv", "t/_SUCCESS", "t/_committed_17"].map(|name| (name, ROW)));
    Case { rules: Rules::V1, pattern: "t/*", ..markers }.gives("a,1.00|a,1.00|a,1.00", 0, "");
    Case { pattern: "t/_[S]*", ..case }.fails("no file in");
    Case::of(&[("_SUCCESS", "")]).fails("but what is no data: _SUCCESS");
}

#[test]
fn two_stars_find_a_linked_file_once() {
    let case = Case::of(&[("t/2024/a.csv", ROW)]);
    std::os::unix::fs::symlink("2024", case.root.path().join("t/1-latest")).unwrap();
    case.gives("a,1.00", 0, "the link t/1-latest/a.csv");
}

#[test]
fn folders_are_columns_unless_the_file_has_them() {
    let rows = "a b/c,1.00|own,3.00|,2.00";
    let names = ["K=a b%2Fc/p", "k=__HIVE_DEFAULT_PARTITION__/p", "k=x/p"];
    for (options, texts) in [
        ("", ["v\n1\n", "v\n2\n", "k,v\nown,3\n"]),
        ("header = false\ndelimiter = ','", ["1\n", "2\n", "own,3\n"]),
        ("", ["{\"v\":1}", "{\"v\":2}", "{\"k\":\"own\",\"v\":3}"]),
    ] {
        Case::of(&names.into_iter().zip(texts).collect::<Vec<_>>())
            .saying(options)
            .gives(rows, 0, "");
    }
    let years =
        Case::of(&[("y=2024/p", "k\na\n"), ("y=soon/p", "k\nb\n")]).with("k = 'text', y = 'int'");
    years.gives("a,2024", 1, "'y' from the names of folders");
}

#[test]
fn table_formats_are_refused_by_name() {
    for (log, pattern, name) in [
        ("t/_delta_log/0.json", "t/data/*", "a Delta table"),
        ("t/metadata/v1.metadata.json", "t/data/*", "an Iceberg table"),
        ("t/metadata/v1.metadata.json", "t/*", "an Iceberg table"),
        ("t/.hoodie/hoodie.properties", "**", "a Hudi table"),
    ] {
        Case { pattern, ..Case::of(&[(log, "{}"), ("t/data/a.csv", ROW)]) }.fails(name);
    }
}
