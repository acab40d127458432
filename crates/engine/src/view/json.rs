//! Writes the rows of a view as JSON.

use cortado_exec::chunk::{Vector, too_wide};
use cortado_exec::error::FinalError;
use cortado_exec::typed_rows::ResultValue;
use cortado_expr::with_all_causes;
use cortado_types::wire::DeltaError;
use cortado_types::{Choice, PRINTED_BYTES, Type, instant};
use serde_json::json;

use super::compiled::View;
use super::rows::Having;
use super::state_columns::Group;

/// Most digits that every program keeps of a number: those that a double holds.
const SAFE_DIGITS: usize = 15;
/// Rows that are finished together. If one fails, each of them is finished alone.
const RUN: usize = 256;

/// How the members of a row end that lacks an event.
pub const LACKS_EVENT: &str =
    ",\"error\":\"the row lacks an event for which the query fails: see SHOW VIEWS\"";

/// Takes the place of a row among those that were given, the values of its keys, and its members without braces.
pub type EmitRow<'e> = &'e mut dyn FnMut(usize, &[String], &str);

/// Whether JSON has a value, as a result file writes it, in quotes. An exact number is a text if it has more digits
/// than a double holds: most programs would round it unseen.
#[must_use]
pub fn is_text_in_json(ty: Type, value: &[u8]) -> bool {
    let digits = || {
        value.iter().filter(|byte| byte.is_ascii_digit()).skip_while(|byte| **byte == b'0').count()
    };
    match ty {
        _ if ty.shown_scale().is_some() => value.len() > SAFE_DIGITS && digits() > SAFE_DIGITS,
        _ => !matches!(ty, Type::Float | Type::Bool | Type::Oid),
    }
}

/// Whether JSON writes a text otherwise than as it is, between quotes.
#[must_use]
pub fn needs_escapes(text: &str) -> bool {
    // Without a branch, the compiler tests many bytes at a time.
    text.bytes().fold(false, |found, byte| found | matches!(byte, ..b' ' | b'"' | b'\\'))
}

impl View {
    /// Emits the row of each key and state, in their order. A row with an empty state, or one that `HAVING` hides, has only
    /// its keys and `"deleted":true`; one whose expressions fail has its keys and `"error"`.
    ///
    /// The values of the keys come in the order of the columns. Null is `\N`, and a text that begins with a backslash
    /// gets another one.
    ///
    /// # Errors
    /// If the bytes are not of this view.
    pub fn json_rows(
        &self,
        groups: &[(&[u8], &[u8])],
        emit: EmitRow<'_>,
    ) -> Result<(), FinalError> {
        self.first_json_rows(groups, usize::MAX, &|_| false, emit)
    }

    /// Like [`View::json_rows`], but it may stop once the rows have so many bytes. Expressions can make rows far longer
    /// than their states. A row for whose key `lacks_event` holds ends with [`LACKS_EVENT`] in place of its aggregates.
    ///
    /// # Errors
    /// If the bytes are not of this view.
    pub fn first_json_rows(
        &self,
        groups: &[(&[u8], &[u8])],
        bytes: usize,
        lacks_event: &dyn Fn(&[u8]) -> bool,
        emit: EmitRow<'_>,
    ) -> Result<(), FinalError> {
        let keys = self.key_columns();
        let members = self.columns().iter().enumerate().map(|(at, column)| Member {
            start: format!(",{}:", json!(column.name)),
            ty: column.ty,
            key: keys.iter().position(|key| *key == at),
        });
        let (members, keys) = (members.collect(), vec![String::new(); keys.len()]);
        let mut writer = Writer {
            view: self,
            members,
            keys,
            value: Vec::new(),
            line: String::new(),
            has_offsets: self.settings().has(Choice::ExactResults),
            written: 0,
            bytes_left: bytes,
            lacks_event,
            emit,
        };
        groups.chunks(RUN).try_for_each(|groups| writer.rows(groups))
    }
}

/// How a column is written.
struct Member {
    /// A comma, its name and a colon.
    start: String,
    ty: Type,
    /// Its place among the values of the keys.
    key: Option<usize>,
}

