use std::io::{Cursor, Write};

use zip::write::SimpleFileOptions;

use crate::Case;

fn zip(files: &[(&str, impl AsRef<[u8]>)]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in files {
        archive.start_file(*name, SimpleFileOptions::default()).unwrap();
        archive.write_all(bytes.as_ref()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

fn gzip(text: &str) -> Vec<u8> {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(text.as_bytes()).unwrap();
    packed.finish().unwrap()
}

fn data(name: &str) -> Case {
    Case::file(std::fs::read(format!("{}/tests/data/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap())
}

#[test]
fn each_file_of_a_zip_archive_is_a_file_of_the_table() {
    let files = [
        ("jan.csv", b"k,v\na,1\n".to_vec()),
        ("x/feb.gz", gzip("v,k\n2,b\n")),
        ("__MACOSX/._jan.csv", vec![0]),
    ];
    let case = Case::of(&[("2024.zip", zip(&files))]);
    case.gives("a,1.00|b,2.00", 0, "gzip, zip");
    Case { pattern: "*.zip/*.csv", ..case }.gives("a,1.00", 0, "");
    let whole = zip(&[("a.csv", "k,v\na,1\n")]);
    Case::file(&whole[..whole.len() - 30]).fails("zip archive is damaged or cut off");
    Case::file(zip(&[("inner.zip", &whole)])).fails("in another archive");
}

#[test]
fn the_limit_on_unpacking_holds_for_zip_archives_and_workbooks() {
    let blank = [&b"k,v\n"[..], &vec![b' '; 70 << 20]].concat();
    for name in ["a.csv", "xl/workbook.xml"] {
        Case::file(zip(&[(name, &blank)])).fails("more than 900 times its size");
    }
}

#[test]
fn durations_in_two_units_do_not_add_up() {
    let files = [
        ("a.parquet", &include_bytes!("../data/parquet/took-ms.parquet")[..]),
        ("b.parquet", include_bytes!("../data/parquet/took-us.parquet")),
    ];
    Case::of(&files).with("took = 'int'").fails("durations in microseconds, and in milliseconds");
    Case::of(&files[..1]).with("took = 'int'").gives("1500", 0, "");
}

#[test]
fn a_sheet_is_read_like_its_csv() {
    let columns = "'Postal Code' = 'text', day = 'date', at = 'timestamp?', paid = 'decimal(2)', share = 'decimal(1)'";
    data("sales.xlsx").with(columns).fails(
        "several sheets have data: Sales, Formulas; say which in the plan: sheet = \"Sales\"",
    );
    let sales = |columns, units: &str| {
        data("sales.xlsx").with(columns).saying(&format!("sheet = 'Sales'\nfooter = 1\n{units}"))
    };
    sales(columns, "").fails("units = { share = \"%\" } to read 7% as 7");
    sales("share = 'decimal(3)'", "units = { share = '' }").gives("0.070|0.125", 0, "");
    sales(columns, "units = { share = '%' }").gives(
        "00501,2024-01-15,2024-01-15 10:30:00,0.30,7.0|\"a, \"\"b\"\"\",2024-02-29,,3.33,12.5",
        0,
        "read as Excel: t: sheet 'Sales', 1 line above the header",
    );
    data("sales.xlsx")
        .saying("sheet = 'Formulas'")
        .fails("row 2: column 'v' has a formula without a value");
    data("sales.xlsx").saying("sheet = 'May'").fails("there is no sheet 'May'");
}

#[test]
fn parquet_has_brotli_nulls_paths_and_times_in_utc() {
    let columns =
        "'user.city' = 'text?', never = 'date?', at = { type = 'timestamp', zone = 'Asia/Tokyo' }";
    data("parquet/spark.parquet").with(columns).gives(
        "Oslo,,2024-01-15 10:30:00|,,2024-01-15 10:30:00",
        0,
        "",
    );
}

#[test]
fn sound_archives_are_read_or_called_by_their_name() {
    Case::file([gzip("k,v\na,1\n"), vec![0; 600], gzip("b,2\n"), vec![0; 600]].concat()).gives(
        "a,1.00|b,2.00",
        0,
        "gzip",
    );
    data("window-128-mib.xz").gives("a,1.00", 0, "xz");
    data("window-256-mib.xz").fails("needs a window of more than 128 MiB");
    // A frame of zstd with a window of 2 GiB, and one block as it is.
    Case::file(b"\x28\xb5\x2f\xfd\x00\xa8\x21\x00\x00k,v\n").fails("zstd -d --long=31");
    for (head, name) in [
        (&b"\xff\xfe\0\0k\0\0\0"[..], "UTF-32"),
        (b"\0\0\0k\0\0\0,", "UTF-32"),
        (b"PARE\x15\0", "encrypted Parquet"),
        (b"\xd0\xcf\x11\xe0", ".xls workbook"),
        (b"<!DOCTYPE html>", "HTML"),
        (&zip(&[("META-INF/manifest.xml", "")]), ".ods"),
    ] {
        Case::file(head).fails(name);
        Case::file(head).saying("encoding = 'latin1'").fails(name);
    }
}
