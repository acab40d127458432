//! Datasets of sales in two tables, and their reports computed in a simple, slow way.

use std::collections::BTreeMap;

use super::naive::{self, decimal, file, show, timestamp};
use super::rides::divide;
use super::{Dataset, Random, damage, write_file};

pub(crate) const PLAN: &str = include_str!("../../../../plans/sales.toml");

const SHOPS: [&str; 7] = ["Nord", " nord", "NORD  ", "süd", "SÜD", "Ost, am See", "x"];
const NOTES: [&str; 6] = ["", "Refund 5", "REFUND", "gift", " REFUND gift", "100% refund"];
const DAYS: [&str; 8] = [
    "2023-01-31",
    "2023-03-31",
    "2023-12-31",
    "2024-01-30",
    "2024-02-29",
    "2024-05-31",
    "2024-06-30",
    "2024-07-01",
];

pub(crate) fn dataset(random: &mut Random, rows: u64) -> Dataset {
    let mut table = |name: &str, header: &str| {
        let mut sales = Vec::new();
        for _ in 0..random.below(rows + 1) {
            let time = random.pick(&["00:00:00", "10:06:50", "23:59:59"]);
            let units = random.pick(&["", "0", "1", "2", "3", "7"]).to_owned();
            let sign = random.pick(&["", "", "", "-"]);
            let value = |column: &str, random: &mut Random| match column {
                "receipt" => random.below(1_000).to_string(),
                "shop" => random.pick(&SHOPS).to_owned(),
                "paid" => format!("{sign}{}.{:02}", random.below(90), random.below(100)),
                "units" => units.clone(),
                "note" => random.pick(&NOTES).to_owned(),
                _ => format!("{} {time}", random.pick(&DAYS)),
            };
            let mut row = header.split(',').map(|column| value(column, random)).collect();
            damage(random, &mut row);
            sales.push(row);
        }
        vec![(format!("{name}/1.csv"), write_file(random, header, &sales))]
    };
    vec![
        table("before", "receipt,shop,paid,units,note,at"),
        table("after", "at,note,units,paid,shop,receipt"),
    ]
}

struct Sale {
    receipt: i128,
    shop: String,
    cents: i128,
    units: Option<i128>,
    note: String,
    at: String,
}

fn read(record: &BTreeMap<String, String>) -> Option<Sale> {
    let units = &record["units"];
    Some(Sale {
        receipt: decimal(&record["receipt"], 0)?,
        shop: Some(record["shop"].clone()).filter(|shop| !shop.is_empty())?,
        cents: decimal(&record["paid"], 2)?,
        units: if units.is_empty() { None } else { Some(decimal(units, 0)?) },
        note: record["note"].clone(),
        at: timestamp(&record["at"])?,
    })
}

pub(crate) fn reports(dataset: &Dataset) -> Vec<(&'static str, String)> {
    let records = dataset.iter().flatten().flat_map(|(_, bytes)| naive::read(bytes)).flatten();
    let sales: Vec<_> = records.filter_map(|record| read(&record)).collect();
    vec![("quarters.csv", quarters(&sales)), ("prices.csv", prices(&sales))]
}

/// The same time of the next month, on its last day if the month is shorter.
fn next_month(at: &str) -> String {
    let number = |text: &str| text.parse::<u32>().unwrap();
    let (year, month, day) = (number(&at[..4]), number(&at[5..7]), number(&at[8..10]));
    let (year, month) = if month == 12 { (year + 1, 1) } else { (year, month + 1) };
    let last =
        (28..=31).rev().find(|day| naive::date(&format!("{year}-{month:02}-{day}")).is_some());
    format!("{year}-{month:02}-{:02}{}", day.min(last.unwrap()), &at[10..])
}

#[derive(Default)]
struct Group {
    sales: i128,
    large: i128,
    tenths: i128,
    due: String,
}

fn quarters(sales: &[Sale]) -> String {
    let mut groups: BTreeMap<(String, String), Group> = BTreeMap::new();
    for sale in sales.iter().filter(|sale| !sale.note.to_lowercase().starts_with("refund")) {
        let month = match &sale.at[5..7] {
            "01" | "02" | "03" => "01",
            "04" | "05" | "06" => "04",
            "07" | "08" | "09" => "07",
            _ => "10",
        };
        let quarter = format!("{}-{month}-01 00:00:00", &sale.at[..4]);
        let group = groups.entry((quarter, sale.shop.trim().to_lowercase())).or_default();
        group.sales += 1;
        group.large += i128::from(sale.cents >= 5_000);
        group.tenths += (sale.cents + 5 * sale.cents.signum()) / 10;
        group.due = next_month(&sale.at).max(std::mem::take(&mut group.due));
    }
    let rows = groups
        .into_iter()
        .filter(|(_, group)| group.sales > 1 && group.tenths >= 200 * group.sales);
    file(
        "quarter,shop,sales,large,paid,due",
        rows.map(|((quarter, shop), group)| {
            vec![
                quarter,
                shop,
                group.sales.to_string(),
                group.large.to_string(),
                show(group.tenths, 1),
                group.due,
            ]
        }),
    )
}

fn prices(sales: &[Sale]) -> String {
    let mut rows = Vec::new();
    for sale in sales {
        if sale.cents <= 0 || sale.receipt % 5 != 0 || sale.units == Some(0) {
            continue;
        }
        let start: String = sale.shop.trim().chars().take(2).collect();
        let code = format!("{}-{}", start.to_uppercase(), &sale.at[..4]);
        let note = sale.note.replace("REFUND", "").trim().to_owned();
        let price = sale.units.map(|units| divide(sale.cents * 10_000, units));
        rows.push((sale.at[..10].to_owned(), code, note.is_empty(), note, price.is_none(), price));
    }
    rows.sort();
    let rows = rows.into_iter().map(|(day, code, _, note, _, price)| {
        vec![day, code, note, price.map(|price| show(price, 6)).unwrap_or_default()]
    });
    file("day,code,note,price", rows)
}
