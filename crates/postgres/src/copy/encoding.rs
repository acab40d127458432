//! The encodings of `COPY` other than UTF-8, by PostgreSQL's names.

use std::borrow::Cow;

use cortado_engine::sql::{CopyOptions, SqlState};
use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8, mem};

use crate::failure::Failure;

/// The names that are no labels of the WHATWG, or mean something else there.
const LABELS: [(&str, &str); 12] = [
    ("latin7", "iso-8859-13"),
    ("latin8", "iso-8859-14"),
    ("latin9", "iso-8859-15"),
    ("latin10", "iso-8859-16"),
    ("win866", "ibm866"),
    ("koi8r", "koi8-r"),
    ("koi8u", "koi8-u"),
    ("eucjp", "euc-jp"),
    ("euckr", "euc-kr"),
    ("uhc", "euc-kr"),
    ("shiftjis", "shift_jis"),
    ("unicode", "utf-8"),
];

/// Converts between UTF-8 and the encoding of a client's data.
pub(crate) struct Transcoder {
    name: String,
    /// None for Latin-1, whose bytes are the first 256 characters.
    coding: Option<(&'static Encoding, Decoder)>,
}

impl Transcoder {
    /// None if the data is UTF-8.
    pub(crate) fn of(options: &CopyOptions) -> Result<Option<Self>, Failure> {
        let Some(name) = options.encoding.clone() else { return Ok(None) };
        let key = name.to_lowercase().replace(['-', '_'], "");
        if matches!(&*key, "latin1" | "iso88591") {
            return Ok(Some(Self { name, coding: None }));
        }
        let label = match (LABELS.iter().find(|(own, _)| *own == key), key.strip_prefix("win")) {
            (Some((_, label)), _) => (*label).to_owned(),
            (None, Some(page)) => format!("windows-{}", page.trim_start_matches("dows")),
            (None, None) => key,
        };
        // The WHATWG reads ASCII as Windows-1252, and nobody writes UTF-16 this way.
        let known = Encoding::for_label(label.as_bytes())
            .filter(|known| known.is_ascii_compatible() && label != "ascii");
        let encoding = known.ok_or_else(|| {
            let message = format!("ENCODING '{name}' is not supported; expected a name such as UTF8, LATIN1, WIN1252 or SJIS");
            Failure::new(SqlState::INVALID_ARGUMENT, message)
        })?;
        let coding = Some((encoding, encoding.new_decoder_without_bom_handling()));
        Ok((encoding != UTF_8).then_some(Self { name, coding }))
    }

    /// The text of the next bytes, of which there are none at the end.
    pub(crate) fn decode<'b>(&mut self, bytes: &'b [u8]) -> Result<Cow<'b, str>, Failure> {
        let Some((_, decoder)) = &mut self.coding else { return Ok(mem::decode_latin1(bytes)) };
        let mut text = String::with_capacity(
            decoder.max_utf8_buffer_length_without_replacement(bytes.len()).unwrap_or(0),
        );
        match decoder.decode_to_string_without_replacement(bytes, &mut text, bytes.is_empty()).0 {
            DecoderResult::InputEmpty => Ok(text.into()),
            _ => Err(Failure::new(
                SqlState::ENCODING,
                format!("the data has bytes that are no text in {}; nothing was stored", self.name),
            )),
        }
    }

    /// Replaces a text with its bytes.
    pub(crate) fn encode(&self, bytes: &mut Vec<u8>) -> Result<(), Failure> {
        let text = String::from_utf8_lossy(bytes);
        let (encoded, is_lossy) = match &self.coding {
            None if mem::is_str_latin1(&text) => (mem::encode_latin1_lossy(&text), false),
            None => (Cow::default(), true),
            Some((encoding, _)) => {
                let (encoded, _, is_lossy) = encoding.encode(&text);
                // The encoders of Japanese write `¥` as a backslash.
                let is_changed = encoding.decode_without_bom_handling(&encoded).0 != text;
                (encoded, is_lossy || is_changed)
            }
        };
        if is_lossy {
            return Err(Failure::new(
                SqlState::ENCODING,
                format!("a row has a character that {} lacks; copy it as UTF8", self.name),
            ));
        }
        *bytes = encoded.into_owned();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use cortado_engine::sql::CopyFormat;

    use super::*;

    fn of(name: &str) -> Result<Option<Transcoder>, Failure> {
        Transcoder::of(&CopyOptions {
            encoding: Some(name.to_owned()),
            ..CopyOptions::of(CopyFormat::Csv)
        })
    }

    #[test]
    fn bytes_come_back_also_if_they_arrive_one_by_one() {
        for (name, bytes, text) in [
            ("LATIN1", &b"caf\xe9\x80"[..], "café\u{80}"),
            ("WIN1252", b"\x80", "€"),
            ("ISO_8859_5", b"\xd0", "а"),
            ("LATIN9", b"\xa4", "€"),
            ("SJIS", b"\x95\x5c", "表"),
        ] {
            let mut transcoder = of(name).ok().flatten().unwrap();
            let pieces = bytes
                .chunks(1)
                .chain([&[][..]])
                .map(|piece| transcoder.decode(piece).ok().unwrap());
            assert_eq!(String::from_iter(pieces), text);
            let mut written = text.as_bytes().to_vec();
            assert!(transcoder.encode(&mut written).is_ok() && written == bytes, "{name}");
            assert!(transcoder.encode(&mut "😀".into()).is_err(), "{name}");
        }
        assert!(of("SJIS").ok().flatten().unwrap().encode(&mut "¥".into()).is_err());
        assert!(
            matches!(of("Unicode"), Ok(None)) && of("utf-16").is_err() && of("SQL_ASCII").is_err()
        );
    }
}
