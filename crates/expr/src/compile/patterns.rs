//! Compiles `like` and the operators and functions with regular expressions.

mod searches;

use cortado_types::{Choice, ColumnType, Type};
use sqlparser::ast::{BinaryOperator, Expr};

use super::{Compiled, Compiler};
use crate::call::{optional, text_literal};
use crate::case::lower_char;
use crate::constant::Constant;
use crate::error::CompileError;
use crate::function::{Function, RegexUse};
use crate::matcher;
use crate::pattern::Pattern;
use crate::program::{NodeId, Op, Program};

/// Longest regular expression, in bytes.
const REGEX_BYTES: usize = 1_024;
/// Most calls with a regular expression in a program. It bounds their memory.
const REGEXES: usize = 64;

/// A checked regular expression.
struct Checked {
    /// With its flags.
    pattern: String,
    /// The whole match counts as one.
    groups: usize,
    /// Whether it has the flag `g`.
    all: bool,
}

impl Compiler<'_> {
    /// Compiles `x like 'pattern'`. `ilike` compares the lower case of both.
    pub(super) fn like(
        &mut self,
        text: &Expr,
        pattern: &Expr,
        escape: Option<&Expr>,
        any_case: bool,
    ) -> Compiled {
        let name = if any_case { "ilike" } else { "like" };
        let change: fn(char) -> char = if any_case { lower_char } else { |character| character };
        let text = self.text(name, text)?;
        let text = self.lower_if(any_case, text);
        let escape = match escape {
            None => self.program.has(Choice::LikeEscape).then_some('\\'),
            Some(escape) if text_literal(escape) == Some("") && self.program.is_corrected() => None,
            Some(escape) => {
                let Some(given) = self.known_text(escape, "escape")? else {
                    return Ok(self.null(Type::Bool));
                };
                let only = given
                    .parse()
                    .map_err(|_| format!("{escape} is no escape; expected one character"))?;
                Some(change(only))
            }
        };
        let known = if let Some(literal) = text_literal(pattern) {
            literal.to_owned()
        } else {
            self.newer("like with a pattern that is no literal");
            let pattern = self.text(name, pattern)?;
            let Some(Constant::Text(known)) = self.known_value(pattern) else {
                let operands = [text, self.lower_if(any_case, pattern)];
                return Ok(self.call(Function::Like(escape), Type::Bool, &operands, true));
            };
            known
        };
        let pattern: String = known.chars().map(change).collect();
        Pattern::new(&pattern, escape)?;
        let pattern = self.text_literal(&pattern);
        Ok(self.call(Function::Like(escape), Type::Bool, &[text, pattern], false))
    }

    fn lower_if(&mut self, lower: bool, text: NodeId) -> NodeId {
        if lower { self.kernel("lower", &[text]) } else { text }
    }

    /// Compiles `~`, `~*`, `!~` and `!~*`.
    pub(super) fn regex_operator(
        &mut self,
        text: &Expr,
        op: &BinaryOperator,
        pattern: &Expr,
    ) -> Compiled {
        let name = op.to_string();
        self.newer(&name);
        let text = self.text(&name, text)?;
        let flags = if name.ends_with('*') { "i" } else { "" };
        let Some(pattern) = self.known_text(pattern, "regular expression")? else {
            return Ok(self.null(Type::Bool));
        };
        let regex = check(self.program, &pattern, flags, false)?;
        let node = self.regex_call(RegexUse::Matches, text, &regex, &[])?;
        Ok(self.negate_if(name.starts_with('!'), node))
    }

    /// Compiles `regexp_matches(x, pattern, flags)`; with `full`, the match must be the whole text.
    pub(crate) fn regex_matches(&mut self, name: &str, args: &[&Expr], full: bool) -> Compiled {
        if name == "regexp_matches" && self.program.has(Choice::Functions) {
            return Err(
                "PostgreSQL's regexp_matches is not supported; write regexp_like or regexp_match"
                    .into(),
            );
        }
        let ([text, pattern], [flags]) = optional(name, args)?;
        let text = self.text(name, text)?;
        let Some(regex) = self.regex(pattern, flags, full)? else {
            return Ok(self.null(Type::Bool));
        };
        self.regex_call(RegexUse::Matches, text, &regex, &[])
    }

    /// Compiles `regexp_extract(x, pattern, group, flags)`.
    pub(crate) fn regex_extract(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        let ([text, pattern], [group, flags]) = optional(name, args)?;
        let text = self.text(name, text)?;
        let group = group.map_or(Ok(Some(0)), |group| self.known_whole(group, name))?;
        let (Some(regex), Some(group)) = (self.regex(pattern, flags, false)?, group) else {
            return Ok(self.null(Type::Text));
        };
        let known = usize::try_from(group).ok().filter(|group| *group < regex.groups);
        let group = known.ok_or_else(|| {
            format!("{pattern} has no group {group}; expected 0 to {}", regex.groups - 1)
        })?;
        self.regex_call(RegexUse::Extract(group), text, &regex, &[])
    }

    /// Compiles `regexp_replace(x, pattern, replacement, flags)`.
    pub(crate) fn regex_replace(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        let ([text, pattern, replacement], [flags]) = optional(name, args)?;
        let (text, replacement) = (self.text(name, text)?, self.text(name, replacement)?);
        let Some(regex) = self.regex(pattern, flags, false)? else {
            return Ok(self.null(Type::Text));
        };
        self.regex_call(RegexUse::Replace { all: regex.all }, text, &regex, &[replacement])
    }

    /// `None` if the pattern or the flags are null.
    fn regex(
        &mut self,
        pattern: &Expr,
        flags: Option<&Expr>,
        full: bool,
    ) -> Result<Option<Checked>, CompileError> {
        let pattern = self.known_text(pattern, "regular expression")?;
        let flags = flags
            .map_or(Ok(Some(String::new())), |flags| self.known_text(flags, "list of flags"))?;
        let Some((pattern, flags)) = pattern.zip(flags) else { return Ok(None) };
        check(self.program, &pattern, &flags, full).map(Some)
    }

    fn regex_call(
        &mut self,
        purpose: RegexUse,
        text: NodeId,
        regex: &Checked,
        more: &[NodeId],
    ) -> Compiled {
        let mut operands = vec![text, self.text_literal(&regex.pattern)];
        operands.extend(more);
        let (ty, fails) = match purpose {
            RegexUse::Matches => (Type::Bool, false),
            RegexUse::By(kernel) => (kernel.gives(), !(kernel.entry().is_total)(&Op::Null)),
            _ => (Type::Text, false),
        };
        let op = Op::Call(Function::Regex(purpose), operands.into());
        let fails = fails || self.program.passes_errors(&op);
        // It is added also if it is a constant, so that it counts.
        let call = self.program.add(op, ColumnType { ty, nullable: true }, fails);
        if self.program.regexes() > REGEXES {
            let message =
                format!("a query has at most {REGEXES} regular expressions; join some with |");
            return Err(message.into());
        }
        Ok(call)
    }
}

