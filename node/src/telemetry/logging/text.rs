//! Writes the fields of the log's lines for people. A field may contain text from outside.

use std::fmt;

use cortado_report::escaped_inline;
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::{DefaultFields, Writer};

/// The usual form of fields, escaped for a terminal.
pub(super) struct EscapedFields;

impl<'w> FormatFields<'w> for EscapedFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'w>, fields: R) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&escaped_inline(&text))
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, pipe};
    use std::sync::Arc;

    use super::*;

    #[test]
    fn fields_neither_control_a_terminal_nor_start_a_line() {
        let (mut reader, writer) = pipe().unwrap();
        let log = tracing_subscriber::fmt().fmt_fields(EscapedFields).with_writer(Arc::new(writer));
        tracing::subscriber::with_default(log.finish(), || {
            tracing::info!(name = %"a\u{1b}[2J\nb", "c\u{202e}d");
        });
        let mut line = String::new();
        reader.read_to_string(&mut line).unwrap();
        assert!(line.ends_with("c\\u202ed name=a\\u001b[2J\\u000ab\n"), "{line:?}");
    }
}
