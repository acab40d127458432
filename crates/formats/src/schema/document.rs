//! A TOML document that knows its lines: every error names the line, what is wrong and what was
//! expected. The plan's parser reads plans through it.

use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// Why a text is not a plan.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct PlanError {
    /// Line in the plan's text, counted from 1.
    pub line: usize,
    /// What is wrong, and what was expected.
    pub message: String,
}

/// Turns byte offsets into lines.
#[derive(Clone, Copy)]
pub struct Source<'a>(pub &'a str);

impl Source<'_> {
    pub fn error(self, offset: usize, message: impl ToString) -> PlanError {
        let before = &self.0.as_bytes()[..offset.min(self.0.len())];
        let line = 1 + memchr::memchr_iter(b'\n', before).count();
        PlanError { line, message: message.to_string() }
    }
}

/// A text of the document and its offset.
#[derive(Clone, Debug)]
pub struct Located {
    pub text: String,
    pub offset: usize,
}

/// A value of the document, and its name in error messages.
#[derive(Clone)]
pub struct Value<'a> {
    source: Source<'a>,
    name: String,
    value: &'a Spanned<DeValue<'a>>,
}

/// A table of the document.
pub struct Table<'a> {
    source: Source<'a>,
    name: String,
    offset: usize,
    entries: Vec<(Located, Value<'a>)>,
}

impl<'a> Table<'a> {
    /// The root of a document that errors call `name`.
    pub fn root(source: Source<'a>, name: &str, document: &'a Spanned<DeTable<'a>>) -> Self {
        Self::new(source, name.to_owned(), 0, document.get_ref())
    }

    fn new(source: Source<'a>, name: String, offset: usize, table: &'a DeTable<'a>) -> Self {
        let mut entries: Vec<_> = table
            .iter()
            .map(|(key, value)| {
                let key_text = key.get_ref().to_string();
                let name = format!("'{key_text}' of {name}");
                let located = Located { text: key_text, offset: key.span().start };
                (located, Value { source, name, value })
            })
            .collect();
        // Entries in the order of the text, whatever map the parser uses.
        entries.sort_by_key(|(key, _)| key.offset);
        Self { source, name, offset, entries }
    }

    /// Refuses keys that are not among `known`.
    pub fn only(&self, known: &[&str]) -> Result<(), PlanError> {
        let mut keys = self.entries.iter().map(|(key, _)| key);
        let Some(key) = keys.find(|key| !known.contains(&key.text.as_str())) else { return Ok(()) };
        let (name, known) = (&self.name, known.join(", "));
        let message = format!("{name} has no key '{}'; expected one of: {known}", key.text);
        Err(self.source.error(key.offset, message))
    }

    /// An error of the whole table.
    pub fn error(&self, message: impl ToString) -> PlanError {
        self.source.error(self.offset, message)
    }

    pub fn optional(&self, key: &str) -> Option<Value<'a>> {
        self.entries.iter().find(|(k, _)| k.text == key).map(|(_, value)| value.clone())
    }

    pub fn required(&self, key: &str) -> Result<Value<'a>, PlanError> {
        self.optional(key).ok_or_else(|| self.error(format!("{} lacks the key '{key}'", self.name)))
    }

    /// The [strings](Value::texts) of a key; none if it is missing.
    pub fn texts(&self, key: &str) -> Result<Vec<Located>, PlanError> {
        self.optional(key).map_or(Ok(Vec::new()), |value| value.texts())
    }

    /// Keys and values in the order of the text.
    pub fn entries(&self) -> impl Iterator<Item = (&Located, &Value<'a>)> {
        self.entries.iter().map(|(key, value)| (key, value))
    }
}

impl<'a> Value<'a> {
    pub(crate) fn offset(&self) -> usize {
        self.value.span().start
    }

    pub fn error(&self, message: impl ToString) -> PlanError {
        self.source.error(self.offset(), message)
    }

    fn expected(&self, what: &str) -> PlanError {
        self.error(format!("{} must be {what}", self.name))
    }

    pub fn text(&self) -> Result<Located, PlanError> {
        match self.value.get_ref() {
            DeValue::String(text) => Ok(Located { text: text.to_string(), offset: self.offset() }),
            _ => Err(self.expected("a string")),
        }
    }

    pub fn count(&self) -> Result<u64, PlanError> {
        self.whole().ok().filter(|n| *n > 0).ok_or_else(|| self.expected("a whole number above 0"))
    }

    /// A whole number, 0 or more.
    pub(crate) fn whole(&self) -> Result<u64, PlanError> {
        let number = match self.value.get_ref() {
            DeValue::Integer(number) if number.radix() == 10 => number.as_str().parse().ok(),
            _ => None,
        };
        number.ok_or_else(|| self.expected("a whole number"))
    }

    pub(crate) fn truth(&self) -> Result<bool, PlanError> {
        match self.value.get_ref() {
            DeValue::Boolean(truth) => Ok(*truth),
            _ => Err(self.expected("true or false")),
        }
    }

    /// Whether it is a table.
    pub fn is_table(&self) -> bool {
        matches!(self.value.get_ref(), DeValue::Table(_))
    }

    pub fn table(&self) -> Result<Table<'a>, PlanError> {
        match self.value.get_ref() {
            DeValue::Table(table) => {
                Ok(Table::new(self.source, self.name.clone(), self.offset(), table))
            }
            _ => Err(self.expected("a table")),
        }
    }

    pub fn list(&self) -> Result<Vec<Value<'a>>, PlanError> {
        match self.value.get_ref() {
            DeValue::Array(values) => Ok(values
                .iter()
                .enumerate()
                .map(|(at, value)| Value {
                    source: self.source,
                    name: format!("entry {} of {}", at + 1, self.name),
                    value,
                })
                .collect()),
            _ => Err(self.expected("a list")),
        }
    }

    /// A list of strings; a single string counts as a list of one.
    pub fn texts(&self) -> Result<Vec<Located>, PlanError> {
        match self.value.get_ref() {
            DeValue::String(_) => Ok(vec![self.text()?]),
            _ => self.list()?.iter().map(Value::text).collect(),
        }
    }
}
