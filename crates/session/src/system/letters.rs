//! `dead_letters('stream')`: the events that a stream does not count, until somebody has dealt with them.

use cortado_protocol::stream::Place;
use cortado_report::text_of;
use cortado_sdk::Error;
use cortado_sdk::letters::{self, Distinct};
use cortado_stream::{key_of_letter, parse_time};

use super::{Layout, Sheet};
use crate::Port;
use crate::streams::outbox;
use crate::views::named::NamedStream;

/// The open dead letters. An invalid event is not open any more once the stream has an event with its key: a replay, or
/// a repaired one.
pub(crate) async fn open_letters(port: &dyn Port, stream: &NamedStream) -> Result<Sheet, Error> {
    let (job, plan) = (stream.job(), stream.schema(port).await?.plan);
    letters::await_rows(port, job).await?;
    let mut rows = letters::rows(port, job, None).await?;
    rows.retain(|row| !row.contains_key("webhook"));
    let all = letters::distinct(port, job, &plan, &rows).await?;
    let key = |(at, Distinct { row, raw, places }): (usize, &Distinct)| {
        let (sent_at_ms, place): (_, Place) =
            (parse_time(text_of(row, "sent_at"))?, *places.first()?);
        let tag = || format!("{:032x}", letters::tag_of(row, place));
        Some((at, key_of_letter(&plan, sent_at_ms, raw.as_ref()?, tag)?))
    };
    let has_index = stream.is_running() && plan.has_columns();
    let (indexes, probes): (Vec<_>, Vec<_>) =
        all.iter().enumerate().filter(|_| has_index).filter_map(key).unzip();
    let taken = outbox::find(port, job, None, &probes).await?;
    let mut sheet = Sheet::new(Layout::of_letters());
    for (at, Distinct { row, raw, .. }) in all.iter().enumerate() {
        if indexes.binary_search(&at).is_ok_and(|probe| taken.contains_key(&probe)) {
            continue;
        }
        let field = |name| row.get(name).and_then(|value| value.as_str());
        let raw = raw.as_deref().map(String::from_utf8_lossy);
        // No text of SQL has a zero byte.
        let text = |text: &str| text.replace('\0', "\u{fffd}");
        sheet
            .row()
            .set("id", text_of(row, "dead_id"))
            .set_some("arrived", field("sent_at"))
            .set("reason", text(text_of(row, "reason")))
            .set("path", text(text_of(row, "path")))
            .set_some("raw", raw.as_deref().or(field("raw")).map(text));
    }
    Ok(sheet)
}
