//! Compiles calls by the entries of the registry.

use cortado_types::{Choice, Type};
use sqlparser::ast::{Expr, Function as Call};

use super::{Compiled, Compiler};
use crate::aggregate::AggregateKind;
use crate::call::{counted, exactly, plain_arguments};
use crate::error::inapplicable;
use crate::function::{Function, Scalar};
use crate::program::NodeId;
use crate::registry::{Form, function_names};
use crate::suggestion::nearest;
use crate::unit;

/// The functions that rules 1 know, beside the parts of times.
const OF_RULES_1: &str = "abs coalesce concat date date_diff date_part date_trunc exp greatest least left length ln \
                          lower ltrim nullif replace right round rtrim sqrt time upper year_half year_month";
/// Functions whose result would differ between nodes and between attempts.
const VOLATILE: &str = "clock_timestamp random uuid gen_random_uuid";
/// Aggregates of other databases. They are no slips of the pen, so they get no suggestion.
const UNSUPPORTED: &str = "group_concat list listagg";

impl Compiler<'_> {
    pub(super) fn function(&mut self, call: &Call) -> Compiled {
        let name = &*call.name.to_string().to_ascii_lowercase();
        let name = name
            .strip_prefix("pg_catalog.")
            .filter(|_| self.program.is_corrected())
            .unwrap_or(name);
        if VOLATILE.split(' ').any(|volatile| volatile == name) {
            return Err(Self::volatile(name));
        }
        let is_known = || !self.is_query() || Scalar::named(name).is_some();
        let args = plain_arguments(call)
            .map_err(|why| if is_known() { why } else { self.unknown(name).into() })?;
        if unit::part(name).is_none() && !OF_RULES_1.split(' ').any(|known| known == name) {
            self.newer(name);
        }
        match Scalar::named(name).filter(|scalar| scalar.is_public()) {
            Some(scalar) => self.scalar(scalar, name, &args),
            // Parts also have plurals and short names.
            None if unit::part(name).is_some() => self.extract(name, exactly::<1>(name, &args)?[0]),
            None if AggregateKind::named(name).is_some() => {
                Err(format!("'{name}' belongs into 'aggregates'").into())
            }
            None => Err(self.unknown(name).into()),
        }
    }

    fn scalar(&mut self, scalar: Scalar, name: &str, args: &[&Expr]) -> Compiled {
        if scalar.is_newer() {
            self.only_in_sql(&format!("'{name}'"))?;
        }
        if let ("power", [base, exponent], true) =
            (scalar.name(), args, self.program.has(Choice::Functions))
        {
            return self.raised(base, exponent);
        }
        let entry = scalar.entry();
        let takes = match entry.form {
            Form::Kernel { takes, .. } => takes,
            Form::Bound(bind) => return bind(self, name, args),
            Form::Rowwise(_) => {
                return self.arguments(args).and_then(|nodes| self.invoke(name, &nodes));
            }
            Form::Syntax => {
                return Err(format!(
                    "'{name}' has a syntax of its own; see docs/reference/functions.md"
                )
                .into());
            }
        };
        counted(name, args, takes.len() - usize::from(entry.default.is_some()), takes.len())?;
        let typed = args.iter().zip(takes).map(|(arg, ty)| self.typed_argument(name, arg, *ty));
        let mut nodes = typed.collect::<Result<Vec<_>, _>>()?;
        let default = entry.default.filter(|_| args.len() < takes.len());
        nodes.extend(default.map(|text| self.text_literal(text)));
        Ok(self.kernel(scalar.name(), &nodes))
    }

    /// Compiles an argument that must have this type.
    pub(super) fn typed_argument(&mut self, name: &str, arg: &Expr, wanted: Type) -> Compiled {
        let node = match wanted {
            Type::Text => self.text(name, arg)?,
            Type::Int => self.whole(name, arg)?,
            Type::Float => self.numeric(name, arg).and_then(|node| self.float(node))?,
            _ => self.argument(arg, wanted)?,
        };
        match self.ty(node) {
            ty if ty == wanted => Ok(node),
            ty => inapplicable(name, ty, &format!("{wanted:#}")),
        }
    }

    /// Calls a kernel of the registry with operands of the types that it takes.
    pub fn kernel(&mut self, name: &str, operands: &[NodeId]) -> NodeId {
        let scalar = Scalar::named(name).expect("the registry has it");
        let is_total = operands
            .last()
            .is_none_or(|last| (scalar.entry().is_total)(&self.program.nodes[*last].op));
        self.call(Function::Scalar(scalar), scalar.gives(), operands, !is_total)
    }

    fn unknown(&self, name: &str) -> String {
        if UNSUPPORTED.split(' ').any(|known| known == name) {
            return format!(
                "the aggregate '{name}' is not supported; SQL has string_agg and array_agg"
            );
        }
        let more = self.names.as_ref().map(|names| names.functions()).unwrap_or_default();
        match nearest(name, function_names().chain(more)) {
            Some(near) => format!("unknown function '{name}'; did you mean '{near}'?"),
            None => format!(
                "unknown function '{name}'; docs/reference/functions.md lists all functions"
            ),
        }
    }
}
