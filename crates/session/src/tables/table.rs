//! A table as a transaction sees it.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::Field;
use cortado_engine::blocks::Written;
use cortado_engine::sql::{
    Assignment, Check, Declared, Load, OnCommit, SqlState, StoredColumn, StoredTable, TEMPORARY,
    Target, key_of, nearest,
};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Content, Object, schema_of};
use cortado_protocol::limits::NAME_BYTES;
use cortado_protocol::part::Part;
use cortado_sdk::Error;
use serde::{Deserialize, Serialize};

use super::extras::{Extras, companion_name, table_of_companion};

/// The definition of a table in the catalog.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Definition {
    columns: Vec<StoredColumn>,
    began_empty: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    checks: Vec<Check>,
    #[serde(default, skip_serializing_if = "Extras::is_empty")]
    extras: Extras,
}

/// A definition that release 0.2.0 must not use, because it would ignore the constraints, and drop them with its next change.
#[derive(Serialize, Deserialize)]
struct Guarded {
    /// That release expects a list here, and quotes this text in its error.
    columns: String,
    table: Definition,
}

impl Definition {
    fn of(object: &Object) -> Result<Self, Error> {
        definition_of(object).or_else(|error| {
            definition_of(object).map(|Guarded { table, .. }| table).map_err(|_| error)
        })
    }

    fn into_text(self) -> String {
        if self.checks.is_empty() && !self.extras.are_binding() {
            return serde_json::json!(self).to_string();
        }
        let what = if self.checks.is_empty() { "constraints" } else { "CHECK constraints" };
        let columns = format!("this table has {what}; update cortado to use it");
        serde_json::json!(Guarded { columns, table: self }).to_string()
    }
}

/// A definition with its text, so that statements neither parse nor write one that is unchanged.
#[derive(Debug)]
pub(crate) struct ParsedDefinition {
    text: String,
    definition: Definition,
}

impl ParsedDefinition {
    pub(crate) fn is_of(&self, object: &Object) -> bool {
        object.content.as_ref().is_some_and(|content| content.definition == self.text)
    }
}

/// A table whose definition is read, and all of whose loads are parts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    /// Its id.
    pub(crate) id: JobId,
    /// Its name.
    pub(crate) name: String,
    /// The client that it belongs to.
    pub(crate) owner: String,
    /// Its columns, without their ranges.
    pub(crate) columns: Vec<StoredColumn>,
    /// [`Target::began_empty`].
    pub(crate) began_empty: bool,
    /// Its `CHECK` constraints, ordered by name.
    pub(crate) checks: Vec<Check>,
    /// Its other constraints, and its comments.
    pub(crate) extras: Extras,
    /// Its parts.
    pub(crate) content: Content,
    /// [`Content::listed_fingerprint`], if it was read with loads that were no parts yet.
    pub(crate) listed_fingerprint: Option<i64>,
    /// `None` unless only its session has it.
    pub(crate) temporary: Option<OnCommit>,
    /// The definition with which it was read.
    pub(crate) parsed: Option<Arc<ParsedDefinition>>,
}

impl Table {
    /// A table without an id, rows or constraints beyond those of its columns.
    pub(crate) fn new(name: &str, owner: &str, columns: Vec<StoredColumn>) -> Self {
        Self { name: name.to_owned(), owner: owner.to_owned(), columns, ..Self::default() }
    }

    /// A table that no catalog lists, with the rows of one part.
    pub(crate) fn of_part(name: &str, owner: &str, fields: &[Field], part: Part) -> Self {
        let mut table = Self::new(name, owner, plain_columns(fields));
        table.append(part);
        table
    }

    /// Those of one copy of its parts.
    pub(crate) fn bytes(&self) -> u64 {
        self.content.parts.iter().map(|part| part.bytes).fold(0, u64::saturating_add)
    }

    /// Reads an object, given the result of each of its [`Content::loads`].
    ///
    /// # Errors
    /// If these do not fit each other.
    pub(crate) fn of(object: &Object, loads: &[StoredTable]) -> Result<Self, Error> {
        Self::read(object, loads, None)
    }

