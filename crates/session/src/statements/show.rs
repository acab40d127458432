//! `SHOW TABLES`, and `SHOW` of variables.

pub(super) mod activity;
pub(super) mod create;
pub(super) mod grants;

use std::collections::BTreeSet;

use cortado_engine::Type;
use cortado_engine::sql::TEMPORARY;
use cortado_protocol::catalog::{Keys, ObjectKind};
use cortado_sdk::Error;

use crate::{Answer, Run};

pub(super) async fn show_tables(run: &mut Run<'_>) -> Result<Answer, Error> {
    let mut rows = Vec::new();
    run.txn.catalog().await?.read_names();
    let mut all = run.txn.all(ObjectKind::Table).await?;
    let temporary = run.txn.temporary().listed().filter(|own| own.kind == ObjectKind::Table);
    all.extend(BTreeSet::from_iter(
        temporary.map(|table| (format!("{TEMPORARY}{}", table.name), table.id)),
    ));
    for (name, id) in all {
        let table = match run.txn.table(id, &Keys::All).await {
            Err(Error::Incomplete(why)) => {
                run.cx.warn(&why.message);
                rows.push(vec![Some(name), None, None, None, None, None]);
                continue;
            }
            Ok(table) if table.extras.numbering.is_some() => continue,
            table => table?,
        };
        let counts = [
            table.stored().rows(),
            table.names().count() as u64,
            table.bytes(),
            table.content.counters.loads,
        ];
        let name = if table.temporary.is_some() { name } else { table.name };
        let row = [name, table.owner].into_iter().chain(counts.map(|count| count.to_string()));
        rows.push(row.map(Some).collect());
    }
    let texts = ["name", "owner"].map(|name| (name, Type::Text));
    let counts = ["rows", "columns", "bytes", "loads"].map(|name| (name, Type::Int));
    run.show(&[&texts[..], &counts].concat(), rows)
}

pub(super) fn show_variables(run: &Run<'_>, name: Option<&'static str>) -> Result<Answer, Error> {
    let (variables, text) = (&run.cx.env.variables, |text: &str| Some(text.to_owned()));
    if let Some(name) = name {
        return run.show(&[(name, Type::Text)], [vec![text(variables.get(name))]]);
    }
    let rows = variables.all().map(|(name, value)| vec![text(name), text(value)]);
    run.show(&[("name", Type::Text), ("setting", Type::Text)], rows)
}
