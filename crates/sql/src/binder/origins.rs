//! Finds the columns of files that go into a table or a stream as they are. The declared type then wins over the guessed one.

use std::collections::BTreeSet;

use cortado_expr::{Declared, Function, NodeId, Op, State, fuel};
use cortado_logical::{ColumnId, Relation, StoredColumn};
use cortado_types::Type;
use sqlparser::tokenizer::Span;

use super::Binder;
use super::error::{Binding, wrong};
use super::findings::{FileTimes, Loss, Retyped, Use};
use super::scope::{Column, Rows};
use crate::spec::StreamTarget;

/// The way of some columns from the files to the result.
struct Lineage {
    /// Their ids on that way.
    same: BTreeSet<ColumnId>,
    /// The columns that are aggregated or ordered.
    used: BTreeSet<ColumnId>,
    origins: Vec<Origin>,
}

/// A column of files.
struct Origin {
    pattern: String,
    column: usize,
    guessed: Type,
}

impl Lineage {
    /// The columns of files at its beginning, by pattern and place.
    fn places(&self) -> impl Iterator<Item = (String, usize)> {
        self.origins.iter().map(|origin| (origin.pattern.clone(), origin.column))
    }
}

impl Binder<'_> {
    /// Like [`Binder::prefer_declared`]. A stream's columns also say how times are written.
    pub(super) fn prefer_stream(&mut self, rows: &Rows, stream: &StreamTarget) {
        let columns = rows.columns.iter().enumerate();
        let pairs = Vec::from_iter(
            columns.filter_map(|(place, from)| Some((from.id, stream.column(place, &from.name)?))),
        );
        // JSON is read from its characters.
        let read_as = |ty| if ty == Type::Json { Type::Text } else { ty };
        let typed = Vec::from_iter(pairs.iter().map(|(from, to)| (*from, read_as(to.ty))));
        self.prefer_declared(rows, &typed);
        let needed = self.needed(rows);
        for (from, to) in pairs.iter().filter(|(_, to)| to.format.is_some() || to.zone.is_some()) {
            let others = pairs.iter().filter(|(_, other)| other.name != to.name).map(|(id, _)| *id);
            let (own, others) =
                (self.lineage(rows, [*from].into()), self.lineage(rows, others.collect()));
            let is_used = self.is_computed(&own, &needed) || !own.same.is_disjoint(&others.same);
            for (pattern, column) in own.places() {
                let target = (*to).clone();
                self.found.times.push(FileTimes { pattern, column, target, is_used });
            }
        }
    }

    /// Refuses to put a file's codes into a column of numbers whose type nobody has declared.
    pub(super) fn check_codes(&self, rows: &Rows, targets: &[&StoredColumn]) -> Binding<()> {
        if self.catalog.remarks.values().all(|remarks| remarks.codes.is_empty()) {
            return Ok(());
        }
        let pairs = rows.columns.iter().zip(targets);
        for (from, to) in
            pairs.filter(|(_, to)| to.ty.is_number() && to.declared == Some(Declared::Nothing))
        {
            for (pattern, column) in self.lineage(rows, [from.id].into()).places() {
                let (name, target) = (&self.catalog.files[&pattern].columns[column].0, &to.name);
                let mut codes =
                    self.catalog.remarks.get(&pattern).into_iter().flat_map(|all| &all.codes);
                let Some((_, code)) = codes.find(|(own, _)| own == name) else { continue };
                let message = format!(
                    "the column '{name}' of '{pattern}' has {code}, which would lose characters as a number, and nobody has \
                     declared the type {:#} of the table's column '{target}'. ALTER TABLE … ALTER COLUMN … TYPE text keeps \
                     such codes; a cast in the query stores them as numbers",
                    to.ty
                );
                return Err(wrong(message, Span::empty()));
            }
        }
        Ok(())
    }

    /// Refuses to put a file's instants into a column of local times whose type nobody has declared.
    pub(super) fn check_offsets(&self, rows: &Rows, targets: &[&StoredColumn]) -> Binding<()> {
        let is_guessed = |to: &StoredColumn| {
            (to.ty, to.declared) == (Type::LocalTimestamp, Some(Declared::Nothing))
        };
        for (from, to) in rows.columns.iter().zip(targets).filter(|(_, to)| is_guessed(to)) {
            let mut origins = self.lineage(rows, [from.id].into()).origins.into_iter();
            let Some(origin) = origins.find(|origin| origin.guessed == Type::Timestamp) else {
                continue;
            };
            let (pattern, target) = (origin.pattern, &to.name);
            let message = format!(
                "'{pattern}' has times with offsets for the column '{target}', which has local times only because its first \
                 rows had. ALTER TABLE … ALTER COLUMN … TYPE timestamptz keeps the offsets, and AT TIME ZONE converts them"
            );
            return Err(wrong(message, Span::empty()));
        }
        Ok(())
    }

    /// A warning for each column of a file that has more fractional digits than the declared column which rounds it.
    pub(super) fn rounded_columns(&self, rows: &Rows, targets: &[&StoredColumn]) -> Vec<String> {
        let rounds = |(from, to): &(&Column, &&StoredColumn)| {
            let is_declared = to.declared.is_some_and(|declared| declared != Declared::Nothing);
            let scales = self.plan.scalars.column_type(from.id).scale().zip(to.ty.scale());
            is_declared
                && !self.plan.files.is_empty()
                && scales.is_some_and(|(has, keeps)| has > keeps)
        };
        let warnings = |(from, to): (&Column, &&StoredColumn)| {
            let lineage = self.lineage(rows, [from.id].into());
            // The session stages rows in files of its own.
            let names =
                lineage.places().filter(|(pattern, _)| self.catalog.remarks.contains_key(pattern));
            Vec::from_iter(names.map(|(pattern, column)| {
                let (name, target) = (&self.catalog.files[&pattern].columns[column].0, &to.name);
                format!("'{pattern}': the column '{name}' has more fractional digits than the table's column '{target}', which rounds them; a cast ends this warning")
            }))
        };
        rows.columns.iter().zip(targets).filter(rounds).flat_map(warnings).collect()
    }

    /// Notes the files with several currencies of which a query adds up numbers with fractions.
    pub(super) fn note_sums(&mut self) {
        if self.catalog.remarks.values().all(|remarks| remarks.currencies.is_empty()) {
            return;
        }
        let mut open = Vec::from_iter(self.plan.outputs.iter().map(|output| &output.relation));
        while let Some(relation) = open.pop() {
            open.extend(relation.inputs());
            let Relation::Aggregate { aggregates, .. } = relation else { continue };
            let sums = aggregates.iter().filter(|(_, own)| own.kind.rule().state == State::Sum);
            let summed = self.plan.scalars.columns_of(sums.flat_map(|(_, own)| own.arguments()));
            let origins = self.trace(relation, summed, false).origins.into_iter();
            let amounts = origins.filter(|origin| origin.guessed != Type::Int);
            self.found.summed.extend(amounts.map(|origin| origin.pattern));
        }
    }

    /// The columns that expressions read, or that decide which rows a limit leaves.
    fn needed(&self, rows: &Rows) -> BTreeSet<ColumnId> {
        let scalars = &self.plan.scalars;
        let calculations =
            scalars.program.nodes.iter().filter(|node| !matches!(node.op, Op::IsNull(_)));
        let operands = calculations.flat_map(|node| node.op.operands());
        let order = rows.order.iter().filter(|_| rows.limit.is_some() || rows.offset > 0);
        let columns = operands.filter_map(|node| scalars.as_column(node));
        columns.chain(order.map(|key| key.column)).collect()
    }

    fn is_computed(
        &self,
        Lineage { same, used, .. }: &Lineage,
        needed: &BTreeSet<ColumnId>,
    ) -> bool {
        let reads_twice = self.used.scans > self.plan.files.len() + self.plan.tables.len();
        reads_twice || !same.is_disjoint(needed) || !same.is_disjoint(used)
    }

    /// Notes the columns of files whose guessed types would lose something. `pairs` are the columns of the rows, each
    /// with the type that it gets.
    pub(super) fn prefer_declared(&mut self, rows: &Rows, pairs: &[(ColumnId, Type)]) {
        let (scalars, needed) = (&self.plan.scalars, self.needed(rows));
        let typed = pairs.iter().filter(|(_, to)| *to != Type::Text).map(|(id, _)| *id);
        let typed = self.lineage(rows, typed.collect()).same;
        for &(from, to) in pairs {
            let loss = match (scalars.column_type(from), to) {
                (_, Type::Text) => Loss::Characters,
                (Type::Timestamp, Type::Date | Type::LocalTimestamp) => Loss::Offsets,
                (Type::Float, to) if to.shown_scale().is_some() => Loss::Digits,
                (Type::Decimal(_), Type::Int) => {
                    let lineage = self.lineage(rows, [from].into());
                    self.found.as_integers.extend(lineage.places());
                    continue;
                }
                (Type::Text, to) if to.is_number() => {
                    let lineage = self.lineage(rows, [from].into());
                    if !self.is_computed(&lineage, &needed) {
                        self.found.note(lineage.places(), Use::Cast);
                    }
                    continue;
                }
                _ => continue,
            };
            let lineage = self.trace(&rows.relation, [from].into(), loss == Loss::Characters);
            let is_computed = self.is_computed(&lineage, &needed);
            if loss == Loss::Characters && !is_computed && lineage.same.is_disjoint(&typed) {
                self.found.note(lineage.places(), Use::Characters);
            }
            let Lineage { same, mut origins, .. } = lineage;
            origins.retain(|Origin { guessed, .. }| match loss {
                Loss::Offsets => *guessed == Type::Timestamp,
                _ => !matches!(guessed, Type::Text | Type::Uuid),
            });
            let is_used = match loss {
                Loss::Characters => is_computed || !same.is_disjoint(&typed),
                Loss::Offsets => is_computed,
                Loss::Digits => false,
            };
            for Origin { pattern, column, .. } in origins {
                self.found.retyped.push(Retyped { pattern, column, loss, is_used });
            }
        }
    }

    fn lineage(&self, rows: &Rows, same: BTreeSet<ColumnId>) -> Lineage {
        self.trace(&rows.relation, same, false)
    }

    /// The column that an expression is, perhaps as a text. `with_parts` adds the columns that it chooses from, or joins to a text.
    fn columns_in(&self, node: NodeId, with_parts: bool) -> Vec<ColumnId> {
        let (scalars, mut open, mut columns) = (&self.plan.scalars, vec![node], Vec::new());
        while let Some(node) = open.pop() {
            fuel::spend(1);
            match scalars.op(node) {
                Op::Call(Function::Cast { .. }, value) if scalars.ty(node) == Type::Text => {
                    columns.extend(scalars.as_column(value[0]));
                }
                Op::Call(Function::Concat, parts) if with_parts => open.extend(parts.iter()),
                Op::Call(Function::If, parts) if with_parts => open.extend(&parts[1..]),
                Op::Coalesce(one, other) if with_parts => open.extend([one, other]),
                // Such as the `md5` of a cast.
                Op::Call(_, parts) if with_parts && scalars.ty(node) == Type::Text => {
                    open.extend(parts.iter().filter(|part| scalars.ty(**part) == Type::Text));
                }
                _ => columns.extend(scalars.as_column(node)),
            }
        }
        columns
    }

    fn trace(&self, top: &Relation, mut same: BTreeSet<ColumnId>, with_parts: bool) -> Lineage {
        let scalars = &self.plan.scalars;
        fuel::spend(scalars.program.nodes.len() / 8);
        let (mut open, mut used, mut origins) = (vec![top], BTreeSet::new(), Vec::new());
        while let Some(relation) = open.pop() {
            match relation {
                Relation::Project { columns, .. } => {
                    let passed = columns.iter().filter(|(id, _)| same.contains(id));
                    let sources = passed.flat_map(|(_, node)| self.columns_in(*node, with_parts));
                    same.extend(Vec::from_iter(sources));
                }
                Relation::Union { columns, inputs } => {
                    let places = Vec::from_iter(
                        (0..columns.len()).filter(|at| same.contains(&columns[*at])),
                    );
                    for (_, ids) in inputs {
                        same.extend(places.iter().map(|at| ids[*at]));
                    }
                }
                Relation::Files { table, columns } => {
                    for &(id, column) in columns.iter().filter(|(id, _)| same.contains(id)) {
                        let pattern = self.plan.files[*table].name.clone();
                        origins.push(Origin { pattern, column, guessed: scalars.column_type(id) });
                    }
                }
                Relation::Aggregate { aggregates, .. } => used.extend(scalars.columns_of(
                    aggregates.iter().flat_map(|(_, aggregate)| aggregate.arguments()),
                )),
                Relation::Top { .. } | Relation::Window { .. } => used.extend(relation.columns()),
                _ => {}
            }
            open.extend(relation.inputs());
        }
        Lineage { same, used, origins }
    }
}
