//! The [steps](super::steps) that keep unique indexes, foreign keys and identities.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{
    Assignment, Constraints, Declared, LOAD_COLUMN, Origin, Query, ROW_COLUMN, StoredColumn,
    StoredTable, key_of, quoted,
};
use cortado_protocol::catalog::Content;
use cortado_protocol::part::Part;
use cortado_sdk::Error;

use super::delta::{Changed, DELTA, Delta, Side};
use super::steps::{NEW, OLD, Step, column, comparable, values_and_ids};
use super::table::Table;

/// The query for the delta of an `UPDATE` or a `DELETE`. It reads what the step of that change reads.
pub(crate) struct DeltaStep {
    /// It has the columns of the delta.
    pub(crate) table: Table,
    pub(crate) step: Step,
    pub(crate) kind: Changed,
}

impl Table {
    /// The columns in its unique indexes and its foreign keys, and those that others may reference.
    fn watched(&self) -> Vec<usize> {
        let mut all = Vec::from_iter(self.extras.uniques().flat_map(|(index, _)| index.columns()));
        all.extend(self.extras.foreign_keys.iter().flat_map(|key| &key.columns));
        all.extend(key_of(&self.columns).into_iter().filter(|_| !self.extras.referrers.is_empty()));
        all.sort_unstable();
        all.dedup();
        all
    }

    /// The delta of a change with this step; `None` if no index and no foreign key needs it.
    pub(crate) fn delta_step(
        &self,
        change: &Step,
        assignments: &[Assignment],
    ) -> Result<Option<DeltaStep>, Error> {
        let (watched, mut assigned) = (self.watched(), Vec::new());
        let Some((alias, from)) = change.selects.as_ref().filter(|_| !watched.is_empty()) else {
            return Ok(None);
        };
        for Assignment { column, value } in assignments {
            let at = self.place(column)?;
            let value = value.as_ref().or(self.columns[at].constraints.default.as_ref());
            assigned
                .push((at, value.map_or_else(|| "NULL".to_owned(), |value| format!("({value})"))));
        }
        let has_dependents =
            self.extras.uniques().next().is_some() || !self.extras.referrers.is_empty();
        let (kind, sides) = match assigned.iter().any(|(at, _)| watched.contains(at)) {
            true => (
                Changed::Updated(assigned.iter().map(|(at, _)| *at).collect()),
                &[Side::New, Side::Old][..],
            ),
            false if assigned.is_empty() && has_dependents => (Changed::Deleted, &[Side::Old][..]),
            false => return Ok(None),
        };
        let (mut table, mut values) = (Self { columns: Vec::new(), ..self.empty() }, Vec::new());
        for (side, at) in sides.iter().flat_map(|side| watched.iter().map(move |at| (*side, *at))) {
            let (own, name) = (&self.columns[at], side.name(at));
            table.columns.push(StoredColumn {
                name,
                constraints: Constraints::default(),
                ..own.clone()
            });
            let new = assigned.iter().find(|(place, _)| side == Side::New && *place == at);
            values.push(new.map_or_else(|| column(alias, &own.name), |(_, value)| value.clone()));
        }
        let count = values.len();
        values.push(column(alias, LOAD_COLUMN));
        let [text, _] = values_and_ids(alias, &values, from, change.may_repeat);
        let step = table.step(Origin::Changed(count), Vec::new(), Some(Query::generated(text)));
        Ok(Some(DeltaStep { table, step: Step { sources: change.sources.clone(), ..step }, kind }))
    }

    /// The same table without rows and checks.
    fn empty(&self) -> Self {
        Self { content: Content::default(), checks: Vec::new(), ..self.clone() }
    }

    /// A table for rows on their way into this one. It has no key, so they keep their order.
    pub(crate) fn in_order(&self) -> Self {
        let mut table = Self { checks: self.checks.clone(), ..self.empty() };
        table.columns.iter_mut().for_each(|column| column.constraints.key = None);
        table
    }

    /// The same table with only some new rows.
    pub(crate) fn with_only(&self, rows: Part) -> Self {
        let mut table = self.empty();
        table.append(rows);
        table
    }

    /// The same table for rows that have nothing but a key.
    pub(crate) fn for_keys(&self) -> Self {
        let mut table = Self { checks: Vec::new(), ..self.clone() };
        for column in &mut table.columns {
            column.constraints =
                Constraints { key: column.constraints.key, ..Constraints::default() };
            // A key that does not fit is missing, and no key is rounded to fit.
            if let Some(
                declared @ (Declared::Length(_) | Declared::Padded(_) | Declared::Digits(_)),
            ) = &mut column.declared
            {
                *declared = Declared::Type;
            }
        }
        table
    }

