//! Fields of events, as a plan names them: paths with dots, in which a key with a dot is quoted.

use cortado_engine::CompileError;
use cortado_json::{Node, Plain};
use cortado_protocol::Rules;
use serde_json::Value;

/// A JSON value in either form: borrowed from a line, or owned.
pub trait Json<'e>: Copy {
    /// The member of an object.
    fn member(self, name: &str) -> Option<Self>;
    /// The value, if it is a text, a number or a truth value.
    fn as_plain(self) -> Option<Plain<'e>>;
    /// The value as JSON, with the members of objects in the order of their names.
    fn to_json(self) -> String;
}

impl<'e> Json<'e> for Node<'e> {
    fn member(self, name: &str) -> Option<Self> {
        self.get(name)
    }

    fn as_plain(self) -> Option<Plain<'e>> {
        self.plain()
    }

    fn to_json(self) -> String {
        let mut json = Vec::new();
        self.write(&mut json);
        String::from_utf8_lossy(&json).into_owned()
    }
}

impl<'e> Json<'e> for &'e Value {
    fn member(self, name: &str) -> Option<Self> {
        self.get(name)
    }

    fn as_plain(self) -> Option<Plain<'e>> {
        Plain::of(self)
    }

    fn to_json(self) -> String {
        self.to_string()
    }
}

/// A field of an event. Its name is a path, or a top-level key as it stands.
#[derive(Clone, Debug)]
pub struct Field {
    name: String,
    path: Vec<String>,
    /// Which of both readings wins if an event has both. Rules 1 know only that one.
    first: Reading,
    /// The rules of the plan. A schema set with older ones takes no reading away.
    began: Rules,
}

/// The ways to read the name of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reading {
    Key,
    Path,
}

impl Field {
    /// Reads a path such as `resource."service.name"`. A quote in a quoted key is doubled.
    pub(crate) fn parse(name: &str) -> Result<Self, CompileError> {
        let wrong = || {
            format!(
                "'{name}' is no field: expected keys with dots between them, such as data.model; a key that \
                 has a dot is quoted, as in '\"service.name\"'"
            )
        };
        let (mut path, mut rest) = (Vec::new(), Some(name));
        while let Some(text) = rest {
            let (key, after) = match text.strip_prefix('"') {
                Some(quoted) => unquoted(quoted).ok_or_else(wrong)?,
                None if is_call(text) => {
                    return Err(format!(
                        "'{name}' is a function, and this plan only counts events: expected the name of a \
                         field. If events have such a key, quote it: '\"{text}\"'. For sums, use CREATE STREAM and \
                         CREATE MATERIALIZED VIEW in `cortado sql`"
                    ).into());
                }
                None => match text.split_at(text.find('.').unwrap_or(text.len())) {
                    ("", _) => return Err(wrong().into()),
                    (key, after) => (key.to_owned(), after),
                },
            };
            path.push(key);
            rest = match after {
                "" => None,
                _ => Some(after.strip_prefix('.').ok_or_else(wrong)?),
            };
        }
        Ok(Self { name: name.to_owned(), path, first: Reading::Key, began: Rules::V2 })
    }

    /// The top-level key with this name, whatever characters it has.
    pub(super) fn of_key(key: &str) -> Self {
        let name = key.to_owned();
        Self { path: vec![name.clone()], name, first: Reading::Key, began: Rules::V2 }
    }

    /// The field of a plan with these rules. A stream that began with rules 1 keeps the reading that it had:
    /// `of_rules_1`.
    pub(super) fn under(
        name: &str,
        rules: Rules,
        of_rules_1: Reading,
    ) -> Result<Self, CompileError> {
        if rules > Rules::V1 {
            return Self::parse(name);
        }
        let path = name.split('.').map(str::to_owned).collect();
        Ok(Self { name: name.to_owned(), path, first: of_rules_1, began: rules })
    }

    /// The name as the plan has it.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The keys of its path.
    #[must_use]
    pub fn path(&self) -> &[String] {
        &self.path
    }

    /// The last key, which names the field in rows.
    pub fn last(&self) -> &str {
        self.path.last().map_or("", String::as_str)
    }

    /// A top-level key under which the field is found.
    #[must_use]
    pub fn key(&self) -> &str {
        match &self.path[..] {
            [key] => key,
            _ => &self.name,
        }
    }

    /// The field's value in an event of a batch with these rules.
    pub fn find<'e, J: Json<'e>>(&self, event: J, rules: Rules) -> Option<J> {
        let by_key = || event.member(&self.name);
        let by_path = || self.path.iter().try_fold(event, |value, key| value.member(key));
        match (self.first, rules.max(self.began)) {
            (Reading::Key, Rules::V1) => by_key(),
            (Reading::Path, Rules::V1) => by_path(),
            (Reading::Key, _) => by_key().or_else(by_path),
            (Reading::Path, _) => by_path().or_else(by_key),
        }
    }
}

/// The key behind an opening quote, and what follows the closing one.
fn unquoted(mut text: &str) -> Option<(String, &str)> {
    let mut key = String::new();
    loop {
        let (part, after) = text.split_once('"')?;
        key.push_str(part);
        let Some(more) = after.strip_prefix('"') else { return Some((key, after)) };
        key.push('"');
        text = more;
    }
}

/// Whether a text looks like `sum(x)`.
fn is_call(text: &str) -> bool {
    let is_name =
        |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let call = text.split_once('(').filter(|_| text.ends_with(')'));
    call.is_some_and(|(name, _)| !name.is_empty() && is_name(name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keys_are_separated_by_dots_unless_they_are_quoted() {
        let path = |name| Field::parse(name).map(|field| field.path);
        assert_eq!(path("data.model").unwrap(), ["data", "model"]);
        assert_eq!(path(r#"a."b.c".d"#).unwrap(), ["a", "b.c", "d"]);
        assert_eq!(path(r#""say ""x""""#).unwrap(), [r#"say "x""#]);
        assert_eq!(path("price (net)").unwrap(), ["price (net)"]);
        assert_eq!(path(r#""sum(x)""#).unwrap(), ["sum(x)"]);
        for name in
            ["", "a.", ".a", "a..b", "\"a", "\"a\"b", "sum(x)", "sum(data.tokens)", "count(*)"]
        {
            assert!(path(name).is_err(), "{name}");
        }
    }

    #[test]
    fn a_top_level_key_wins_unless_the_stream_began_with_the_path() {
        let (both, key) = (json!({ "a.b": "key", "a": { "b": "path" } }), json!({ "a.b": "key" }));
        let find = |began, batch, event| {
            let field = Field::under("a.b", began, Reading::Path).unwrap();
            field.find(event, batch).and_then(Value::as_str)
        };
        assert_eq!(find(Rules::V2, Rules::V2, &both), Some("key"));
        assert_eq!(find(Rules::V1, Rules::V2, &both), Some("path"));
        assert_eq!(find(Rules::V1, Rules::V2, &key), Some("key"));
        assert_eq!(find(Rules::V1, Rules::V1, &key), None);
    }
}
