//! Checks that each flow of the router fits a screen.

use syn::spanned::Spanned;
use syn::visit::Visit;
use syn::{Expr, ImplItemFn, Stmt};

use crate::modules::Tree;

/// Most lines between the braces of a function.
const FLOW_LINES: usize = 25;
/// Most lines of an arm of a table, which is a function that is one `match`.
const ARM_LINES: usize = 6;

/// Lists the functions of the router that are too long.
pub(crate) fn wrong(tree: &Tree) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in (0..tree.files.len()).filter(|file| tree.name(*file).starts_with("router")) {
        let mut long = Long::default();
        tree.files[file].items.iter().for_each(|item| long.visit_item(item));
        wrong
            .extend(long.0.iter().map(|long| format!("cortado-core: {}: {long}", tree.name(file))));
    }
    wrong
}

#[derive(Default)]
struct Long(Vec<String>);

impl Visit<'_> for Long {
    fn visit_impl_item_fn(&mut self, function: &ImplItemFn) {
        self.0.extend(too_long(function));
    }
}

fn too_long(function: &ImplItemFn) -> Option<String> {
    let (name, body) = (&function.sig.ident, lines(&function.block).saturating_sub(2));
    match &function.block.stmts[..] {
        _ if body <= FLOW_LINES => None,
        // A constructor has a line for each field.
        [Stmt::Expr(Expr::Struct(_), None)] => None,
        [Stmt::Expr(Expr::Match(table), None)] => {
            let arm = table.arms.iter().find(|arm| lines(arm) > ARM_LINES)?;
            let line = arm.span().start().line;
            Some(format!("the arm of {name} in line {line} has more than {ARM_LINES} lines"))
        }
        _ => Some(format!("{name} has {body} lines, at most {FLOW_LINES} are allowed")),
    }
}

fn lines(code: &impl Spanned) -> usize {
    code.span().end().line - code.span().start().line + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_long(body: &str) -> bool {
        let function = syn::parse_str(&format!("fn flow() {{\n{body}}}")).unwrap();
        too_long(&function).is_some()
    }

    #[test]
    fn only_a_table_of_short_arms_may_be_longer_than_a_flow() {
        let calls = |count| "call();\n".repeat(count);
        assert!(!is_long(&calls(FLOW_LINES)));
        assert!(is_long(&calls(FLOW_LINES + 1)));
        let table = |lines: usize| {
            let arms = format!("A => {{\n{}}}\n", calls(lines - 2)).repeat(10);
            format!("match input {{\n{arms}}}\n")
        };
        assert!(!is_long(&table(ARM_LINES)));
        assert!(is_long(&table(ARM_LINES + 1)));
        assert!(is_long(&(calls(1) + &table(ARM_LINES))));
    }
}
