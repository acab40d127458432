//! The text of a file or of standard input, framed as events. All of it blocks.

use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::PathBuf;

use cortado_protocol::Rules;
use cortado_sdk::publisher::{Framer, Line};
use cortado_stream::StreamPlan;

use super::options::Input;
use crate::Error;
use crate::dataset::unpack;

/// Most bytes that are framed at once.
const PIECE_BYTES: usize = 256 << 10;
/// Most bytes of a pipe that are held back until its first JSON object has arrived.
const HELD_BYTES: usize = 16 << 20;

/// An open file, or standard input, that is read in pieces.
pub(super) struct Text {
    /// What errors call it.
    name: PathBuf,
    reader: Box<dyn Read + Send>,
    /// Whether it can be opened again, and then has the same bytes.
    is_file: bool,
    piece: Vec<u8>,
}

impl Text {
    pub(super) fn open(input: &Input) -> Result<Self, Error> {
        let name = input.path.clone().unwrap_or_else(|| "standard input".into());
        let open = || {
            let (raw, is_file): (Box<dyn Read + Send>, _) = match &input.path {
                Some(path) => (Box::new(File::open(path)?), path.is_file()),
                None => (Box::new(io::stdin()), false),
            };
            Ok((input.charset.decode(unpack(raw, input.compression)?)?, is_file))
        };
        let (reader, is_file) = open().map_err(|source| Error::io("read", &name, source))?;
        Ok(Self { name, reader, is_file, piece: vec![0; PIECE_BYTES] })
    }

    /// Like [`Text::open`], but fails if the text has no JSON object. Standard input may be empty.
    pub(super) fn open_checked(input: &Input, plan: &StreamPlan) -> Result<Self, Error> {
        let mut text = Self::open(input)?;
        let mut framer = Framer::new(plan.clone(), Rules::NEWEST);
        let (mut held, mut has_object) = (Vec::new(), false);
        while !has_object {
            let len =
                text.frame(&mut framer, &mut |_, line| has_object |= line.claimed.is_some())?;
            if len == 0 || held.len() > HELD_BYTES {
                if has_object || held.is_empty() && input.path.is_none() {
                    break;
                }
                return Err(text.without_object(len == 0));
            }
            if !text.is_file {
                held.extend_from_slice(&text.piece[..len]);
            }
        }
        if text.is_file {
            return Self::open(input);
        }
        Ok(Self { reader: Box::new(Cursor::new(held).chain(text.reader)), ..text })
    }

    fn without_object(&self, is_all: bool) -> Error {
        let part = if is_all { "" } else { " in its first 16 MiB" };
        Error::bad_input(format!(
            "{} has no JSON object{part}, so no event was sent: expected NDJSON, objects or an array of them. \
             For CSV, say --read format=csv; for text that is not UTF-8, --read encoding=LABEL",
            self.name.display()
        ))
    }

    /// Frames what has arrived, and waits only if nothing has. Returns the number of bytes, which is 0 at the end.
    pub(super) fn frame(
        &mut self,
        framer: &mut Framer,
        out: &mut dyn FnMut(u64, Line<'_>),
    ) -> Result<usize, Error> {
        let len = loop {
            match self.reader.read(&mut self.piece) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => break read.map_err(|source| Error::io("read", &self.name, source))?,
            }
        };
        match len {
            0 => framer.finish(out),
            _ => framer.push(&self.piece[..len], out),
        }
        Ok(len)
    }

    /// Fails if the framer had to drop text that may hold events.
    pub(super) fn check_overflow(&self, framer: &Framer) -> Result<(), Error> {
        framer.overflow().map_or(Ok(()), |line| {
            Err(Error::bad_input(format!(
                "{}: the JSON that begins on line {line} is broken or too long, and its dead letter has only \
                 the first 64 KiB. All other events were sent: fix that part and publish it",
                self.name.display()
            )))
        })
    }
}
