//! The `CHECK` constraints in the statements that define tables and streams.

use cortado_engine::sql::{Check, SqlState, add_check};
use cortado_sdk::Error;

use crate::tables::Table;
use crate::{Run, StatementContext};

/// The constraints of a statement, with the dialect and the zone of its session.
pub(super) fn new_checks(run: &Run<'_>, written: &[Check]) -> Vec<Check> {
    let own = |check: &Check| Check { settings: run.cx.env.variables.settings(), ..check.clone() };
    written.iter().map(own).collect()
}

/// Gives a table the constraints of a statement. The caller checks its rows.
pub(super) async fn add_checks(
    run: &mut Run<'_>,
    table: &mut Table,
    written: &[Check],
) -> Result<(), Error> {
    let columns = table.fields();
    for check in new_checks(run, written) {
        add_check(&mut table.checks, &check, &table.name, &columns)
            .map_err(|error| run.cx.script.mistake(&error))?;
    }
    Ok(())
}

pub(super) fn drop_check(
    cx: StatementContext<'_>,
    table: &mut Table,
    name: &str,
    if_exists: bool,
) -> Result<(), Error> {
    let missing = no_constraint(table, name);
    match table.checks.iter().position(|check| check.name == name) {
        Some(at) => drop(table.checks.remove(at)),
        None if if_exists => cx.note(&missing),
        None => {
            let message = format!("{missing}; SHOW CREATE TABLE names its constraints");
            return Err(Error::coded(SqlState::UNDEFINED_OBJECT, message));
        }
    }
    Ok(())
}

pub(super) fn no_constraint(table: &Table, name: &str) -> String {
    format!("the table '{}' has no constraint '{name}'", table.name)
}