    /// The same, given its definition if that is known.
    pub(crate) fn read(
        object: &Object,
        loads: &[StoredTable],
        known: Option<Arc<ParsedDefinition>>,
    ) -> Result<Self, Error> {
        let Object { id, name, owner, content, .. } = object.clone();
        let mut table =
            Self { id, name, owner, content: content.unwrap_or_default(), ..Self::default() };
        match loads.first().filter(|_| table.content.definition.is_empty()) {
            Some(head) => table.began_empty = head.rows() == 0,
            None => {
                let parsed = match known {
                    Some(known) => known,
                    None => Arc::new(ParsedDefinition {
                        text: table.content.definition.clone(),
                        definition: Definition::of(object)?,
                    }),
                };
                Definition {
                    columns: table.columns,
                    began_empty: table.began_empty,
                    checks: table.checks,
                    extras: table.extras,
                } = table.parsed.insert(parsed).definition.clone();
            }
        }
        table.listed_fingerprint = (!loads.is_empty()).then(|| table.content.listed_fingerprint());
        table.content.loads.clear();
        loads.iter().try_for_each(|load| table.adopt(load)).map(|()| table)
    }

    /// Turns a load into a part, given its result.
    pub(crate) fn adopt(&mut self, described: &StoredTable) -> Result<(), Error> {
        self.widen(&described.columns)?;
        for load in &described.loads {
            self.append(load.part(described.columns.len() as u16));
        }
        self.content.counters.loads += 1;
        Ok(())
    }

    /// The name that no other table of a session has.
    pub(crate) fn full_name(&self) -> String {
        match self.temporary {
            Some(_) => format!("{TEMPORARY}{}", self.name),
            None if schema_of(&self.name).is_some() => self.name.clone(),
            None => format!("{}:{}", self.owner, self.name),
        }
    }

    /// What the catalog keeps of it.
    pub(crate) fn object(&self) -> Object {
        let Self { id, began_empty, ref columns, ref checks, ref extras, .. } = *self;
        let is_same = |old: &Definition| {
            (&old.columns, old.began_empty, &old.checks, &old.extras)
                == (columns, began_empty, checks, extras)
        };
        let definition = match &self.parsed {
            Some(parsed) if is_same(&parsed.definition) => parsed.text.clone(),
            _ => Definition {
                columns: columns.clone(),
                began_empty,
                checks: checks.clone(),
                extras: extras.clone(),
            }
            .into_text(),
        };
        let (name, owner, content) = (self.name.clone(), self.owner.clone(), self.content.clone());
        Object {
            id,
            name,
            owner,
            exists: true,
            content: Some(Content { definition, ..content }),
            ..Object::default()
        }
    }

    /// Gives its columns the types and the ranges that also hold some new rows.
    ///
    /// # Errors
    /// If those rows have other columns.
    pub(crate) fn widen(&mut self, new: &[StoredColumn]) -> Result<(), Error> {
        if self.columns.is_empty() {
            self.columns
                .extend(new.iter().map(|column| StoredColumn { range: None, ..column.clone() }));
        }
        for (at, new) in new.iter().enumerate() {
            self.columns[at].ty = self.columns.get(at).and_then(|own| own.widest(new)).ok_or_else(|| {
                Error::incomplete(format!("the loads of the table '{}' have different columns: drop it, and create it again", self.name))
            })?;
        }
        self.content.widen(&Vec::from_iter(new.iter().map(|column| column.range)));
        Ok(())
    }

    /// Adds new rows, which get the next ids, or a mask.
    pub(crate) fn append(&mut self, mut part: Part) {
        let counters = &mut self.content.counters;
        if !part.is_mask() {
            part.first_row = counters.row_ids;
            counters.row_ids = Load::from(&part).first_row(part.blocks);
        }
        counters.fingerprint = counters.fingerprint.wrapping_add(part.fingerprint());
        self.content.parts.extend(Some(part).filter(|part| part.rows > 0 || part.id.is_load()));
    }

    /// Adds the rows of a load. Equal rows give equal fingerprints, whichever load has them.
    pub(crate) fn append_load(&mut self, load: &Written) {
        let fingerprint = self.content.counters.fingerprint.wrapping_add(load.fingerprint);
        self.append(load.rows);
        self.content.counters.fingerprint = fingerprint;
        self.content.counters.loads += 1;
    }

    /// Puts the outcome of a compaction in the place of its input.
    pub(crate) fn replace(&mut self, old: &[Part], new: [Part; 2]) {
        self.content.parts.retain(|part| old.iter().all(|merged| merged.id != part.id));
        self.content.parts.extend(new.into_iter().filter(|part| part.rows > 0));
    }

    /// What queries know of it.
    pub(crate) fn stored(&self) -> StoredTable {
        self.stored_in(&self.content.parts)
    }

