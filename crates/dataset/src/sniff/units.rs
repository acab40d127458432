//! Finds the columns whose numbers have a currency or a percent sign.

use std::collections::BTreeMap;

use cortado_engine::{TableSchema, unit};
use cortado_protocol::Rules;

use super::sample::{Findings, Sample};
use crate::Error;

/// Gives a unit to each column in which at least half of the numbers have one.
///
/// # Errors
/// If such a column has two units. Their sum would mean nothing. Also if it has the percentages of a sheet.
pub(super) fn find(
    table: &mut TableSchema,
    samples: &[Sample],
    found: &mut Findings,
) -> Result<(), Error> {
    let (mut values, mut units) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    for sample in samples {
        for (column, own) in sample.numbers(table, samples) {
            values
                .entry(&column.name)
                .or_default()
                .extend(own.into_iter().map(|text| (text, sample)));
        }
    }
    let is_open = |name: &String| {
        table.files.rules.checks_files() && table.files.units.iter().all(|(said, _)| said != name)
    };
    for (name, values) in values.into_iter().filter(|(name, _)| is_open(name)) {
        let with_unit = Vec::from_iter(
            values.iter().filter_map(|(text, sample)| Some((unit::find(text)?, sample))),
        );
        if 2 * with_unit.len() < values.len() {
            continue;
        }
        match BTreeMap::from_iter(with_unit).into_iter().collect::<Vec<_>>()[..] {
            [] => {}
            [(unit::PERCENT, Sample { name: file, is_sheet: true, .. })]
                if table.files.rules >= Rules::V4 =>
            {
                let [shown, held] = ["%", ""]
                    .map(|unit| toml::Value::from(BTreeMap::from([(name.as_str(), unit)])));
                return Err(Error::BadInput(format!(
                    "table {}: {file}: column '{name}' has percentages; say in the plan units = {shown} to read 7% as 7, \
                     or units = {held} to read it as 0.07",
                    table.name
                )));
            }
            [(unit, _)] => units.push((name.clone(), unit.to_owned())),
            [(one, Sample { name: file, .. }), (other, Sample { name: other_file, .. }), ..] => {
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
