//! Binds the file patterns in `FROM`.

use cortado_formats::schema::FileTable;
use cortado_logical::{Files, Relation, ViewTable};
use cortado_types::{Choice, ColumnType, Settings, Type};
use sqlparser::ast::Ident;

use super::Binder;
use super::error::{Binding, wrong};
use super::from::Source;
use super::scope::Rows;
use crate::Unprepared;

impl Binder<'_> {
    /// The rows of a file, with the names and types of a view's columns.
    pub(super) fn view_in_file(&mut self, view: &ViewTable, file: &Ident) -> Binding<Source> {
        let source = self.files(file)?;
        let columns = view.columns.iter().map(|column| (column.name.clone(), Some(column.ty)));
        self.retyped(source, columns.collect(), file)
    }

    /// The rows with these names, and with the types that are given.
    fn retyped(
        &mut self,
        Source { relation, scope, .. }: Source,
        columns: Vec<(String, Option<Type>)>,
        file: &Ident,
    ) -> Binding<Source> {
        let mut values = Vec::new();
        for (entry, (name, ty)) in scope.0.iter().zip(columns) {
            let node = self.read(entry.id);
            let typed =
                |ty| self.under(Settings::default(), |this| this.converted_at(node, ty, file.span));
            values.push((name, ty.map_or(Ok(node), typed)?));
        }
        Ok(Source::of(self.projected(Rows::new(relation, Vec::new()), values)))
    }

    pub(super) fn files(&mut self, pattern: &Ident) -> Binding<Source> {
        let name = &pattern.value;
        let files = self.catalog.files.get(name);
        let files = files.ok_or_else(|| Unprepared::NeedsFiles(name.clone()))?;
        let mut typed = Vec::new();
        for (column, value) in &files.columns {
            let ty = value.get("type").unwrap_or(value).as_str().and_then(ColumnType::parse);
            let fail =
                || wrong(format!("column '{column}' has no known type: {value}"), pattern.span);
            let is_local = value.get(FileTable::LOCAL).is_some() && self.has(Choice::ExactResults);
            typed.push(match ty.ok_or_else(fail)?.0.ty {
                Type::Timestamp if is_local => (column, Type::LocalTimestamp),
                ty => (column, ty),
            });
        }
        let tables = &mut self.plan.files;
        let table = tables.iter().position(|known| known.name == *name).unwrap_or_else(|| {
            tables.push(Files { name: name.clone(), rows: files.rows });
            tables.len() - 1
        });
        let (scope, columns) = self.scan(typed.into_iter());
        let empty = columns.iter().filter(|(_, at)| files.columns[*at].1.get("empty").is_some());
        self.nulls.extend(empty.map(|(id, _)| *id));
        // `stores.csv` and `stores/*.csv` are both called `stores`.
        let mut stems = name.rsplit('/').filter_map(|part| part.split('.').next());
        let stem = stems.find(|stem| !stem.contains(['*', '?', '[', '{'])).unwrap_or_default();
        let source = Source::new(Relation::Files { table, columns }, scope);
        // Arrays and JSON are read as texts.
        let nested = Vec::from_iter(files.columns.iter().map(|(name, described)| {
            (name.clone(), described.get(FileTable::AS).and_then(|ty| nested_type(ty.as_str()?)))
        }));
        if nested.iter().all(|(_, ty)| ty.is_none()) {
            return Ok(source.named(stem));
        }
        Ok(self.retyped(source, nested, pattern)?.named(stem))
    }
}

/// The type that a column's key [`FileTable::AS`] names.
fn nested_type(name: &str) -> Option<Type> {
    match name.strip_suffix("[]") {
        Some(item) => Type::array_of(ColumnType::parse(item)?.0.ty),
        None => (name == "jsonb").then_some(Type::Json),
    }
}
