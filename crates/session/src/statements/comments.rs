//! `COMMENT ON` a table, a plain view or one of their columns.

use cortado_engine::sql::SqlState;
use cortado_protocol::catalog::{Keys, Object, ObjectKind};
use cortado_sdk::Error;

use super::names::target_table;
use crate::tables::definition_of;
use crate::tables::extras::Comments;
use crate::views::plain::PlainView;
use crate::{Answer, Kind, Run};

pub(super) async fn comment(
    run: &mut Run<'_>,
    name: &str,
    column: Option<&str>,
    text: Option<&String>,
) -> Result<Answer, Error> {
    let set = |comments: &mut Comments, place: Option<usize>| {
        let number = place.map_or(0, |at| at as u16 + 1);
        comments.remove(&number);
        comments.extend(text.map(|text| (number, text.clone())));
    };
    if let Some(kind @ (Kind::Stream | Kind::View)) = run.txn.kind_of(name).await? {
        let message = format!("a {kind} takes no comment; comment on a plain view of it");
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    let Some(found) = run.txn.resolve(name).await?.filter(|found| found.kind == ObjectKind::View)
    else {
        let mut table = target_table(run, name, &Keys::NONE).await?;
        let place = column.map(|column| table.place(column)).transpose()?;
        set(&mut table.extras.comments, place);
        run.txn.catalog().await?.write(&table, &Keys::NONE);
        return Ok(Answer::AlteredTable(table.name));
    };
    run.txn.check_definer((&found).into(), false).await?;
    let object = run.txn.object(found.id, &Keys::NONE).await?;
    let mut view: PlainView = definition_of(&object)?;
    let place = |column: &str| {
        let names = || view.query.columns.iter().map(|(_, name)| name);
        let found = names()
            .position(|own| own == column)
            .or_else(|| names().position(|own| own.eq_ignore_ascii_case(column)));
        found.ok_or_else(|| {
            Error::coded(
                SqlState::UNDEFINED_COLUMN,
                format!("the view '{name}' has no column '{column}'"),
            )
        })
    };
    let place = column.map(place).transpose()?;
    let mut comments = Comments::from_iter(std::mem::take(&mut view.comments));
    set(&mut comments, place);
    view.comments.extend(comments);
    run.txn.catalog().await?.put(Object { content: Some(view.content()), ..object });
    Ok(Answer::AlteredView(found.name))
}
