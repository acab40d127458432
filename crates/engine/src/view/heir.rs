//! What a view inherits of retired events from the view that it replaces.
//!
//! An aggregate that means the same in both views keeps its state, and the others are unknown. A row whose events are all
//! retired also keeps its values, by the names of the columns.

use std::collections::BTreeMap;

use cortado_exec::chunk::{Builder, Chunk};
use cortado_protocol::wide_hash;
use cortado_types::{Field, Type, Value, ValueReader};

use super::meaning::Meaning;
use super::{View, key};
use crate::{DeltaError, FinalError};

/// A view, and the one before it. Both have the same keys.
pub struct Heir<'v> {
    old: &'v View,
    new: &'v View,
    /// For each new aggregate, the old one that means the same.
    aggregates: Vec<Option<usize>>,
    /// For each new column, the old one with its values.
    columns: Vec<Option<usize>>,
}

impl<'v> Heir<'v> {
    /// `None` if the keys differ.
    ///
    /// # Errors
    /// If a copy of a table is damaged.
    pub fn new(old: &'v View, new: &'v View) -> Result<Option<Self>, FinalError> {
        let keys = |view: &View| {
            (
                Vec::from_iter(view.plan.meanings.keys.iter().map(|key| key.hash)),
                view.plan.window.is_some(),
            )
        };
        if keys(old) != keys(new) {
            return Ok(None);
        }
        let mut aggregates = Vec::new();
        for meaning in &new.plan.meanings.aggregates {
            let same = old.plan.meanings.aggregates.iter().position(|other| other == meaning);
            let is_alike =
                same.is_some() && old.copied_values(meaning)? == new.copied_values(meaning)?;
            aggregates.push(same.filter(|_| is_alike));
        }
        let column = |(at, Field { name, .. }): (usize, &Field)| match new
            .plan
            .keys
            .iter()
            .position(|key| *key == at)
        {
            Some(key) => Some(old.plan.keys[key]),
            None => old.columns().iter().position(|other| other.name == *name),
        };
        Ok(Some(Self {
            old,
            new,
            aggregates,
            columns: new.columns().iter().enumerate().map(column).collect(),
        }))
    }

    /// The new columns that read aggregates, and whether the old view has all of these.
    #[must_use]
    pub fn columns(&self) -> Vec<(String, bool)> {
        let plan = &self.new.plan;
        let of = |(column, root): (&Field, &usize)| {
            let read = plan.aggregates_of(&plan.results, &[*root]);
            (!read.is_empty()).then(|| {
                (column.name.clone(), read.iter().all(|at| self.aggregates[*at].is_some()))
            })
        };
        plan.columns.iter().zip(&plan.results.roots).filter_map(of).collect()
    }

    /// The old and the new form of a column whose new type can't hold all old values, if there is one.
    #[must_use]
    pub fn narrowed(&self) -> Option<(&Field, &Field)> {
        let pairs = self
            .columns
            .iter()
            .zip(self.new.columns())
            .filter_map(|(old, new)| Some((&self.old.columns()[(*old)?], new)));
        pairs.into_iter().find(|(old, new)| match (old.ty, new.ty) {
            (_, Type::Text) | (Type::Int | Type::Decimal(0), Type::Int | Type::Decimal(_)) => false,
            (Type::Decimal(from), Type::Decimal(to)) => to < from,
            (from, to) if to.is_numeric() || to == Type::Float => {
                from.shown_scale().is_none() && from != Type::Float
            }
            (from, to) => from != to,
        })
    }

    /// The new state of a key whose events are all retired. A column keeps its value if its name stays. If the new query
    /// gives the same values anyway, or either `HAVING` hides the row, only the aggregates are kept.
    ///
    /// # Errors
    /// If the bytes are not of the old view.
    pub fn retired_row(&self, key: &[u8], state: &[u8]) -> Result<Vec<u8>, FinalError> {
        let (open, mut merger) = (self.open_row(state)?, self.new.merger());
        let Some(old) = self.old.row_of(key, state)? else { return Ok(open) };
        merger.add(&open)?;
        let (new, having) = (self.new.row_of(key, &open)?, &self.new.plan.having);
        if new.is_none()
            && self.new.has_having()
            && merger
                .inherited
                .unknown
                .is_disjoint(&self.new.plan.aggregates_of(having, &having.roots))
        {
            return Ok(open);
        }
        let (mut values, mut computed, mut state) = (Vec::new(), Vec::new(), Vec::new());
        for (at, (from, to)) in self.columns.iter().zip(self.new.columns()).enumerate() {
            let own = new.as_ref().and_then(|new| new.vectors[at].cell(0));
            key::put_value(&mut computed, own);
            match *from {
                Some(from) if self.old.columns()[from].ty != to.ty => {
                    key::put_value(&mut values, self.converted(&old, from, to).vectors[0].cell(0))
                }
                Some(from) => key::put_value(&mut values, old.vectors[from].cell(0)),
                None => key::put_value(&mut values, own),
            }
        }
        merger.inherited.row = (new.is_none() || values != computed).then_some(values);
        merger.take(&mut state);
        Ok(state)
    }

