//! The statements, by their subjects. Each is a function of what it needs: the transaction, and perhaps the planner or
//! the runner. None has state of its own, and none can change its session.

mod dependents;
pub(crate) mod description;
mod indexes;
mod plain_views;
pub(crate) mod queries;
mod show;
mod snapshots;
mod streams;
pub(crate) mod tables;
pub(crate) mod vacuum;
mod views;

use cortado_engine::sql::{SqlState, Statement};
use cortado_protocol::catalog::ObjectKind;
use cortado_sdk::Error;

use self::indexes::{analyze, create_index, drop_index};
use self::plain_views::{create_plain_view, drop_objects};
use self::queries::{describe_query, explain, run_query};
use self::show::activity::show_queries;
use self::show::create::show_create;
use self::show::{show_tables, show_variables};
use self::snapshots::{create_snapshot, drop_snapshot, show_snapshots};
use self::streams::events::{changed_stream, correct_events, insert_events};
use self::streams::warnings::{acknowledge_stream, acknowledge_view};
use self::streams::{alter_stream, create_stream, drop_stream, show_streams};
use self::tables::alter::alter_table;
use self::tables::insert::{create_table, insert_rows};
use self::tables::returning::refuse_returning;
use self::tables::update::{change_rows, truncate};
use self::views::alter::{alter_view, forget_rows};
use self::views::successors::changed_view;
use self::views::{create_view, drop_view, show_views};
use crate::names::make_room;
use crate::{Answer, Runner, StatementContext, Transaction};

/// Runs a statement in the present transaction.
pub(crate) async fn execute(
    txn: &mut Transaction,
    runner: &mut Runner,
    cx: StatementContext<'_>,
) -> Result<Answer, Error> {
    let Some(statement) = cx.statement() else { return Ok(Answer::Unchanged) };
    let planner = runner.planner();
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
        Statement::CopyIn(..) | Statement::CopyOut(..) if !cx.env.is_served => Err(Error::coded(
            SqlState::UNSUPPORTED,
            "COPY FROM STDIN and TO STDOUT need the PostgreSQL port; write a query, or INSERT INTO name FROM '-'",
        )),
        Statement::Declare(..)
        | Statement::Fetch(..)
        | Statement::Move(..)
        | Statement::Close(_)
            if !cx.env.is_served =>
        {
            let message = "cursors need the PostgreSQL port; write a query";
            Err(Error::coded(SqlState::UNSUPPORTED, message))
        }
        // The port keeps the rows of cursors.
        Statement::Fetch(..) | Statement::Move(..) | Statement::Close(_) => Ok(Answer::Set),

        Statement::Query(query) | Statement::CopyOut(query, _) | Statement::Declare(_, query) => {
            run_query(txn, runner, cx, query, Answer::Rows).await
        }
        Statement::Copy { query, to } => {
            run_query(txn, runner, cx, query, |rows| Answer::Copy { rows, to: to.clone() }).await
        }
        Statement::Explain { query, analyze } => explain(txn, runner, cx, query, *analyze).await,
        Statement::Describe(query) => describe_query(txn, planner, cx, query).await,

        Statement::Insert(insert) | Statement::CopyIn(insert, _) => {
            match changed_stream(txn, cx, &insert.name).await? {
                Some(stream) => Box::pin(insert_events(txn, runner, cx, stream, insert)).await,
                None => insert_rows(txn, runner, cx, insert).await,
            }
        }
        Statement::Change(change) => {
            if let Some(stream) = changed_stream(txn, cx, &change.name).await? {
                refuse_returning(cx, "for a stream")?;
                Box::pin(correct_events(txn, runner, cx, stream, change)).await
            } else if let Some(view) = changed_view(txn, cx, &change.name).await? {
                refuse_returning(cx, "for a materialized view")?;
                Box::pin(forget_rows(txn, runner, cx, view, change)).await
            } else {
                change_rows(txn, runner, cx, change).await
            }
        }
        Statement::Truncate(names) => truncate(txn, cx, names).await,

        Statement::CreateTable(new) => create_table(txn, runner, cx, new).await,
        Statement::AlterTable { name, if_exists, changes } => {
            alter_table(txn, runner, cx, name, *if_exists, changes).await
        }
        Statement::CreateQuery { name, if_not_exists, replaces, columns, query } => {
            match make_room(txn, cx, ObjectKind::View, name, *if_not_exists, *replaces).await? {
                true => create_plain_view(txn, planner, cx, name, columns, query).await,
                false => Ok(Answer::Unchanged),
            }
        }
        Statement::Drop { kind, names, if_exists, cascade } => {
            drop_objects(txn, planner, cx, *kind, names, *if_exists, *cascade).await
        }
        Statement::CreateIndex(indexed) => create_index(txn, planner, cx, indexed).await,
        Statement::DropIndex { if_exists } => drop_index(cx, *if_exists),
        Statement::Analyze(tables) => analyze(txn, planner, cx, tables).await,

        Statement::CreateStream(new) => create_stream(txn, cx, new).await,
        Statement::AlterStream { name, change } => {
            Box::pin(alter_stream(txn, runner, cx, name, change)).await
        }
        Statement::DropStream { name, if_exists, cascade } => {
            Box::pin(drop_stream(txn, planner, cx, name, *if_exists, *cascade)).await
        }
        Statement::AcknowledgeStream(name) => Box::pin(acknowledge_stream(txn, cx, name)).await,

        Statement::CreateView(new) => create_view(txn, runner, cx, new).await,
        Statement::AlterView { name, change } => {
            Box::pin(alter_view(txn, runner, cx, name, change)).await
        }
        Statement::DropView { name, if_exists, cascade } => {
            Box::pin(drop_view(txn, planner, cx, name, *if_exists, *cascade)).await
        }
        Statement::AcknowledgeView(name) => Box::pin(acknowledge_view(txn, cx, name)).await,

        Statement::CreateSnapshot { name, if_not_exists } => {
            Box::pin(create_snapshot(txn, runner, cx, name, *if_not_exists)).await
        }
        Statement::DropSnapshot { name, if_exists } => {
            Box::pin(drop_snapshot(txn, cx, name, *if_exists)).await
        }

        Statement::Show(name) => show_variables(cx, *name),
        Statement::ShowCreate(shown, name) => show_create(txn, planner, cx, *shown, name).await,
        Statement::ShowQueries => show_queries(txn, cx).await,
        Statement::ShowSnapshots => show_snapshots(txn, cx).await,
        Statement::ShowStreams => show_streams(txn, cx).await,
        Statement::ShowTables => show_tables(txn, cx).await,
        Statement::ShowViews => show_views(txn, cx, true).await,
        Statement::ShowMaterializedViews => show_views(txn, cx, false).await,
    }
}
