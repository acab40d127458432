//! Carries the rows of `COPY` from and to the client.

use std::borrow::Cow;

use cortado_engine::sql::{CopyFormat, CopyOptions, SqlState};
use cortado_session::{InputWriter, Rows, Script};
use pgwire::messages::PgWireFrontendMessage as Frontend;
use pgwire::messages::copy::{
    CopyDone, CopyInResponse, CopyOutResponse, MESSAGE_TYPE_BYTE_COPY_DATA,
};

use super::{Columns, Connection};
use crate::cancel::cancelled;
use crate::copy::{BINARY_END, BINARY_HEAD, Reader, Transcoder, write_value};
use crate::failure::Failure;
use crate::values::Codec;
use crate::wire::{HEAD_BYTES, IDLE_TIME, PIECE_BYTES};

/// About the bytes of the rows that a `COPY` has not written to its file.
const UNWRITTEN_BYTES: usize = 2 << 20;

/// The rows that have come, all checked against their columns.
struct Received<'o> {
    transcoder: Option<Transcoder>,
    reader: Reader<'o>,
    columns: Vec<(String, Codec)>,
    rows: InputWriter,
    count: u64,
    is_binary: bool,
}

impl Received<'_> {
    /// Takes some bytes, or none at the end.
    fn take(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        match &mut self.transcoder {
            Some(transcoder) => self.reader.push(transcoder.decode(bytes)?.as_bytes()),
            None => self.reader.push(bytes),
        }
        loop {
            let number = self.count + 1;
            let malformed = |why: &dyn std::fmt::Display| {
                let message = format!("row {number}: {why}; nothing was stored");
                Failure::new(SqlState::INVALID_COPY, message)
            };
            let Some(row) = self.reader.next(bytes.is_empty()).map_err(|why| malformed(&why))?
            else {
                return Ok(());
            };
            let (expected, found) = (self.columns.len(), row.values().len());
            if found != expected {
                return Err(malformed(&format!("expected {expected} values, found {found}")));
            }
            self.count = number;
            let is_plain = |at: usize, value: &[u8]| matches!(self.columns[at].1.read(value), Ok(Cow::Borrowed(text)) if text.len() == value.len());
            if !self.is_binary && self.rows.try_push(row.values(), is_plain)? {
                continue;
            }
            let mut values = Vec::with_capacity(self.columns.len());
            for (at, (value, (name, codec))) in row.values().zip(&self.columns).enumerate() {
                let read = |value| {
                    let time = if self.is_binary { None } else { self.rows.time_of(at, value) };
                    time.map_or_else(|| codec.read(value), |time| Ok(time.into())).or_else(|why| {
                        let is_open = !self.is_binary && !self.rows.reads_times(at);
                        is_open
                            .then(|| codec.read_month_first(value))
                            .flatten()
                            .map(Cow::Owned)
                            .ok_or(why)
                    })
                };
                let at_place = |why: Failure| why.at(format_args!("row {number}, column '{name}'"));
                values.push(value.map(read).transpose().map_err(at_place)?);
            }
            let pushed = self.rows.push(&values);
            pushed.map_err(|why| Failure::from(why).at(format_args!("row {number}")))?;
        }
    }
}

fn with_codecs(columns: Columns, is_binary: bool) -> Vec<(String, Codec)> {
    columns.into_iter().map(|(name, ty)| (name, Codec::new(ty, is_binary))).collect()
}

