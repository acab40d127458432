//! Parses the tables of a query, and the condition on its groups.

use cortado_expr::{Compiler, Program, State};
use cortado_formats::schema::PlanError;
use cortado_formats::schema::document::Value;
use cortado_types::Type;

use super::parser::{Columns, QueryParser, with_names};
use super::types::{Having, LIST_LIMIT, NODES, Shape};

impl<'a> QueryParser<'a> {
    /// The tables that `from` names: one, or several with the same columns.
    pub(super) fn sources(&self, from: &Value<'a>) -> Result<Vec<usize>, PlanError> {
        let names = from.texts()?;
        if names.is_empty() || names.len() > LIST_LIMIT {
            return Err(from.error(format!("a query reads 1 to {LIST_LIMIT} tables")));
        }
        let mut tables = Vec::new();
        for name in &names {
            let table = self.table(name)?;
            let problem = if tables.contains(&table) {
                Some(format!("'{}' is named twice; its rows would count twice", name.text))
            } else {
                tables.first().and_then(|first| self.difference(*first, table))
            };
            if let Some(problem) = problem {
                return Err(self.source.error(name.offset, problem));
            }
            tables.push(table);
        }
        Ok(tables)
    }

    /// How the columns of two tables differ, apart from their order.
    fn difference(&self, first: usize, second: usize) -> Option<String> {
        let (first, second) = (&self.tables[first], &self.tables[second]);
        let pairs = [(first, second), (second, first)];
        pairs.iter().find_map(|(one, other)| {
            one.columns.iter().find_map(|column| {
                let same = other.columns.iter().find(|other| other.name == column.name);
                let found = match same {
                    Some(same) if same.ty == column.ty => return None,
                    Some(same) => format!("there it is {}", same.ty),
                    None => "there it is missing".to_owned(),
                };
                Some(format!(
                    "'{}' and '{}' have different columns: '{}' is {} in '{}', and {found}; tables of one \\
                     query need the same columns",
                    one.name, other.name, column.name, column.ty, one.name
                ))
            })
        })
    }

    /// Compiles `having` over the keys and aggregates of a query that reads these places of a pipeline.
    pub(super) fn having(
        &self,
        text: &Value<'a>,
        output: &str,
        columns: &Columns,
        (pipeline, places): (usize, &[usize]),
    ) -> Result<Having, PlanError> {
        let text = text.text()?;
        let mut columns = columns.clone();
        if let Shape::Groups { keys, aggregates } = &self.pipelines[pipeline].shape {
            for ((_, column), place) in columns.iter_mut().zip(places) {
                let state =
                    place.checked_sub(keys.len()).map(|at| aggregates[at].kind.rule().state);
                // A sum of whole numbers can have more than 64 bits.
                if state == Some(State::Sum) && column.ty == Type::Int {
                    column.ty = Type::Decimal(0);
                }
            }
        }
        let mut program = Program::default();
        let mut compiler =
            Compiler { table: output, columns: &columns, program: &mut program, names: None };
        let filter =
            with_names(&mut compiler, &text.text, |compiler, text| compiler.condition(text))
                .map_err(|message| self.source.error(text.offset, message))?;
        if program.nodes.len() > NODES {
            let message = format!("'having' has more than {NODES} different subexpressions");
            return Err(self.source.error(text.offset, message));
        }
        Ok(Having { program, filter })
    }
}
