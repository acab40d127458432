//! Compiles `SIMILAR TO`, and PostgreSQL's functions with regular expressions.

use cortado_types::Type;
use sqlparser::ast::Expr;

use super::check;
use crate::call::counted;
use crate::compile::{Compiled, Compiler};
use crate::function::{RegexUse, Scalar};
use crate::matcher::Extra;
use crate::pattern::similar;

impl Compiler<'_> {
    /// Compiles a call of a kernel that gets the text, the pattern and the whole numbers.
    pub(crate) fn regex_search(
        &mut self,
        name: &str,
        args: &[&Expr],
        kernel: &str,
        extras: &[Extra],
    ) -> Compiled {
        counted(name, args, 2, 2 + extras.len())?;
        let (text, mut flags, mut numbers) = (self.text(name, args[0])?, None, Vec::new());
        for (at, extra) in extras.iter().enumerate() {
            match (extra, args.get(2 + at).copied()) {
                (Extra::Flags, given) => flags = given,
                (Extra::Whole(_), Some(given)) => numbers.push(self.whole(name, given)?),
                (Extra::Whole(default), None) => numbers.push(self.integer(*default)),
            }
        }
        let kernel = Scalar::named(kernel).expect("the registry has it");
        match self.regex(args[1], flags, false)? {
            None => Ok(self.null(kernel.gives())),
            Some(regex) if regex.all => Err(format!("'{name}' does not take the flag g").into()),
            Some(regex) => self.regex_call(RegexUse::By(kernel), text, &regex, &numbers),
        }
    }

    /// Compiles `substring(x from 'pattern')`: the first group of the first match.
    pub(crate) fn matched_part(&mut self, text: &Expr, pattern: &Expr) -> Compiled {
        self.regex_search("substring", &[text, pattern], "match_part", &[Extra::Whole(1); 3])
    }

    /// Compiles `x similar to 'pattern'`.
    pub(crate) fn similar(
        &mut self,
        text: &Expr,
        pattern: &Expr,
        escape: Option<&Expr>,
    ) -> Compiled {
        self.only_in_sql("SIMILAR TO")?;
        let text = self.text("similar to", text)?;
        let escape =
            escape.map_or(Ok(Some("\\".to_owned())), |escape| self.known_text(escape, "escape"))?;
        let Some((pattern, escape)) = self.known_text(pattern, "pattern")?.zip(escape) else {
            return Ok(self.null(Type::Bool));
        };
        if escape.chars().count() > 1 {
            return Err(format!("'{escape}' is no escape; expected one character").into());
        }
        let pattern = similar::to_regex(&pattern, escape.chars().next())?;
        let regex = check(self.program, &pattern, "s", true)?;
        self.regex_call(RegexUse::Matches, text, &regex, &[])
    }
}