    /// The new keys that a delta has in some columns of its table, as rows with these columns.
    pub(crate) fn keys_from(
        &self,
        given: Vec<String>,
        delta: &Delta,
        from: &Self,
        columns: &[usize],
    ) -> Step {
        let values =
            Vec::from_iter(columns.iter().map(|at| Delta::value(Side::New, *at))).join(", ");
        let condition = delta.has_key(Side::New, &from.columns, columns);
        let text = format!("SELECT {values} FROM {} WHERE {condition}", Delta::source());
        self.new_rows(Default::default(), given, Query::generated(text)).beside_delta(delta)
    }

    /// The rows of another table with the same names, in their order. Some columns get new values, which know that table by an alias.
    pub(crate) fn filled_from(&self, source: &Self, alias: &str, new: &[(usize, String)]) -> Step {
        let (mut given, mut values): (Vec<_>, Vec<_>) = new
            .iter()
            .map(|(at, value)| (self.columns[*at].name.clone(), format!("({value})")))
            .unzip();
        let kept =
            Vec::from_iter(source.names().filter(|name| given.iter().all(|other| other != name)));
        values.extend(kept.iter().chain([&LOAD_COLUMN]).map(|name| column(alias, name)));
        given.extend(kept.into_iter().map(str::to_owned));
        let (values, id) = (values.join(", "), column(alias, ROW_COLUMN));
        let text =
            format!("SELECT {values} FROM {} AS {} ORDER BY {id}", quoted(OLD), quoted(alias));
        self.step(Origin::Changed(new.len()), given, Some(Query::generated(text)))
            .reading(OLD, source.stored())
    }

    /// Its rows whose values in some columns are no key of another table, in their order. `keys` has these values.
    pub(crate) fn absent_from(&self, keyed: &Self, columns: &[usize], keys: &Written) -> Step {
        let rest = format!("ANTI JOIN {} ON {}", quoted(OLD), self.equal_in(columns, NEW, OLD));
        self.some_rows(&rest)
            .reading(OLD, StoredTable { within: keys.spans.clone(), ..keyed.stored() })
    }

    /// Its rows that come before all others with one of their keys, each of which is a list of columns.
    pub(crate) fn first_rows(&self, keys: &[Vec<usize>]) -> Step {
        self.some_rows(&format!("WHERE {}", self.is_first(keys)))
    }

    /// The other rows, unless some of the `first` ones has one of their keys.
    pub(crate) fn later_rows(&self, keys: &[Vec<usize>], first: &Self) -> Step {
        let is_free = |key: &Vec<usize>| {
            format!(
                " AND NOT EXISTS (SELECT 1 FROM {} WHERE {})",
                quoted(OLD),
                self.equal_in(key, NEW, OLD)
            )
        };
        let rest = format!(
            "WHERE NOT ({}){}",
            self.is_first(keys),
            String::from_iter(keys.iter().map(is_free))
        );
        self.some_rows(&rest).reading(OLD, first.stored())
    }

    fn is_first(&self, keys: &[Vec<usize>]) -> String {
        let is_first = |key: &Vec<usize>| {
            let own = || key.iter().map(|at| &self.columns[*at]);
            let nulls = String::from_iter(
                own().map(|own| format!("{} IS NULL OR ", column(NEW, &own.name))),
            );
            let groups =
                Vec::from_iter(own().map(|own| comparable(column("other", &own.name), own)))
                    .join(", ");
            let (id, other) = (column(NEW, ROW_COLUMN), column("other", ROW_COLUMN));
            format!(
                "({nulls}{id} IN (SELECT min({other}) FROM {} AS other GROUP BY {groups}))",
                quoted(NEW)
            )
        };
        Vec::from_iter(keys.iter().map(is_first)).join(" AND ")
    }

    fn some_rows(&self, rest: &str) -> Step {
        let (all, id) = (self.all_of(NEW), column(NEW, ROW_COLUMN));
        let text = format!("SELECT {all} FROM {} {rest} ORDER BY {id}", quoted(NEW));
        self.step(Origin::Changed(0), Vec::new(), Some(Query::generated(text)))
            .reading(NEW, self.stored())
    }
}

impl Step {
    /// Lets it read a delta.
    pub(crate) fn beside_delta(mut self, delta: &Delta) -> Self {
        self.sources.insert(DELTA.to_owned(), delta.rows.clone());
        self
    }
}
