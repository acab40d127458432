//! Finds the events in an object that wraps them.

use std::ops::Range;

use cortado_json::splitter::is_object;
use cortado_protocol::Rules;
use cortado_stream::{Field, Json};

/// The places of the events at a field of a scanned object: the elements of an array, or one object. `None` if the
/// field is neither.
pub(super) fn events(object: &[u8], field: &Field) -> Option<impl Iterator<Item = Range<usize>>> {
    let found = field.find(Raw { all: object, start: 0, end: object.len() }, Rules::NEWEST)?;
    let (one, several) = match found.text().first()? {
        b'{' => (Some(found), None),
        b'[' => (None, Some(found.items())),
        _ => return None,
    };
    Some(one.into_iter().chain(several.into_iter().flatten()).map(|event| event.start..event.end))
}

/// The places of the elements of the array at a field of a broken object. `None` unless all that is broken is in
/// that array, because the rest of the object is dropped.
pub(super) fn elements_of_broken(
    text: &[u8],
    field: &Field,
) -> Option<impl Iterator<Item = Range<usize>>> {
    let object = Raw { all: text, start: 0, end: 0 }.part(0, text.len());
    let array = field.find(object, Rules::NEWEST)?;
    let [b'[', .., b']'] = array.text() else { return None };
    let rest = [&text[object.start..array.start], b"[]", &text[array.end..object.end]].concat();
    is_object(&rest).then(|| array.items().map(|element| element.start..element.end))
}

/// A part of a text, without blanks around it.
#[derive(Clone, Copy)]
struct Raw<'t> {
    all: &'t [u8],
    start: usize,
    end: usize,
}

impl<'t> Raw<'t> {
    fn text(self) -> &'t [u8] {
        &self.all[self.start..self.end]
    }

    fn part(self, start: usize, end: usize) -> Self {
        let rest = self.all[start..end].trim_ascii_start();
        let start = end - rest.len();
        Self { start, end: start + rest.trim_ascii_end().len(), ..self }
    }

    /// The position of the first `separator` in a range that is in no string and no brackets, or the range's end.
    fn find(self, separator: u8, Range { start: mut at, end }: Range<usize>) -> usize {
        let (mut depth, mut is_in_string) = (0_usize, false);
        while at < end {
            match self.all[at] {
                b'\\' => at += 1,
                b'"' => is_in_string = !is_in_string,
                _ if is_in_string => {}
                b'{' | b'[' => depth += 1,
                b'}' | b']' => depth = depth.saturating_sub(1),
                byte if byte == separator && depth == 0 => return at,
                _ => {}
            }
            at += 1;
        }
        end
    }

    /// The elements of an array, or the members of an object.
    fn items(self) -> impl Iterator<Item = Self> {
        let Self { mut start, end, .. } = self.part(self.start + 1, self.end - 1);
        std::iter::from_fn(move || {
            let comma = (start < end).then(|| self.find(b',', start..end))?;
            Some(self.part(std::mem::replace(&mut start, comma + 1), comma))
        })
    }

    /// The value of a member, if the member has this name.
    fn value_named(self, name: &str) -> Option<Self> {
        let colon = self.find(b':', self.start..self.end);
        let key: String = serde_json::from_slice(&self.all[self.start..colon]).ok()?;
        (key == name && colon < self.end).then(|| self.part(colon + 1, self.end))
    }
}

impl<'t> Json<'t> for Raw<'t> {
    fn member(self, name: &str) -> Option<Self> {
        let members = matches!(self.text(), [b'{', .., b'}']).then(|| self.items())?;
        members.filter_map(|member| member.value_named(name)).last()
    }

    fn as_plain(self) -> Option<cortado_json::Plain<'t>> {
        None
    }

    fn to_json(self) -> String {
        String::from_utf8_lossy(self.text()).into_owned()
    }
}