impl Connection {
    /// Receives all rows of a statement, and gives them to the session.
    pub(super) async fn receive(
        &mut self,
        script: &Script,
        at: usize,
        options: &CopyOptions,
    ) -> Result<(), Failure> {
        self.host.make_room(PIECE_BYTES).await?;
        let (columns, rows) = Box::pin(self.session.new_input(script, at)).await?;
        let (width, is_binary) = (columns.len(), options.format == CopyFormat::Binary);
        let (mut reader, columns) = (Reader::new(options), with_codecs(columns, is_binary));
        for (name, is_null) in &options.forced {
            let alike = (0..width).filter(|at| columns[*at].0.eq_ignore_ascii_case(name));
            let missing = || {
                Failure::new(
                    SqlState::UNDEFINED_COLUMN,
                    format!("this COPY has no column '{name}'"),
                )
            };
            reader.forced.push((
                alike.max_by_key(|at| columns[*at].0 == *name).ok_or_else(missing)?,
                *is_null,
            ));
        }
        if let Some((at, _)) =
            reader.forced.iter().find(|(at, is_null)| reader.forced.contains(&(*at, !is_null)))
        {
            let message = format!(
                "the column '{}' takes FORCE_NULL or FORCE_NOT_NULL, not both",
                columns[*at].0
            );
            return Err(Failure::new(SqlState::UNSUPPORTED, message));
        }
        reader.names =
            options.matches_header.then(|| columns.iter().map(|(name, _)| name.clone()).collect());
        let transcoder = Transcoder::of(options)?;
        let mut received = Received { transcoder, reader, columns, rows, count: 0, is_binary };
        self.wire.hold_beside(UNWRITTEN_BYTES);
        let formats = vec![is_binary.into(); width];
        self.wire.send(&CopyInResponse::new(is_binary.into(), width as i16, formats))?;
        self.wire.flush().await?;
        loop {
            let next = tokio::select! {
                biased;
                () = self.cancellation.requested() => return Err(cancelled()),
                next = self.wire.peek(IDLE_TIME) => next?,
            };
            if let (b'd', bytes) = next {
                let mut left = bytes - self.wire.take(HEAD_BYTES).await?.len();
                while left > 0 {
                    let piece = self.wire.take(left.min(PIECE_BYTES)).await?;
                    left -= piece.len();
                    if let Err(failure) = received.take(&piece) {
                        return self.wire.skip(left).await.and(Err(failure));
                    }
                }
                continue;
            }
            match self.wire.next(PIECE_BYTES).await? {
                Frontend::CopyDone(_) => break received.take(&[])?,
                Frontend::CopyFail(why) => {
                    let message = format!("the client has ended the COPY: {}", why.message);
                    return Err(Failure::new(SqlState::CANCELLED, message));
                }
                Frontend::Sync(_) | Frontend::Flush(_) => {}
                _ => return Err(Failure::violation("expected the rows of COPY")),
            }
        }
        self.cancellation.check()?;
        Ok(self.session.feed(received.rows)?)
    }

    /// Each row is one message, and the head of the binary format goes with the first.
    pub(super) async fn copy_out(
        &mut self,
        rows: Rows,
        options: &CopyOptions,
    ) -> Result<(), Failure> {
        let (width, is_binary) = (rows.columns.len(), options.format == CopyFormat::Binary);
        let (zone, transcoder) = (self.session.variables().zone(), Transcoder::of(options)?);
        let (mut columns, is_iso) =
            (with_codecs(rows.columns.clone(), is_binary), self.has_iso_intervals());
        columns.iter_mut().for_each(|(_, codec)| *codec = codec.with_iso_intervals(is_iso));
        let (mut rows, mut text) = (rows.into_reader()?, Vec::new());
        let mut bytes = if is_binary { BINARY_HEAD.to_vec() } else { Vec::new() };
        let is_usual = b",;|\t".contains(&options.delimiter)
            && options.quote == b'"'
            && matches!(&*options.null, "" | "\\N");
        let are_bare = Vec::from_iter(columns.iter().map(|(_, codec)| is_usual && codec.is_bare()));
        let end = |at: usize| if at + 1 == width { b'\n' } else { options.delimiter };
        let write = |at: usize, value: Option<&[u8]>, out: &mut Vec<u8>| {
            write_value(options, value, out);
            out.push(end(at));
        };
        let formats = vec![is_binary.into(); width];
        self.wire.send(&CopyOutResponse::new(is_binary.into(), width as i16, formats))?;
        if options.has_header {
            for (at, (name, _)) in columns.iter().enumerate() {
                write(at, Some(name.as_bytes()), &mut bytes);
            }
            self.send_data(&mut bytes, transcoder.as_ref())?;
        }
        loop {
            if is_binary {
                let Some(row) = rows.next_row()? else { break };
                bytes.extend((width as i16).to_be_bytes());
                for (at, (_, codec)) in columns.iter().enumerate() {
                    codec.write_field(row.value(at), &zone, &mut bytes)?;
                }
            } else {
                let Some(row) = rows.read()? else { break };
                for (at, (_, codec)) in columns.iter().enumerate() {
                    match row.get(at) {
                        Some(value) if are_bare[at] => {
                            codec.respell(value, &zone, &mut bytes)?;
                            bytes.push(end(at));
                        }
                        Some(value) if !codec.is_verbatim() => {
                            text.clear();
                            codec.respell(value, &zone, &mut text)?;
                            write(at, Some(&text), &mut bytes);
                        }
                        value => write(at, value, &mut bytes),
                    }
                }
            }
            self.send_data(&mut bytes, transcoder.as_ref())?;
            if self.wire.is_full() {
                self.flush_if_full(true).await?;
            }
        }
        if is_binary {
            bytes.extend(BINARY_END);
            self.send_data(&mut bytes, transcoder.as_ref())?;
        }
        self.wire.send(&CopyDone::new())
    }

    fn send_data(
        &mut self,
        bytes: &mut Vec<u8>,
        transcoder: Option<&Transcoder>,
    ) -> Result<(), Failure> {
        transcoder.map_or(Ok(()), |transcoder| transcoder.encode(bytes))?;
        self.wire.send_row(MESSAGE_TYPE_BYTE_COPY_DATA, bytes)?;
        bytes.clear();
        Ok(())
    }
}
