use std::io::Read;
use std::path::{Path, PathBuf};

use parquet::data_type::{ByteArray, ByteArrayType, Int32Type};
use parquet::file::writer::SerializedFileWriter;

use super::*;
use crate::converter;

fn data(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/parquet").join(name)
}

/// A table with these columns, as the plan says them.
fn table(columns: &str) -> TableSchema {
    let plan = format!(
        "name = 'p'\n[tables.t]\nfiles = '*'\nformat = 'parquet'\ncolumns = {{ {columns} }}\n\
         [[queries]]\noutput = 'o.csv'\nfrom = 't'\naggregates = {{ n = 'count(*)' }}\n"
    );
    cortado_engine::Plan::parse(&plan).unwrap().tables()[0].clone()
}

fn read(file: File, columns: &str) -> Result<Vec<u8>, Unreadable> {
    let mut text = Vec::new();
    let mut rows = converter::text(Box::new(Rows::open(file, "t", &table(columns))?));
    rows.read_to_end(&mut text).map_err(|error| Unreadable(error.to_string()))?;
    Ok(text)
}

/// The rows of a file as lines. The column of the types does not matter here.
fn lines(name: &str, columns: &[&str]) -> Vec<String> {
    let columns: Vec<_> = columns.iter().map(|name| format!("{name} = 'text?'")).collect();
    let text = read(File::open(data(name)).unwrap(), &columns.join(", ")).unwrap();
    text.split(|byte| *byte == b'\n').map(|line| line.escape_ascii().to_string()).collect()
}

