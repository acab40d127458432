//! Finds the columns whose numbers have a currency or a percent sign.

use std::collections::BTreeMap;

use cortado_engine::{TableSchema, unit};

use super::sample::{self, Findings, Sample};
use crate::Error;

/// Gives a unit to each column in which at least half of the numbers have one.
///
/// # Errors
/// If such a column has two units. Their sum would mean nothing.
pub(super) fn find(
    table: &mut TableSchema,
    samples: &[Sample],
    found: &mut Findings,
) -> Result<(), Error> {
    let (values, mut units) = (sample::numbers(table, samples), Vec::new());
    let is_open = |name: &String| {
        table.files.rules.checks_files() && table.files.units.iter().all(|(said, _)| said != name)
    };
    for name in table.columns.iter().map(|column| &column.name).filter(|name| is_open(name)) {
        let of_column = values.iter().filter(|value| value.column.name == *name);
        let with_unit: Vec<_> = of_column
            .clone()
            .filter_map(|value| Some((unit::find(&value.text)?, value.file)))
            .collect();
        if 2 * with_unit.len() < of_column.count() {
            continue;
        }
        match BTreeMap::from_iter(with_unit).into_iter().collect::<Vec<_>>()[..] {
            [] => {}
            [(unit, _)] => units.push((name.clone(), unit.to_owned())),
            [(one, file), (other, other_file), ..] => {
                let key = toml::Value::from(BTreeMap::from([(name.as_str(), one)]));
                return Err(Error::BadInput(format!(
                    "table {}: column '{name}' has numbers in {one} ({file}) and in {other} ({other_file}), which do not \
                     add up; read it as text, or say units = {key} to reject the others",
                    table.name
                )));
            }
        }
    }
    if !units.is_empty() {
        found.keys.push(("units", BTreeMap::from_iter(units.clone()).into()));
        found.words.extend(units.iter().map(|(name, unit)| format!("'{name}' in {unit}")));
        table.files.units.extend(units);
    }
    Ok(())
}
