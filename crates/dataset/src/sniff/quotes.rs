//! Finds out whether the files of a table quote at all, and whether backslashes escape. Both are looked for only if
//! the usual reading rejects records.

use cortado_engine::TableSchema;
use cortado_engine::csv::{Dialect, Survey};
use cortado_engine::sql::Doubted;

use super::sample::{Findings, Sample};

const BACKSLASH: u8 = b'\\';
const JOINED: &str = "the only quoted fields span lines that would be rows by themselves; if nothing quotes, say --read \
                      quote=, and if they are fields, --read 'quote=\"'";

/// Decides by the starts of the files.
pub(super) fn find(table: &mut TableSchema, samples: &[Sample], found: &mut Findings) {
    let bodies =
        Vec::from_iter(samples.iter().filter_map(|sample| Some((sample, sample.body(table)?))));
    let mut quoting = Quoting::new(table.files.dialect());
    for (sample, (layout, text)) in bodies {
        let header = &sample.text[..sample.text.len() - text.len()];
        quoting.add(header, (text, sample.whole), layout.header().len());
    }
    quoting.decide(table, found);
}

/// How well each way to quote fits some texts.
#[derive(Default)]
pub(crate) struct Quoting {
    dialect: Dialect,
    usual: Survey,
    escaped: Survey,
    unquoted: Survey,
    /// Whether a backslash stands before a character that needs none.
    has_plain_backslash: bool,
    has_quoted_header: bool,
}

impl Quoting {
    pub(crate) fn new(dialect: Dialect) -> Self {
        Self { dialect, ..Self::default() }
    }

    /// Adds records that should have so many `fields`.
    pub(crate) fn add(&mut self, header: &[u8], (text, is_whole): (&[u8], bool), fields: usize) {
        let dialect = self.dialect;
        let Some(quote) = dialect.quote.filter(|_| dialect.strict) else { return };
        self.has_quoted_header |= header.contains(&quote);
        if memchr::memchr2(quote, BACKSLASH, text).is_none() {
            return;
        }
        self.has_plain_backslash |= !only_escapes(text, [quote, dialect.delimiter]);
        self.usual.add(&dialect, (text, is_whole), fields);
        self.escaped.add(&Dialect { escape: Some(BACKSLASH), ..dialect }, (text, is_whole), fields);
        self.unquoted.add(&Dialect { quote: None, ..dialect }, (text, is_whole), fields);
    }

    /// Sets `quote` or `escape`, if the table leaves it open and another one rejects fewer records.
    pub(crate) fn decide(self, table: &mut TableSchema, found: &mut Findings) {
        let Self { dialect, usual, .. } = self;
        let is_better = |other: Survey| other.faults() < usual.faults();
        let is_free = dialect.escape.is_none()
            && ![Some(dialect.delimiter), dialect.quote, dialect.comment]
                .contains(&Some(BACKSLASH));
        let may_not_quote =
            table.files.quote.is_none() && usual.quoted == 0 && !self.has_quoted_header;
        // Files with commas and semicolons mostly quote, so a single wrong quote there is more likely a damaged one.
        let has_signs =
            !b",;".contains(&dialect.delimiter) || usual.bare > 0 || usual.malformed > 1;
        if is_free && is_better(self.escaped) && !self.has_plain_backslash {
            table.files.escape = Some(BACKSLASH);
            found.add("escape", "\\", "a backslash escapes");
        } else if may_not_quote && has_signs && is_better(self.unquoted) {
            table.files.quote = Some(None);
            found.add("quote", "", "nothing quotes");
        } else if may_not_quote && usual.joined > 0 {
            found.doubt(Doubted::Rows, JOINED);
        }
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
