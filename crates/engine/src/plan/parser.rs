//! The state of the parser while it reads the queries of a plan.

use cortado_expr::{CompileError, Compiler, Program};
use cortado_formats::schema::TableSchema;
use cortado_formats::schema::document::Source;
use cortado_types::ColumnType;

use super::names;
use super::types::{Keying, Pipeline, Query};

/// Compiles queries into pipelines, keyings and the steps after them.
pub(super) struct QueryParser<'a> {
    pub(super) source: Source<'a>,
    pub(super) tables: &'a [TableSchema],
    pub(super) programs: Vec<Program>,
    pub(super) pipelines: Vec<Pipeline>,
    pub(super) keyings: Vec<Keying>,
    pub(super) queries: Vec<Query>,
}

pub(super) type Columns = Vec<(String, ColumnType)>;

/// Compiles an expression. If it is no SQL, names of columns may lack their quotes in it.
pub(super) fn with_names<T>(
    compiler: &mut Compiler<'_>,
    text: &str,
    compile: impl Fn(&mut Compiler<'_>, &str) -> Result<T, CompileError>,
) -> Result<T, CompileError> {
    compile(compiler, text).or_else(|error| {
        let quoted = names::quoted(text, compiler.columns.iter().map(|(name, _)| name.as_str()));
        compile(compiler, &quoted.ok_or(error)?)
    })
}
