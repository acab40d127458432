//! What the registry says about a function.

use cortado_types::Type;
use sqlparser::ast::Expr;

use crate::arena::{Built, StringArena};
use crate::arguments::Arguments;
use crate::compile::{Compiled, Compiler};
use crate::program::Op;
use crate::signature::{ComputeRow, Param, Signature};

pub(super) type Compute = for<'a> fn(&Arguments<'a>, &mut StringArena<'a>) -> Built;
/// It gets the name that the call has, and its arguments.
type Bind = fn(&mut Compiler<'_>, &str, &[&Expr]) -> Compiled;

pub(crate) struct Entry {
    /// With blanks between them.
    names: &'static str,
    pub(crate) form: Form,
    /// The text that stands for a kernel's last argument, if a call may lack it.
    pub(crate) default: Option<&'static str>,
    /// Whether a kernel with this last argument has a value for every row.
    pub(crate) is_total: fn(&Op) -> bool,
}

pub(crate) enum Form {
    /// The types are fixed, and a null argument gives null.
    Kernel { takes: &'static [Type], gives: Type, compute: Compute },
    /// It is computed row by row, and its types may depend on its arguments.
    Rowwise(Signature),
    /// The types of the arguments or their constants choose the operations.
    Bound(Bind),
    /// The parser has a rule for it, and `compile/syntax.rs` compiles that.
    Syntax,
}

pub(super) const fn kernel(
    names: &'static str,
    takes: &'static [Type],
    gives: Type,
    compute: Compute,
) -> Entry {
    Entry { form: Form::Kernel { takes, gives, compute }, ..syntax(names) }
}

pub(super) const fn rowwise(
    names: &'static str,
    takes: &'static [Param],
    gives: Param,
    compute: ComputeRow,
) -> Entry {
    let signature =
        Signature { takes, gives, optional: 0, is_variadic: false, strict: usize::MAX, compute };
    Entry { form: Form::Rowwise(signature), ..syntax(names) }
}

pub(super) const fn bound(names: &'static str, bind: Bind) -> Entry {
    Entry { form: Form::Bound(bind), ..syntax(names) }
}

pub(super) const fn syntax(names: &'static str) -> Entry {
    Entry { names, form: Form::Syntax, default: None, is_total: |_| true }
}

impl Entry {
    pub(super) fn names(&self) -> impl Iterator<Item = &'static str> {
        self.names.split(' ')
    }

    pub(crate) const fn signature(&self) -> Signature {
        let Form::Rowwise(signature) = self.form else { unreachable!() };
        signature
    }

    pub(super) const fn fallible(self) -> Self {
        self.fallible_unless(|_| false)
    }

    pub(super) const fn fallible_unless(self, is_total: fn(&Op) -> bool) -> Self {
        Self { is_total, ..self }
    }

    pub(super) const fn optional(self, optional: usize) -> Self {
        Self { form: Form::Rowwise(Signature { optional, ..self.signature() }), ..self }
    }

    pub(super) const fn variadic(self) -> Self {
        let signature = Signature { optional: 1, is_variadic: true, ..self.signature() };
        Self { form: Form::Rowwise(signature), ..self }
    }

    /// The function sees the nulls in the arguments from this one on.
    pub(super) const fn nulls_from(self, strict: usize) -> Self {
        Self { form: Form::Rowwise(Signature { strict, ..self.signature() }), ..self }
    }

    pub(super) const fn last_defaults_to(self, text: &'static str) -> Self {
        Self { default: Some(text), ..self }
    }
}
