//! Binds a `FROM` clause: files, tables, subqueries and joins.

use cortado_expr::{Comparison, CompileError, NodeId, Op, fuel};
use cortado_logical::{ColumnId, JoinKind, Relation, SortKey, Table, ViewTable};
use cortado_types::Type;
use sqlparser::ast::{
    Expr, FunctionArg, FunctionArgExpr, Ident, Join, JoinConstraint, JoinOperator, Query, Spanned,
    TableAlias, TableAliasColumnDef, TableFactor, TableFunctionArgs, TableVersion, TableWithJoins,
};
use sqlparser::tokenizer::Span;

use super::Binder;
use super::call::simple_name;
use super::error::{Binding, mismatch, refuse, unknown, unsupported, wrong};
use super::expression::Block;
use super::findings::Mention;
use super::grouping::Joined;
use super::hop::Hop;
use super::schema::Schema;
use super::scope::{Entry, Env, Read, Rows, Scope, Written, depends, matching};
use crate::catalog::{AtSnapshot, LETTERS_OF};
use crate::syntax::{catalog_key, snapshot_of};
use crate::{Catalog, Unprepared};

const DEAD_LETTERS: &str = "dead_letters";

/// A `FROM` clause, or a part of one.
pub(super) struct Source {
    pub(super) relation: Relation,
    pub(super) scope: Scope,
    /// The order of a subquery that stands alone.
    pub(super) order: Vec<SortKey>,
}

impl Source {
    pub(super) fn new(relation: Relation, scope: Scope) -> Self {
        Self { relation, scope, order: Vec::new() }
    }

    pub(super) fn of(rows: Rows) -> Self {
        let Rows { relation, columns, order, .. } = rows.cut();
        Self { relation, scope: Scope::of_columns(&columns), order }
    }

    pub(super) fn named(mut self, table: &str) -> Self {
        self.scope.0.retain(|entry| !entry.is_merged);
        fuel::spend(self.scope.0.len() * (1 + table.len() / 4));
        if !fuel::is_spent() {
            self.scope.0.iter_mut().for_each(|entry| {
                table.clone_into(&mut entry.table);
                (entry.written, entry.is_whole) = (Written::Alias, false);
            });
        }
        self
    }

    fn written(mut self, schema: Option<&Schema>) -> Self {
        let written = schema.map_or(Written::Bare, Schema::written);
        self.scope.0.iter_mut().for_each(|entry| entry.written.clone_from(&written));
        self
    }

    pub(super) fn aliased(self, alias: Option<&TableAlias>) -> Binding<Self> {
        let Some(TableAlias { explicit: _, name, columns, at }) = alias else { return Ok(self) };
        let typed =
            columns.iter().any(|TableAliasColumnDef { name: _, data_type }| data_type.is_some());
        refuse(&[(at.is_some(), "AT"), (typed, "a type in an alias")], || name.span)?;
        let mut source = self.named(&name.value);
        let (has, named) = (source.scope.0.len(), columns.len());
        if named > has {
            let message = format!("'{}' has {has} columns, but {named} are named", name.value);
            return Err(wrong(message, name.span));
        }
        for (entry, column) in source.scope.0.iter_mut().zip(columns) {
            entry.name.clone_from(&column.name.value);
        }
        Ok(source)
    }
}

