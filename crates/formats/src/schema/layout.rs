//! The layout of a file: which fields hold a table's columns.

use std::borrow::Cow;
use std::sync::Arc;

use percent_encoding::percent_decode_str;

use crate::csv::ROW_END;

/// Why a header does not fit a table.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HeaderError {
    /// A needed column is missing.
    #[error("column '{column}' is missing; the header has: {}", found.join(", "))]
    Missing {
        /// The column.
        column: String,
        /// The columns of the header.
        found: Vec<String>,
    },
    /// A needed column occurs more than once.
    #[error("column '{0}' stands in the header twice")]
    Twice(String),
    /// No column has the needed name, and several differ from it by case and blanks only.
    #[error(
        "column '{column}' is missing, and these differ only by case and blanks: {}; name one of them \
         in the plan",
        found.join(", ")
    )]
    Ambiguous {
        /// The column.
        column: String,
        /// The columns of the header that are like it.
        found: Vec<String>,
    },
}

/// What Hive and Spark write in the name of a folder for null.
const NULL_FOLDER: &str = "__HIVE_DEFAULT_PARTITION__";

/// What all rows of a file have in a column that the file lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Filler {
    /// Null.
    Absent,
    /// The value of a folder `column=value` in its path, which may be null.
    Folder(Option<String>),
}

impl Filler {
    /// What the folders of a path say about a column. The innermost one counts.
    pub(super) fn of_folders(path: &str, column: &str) -> Self {
        let text =
            |encoded| percent_decode_str(encoded).decode_utf8().unwrap_or(Cow::Borrowed(encoded));
        let mut pairs = path.rsplit('/').skip(1).filter_map(|folder| folder.split_once('='));
        pairs.find(|(key, _)| is_like(column, &text(key))).map_or(Self::Absent, |(_, value)| {
            Self::Folder(
                (!value.is_empty() && value != NULL_FOLDER).then(|| text(value).into_owned()),
            )
        })
    }

    /// The value, unless it is null.
    #[must_use]
    pub fn text(&self) -> Option<&str> {
        match self {
            Self::Folder(value) => value.as_deref(),
            Self::Absent => None,
        }
    }
}

/// The fields of a file that hold a table's columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    /// Number of fields of every record.
    pub(crate) fields: usize,
    /// Number of those that the header names. The others must be empty.
    pub(crate) named: usize,
    /// Pairs of field and column, in the order of fields.
    pub(crate) wanted: Vec<(usize, usize)>,
    pub(crate) header: Arc<[String]>,
    fillers: Vec<(usize, Filler)>,
}

impl Layout {
    /// Pairs of field and column, in the order of fields.
    #[must_use]
    pub fn columns(&self) -> &[(usize, usize)] {
        &self.wanted
    }

    /// The columns that no field holds.
    #[must_use]
    pub fn fillers(&self) -> &[(usize, Filler)] {
        &self.fillers
    }

    /// Those of them that no folder names either.
    pub fn absent(&self) -> impl Iterator<Item = usize> {
        self.fillers
            .iter()
            .filter(|(_, filler)| *filler == Filler::Absent)
            .map(|(column, _)| *column)
    }

    /// The names of all fields.
    #[must_use]
    pub fn header(&self) -> &[String] {
        &self.header
    }

    /// Finds the columns with these names. With `has_ends`, [`ROW_END`] stands for a delimiter at the end of rows.
    /// `filler` says what stands in for a missing one, if anything may. A field that has one of the `known` names stands
    /// for no column that is only like it.
    pub(crate) fn bind(
        (columns, known): (&[&str], &[String]),
        (header, has_ends): (&Arc<[String]>, bool),
        filler: impl Fn(usize) -> Option<Filler>,
    ) -> Result<Self, HeaderError> {
        let (mut wanted, mut fillers) = (Vec::with_capacity(columns.len()), Vec::new());
        let columns = if header.is_empty() { &[][..] } else { columns };
        for (index, column) in columns.iter().enumerate() {
            match place(column, header, known) {
                Ok(field) => wanted.push((field, index)),
                Err(missing @ HeaderError::Missing { .. }) => {
                    fillers.push((index, filler(index).ok_or(missing)?))
                }
                Err(other) => return Err(other),
            }
        }
        // Two columns that are like one field of the header would both read it.
        for (at, (field, index)) in wanted.iter().enumerate() {
            if let Some((_, other)) = wanted[..at].iter().find(|(other, _)| other == field) {
                let name = |index: usize| columns[index].to_owned();
                let column =
                    if header[*field] == name(*index) { name(*other) } else { name(*index) };
                return Err(HeaderError::Missing { column, found: named(header) });
            }
        }
        wanted.sort_unstable();
        let needed = wanted.last().map_or(1, |(field, _)| field + 1);
        let ends = header
            .iter()
            .skip(needed)
            .rev()
            .take_while(|name| has_ends && *name == ROW_END)
            .count();
        let (fields, header) = (header.len(), Arc::clone(header));
        Ok(Self { fields, named: fields - ends, wanted, header, fillers })
    }
}

/// The names that stand in the header of a file.
fn named(header: &[String]) -> Vec<String> {
    header.iter().filter(|name| *name != ROW_END).cloned().collect()
}

/// The field with this name. Without one, the only field whose name differs by case and blanks.
fn place(column: &str, header: &[String], known: &[String]) -> Result<usize, HeaderError> {
    let exact: Vec<_> = (0..header.len()).filter(|at| header[*at] == column).collect();
    match exact[..] {
        [place] => return Ok(place),
        [] => {}
        _ => return Err(HeaderError::Twice(column.to_owned())),
    }
    let is_free = |at: &usize| is_like(column, &header[*at]) && !known.contains(&header[*at]);
    let like: Vec<_> = (0..header.len()).filter(is_free).collect();
    let column = column.to_owned();
    match like[..] {
        [place] => Ok(place),
        [] => Err(HeaderError::Missing { column, found: named(header) }),
        _ => {
            let found = like.iter().map(|at| header[*at].clone()).collect();
            Err(HeaderError::Ambiguous { column, found })
        }
    }
}

/// Whether two names differ at most by case, blanks, and underscores in their place.
pub(super) fn is_like(one: &str, other: &str) -> bool {
    fn fold(name: &str) -> impl Iterator<Item = char> {
        name.chars().filter(|c| !c.is_whitespace() && *c != '_').flat_map(char::to_lowercase)
    }
    fold(one).next().is_some() && fold(one).eq(fold(other))
}
