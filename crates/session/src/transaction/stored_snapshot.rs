//! A snapshot as the catalog has it: an object with the parts of its members. Its last part is the manifest, which
//! describes the members. So the catalog grows only by the ids of parts, and a restore can give these other ids.
//!
//! A part stays while any object lists it. A snapshot shares the parts of tables, but copies events and views into new
//! parts. These have finished values, which no later definition or release computes again, and they hold up no
//! compaction or retirement.

use std::ops::Range;

use cortado_engine::sql::{
    AtSnapshot, Diagnostic, HIDDEN, NamedQuery, SqlState, StoredColumn, nearest,
};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Content;
use cortado_protocol::part::Part;
use cortado_sdk::Error;
use cortado_stream::{Columns, Timing, hidden_columns};
use serde::{Deserialize, Serialize};

use crate::tables::Table;
use crate::views::named::StreamSchema;
use cortado_rights::Kind;

/// The definition of a snapshot's object.
#[derive(Serialize, Deserialize)]
pub(crate) struct Definition {
    pub(crate) created_ms: i64,
    pub(crate) members: usize,
}

/// The members of a snapshot, and their parts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Snapshot {
    pub(crate) members: Vec<Member>,
    pub(crate) parts: Vec<Part>,
}

/// A table, a stream or a view in a manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) kind: Kind,
    /// The id of the table, of the plain view, or of the stream.
    pub(crate) id: JobId,
    pub(crate) owner: String,
    /// Its name without the owner.
    pub(crate) name: String,
    /// The names that mean it to all callers.
    pub(crate) full_names: Vec<String>,
    pub(crate) columns: Vec<StoredColumn>,
    /// The places of its parts.
    pub(crate) parts: Range<usize>,
    pub(crate) query: Option<NamedQuery>,
    /// What its rows lacked.
    pub(crate) warnings: Vec<String>,
    /// Why its rows could not be computed, in a snapshot of release 0.3.0 or earlier.
    pub(crate) failure: Option<Diagnostic>,
    /// Of a stream or its view: it changes when the stream deletes or retires anything.
    pub(crate) removals: u64,
    /// Of a stream whose hidden columns end the rows. Snapshots of release 0.3.0 or earlier have no whole events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) events: Option<EventForm>,
}

/// How a stream reads its events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EventForm {
    /// See [`Columns::to_text`].
    columns: String,
    ignores_own_times: bool,
    has_arrival_times: bool,
}

impl EventForm {
    pub(crate) fn of(StreamSchema { plan, columns, .. }: &StreamSchema) -> Self {
        Self {
            columns: columns.to_text(),
            ignores_own_times: plan.timing() == Timing::Arrival,
            has_arrival_times: plan.has_arrival_times(),
        }
    }

    /// Whether another stream reads the same values and times from these events.
    pub(crate) fn fits(&self, to: &StreamSchema) -> bool {
        Columns::parse(&self.columns).is_ok_and(|own| own.reads_like(&to.columns))
            && self.ignores_own_times == (to.plan.timing() == Timing::Arrival)
            && (to.plan.has_arrival_times() || !self.has_arrival_times)
    }
}

impl Member {
    /// A member without rows.
    pub(crate) fn new(
        kind: Kind,
        id: JobId,
        owner: &str,
        name: &str,
        full_names: Vec<String>,
    ) -> Self {
        let (columns, parts, query, warnings, failure, removals) = Default::default();
        Self {
            kind,
            id,
            owner: owner.to_owned(),
            name: name.to_owned(),
            full_names,
            columns,
            parts,
            query,
            warnings,
            failure,
            removals,
            events: None,
        }
    }

    pub(crate) fn full_name(&self) -> &str {
        self.full_names.first().unwrap_or(&self.name)
    }

    /// The query of a plain view, which reads its tables at the snapshot, too.
    pub(crate) fn query_at(&self, snapshot: &str) -> Option<NamedQuery> {
        let mut query = self.query.clone()?;
        for name in query.sources.values_mut() {
            *name = AtSnapshot { name, snapshot }.to_string();
        }
        Some(query)
    }
}

impl Snapshot {
    /// Reads a manifest; `None` if it does not describe these parts.
    pub(crate) fn of(manifest: &[u8], parts: &[Part]) -> Option<Self> {
        let members: Vec<Member> = serde_json::from_slice(manifest).ok()?;
        members
            .iter()
            .all(|member| parts.get(member.parts.clone()).is_some())
            .then(|| Self { members, parts: parts.to_vec() })
    }

    /// Adds a member with the rows of a table.
    pub(crate) fn add(&mut self, member: Member, rows: &Table) {
        let first = self.parts.len();
        self.parts.extend(&rows.content.parts);
        self.members.push(Member {
            columns: rows.stored().columns,
            parts: first..self.parts.len(),
            ..member
        });
    }

    /// The rows of a member, under a name. Only a statement that copies whole events sees their hidden columns.
    pub(crate) fn table(&self, member: &Member, name: &str, is_copy: bool) -> Table {
        let mut columns = member.columns.clone();
        let hidden = if member.events.is_some() && !is_copy { hidden_columns().len() } else { 0 };
        columns.iter_mut().rev().take(hidden).for_each(|column| column.name.insert(0, HIDDEN));
        let content =
            Content { parts: self.parts[member.parts.clone()].to_vec(), ..Content::default() };
        Table { content, ..Table::new(name, &member.owner, columns) }
    }

    /// The member that a caller means: the own table, an own stream or view, that with the full name, or the only one.
    pub(crate) fn find(
        &self,
        me: &str,
        AtSnapshot { name, snapshot }: AtSnapshot<'_>,
    ) -> Result<&Member, Error> {
        let named = Vec::from_iter(self.members.iter().filter(|member| member.name == name));
        let own = named
            .iter()
            .copied()
            .filter(|member| member.owner == me)
            .min_by_key(|member| matches!(member.kind, Kind::Stream | Kind::View));
        let exact =
            || self.members.iter().find(|member| member.full_names.iter().any(|full| full == name));
        let advice = match (own.or_else(exact), &named[..]) {
            (Some(member), _) | (None, &[member]) => return Ok(member),
            (None, []) => nearest(name, self.members.iter().map(|member| &*member.name))
                .map(|near| format!("; did you mean {near}?")),
            (None, _) => Some(format!(
                " of yours; write {}",
                Vec::from_iter(named.iter().map(|member| format!("\"{}\"", member.full_name())))
                    .join(" or ")
            )),
        };
        Err(Error::coded(
            SqlState::UNDEFINED_TABLE,
            format!("the snapshot '{snapshot}' has no '{name}'{}", advice.unwrap_or_default()),
        ))
    }
}

#[cfg(test)]
mod tests {
    use cortado_engine::Type;
    use golden::{Format, Golden};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_snapshot_has_its_released_bytes() {
        let members = [Kind::Table, Kind::Stream, Kind::View, Kind::PlainView].map(|kind| Member {
            columns: vec![StoredColumn::new("n", Type::Decimal(2))],
            query: Some(NamedQuery::default()),
            ..Member::new(kind, JobId(1), "ci", "sales", vec!["ci:sales".into()])
        });
        let (mut golden, manifest) =
            (Golden::new(Format::Payloads, "snapshots"), json!(members).to_string());
        assert_eq!(Snapshot::of(manifest.as_bytes(), &[]).unwrap().members, members);
        golden.text("manifest", manifest);
        golden.text("definition", json!(Definition { created_ms: 1, members: 2 }));
        golden.check();
    }
}
