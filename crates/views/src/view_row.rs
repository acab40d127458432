//! A published row of a view, as its readers take it apart.

use serde::Deserialize;

/// A published row of a view. Its columns stay text, so that their numbers keep all digits.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ViewRow<'r> {
    /// The JSON members before `key`, without braces.
    #[serde(skip)]
    pub columns: &'r str,
    /// What all revisions of the row share.
    pub key: String,
    /// Its revision.
    pub revision: u64,
    /// The hash of its cut. It is empty if the row lacks an event, and so has an error in place of its aggregates.
    pub cut: String,
    /// `open`, `closed` or `final`.
    pub state: String,
}

impl<'r> ViewRow<'r> {
    /// What follows the columns.
    pub(crate) const KEY: &'static str = ",\"key\":";
    /// How the columns of a row without events end.
    pub(crate) const DELETED: &'static str = "\"deleted\":true";

    /// Reads a row; `None` if it is of another kind of output. The fields of those are in alphabetical order, so
    /// none has `cut` behind `key`.
    #[must_use]
    pub fn parse(json: &'r str) -> Option<Self> {
        let members = json.strip_prefix('{')?;
        let (columns, rest) = members.split_at(members.rfind(Self::KEY)?);
        let row = serde_json::from_str(&format!("{{{}", &rest[1..])).ok()?;
        Some(Self { columns, ..row })
    }

    /// Of the rows with one key, that with the highest rank holds.
    #[must_use]
    pub fn rank(&self) -> (u64, &str) {
        (self.revision, &self.cut)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_keep_their_digits_and_texts_are_not_taken_for_fields() {
        let columns = r#""who":",\"key\":","sum":12345678901234567890.100"#;
        let json =
            format!(r#"{{{columns},"key":"v/,\"key\":","revision":7,"cut":"ab","state":"open"}}"#);
        let row = ViewRow::parse(&json).unwrap();
        assert_eq!((row.columns, &*row.key, row.rank()), (columns, "v/,\"key\":", (7, "ab")));
    }

    #[test]
    fn a_row_of_another_output_with_the_same_fields_is_none() {
        let row = serde_json::json!({ "a": 1, "key": "k", "revision": 7, "cut": "ab", "state": "raised" });
        assert_eq!(ViewRow::parse(&row.to_string()), None);
    }
}
