//! A batch of columns gives what its spelling gives as text: the same rows, reasons and rejected lines.

use cortado_engine::columns::{Columns, Kind};
use cortado_engine::csv::ROW_END;
use cortado_engine::{MapError, Mapped, Plan, SummaryFold, map_batch};
use cortado_protocol::Slot;
use cortado_protocol::client::Reject;
use cortado_protocol::job::BatchHeader;
use cortado_protocol::limits::RECORD_BYTES;
use proptest::prelude::*;

use crate::support::{FIRST_BATCH, spec_of};

const KINDS: [Kind; 10] = [
    Kind::Text,
    Kind::Decimal(0),
    Kind::Decimal(2),
    Kind::Decimal(5),
    Kind::Float,
    Kind::Bool,
    Kind::Date,
    Kind::Timestamp { unit: 1, is_utc: false },
    Kind::Timestamp { unit: 1_000, is_utc: true },
    Kind::Timestamp { unit: 1_000_000, is_utc: false },
];
const TYPES: [&str; 13] = [
    "'text'",
    "'text?'",
    "'int'",
    "'decimal(2)?'",
    "'decimal(6, 3)'",
    "'decimal(38, 20)?'",
    "'float64?'",
    "'bool'",
    "'date?'",
    "'timestamp'",
    "'timestamp?'",
    "{ type = 'timestamp?', zone = 'Europe/Berlin' }",
    "{ type = 'timestamp', format = 'unix' }",
];
const OPTIONS: [&str; 4] = ["", "", "trim = true", "null = ['7', '', 'true']"];
const TEXTS: [&[u8]; 10] = [
    b"",
    b" ",
    b"7",
    b" 1.50 ",
    b"a,\"\\\n",
    b"\xc3",
    b"\xa9",
    "é".as_bytes(),
    b"2024-02-29",
    b"true",
];

fn plan(ty: &str, options: &str) -> Plan {
    let text = format!(
        "name = 'p'\n[tables.t]\nfiles = 't'\nformat = 'parquet'\n{options}\ncolumns = {{ v = {ty}, n = 'int' }}\n\
         [[queries]]\noutput = 'o.csv'\nfrom = 't'\ncolumns = {{ v = 'v', q = '6 / n' }}\n"
    );
    Plan::parse(&text).unwrap()
}

/// The delta of the rows, the counts, and the rejected rows.
type Outcome = (Option<(Slot, bytes::Bytes)>, u32, u32, Vec<Reject>);

fn map(plan: &Plan, payload: &[u8]) -> Result<Outcome, MapError> {
    let layout = plan.bind_header(0, &["v", "n", ROW_END].map(str::to_owned)).unwrap();
    let header = BatchHeader { first_line: 7, ..FIRST_BATCH };
    let Mapped { mut deltas, rows, rejected, .. } = map_batch(plan, 1, &layout, &header, payload)?;
    let mut summaries = SummaryFold::new(plan);
    summaries.add(0, 0, &deltas.pop().unwrap().1).unwrap();
    let spec = spec_of("", 1, Vec::new());
    Ok((deltas.pop(), rows, rejected, summaries.rejects(0, &spec)))
}

/// Lines of which each is a choice and a number.
fn columns(kind: Kind, lines: &[(u8, i64)]) -> Columns<'static> {
    let mut columns = Columns::new([kind, Kind::Decimal(0)]);
    for (choice, number) in lines.iter().copied() {
        match (choice, kind) {
            (0 | 1, _) => {
                columns.skip(if choice == 0 { b"" } else { b"{\"a\", \\" });
                continue;
            }
            (2 | 3, _) => columns.values[0].push_null(),
            (_, Kind::Text) => {
                columns.values[0].push(Some(TEXTS[number.unsigned_abs() as usize % TEXTS.len()]))
            }
            (4..12, Kind::Float) => {
                columns.values[0].push_numbers([(number as f64 / 8.0).to_bits() as i64].into_iter())
            }
            _ => columns.values[0].push_numbers([number].into_iter()),
        }
        columns.values[1].push_numbers([i64::from(choice % 7)].into_iter());
        columns.count(1, 1);
    }
    columns
}

fn lines() -> impl Strategy<Value = Vec<(u8, i64)>> {
    // The numbers of one batch have about one size, so that whole columns are in range.
    let lines = prop::collection::vec((0..20u8, any::<i64>()), 1..12);
    (lines, 0..64u32).prop_map(|(lines, shift)| {
        lines.into_iter().map(|(choice, n)| (choice, n >> shift)).collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, ..ProptestConfig::default() })]

    #[test]
    fn columns_mean_what_their_text_means(batches in prop::collection::vec(lines(), 8), options in 0..OPTIONS.len()) {
        for ty in TYPES {
            let plan = plan(ty, OPTIONS[options]);
            for (kind, lines) in KINDS.into_iter().flat_map(|kind| batches.iter().map(move |lines| (kind, lines))) {
                let mut text = Vec::new();
                columns(kind, lines).take_text(&mut text);
                prop_assert_eq!(map(&plan, &columns(kind, lines).take_batch()), map(&plan, &text), "{:?} as {}", kind, ty);
            }
        }
    }

    #[test]
    fn a_damaged_batch_is_refused_or_harmless(lines in lines(), kind in 0..KINDS.len(), ty in 0..TYPES.len(), damage in 1..=255u8) {
        let (plan, batch) = (plan(TYPES[ty], ""), columns(KINDS[kind], &lines).take_batch());
        for at in "\\columns\n".len()..batch.len() {
            prop_assert_eq!(map(&plan, &batch[..at]), Err(MapError::Columns));
            let mut damaged = batch.clone();
            damaged[at] ^= damage;
            let _ = map(&plan, &damaged);
        }
    }
}

#[test]
fn a_row_that_is_too_long_is_rejected_with_its_start() {
    let (mut columns, long) =
        (Columns::new([Kind::Text, Kind::Decimal(0)]), vec![b'x'; RECORD_BYTES]);
    columns.values[0].push(Some(&long));
    columns.values[1].push_numbers([1].into_iter());
    assert_eq!(columns.fitting(usize::MAX, [RECORD_BYTES + 7, 8]), 1);
    columns.count(1, RECORD_BYTES + 7);
    let (delta, rows, rejected, rejects) = map(&plan("'text'", ""), &columns.take_batch()).unwrap();
    assert_eq!((delta, rows, rejected), (None, 1, 1));
    assert_eq!(
        (rejects[0].line, &*rejects[0].reason, &rejects[0].row),
        (7, "longer than 1048576 bytes", &"x".repeat(1_000))
    );
}
