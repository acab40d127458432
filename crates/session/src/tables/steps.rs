//! Every change of rows is a query whose result is a new part. This file writes these queries.
//!
//! A part is sorted by the table's key, and each block has the bounds of its columns. A *mask* is a part with the ids
//! of deleted rows. A scan anti-joins the masks, so they spill and are proved like any input. Each row also keeps the
//! id of the statement that has inserted it.

use std::collections::BTreeMap;

use cortado_engine::blocks::Written;
use cortado_engine::sql::{
    Assignment, Change, Duplicates, Generated, LOAD_COLUMN, OnConflict, Origin, Query, ROW_COLUMN,
    SqlState, StoredColumn, StoredTable, Write, key_of, quoted,
};
use cortado_protocol::part::{Part, PartId};
use cortado_sdk::Error;

use super::table::Table;

/// The names under which the queries read the table, rows that are on their way into it, and masks.
pub(super) const OLD: &str = "\0old";
pub(super) const NEW: &str = "\0new";
const MASKS: &str = "\0masks";

/// The making of a part, a mask, or both.
#[derive(Clone, Debug)]
pub(crate) struct Step {
    /// Its queries. The ids and the slots of its parts are not set yet.
    pub(crate) write: Write,
    /// The tables that they read under hidden names.
    pub(crate) sources: BTreeMap<String, StoredTable>,
    /// The one of these in which they search for the rows to change.
    pub(crate) searched: Option<&'static str>,
    /// The alias of the rows that it changes, and the clauses that select them.
    pub(crate) selects: Option<(String, String)>,
    /// Whether these clauses may give a row several times.
    pub(crate) may_repeat: bool,
}

/// The rows of an `INSERT` as its query gave them, and the keys by which the table's rows are found among them.
pub(crate) struct WrittenOrder {
    pub(crate) rows: Part,
    pub(crate) keys: Vec<Vec<usize>>,
}

impl Step {
    pub(super) fn reading(mut self, name: &str, table: StoredTable) -> Self {
        self.sources.insert(name.to_owned(), StoredTable { shows_ids: true, ..table });
        self
    }

    /// Leaves out the `CHECK` constraints, for rows that have passed them.
    fn unchecked(mut self) -> Self {
        self.write.target.checks.clear();
        self
    }

    /// Sets the rule for equal keys.
    pub(crate) const fn with(mut self, duplicates: Duplicates) -> Self {
        self.write.duplicates = duplicates;
        self
    }
}

impl Table {
    pub(super) fn step(&self, origin: Origin, given: Vec<String>, rows: Option<Query>) -> Step {
        let write = Write {
            target: self.target(given),
            owner: self.owner.clone(),
            rows,
            origin,
            ..Write::default()
        };
        Step { write, sources: BTreeMap::new(), searched: None, selects: None, may_repeat: false }
    }

    /// All columns of a source, and the load of its rows.
    pub(super) fn all_of(&self, source: &str) -> String {
        Vec::from_iter(self.names().chain([LOAD_COLUMN]).map(|name| column(source, name)))
            .join(", ")
    }

    /// The query for all its rows, in their order.
    fn all_in_order(&self) -> String {
        let (all, id) = (self.all_of(OLD), column(OLD, ROW_COLUMN));
        format!("SELECT {all} FROM {} ORDER BY {id}", quoted(OLD))
    }

    /// The condition for two rows that are equal in some columns.
    pub(super) fn equal_in(&self, columns: &[usize], left: &str, right: &str) -> String {
        let equal = |own: &StoredColumn| {
            [left, right].map(|source| comparable(column(source, &own.name), own)).join(" = ")
        };
        Vec::from_iter(columns.iter().map(|at| equal(&self.columns[*at]))).join(" AND ")
    }

    /// The rows of a query that gives these columns.
    pub(crate) fn new_rows(&self, load: PartId, given: Vec<String>, query: Query) -> Step {
        self.step(Origin::New(load), given, Some(query))
    }