/// Checks a regular expression, and writes its flags into it.
fn check(
    program: &mut Program,
    written: &str,
    flags: &str,
    full: bool,
) -> Result<Checked, CompileError> {
    if written.len() > REGEX_BYTES {
        return Err(format!("a regular expression has at most {REGEX_BYTES} bytes").into());
    }
    let mut pattern = if program.has(Choice::Functions) { "(?s)" } else { "" }.to_owned();
    for flag in flags.chars() {
        pattern.push_str(match flag {
            'i' => "(?i)",
            'c' => "(?-i)",
            's' => "(?s)",
            'g' => "",
            _ => {
                return Err(format!(
                    "'{flag}' is no flag of a regular expression; expected i, c, s or g"
                )
                .into());
            }
        });
    }
    pattern.push_str(written);
    let mut compile = |pattern: &str| {
        if !program.checked.contains_key(pattern) {
            let regex = matcher::Regex::new(pattern)
                .map_err(|why| format!("'{written}' is no regular expression: {why}"))?;
            program.checked.insert(pattern.to_owned(), regex.groups());
        }
        Ok::<_, CompileError>(program.checked[pattern])
    };
    let groups = compile(&pattern)?;
    if full {
        pattern = format!(r"\A(?:{pattern})\z");
        compile(&pattern)?;
    }
    Ok(Checked { pattern, groups, all: flags.contains('g') })
}
