//! What sessions ask of any statement.

use cortado_protocol::catalog::ObjectKind;

use super::Statement;
use crate::changes::{Change, Insert, NewTable, Returning};
use crate::definitions::{Shown, ViewChange};
use crate::grants::{Grant, RoleChange, SchemaChange};
use crate::values;

impl Statement {
    /// The part that gives its answer.
    pub const fn main(&self) -> &Self {
        if let Self::With(with) = self { &with.main.statement } else { self }
    }

    /// The name of what it changes, if it is `INSERT`, `UPDATE` or `DELETE`.
    pub fn target(&self) -> Option<&str> {
        match self {
            Self::Insert(Insert { name, .. }) | Self::Change(Change { name, .. }) => Some(name),
            _ => None,
        }
    }

    /// Whether its answer has rows to show.
    pub const fn has_rows(&self) -> bool {
        self.main().only_shows() || self.returning().is_some()
    }

    /// Its `RETURNING`.
    pub const fn returning(&self) -> Option<&Returning> {
        match self.main() {
            Self::Insert(Insert { returning, .. }) | Self::Change(Change { returning, .. }) => {
                returning.as_ref()
            }
            _ => None,
        }
    }

    /// Whether it says `FOR UPDATE` or `FOR SHARE`, and so takes turns with others. With `NOWAIT` it never waits, and
    /// only its commit finds a conflict.
    pub fn locks_rows(&self) -> bool {
        let locks = |text: &String| values::waits_for_locks(text);
        match self {
            Self::Query(query)
            | Self::Declare { query, .. }
            | Self::CopyOut(query, _)
            | Self::Copy { query, .. }
            | Self::CreateTable(NewTable { query, .. }) => locks(&query.text),
            Self::Insert(insert) => {
                insert.pieces.is_empty() && insert.query.iter().any(|query| locks(&query.text))
            }
            Self::Change(Change { assignments, others, condition, .. }) => assignments
                .iter()
                .map(|set| &set.value)
                .chain([others, condition])
                .flatten()
                .any(locks),
            Self::With(with) => {
                with.main.clause.iter().any(locks)
                    || with.parts().any(|part| part.statement.locks_rows())
            }
            _ => false,
        }
    }

    const fn only_shows(&self) -> bool {
        matches!(
            self,
            Self::Query(_)
                | Self::Describe(_)
                | Self::Explain { .. }
                | Self::ShowTables
                | Self::ShowStreams
                | Self::ShowViews
                | Self::ShowMaterializedViews
                | Self::ShowCreate(..)
                | Self::ShowQueries
                | Self::ShowSnapshots
                | Self::ShowGrants
                | Self::Show(_)
        )
    }

    /// Whether it changes a table, a stream or a view.
    pub const fn is_change(&self) -> bool {
        !self.only_shows()
            && !matches!(
                self,
                Self::Copy { .. }
                    | Self::Begin { .. }
                    | Self::Commit
                    | Self::Rollback
                    | Self::Set(..)
                    | Self::Discard(_)
                    | Self::DiscardTemporary
                    | Self::Analyze(_)
                    | Self::KeepExtension
                    | Self::Lock { .. }
                    | Self::SetConstraints { .. }
                    | Self::Savepoint(_)
                    | Self::Release(_)
                    | Self::RollbackTo(_)
                    | Self::CopyOut(..)
                    | Self::Declare { .. }
                    | Self::Fetch(..)
                    | Self::Move(..)
                    | Self::Close(_)
            )
    }

    /// Its first words, if it changes a definition or a grant.
    pub const fn definition(&self) -> Option<&'static str> {
        Some(match self {
            Self::CreateTable(_) => "CREATE TABLE",
            Self::AlterTable { .. } | Self::Relocate { kind: Shown::Table, .. } => "ALTER TABLE",
            Self::Drop { kind: ObjectKind::Table, .. } => "DROP TABLE",
            Self::CreateIndex { .. } => "CREATE INDEX",
            Self::DropIndex { .. } => "DROP INDEX",
            Self::RenameIndex { .. } => "ALTER INDEX",
            Self::CreateSequence { .. } => "CREATE SEQUENCE",
            Self::AlterSequence { .. } => "ALTER SEQUENCE",
            Self::DropSequence { .. } => "DROP SEQUENCE",
            Self::Comment { .. } => "COMMENT",
            Self::CreateQuery { .. } => "CREATE VIEW",
            Self::Relocate { kind: Shown::View, .. } => "ALTER VIEW",
            Self::Drop { .. } => "DROP VIEW",
            Self::CreateStream(_) => "CREATE STREAM",
            Self::AlterStream { .. }
            | Self::AcknowledgeStream(_)
            | Self::Relocate { kind: Shown::Stream, .. } => "ALTER STREAM",
            Self::DropStream { .. } => "DROP STREAM",
            Self::CreateView(_) => "CREATE MATERIALIZED VIEW",
            Self::AlterView { change: ViewChange::Refresh, .. } => "REFRESH MATERIALIZED VIEW",
            Self::AlterView { .. }
            | Self::AcknowledgeView(_)
            | Self::Relocate { kind: Shown::MaterializedView, .. } => "ALTER MATERIALIZED VIEW",
            Self::DropView { .. } => "DROP MATERIALIZED VIEW",
            Self::CreateSnapshot { .. } => "CREATE SNAPSHOT",
            Self::DropSnapshot { .. } => "DROP SNAPSHOT",
            Self::Schema(SchemaChange::Create { .. }) => "CREATE SCHEMA",
            Self::Schema(SchemaChange::Owner { .. }) => "ALTER SCHEMA",
            Self::Schema(SchemaChange::Drop { .. }) => "DROP SCHEMA",
            Self::Role(RoleChange::Create(_)) => "CREATE ROLE",
            Self::Role(RoleChange::Drop { .. }) => "DROP ROLE",
            Self::Role(RoleChange::Membership { revokes: false, .. }) => "GRANT ROLE",
            Self::Role(RoleChange::Membership { .. }) => "REVOKE ROLE",
            Self::Grant(Grant { revokes: false, .. }) => "GRANT",
            Self::Grant(_) => "REVOKE",
            _ => return None,
        })
    }

    /// Whether it changes or copies a stream or a materialized view, which no transaction can take back.
    pub const fn changes_streams(&self) -> bool {
        matches!(
            self,
            Self::CreateStream(_)
                | Self::AlterStream { .. }
                | Self::DropStream { .. }
                | Self::CreateView(_)
                | Self::DropView { .. }
                | Self::AlterView { .. }
                | Self::AcknowledgeStream(_)
                | Self::AcknowledgeView(_)
                | Self::CreateSnapshot { .. }
        )
    }
}