    /// All its rows in their order, as new ones. The last column gets its default if it `is_added`.
    pub(crate) fn copy(&self, is_added: bool) -> Step {
        let columns = self.columns[..self.columns.len() - usize::from(is_added)].to_vec();
        let before = Self { columns, ..Self::default() };
        let text = before.all_in_order();
        let given = before.names().map(str::to_owned).collect();
        self.step(Origin::Changed(0), given, Some(Query::generated(text)))
            .reading(OLD, self.stored())
    }

    /// Fails if it has the key of a new row.
    pub(crate) fn check_keys(&self, new: &Written) -> Step {
        self.matched(new, "SEMI").with(Duplicates::RefuseAll)
    }

    /// The new rows whose keys it lacks.
    pub(crate) fn unmatched(&self, new: &Written) -> Step {
        self.matched(new, "ANTI")
    }

    fn matched(&self, new: &Written, join: &str) -> Step {
        let (all, on) = (self.all_of(NEW), self.equal_in(&key_of(&self.columns), NEW, OLD));
        let text = format!("SELECT {all} FROM {} {join} JOIN {} ON {on}", quoted(NEW), quoted(OLD));
        self.beside(new, self.step(Origin::Changed(0), Vec::new(), Some(Query::generated(text))))
            .unchecked()
    }

    /// Lets a step read new rows, and the blocks that may have their keys.
    fn beside(&self, new: &Written, step: Step) -> Step {
        step.reading(NEW, without_key(self.stored_in(&[new.rows])))
            .reading(OLD, StoredTable { within: new.spans.clone(), ..self.stored() })
    }

    /// The update of the rows that have the keys of new ones.
    ///
    /// # Errors
    /// Like [`Table::change`].
    pub(crate) fn upsert(
        &self,
        new: &Written,
        alias: &str,
        conflict: &OnConflict,
    ) -> Result<Step, Error> {
        Ok(self.beside(new, self.upsert_by(&key_of(&self.columns), new, alias, conflict)?))
    }

    /// The same for the columns of any key.
    pub(crate) fn upsert_by(
        &self,
        key: &[usize],
        new: &Written,
        alias: &str,
        conflict: &OnConflict,
    ) -> Result<Step, Error> {
        let same_key = self.equal_in(key, alias, "excluded");
        let condition = conflict.condition.as_deref().unwrap_or("true");
        let [old, own, staged] = [OLD, alias, NEW].map(quoted);
        let from =
            format!("FROM {old} AS {own}, {staged} AS excluded WHERE {same_key} AND ({condition})");
        let step = self.update([alias, "excluded"], &conflict.assignments, &from, false, true)?;
        Ok(step.reading(NEW, without_key(self.stored_in(&[new.rows]))).reading(OLD, self.stored()))
    }

    /// The mask of `UPDATE` or `DELETE`, and the new rows of `UPDATE` or those that `DELETE` returns.
    ///
    /// # Errors
    /// If an assignment names no column, or that of another one.
    pub(crate) fn change(&self, change: &Change) -> Result<Step, Error> {
        let Change { alias, assignments, others, returning, .. } = change;
        let from = clauses_of(change, OLD);
        let has_rows = !assignments.is_empty() || returning.is_some();
        let step = self.update([alias, alias], assignments, &from, others.is_some(), has_rows)?;
        Ok(Step { searched: Some(OLD), ..step }.reading(OLD, self.stored()))
    }

