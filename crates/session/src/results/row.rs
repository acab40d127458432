//! Reads the rows of a result one by one, from its typed columns or from its file.

use std::io::{self, BufRead};
use std::sync::Arc;

use cortado_engine::csv::{ResultRow, ResultRows};
use cortado_engine::{ResultValue, TypedRows};

/// A row of a result.
#[derive(Clone, Copy)]
pub struct Row<'r>(Form<'r>);

#[derive(Clone, Copy)]
enum Form<'r> {
    Typed(&'r TypedRows, usize),
    Spelled(&'r ResultRow),
}

impl<'r> Row<'r> {
    /// The value of a column; `None` is null.
    #[must_use]
    #[inline(always)]
    pub fn value(self, column: usize) -> Option<ResultValue<'r>> {
        match self.0 {
            Form::Typed(rows, row) => rows.value(row, column),
            Form::Spelled(row) => row.get(column).map(ResultValue::Spelled),
        }
    }
}

/// Where the next row is.
pub(crate) enum Cursor<'r> {
    Typed { rows: Arc<TypedRows>, next: usize, texts: ResultRow },
    File { file: Box<dyn BufRead + Send + 'r>, rows: ResultRows },
}

impl<'r> Cursor<'r> {
    pub(crate) fn of_typed(rows: &Arc<TypedRows>) -> Self {
        Self::Typed { rows: Arc::clone(rows), next: 0, texts: ResultRow::default() }
    }

    /// Begins behind the header.
    pub(crate) fn of_file(mut file: Box<dyn BufRead + Send + 'r>) -> io::Result<Self> {
        let mut rows = ResultRows::default();
        rows.read(&mut file)?;
        Ok(Self::File { file, rows })
    }

    #[inline]
    pub(crate) fn next_row(&mut self) -> io::Result<Option<Row<'_>>> {
        Ok(match self {
            Self::Typed { rows, next, .. } => {
                advance(next, rows).map(|row| Row(Form::Typed(rows, row)))
            }
            Self::File { file, rows } => rows.read(file)?.map(|row| Row(Form::Spelled(row))),
        })
    }

    pub(crate) fn shrink(&mut self) {
        match self {
            Self::Typed { texts, .. } => *texts = ResultRow::default(),
            Self::File { rows, .. } => *rows = ResultRows::default(),
        }
    }

    /// The texts of the next row.
    pub(crate) fn next_texts(&mut self) -> io::Result<Option<&ResultRow>> {
        match self {
            Self::Typed { rows, next, texts } => Ok(advance(next, rows).map(|row| {
                let values = (0..rows.width()).map(|column| rows.value(row, column));
                texts.fill(values, ResultValue::write);
                &*texts
            })),
            Self::File { file, rows } => rows.read(file),
        }
    }
}

fn advance(next: &mut usize, rows: &TypedRows) -> Option<usize> {
    (*next < rows.rows()).then(|| std::mem::replace(next, *next + 1))
}
