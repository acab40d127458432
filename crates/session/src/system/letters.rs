//! `dead_letters('stream')`: the events that a stream does not count, until somebody has dealt with them.

use cortado_protocol::stream::Place;
use cortado_report::text_of;
use cortado_sdk::Error;
use cortado_sdk::letters::{self, Distinct};
use cortado_stream::{LetterCause, key_of_letter, parse_time};

use super::{Layout, Sheet};
use crate::Port;
use crate::streams::outbox;
use crate::views::named::NamedStream;

/// The open dead letters. An invalid event is not open any more once the stream has an event with its key: a replay, or
/// a repaired one. Nothing tells that of the times before `retired_ms`.
pub(crate) async fn open_letters(
    port: &dyn Port,
    stream: &NamedStream,
    retired_ms: Option<i64>,
) -> Result<Sheet, Error> {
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
        let probe = indexes.binary_search(&at).ok();
        if probe.is_some_and(|probe| taken.contains_key(&probe)) {
            continue;
        }
        let mut reason = text_of(row, "reason").to_owned();
        if probe.is_some_and(|probe| Some(probes[probe].at_ms) < retired_ms)
            && LetterCause::of_reason(&reason) == LetterCause::Other
        {
            reason.push_str("; its window is retired, and may include a repair or a replay of it");
        }
        let field = |name| row.get(name).and_then(|value| value.as_str());
        let raw = raw.as_deref().map(String::from_utf8_lossy);
        // No text of SQL has a zero byte.
        let text = |text: &str| text.replace('\0', "\u{fffd}");
        sheet
            .row()
            .set("id", text_of(row, "dead_id"))
            .set_some("arrived", field("sent_at"))
            .set("reason", text(&reason))
            .set("path", text(text_of(row, "path")))
            .set_some("raw", raw.as_deref().or(field("raw")).map(text));
    }
    Ok(sheet)
}
