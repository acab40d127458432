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
        let (Source { relation, scope, .. }, mut values) = (self.files(file)?, Vec::new());
        for (entry, column) in scope.0.iter().zip(&view.columns) {
            let node = self.read(entry.id);
            values.push((
                column.name.clone(),
                self.under(Settings::default(), |this| this.converted(node, column.ty))
                    .map_err(|why| wrong(why, file.span))?,
            ));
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
        Ok(self.with_nested(source, files, pattern)?.named(stem))
    }

    /// The rows with arrays and JSON in the place of their texts.
    fn with_nested(
        &mut self,
        source: Source,
        files: &FileTable,
        pattern: &Ident,
    ) -> Binding<Source> {
        let types = Vec::from_iter(
            files
                .columns
                .iter()
                .map(|(_, described)| nested_type(described.get(FileTable::AS)?.as_str()?)),
        );
        if types.iter().all(Option::is_none) {
            return Ok(source);
        }
        let (Source { relation, scope, .. }, mut values) = (source, Vec::new());
        for (entry, ty) in scope.0.iter().zip(types) {
            let text = self.read(entry.id);
            let typed = |ty| self.under(Settings::default(), |this| this.converted(text, ty));
            let node = ty.map_or(Ok(text), typed).map_err(|why| wrong(why, pattern.span))?;
            values.push((entry.name.clone(), node));
        }
        Ok(Source::of(self.projected(Rows::new(relation, Vec::new()), values)))
    }
}

/// The type that a column's key [`FileTable::AS`] names.
fn nested_type(name: &str) -> Option<Type> {
    match name.strip_suffix("[]") {
        Some(item) => Type::array_of(ColumnType::parse(item)?.0.ty),
        None => (name == "jsonb").then_some(Type::Json),
    }
}
