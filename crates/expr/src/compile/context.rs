//! Compiles `now()` and the other functions that read the session. Each becomes a literal.

use cortado_types::{Context, Element, SqlState, Type, array, instant};
use sqlparser::ast::Expr;

use super::{Compiled, Compiler};
use crate::call::{exactly, whole_literal};
use crate::error::CompileError;
use crate::generic::Parameters;
use crate::program::{NodeId, Op};

/// The name that marks a call whose effect is over.
pub const PERFORMED: &str = "\0";

impl Compiler<'_> {
    pub(super) fn context(&mut self, name: &str) -> Result<Context, CompileError> {
        let is_corrected = self.program.is_corrected();
        self.program.remarks.context.clone().filter(|_| is_corrected).ok_or_else(|| {
            self.program.remarks.needs_context = is_corrected;
            Self::volatile(name)
        })
    }

    /// The error for a function whose result would differ between nodes and between attempts.
    pub(super) fn volatile(name: &str) -> CompileError {
        CompileError::unsupported(format!(
            "'{name}' is not supported, because a result must be the same whenever it is computed; write the value, or pass it as a parameter"
        ))
    }

    pub(crate) fn now(&mut self, name: &str, args: &[&Expr], ty: Type) -> Compiled {
        if let ([digits], true) = (args, ty.is_timestamp())
            && let Some(digits @ 0..=6) = whole_literal(digits)
        {
            return self.now(name, &[], ty).map(|now| self.rounded_time(now, digits as u8));
        }
        exactly::<0>(name, args)?;
        if self.program.remarks.is_generic {
            let node = self.program.parameter(Parameters::NOW, Type::Timestamp);
            return self.convert(node, ty);
        }
        let now = instant::from_nanos(i128::from(self.context(name)?.now_us) * 1_000)
            .ok_or("the clock is wrong")?;
        let node = self.program.apply(Op::Number(now.into()), Type::Timestamp);
        self.convert(node, ty)
    }

    /// A function without arguments that says something about the session.
    pub(crate) fn fact(
        &mut self,
        name: &str,
        args: &[&Expr],
        text: fn(Context) -> String,
    ) -> Compiled {
        exactly::<0>(name, args)?;
        self.context(name).map(|context| self.text_literal(&text(context)))
    }

    /// Compiles `token_subject()`, which a generic plan leaves open.
    pub(crate) fn subject(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        exactly::<0>(name, args)?;
        self.program.remarks.subject_calls += 1;
        let subject = match self.program.remarks.is_generic {
            true if self.program.remarks.has_subject => {
                return Ok(self.program.parameter(Parameters::SUBJECT, Type::Text));
            }
            true => None,
            false => self.context(name)?.subject,
        };
        Ok(self.text_or_null(subject))
    }

    pub(crate) fn current_schema(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        exactly::<0>(name, args)?;
        let first = self.schemas(name)?.into_iter().next();
        Ok(self.text_or_null(first))
    }

    pub(crate) fn current_schemas(&mut self, name: &str, [with_system]: [&Expr; 1]) -> Compiled {
        let all = [vec!["pg_catalog".to_owned()], self.schemas(name)?].concat();
        let [with, without] = [0, 1].map(|from| {
            let names = array::of(all[from..].iter().map(|schema| Some(&**schema)));
            self.program.bytes(&names, Type::Array(Element::Text))
        });
        self.truth(with_system).map(|with_system| self.choose(with_system, with, without))
    }

    fn schemas(&mut self, name: &str) -> Result<Vec<String>, CompileError> {
        Ok(self.context(name)?.schemas.unwrap_or_else(|| vec!["public".to_owned()]))
    }

    fn text_or_null(&mut self, text: Option<String>) -> NodeId {
        match text {
            Some(text) => self.text_literal(&text),
            None => self.null(Type::Text),
        }
    }

    /// Compiles a call whose effect the session has had. Its last arguments are [`PERFORMED`] and its value.
    pub(crate) fn performed(
        &mut self,
        name: &str,
        args: &[&Expr],
        takes: &[Type],
        gives: Type,
    ) -> Compiled {
        match (args, name) {
            ([given @ .., Expr::Identifier(mark), value], _) if mark.value == PERFORMED => {
                // They may be parameters, or aggregates.
                for (arg, ty) in given.iter().zip(takes) {
                    self.argument(arg, *ty)?;
                }
                self.expression(value).and_then(|value| self.convert(value, gives))
            }
            (_, "set_config") => self.unchanged_setting(name, exactly(name, args)?),
            ([], "pg_advisory_unlock_all") => Ok(self.text_literal("")),
            _ => Err(CompileError::unsupported(format!(
                "'{name}' can't stand here; docs/reference/constraints.md and postgres.md say where it can"
            ))),
        }
    }

    /// Compiles a `set_config` that can change no setting, so the value must be the current one.
    fn unchanged_setting(&mut self, name: &str, [wanted, value, _]: [&Expr; 3]) -> Compiled {
        let current = self.setting(name, [wanted])?;
        let value = self.known_text(value, "value")?;
        if value.is_some_and(|value| self.text_literal(&value) != current) {
            return Err(CompileError::unsupported(format!(
                "'{name}' changes a setting only as an item of the outermost SELECT"
            )));
        }
        Ok(current)
    }

    pub(crate) fn setting(&mut self, name: &str, [wanted]: [&Expr; 1]) -> Compiled {
        let Some(wanted) = self.known_text(wanted, "setting")? else {
            return Ok(self.null(Type::Text));
        };
        let Some(value) = self.context(name)?.variables.remove(&wanted.to_lowercase()) else {
            let message = format!("there is no setting '{wanted}'; SHOW ALL lists them");
            return Err(CompileError::coded(SqlState::UNDEFINED_OBJECT, message));
        };
        Ok(self.text_literal(&value))
    }
}
