//! Expressions as text, for `EXPLAIN` and for errors.

use cortado_types::Type;
use cortado_types::wire::Cell;

use crate::function::{Function, RegexUse};
use crate::program::{Arithmetic, Comparison, NodeId, Op, Program};

/// Bytes after which a text ends with dots. Nodes are shared, so an expression may be far longer than its statement.
const SHOWN_BYTES: usize = 200;

impl Program {
    /// An expression, whose columns have these names.
    pub fn shown<'n>(&self, node: NodeId, name: &dyn Fn(usize) -> &'n str) -> String {
        let mut text = Vec::new();
        self.show((node, false), name, &mut text);
        let is_cut = text.len() > SHOWN_BYTES;
        text.truncate(SHOWN_BYTES);
        String::from_utf8_lossy(&text).into_owned() + if is_cut { "…" } else { "" }
    }

    fn show<'n>(
        &self,
        (node, is_operand): (NodeId, bool),
        name: &dyn Fn(usize) -> &'n str,
        out: &mut Vec<u8>,
    ) {
        if out.len() > SHOWN_BYTES {
            return;
        }
        let (op, ty) = (&self.nodes[node].op, self.ty(node).ty);
        let infix = |word: &str| match is_operand {
            true => ("(".to_owned(), format!(" {word} "), ")".to_owned()),
            false => (String::new(), format!(" {word} "), String::new()),
        };
        let call =
            |name: &str| (format!("{}(", name.to_lowercase()), ", ".to_owned(), ")".to_owned());
        let (before, between, behind) = match op {
            Op::Column(column) => return out.extend_from_slice(name(*column).as_bytes()),
            Op::Null => return out.extend_from_slice(b"null"),
            Op::Parameter(_) => return out.push(b'?'),
            Op::Number(number) => {
                return quoted_if(!ty.is_number() && ty != Type::Bool, out, |out| {
                    ty.write(*number, out)
                });
            }
            Op::Text(start, end) => {
                let value = Cell::Text(&self.literals[*start as usize..*end as usize]);
                return quoted_if(!ty.is_numeric(), out, |out| ty.write_cell(value, out));
            }
            Op::Call(Function::Relabel, inner) => {
                return self.show((inner[0], is_operand), name, out);
            }
            Op::Call(Function::Scalar(scalar) | Function::Regex(RegexUse::By(scalar)), _) => {
                call(scalar.name())
            }
            Op::Rescale(inner, _) | Op::Align(inner, _) | Op::Float(inner) => {
                return self.show((*inner, is_operand), name, out);
            }
            Op::Compare(comparison, ..) => infix(match comparison {
                Comparison::Less => "<",
                Comparison::LessEqual => "<=",
                Comparison::Equal => "=",
                Comparison::NotEqual => "<>",
                Comparison::GreaterEqual => ">=",
                Comparison::Greater => ">",
            }),
            Op::Arithmetic(arithmetic, ..) => infix(match arithmetic {
                Arithmetic::Add => "+",
                Arithmetic::Subtract => "-",
                Arithmetic::Multiply => "*",
                Arithmetic::Divide => "/",
                Arithmetic::Remainder => "%",
            }),
            Op::And(..) => infix("and"),
            Op::Or(..) => infix("or"),
            Op::Not(_) => call("not"),
            Op::IsNull(_) => call("is_null"),
            Op::DatePart(part, _) => call(&format!("{part:?}")),
            Op::DateOf(_) => call("date"),
            Op::TimeOf(_) => call("time"),
            Op::Coalesce(..) => call("coalesce"),
            Op::Call(Function::RoundNumeric(..), _) => call("round"),
            Op::Call(Function::MayHold, _) => call("may_hold"),
            Op::Call(Function::Cast { .. }, _) => {
                ("cast(".to_owned(), String::new(), format!(" as {ty})"))
            }
            Op::Call(function, _) => {
                let variant = format!("{function:?}");
                call(variant.split(|c: char| !c.is_alphanumeric()).next().unwrap_or_default())
            }
        };
        out.extend_from_slice(before.as_bytes());
        let shown = if between.is_empty() { 1 } else { usize::MAX };
        for (at, operand) in op.operands().into_iter().take(shown).enumerate() {
            out.extend(between.bytes().filter(|_| at > 0));
            self.show((operand, before.len() <= 1), name, out);
        }
        out.extend_from_slice(behind.as_bytes());
    }
}

fn quoted_if(has_quotes: bool, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let quote = has_quotes.then_some(b'\'');
    out.extend(quote);
    write(out);
    out.extend(quote);
}
