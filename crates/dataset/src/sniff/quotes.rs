//! Finds out whether the files of a table quote at all, and whether backslashes escape. Both are looked for only if
//! the usual reading rejects records.

use cortado_engine::TableSchema;
use cortado_engine::csv::{Dialect, Survey};

use super::sample::{Findings, Sample};

const BACKSLASH: u8 = b'\\';

/// Sets `quote` or `escape`, if the table leaves it open and another one rejects fewer records.
pub(super) fn find(table: &mut TableSchema, samples: &[Sample], found: &mut Findings) {
    let dialect = table.files.dialect();
    let Some(quote) = dialect.quote.filter(|_| dialect.strict) else { return };
    let bodies: Vec<_> =
        samples.iter().filter_map(|sample| Some((sample, sample.body(table)?))).collect();
    let has = |byte: u8| bodies.iter().any(|(_, (_, text))| memchr::memchr(byte, text).is_some());
    if !has(quote) && !has(BACKSLASH) {
        return;
    }
    let survey = |dialect: Dialect| {
        let mut survey = Survey::default();
        bodies.iter().for_each(|(sample, (layout, text))| {
            survey.add(&dialect, (text, sample.whole), layout.header().len())
        });
        survey
    };
    let usual = survey(dialect);
    let is_better = |other: Dialect| usual.faults() > 0 && survey(other).faults() < usual.faults();
    let is_free = dialect.escape.is_none()
        && ![Some(dialect.delimiter), dialect.quote, dialect.comment].contains(&Some(BACKSLASH));
    let all_escape =
        || bodies.iter().all(|(_, (_, text))| only_escapes(text, [quote, dialect.delimiter]));
    let in_header = bodies
        .iter()
        .any(|(sample, (_, text))| sample.text[..sample.text.len() - text.len()].contains(&quote));
    let may_not_quote = table.files.quote.is_none() && usual.quoted == 0 && !in_header;
    // Files with commas and semicolons mostly quote, so a single wrong quote there is more likely a damaged one.
    let has_signs = !b",;".contains(&dialect.delimiter) || usual.bare > 0 || usual.malformed > 1;
    if is_free && is_better(Dialect { escape: Some(BACKSLASH), ..dialect }) && all_escape() {
        table.files.escape = Some(BACKSLASH);
        found.add("escape", "\\", "a backslash escapes");
    } else if may_not_quote && has_signs && is_better(Dialect { quote: None, ..dialect }) {
        table.files.quote = Some(None);
        found.add("quote", "", "nothing quotes");
    } else if may_not_quote && usual.joined > 0 {
        found.warnings.push(
            "the only quoted fields span lines that would be rows by themselves; they are read as fields. If nothing \
             quotes, say quote = \"\"; quote = '\"' ends this warning"
                .to_owned(),
        );
    }
}

/// Whether each backslash stands before a character that needs one. In `C:\temp` it is text, and would be lost.
fn only_escapes(mut text: &[u8], own: [u8; 2]) -> bool {
    while let Some(at) = memchr::memchr(BACKSLASH, text) {
        if text.get(at + 1).is_some_and(|next| !own.contains(next) && !b"\\'\"N\r\n".contains(next))
        {
            return false;
        }
        text = text.get(at + 2..).unwrap_or_default();
    }
    true
}