    /// What queries would know of it if it had these parts.
    pub(crate) fn stored_in(&self, parts: &[Part]) -> StoredTable {
        let mut columns = self.columns.clone();
        for (column, range) in columns.iter_mut().zip(&self.content.ranges) {
            column.range = *range;
        }
        let [loads, masks] = [false, true].map(|masks| {
            parts.iter().filter(|part| part.is_mask() == masks).map(Load::from).collect()
        });
        let (name, owner, fingerprint) =
            (self.name.clone(), self.owner.clone(), self.content.counters.fingerprint);
        let listed_fingerprint = self.listed_fingerprint.unwrap_or(fingerprint);
        StoredTable {
            name,
            owner,
            columns,
            loads,
            masks,
            fingerprint,
            listed_fingerprint,
            ..StoredTable::default()
        }
    }

    /// What a query knows of it that gives these columns.
    pub(crate) fn target(&self, given: Vec<String>) -> Target {
        Target {
            name: self.name.clone(),
            columns: self.columns.clone(),
            given,
            began_empty: self.began_empty,
            checks: self.checks.clone(),
            ..Target::default()
        }
    }

    /// The names of the columns that are not dropped.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.columns.iter().filter(|column| !column.is_dropped()).map(|column| &*column.name)
    }

    /// The names and the types of these columns.
    pub(crate) fn fields(&self) -> Vec<Field> {
        let visible = self.columns.iter().filter(|column| !column.is_dropped());
        visible.map(|column| Field { name: column.name.clone(), ty: column.ty }).collect()
    }

    /// The names of the primary key's columns.
    pub(crate) fn key(&self) -> Vec<&str> {
        key_of(&self.columns).into_iter().map(|at| &*self.columns[at].name).collect()
    }

    /// Whether one of these assignments changes the key.
    pub(crate) fn is_key_among(&self, assignments: &[Assignment]) -> bool {
        assignments
            .iter()
            .flat_map(|set| self.place(&set.column))
            .any(|at| self.columns[at].constraints.key.is_some())
    }

    /// Whether equal keys have equal hashes. A column that can widen has its values in two forms.
    pub(crate) fn has_key_hashes(&self) -> bool {
        let key = key_of(&self.columns);
        !key.is_empty() && key.into_iter().all(|at| !self.can_widen(at))
    }

    /// Whether new rows can give a column more digits.
    pub(crate) fn can_widen(&self, at: usize) -> bool {
        let StoredColumn { declared, ty, .. } = self.columns[at];
        declared.is_none_or(|declared| declared == Declared::Nothing) && ty.shown_scale().is_some()
    }

    /// Its name without a schema.
    pub(crate) fn bare_name(&self) -> &str {
        schema_of(&self.name).map_or(&self.name, |schema| &self.name[schema.len() + 1..])
    }

    /// The name of its primary key, if it has one.
    pub(crate) fn key_name(&self) -> Option<String> {
        let name =
            || self.extras.key_name.clone().unwrap_or_else(|| format!("{}_pkey", self.bare_name()));
        (!self.key().is_empty()).then(name)
    }

    /// The place of a column. If none has exactly this name, case does not count.
    pub(crate) fn place(&self, name: &str) -> Result<usize, Error> {
        let visible = || (0..self.columns.len()).filter(|at| !self.columns[*at].is_dropped());
        let only_alike = || {
            let mut alike =
                visible().filter(|at| self.columns[*at].name.to_lowercase() == name.to_lowercase());
            alike.next().filter(|_| alike.next().is_none())
        };
        visible().find(|at| self.columns[*at].name == name).or_else(only_alike).ok_or_else(|| {
            let near = nearest(name, self.names());
            let hint = near.map_or(String::new(), |near| format!("; did you mean '{near}'?"));
            let message = format!("the table '{}' has no column '{name}'{hint}", self.name);
            Error::coded(SqlState::UNDEFINED_COLUMN, message)
        })
    }
}

/// Columns without constraints.
pub(crate) fn plain_columns(fields: &[Field]) -> Vec<StoredColumn> {
    fields.iter().map(|field| StoredColumn::new(&field.name, field.ty)).collect()
}

/// A copy of an object without its content.
pub(crate) fn without_content(object: &Object) -> Object {
    Object { name: object.name.clone(), owner: object.owner.clone(), content: None, ..*object }
}

/// The extras of an object with its content; none if it is no table, or can't be read.
pub(crate) fn extras_of(object: &Object) -> Extras {
    Definition::of(object).map(|definition| definition.extras).unwrap_or_default()
}

