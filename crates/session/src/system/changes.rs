//! The rows of `cortado_changes` that no table has yet.

use cortado_protocol::catalog::Note;
use cortado_stream::time_text;

use super::layout::Layout;
use super::sheet::Sheet;

pub(crate) fn changes_of(notes: &[(u64, Note)]) -> Sheet {
    let mut sheet = Sheet::new(Layout::of_changes());
    for (version, Note { author, unix_ms, action, object, detail, .. }) in notes {
        sheet
            .row()
            .set("version", version)
            .set("time", time_text(unix_ms.cast_signed()))
            .set("who", author)
            .set("action", action)
            .set("object", object)
            .set_some("statement", Some(detail).filter(|detail| !detail.is_empty()));
    }
    sheet
}
