//! A generated table with nulls, texts of many scripts, and numbers and times at the ends of their
//! ranges.

use std::fmt::Write as _;

use crate::support::Random;

/// The columns, with their types in a plan and in DuckDB.
pub(crate) const COLUMNS: [(&str, &str, &str); 11] = [
    ("id", "int", "BIGINT"),
    ("i", "int?", "BIGINT"),
    ("j", "int?", "BIGINT"),
    ("k", "int", "BIGINT"),
    ("d", "decimal(2)?", "DECIMAL(12,2)"),
    ("e", "decimal(6)", "DECIMAL(12,6)"),
    ("t", "text?", "VARCHAR"),
    ("u", "text", "VARCHAR"),
    ("day", "date?", "DATE"),
    ("ts", "timestamp?", "TIMESTAMP"),
    ("f", "float64?", "DOUBLE"),
];

const WORDS: [&str; 34] = [
    "",
    "a",
    "A",
    "ab",
    "Ab",
    "aXb",
    " pad ",
    "a%b",
    "a_b",
    "50%",
    "Strasse",
    "ÀÉ",
    "àé",
    "naïve",
    "Ω",
    "ω",
    "日本語",
    "😀a😀",
    "e\u{301}",
    "\u{a0}nbsp\u{a0}",
    "it's",
    "a,b",
    "1",
    "-2.50",
    "3.7",
    " 12 ",
    "1e3",
    "x1",
    "2024-02-29",
    "2024-02-29 10:06:50",
    "back\\slash",
    "aaaa",
    "tab\t",
    "9999999999999999999",
];

const NUMBERS: [&str; 7] =
    ["0", "1", "-1", "7", "9223372036854775807", "-9223372036854775807", "4611686018427387904"];

/// The table as CSV. A null is written `\N`, so that an empty text is a value.
pub(crate) fn table(random: &mut Random, rows: u64) -> String {
    let mut csv = COLUMNS.map(|(name, ..)| name).join(",") + "\n";
    for id in 0..rows {
        let small =
            |random: &mut Random, most: u64| random.below(2 * most + 1) as i64 - most as i64;
        let number = small(random, 1_000).to_string();
        let i = if random.chance(30) { random.pick(&NUMBERS).to_owned() } else { number };
        let text = |random: &mut Random| random.pick(&WORDS).to_owned();
        let mut fields = [
            id.to_string(),
            i,
            small(random, 10).to_string(),
            (1 + random.below(9)).to_string(),
            format!("{}.{:02}", small(random, 1_000), random.below(100)),
            format!("{}.{:06}", random.below(200_000), random.below(1_000_000)),
            format!("\"{}\"", text(random)),
            format!("\"{}{}\"", text(random), text(random)),
            day(random),
            format!("{} {}", day(random), clock(random)),
            format!("{}.{}", small(random, 5_000), random.below(1_000)),
        ];
        for (field, (_, ty, _)) in fields.iter_mut().zip(COLUMNS) {
            if ty.ends_with('?') && random.chance(10) {
                "\\N".clone_into(field);
            }
        }
        writeln!(csv, "{}", fields.join(",")).unwrap();
    }
    csv
}

fn day(random: &mut Random) -> String {
    let years = ["1582", "1699", "1970", "2000", "2199", "2200"];
    let year = if random.chance(20) { random.pick(&years) } else { "2024" };
    let last = random.chance(10);
    let day = if last { "28".to_owned() } else { format!("{:02}", 1 + random.below(28)) };
    format!("{year}-{:02}-{day}", 1 + random.below(12))
}

fn clock(random: &mut Random) -> String {
    let micros = if random.chance(50) { 0 } else { random.below(1_000_000) };
    format!("{:02}:{:02}:{:02}.{micros:06}", random.below(24), random.below(60), random.below(60))
}