impl Binder<'_> {
    pub(super) fn sources(&mut self, list: &[TableWithJoins], env: &Env<'_>) -> Binding<Source> {
        let Some((first, others)) = list.split_first() else {
            return Ok(Source::new(Relation::unit(), Scope::default()));
        };
        let mut all = self.joins(first, env, env)?;
        for tables in others {
            let start = self.reads.len();
            let next = self.joins(tables, env, &Env::Tables(&all.scope, env))?;
            let reads = self.reads[start..].to_vec();
            let joined = Joined::new(JoinKind::Inner, next.relation, reads);
            all.relation = joined.onto(all.relation);
            all.scope.0.extend(next.scope.0);
            all.order.clear();
        }
        Ok(all)
    }

    /// `lateral` is what a `LATERAL` subquery can name.
    fn joins(
        &mut self,
        TableWithJoins { relation, joins }: &TableWithJoins,
        env: &Env<'_>,
        lateral: &Env<'_>,
    ) -> Binding<Source> {
        let mut left = self.factor(relation, env, lateral)?;
        for join in joins {
            let start = self.reads.len();
            let right = self.factor(&join.relation, env, &Env::Tables(&left.scope, lateral))?;
            let reads = self.reads[start..].to_vec();
            left = self.join([left, right], reads, join, env)?;
        }
        Ok(left)
    }

    fn factor(&mut self, factor: &TableFactor, env: &Env<'_>, beside: &Env<'_>) -> Binding<Source> {
        self.check_limits(Span::empty())?;
        if let Some(source) = self.table_function(factor, beside)? {
            return Ok(source);
        }
        let construct = match factor {
            TableFactor::Table {
                name, alias, args: Some(args), with_ordinality: false, ..
            } if name.to_string().eq_ignore_ascii_case(DEAD_LETTERS) => {
                return self.dead_letters(name.span(), args, env)?.aliased(alias.as_ref());
            }
            TableFactor::Table {
                name,
                alias,
                args,
                with_hints,
                version,
                with_ordinality,
                partitions,
                json_path,
                sample,
                index_directives,
                inheritance: None,
            } if args.is_none() || name.to_string().eq_ignore_ascii_case("hop") => {
                let extras = [
                    (!with_hints.is_empty() || !index_directives.is_empty(), "a hint for a table"),
                    (version.is_some() && args.is_some(), "a snapshot of hop"),
                    (*with_ordinality, "WITH ORDINALITY"),
                    (!partitions.is_empty(), "PARTITION"),
                    (json_path.is_some(), "a JSON path"),
                    (sample.is_some(), "TABLESAMPLE"),
                ];
                refuse(&extras, || name.span())?;
                let span = name.span();
                let Some((schema, name)) = self.table_name(name) else {
                    let message = format!("{name} is no table; write files in quotes: '{name}'");
                    return Err(wrong(message, name.span()));
                };
                let Some(args) = args else {
                    let source = match (&schema, version) {
                        (None, None) => self.table(name, env),
                        (Some(schema), None) => self.in_schema(schema, name, env),
                        (None, Some(version)) => self.at_snapshot(None, name, version, env),
                        (Some(schema), Some(version)) if schema.has_snapshots() => {
                            self.at_snapshot(Some(schema), name, version, env)
                        }
                        (Some(_), Some(_)) => {
                            Err(unsupported("a snapshot of this schema", name.span))
                        }
                    };
                    if let Some(key) = self.listed_key.take().filter(|_| self.views_deep == 1) {
                        let known_as = alias.is_none().then(|| name.value.to_lowercase());
                        self.found.mentions.push(Mention { key, span, known_as });
                    }
                    return source?.written(schema.as_ref()).aliased(alias.as_ref());
                };
                let hop = Hop::of(args, name.span)?;
                if self.parameters.contains(&hop.table.span) {
                    return Err(wrong("a parameter can't name the files of hop", hop.table.span));
                }
                let Source { relation, mut scope, .. } =
                    match hop.schema.map(|schema| self.schema(schema)) {
                        Some(Some(schema)) => self.in_schema(&schema, &hop.table, env)?,
                        Some(None) => return Err(unsupported("this schema", hop.table.span)),
                        None => self.table(&hop.table, env)?,
                    };
                return Source::new(self.hop(&hop, relation, &mut scope)?, scope)
                    .aliased(alias.as_ref());
            }
            TableFactor::Derived { lateral, subquery, alias, sample: None } => {
                let env = if *lateral { beside } else { env };
                return self.derived(subquery, env)?.aliased(alias.as_ref());
            }
            TableFactor::NestedJoin { table_with_joins, alias } => {
                return self.joins(table_with_joins, env, beside)?.aliased(alias.as_ref());
            }
            TableFactor::Table { name, .. } | TableFactor::Function { name, .. } => {
                let message = format!(
                    "the table function {name} is not supported; files are read with FROM 'folder/*.csv'"
                );
                return Err(wrong(message, name.span()));
            }
            TableFactor::Derived { .. } => "TABLESAMPLE",
            TableFactor::TableFunction { .. } => "TABLE(…)",
            TableFactor::UNNEST { .. } => "UNNEST",
            TableFactor::JsonTable { .. } => "JSON_TABLE",
            TableFactor::OpenJsonTable { .. } => "OPENJSON",
            TableFactor::Pivot { .. } => "PIVOT",
            TableFactor::Unpivot { .. } | TableFactor::UnpivotExpr { .. } => "UNPIVOT",
            TableFactor::MatchRecognize { .. } => "MATCH_RECOGNIZE",
            TableFactor::XmlTable { .. } => "XMLTABLE",
            TableFactor::SemanticView { .. } => "SEMANTIC_VIEW",
        };
        Err(unsupported(construct, factor.span()))
    }

    /// `dead_letters('stream')`.
    fn dead_letters(
        &mut self,
        at: Span,
        args: &TableFunctionArgs,
        env: &Env<'_>,
    ) -> Binding<Source> {
        refuse(&[(self.is_view, "dead_letters in a materialized view")], || at)?;
        let stream = match &args.args[..] {
            [FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Value(value)))] => {
                value.value.clone().into_string().filter(|_| !self.parameters.contains(&value.span))
            }
            _ => None,
        };
        let expected =
            || wrong("expected the name of a stream in quotes: dead_letters('usage')", at);
        let key = format!("{LETTERS_OF}{}", catalog_key(&stream.ok_or_else(expected)?));
        self.used.scans += 1;
        self.listed(&Ident::with_span(at, DEAD_LETTERS), key, env)
    }

    fn derived(&mut self, query: &Query, env: &Env<'_>) -> Binding<Source> {
        let rows = self.query(query, env)?;
        if !self.nulls.is_empty() {
            let is_null = |node| *self.plan.scalars.op(node) == Op::Null;
            let nulls = rows.columns.iter().filter(|column| column.literal.is_some_and(is_null));
            self.nulls.extend(nulls.map(|column| column.id));
        }
        Ok(Source::of(rows))
    }

    fn table(&mut self, name: &Ident, env: &Env<'_>) -> Binding<Source> {
        let is_pattern = name.quote_style == Some('\'');
        let key = name.value.to_lowercase();
        let named = env.queries().find(|(query, _)| query.alias.name.value.to_lowercase() == key);
        if let Some((query, env)) = named.filter(|_| !is_pattern) {
            let source = match env {
                Env::Recursive(..) => Source::of(self.recursive(name, query, &env)?),
                _ => self.derived(&query.query, &env)?,
            };
            return source.aliased(Some(&query.alias));
        }
        self.used.scans += 1;
        self.check_limits(name.span)?;
        if is_pattern {
            return self.files(name);
        }
        let key = catalog_key(&name.value);
        let key = if self.inside.is_none() { self.catalog.key_of_bare(key) } else { key };
        self.listed(name, key, env)
    }

    fn in_schema(&mut self, schema: &Schema, name: &Ident, env: &Env<'_>) -> Binding<Source> {
        if !self.is_corrected() {
            return self.table(name, env);
        }
        self.used.scans += 1;
        self.listed(name, self.key_in(schema, name), env)
    }

    fn at_snapshot(
        &mut self,
        schema: Option<&Schema>,
        name: &Ident,
        version: &TableVersion,
        env: &Env<'_>,
    ) -> Binding<Source> {
        let key =
            schema.map_or_else(|| catalog_key(&name.value), |schema| self.key_in(schema, name));
        let refused = [
            (self.is_view, "a snapshot in a materialized view"),
            (name.quote_style == Some('\''), "a snapshot of files"),
            (
                env.queries().any(|(query, _)| query.alias.name.value.to_lowercase() == key),
                "a snapshot of a WITH query",
            ),
        ];
        refuse(&refused, || name.span)?;
        let snapshot = snapshot_of(version)
            .ok_or_else(|| wrong("expected AT (SNAPSHOT => 'name')", name.span))?;
        self.used.scans += 1;
        let key = AtSnapshot { name: &key, snapshot: &catalog_key(snapshot) }.to_string();
        self.listed(name, key, env)
    }

    /// What the catalog has under a key.
    fn listed(&mut self, name: &Ident, key: String, env: &Env<'_>) -> Binding<Source> {
        let key = self.inside.and_then(|view| view.sources.get(&key)).cloned().unwrap_or(key);
        let Catalog { stored, streams, views, queries, .. } = self.catalog;
        if let Some(view) = queries.get(&key) {
            let rows = self.named_query(name, view)?;
            self.listed_key = Some(key);
            return Ok(Source::of(rows).named(&name.value));
        }
        let found = stored.get(&key).cloned().map(Table::Stored);
        let found = found.or_else(|| streams.get(&key).cloned().map(Table::Stream));
        let Some(found) = found.or_else(|| views.get(&key).cloned().map(Table::View)) else {
            let queries = env.queries().map(|(query, _)| &query.alias.name.value);
            let known = queries.chain(stored.keys()).chain(streams.keys()).chain(views.keys());
            let known = Vec::from_iter(known.map(String::as_str));
            return Err(match unknown("table", &name.value, &known, name.span) {
                Unprepared::Wrong(error) => Unprepared::NeedsTable(key, error),
                other => other,
            });
        };
        let table = self.place_of(&found);
        self.listed_key = Some(key);
        if let Table::View(view @ ViewTable { file: Some(file), .. }) = &found {
            let source = self.view_in_file(view, &Ident::with_span(name.span, file))?;
            return Ok(source.named(&name.value));
        }
        let copy = if let Table::View(view) = &found { view.copy.as_ref() } else { None };
        let (table, found) = match copy.and_then(|key| stored.get(key)).cloned().map(Table::Stored)
        {
            Some(copy) => (self.place_of(&copy), copy),
            None => (table, found),
        };
        let (mut scope, columns) =
            self.scan(found.fields().iter().map(|field| (&field.name, field.ty.plain())));
        let relation = match &found {
            Table::Stored(stored) => self.stored(stored, (table, columns), &mut scope),
            _ => Relation::Stored { table, columns },
        };
        Ok(Source::new(relation, scope).named(&name.value))
    }

    pub(super) fn scan<'n>(
        &mut self,
        columns: impl Iterator<Item = (&'n String, Type)>,
    ) -> (Scope, Vec<(ColumnId, usize)>) {
        let entries =
            columns.map(|(name, ty)| Entry::new(name, self.plan.scalars.declare(name, ty)));
        let scope = Scope(entries.collect());
        let places = scope.0.iter().map(|entry| entry.id).zip(0..).collect();
        (scope, places)
    }

    /// `reads` are those of the right side.
    fn join(
        &mut self,
        [mut left, mut right]: [Source; 2],
        reads: Vec<Read>,
        join: &Join,
        env: &Env<'_>,
    ) -> Binding<Source> {
        let at = || join.relation.span();
        let (kind, is_swapped, constraint) = kind_of(join)?;
        let is_lateral = (is_swapped || kind == JoinKind::Full) && depends(&reads, &left.relation);
        refuse(&[(is_lateral, "LATERAL in a right or full join")], at)?;
        self.found.has_wildcard |= *constraint == JoinConstraint::Natural;
        let shared = shared_columns(constraint, &left.scope, &right.scope, at)?;
        let mut scope = Scope([&left.scope.0[..], &right.scope.0].concat());
        let (mut conditions, mut above) = (Vec::new(), None);
        for (name, [l, r]) in &shared {
            let (l, r) = (self.read(*l), self.read(*r));
            let equal = self.compiler().compare(Comparison::Equal, l, r);
            conditions
                .push(equal.map_err(|why| mismatch(format!("column '{name}': {why}"), at()))?);
        }
        if let JoinConstraint::On(on) = constraint {
            let mut block = Block::new(self, &scope, env, "ON");
            if kind == JoinKind::Inner {
                let mut on = block.conditions(Some(on))?;
                conditions = std::mem::take(&mut on.plain);
                above = Some(on);
            } else {
                conditions =
                    block.match_conditions(on, [&mut left.relation, &mut right.relation])?;
            }
        }
        if !kind.has_pairs() {
            scope = left.scope;
        }
        let (kept, other) = (left.relation, right.relation);
        let (kept, other) = if is_swapped { (other, kept) } else { (kept, other) };
        let mut relation = Joined { kind, right: other, conditions, reads }.onto(kept);
        if let Some(above) = above {
            relation = above.apply(relation);
        }
        let mut source = Source::new(relation, scope);
        if kind.has_pairs() {
            let side = (kind != JoinKind::Full).then_some(usize::from(is_swapped));
            self.merge(&mut source, &shared, side).map_err(|why| wrong(why, at()))?;
        }
        Ok(source)
    }

    /// Puts one column first for each pair of `USING`: that of this side, or whichever is not null.
    fn merge(
        &mut self,
        source: &mut Source,
        shared: &[(String, [ColumnId; 2])],
        side: Option<usize>,
    ) -> Result<(), CompileError> {
        let (mut merged, mut computed) = (Vec::new(), Vec::new());
        for (name, pair) in shared {
            for entry in &mut source.scope.0 {
                entry.is_merged |= pair.contains(&entry.id);
            }
            let is_narrow = pair.iter().all(|column| self.narrow.contains(column));
            if let Some(side) = side {
                self.set_width(pair[side], is_narrow);
                merged.push(Entry::new(name, pair[side]));
                continue;
            }
            let [l, r] = pair.map(|column| self.read(column));
            let ty = self.common_type(&[l, r])?;
            let either = Op::Coalesce(self.converted(l, ty)?, self.converted(r, ty)?);
            let id = self.plan.scalars.declare(name, ty);
            self.set_width(id, is_narrow);
            computed.push((id, self.plan.scalars.program.apply(either, ty)));
            merged.push(Entry::new(name, id));
        }
        if !computed.is_empty() {
            let passed = self.plan.scalars.passed(source.relation.columns());
            source.relation = source.relation.take().project([passed, computed].concat());
        }
        source.scope.0.splice(..0, merged);
        Ok(())
    }
}

