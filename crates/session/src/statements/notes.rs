//! Records who has changed a definition or a grant, and moves these notes into their table.

use cortado_engine::sql::{Grant, Query, RoleChange, SchemaChange, Statement, quoted};
use cortado_protocol::catalog::{CHANGES, Keys, Note};
use cortado_sdk::{Error, requests};

use crate::Run;
use crate::system::changes_of;
use crate::tables::Table;
use crate::transaction::attempts::Attempts;

/// The name under which a query reads the waiting notes.
const WAITING: &str = "\0waiting";

/// The note about a statement that is about to run, if it changes a definition that outlasts the session.
pub(super) fn note_of(run: &Run<'_>, statement: &Statement) -> Option<Note> {
    let action = statement.definition().filter(|_| run.txn.port().is_some())?;
    let names = match statement {
        Statement::Grant(Grant { names, .. })
        | Statement::Schema(SchemaChange::Drop { names, .. })
        | Statement::DropIndex { names, .. }
        | Statement::Role(
            RoleChange::Drop { names, .. } | RoleChange::Membership { roles: names, .. },
        ) => names.clone(),
        Statement::Schema(SchemaChange::Create { name, .. } | SchemaChange::Owner { name, .. })
        | Statement::Role(RoleChange::Create(name))
        | Statement::RenameIndex { name, .. }
        | Statement::CreateSnapshot { name, .. }
        | Statement::DropSnapshot { name, .. } => vec![name.clone()],
        other => {
            let mut names =
                Vec::from_iter(other.clone().names_mut().into_iter().map(std::mem::take));
            let may_be_temporary = matches!(
                other,
                Statement::AlterTable { .. }
                    | Statement::Drop { .. }
                    | Statement::CreateIndex { .. }
                    | Statement::AlterSequence { .. }
                    | Statement::DropSequence { .. }
                    | Statement::Comment { .. }
            );
            names.retain(|name| !may_be_temporary || run.txn.temporary().named(name).is_none());
            names
        }
    };
    let (object, detail) = (names.join(", "), run.cx.script.outline(run.cx.at));
    (!names.is_empty()).then(|| requests::note(action, object, detail))
}

/// Lets the commit of a statement record it. A change that has needed no commit is recorded now.
pub(super) async fn record(run: &mut Run<'_>, note: Note) -> Result<(), Error> {
    let is_done =
        run.cx.statement().is_some_and(Statement::changes_streams) || !run.txn.has_changes();
    if run.cx.is_in_block || !is_done {
        run.txn.catalog().await?.notes.push(note);
    } else if let Some(warning) = requests::record(&*run.txn.remote()?.port, note).await {
        run.cx.warn(&warning);
    }
    Ok(())
}

/// Moves the waiting notes into their table, if there are more than so many.
pub(crate) async fn move_notes(run: &mut Run<'_>, more_than: usize) -> Result<(), Error> {
    if run.txn.notes_from(more_than).await?.notes.is_empty() {
        return Ok(());
    }
    let mut attempts = Attempts::new(false);
    run.txn.end();
    loop {
        run.txn.begin_statement();
        let moved = try_moving(run).await;
        if !attempts.again(run.txn, moved.as_ref().err()).await? {
            return moved;
        }
    }
}

async fn try_moving(run: &mut Run<'_>) -> Result<(), Error> {
    let notes = run.txn.waiting_notes().await?;
    let Some((last, _)) = notes.last() else { return Ok(()) };
    let waiting = run.txn.keep_sheet(changes_of(&notes))?;
    let mut table = match run.txn.moved_notes().await? {
        Some(table) => table,
        None => {
            let (id, (owner, name)) = (run.txn.new_id().await?.job(), CHANGES);
            Table { id, ..Table::new(name, owner, waiting.columns.clone()) }
        }
    };
    let mut step = table.new_rows(
        Default::default(),
        Vec::new(),
        Query::generated(format!("FROM {}", quoted(WAITING))),
    );
    step.sources.insert(WAITING.to_owned(), waiting);
    let written = run.aside().write(&mut table, step).await?;
    table.append(written.rows);
    let catalog = run.txn.catalog().await?;
    catalog.write(&table, &Keys::All);
    // Of two moves at once, one begins again.
    catalog.read(table.id, &Keys::All);
    catalog.moves_notes = Some(*last);
    run.txn.commit().await.map(drop)
}