struct Writer<'w> {
    view: &'w View,
    members: Vec<Member>,
    keys: Vec<String>,
    value: Vec<u8>,
    line: String,
    /// Whether instants have their offsets. The values of keys never have them.
    has_offsets: bool,
    written: usize,
    bytes_left: usize,
    lacks_event: &'w dyn Fn(&[u8]) -> bool,
    emit: EmitRow<'w>,
}

impl Writer<'_> {
    fn rows(&mut self, groups: &[Group<'_>]) -> Result<(), FinalError> {
        if self.bytes_left == 0 {
            return Ok(());
        }
        let finished = self.view.shown(groups).and_then(|shown| {
            let chunks = self.view.chunks(&shown, Having::Ignored, &|_| true)?;
            let types = || self.members.iter().map(|member| member.ty);
            let fit = chunks.iter().all(|chunk| chunk.prints_within(types(), PRINTED_BYTES));
            if fit { Ok((chunks, shown)) } else { Err(too_wide("row")) }
        });
        let (chunks, shown) = match (finished, groups) {
            (Err(FinalError::Rows(why)), [(key, _)]) => {
                let why = with_all_causes(why).to_string();
                return self.only_keys(key, &format!(",\"error\":{}", json!(why)));
            }
            (Err(FinalError::Rows(_)), _) => {
                return groups.chunks(1).try_for_each(|group| self.rows(group));
            }
            (finished, _) => finished?,
        };
        let mut rows = chunks.iter().flat_map(|chunk| (0..chunk.rows).map(move |row| (chunk, row)));
        for ((key, state), (_, shown)) in groups.iter().zip(shown) {
            let row = if shown.is_empty() { None } else { rows.next() };
            // `HAVING` may hide a row only because of what it lacks.
            if !state.is_empty() && (self.lacks_event)(key) {
                self.only_keys(key, LACKS_EVENT)?;
            } else if shown.is_empty() {
                self.only_keys(key, ",\"deleted\":true")?;
            } else if let Some((chunk, row)) = row {
                chunk
                    .vectors
                    .iter()
                    .enumerate()
                    .try_for_each(|(at, vector)| self.member(at, vector, row))?;
                self.end_row();
            }
        }
        Ok(())
    }

    fn only_keys(&mut self, key: &[u8], last: &str) -> Result<(), FinalError> {
        let values = self.view.plan.key_values(key)?;
        values.iter().try_for_each(|(column, vector)| self.member(*column, vector, 0))?;
        self.line.push_str(last);
        self.end_row();
        Ok(())
    }

    fn member(&mut self, column: usize, vector: &Vector, row: usize) -> Result<(), DeltaError> {
        let (Member { start, ty, key }, cell) = (&self.members[column], vector.cell(row));
        let is_null = cell.is_none();
        self.value.clear();
        vector.write(row, *ty, &mut self.value);
        let value =
            str::from_utf8(&self.value).map_err(|_| DeltaError::Malformed("text is not UTF-8"))?;
        self.line.push_str(start);
        if is_null {
            self.line.push_str("null");
        } else if !is_text_in_json(*ty, &self.value) {
            self.line.push_str(value);
        } else if let Some(ResultValue::Instants(ty, cell)) =
            cell.map(|cell| ResultValue::of(*ty, cell, self.has_offsets))
        {
            let mut text = Vec::new();
            ty.write_with_offsets(cell, &mut text);
            instant::to_rfc_3339(&mut text);
            self.line.push_str(&json!(String::from_utf8_lossy(&text)).to_string());
        } else if (*ty == Type::Text || ty.is_compound()) && needs_escapes(value) {
            self.line.push_str(&json!(value).to_string());
        } else {
            self.line.extend(["\"", value, "\""]);
        }
        if let Some(key) = key.map(|at| &mut self.keys[at]) {
            key.clear();
            key.extend((is_null || value.starts_with('\\')).then_some('\\'));
            key.push_str(if is_null { "N" } else { value });
        }
        Ok(())
    }

    fn end_row(&mut self) {
        (self.emit)(self.written, &self.keys, &self.line[1..]);
        self.written += 1;
        self.bytes_left = self.bytes_left.saturating_sub(self.line.len());
        self.line.clear();
    }
}