impl Block<'_, '_> {
    /// The conditions of a join that is not inner. Each subquery is joined to the side that it reads.
    fn match_conditions(
        &mut self,
        on: &Expr,
        [left, right]: [&mut Relation; 2],
    ) -> Binding<Vec<NodeId>> {
        let node = self.condition(on)?;
        let scalars = &self.binder.plan.scalars;
        for joined in std::mem::take(&mut self.joins) {
            let compared = scalars.columns_of(joined.conditions.iter().copied()).into_iter();
            let compared = compared.map(|column| Read { column, at: Span::empty() });
            let reads: Vec<_> = compared.chain(joined.reads.iter().copied()).collect();
            let side = match (depends(&reads, left), depends(&reads, right)) {
                (_, false) => &mut *left,
                (false, true) => &mut *right,
                (true, true) => {
                    let construct = "a subquery that reads both sides of an outer join";
                    return Err(unsupported(construct, on.span()));
                }
            };
            *side = joined.onto(side.take());
        }
        Ok(scalars.conjuncts(node))
    }
}

/// The kind of a join, whether its sides are swapped, and its condition.
fn kind_of(join: &Join) -> Binding<(JoinKind, bool, &JoinConstraint)> {
    use JoinOperator as Written;
    let Join { relation, global, join_operator } = join;
    let refused = |construct| Err(unsupported(construct, relation.span()));
    let (kind, is_swapped, constraint) = match join_operator {
        _ if *global => return refused("GLOBAL JOIN"),
        Written::CrossJoin(on @ JoinConstraint::None) => return Ok((JoinKind::Inner, false, on)),
        Written::Join(on) | Written::Inner(on) => (JoinKind::Inner, false, on),
        Written::Left(on) | Written::LeftOuter(on) => (JoinKind::Left, false, on),
        Written::Right(on) | Written::RightOuter(on) => (JoinKind::Left, true, on),
        Written::FullOuter(on) => (JoinKind::Full, false, on),
        Written::Semi(on) | Written::LeftSemi(on) => (JoinKind::Semi, false, on),
        Written::Anti(on) | Written::LeftAnti(on) => (JoinKind::Anti, false, on),
        Written::CrossJoin(_) => return refused("CROSS JOIN with a condition"),
        Written::RightSemi(_) => return refused("RIGHT SEMI JOIN"),
        Written::RightAnti(_) => return refused("RIGHT ANTI JOIN"),
        Written::CrossApply | Written::OuterApply => return refused("APPLY"),
        Written::AsOf { .. } => return refused("ASOF JOIN"),
        Written::StraightJoin(_) => return refused("STRAIGHT_JOIN"),
        Written::ArrayJoin | Written::LeftArrayJoin | Written::InnerArrayJoin => {
            return refused("ARRAY JOIN");
        }
    };
    if *constraint == JoinConstraint::None {
        return Err(wrong("JOIN needs ON or USING; CROSS JOIN gives all pairs", relation.span()));
    }
    Ok((kind, is_swapped, constraint))
}

