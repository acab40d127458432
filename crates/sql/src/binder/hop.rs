//! Binds `hop(table, time, slide, size)`: each row once for every sliding window that holds its time.
//!
//! The windows are `size / slide` grids of tumbling windows whose origins are one slide apart. So the rows are joined with
//! these origins, and `date_bin` does the rest.

use cortado_expr::BIN_ORIGIN;
use cortado_logical::{JoinKind, Relation};
use cortado_types::{Type, instant};
use sqlparser::ast::{Expr, FunctionArg, FunctionArgExpr, Ident, Spanned, TableFunctionArgs};
use sqlparser::tokenizer::Span;

use super::Binder;
use super::error::{Binding, wrong};
use super::expression::Block;
use super::scope::{Entry, Env, Scope, matching};

/// Most windows that hold one time.
const OVERLAP: i128 = 200;

/// The arguments of `hop`.
pub(super) struct Hop<'q> {
    pub(super) schema: Option<&'q Ident>,
    pub(super) table: Ident,
    time: &'q Expr,
    slide: &'q Expr,
    size: &'q Expr,
}

impl<'q> Hop<'q> {
    pub(super) fn of(
        TableFunctionArgs { args, settings }: &'q TableFunctionArgs,
        at: Span,
    ) -> Binding<Self> {
        let plain = |arg: &'q FunctionArg| match arg {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr),
            _ => None,
        };
        let read = || {
            let args: Vec<_> = args.iter().map(plain).collect::<Option<_>>()?;
            let [table, time, slide, size] = args.try_into().ok().filter(|_| settings.is_none())?;
            let mut schema = None;
            let table = match table {
                Expr::CompoundIdentifier(parts) if parts.len() == 2 => {
                    schema = parts.first();
                    parts[1].clone()
                }
                Expr::Identifier(name) => name.clone(),
                Expr::Value(pattern) => {
                    let text = pattern.value.clone().into_string()?;
                    Ident::with_quote_and_span('\'', pattern.span, text)
                }
                _ => return None,
            };
            Some(Self { schema, table, time, slide, size })
        };
        let message = "hop takes a table, its time, the slide and the size, as in hop(usage, time, INTERVAL '5 minutes', INTERVAL '1 hour')";
        read().ok_or_else(|| wrong(message, at))
    }
}

impl Binder<'_> {
    /// The rows of a table with `window_start` and `window_end`, which its scope gets, too.
    pub(super) fn hop(
        &mut self,
        hop: &Hop<'_>,
        rows: Relation,
        scope: &mut Scope,
    ) -> Binding<Relation> {
        let mut block = Block::new(self, scope, &Env::Root, "hop");
        let (time, is_plain) = (block.value(hop.time)?, block.joins.is_empty());
        if !is_plain
            || !matches!(self.ty(time), Type::Date | Type::Timestamp | Type::LocalTimestamp)
        {
            let message = format!("'{}' is no timestamp or date of the table", hop.time);
            return Err(wrong(message, hop.time.span()));
        }
        let mut width = |expr: &Expr| {
            let width =
                self.compiler().width("hop", expr).map_err(|why| wrong(why, expr.span()))?;
            width.ok_or_else(|| wrong("an interval of hop can't be null", expr.span()))
        };
        let (slide, size) = (width(hop.slide)?, width(hop.size)?);
        if size % slide != 0 || size / slide > OVERLAP {
            let message = format!(
                "the size of a window must be 1 to {OVERLAP} whole slides; hop takes the slide first, then the size"
            );
            return Err(wrong(message, hop.size.span()));
        }
        let mut origins = Vec::new();
        for grid in 0..size / slide {
            let origin = instant::from_nanos(BIN_ORIGIN + grid * slide);
            let origin = origin.ok_or_else(|| wrong("the window is too long", hop.size.span()))?;
            origins.push(vec![self.constant(origin.into(), Type::Timestamp)]);
        }
        let origin = self.plan.scalars.declare("origin", Type::Timestamp);
        let (mut columns, read) = (self.plan.scalars.passed(rows.columns()), self.read(origin));
        let ends = self.compiler().bin_ends(size, time, read);
        for (name, node) in ["window_start", "window_end"].into_iter().zip(ends) {
            if !matching(&Ident::new(name), &scope.0, |entry| &entry.name).is_empty() {
                let message =
                    format!("the table has a column '{name}' already; rename it in a WITH query");
                return Err(wrong(message, hop.table.span));
            }
            let table = scope.0.first().map(|entry| entry.table.clone()).unwrap_or_default();
            let id = self.plan.scalars.declare(name, self.ty(node));
            scope.0.push(Entry { table, ..Entry::new(name, id) });
            columns.push((id, node));
        }
        let rows = rows.filter(vec![self.plan.scalars.is_not_null(time)]);
        let origins = Relation::Values { columns: vec![origin], rows: origins };
        Ok(rows.join(JoinKind::Inner, origins, Vec::new()).project(columns))
    }
}
