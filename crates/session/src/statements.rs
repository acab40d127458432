//! The statements, by their subjects. Each is a function of its [`Run`]. None has state of its own, and none can change
//! its session.

mod checks;
mod comments;
mod dependents;
pub(crate) mod description;
mod effects;
mod grants;
mod heap;
mod indexes;
pub(crate) mod names;
pub(crate) mod notes;
mod plain_views;
mod qualifying;
pub(crate) mod queries;
mod relocation;
mod roles;
mod schemas;
pub(crate) mod sequences;
mod show;
mod snapshots;
pub(crate) mod streams;
pub(crate) mod tables;
pub(crate) mod vacuum;
mod views;
mod with;

use cortado_engine::sql::{Choice, SqlState, Statement};
use cortado_protocol::catalog::ObjectKind;
use cortado_sdk::{Error, Reply};

use self::comments::comment;
use self::effects::perform;
use self::grants::change_grants;
use self::heap::apart;
use self::indexes::{analyze, create_index, drop_index, rename_index};
use self::names::{make_room, make_temporary_room};
use self::notes::{note_of, record};
use self::plain_views::{create_plain_view, drop_objects};
use self::qualifying::qualify;
use self::queries::{describe_query, explain, run_query};
use self::relocation::relocate;
use self::roles::change_roles;
use self::schemas::change_schemas;
use self::sequences::{alter_sequence, create_sequence, drop_tables};
use self::show::activity::show_queries;
use self::show::create::show_create;
use self::show::grants::show_grants;
use self::show::{show_tables, show_variables};
use self::snapshots::{create_snapshot, drop_snapshot, show_snapshots};
use self::streams::changed::changed_stream;
use self::streams::correct::correct_events;
use self::streams::insert::insert_events;
use self::streams::warnings::{acknowledge_stream, acknowledge_view};
use self::streams::{alter_stream, create_stream, drop_stream, show_streams};
use self::tables::alter::alter_table;
use self::tables::insert::{create_table, insert_rows};
use self::tables::integrity::end_statement;
use self::tables::returning::refuse_returning;
use self::tables::update::{change_rows, lock_tables, truncate};
use self::views::alter::alter_view;
use self::views::forget::forget_rows;
use self::views::successors::changed_view;
use self::views::{create_view, drop_view, show_views};
use self::with::run_with;
use crate::{Answer, Run, StatementContext};