/// The pairs of columns that `USING` or `NATURAL` compares.
fn shared_columns(
    constraint: &JoinConstraint,
    left: &Scope,
    right: &Scope,
    at: impl Fn() -> Span,
) -> Binding<Vec<(String, [ColumnId; 2])>> {
    let names: Vec<Ident> = match constraint {
        JoinConstraint::On(_) | JoinConstraint::None => Vec::new(),
        JoinConstraint::Using(names) => {
            let names = names.iter().map(|name| {
                let fail = || unsupported(format!("{name} in USING"), name.span());
                simple_name(name).cloned().ok_or_else(fail)
            });
            names.collect::<Binding<_>>()?
        }
        JoinConstraint::UsingAlias(_, alias) => {
            return Err(unsupported("an alias of USING", alias.span));
        }
        JoinConstraint::Natural => {
            let at = at();
            let names = left.of(None).into_iter().map(|entry| Ident::with_span(at, &entry.name));
            names
                .filter(|name| !matching(name, right.of(None), |entry| &entry.name).is_empty())
                .collect()
        }
    };
    let mut shared: Vec<(String, [ColumnId; 2])> = Vec::new();
    for name in names {
        let pair = [left.get(None, &name)?, right.get(None, &name)?];
        if shared.iter().any(|(_, other)| *other == pair) {
            return Err(wrong(format!("column '{}' is listed twice", name.value), name.span));
        }
        let entry = left.0.iter().find(|entry| entry.id == pair[0]);
        shared.push((entry.map_or(name.value, |entry| entry.name.clone()), pair));
    }
    Ok(shared)
}
