//! Unpacks the pages of columns, up to a size. The crate `parquet` has no such limit, so it passes
//! pages on as they stand in the file.

use std::fs::File;
use std::io::Read;
use std::sync::Arc;

use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use lz4_flex::block::DecompressError;
use parquet::basic::Compression;
use parquet::column::page::{Page, PageMetadata, PageReader};
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::serialized_reader::SerializedPageReader;

use crate::compressed::{WINDOW_BYTES, unpack_zstd};

/// An unpacked page is smaller than this. Writers aim for 1 MiB; some fill 100 MB.
const PAGE_BYTES: usize = 256 << 20;

/// How a frame of LZ4 starts.
const LZ4_FRAME: [u8; 4] = [0x04, 0x22, 0x4d, 0x18];

/// The pages of a column in a row group.
pub(super) fn open(
    file: &Arc<File>,
    column: &ColumnChunkMetaData,
    rows: usize,
) -> Result<Box<dyn PageReader>> {
    let packing = column.compression();
    // Some writers say 0 for "none", and then the dictionary is the first of the other pages.
    let dictionary = column.dictionary_page_offset().filter(|offset| *offset > 0);
    let plain = column.clone().into_builder().set_dictionary_page_offset(dictionary);
    let plain = plain.set_compression(Compression::UNCOMPRESSED).build()?;
    let packed = SerializedPageReader::new(Arc::clone(file), &plain, rows, None)?;
    Ok(Box::new(Pages { packed, packing, next: None }))
}

struct Pages {
    packed: SerializedPageReader<File>,
    packing: Compression,
    next: Option<Page>,
}

impl Pages {
    /// Reads the next page that has entries, unless it is read already. Arrow writes empty pages among those of lists, which the
    /// crate would take for the end.
    fn look_ahead(&mut self) -> Result<()> {
        while self.next.is_none() {
            let Some(page) = self.packed.get_next_page()? else { break };
            self.next =
                Some(page).filter(|page| page.num_values() > 0 || page.is_dictionary_page());
        }
        Ok(())
    }
}

impl PageReader for Pages {
    fn get_next_page(&mut self) -> Result<Option<Page>> {
        self.look_ahead()?;
        self.next.take().map(|page| unpacked(page, self.packing)).transpose()
    }

    /// The crate's own look at a damaged page ends the program.
    fn peek_next_page(&mut self) -> Result<Option<PageMetadata>> {
        self.look_ahead()?;
        Ok(self.next.as_ref().map(|page| PageMetadata {
            num_rows: None,
            num_levels: Some(page.num_values() as usize),
            is_dict: page.is_dictionary_page(),
        }))
    }

    fn skip_next_page(&mut self) -> Result<()> {
        self.look_ahead().map(|()| self.next = None)
    }
}

impl Iterator for Pages {
    type Item = Result<Page>;

    fn next(&mut self) -> Option<Self::Item> {
        self.get_next_page().transpose()
    }
}

fn unpacked(mut page: Page, packing: Compression) -> Result<Page> {
    match &mut page {
        Page::DataPage { buf, .. } | Page::DictionaryPage { buf, .. } => {
            *buf = unpack(buf, 0, packing)?;
        }
        Page::DataPageV2 {
            buf, def_levels_byte_len, rep_levels_byte_len, is_compressed, ..
        } => {
            if *is_compressed {
                // The levels stand before the values, and are never packed.
                let levels = *def_levels_byte_len as usize + *rep_levels_byte_len as usize;
                *buf = unpack(buf, levels, packing)?;
            }
        }
    }
    Ok(page)
}