/// Runs a statement in the present transaction, and records the definition that it changes.
pub(crate) async fn execute(run: &mut Run<'_>) -> Result<Answer, Error> {
    if run.cx.script.rounds_interval && !run.cx.env.variables.settings().has(Choice::Revised) {
        let message = "a precision that rounds an interval is not supported in this dialect; write only the digits that it should have";
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    let qualified = qualify(run).await?;
    let run = &mut run
        .with(StatementContext { qualified: qualified.as_ref().or(run.cx.qualified), ..run.cx });
    let note = run.cx.statement().and_then(|statement| note_of(run, statement));
    let answer = match run.cx.script.may_have_effects {
        true => execute_part(run).await?,
        false => dispatch(run).await?,
    };
    if run.txn.has_suspects() || !run.runner.postponed.is_empty() {
        apart(|| end_statement(run)).await?;
    }
    if let Some(note) = note.filter(|_| !matches!(answer, Answer::Unchanged)) {
        apart(|| record(run, note)).await?;
    }
    Ok(answer)
}

async fn dispatch(run: &mut Run<'_>) -> Result<Answer, Error> {
    let Some(statement) = run.cx.statement() else { return Ok(Answer::Unchanged) };
    match statement {
        // The session runs these itself.
        Statement::Begin { .. }
        | Statement::Commit
        | Statement::Rollback
        | Statement::Savepoint(_)
        | Statement::Release(_)
        | Statement::RollbackTo(_)
        | Statement::Set(..)
        | Statement::Discard(_)
        | Statement::DiscardTemporary
        | Statement::Vacuum(_) => Ok(Answer::Unchanged),
        Statement::CopyIn(..) | Statement::CopyOut(..) if !run.cx.env.is_served => {
            Err(Error::coded(
                SqlState::UNSUPPORTED,
                "COPY FROM STDIN and TO STDOUT need the PostgreSQL port; write a query, or INSERT INTO name FROM '-'",
            ))
        }
        Statement::Declare { .. }
        | Statement::Fetch(..)
        | Statement::Move(..)
        | Statement::Close(_)
            if !run.cx.env.is_served =>
        {
            let message = "cursors need the PostgreSQL port; write a query";
            Err(Error::coded(SqlState::UNSUPPORTED, message))
        }
        // The port keeps the rows of cursors.
        Statement::Fetch(..) | Statement::Move(..) | Statement::Close(_) => Ok(Answer::Set),

        Statement::Query(query)
        | Statement::CopyOut(query, _)
        | Statement::Declare { query, .. } => run_query(run, query, Answer::Rows).await,
        Statement::Copy { query, to } => {
            run_query(run, query, |rows| Answer::Copy { rows, to: to.clone() }).await
        }
        Statement::Explain { query, analyze } => apart(|| explain(run, query, *analyze)).await,
        Statement::Describe(query) => apart(|| describe_query(run, query)).await,

        Statement::Insert(insert) | Statement::CopyIn(insert, _) => {
            match changed_stream(run, &insert.name).await? {
                Some(stream) => apart(|| insert_events(run, stream, insert)).await,
                None => apart(|| insert_rows(run, insert)).await,
            }
        }
        Statement::Change(change) => {
            if let Some(stream) = changed_stream(run, &change.name).await? {
                apart(|| correct_events(run, stream, change)).await
            } else if let Some(view) = changed_view(run, &change.name).await? {
                refuse_returning(run.cx, "for a materialized view")?;
                apart(|| forget_rows(run, view, change)).await
            } else {
                apart(|| change_rows(run, change)).await
            }
        }
        Statement::With(with) => apart(|| run_with(run, with, execute_part)).await,
        Statement::Truncate { names, restarts, cascade } => {
            apart(|| truncate(run, names, *restarts, *cascade)).await
        }

        Statement::CreateTable(new) => apart(|| create_table(run, new)).await,
        Statement::AlterTable { name, if_exists, changes } => {
            apart(|| alter_table(run, name, *if_exists, changes)).await
        }
        Statement::CreateQuery { name, is_temporary, if_not_exists, replaces, columns, query } => {
            let has_room = match is_temporary {
                true => make_temporary_room(run, name, *if_not_exists, *replaces)?,
                false => make_room(run, ObjectKind::View, name, *if_not_exists, *replaces).await?,
            };
            match has_room {
                true => apart(|| create_plain_view(run, name, *is_temporary, columns, query)).await,
                false => Ok(Answer::Unchanged),
            }
        }
        Statement::CreateSequence { name, if_not_exists, options } => {
            apart(|| create_sequence(run, name, *if_not_exists, options)).await
        }
        Statement::AlterSequence { name, if_exists, options } => {
            apart(|| alter_sequence(run, name, *if_exists, options)).await
        }
        Statement::Drop { kind: ObjectKind::Table, names, if_exists, cascade }
        | Statement::DropSequence { names, if_exists, cascade } => {
            let are_sequences = matches!(statement, Statement::DropSequence { .. });
            apart(|| drop_tables(run, names, are_sequences, *if_exists, *cascade)).await
        }
        Statement::Lock { names, keeps_rows, takes_turn } => {
            apart(|| lock_tables(run, names, *keeps_rows, *takes_turn)).await
        }
        Statement::Drop { kind, names, if_exists, cascade } => {
            apart(|| drop_objects(run, *kind, names, *if_exists, *cascade)).await
        }
        Statement::CreateIndex { name, index, if_not_exists, query } => {
            apart(|| create_index(run, name, index, *if_not_exists, query)).await
        }
        Statement::DropIndex { names, if_exists, cascade } => {
            apart(|| drop_index(run, names, *if_exists, *cascade)).await
        }
        Statement::RenameIndex { name, if_exists, to } => {
            apart(|| rename_index(run, name, *if_exists, to)).await
        }
        Statement::Comment { name, column, text } => {
            apart(|| comment(run, name, column.as_deref(), text.as_ref())).await
        }
        Statement::SetConstraints { names, are_deferred } => {
            run.txn.catalog().await?.deferrals.set(names, *are_deferred);
            Ok(Answer::Set)
        }
        Statement::KeepExtension => Ok(Answer::Set),
        Statement::Analyze(tables) => apart(|| analyze(run, tables)).await,

        Statement::CreateStream(new) => apart(|| create_stream(run, new)).await,
        Statement::AlterStream { name, change } => apart(|| alter_stream(run, name, change)).await,
        Statement::DropStream { name, if_exists, cascade } => {
            apart(|| drop_stream(run, name, *if_exists, *cascade)).await
        }
        Statement::AcknowledgeStream(name) => apart(|| acknowledge_stream(run, name)).await,

        Statement::CreateView(new) => apart(|| create_view(run, new)).await,
        Statement::AlterView { name, change } => apart(|| alter_view(run, name, change)).await,
        Statement::DropView { name, if_exists, cascade } => {
            apart(|| drop_view(run, name, *if_exists, *cascade)).await
        }
        Statement::AcknowledgeView(name) => apart(|| acknowledge_view(run, name)).await,

        Statement::CreateSnapshot { name, if_not_exists } => {
            apart(|| create_snapshot(run, name, *if_not_exists)).await
        }
        Statement::DropSnapshot { name, if_exists } => {
            apart(|| drop_snapshot(run, name, *if_exists)).await
        }

        Statement::Schema(change) => apart(|| change_schemas(run, change)).await,
        Statement::Role(change) => apart(|| change_roles(run, change)).await,
        Statement::Grant(grant) => apart(|| change_grants(run, grant)).await,
        Statement::Relocate { kind, name, if_exists, to } => {
            apart(|| relocate(run, *kind, name, *if_exists, to)).await
        }

        Statement::ShowGrants => apart(|| show_grants(run)).await,
        Statement::Show(name) => show_variables(run, *name),
        Statement::ShowCreate(shown, name) => apart(|| show_create(run, *shown, name)).await,
        Statement::ShowQueries => apart(|| show_queries(run)).await,
        Statement::ShowSnapshots => apart(|| show_snapshots(run)).await,
        Statement::ShowStreams => apart(|| show_streams(run)).await,
        Statement::ShowTables => apart(|| show_tables(run)).await,
        Statement::ShowViews => apart(|| show_views(run, true)).await,
        Statement::ShowMaterializedViews => apart(|| show_views(run, false)).await,
    }
}

/// Runs a statement or a part of one, after the calls in it that have effects.
fn execute_part<'a>(run: &'a mut Run<'_>) -> Reply<'a, Answer> {
    Box::pin(async move {
        let performed =
            if run.cx.script.may_have_effects { perform(run, false).await? } else { None };
        dispatch(&mut run.with(StatementContext { performed: performed.as_ref(), ..run.cx })).await
    })
}