    /// If a row `may_repeat` in the join, it has to get the same values each time. It gets the load of `loader`.
    fn update(
        &self,
        [alias, loader]: [&str; 2],
        assignments: &[Assignment],
        from: &str,
        may_repeat: bool,
        has_rows: bool,
    ) -> Result<Step, Error> {
        let (mut kept, mut given, mut values) =
            (Vec::from_iter(self.names()), Vec::new(), Vec::new());
        for Assignment { column, value } in assignments {
            let at = self.place(column)?;
            self.check_assignable(at, value.is_some())?;
            let column = &self.columns[at];
            let twice = || {
                Error::coded(SqlState::SYNTAX, format!("the column '{}' is set twice", column.name))
            };
            let name =
                kept.remove(kept.iter().position(|name| *name == column.name).ok_or_else(twice)?);
            // A column that is left out gets its default, in the settings of that default.
            if value.is_some() || column.constraints.default.is_none() {
                given.push(name.to_owned());
                values.push(
                    value.as_ref().map_or_else(|| "NULL".to_owned(), |value| format!("({value})")),
                );
            }
        }
        let assigned = given.len();
        given.extend(kept.iter().map(|name| (*name).to_owned()));
        values.extend(kept.into_iter().map(|name| column(alias, name)));
        values.push(column(loader, LOAD_COLUMN));
        let [rows, mask] = values_and_ids(alias, &values, from, may_repeat && has_rows);
        let rows = has_rows.then(|| Query::generated(rows));
        let mut step = self.step(Origin::Changed(assigned), given, rows);
        step.write.mask = Some(Query::generated(mask));
        (step.selects, step.may_repeat) = (Some((alias.to_owned(), from.to_owned())), may_repeat);
        Ok(if assignments.is_empty() { step.unchecked() } else { step })
    }

    /// Checks that `UPDATE` may give a column a value, or else its default.
    fn check_assignable(&self, at: usize, has_value: bool) -> Result<(), Error> {
        let (code, why) = match self.extras.identity(at).map(|own| own.generated) {
            Some(_) if !has_value => {
                (SqlState::UNSUPPORTED, "gets new numbers only by INSERT, or by nextval")
            }
            Some(Generated::Always) => (SqlState::GENERATED_ALWAYS, "is GENERATED ALWAYS"),
            _ => return Ok(()),
        };
        Err(Error::coded(
            code,
            format!("the column '{}' {why}; leave it out of SET", self.columns[at].name),
        ))
    }

    /// Lets the step of a [change](Table::change) find its rows in an earlier state of the table.
    pub(crate) fn as_of(&self, original: &Self, step: Step) -> Step {
        step.reading(OLD, self.stored_in(&original.content.parts))
    }

    /// A query with a row if a new mask names one that was inserted, updated or deleted since an earlier state, and the
    /// tables that it reads.
    pub(crate) fn changed_since(
        &self,
        original: &Self,
        mask: Part,
    ) -> (Query, BTreeMap<String, StoredTable>) {
        let [masks, old, new, id] = [MASKS, OLD, NEW, ROW_COLUMN].map(quoted);
        let lacks =
            |rows| format!("SELECT 1 FROM {masks} AS m ANTI JOIN {rows} AS r ON m.id = r.{id}");
        let with_ids = |table: &Self| StoredTable { shows_ids: true, ..table.stored() };
        let sources = [
            (MASKS, self.stored_in(&[mask]).deleted()),
            (OLD, with_ids(original)),
            (NEW, with_ids(self)),
        ];
        let query = Query::generated(format!("{} UNION ALL {} LIMIT 1", lacks(old), lacks(new)));
        (query, sources.map(|(name, table)| (name.to_owned(), table)).into())
    }

    /// A table with only the rows of some new parts.
    pub(crate) fn only(&self, parts: &[Part]) -> StoredTable {
        let mut rows = Self::new(&self.name, &self.owner, self.columns.clone());
        parts.iter().for_each(|part| rows.append(*part));
        without_key(rows.stored())
    }

    /// A subquery for the rows of some parts, and the tables that it reads. They have their own order, or else that in which
    /// they were `written`.
    pub(crate) fn rows_in(
        &self,
        parts: &[Part],
        written: Option<&WrittenOrder>,
    ) -> (String, BTreeMap<String, StoredTable>) {
        let columns = Vec::from_iter(self.names().map(|name| column(NEW, name))).join(", ");
        let place = |key: &Vec<usize>| {
            let (id, same) = (column(OLD, ROW_COLUMN), self.equal_in(key, NEW, OLD));
            format!("(SELECT min({id}) FROM {} WHERE {same})", quoted(OLD))
        };
        let places = written.map(|own| {
            format!("coalesce({}), ", Vec::from_iter(own.keys.iter().map(place)).join(", "))
        });
        let text = format!(
            "(SELECT {columns} FROM {} ORDER BY {}{})",
            quoted(NEW),
            places.unwrap_or_default(),
            column(NEW, ROW_COLUMN)
        );
        let sources = [(NEW, self.only(parts))]
            .into_iter()
            .chain(written.map(|own| (OLD, self.only(&[own.rows]))));
        (
            text,
            sources
                .map(|(name, rows)| (name.to_owned(), StoredTable { shows_ids: true, ..rows }))
                .collect(),
        )
    }

