//! OpenMeter's ingest, which LiteLLM's callback also uses: a CloudEvent, or an array of them.

use cortado_sdk::publisher::Flaw;
use cortado_stream::parse_time;
use data_encoding::BASE64;
use serde_json::value::RawValue;

use super::event::{Event, elements, parse};
use crate::answer::Refused;
use crate::publish::framed::Limits;

/// The field for data that were given to a client as bytes.
const ENCODED: &str = "data_base64";
/// What Go's clients send for a time that was not set: the start of the year 1, in milliseconds since the Unix epoch.
const ZERO_TIME_MS: i64 = -62_135_596_800_000;

/// The events of a body.
pub(super) fn events(text: &[u8], limits: Limits) -> Result<Vec<&RawValue>, Refused> {
    let body: &RawValue = parse(text, "a CloudEvent or an array of them in JSON")?;
    match body.get().starts_with('[') {
        true => elements(body, |count| limits.check_events(count)),
        false => Ok(vec![body]),
    }
}

pub(super) fn checked(json: &RawValue) -> Result<Event, Flaw> {
    let mut event = Event::of(json)?;
    event.require(&["id", "source", "type", "subject"])?;
    // OpenMeter's description gives it a default.
    if event.get("specversion").is_some()
        && event.text("specversion").is_none_or(|version| version != "1.0")
    {
        return Err(Flaw::at("specversion", "this node reads CloudEvents 1.0"));
    }
    if event.text("time").and_then(|time| parse_time(&time)) == Some(ZERO_TIME_MS) {
        event.remove("time");
    }
    decode_data(&mut event)?;
    Ok(event)
}

/// OpenMeter reads encoded data as JSON, too.
fn decode_data(event: &mut Event) -> Result<(), Flaw> {
    if event.get(ENCODED).is_none() {
        return Ok(());
    }
    if event.get("data").is_some() {
        return Err(Flaw::at(ENCODED, format!("an event has either 'data' or '{ENCODED}'")));
    }
    let bytes = event.text(ENCODED).and_then(|text| BASE64.decode(text.as_bytes()).ok());
    let data = bytes.and_then(|bytes| serde_json::from_slice::<Box<RawValue>>(&bytes).ok());
    let data =
        data.ok_or_else(|| Flaw::at(ENCODED, format!("'{ENCODED}' is not JSON in Base64")))?;
    event.remove(ENCODED);
    event.set("data", &data);
    Ok(())
}