/// Unpacks what follows the first `plain` bytes.
fn unpack(page: &Bytes, plain: usize, packing: Compression) -> Result<Bytes> {
    let failed = |what: &str| ParquetError::General(format!("a page {what}"));
    let (levels, packed) = page.split_at_checked(plain).ok_or_else(|| failed("is cut off"))?;
    if packing == Compression::UNCOMPRESSED || packed.is_empty() {
        return Ok(page.clone());
    }
    let mut unpacked = levels.to_vec();
    let mut read = |packed: &mut dyn Read| {
        let read = packed.take(PAGE_BYTES as u64).read_to_end(&mut unpacked);
        read.map_err(|error| failed(&format!("is damaged: {error}")))
    };
    let read = match packing {
        Compression::GZIP(_) => read(&mut MultiGzDecoder::new(packed))?,
        Compression::ZSTD(_) => read(&mut unpack_zstd(packed, WINDOW_BYTES)?)?,
        Compression::BROTLI(_) => {
            read(&mut brotli_decompressor::Decompressor::new(packed, 32 << 10))?
        }
        Compression::LZ4 if packed.starts_with(&LZ4_FRAME) => {
            read(&mut lz4_flex::frame::FrameDecoder::new(packed))?
        }
        Compression::LZ4 | Compression::LZ4_RAW => {
            let blocks = hadoop_blocks(packed).filter(|_| packing == Compression::LZ4);
            for block in blocks.unwrap_or_else(|| vec![packed]) {
                lz4_block(block, &mut unpacked)
                    .map_err(|error| failed(&format!("is damaged or too large: {error}")))?;
            }
            unpacked.len() - plain
        }
        _ => {
            let damaged = |error| failed(&format!("is damaged: {error}"));
            let bytes = snap::raw::decompress_len(packed).map_err(damaged)?;
            if bytes < PAGE_BYTES {
                unpacked.resize(plain + bytes, 0);
                let values = &mut unpacked[plain..];
                snap::raw::Decoder::new().decompress(packed, values).map_err(damaged)?;
            }
            bytes
        }
    };
    if read >= PAGE_BYTES {
        return Err(failed("unpacks to 256 MiB or more"));
    }
    Ok(unpacked.into())
}

/// The blocks of LZ4 in a page, if it has Hadoop's two lengths before each. Other writers leave them out.
fn hadoop_blocks(mut page: &[u8]) -> Option<Vec<&[u8]>> {
    let mut blocks = Vec::new();
    while !page.is_empty() {
        let (length, rest) = page.get(4..)?.split_first_chunk()?;
        let block;
        (block, page) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
        blocks.push(block);
    }
    Some(blocks)
}

/// Appends a block of LZ4, which does not say how long it gets.
fn lz4_block(block: &[u8], page: &mut Vec<u8>) -> std::result::Result<(), DecompressError> {
    let (start, mut room) = (page.len(), 4 * block.len() + 64);
    loop {
        page.resize((start + room).min(PAGE_BYTES.max(start)), 0);
        match lz4_flex::block::decompress_into(block, &mut page[start..]) {
            Err(DecompressError::OutputTooSmall { .. }) if page.len() < PAGE_BYTES => room *= 4,
            unpacked => return unpacked.map(|bytes| page.truncate(start + bytes)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn a_page_that_unpacks_to_too_much_is_refused() {
        let zeros = vec![0; 1 << 20];
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        (0..256).for_each(|_| gzip.write_all(&zeros).unwrap());
        let gzip = (gzip.finish().unwrap(), Compression::GZIP(Default::default()));
        // A length, and no values.
        let snappy = (vec![0xff, 0xff, 0xff, 0xff, 0x0f], Compression::SNAPPY);
        for (page, packing) in [gzip, snappy] {
            let error = unpack(&page.into(), 0, packing).unwrap_err().to_string();
            assert!(error.contains("256 MiB or more"), "{error}");
        }
    }

    #[test]
    fn lz4_comes_bare_or_with_the_lengths_of_hadoop() {
        let text = b"abcd".repeat(5_000);
        let block = lz4_flex::block::compress(&text);
        let lengths =
            [text.len(), block.len()].map(|length| (length as u32).to_be_bytes()).concat();
        let hadoop = [&lengths[..], &block].concat().repeat(2);
        assert_eq!(unpack(&hadoop.into(), 0, Compression::LZ4).unwrap(), text.repeat(2));
        for packing in [Compression::LZ4, Compression::LZ4_RAW] {
            assert_eq!(unpack(&block.clone().into(), 0, packing).unwrap(), text);
        }
    }
}