#[test]
fn every_type_has_its_text() {
    for (column, expected) in [
        ("text", [r#"\"a, \\\"b\\\"\\nc\""#, "", r#"\"\""#]),
        ("int8", ["1", "", "-128"]),
        ("int64", ["9007199254740993", "", "-9223372036854775808"]),
        ("uint64", ["7", "", "18446744073709551615"]),
        ("uint32", ["7", "", "4294967295"]),
        ("float32", ["0.1", "", "inf"]),
        ("float64", ["12.34", "", "1e-9"]),
        ("bool", ["true", "", "false"]),
        ("date", ["2024-02-29", "", "0001-01-01"]),
        ("milli", ["2024-01-31 10:06:50.25", "", "1969-12-31 23:59:59"]),
        ("micro", ["2024-01-31 10:06:50.000001Z", "", "9999-12-31 23:59:59Z"]),
        ("nano", ["2024-01-31 10:06:50.123456789", "", "1969-12-31 23:59:59.999999999"]),
        ("time", ["10:06:50.000005", "", "00:00:00"]),
        ("decimal", ["1234.50", "", "-0.01"]),
        ("wide", ["12345678901234567890.123456789012345678", "", "-0.000000000000000001"]),
        ("binary", ["bytes", "", r"\xff"]),
    ] {
        let found = lines("types.parquet", &[column]);
        assert_eq!(
            found,
            expected
                .map(|value| format!("{value},"))
                .into_iter()
                .chain([String::new()])
                .collect::<Vec<_>>(),
            "{column}"
        );
    }
}

#[test]
fn batches_of_columns_hold_all_rows_within_their_target() {
    let file = File::open(data("duckdb.parquet")).unwrap();
    let mut rows = Rows::open(file, "t", &table("n = 'int', d = 'date'")).unwrap();
    let batches: Vec<_> =
        std::iter::from_fn(|| converter::batch(&mut rows, 1_000).unwrap()).collect();
    assert_eq!(batches.iter().map(|(_, lines)| *lines).collect::<Vec<_>>(), [58, 58, 34]);
    assert!(
        batches.iter().all(|(batch, lines)| batch.len() < 40 + 2 * *lines as usize),
        "a byte for each value"
    );
}

#[test]
fn files_of_old_programs_are_read() {
    let columns = ["nano", "date", "decimal", "milli"];
    let expected = ["2024-01-31 10:06:50.123456789,2024-02-29,1234.50,2024-01-31 10:06:50.25,"];
    assert_eq!(lines("old.parquet", &columns)[..1], expected);
}

#[test]
fn rows_are_the_same_however_they_are_packed() {
    let hundredths = |n: u32| format!("{}.{:02}", n * 125 / 100, n * 125 % 100);
    let mut expected: Vec<_> = (0..150)
        .map(|n| {
            let number = if n % 5 == 0 { String::new() } else { n.to_string() };
            format!("{},key {},{number},", hundredths(n), n % 7)
        })
        .collect();
    expected.push(String::new());
    for name in ["none-1", "snappy-1", "gzip-2", "zstd-1", "zstd-2"] {
        assert_eq!(lines(&format!("{name}.parquet"), &["v", "K", "n"]), expected, "{name}");
    }
    let found = lines("duckdb.parquet", &["n", "id", "d", "at"]);
    let id = "00000000-0000-0000-0000-000000000001";
    assert_eq!(found[0], format!("0,{id},2024-01-01,2024-01-01 00:00:00Z,"));
    assert_eq!(found[149], format!("149,{id},2024-05-29,2024-01-01 02:29:00Z,"));
    assert_eq!(found.len(), 151);
}

#[test]
fn columns_that_can_not_be_read_are_named() {
    for (name, columns, expected) in [
        ("nested", "k = 'int'", "column 'k' has lists"),
        ("nested", "s = 'int'", "column 's' has lists or fields"),
        (
            "nested",
            "n = 'int', other = 'int'",
            "column 'other' is missing; the header has: k, s, s.a, n",
        ),
        ("types", "date = { type = 'date', format = '%d/%m/%Y' }", "leave out its 'format'"),
        (
            "types",
            "milli = 'date?'",
            "column 'milli' holds timestamps, and the plan says date: say timestamp",
        ),
        ("types", "int8 = 'timestamp?'", "holds numbers, and the plan says timestamp"),
        ("types", "time = 'int?'", "holds times of day, and the plan says int: say text"),
    ] {
        let file = File::open(data(&format!("{name}.parquet"))).unwrap();
        let error = read(file, columns).unwrap_err().to_string();
        assert!(error.contains(expected), "{name}: {error}");
    }
}

#[test]
fn lists_are_read_as_old_programs_write_them() {
    for (field, expected) in [
        ("REPEATED INT32 k;", "{1,2}"),
        ("REQUIRED GROUP k (LIST) { REPEATED INT32 element; }", "{1,2}"),
        (
            "REQUIRED GROUP k (LIST) { REPEATED GROUP bag { REQUIRED INT32 array_element; } }",
            "{1,2}",
        ),
        (
            "REQUIRED GROUP k (LIST) { REPEATED GROUP array { REQUIRED INT32 n; } }",
            r#"[{\"n\":1},{\"n\":2}]"#,
        ),
        ("REPEATED GROUP k { REQUIRED INT32 n; }", r#"[{\"n\":1},{\"n\":2}]"#),
    ] {
        let schema =
            parquet::schema::parser::parse_message_type(&format!("message m {{ {field} }}"));
        let file = tempfile::tempfile().unwrap();
        let mut writer =
            SerializedFileWriter::new(&file, Arc::new(schema.unwrap()), Arc::default()).unwrap();
        let mut group = writer.next_row_group().unwrap();
        let mut column = group.next_column().unwrap().unwrap();
        column
            .typed::<Int32Type>()
            .write_batch(&[1, 2], Some(&[1, 1, 0]), Some(&[0, 1, 0]))
            .unwrap();
        column.close().unwrap();
        group.close().unwrap();
        writer.close().unwrap();
        let empty = if expected.starts_with('[') { "[]" } else { "{}" };
        let text = String::from_utf8(read(file, "k = 'text'").unwrap()).unwrap();
        assert_eq!(text, format!("\"{expected}\",\n{empty},\n"), "{field}");
    }
}

#[test]
fn an_empty_page_ends_no_column() {
    let sizes = lines("lists.parquet", &["k"])
        .into_iter()
        .map(|line| line.matches(char::is_numeric).count());
    assert_eq!(Vec::from_iter(sizes), [9, 1, 0]);
}

#[test]
fn nan_in_a_list_is_null() {
    assert_eq!(lines("lists.parquet", &["x"])[0], r#"\"{0.5,null}\","#);
}

#[test]
fn more_rows_than_a_file_can_hold_are_refused() {
    let file = File::open(data("zstd-2.parquet")).unwrap();
    let metadata = ParquetMetaDataReader::new().parse_and_finish(&file).unwrap();
    assert_eq!(count_rows(&metadata, 1), Ok(metadata.file_metadata().num_rows() as u64));
    let groups = metadata
        .row_groups()
        .iter()
        .cloned()
        .map(|group| group.into_builder().set_num_rows(50_000).build().unwrap());
    let metadata = ParquetMetaData::new(metadata.file_metadata().clone(), groups.collect());
    let error = count_rows(&metadata, 1).unwrap_err().to_string();
    assert!(error.contains("claims 150000 rows in 1 bytes"), "{error}");
    let error = check_column(metadata.row_group(0), 1).unwrap_err().to_string();
    assert!(error.contains("column 'n' has 50 values for 50000 rows"), "{error}");
}

#[test]
fn a_value_that_repeats_takes_little_memory() {
    let text = "x".repeat(10_000);
    let schema =
        parquet::schema::parser::parse_message_type("message m { REQUIRED BINARY k (STRING); }");
    let mut bytes = Vec::new();
    let mut writer =
        SerializedFileWriter::new(&mut bytes, Arc::new(schema.unwrap()), Arc::default()).unwrap();
    let mut group = writer.next_row_group().unwrap();
    let mut column = group.next_column().unwrap().unwrap();
    let values = vec![ByteArray::from(text.as_str()); 2 * ROWS];
    column.typed::<ByteArrayType>().write_batch(&values, None, None).unwrap();
    column.close().unwrap();
    group.close().unwrap();
    writer.close().unwrap();
    let mut file = tempfile::tempfile().unwrap();
    std::io::Write::write_all(&mut file, &bytes).unwrap();
    let mut rows = Rows::open(file, "t", &table("k = 'text'")).unwrap();
    let mut count = 0;
    while let batch = rows.next(1 << 20).unwrap()
        && batch.lines() > 0
    {
        count += batch.lines() as usize;
        assert!(batch.take_batch().len() <= 1 << 20);
    }
    assert_eq!(count, 2 * ROWS);
}

#[test]
fn a_damaged_file_is_an_error_or_gives_the_same_rows() {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("t");
    for (name, columns) in [
        ("zstd-2", "n = 'int?', k = 'text'"),
        ("snappy-1", "n = 'int?', k = 'text'"),
        ("types", "text = 'text?', wide = 'text?'"),
        ("bill", "tags = 'text?', credits = 'text?', grid = 'text?', project = 'text?'"),
    ] {
        let whole = std::fs::read(data(&format!("{name}.parquet"))).unwrap();
        let read = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            read(File::open(&path).unwrap(), columns)
        };
        for len in (0..whole.len()).step_by(97) {
            assert!(read(&whole[..len]).is_err(), "{name} cut at {len}");
        }
        for at in (0..whole.len()).step_by(7) {
            let mut changed = whole.clone();
            changed[at] ^= 0x11;
            // Without a checksum a changed value can't be detected; nothing may end the program.
            let _ = read(&changed);
        }
    }
}

#[test]
fn a_dictionary_offset_of_zero_means_that_the_dictionary_comes_first() {
    let (path, columns) = (data("snappy-1.parquet"), "k = 'text'");
    let mut metadata = ParquetMetaDataReader::new()
        .parse_and_finish(&File::open(&path).unwrap())
        .unwrap()
        .into_builder();
    for group in metadata.take_row_groups() {
        let moved = |column: &parquet::file::metadata::ColumnChunkMetaData| {
            let moved = column
                .clone()
                .into_builder()
                .set_data_page_offset(column.dictionary_page_offset().unwrap());
            moved.set_dictionary_page_offset(Some(0)).build().unwrap()
        };
        let columns = group.columns().iter().map(moved).collect();
        metadata = metadata
            .add_row_group(group.into_builder().set_column_metadata(columns).build().unwrap());
    }
    // A reader takes the last footer.
    let mut file = tempfile::tempfile().unwrap();
    io::copy(&mut File::open(&path).unwrap(), &mut file).unwrap();
    parquet::file::metadata::ParquetMetaDataWriter::new(&mut file, &metadata.build())
        .finish()
        .unwrap();
    assert_eq!(read(file, columns).unwrap(), read(File::open(&path).unwrap(), columns).unwrap());
}
