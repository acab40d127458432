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
    let (mut values, mut units) = (BTreeMap::new(), Vec::new());
    for sample in samples {
        for (column, own) in sample.numbers(table, samples) {
            let with_unit =
                own.iter().filter_map(|text| Some((unit::find(text)?.to_owned(), sample)));
            let (all, found): &mut (usize, Vec<_>) = values.entry(&column.name).or_default();
            found.extend(with_unit);
            *all += own.len();
        }
    }
    let is_open = |name: &String| {
        table.files.rules.checks_files() && table.files.units.iter().all(|(said, _)| said != name)
    };
    let has_units = |(name, (all, with_unit)): &(&&String, &(usize, Vec<_>))| {
        is_open(name) && 2 * with_unit.len() >= *all
    };
    for (&name, (_, with_unit)) in values.iter().filter(has_units) {
        let key = |unit| toml::Value::from(BTreeMap::from([(name.as_str(), unit)]));
        let first =
            BTreeMap::from_iter(with_unit.iter().map(|(unit, file)| (unit.as_str(), *file)));
        match Vec::from_iter(first)[..] {
            [] => {}
            [(unit::PERCENT, Sample { name: file, is_sheet: true, .. })]
                if table.files.rules >= Rules::V4 =>
            {
                let [shown, held] = ["%", ""].map(key);
                return Err(Error::BadInput(format!(
                    "table {}: {file}: column '{name}' has percentages; say in the plan units = {shown} to read 7% as 7, \
                     or units = {held} to read it as 0.07",
                    table.name
                )));
            }
            [(unit, _)] => units.push((name.clone(), unit.to_owned())),
            [(one, Sample { name: file, .. }), (other, Sample { name: other_file, .. }), ..] => {
                let key = key(one);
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
