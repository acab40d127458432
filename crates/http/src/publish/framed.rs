//! The events of a body: unpacked, decoded and framed within limits.

use std::io::{self, Cursor, Read};

use axum::http::StatusCode;
use bytes::Bytes;
use cortado_dataset::unpack_zstd;
use cortado_protocol::Rules;
use cortado_sdk::publisher::{Events, Framer, Line};
use cortado_stream::StreamPlan;
use flate2::bufread::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

use super::cloud_event::Attributes;
use super::form::{Coding, Form};
use crate::answer::Refused;
use crate::body::BODY_BYTES;

/// A request may have one event for so many bytes of its limit. That bounds the memory for tiny events, too.
const BYTES_PER_EVENT: usize = 64;
/// Most bytes of the window of a zstd frame.
const WINDOW_BYTES: u64 = 32 << 20;
/// Bytes that are framed at once.
const PIECE_BYTES: usize = 64 << 10;

/// The limits of a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    /// Of its body, before and after decompression.
    pub(super) bytes: usize,
}

impl Limits {
    /// What every request may use.
    pub(super) const SMALL: Self = Self { bytes: BODY_BYTES };

    fn events(self) -> usize {
        self.bytes / BYTES_PER_EVENT
    }

    /// Refuses a request with so many events, if they are too many.
    pub(super) fn check_events(self, count: usize) -> Result<(), Refused> {
        let most = self.events();
        if count <= most { Ok(()) } else { Err(too_large(&format!("{most} events"))) }
    }

    pub(super) fn too_many_bytes(self) -> Refused {
        too_large(&format!("{} MiB, before and after decompression", self.bytes >> 20))
    }
}

fn too_large(limit: &str) -> Refused {
    let message = format!(
        "a request has at most {limit}: send smaller ones, or raise http_events_mib in the node's configuration"
    );
    Refused::new(StatusCode::PAYLOAD_TOO_LARGE, message)
}

/// The events of a body, cut into batches.
#[derive(Debug, Default)]
pub(super) struct Framed {
    /// The events, with those that will be dead letters, and without blank lines.
    pub(super) batches: Vec<Events>,
    /// For each event the line of the request on which it begins, from 1.
    pub(super) lines: Vec<u64>,
    /// The places of the events that have got their ids from the request's key, from 0.
    pub(super) made_ids: Vec<usize>,
}

impl Framed {
    pub(super) fn of(
        plan: &StreamPlan,
        form: &Form,
        body: Bytes,
        limits: Limits,
    ) -> Result<Self, Refused> {
        if form.cloud_event.is_some() {
            let event = text_of(form, body, limits)?;
            return Self::of_text(plan, event.len(), &event[..], limits);
        }
        let body = unpacked(form.coding, body, limits)?;
        let bytes = body.len();
        let text = form.charset.decode(Cursor::new(body)).map_err(unreadable)?;
        Self::of_text(plan, bytes, text, limits)
    }

    /// Adds an event that is one line of JSON, as if it stood on a line of its own.
    pub(super) fn push(&mut self, plan: &StreamPlan, event: &[u8]) {
        Events::push_to(&mut self.batches, Line::new(plan, Rules::NEWEST, event));
        self.lines.push(self.lines.len() as u64 + 1);
    }

    /// Frames a text of about so many bytes.
    fn of_text(
        plan: &StreamPlan,
        bytes: usize,
        mut text: impl Read,
        limits: Limits,
    ) -> Result<Self, Refused> {
        let (mut framed, mut framer) = (Self::default(), Framer::new(plan.clone(), Rules::NEWEST));
        let mut piece = vec![0; bytes.clamp(512, PIECE_BYTES)];
        loop {
            let len = text.read(&mut piece).map_err(unreadable)?;
            let mut keep = |number, line: Line<'_>| {
                if !line.is_blank() && framed.lines.len() <= limits.events() {
                    Events::push_to(&mut framed.batches, line);
                    framed.lines.push(number);
                }
            };
            match len {
                0 => framer.finish(&mut keep),
                _ => framer.push(&piece[..len], &mut keep),
            }
            limits.check_events(framed.lines.len())?;
            if len == 0 {
                break;
            }
        }
        if framer.is_empty_batch() {
            return Ok(Self::default());
        }
        if framed.events().all(|line| line.claimed.is_none()) {
            return Err(Refused::bad(
                "no events: the body has no JSON object. Expected NDJSON, objects or an array of them, each of \
                 at most 64 KiB and 127 levels; a compressed body needs a Content-Encoding",
            ));
        }
        framer.overflow().map_or(Ok(framed), |line| {
            Err(Refused::bad(format!(
                "the JSON that begins on line {line} is broken, and too long for a dead letter. No event was \
                 taken: fix it and post all again"
            )))
        })
    }

    /// The events, in order.
    pub(super) fn events(&self) -> impl Iterator<Item = Line<'_>> {
        self.batches.iter().flat_map(Events::lines)
    }
}

/// All of a body, unpacked and decoded. A CloudEvent in binary mode becomes a structured one.
pub(super) fn text_of(form: &Form, body: Bytes, limits: Limits) -> Result<Vec<u8>, Refused> {
    let (body, mut text) = (unpacked(form.coding, body, limits)?, Vec::new());
    if form.cloud_event.as_ref().is_some_and(Attributes::has_bytes) {
        text.extend_from_slice(&body);
    } else {
        let decoded = form.charset.decode(Cursor::new(body));
        decoded.and_then(|mut decoded| decoded.read_to_end(&mut text)).map_err(unreadable)?;
    }
    match &form.cloud_event {
        Some(attributes) => attributes.event(&text),
        None => Ok(text),
    }
}

/// Unpacks a body. It stops at the limit, so a body that is made to unpack to much costs no more than another.
fn unpacked(coding: Coding, body: Bytes, limits: Limits) -> Result<Bytes, Refused> {
    let compressed = &body[..];
    let damaged = |error: std::io::Error| {
        let window = if coding == Coding::Zstd { ", with a window of at most 32 MiB" } else { "" };
        Refused::bad(format!(
            "the body can't be decompressed ({error}): send all of it, compressed as its Content-Encoding says{window}"
        ))
    };
    let reader: Box<dyn Read> = match coding {
        Coding::Identity => return Ok(body.clone()),
        Coding::Gzip => Box::new(MultiGzDecoder::new(compressed)),
        Coding::Deflate if is_zlib(compressed) => Box::new(ZlibDecoder::new(compressed)),
        Coding::Deflate => Box::new(DeflateDecoder::new(compressed)),
        Coding::Zstd => Box::new(unpack_zstd(compressed, WINDOW_BYTES).map_err(damaged)?),
    };
    let mut all = Vec::new();
    reader.take(limits.bytes as u64 + 1).read_to_end(&mut all).map_err(damaged)?;
    if all.len() > limits.bytes { Err(limits.too_many_bytes()) } else { Ok(all.into()) }
}

/// Whether bytes begin with the header of zlib (RFC 1950, section 2.2).
fn is_zlib(bytes: &[u8]) -> bool {
    matches!(*bytes, [method, flags, ..] if method & 0x8f == 8 && u16::from_be_bytes([method, flags]).is_multiple_of(31))
}

fn unreadable(error: io::Error) -> Refused {
    Refused::bad(format!("the body is not in its charset: {error}"))
}
