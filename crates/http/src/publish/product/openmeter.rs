//! OpenMeter's ingest, which LiteLLM's callback also uses: a CloudEvent, or an array of them.

use serde_json::value::RawValue;

use super::event::{Event, elements, parse};
use crate::answer::Refused;
use crate::invalid::Flaw;
use crate::publish::framed::Limits;

/// The events of a body.
pub(super) fn events(
    text: &[u8],
    limits: Limits,
) -> Result<impl Iterator<Item = Result<Event, Flaw>>, Refused> {
    let body: &RawValue = parse(text, "a CloudEvent or an array of them in JSON")?;
    let all = match body.get().starts_with('[') {
        true => elements(body, |count| limits.check_events(count))?,
        false => vec![body],
    };
    Ok(all.into_iter().map(checked))
}

fn checked(json: &RawValue) -> Result<Event, Flaw> {
    let event = Event::of(json)?;
    event.require(&["id", "source", "type", "subject"])?;
    // OpenMeter's description gives it a default.
    if event.get("specversion").is_some()
        && event.text("specversion").is_none_or(|version| version != "1.0")
    {
        return Err(Flaw::at("specversion", "this node reads CloudEvents 1.0"));
    }
    Ok(event)
}