    /// An old value in its new type, as a chunk of one row.
    fn converted(&self, row: &Chunk, from: usize, to: &Field) -> Chunk {
        let (mut text, mut value) = (Vec::new(), Builder::of_types([to.ty]));
        let ty = match self.old.columns()[from].ty {
            Type::Quotient(scale) => Type::Numeric(scale),
            ty => ty,
        };
        row.vectors[from].write(0, ty, &mut text);
        let read =
            row.vectors[from].cell(0).and_then(|_| ValueReader::of_results(to.ty).read(&text));
        value.push_values([read.unwrap_or(Value::Null)]);
        value.take()
    }

    /// The new state for the retired events of a key that may have others.
    ///
    /// # Errors
    /// If the bytes are not of the old view.
    pub fn open_row(&self, state: &[u8]) -> Result<Vec<u8>, FinalError> {
        let (mut old, mut new, mut state_now) = (self.old.merger(), self.new.merger(), Vec::new());
        old.add(state)?;
        for (at, from) in self.aggregates.iter().enumerate() {
            match from.filter(|from| !old.inherited.unknown.contains(from)) {
                Some(from) => new.copy(at, &old, from)?,
                None => _ = new.inherited.unknown.insert(at),
            }
        }
        new.take(&mut state_now);
        Ok(state_now)
    }
}

impl View {
    /// The row of a key, unless `HAVING` hides it or an expression fails.
    fn row_of(&self, key: &[u8], state: &[u8]) -> Result<Option<Chunk>, FinalError> {
        match self.shown(&[(key, state)]).and_then(|shown| self.chunks(&shown)) {
            Err(FinalError::Query(_)) => Ok(None),
            chunks => Ok(chunks?.into_iter().find(|chunk| chunk.rows > 0)),
        }
    }

    /// For each table that something depends on, an order-free hash of the values that it reads there.
    fn copied_values(&self, meaning: &Meaning) -> Result<BTreeMap<String, u128>, FinalError> {
        let mut all = BTreeMap::new();
        for table in self.definition.copies() {
            let Some(names) = meaning.reads.get(&table.name) else { continue };
            let read = Vec::from_iter(
                names
                    .iter()
                    .filter_map(|name| table.kept.iter().find(|of| of.name == *name).cloned()),
            );
            let (chunk, mut bytes) = (table.rows.decode(&table.kept)?.pick(&read)?, Vec::new());
            let hashes = (0..chunk.rows).map(|row| {
                bytes.clear();
                chunk
                    .vectors
                    .iter()
                    .for_each(|vector| key::put_value(&mut bytes, vector.cell(row)));
                wide_hash(&bytes)
            });
            all.insert(table.name.clone(), hashes.fold(0, u128::wrapping_add));
        }
        Ok(all)
    }

    /// A hash of the values of a key, which [`View::hash_of_key_texts`] gives for their texts.
    ///
    /// # Errors
    /// If the bytes are no key of this view.
    pub fn hash_of_key(&self, key: &[u8]) -> Result<u128, DeltaError> {
        let mut values = Vec::from_iter(self.plan.keys.iter().zip(self.key_values(key)?.vectors));
        values.sort_by_key(|(column, _)| **column);
        let texts = Vec::from_iter(values.iter().map(|(column, vector)| {
            let mut text = Vec::new();
            vector.write(0, self.columns()[**column].ty, &mut text);
            vector.cell(0).map(|_| text)
        }));
        Ok(Self::hash_of_key_texts(texts.iter().map(Option::as_deref)))
    }

    /// The same for the key columns of a row, as a result has them.
    pub fn hash_of_key_texts<'t>(texts: impl Iterator<Item = Option<&'t [u8]>>) -> u128 {
        wide_hash(&cortado_protocol::frame::to_postcard(&Vec::from_iter(texts)))
    }
}