    /// Merges some parts and masks. The rows that these masks name go, and so do those that fail a condition. What the
    /// masks say about other parts stays.
    pub(crate) fn merge(&self, parts: &[Part], condition: &str) -> Step {
        let id = quoted(ROW_COLUMN);
        let rows =
            format!("SELECT {}, {id} FROM {} WHERE {condition}", self.all_of(OLD), quoted(OLD));
        self.rewrite(parts, Origin::Merged, rows)
    }

    /// The same for parts that are not committed. Their rows get new ids, so the new mask names only committed rows.
    pub(crate) fn squash(&self, parts: &[Part]) -> Step {
        self.rewrite(parts, Origin::Changed(0), self.all_in_order())
    }

    fn rewrite(&self, parts: &[Part], origin: Origin, rows: String) -> Step {
        let (merged, id) = (self.stored_in(parts), quoted(ROW_COLUMN));
        let mut step = self
            .step(origin, Vec::new(), Some(Query::generated(rows)))
            .with(Duplicates::Keep)
            .unchecked();
        if !merged.masks.is_empty()
            && merged.loads.len() < self.content.parts.iter().filter(|part| !part.is_mask()).count()
        {
            let mask = format!(
                "SELECT m.id FROM {} AS m ANTI JOIN {} AS r ON m.id = r.{id}",
                quoted(MASKS),
                quoted(NEW)
            );
            step.write.mask = Some(Query::generated(mask));
            step = step
                .reading(MASKS, merged.deleted())
                .reading(NEW, StoredTable { masks: Vec::new(), ..merged.clone() });
        }
        step.reading(OLD, merged)
    }
}

/// The queries for some values of the rows under an alias, and for their ids. Both give a row that `may_repeat` only once.
pub(super) fn values_and_ids(
    alias: &str,
    values: &[String],
    from: &str,
    may_repeat: bool,
) -> [String; 2] {
    let (id, list) = (column(alias, ROW_COLUMN), values.join(", "));
    if !may_repeat {
        return [format!("SELECT {list} {from}"), format!("SELECT {id} {from}")];
    }
    let names = Vec::from_iter((0..values.len()).map(|at| format!("value{at}"))).join(", ");
    let from = format!("FROM (SELECT DISTINCT {id}, {list} {from}) AS changed (id, {names})");
    [format!("SELECT {names} {from}"), format!("SELECT id {from}")]
}

/// A value of a column as keys compare it. Equal values with other spellings are other keys.
pub(super) fn comparable(value: String, column: &StoredColumn) -> String {
    if column.ty.has_spellings() { value + "::text" } else { value }
}

/// Rows without a key count as read whole, so a join to them can go by key.
pub(super) fn without_key(mut rows: StoredTable) -> StoredTable {
    rows.columns.iter_mut().for_each(|column| column.constraints.key = None);
    rows
}

pub(super) fn column(source: &str, name: &str) -> String {
    [quoted(source), quoted(name)].join(".")
}

/// The clauses that select the rows of an `UPDATE` or a `DELETE` from a source.
pub(crate) fn clauses_of(Change { alias, others, condition, .. }: &Change, source: &str) -> String {
    let joined = others.as_ref().map(|others| format!(", {others}")).unwrap_or_default();
    let condition = condition.as_deref().unwrap_or("true");
    format!("FROM {} AS {}{joined} WHERE {condition}", quoted(source), quoted(alias))
}