/// The indexes and the sequences that go with a table, given its content.
#[must_use]
pub fn belongings_of(object: &Object) -> Vec<JobId> {
    extras_of(object).belongings().collect()
}

/// The tables that a table references and the sequences that it uses, given its content.
#[must_use]
pub fn needs_of(object: &Object) -> Vec<JobId> {
    extras_of(object).referenced().collect()
}

/// The first free name that a number at the end makes of a taken one, as PostgreSQL chooses it.
#[must_use]
pub fn numbered_name(name: &str, is_free: impl Fn(&str) -> bool) -> String {
    let mut number = 1_u64;
    loop {
        let end = number.to_string();
        let new = name[..name.floor_char_boundary(NAME_BYTES - end.len())].to_owned() + &end;
        if is_free(&new) {
            return new;
        }
        number += 1;
    }
}

/// Gives a restored table the new ids of its companions and of other tables. Returns what it loses, in words.
pub(crate) fn follow_table(object: &mut Object, ids: &BTreeMap<JobId, JobId>) -> Vec<String> {
    if let Some(table) = table_of_companion(object).and_then(|table| ids.get(&table)) {
        object.name = companion_name(*table, object.id);
    }
    let binding = Definition::of(object).ok().filter(|own| own.extras.are_binding());
    let Some((mut definition, content)) = binding.zip(object.content.as_mut()) else {
        return Vec::new();
    };
    let lost = definition.extras.forget(&definition.columns, |id| !ids.contains_key(&id));
    definition.extras.follow(ids);
    content.definition = definition.into_text();
    lost
}

/// Reads the definition of an object.
pub(crate) fn definition_of<T: serde::de::DeserializeOwned>(object: &Object) -> Result<T, Error> {
    let text = object.content.as_ref().map_or("", |content| &content.definition);
    serde_json::from_str(text).map_err(|why| {
        Error::incomplete(format!(
            "the definition of '{}' can't be read; is it of a newer version? {why}",
            object.name
        ))
    })
}

#[cfg(test)]
mod tests {
    use cortado_engine::Type;
    use cortado_engine::sql::{Generated, IndexKind, Numbering, ReferenceRules, ReferentialAction};
    use golden::{Format, Golden};

    use super::*;
    use crate::tables::extras::{ForeignKey, Identity, Index};

    #[test]
    fn constraints_keep_their_bytes() {
        let (id, rules) = (
            JobId::v7(1, 2),
            ReferenceRules { on_delete: ReferentialAction::SetNull, ..Default::default() },
        );
        let (kind, items) = (IndexKind::Constraint, vec![(Some(0), " DESC".to_owned())]);
        let extras = Extras {
            key_name: Some("key".into()),
            indexes: vec![Index {
                name: "i".into(),
                kind,
                method: None,
                items,
                clauses: String::new(),
                companion: Some(id),
            }],
            foreign_keys: vec![ForeignKey {
                name: "f".into(),
                columns: vec![0],
                table: id,
                referenced: vec![1],
                rules,
            }],
            referrers: [id].into(),
            identities: vec![Identity { column: 0, generated: Generated::ByDefault, sequence: id }],
            owned: vec![(0, id)],
            numbering: Some(Numbering { start: 1, increment: 2, bounds: [0, 9] }),
            comments: [(0, "why".into())].into(),
        };
        let column = |declared| StoredColumn {
            declared: Some(declared),
            ..StoredColumn::new("c", Type::Text)
        };
        let columns =
            [Declared::Padded(4), Declared::Varying, Declared::Length(u32::MAX)].map(column).into();
        let table = Table { columns, extras, ..Table::default() };
        let read = Table::of(&table.object(), &[]).unwrap();
        assert_eq!((&read.columns, &read.extras), (&table.columns, &table.extras));
        let mut golden = Golden::new(Format::Payloads, "constraints");
        golden.text("all", table.object().content.unwrap().definition);
        golden.check();
    }

    /// Release 0.2.0 reads nothing but a plain [`Definition`].
    #[test]
    fn only_a_table_with_checks_tells_the_last_release_to_update() {
        let mut table = Table::default();
        assert_eq!(table.object().content.unwrap().definition.find("check"), None);
        assert!(definition_of::<Definition>(&table.object()).is_ok());
        table.checks.push(Check::default());
        let refusal = definition_of::<Definition>(&table.object()).err().unwrap();
        assert!(refusal.to_string().contains("update cortado"), "{refusal}");
        assert_eq!(Table::of(&table.object(), &[]).unwrap().checks, table.checks);
    }
}
